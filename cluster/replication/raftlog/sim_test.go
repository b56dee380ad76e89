package raftlog

import (
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
)

// memory is a disk that keeps what was written.
type memory struct {
	keys   []string
	values map[string][]byte
}

func (d *memory) Read(from, below []byte, f func(key, value []byte) bool) error {
	i, _ := slices.BinarySearch(d.keys, string(from))
	for ; i < len(d.keys) && d.keys[i] < string(below); i++ {
		if !f([]byte(d.keys[i]), d.values[d.keys[i]]) {
			break
		}
	}
	return nil
}

func (d *memory) write(changes []pebblestore.Change) {
	for _, c := range changes {
		i, exists := slices.BinarySearch(d.keys, string(c.Key))
		switch {
		case c.Below != nil:
			j, _ := slices.BinarySearch(d.keys, string(c.Below))
			d.keys = slices.Delete(d.keys, i, j)
		case !exists:
			d.keys = slices.Insert(d.keys, i, string(c.Key))
			fallthrough
		default:
			d.values[string(c.Key)] = slices.Concat(c.Value, c.Tail)
		}
	}
}

// state is the state machine of one replica: the bodies that it has applied.
type state struct {
	w     *world
	m     *machine
	group int
	stored
	synced stored // what a power failure leaves
	run    *Incarnation
	old    *Incarnation // the one before
	leads  bool
}

type stored struct {
	bodies []string
	mark   []byte
}

func (s *state) Apply(bodies [][]byte, mark []byte) error {
	for _, b := range bodies {
		s.w.applied(s, len(s.bodies), string(b))
		s.bodies = append(s.bodies, string(b))
	}
	if s.w.fault != "a mark of its own" || s.w.rand.IntN(4) > 0 {
		s.mark = mark
	}
	return nil
}

func (s *state) Mark() ([]byte, error) { return s.mark, nil }

func (s *state) Sync() error {
	s.w.covered["sync"]++
	if s.w.fault == "a sync that does nothing" && len(s.bodies) > 0 {
		return nil
	}
	s.synced = stored{slices.Clone(s.bodies), s.mark}
	return nil
}

func (s *state) Snapshot() (io.ReadCloser, error) {
	s.w.covered["snapshot"]++
	lines := append([]string{hex.EncodeToString(s.mark)}, s.bodies...)
	return io.NopCloser(strings.NewReader(strings.Join(lines, "\n"))), nil
}

func (s *state) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	lines := strings.Split(string(b), "\n")
	mark, err := hex.DecodeString(lines[0])
	if err != nil {
		return err
	}
	s.stored = stored{bodies: lines[1:], mark: mark}
	s.w.covered["restore"]++
	return s.Sync()
}

func (s *state) Lead(leads bool) {
	s.leads, s.run, s.old = leads, nil, nil
	if leads {
		s.w.covered["lead"]++
		s.w.elected(s)
	}
}

// machine is a node with its disk. It is down if core is nil.
type machine struct {
	node    membership.Node
	core    *core
	disk    *memory
	older   *memory // what a power failure leaves without fsync
	states  []*state
	groups  []*group
	workers []worker
	jobs    [][]job
	writing []pebblestore.Change
	busy    int // steps until the writes are on disk; 0 = no turn is under way
	early   []func()
	hangs   bool // its state machines do not return
	short   bool // see Options.Short
	low     bool // its disk has little space,
	full    bool // or none
}

const (
	nodes        = 4
	groups       = 2
	stepsPerTick = 8
)

// world is four machines with replicas of two groups.
type world struct {
	rand     *rand.Rand
	fault    string // what is broken on purpose
	step     int
	quiet    bool // nothing is disturbed
	spoiled  bool // a test has damaged a replica, or rolled it back
	idle     bool // nothing is proposed
	failover int  // ticks
	machines []*machine
	network  [nodes][nodes][][]byte
	cut      [nodes][nodes]bool
	placed   [groups][nodes]bool    // where replicas are wanted
	copies   [groups][nodes]Replica // the latest that were there

	history  [groups][]string // what the first replica to do so has applied, in order
	acked    [groups]int      // how much of it was acknowledged
	refused  map[string]bool
	answered [groups]map[uint64]int // by incarnation: the number of the latest answer
	proposed int
	wrong    []string
	covered  map[string]int
}

func (w *world) bad(format string, args ...any) {
	w.wrong = append(w.wrong, fmt.Sprintf("step %d: ", w.step)+fmt.Sprintf(format, args...))
}

func newWorld(seed uint64, fault string) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 1)), fault: fault, failover: 20}
	w.refused, w.covered = map[string]bool{}, map[string]int{}
	for i := range nodes {
		m := &machine{node: membership.Node(i + 1), disk: &memory{values: map[string][]byte{}}}
		for g := range groups {
			m.states = append(m.states, &state{w: w, m: m, group: g})
		}
		w.machines = append(w.machines, m)
	}
	for g := range groups {
		w.answered[g] = map[uint64]int{}
		for n := range 3 {
			w.placed[g][n] = true
		}
	}
	for _, m := range w.machines {
		w.start(m, true)
	}
	return w
}

func (w *world) start(m *machine, first bool) {
	m.core = newCore(config{self: m.node, failover: w.failover, logBytes: 3000, rand: w.rand, disk: m.disk,
		logger: silent})
	m.groups, m.workers, m.jobs, m.writing, m.busy = nil, nil, make([][]job, groups), nil, 0
	for i, s := range m.states {
		s.run, s.old, s.leads = nil, nil, false
		id, fresh := membership.Node(i+1), w.rand.Uint64()
		if first && id == m.node {
			mark, err := m.core.firstMark(id, s.mark, fresh)
			if err != nil {
				panic(err)
			}
			s.Apply(nil, mark)
			s.Sync()
		}
		g, err := m.core.load(id, s.mark, fresh)
		if err != nil {
			panic(err)
		}
		m.disk.write(g.log.writes)
		m.core.add(g)
		w.copies[i][m.node-1] = Replica{g.log.self, m.node}
		m.groups = append(m.groups, g)
		m.workers = append(m.workers, newWorker(s, 100, slog.New(slog.DiscardHandler)))
	}
}

// stop ends a machine's process. power: what was not synced is lost. disk: everything is.
func (w *world) stop(m *machine, power, disk bool) {
	for i := range m.workers {
		m.workers[i].end()
	}
	m.core, m.early = nil, nil
	if power && m.older != nil {
		m.disk = m.older
	}
	if w.rand.IntN(2) == 0 {
		m.disk.write(m.writing) // complete, but without a message to other replicas
	}
	for n := range nodes {
		w.network[m.node-1][n], w.network[n][m.node-1] = nil, nil
	}
	for _, s := range m.states {
		if power {
			s.stored = stored{slices.Clone(s.synced.bodies), s.synced.mark}
		}
		if disk {
			s.stored, s.synced = stored{}, stored{}
		}
	}
	if disk {
		m.disk = &memory{values: map[string][]byte{}}
	}
}

// applied compares what a replica applies with what others have applied at the same place.
func (w *world) applied(s *state, at int, body string) {
	h := w.history[s.group]
	if p, _ := decodePosition(s.mark); run(body) < int(p.incarnation) {
		w.bad("run: %s comes after the begin of run %d", body, p.incarnation)
	}
	switch {
	case at < len(h) && h[at] != body:
		w.bad("order: node %v has %s where another has %s", s.m.node, body, h[at])
	case at == len(h):
		if slices.Contains(h, body) {
			w.bad("order: %s comes twice", body)
		}
		w.history[s.group] = append(h, body)
	}
	if w.refused[body] {
		w.bad("refused: %s is there", body)
	}
}

func run(body string) (incarnation int) {
	fmt.Sscanf(body, "%d", &incarnation)
	return incarnation
}

// elected checks that a new leader has everything that was acknowledged.
func (w *world) elected(s *state) {
	if len(s.bodies) < w.acked[s.group] {
		w.bad("lost: node %v leads with %d bodies, %d were acknowledged", s.m.node, len(s.bodies), w.acked[s.group])
	}
}

func (w *world) propose(s *state, r *Incarnation) {
	number := w.proposed
	w.proposed++
	body := fmt.Sprintf("%d.%d", r.number, number)
	answer := func(err error) {
		if last := w.answered[s.group][r.index]; last > number {
			w.bad("answers: %d comes after %d", number, last)
		}
		w.answered[s.group][r.index] = number
		w.covered[fmt.Sprint("answer ", err)]++
		switch {
		case err == nil:
			i := slices.Index(w.history[s.group], body)
			if i < 0 {
				w.bad("lost: %s was acknowledged and not applied", body)
			}
			w.acked[s.group] = max(w.acked[s.group], i+1)
		case errors.Is(err, ErrRefused):
			w.refused[body] = true
			if slices.Contains(w.history[s.group], body) {
				w.bad("refused: %s is there", body)
			}
		}
	}
	g := s.m.groups[s.group]
	if w.fault == "answer before the commit" {
		g.propose(proposal{run: r.index, body: []byte(body), done: func(error) {}})
		s.m.early = append(s.m.early, func() { w.acked[s.group] = max(w.acked[s.group], len(s.bodies)+1) })
		return
	}
	g.propose(proposal{run: r.index, body: []byte(body), done: answer})
}

// use does what the user of a group does.
func (w *world) use(s *state) {
	g := s.m.groups[s.group]
	if p, _ := decodePosition(s.synced.mark); p.index < g.log.start {
		w.bad("truncated: the log begins behind %d, the state is synced up to %d", g.log.start, p.index)
	}
	if s.leads && !w.idle && (s.run == nil || !w.quiet) && w.rand.IntN(20) == 0 {
		r, before := &Incarnation{}, s.run
		g.propose(proposal{begins: r, done: func(err error) {
			if err != nil {
				return
			}
			w.covered["begin"]++
			s.run, s.old = r, before
			if before != nil && w.fault == "entries without their run" {
				before.index = r.index
			}
		}})
	}
	if s.run != nil {
		for range w.rand.IntN(3) {
			w.propose(s, s.run)
		}
		if s.old != nil && w.rand.IntN(4) == 0 { // its user does not know yet that it has ended
			w.propose(s, s.old)
		}
		if !w.placed[s.group][s.m.node-1] || !w.quiet && w.rand.IntN(400) == 0 {
			g.transfer(membership.Node(w.rand.IntN(nodes + 1)))
			w.covered["transfer"]++
		}
	}
	g.wanted = nil
	for n, placed := range w.placed[s.group] {
		if placed {
			g.wanted = append(g.wanted, w.copies[s.group][n])
		}
	}
}

// run executes a machine for a moment.
func (w *world) run(m *machine) {
	for from := range nodes {
		q := &w.network[from][m.node-1]
		for range min(len(*q), w.rand.IntN(4)) {
			if !w.cut[from][m.node-1] {
				if err := m.core.receive(membership.Node(from+1), (*q)[0]); err != nil {
					w.bad("frame: %v", err)
				}
			}
			*q = (*q)[1:]
		}
	}
	for i := range groups {
		for n := min(len(m.jobs[i]), w.rand.IntN(3)); n > 0 && !m.hangs; n-- {
			j := m.jobs[i][0]
			m.jobs[i] = m.jobs[i][1:]
			if err := m.workers[i].do(j, func(f func() error) {
				if err := f(); err != nil {
					w.bad("job: %v", err)
				}
			}); err != nil {
				w.bad("job: %v", err)
			}
		}
	}
	if m.busy--; m.busy > 0 {
		return
	}
	if m.busy == 0 {
		m.disk.write(m.writing)
		m.writing = nil
		m.core.written()
		for _, f := range m.early {
			f()
		}
		m.early = nil
	}
	out := m.core.turn()
	for _, f := range out.frames {
		w.network[m.node-1][f.to-1] = append(w.network[m.node-1][f.to-1], f.data)
	}
	for _, j := range out.jobs {
		m.jobs[j.g.id-1] = append(m.jobs[j.g.id-1], j)
	}
	m.writing = out.writes
	m.busy = 1
	if len(out.writes) > 0 {
		m.busy += w.rand.IntN(3)
	}
	if w.fault == "no fsync" && w.rand.IntN(100) == 0 {
		m.older = &memory{slices.Clone(m.disk.keys), maps.Clone(m.disk.values)}
	}
}

// whole reports whether the leaders have three current replicas, which reach each other. Then a disk may be lost.
func (w *world) whole() bool {
	for i := range groups {
		var leader *group
		for _, m := range w.machines {
			if m.core != nil && m.groups[i].leads && (leader == nil || leader.term < m.groups[i].term) {
				leader = m.groups[i]
			}
		}
		if leader == nil || !complete(leader.status()) {
			return false
		}
		for _, c := range leader.at.replicas {
			if m := w.machines[c.Node-1]; m.core == nil || m.groups[i].log.self != c.ID {
				return false
			}
		}
	}
	return w.cut == [nodes][nodes]bool{}
}

// spares reports whether a group has a quorum without a machine.
func (w *world) spares(group int, without *machine) bool {
	copies, others := without.groups[group].at.replicas, 0
	for _, c := range copies {
		m := w.machines[c.Node-1]
		if c.voter && m != without && m.core != nil && !m.full && !w.cut[c.Node-1][without.node-1] {
			others++
		}
	}
	return 2*others > len(copies)
}

// disturb makes a fault, or ends one.
func (w *world) disturb() {
	m := w.machines[w.rand.IntN(nodes)]
	switch n := w.rand.IntN(1000); {
	case m.core == nil:
		if n < 30 {
			w.start(m, false)
		}
	case n < 2:
		w.stop(m, false, false)
		w.covered["killed"]++
	case n < 4:
		w.stop(m, true, false)
		w.covered["power failure"]++
	case n < 5:
		for _, m := range w.machines {
			if m.core != nil {
				w.stop(m, true, false)
			}
		}
		w.covered["power failure everywhere"]++
	case n < 8 && w.whole():
		w.stop(m, true, true)
		w.covered["disk lost"]++
	case n < 12:
		for other := range nodes {
			w.cut[m.node-1][other] = w.rand.IntN(2) == 0
			w.cut[other][m.node-1] = w.rand.IntN(2) == 0
		}
		w.covered["cut"]++
	case n < 20:
		w.cut = [nodes][nodes]bool{}
	case (n < 22 || n >= 28 && n < 34) && w.whole(): // which is rare
		g := w.rand.IntN(groups)
		w.placed[g] = [nodes]bool{true, true, true, true}
		w.placed[g][w.rand.IntN(nodes)] = false
		w.covered["placed"]++
	case n < 23:
		m.low, m.full = true, w.rand.IntN(2) == 0
		w.covered["space"]++
	case n < 28:
		m.low, m.full = false, false
	}
}

func (w *world) simulate(steps int) {
	for range steps {
		w.step++
		if !w.quiet {
			w.disturb()
		}
		for _, m := range w.machines {
			if m.core == nil {
				continue
			}
			if w.step%stepsPerTick == 0 {
				for _, other := range w.machines {
					if other.core == nil {
						m.core.refuse(other.node)
					}
				}
				m.core.short = m.short || m.low
				m.core.tick(m.low)
				for i, g := range m.groups {
					if h := g.health(g.log.self); h != Healthy && w.fault == "" && !w.spoiled {
						w.bad("health: node %v takes its intact replica for %d", m.node, h)
					}
					g.suspended = m.full && w.spares(i, m)
				}
				for _, s := range m.states {
					w.use(s)
				}
			}
			w.run(m)
		}
		if len(w.wrong) > 0 {
			return
		}
	}
}

// check lets the world come to rest, and returns what is wrong.
func (w *world) check() []string {
	w.cut = [nodes][nodes]bool{}
	before := w.acked
	w.quiet = true
	for _, m := range w.machines {
		if m.low, m.full = false, false; m.core == nil {
			w.start(m, false)
		}
	}
	w.simulate(4000)
	for g := range groups {
		if len(w.wrong) == 0 && w.acked[g] <= before[g] {
			w.bad("at rest: group %d accepts nothing: %s", g+1, w.describe(g))
		}
		whole := func(m *machine) bool { return complete(m.groups[g].status()) }
		if len(w.wrong) == 0 && !slices.ContainsFunc(w.machines, whole) {
			w.bad("at rest: copies are missing: %s", w.describe(g))
		}
	}
	return w.wrong
}

// complete reports whether a leader has three current replicas.
func complete(s Status) bool {
	lacks := func(c ReplicaStatus) bool { return !c.Voter || !c.Active || !c.Current }
	return len(s.Replicas) == 3 && !slices.ContainsFunc(s.Replicas, lacks)
}

func (w *world) describe(g int) string {
	var out []string
	for _, m := range w.machines {
		out = append(out, fmt.Sprintf("node %v: %+v at %d", m.node, m.groups[g].status(), m.groups[g].at.index))
	}
	return strings.Join(out, ", ")
}

var seeds = flag.Int("seeds", longtest.Pick(2, 10), "worlds to simulate")

func TestSimulation(t *testing.T) {
	covered := map[string]int{}
	for seed := range *seeds {
		w := newWorld(uint64(seed), "")
		w.simulate(6000)
		if wrong := w.check(); len(wrong) > 0 {
			t.Fatalf("seed %d: %s", seed, strings.Join(wrong[:min(len(wrong), 5)], "\n"))
		}
		for k, n := range w.covered {
			covered[k] += n
		}
	}
	t.Logf("covered %v", covered)
	for _, k := range []string{"begin", "cut", "disk lost", "killed", "placed", "power failure", "restore", "space", "transfer"} {
		if covered[k] < *seeds/2 {
			t.Errorf("%d worlds cover %d times %q", *seeds, covered[k], k)
		}
	}
}

// TestSimulation_Faults: what breaks a promise is found by the check of that promise.
func TestSimulation_Faults(t *testing.T) {
	for fault, want := range map[string]string{
		"answer before the commit": "lost:", "entries without their run": "run:", "no fsync": "lost:",
		"a mark of its own": "order:", "a sync that does nothing": "truncated:",
	} {
		t.Run(fault, func(t *testing.T) {
			for seed := range 20 {
				w := newWorld(uint64(seed), fault)
				err := protect(func() error { w.simulate(6000); w.check(); return nil })
				if slices.ContainsFunc(w.wrong, func(s string) bool { return strings.Contains(s, want) }) {
					return
				}
				t.Log(err, w.wrong)
			}
			t.Errorf("nothing was found with %q", want)
		})
	}
}

var silent = &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}
