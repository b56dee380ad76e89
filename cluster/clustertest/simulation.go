package clustertest

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

// world is one simulated cluster with its clients.
type world struct {
	*Nodes
	History
	rand       *rand.Rand
	roams      atomic.Bool // clients move from node to node
	over       atomic.Bool // publishers give up
	messages   atomic.Int64
	subscribed atomic.Int64

	stayed []string // nodes that could not leave

	subscribers []*subscriber
	publishers  []*publisher
	willClient  *willClient

	mu      sync.Mutex
	covered map[string]int
}

func (w *world) cover(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.covered[what]++
}

// running returns the numbers of the nodes that take clients.
func (w *world) running() (list []int) {
	for i, n := range w.all {
		if w.net.runs(n.Name) {
			list = append(list, i+1)
		}
	}
	return list
}

// Simulate runs a cluster of 3 to 7 nodes whose clients move about while nodes are stopped
// and killed, leave and come back, and links are cut, as chosen by seed. It heals it, and
// returns what it has covered and which invariants do not hold.
func Simulate(t testing.TB, seed uint64, o Options) (covered map[string]int, bad []string) {
	timeout := 2000
	switch {
	case seed%3 == 0 && o.ReplicaCount == 0: // faults last longer, so that sessions are replaced
		timeout = 200
	case seed%3 == 1 || o.ReplicaCount > 1: // as with replicas: no session is replaced
		o.Failover = 15 * time.Second
	}
	o.Set = append([]string{"max_offline_messages=-1", "max_online_messages=-1", "cluster.spill_after=30", fmt.Sprint("cluster.takeover_timeout=", timeout), "cluster.node_down_after=1"}, o.Set...)
	w := &world{rand: rand.New(rand.NewPCG(seed, 6)), covered: map[string]int{}}
	if seed%4 != 3 { // a queue of more than one message is transferred after CONNACK
		o.QueuePage = 1
	}
	if seed%5 < 3 && o.ReplicaCount == 0 {
		o.DiskLatency, o.QueuePage = time.Millisecond, 1000*o.QueuePage // pages of one message would never catch up
	}
	var backlogs atomic.Int64
	spoil := o.Disk
	o.Disk = func(b *store.Batch) {
		if slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.MoveQueue }) {
			backlogs.Add(1)
		}
		if spoil != nil {
			spoil(b)
		}
	}
	if o.Faults == nil {
		o.Faults = Faults
	}
	if o.Patience == 0 {
		o.Patience = 10 * time.Second
	}
	logs := slog.DiscardHandler
	if o.Trace != nil {
		logs = slog.NewTextHandler(o.Trace, &slog.HandlerOptions{Level: slog.LevelDebug})
		w.History.log = slog.New(logs)
	}
	o.Log = slog.New(slog.NewMultiHandler(logs, witness{History: &w.History}))
	o.Latency, o.Seed = 2*time.Millisecond, seed
	w.Nodes = Open(t, 3+w.rand.IntN(5), o)
	w.createClients()
	var reading, writing sync.WaitGroup
	ends, ebbs := make(chan struct{}), make(chan struct{})
	for _, s := range w.subscribers {
		reading.Go(func() { s.run(ends) })
	}
	defer reading.Wait()
	defer close(ends)
	established := w.publishers[1:] // the first one creates its session during the first fault
	for _, p := range established {
		if _, err := p.connect(); err != nil {
			return w.covered, []string{fmt.Sprintf("%s could not connect: %v", p.id, err)}
		}
		p.leave()
	}
	if !w.wait(func() bool { return int(w.subscribed.Load()) == len(w.subscribers) && w.apart() == "" }) {
		return w.covered, []string{"the clients could not subscribe"}
	}
	for _, s := range w.subscribers {
		for _, topic := range s.topics {
			if !s.clean {
				w.Add(Event{Kind: Subscribed, Client: s.id, Topic: topic, Group: s.group})
			}
		}
	}
	for _, p := range established {
		w.Add(Event{Kind: Known, Client: p.id})
	}
	for _, p := range w.publishers {
		writing.Go(func() { p.run(ebbs) })
	}
	writing.Go(func() { w.willClient.live(ebbs) })
	var looking sync.WaitGroup
	var both []string
	over := make(chan struct{})
	looking.Go(func() { both = w.watch(over) })
	w.roams.Store(true)
	for range 2 {
		for range 2 + w.rand.IntN(3) {
			w.fault()
		}
		w.Heal()
		for _, n := range w.all {
			if n.Broker == nil {
				n.Start()
			}
		}
		if !w.wait(func() bool { return w.apart() == "" }) {
			bad = append(bad, w.apart())
		}
		<-time.After(50 * time.Millisecond) // drains draw their lines, see package recovery
		w.Add(Event{Kind: Healed})
		<-time.After(150 * time.Millisecond)
	}
	w.roams.Store(false)
	close(ebbs)
	time.AfterFunc(w.o.Patience, func() { w.over.Store(true) })
	writing.Wait()
	if slices.Contains(w.o.Faults, "kills") && w.rand.IntN(6) == 0 {
		bad = append(bad, w.mourn()...)
	}
	bad = slices.Concat(bad, w.stayed, w.check())
	w.covered["disks lost"] = int(w.lost.Load())
	w.covered["backlogs in transit"] = int(backlogs.Load())
	close(over)
	looking.Wait()
	if bad = append(bad, both...); len(bad) > 0 {
		w.journal.write(o.Trace)
	}
	return w.covered, bad
}

// retained are the topics of retained messages. All publishers have them in common.
var retained = []string{"r/0", "r/1"}

// client returns a client that is not connected yet.
func (w *world) client(id string, i int, clean bool) roamer {
	return roamer{w: w, id: id, clean: clean, rand: rand.New(rand.NewPCG(w.o.Seed, uint64(100+i)))}
}

// createClients makes the clients.
func (w *world) createClients() {
	topics := []string{"t/0", "t/1", "t/2"}
	all := slices.Concat(topics, retained, []string{"w"})
	for i, x := range []struct {
		id, group string
		clean     bool
	}{{id: "durable0"}, {id: "durable1"}, {id: "durable2"}, {id: "clean", clean: true}, {id: "member0", group: "g"}, {id: "member1", group: "g"}} {
		w.subscribers = append(w.subscribers, &subscriber{roamer: w.client(x.id, i, x.clean), topics: all, group: x.group, held: map[uint16]int{}})
	}
	for i, topic := range topics {
		w.publishers = append(w.publishers, &publisher{roamer: w.client(fmt.Sprint("publisher", i), 50+i, false), topic: topic})
	}
	w.willClient = &willClient{w.client("mortal", 60, false)}
}

// Faults are what can happen in a simulation: all of it unless Options say less.
var Faults = []string{"partitions", "links cut one way", "links severed", "slow links", "kills", "stops", "leaves"}

// fault breaks something for a while.
func (w *world) fault() {
	last := time.Duration(50+w.rand.IntN(300)) * time.Millisecond
	a := 1 + w.rand.IntN(len(w.all))
	b := 1 + (a+w.rand.IntN(len(w.all)-1))%len(w.all)
	n, kinds := w.Node(a), w.o.Faults
	if len(kinds) == 0 {
		<-time.After(last)
		return
	}
	kind := kinds[w.rand.IntN(len(kinds))]
	w.cover(kind)
	switch kind {
	case "partitions":
		w.partition(a, b)
	case "links cut one way":
		w.broken(a, b)
		w.Cut(a, b)
	case "links severed":
		w.broken(a, b)
		w.Sever(a, b)
	case "slow links":
		w.Slow(30 * time.Millisecond)
	case "kills":
		w.broken(a, 0)
		w.Add(Event{Kind: Killed, Node: a})
		n.Kill()
	case "stops":
		w.broken(a, 0)
		n.Shutdown()
	case "leaves":
		err := n.Leave()
		for range 5 { // a backlog may have thousands of pages
			if err != nil && strings.Contains(err.Error(), "still migrating") {
				err = n.Leave()
			}
		}
		if err != nil {
			w.stayed = append(w.stayed, fmt.Sprintf("%s cannot leave: %v", n.Name, err))
		}
		w.broken(a, 0) // it joins again, and takes clients before it has all its links
	}
	<-time.After(last)
	w.Heal()
	if n.Broker == nil {
		n.Start()
	}
}

// broken notes that two nodes may not reach each other, b = 0: a reaches none.
func (w *world) broken(a, b int) { w.Add(Event{Kind: Broken, Node: a, Other: b}) }

// partition parts the nodes into two sides, with a on one and b on the other.
func (w *world) partition(a, b int) {
	side := make([]bool, len(w.all)+1)
	for i := range side {
		side[i] = i == a || i != b && w.rand.IntN(2) == 0
	}
	for i := 1; i < len(side); i++ {
		for j := 1; j < len(side); j++ {
			if side[i] != side[j] {
				w.broken(i, j)
				w.Cut(i, j)
				w.Sever(i, j)
			}
		}
	}
}

// wait waits until f comes true.
func (w *world) wait(f func() bool) bool { return w.waitFor(w.o.Patience, f) }

func (w *world) waitFor(limit time.Duration, f func() bool) bool {
	for deadline := time.Now().Add(limit); !f(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// check returns the invariants that do not hold once everything is at rest.
func (w *world) check() (bad []string) {
	// Thousands of pages of one message take longer than Patience, and a backlog that no node fetches waits for 40 s.
	var unrest string
	atRest := func() bool { unrest = w.unrest(); return unrest == "" }
	if !w.waitFor(2*w.o.Patience, atRest) {
		if w.cover("slow to come to rest"); !w.waitFor(4*w.o.Patience, atRest) {
			bad = append(bad, unrest)
		}
	}
	for seen := -1; seen != len(w.Events()); { // messages are under way to clients
		seen = len(w.Events())
		<-time.After(time.Second)
	}
	w.keeps()
	events := w.Events()
	for _, f := range []func([]Event) []string{Missing, Miscounted, Twice, Inverted, Mixed, Stale, Unequal, Wills} {
		found := f(events)
		if more := len(found) - 5; more > 0 {
			found = append(found[:5], fmt.Sprintf("and %d more", more))
		}
		bad = append(bad, found...)
	}
	for kind, n := range fates(events) {
		w.covered["wills "+kind] += n
	}
	if w.o.Failover > 0 {
		bad = append(bad, Absent(events)...)
	}
	for _, s := range w.subscribers {
		if s := s.holds(); s != "" {
			bad = append(bad, s)
		}
	}
	return bad
}

// keeps records the retained messages.
func (w *world) keeps() {
	for i, n := range w.all {
		for _, topic := range retained {
			e := Event{Kind: Kept, Node: i + 1, Topic: topic}
			if m := n.Router.Retained().Get("", topic); m != nil {
				e.Message, _ = strconv.Atoi(string(m.Payload))
			}
			w.Add(e)
		}
	}
}

// unrest says what is not at rest, "" = everything is.
func (w *world) unrest() string {
	if s := w.apart(); s != "" {
		return s
	}
	at := map[mqtt.SessionKey]string{}
	for _, n := range w.all {
		if k := n.Cluster.Waiting(); k > 0 {
			return fmt.Sprintf("%s keeps %d messages for others", n.Name, k)
		}
		if k := n.Cluster.Migrating(); k > 0 {
			return fmt.Sprintf("%s is not done with %d sessions that have moved", n.Name, k)
		}
		if s := n.Imbalance(); s != "" {
			return n.Name + ": " + s
		}
		both := ""
		n.Registry.Each(func(c *registry.Client) bool {
			if other := at[c.Key()]; other != "" {
				both = fmt.Sprintf("%s has a session on %s and on %s", c.Key().ClientID, other, n.Name)
			}
			at[c.Key()] = n.Name
			return true
		})
		if both != "" {
			return both
		}
	}
	return ""
}

// witness adds events to the history when a node logs that it has replaced a session, or that one has migrated to it.
type witness struct {
	*History
	node int // that logs
}

// Enabled implements slog.Handler.
func (witness) Enabled(_ context.Context, l slog.Level) bool { return l <= slog.LevelInfo }

// Handle implements slog.Handler.
func (h witness) Handle(_ context.Context, r slog.Record) error {
	var e Event
	switch {
	case strings.Contains(r.Message, "replacing a session"):
		e.Kind = Replaced
	case strings.Contains(r.Message, "newer messages are delivered first"):
		e.Kind = Postponed
	case strings.Contains(r.Message, "counted in the queue are not in the store"):
		e.Kind = Vanished
	case strings.Contains(r.Message, "session has migrated"):
		e.Kind, e.Node = Migrated, h.node
	default:
		return nil
	}
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "client_id":
			e.Client = a.Value.String()
			h.Add(e)
		case "not_awaited":
			for name := range strings.FieldsSeq(a.Value.String()) {
				h.Add(Event{Kind: Bypassed, Client: e.Client, Node: nodeNumber(name)})
			}
		}
		return true
	})
	return nil
}

// WithAttrs implements slog.Handler.
func (h witness) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "self" {
			h.node = nodeNumber(a.Value.String())
		}
	}
	return h
}

// WithGroup implements slog.Handler.
func (h witness) WithGroup(string) slog.Handler { return h }

// nodeNumber returns the number in a Node.Name, or 0 for another text.
func nodeNumber(name string) (n int) {
	_, _ = fmt.Sscanf(name, "node%d@", &n)
	return n
}
