package ownership

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/cluster/gossip"
)

// coordinatorTimeout is how long a coordinator may be silent before the next one is asked.
const coordinatorTimeout = time.Second

// Config is what a Registrar needs to know.
type Config struct {
	Self gossip.Node
	// Known returns the current ownership record of a client, as gossip has it, and
	// whether a session stands behind it.
	Known func(client string) (s gossip.Stamp, present bool)
	// LockTimeout is how long a registration may take before the coordinator lets the next one begin; 0 = 5 s.
	LockTimeout time.Duration
}

// Registrar is a node's part in registrations. Owned by the holder of one lock;
// its methods return what is to be done, in order.
type Registrar struct {
	c        Config
	revision int64
	reach    []gossip.Node // members that can be reached, this node included
	running  map[string]*registration
	locks    map[string]*lock
	ends     []end // of locks, in order
	nextID   uint64
	out      []Effect
}

// registration is a client for which a connection of this node waits.
type registration struct {
	id          uint64
	token       any
	phase       phase
	coordinator gossip.Node
	due         time.Time
	silent      []gossip.Node // coordinators that did not answer
	waiting     any           // the token of a connection that came while this one claims
}

type phase uint8

const (
	atCoordinator phase = iota // the coordinator was asked
	stale                      // the coordinator knows a newer membership
	claiming                   // Admit was returned
)

// New returns a Registrar that reaches no other node yet.
func New(c Config) *Registrar {
	c.LockTimeout = cmp.Or(c.LockTimeout, 5*time.Second)
	return &Registrar{c: c, reach: []gossip.Node{c.Self},
		running: map[string]*registration{}, locks: map[string]*lock{}}
}

func (r *Registrar) send(to gossip.Node, m Message) {
	r.out = append(r.out, Effect{Send: &Send{To: to, Message: m}})
}

// done returns the effects, with what the node sends itself carried out.
func (r *Registrar) done(now time.Time) (out []Effect) {
	for len(r.out) > 0 {
		e := r.out[0]
		r.out = r.out[1:]
		if e.Send != nil && e.Send.To == r.c.Self {
			r.receive(now, r.c.Self, &e.Send.Message)
			continue
		}
		out = append(out, e)
	}
	r.out = nil
	return out
}

// Connect begins the registration of a client for a connection. Its token comes
// back in Admit or Refuse. An earlier connection of the client that still waits is
// refused.
func (r *Registrar) Connect(now time.Time, client string, token any) []Effect {
	x := r.running[client]
	switch {
	case x == nil:
		x = &registration{token: token}
		r.running[client] = x
		r.ask(now, client, x)
	case x.phase == claiming:
		r.refuse(x.waiting)
		x.waiting = token
	default:
		r.refuse(x.token)
		x.token = token
	}
	return r.done(now)
}

func (r *Registrar) refuse(token any) {
	if token != nil {
		r.out = append(r.out, Effect{Refuse: token})
	}
}

// ask asks the first coordinator that can be reached and is not known to be silent.
func (r *Registrar) ask(now time.Time, client string, x *registration) {
	r.nextID++
	x.id, x.phase, x.due = r.nextID, atCoordinator, now.Add(coordinatorTimeout)
	candidates := r.reach
	if x.silent != nil {
		candidates = slices.DeleteFunc(slices.Clone(r.reach), func(n gossip.Node) bool { return slices.Contains(x.silent, n) })
	}
	if len(candidates) == 0 {
		candidates = r.reach
	}
	x.coordinator = slices.MinFunc(candidates, rankingOf(client).compare)
	best, _ := r.c.Known(client)
	r.send(x.coordinator, Message{Type: Ask, Client: client, ID: x.id, Revision: r.revision, Stamp: best})
}

// View says which members can be reached, by which revision of the membership.
func (r *Registrar) View(now time.Time, revision int64, reach []gossip.Node) []Effect {
	gone := slices.DeleteFunc(slices.Clone(r.reach), func(n gossip.Node) bool { return slices.Contains(reach, n) })
	r.revision, r.reach = revision, slices.Clone(reach)
	for _, n := range gone {
		r.ended(now, n)
	}
	r.replace(now, gone)
	return r.done(now)
}

// replace asks the next coordinator in place of nodes that will not answer.
func (r *Registrar) replace(now time.Time, gone []gossip.Node) {
	for _, client := range slices.Sorted(maps.Keys(r.running)) {
		x := r.running[client]
		if x.phase == stale || x.phase == atCoordinator && slices.Contains(gone, x.coordinator) {
			r.ask(now, client, x)
		}
	}
}

// Severed says that the link to a node has ended: what was under way is lost, even if it
// can be reached again by now, or could not yet.
func (r *Registrar) Severed(now time.Time, n gossip.Node) []Effect {
	r.ended(now, n)
	r.reach = slices.DeleteFunc(slices.Clone(r.reach), func(x gossip.Node) bool { return x == n })
	r.replace(now, []gossip.Node{n})
	return r.done(now)
}

// Receive takes a message of another node.
func (r *Registrar) Receive(now time.Time, from gossip.Node, m *Message) []Effect {
	r.receive(now, from, m)
	return r.done(now)
}

func (r *Registrar) receive(now time.Time, from gossip.Node, m *Message) {
	switch m.Type {
	case Ask:
		r.asked(now, from, m)
		return
	case Release:
		r.released(now, from, m)
		return
	}
	x := r.running[m.Client]
	if x == nil || x.id != m.ID {
		if m.Type == Grant {
			r.send(from, Message{Type: Release, Client: m.Client, ID: m.ID})
		}
		return
	}
	switch {
	case m.Type == Queued && x.phase == atCoordinator:
		x.due = now.Add(r.c.LockTimeout + coordinatorTimeout)
	case m.Type == Stale && x.phase == atCoordinator:
		x.phase, x.due = stale, now.Add(coordinatorTimeout)
		if m.Revision <= r.revision {
			r.ask(now, m.Client, x)
		}
	case m.Type == Grant && x.phase == atCoordinator:
		r.granted(m, x)
	}
}

// granted admits a connection with the greater of the ownership records that the coordinator and this node know.
func (r *Registrar) granted(m *Message, x *registration) {
	best, present := m.Stamp, m.Present
	known, p := r.c.Known(m.Client)
	if !outranks(best, known) {
		best, present = known, p
	}
	a := &Admit{Client: m.Client, Token: x.token, Epoch: max(m.Epoch, known.Epoch+1, best.Epoch+1), Latest: best}
	if present {
		a.Owner = best.Node
	}
	x.phase = claiming
	r.out = append(r.out, Effect{Admit: a})
}

// outranks reports whether a is the stamp of a later ownership record than b. A stamp without a node is no record: its epoch is that of
// other clients' forgotten deletions, and may be the greater one.
func outranks(a, b gossip.Stamp) bool { return a.Node != 0 && (b.Node == 0 || a.Compare(b) > 0) }

// Claimed says that the session of an Admit is stored and claimed with a stamp, or,
// with the zero stamp, that this failed and its connection is being ended.
func (r *Registrar) Claimed(now time.Time, client string, stamp gossip.Stamp) []Effect {
	x := r.running[client]
	if x == nil || x.phase != claiming {
		return nil
	}
	r.send(x.coordinator, Message{Type: Release, Client: client, ID: x.id, Stamp: stamp})
	delete(r.running, client)
	if x.waiting != nil {
		next := &registration{token: x.waiting}
		r.running[client] = next
		r.ask(now, client, next)
	}
	return r.done(now)
}

// Tick does what is due. It is to be called every 100 ms while Busy.
func (r *Registrar) Tick(now time.Time) []Effect {
	r.expire(now)
	for _, client := range slices.Sorted(maps.Keys(r.running)) {
		x := r.running[client]
		if x.phase == claiming || now.Before(x.due) {
			continue
		}
		if x.phase == atCoordinator {
			x.silent = append(x.silent, x.coordinator)
			if len(x.silent) >= len(r.reach) {
				x.silent = nil
			}
		}
		r.ask(now, client, x)
	}
	return r.done(now)
}

// Registering reports whether a connection of this node waits for a client.
func (r *Registrar) Registering(client string) bool { return r.running[client] != nil }

// Admitted returns the token of a client's Admit until Claimed, and otherwise nil.
func (r *Registrar) Admitted(client string) any {
	if x := r.running[client]; x != nil && x.phase == claiming {
		return x.token
	}
	return nil
}

// Running returns the number of such clients.
func (r *Registrar) Running() int { return len(r.running) }

// Busy reports whether Tick has work.
func (r *Registrar) Busy() bool { return len(r.running)+len(r.locks) > 0 }
