package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/handover/sessions"
	"github.com/lunemq/lunemq/cluster/handover/spools"
)

// Commands are those of one node. It implements admin.Nodes. Safe for concurrent use.
type Commands struct {
	sessions.Parts
	sessions  *sessions.Sessions
	spools    *spools.Mover
	departing chan struct{} // capacity 1; full while this node leaves
}

// New returns the commands of a node.
func New(p sessions.Parts, s *sessions.Sessions, mover *spools.Mover) *Commands {
	return &Commands{p, s, mover, make(chan struct{}, 1)}
}

// List returns the commands about the cluster. stop ends this process once its node has left.
func (c *Commands) List(stop func()) []admin.Command {
	node := admin.Flag{Name: "node", Short: "n", Kind: admin.FlagValue, Doc: "nodename of the node"}
	return []admin.Command{
		{
			Path: "cluster show", Doc: "Show the nodes of the cluster\n\n" +
				"Running shows whether this node has a link to the other node. Waiting is the number of\n" +
				"messages queued for it, and Logged is how many bytes of them are on this node's disk.\n" +
				"Replicas shows how many machines have a complete replica of the node's store, out of\n" +
				"cluster.replicas. When a machine fails, its node fails over to another one.\n\n" +
				"In a rolling restart, run cluster show --wait=300 before you restart the next machine.\n" +
				"With lunemq-admin, this also waits for a node that is still starting.",
			Columns: clusterColumns,
			Flags: []admin.Flag{{Name: "wait", Short: "w", Kind: admin.FlagValue,
				Doc: "wait up to this many seconds until all nodes accept messages and run on their own machines, all replicas are complete, and no member of the embedded etcd is being replaced"}},
			Run: c.showWhenWhole,
		},
		{
			Path: "cluster join", Doc: "Check whether a node belongs to this cluster\n\nNodes join automatically when they start with the same cluster.etcd.* settings.", Changes: true,
			Args:  []admin.Arg{{Name: "discovery-node", Doc: "nodename of a node of the cluster"}},
			Flags: []admin.Flag{{Name: "discovery-node", Short: "d", Kind: admin.FlagValue, Doc: "nodename of a node of the cluster"}},
			Run:   func(_ context.Context, x *admin.Call) (admin.Result, error) { return c.join(x) },
		},
		{
			Path: "cluster leave", Doc: "Remove a node from the cluster\n\n" +
				"A running node migrates its sessions, their messages and its spools to the other nodes, then stops.\n" +
				"Without --yes, the command also waits until other machines have replaced the replicas on this one.\n" +
				"If the node is down and has not failed over, its sessions end, and their clients must subscribe again.\n" +
				"Their queued messages are delivered only if it rejoins later (lunemq rejoin on its machine).\n\n" +
				"If this command is interrupted (^C, a lost terminal) during the migration, the node stays in the cluster,\n" +
				"accepts clients again, and keeps the sessions that it has not migrated. Run it again to continue.", Changes: true,
			Args: []admin.Arg{{Name: "node", Doc: "nodename of the node"}},
			Flags: []admin.Flag{node,
				{Name: "kill_sessions", Short: "k", Kind: admin.FlagBool, Doc: "disconnect connected clients; without this flag, a node that has any refuses to leave"},
				{Name: "yes", Short: "y", Kind: admin.FlagBool, Doc: "leave even if the embedded etcd loses its quorum, if a second node is unreachable, or if messages queued on a failed node with replicas are lost; without this flag, the error says what to do first"},
				{Name: "summary-interval", Short: "i", Kind: admin.FlagValue, Doc: "seconds between updates of the progress on a terminal (default 1)"},
				{Name: "timeout", Short: "t", Kind: admin.FlagValue, Doc: "time limit for migrating the sessions, spools and replicas, in seconds (default 60)"}},
			Run: func(ctx context.Context, x *admin.Call) (admin.Result, error) {
				return c.leave(ctx, x, stop)
			},
		},
	}
}

var clusterColumns = []string{"Node", "Running", "Address", "Since", "Waiting", "Logged", "Version", "Replicas", "Problem"}

// showWhenWhole implements cluster show. With --wait it fails if a node or a replica is still missing at the end.
func (c *Commands) showWhenWhole(ctx context.Context, x *admin.Call) (admin.Result, error) {
	seconds, err := x.Int("wait", 0, 0)
	if err != nil {
		return nil, err
	}
	reported := ""
	for late := time.Now().Add(time.Duration(seconds) * time.Second); ; {
		t, whole := c.show()
		if seconds > 0 && whole && c.Node.Pending != nil {
			if change := c.Node.Pending(ctx); change != "" {
				t.Note, whole = strings.TrimPrefix(t.Note+"\n"+change, "\n"), false
			}
		}
		if seconds == 0 || whole {
			return t, nil
		}
		if time.Now().After(late) {
			t.Failed, t.Note = true, strings.TrimPrefix(t.Note+"\nstill incomplete: see the columns Running, Replicas and Problem", "\n")
			return t, nil
		}
		if status := waitingFor(t); x.Progress != nil && status != reported {
			x.Progress(status)
			reported = status
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// waitingFor returns the progress of cluster show --wait from its table.
func waitingFor(t admin.Table) string {
	running, problem := slices.Index(t.Columns, "Running"), slices.Index(t.Columns, "Problem")
	for _, row := range t.Rows {
		if row[problem] != "" {
			return fmt.Sprintf("waiting for %s: %s", row[0], row[problem])
		} else if row[running] != true {
			return fmt.Sprintf("waiting for %s to start", row[0])
		}
	}
	note, _, _ := strings.Cut(t.Note, "\n")
	return cmp.Or(note, "waiting for all nodes to accept messages")
}

// show returns the nodes. whole is set if all run on their own machines, and all replicas are complete.
func (c *Commands) show() (t admin.Table, whole bool) {
	t = admin.Table{Columns: clusterColumns}
	whole = true
	if v := c.Node.Directory.View(); !v.Reachable {
		t.Note = "etcd has been unreachable since " + v.Since.UTC().Format(time.RFC3339) + ": the last known membership stays in use; nodes cannot join or leave until etcd is back"
	}
	list := c.Members.List()
	if !slices.ContainsFunc(list, func(m members.Member) bool { return m.Self }) {
		whole = false
		t.Rows = append(t.Rows, []any{c.Node.Name, true, c.Node.Address, "", 0, int64(0), c.Node.Version, "",
			"this node is not a member yet: it joins when etcd is available"})
	}
	for _, m := range list {
		since, problem := "", ""
		if !m.Since.IsZero() {
			since = m.Since.UTC().Format(time.RFC3339)
		}
		if m.Err != nil && !m.Linked && !m.Self {
			problem = m.Err.Error()
		}
		copies := ""
		switch summary := c.Node.Replication.Summary; {
		case summary == nil:
		case m.Machine == "": // it may have cluster.replicas = 1, but only if etcd's answer is about its present incarnation
			copies, whole = "none", whole && !m.Self && m.Incarnation == m.LinkIncarnation
		default:
			var lacks string
			if copies, lacks = summary(m.ID); lacks != "" {
				problem, whole = strings.TrimSuffix(lacks+"; "+problem, "; "), false
			}
		}
		if m.Self { // the directory may still have the machine to which it had failed over
			m.Address = c.Node.Address
		}
		running := m.Self || m.Linked
		whole = whole && (m.Self || m.Takes)
		t.Rows = append(t.Rows,
			[]any{m.Name, running, m.Address, since, m.Waiting, m.Logged, m.Version, copies, problem})
	}
	return t, whole
}

// join implements VerneMQ's command. Nodes join by themselves, so it only checks the list of members.
func (c *Commands) join(x *admin.Call) (admin.Result, error) {
	name := argument(x, "discovery-node")
	switch _, found := c.Node.Directory.View().Named(name); {
	case name == "":
		return nil, fmt.Errorf("%w: cluster join needs discovery-node=NAME@HOST", admin.ErrUsage)
	case name == c.Node.Name:
		return nil, fmt.Errorf("self_join: %s is this node", name)
	case found:
		return admin.Done, nil
	}
	return nil, fmt.Errorf("not_reachable: %s is not in this node's member list; a node joins automatically when it starts with the same cluster.name, cluster.secret and cluster.etcd.* as the others", name)
}

// argument returns what was given as NAME=VALUE or --NAME=VALUE.
func argument(x *admin.Call, name string) string {
	if v, given := x.Flag(name); given {
		return v
	}
	return x.Arg(name)
}
