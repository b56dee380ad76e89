package members

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Member describes a node for operators.
type Member struct {
	membership.Member
	peer.Status
	Self   bool
	Linked bool
	Count  *link.Counters
	Since  time.Time // when the link came up or went down
	Err    error     // why there is no link
}

// List returns all members, by name. It needs no lock.
func (m *Members) List() (list []Member) {
	links := map[membership.Node]Member{}
	for _, s := range m.mesh.States() {
		links[s.Node] = Member{Linked: s.Up, Since: s.Since, Err: s.Err, Count: s.Count}
	}
	for _, member := range m.node.Directory.View().Members {
		x := links[member.ID]
		x.Member, x.Self = member, member.ID == m.node.Self
		if p := m.Peer(x.ID); p != nil {
			x.Status = p.Status()
		}
		list = append(list, x)
	}
	slices.SortFunc(list, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Linked reports whether there is a link to a node. It needs no lock.
func (m *Members) Linked(n membership.Node) bool { return m.mesh.State(n).Up }

// Waiting returns how many messages other members have not acknowledged. It needs no lock.
func (m *Members) Waiting() (n int64) {
	for _, x := range m.List() {
		n += int64(x.Waiting)
	}
	return n
}

// CountAbsent tells the ledger how many other members cannot serve clients. It needs no lock.
func (m *Members) CountAbsent() {
	n := 0
	for _, x := range m.node.Directory.View().Members {
		if p := m.Peer(x.ID); x.ID != m.node.Self && (p == nil || !p.Up() || p.Status().FailedOver) {
			n++
		}
	}
	m.node.Registry.Ledger.SetAbsentNodes(n)
}

// Rows returns the metrics of the other members. It needs no lock.
func (m *Members) Rows() (rows []metric.PeerRow) {
	for _, x := range m.List() {
		if x.Self {
			continue
		}
		r := metric.PeerRow{Name: x.Name, Address: x.Address, State: "gone", Version: x.Version, Since: x.Since,
			Waiting: int64(x.Waiting), WaitingBytes: x.Bytes, LogBytes: x.Logged}
		if x.Alive {
			r.State = "down"
		}
		if x.Linked {
			r.State, r.Up = "up", 1
		} else if x.Err != nil {
			r.Error = x.Err.Error()
		}
		if n := x.Count; n != nil {
			r.BytesSent, r.BytesReceived = n.BytesSent.Load(), n.BytesReceived.Load()
			r.Batches, r.FullBatches = n.Batches.Load(), n.Full.Load()
		}
		rows = append(rows, r)
	}
	return rows
}

// Sessions returns the names of a node's persistent sessions. It takes the lock.
func (m *Members) Sessions(n membership.Node) (names []string) {
	m.table.Scan(n, table.Session, func(r gossip.Record) {
		if m.table.Get(table.Session, r.Key).Node == n {
			names = append(names, r.Key)
		}
	})
	return names
}

// Delays of alarms.
const (
	// etcdPatience is the time without an answer of etcd.
	etcdPatience = 10 * time.Second
	// linkPatience is the time without a link to a node after a start of either node. It is less than the longest time
	// between two attempts, so that a link that keeps closing causes an alarm.
	linkPatience = 3 * time.Second
	// leasePatience is the time in which the lease of a dead node ends. If the node had led the embedded
	// etcd, the next leader renews the lease once.
	leasePatience = 3 * membership.Term
	// countInterval is the time between two counts of a dead node's sessions.
	countInterval = time.Minute
)

// Watcher raises and clears the alarms about other nodes. Owned by the cluster's loop.
type Watcher struct {
	m        *Members
	reported map[string]time.Time // last report about each node that is down, by name
	linkCut  func(membership.Node) bool
	cuts     map[string]*cut // of the nodes without a link, by name
}

// cut says whether other nodes reach a node to which this one has no link.
type cut struct {
	probes   atomic.Int64 // how many in a row have found that
	reported bool
}

// NewWatcher returns a Watcher. linkCut reports whether a node answers only other nodes, and may block.
func NewWatcher(m *Members, linkCut func(membership.Node) bool) *Watcher {
	return &Watcher{m, map[string]time.Time{}, linkCut, map[string]*cut{}}
}

// isCut reports whether only the link to a node is down, and probes it for the next call.
func (w *Watcher) isCut(x *Member) bool {
	c := w.cuts[x.Name]
	if c == nil {
		c = new(cut)
		w.cuts[x.Name] = c
	}
	if is := c.probes.Load() >= 2; is != c.reported { // the links of a node that starts open one by one
		c.reported = is
		delete(w.reported, x.Name)
	}
	w.m.node.Go(func() {
		if w.linkCut(x.ID) {
			c.probes.Add(1)
		} else {
			c.probes.Store(0)
		}
	})
	return c.reported
}

// Watch is to be called every second, without the lock.
func (w *Watcher) Watch(now time.Time) {
	n, list := w.m.node, w.m.List()
	if w.m.Leaving() {
		n.Log.Info("cluster: this node is leaving and migrating its sessions", "sessions_left", n.Registry.Len(), "messages_left", w.m.Waiting())
	}
	w.watchEtcd(now)
	w.m.CountAbsent()
	first := slices.IndexFunc(list, func(x Member) bool { return x.Self || x.Linked })
	for i := range list {
		x := &list[i]
		switch limit := int64(n.Config.SpillLimit); {
		case x.Logged > limit/2:
			n.Alarms.Raise(alarm.LinkBacklog, x.Name, "messages for it are queued on this node's disk; above the limit they are dropped", alarm.Cause{
				Limit: "cluster.spill_limit = " + n.Config.SpillLimit.String(), Cost: fmt.Sprintf("messages waiting: %d", x.Waiting)})
		case x.Logged < limit/4:
			n.Alarms.Clear(alarm.LinkBacklog, x.Name)
		}
		if x.Self || x.Linked {
			delete(w.cuts, x.Name)
			delete(w.reported, x.Name)
		} else if !x.Added.IsZero() {
			w.missing(now, x, first >= 0 && list[first].Self)
		}
	}
	for _, a := range n.Alarms.Active() {
		if _, down := w.reported[a.Subject]; a.Name == alarm.NodeDown && !down {
			n.Alarms.Clear(alarm.NodeDown, a.Subject)
		}
	}
}

func (w *Watcher) watchEtcd(now time.Time) {
	v := w.m.node.Directory.View()
	if v.Reachable {
		w.m.node.Alarms.Clear(alarm.EtcdUnreachable, "")
	} else if now.Sub(v.Since) > etcdPatience {
		text := "since " + v.Since.UTC().Format(time.RFC3339) + "; the last known membership stays in use"
		if v.Problem != "" {
			text += "; " + v.Problem
		}
		w.m.node.Alarms.Raise(alarm.EtcdUnreachable, "", text)
	}
}

// missing raises the alarm about a node without a link. A dead node is one alarm: that of the first node by name that
// runs. If the node keeps its lease or answers others, it runs, and only nodes without a link to it raise the alarm.
func (w *Watcher) missing(now time.Time, x *Member, first bool) {
	n := w.m.node
	since := slices.MaxFunc([]time.Time{n.Started(), x.Added, x.Changed}, time.Time.Compare)
	n.Alarms.Clear(alarm.ClocksDiffer, x.Name)
	runs := w.isCut(x) || x.Alive && n.Directory.View().Reachable && now.Sub(since) >= leasePatience
	if now.Sub(since) < linkPatience || !first && !runs {
		delete(w.reported, x.Name)
		return
	}
	if last, reported := w.reported[x.Name]; reported && now.Sub(last) < countInterval {
		return
	}
	w.reported[x.Name] = now
	text := "it has been unreachable since " + since.UTC().Format(time.RFC3339)
	if runs {
		text = "it is running, but the link between " + n.Name + " and " + x.Name + " has been down since " + since.UTC().Format(time.RFC3339)
	}
	if x.Err != nil {
		text += " (" + x.Err.Error() + ")"
	}
	switch {
	case runs:
		text += "; this node refuses clients that have a persistent session there, and queues messages for them"
	case n.HasReplicas(x.ID):
		text += "; its clients get their sessions back when it restarts or fails over"
	default:
		text += "; clients that have a persistent session there are refused until it is back or removed"
	}
	n.Go(func() {
		cost := fmt.Sprintf("clients with a persistent session there: %d; messages queued for them on this node: %d", len(w.m.Sessions(x.ID)), x.Waiting)
		n.Alarms.Raise(alarm.NodeDown, x.Name, text, alarm.Cause{Cost: cost})
	})
}
