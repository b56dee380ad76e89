package sessions

import (
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/lease"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migrator"
	"github.com/lunemq/lunemq/cluster/handover/ownership"
	"github.com/lunemq/lunemq/cluster/handover/recovery"
	"github.com/lunemq/lunemq/cluster/handover/wills"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/link"
)

// Parts are the other parts of the cluster.
type Parts struct {
	Node     *local.Node
	Table    *table.Table
	Members  *members.Members
	Calls    *call.Calls
	Migrator *migrator.Migrator
	Recovery *recovery.Recovery
	Wills    *wills.Wills
	Lease    *lease.Lease
}

// Sessions implements registry.Coordinator. Safe for concurrent use; callers hold no lock unless a method says so.
type Sessions struct {
	Parts
	opened chan struct{} // closed when clients may register

	// Guarded by the table's lock:
	registrar *ownership.Registrar
	admitted  map[*registry.Connection]*registration // until Registered
	early     []*registration                        // that came before opened was closed
	joining   *joining                               // nil once this node has joined
	opening   bool
	proposed  []*registration // whose claims wait for the next round
	proposing bool            // runRounds runs
	ticked    time.Time

	mu         sync.Mutex // a leaf; guards what follows
	ended      []mqtt.SessionKey
	announced  []func(error) // wait for the next round of announce
	announcing bool
}

// registration is a connection that waits for its session, or a session that is reassigned to this node.
type registration struct {
	name  string
	conn  *registry.Connection // nil = it is reassigned
	from  membership.Node      // the node from which it is reassigned
	then  func(fresh bool, err error)
	began time.Time
	epoch uint64 // that the coordinator has granted
	// cleanStart is that of conn, which its owner may change while a last poll of await still runs.
	cleanStart bool
	// confirmed is set once the connection may cause the will of the last one, see wills.Wills.MayHaveSuccessor.
	confirmed bool
	// known is the stamp of the ownership record that this node had when it looked for the session.
	known gossip.Stamp
	// shadows is set if that record hides a persistent session of another node, see table.Table.Shadowed.
	shadows bool
	// volatile is set if the session that was bypassed ends with its connection.
	volatile bool
	// cut is since when only other nodes reach the owner; zero = that is not so.
	cut time.Time
	// delayed is when the owner last said that it waits for a will.
	delayed time.Time
	// discarded is set if the client begins a new session without the consent of the owner.
	discarded bool
	// bypassed is set if that is because the owner has not answered, see migrator.Wait.Bypass.
	bypassed bool
	// overrules is set for a clean start above the pending fence of another node, which may be draining the old generation.
	overrules bool
	// willAt is a node that was not asked for the session, and may have a will of the client; 0 = none.
	willAt membership.Node
	// expectsWill is the result of wills.Wills.Expect; nil = there is no such will.
	expectsWill func(replaced bool)
	// ended is set once writeFence has ended the old session, whatever becomes of the connection.
	ended bool
	// fenced gets the result of a round of fence; nil = there is none.
	fenced func(error)
}

// New returns Sessions as a source and watcher of the table.
func New(p Parts) (*Sessions, error) {
	joining, err := readJoining(p.Node.Store)
	if err != nil {
		return nil, err
	}
	s := &Sessions{Parts: p, joining: joining, opened: make(chan struct{}), admitted: map[*registry.Connection]*registration{}}
	s.registrar = ownership.New(ownership.Config{Self: p.Node.Self, LockTimeout: 5*time.Second + p.Node.Replication.Failover,
		Known: func(name string) (gossip.Stamp, bool) {
			c := p.Table.Ownership(name)
			return c.Stamp, c.Node != 0
		}})
	p.Table.AddSource(s.takeEnded)
	p.Table.Watch(s.watch)
	p.Calls.Handle(call.Take, s.serveTake)
	p.Calls.Handle(call.WillWaits, s.serveWillWaits)
	return s, nil
}

// Register implements registry.Coordinator.
func (s *Sessions) Register(now time.Time, n *registry.Connection, then func(fresh bool, err error)) {
	if s.Node.Stopped() {
		then(false, members.ErrLeaves)
		return
	}
	reg := &registration{name: format.SessionName(n.Info.Key), conn: n, then: then, began: now, cleanStart: n.CleanStart}
	s.Table.Lock()
	defer s.Table.Unlock()
	if err := s.Wills.Admit(n.Info.Key.Mountpoint); err != nil && n.Will != nil {
		s.Table.Later(func() { then(false, err) })
		return
	}
	if s.isOpen() {
		s.do(s.registrar.Connect(now, reg.name, reg))
	} else {
		s.early = append(s.early, reg)
	}
}

// do carries out the registrar's effects. Called with the table's lock held.
func (s *Sessions) do(effects []ownership.Effect) {
	for _, e := range effects {
		switch {
		case e.Send != nil:
			s.send(e.Send)
		case e.Refuse != nil:
			s.Table.Later(func() { e.Refuse.(*registration).then(false, migrator.ErrNewer) })
		case e.Admit != nil:
			s.admit(e.Admit.Token.(*registration), e.Admit)
		}
	}
}

// crowd is the number of registrations at a time from which they share their round trips to a coordinator.
const crowd = 4

// send sends a message of the registrar. Called with the table's lock held.
func (s *Sessions) send(x *ownership.Send) {
	p, t := s.Members.Peer(x.To), x.Message.Type
	p.Queue(link.Ownership, x.Message.Marshal())
	if t == ownership.Release || t == ownership.Ask && s.registrar.Running() >= crowd {
		p.WakeSoon()
	} else {
		p.Wake()
	}
}

// admit gets the session for the registration that is next. Called with the table's lock held.
func (s *Sessions) admit(reg *registration, a *ownership.Admit) {
	c := s.Table.Ownership(reg.name)
	switch {
	case s.Node.Stopped():
	case s.Wills.Expects(reg.name): // the packets of the present connection wait for a will
		s.Node.Go(func() {
			s.Wills.AwaitExpected(reg.name)
			s.admitLater(reg, a, false)
		})
		return
	case c.Will && !reg.confirmed && s.Wills.MayHaveSuccessor(): // the CONNECT may have waited in its socket during a halt
		s.Node.Go(func() {
			s.Node.Committed(s.Node.Commit(&store.Batch{}))
			s.admitLater(reg, a, true)
		})
		return
	default:
		reg.confirmed = true
	}
	reg.epoch = a.Epoch
	reg.known, reg.discarded, reg.bypassed, reg.volatile = c.Stamp, false, false, false
	reg.shadows = c.Stamp.Node != 0 && !c.Established() && s.shadowedOwner(reg.name) != 0
	fencer, fence := s.pendingFence(reg.name, c)
	if c.Node != a.Owner || c.Stamp.Compare(a.Latest) < 0 { // the coordinator knows a later ownership record
		c = table.Ownership{Node: a.Owner}
	}
	owner := s.Migrator.Owner(c)
	reg.willAt = 0
	if owner == 0 && c.Will {
		reg.willAt = c.Node
	}
	switch {
	case s.Node.Stopped() || s.Members.Leaving():
		s.Table.Later(func() { s.arrived(reg, members.ErrLeaves) })
		return
	case reg.conn == nil && owner != reg.from: // its client has taken it meanwhile
		s.Table.Later(func() { s.arrived(reg, migrator.ErrNewer) })
		return
	case fencer == 0 || reg.conn == nil:
	case !reg.conn.CleanStart:
		s.Table.Later(func() { s.arrived(reg, s.unreachable(fencer, "a clean start there may have ended the session")) })
		return
	default: // the fence must not end the new session
		reg.epoch, reg.overrules = max(reg.epoch, fence+table.GenerationStep), true
	}
	s.Table.Later(func() {
		if owner != 0 && owner != s.Node.Self && reg.abandoned() {
			s.arrived(reg, errGone)
			return
		}
		s.Wills.Release(reg.name)
		resumes := reg.conn != nil && !reg.conn.CleanStart
		if w := s.Migrator.Connect(reg.name, owner, resumes, func(err error) { s.arrived(reg, err) }); w != nil {
			s.await(reg, w, c.Volatile, a.Latest)
		}
	})
}

// admitLater is admit after a wait. committed says that a commit has just shown whether this node has a successor.
func (s *Sessions) admitLater(reg *registration, a *ownership.Admit, committed bool) {
	s.Table.Lock()
	defer s.Table.Unlock()
	reg.confirmed = committed
	if c := s.Table.Ownership(reg.name); c.Stamp.Compare(a.Latest) > 0 {
		a = &ownership.Admit{Epoch: max(a.Epoch, c.Stamp.Epoch+1), Owner: c.Node, Latest: c.Stamp}
	}
	s.admit(reg, a)
}

// arrived continues a registration when its session is here, or cannot be had.
func (s *Sessions) arrived(reg *registration, err error) {
	switch {
	case err != nil || reg.conn == nil:
		s.release(reg, err == nil)
		reg.then(false, err)
	case s.creates(reg):
		s.propose(reg)
	case s.Node.HasReplicas(s.Node.Self):
		s.proceed(reg)
	default:
		s.Migrator.ResumeSwitch(reg.name)
		s.Migrator.AfterSwitch(reg.name, switchWait, func() { s.proceed(reg) })
	}
}

// switchWait is how long CONNACK waits at most, without replicas, for the members to switch to the new owner. If the old one
// fails before that, their messages wait until it is back.
const switchWait = 250 * time.Millisecond

// proceed lets the registry attach the connection.
func (s *Sessions) proceed(reg *registration) {
	s.Table.Lock()
	s.admitted[reg.conn] = reg
	c := s.Table.Ownership(reg.name)
	s.Table.Unlock()
	fresh := c.Node == s.Node.Self && c.NotPresent
	if fresh {
		s.Node.Registry.Migrations().ForgetInbound(reg.conn.Info.Key)
	}
	if s.Migrator.Switching(reg.name) {
		reg.conn.AwaitRoutes = func(then func()) { s.Migrator.AfterSwitch(reg.name, local.Patience, then) }
		reg.conn.NeedRoutes = func() { s.Migrator.ResumeSwitch(reg.name) }
	}
	if reg.discarded && !reg.volatile {
		reg.conn.Fence = func(then func(error)) { s.fence(reg, then) }
	}
	if reg.willAt != 0 {
		reg.expectsWill = s.Wills.Expect(reg.name, reg.willAt)
	}
	reg.then(fresh, nil)
}

// Registered implements registry.Coordinator.
func (s *Sessions) Registered(_ time.Time, n *registry.Connection, err error) {
	s.Table.Lock()
	reg := s.admitted[n]
	delete(s.admitted, n)
	if reg != nil && err == nil {
		s.claim(reg)
	}
	s.Table.Unlock()
	if reg == nil {
		return
	}
	if reg.expectsWill != nil {
		reg.expectsWill(err == nil || reg.ended)
	}
	s.release(reg, true)
}

// claim claims the session that a connection has. Called with the table's lock held.
func (s *Sessions) claim(reg *registration) {
	n, now := reg.conn, s.Table.Clock(time.Now())
	c := s.Table.Ownership(reg.name)
	if reg.discarded && !reg.volatile {
		reg.epoch = reg.fenceEpoch()
		s.Node.Metrics.SessionsReplaced.Inc(1)
	}
	if c.Node != s.Node.Self || reg.discarded || reg.overrules {
		c = table.Ownership{Generation: now, Cleared: c.Fenced()}
	}
	c.Connected, c.NotPresent, c.User = now, false, format.Abbreviate(n.Owner().Encode(), n.Info.Key.ClientID)
	// A connection that is refused after all restores the delayed will of the last one, and a store that has failed keeps any.
	keeps := !n.CleanStart || s.Node.Store.Refuses(false) != nil
	c.Will = n.Will != nil && !n.Will.Volatile || c.Will && keeps || s.Node.WaitingWill(n.Info.Key) != nil
	if n.CleanStart {
		c.Cleared = now
	}
	if !s.Table.PutOwnership(reg.name, max(reg.epoch, c.Stamp.Epoch+1), n.Expiry > 0, &c.Facts) {
		s.Migrator.Abandon(reg.name, table.Ownership{Facts: c.Facts})
	} else if s.Node.Registry.Get(n.Info.Key) == nil { // the session has ended already
		s.Ended(n.Info.Key)
	}
	if n.Provisional {
		n.BecameVolatile = func() { s.makeVolatile(reg.name, now) }
	}
}

// makeVolatile records that a session ends with its connection, unless the client has connected again since that claim.
func (s *Sessions) makeVolatile(name string, connected gossip.Clock) {
	s.Table.Lock()
	defer s.Table.Unlock()
	wanted := s.registrar.Registering(name) || s.Migrator.Yielding(name)
	if c := s.Table.Ownership(name); c.Node == s.Node.Self && c.Connected == connected && !wanted && !s.Migrator.Left(name) {
		s.Table.PutOwnership(name, c.Stamp.Epoch+1, false, &c.Facts)
	}
}

// release ends a registration, so that the next one of the client can begin.
func (s *Sessions) release(reg *registration, admitted bool) {
	if admitted {
		s.Migrator.Attached(reg.name)
	}
	s.Table.Lock()
	defer s.Table.Unlock()
	s.withdrawClaim(reg.name) // behind the ownership record
	var stamp gossip.Stamp
	if c := s.Table.Ownership(reg.name); c.Node == s.Node.Self {
		stamp = c.Stamp
	}
	s.do(s.registrar.Claimed(time.Now(), reg.name, stamp))
}

// Registering returns the number of clients whose connections or reassigned sessions are being registered.
func (s *Sessions) Registering() int {
	s.Table.Lock()
	defer s.Table.Unlock()
	return s.registrar.Running()
}

// Owner implements registry.Coordinator.
func (s *Sessions) Owner(key mqtt.SessionKey) string {
	s.Table.Lock()
	defer s.Table.Unlock()
	c := s.Table.Unshadowed(format.SessionName(key))
	if c.Node == s.Node.Self || c.Volatile && s.Members.IsGone(c.Node) {
		return ""
	}
	return format.Expand(c.User, key.ClientID)
}

// TakenOver is wills.Wills.TakenOver.
func (s *Sessions) TakenOver(name string) (here, elsewhere bool) {
	reg, _ := s.registrar.Admitted(name).(*registration)
	here = reg != nil && reg.confirmed || s.registrar.Registering(name) && !s.Wills.MayHaveSuccessor()
	return here, s.Migrator.Yielding(name)
}

// Will implements registry.Coordinator.
func (s *Sessions) Will(key mqtt.SessionKey, w *mqtt.Will) { s.Wills.Set(key, w) }

// Ended implements registry.Coordinator.
func (s *Sessions) Ended(key mqtt.SessionKey) {
	s.mu.Lock()
	s.ended = append(s.ended, key)
	s.mu.Unlock()
	s.Node.WakeSoon()
}

// takeEnded is a table.Source. It deletes the ownership records of sessions that have ended, unless the client has a
// new one, or its will or events wait. The record of a session that has migrated stays until the new owner replaces it.
func (s *Sessions) takeEnded() func(time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended := s.ended
	s.ended = nil
	return func(time.Time) {
		for _, key := range ended {
			name := format.SessionName(key)
			if e := s.Table.Get(table.Session, name); e.Present && e.Node == s.Node.Self &&
				s.Node.Registry.Get(key) == nil && !s.Migrator.Left(name) {
				waits := s.Node.Registry.Lifecycle.NotifyWhenReported(key) || s.Wills.Holds(name)
				if !waits {
					s.Table.Delete(!e.Volatile, table.Session, name, s.Table.Following(e.Stamp))
				}
			}
		}
	}
}

// Receive takes a frame of kind link.Ownership.
func (s *Sessions) Receive(from membership.Node, frame []byte) error {
	m, err := ownership.Parse(frame)
	if err == nil {
		s.Table.Lock()
		defer s.Table.Unlock()
		s.do(s.registrar.Receive(time.Now(), from, m))
	}
	return err
}

// Reach is members.Events.Reach.
func (s *Sessions) Reach() {
	s.do(s.registrar.View(time.Now(), s.Members.View().Revision, append(s.Members.Reachable(), s.Node.Self)))
}

// Severed is called with the table's lock held when a link has ended.
func (s *Sessions) Severed(n membership.Node) { s.do(s.registrar.Severed(time.Now(), n)) }

// Interval is the time between two calls of Tick while it returns true.
const Interval = 100 * time.Millisecond

// Tick does what is due, and reports whether it has to be called again soon. Called with the table's lock held.
func (s *Sessions) Tick(now time.Time) bool {
	if now.Sub(s.ticked) >= Interval { // there may be many registrations
		s.ticked = now
		s.do(s.registrar.Tick(now))
	}
	return s.registrar.Busy() || !s.isOpen()
}
