package node

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd"
)

// reportWithin limits how long cluster machines waits for a machine that is frozen but still has a link.
const reportWithin = 3 * time.Second

var machineColumns = []string{"machine", "state", "runs", "replicas", "missing_replicas", "links", "broken_links", "impact", "if_lost"}

// machineCommands returns cluster machines, and the command with which it asks the other machines.
func (n *node) machineCommands() []admin.Command {
	return []admin.Command{{
		Path: "cluster machines", Columns: machineColumns, Run: n.showMachines,
		Doc: "Show machines, replicas and links, and what the next failure would cost\n\n" +
			"A machine has the name of its own node. Its state is down if no machine that answers has a link\n" +
			"to it. The column runs lists the nodes that run on it, including those that have failed over to\n" +
			"it. The columns replicas and missing_replicas list the nodes of whose stores it has a current\n" +
			"replica, or should have one and does not. The column if_lost says what would happen if the\n" +
			"machine failed now, and impact sums that up as none, failover or outage.",
	}, {
		Path: "cluster report", Doc: "Report the links and replicas that this machine knows of", Internal: true,
		Run: func(context.Context, *admin.Call) (admin.Result, error) {
			text, err := json.Marshal(n.report())
			return admin.Text(text), err
		},
	}}
}

// report returns what this machine knows.
func (n *node) report() report {
	self := n.core.NodeName.String()
	alone := storeState{On: self, Wanted: []string{self}, Current: []string{self}}
	r := report{Stores: map[string]storeState{self: alone}}
	if n.cluster == nil {
		return r
	}
	view := n.directory.View()
	names := func(ids ...membership.Node) (list []string) {
		for _, id := range ids {
			if m, is := view.Member(id); is {
				list = append(list, m.Name)
			}
		}
		return list
	}
	for _, m := range n.cluster.Members() {
		linked := m.Linked && (m.Machine == "" || m.Address == m.Machine) // else the node has failed over
		if m.Machine != "" && n.replication != nil {
			linked = n.replication.machine.Reaches(m.ID)
		} else if m.Machine == "" && !m.Self {
			own := []string{m.Name}
			r.Stores[m.Name] = storeState{On: m.Name, Wanted: own, Current: own}
		}
		if linked && !m.Self {
			r.Links = append(r.Links, m.Name)
		}
	}
	if n.replication != nil {
		for id, s := range n.replication.machine.Overview() {
			for _, name := range names(id) {
				r.Stores[name] = storeState{On: strings.Join(names(s.On), ""), Wanted: names(s.Machines...), Current: names(s.Current...)}
			}
		}
	}
	return r
}

// topology collects the reports of all machines. notes names those that are up but have not reported.
func (n *node) topology(ctx context.Context, c *admin.Call) (t *topology, notes []string, err error) {
	self := n.core.NodeName.String()
	t = &topology{machines: slices.Sorted(slices.Values(c.Nodes())), reports: map[string]report{self: n.report()}}
	if members := n.config.Members; members.Mode == etcd.Embedded {
		for _, p := range members.Holders(filepath.Join(n.core.DataDir, datadir.Cluster)) {
			t.etcd = append(t.etcd, p.Name.String())
		}
	}
	ctx, cancel := context.WithTimeout(ctx, reportWithin)
	defer cancel()
	replies, err := c.On(ctx, t.reports[self].Links, "cluster", "report")
	for _, reply := range replies {
		var r report
		if text, _ := reply.Result.(admin.Text); reply.Err != nil {
			notes = append(notes, reply.Err.Error())
		} else if json.Unmarshal([]byte(text), &r) == nil {
			t.reports[reply.Node] = r
		}
	}
	return t, notes, err
}

// showMachines implements cluster machines.
func (n *node) showMachines(ctx context.Context, c *admin.Call) (admin.Result, error) {
	t, notes, err := n.topology(ctx, c)
	if err != nil {
		return nil, err
	}
	if len(t.machines) > 1 && len(filter(t.machines, t.up)) <= len(t.machines)/2 {
		notes = append(notes, "this machine reaches no quorum of the machines; those shown as down may be running beyond a network partition")
	}
	table := admin.Table{Columns: machineColumns, Note: strings.Join(notes, "\n")}
	for _, machine := range t.machines {
		table.Rows = append(table.Rows, t.row(machine))
	}
	return table, nil
}

// row returns the row of a machine in cluster machines.
func (t *topology) row(machine string) []any {
	var runs, current, missing, links, broken []string
	for _, name := range t.machines {
		s := t.store(name)
		if s.On == machine {
			runs = append(runs, name)
		}
		if slices.Contains(s.Current, machine) {
			current = append(current, name)
		} else if slices.Contains(s.Wanted, machine) {
			missing = append(missing, name)
		}
		switch {
		case name == machine:
		case t.linked(machine, name):
			links = append(links, name)
		default:
			broken = append(broken, name)
		}
	}
	state, impact, text := "down", "", ""
	if t.up(machine) {
		state = "up"
		impact, text = t.ifLost(machine)
	}
	join := func(names []string) string { return strings.Join(names, ", ") }
	return []any{machine, state, join(runs), join(current), join(missing), join(links), join(broken), impact, text}
}
