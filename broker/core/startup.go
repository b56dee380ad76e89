package core

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

// startup restores persistent sessions while clients may already connect. Each session is restored
// once: by Load, or earlier when its client connects. Operations that need all sessions wait for
// the gate. Safe for concurrent use.
type startup struct {
	broker   *Broker
	gate     conn.Gate
	restored atomic.Int64 // sessions
	total    func() int   // counts the stored sessions, once
	failed   atomic.Pointer[error]
	wills    registry.LostWills // of the previous incarnation
	budget   *registry.Budget   // for the messages of all sessions

	mu        sync.Mutex // a leaf
	changed   sync.Cond  // signals changes of the fields below
	over      bool       // the gate is open, or the startup has failed
	loaded    bool       // load has restored all sessions that fetch has not taken
	reading   int        // number of fetch calls that read the store
	requested map[mqtt.SessionKey]*fetched
	loading   []mqtt.SessionKey // being restored by load, in order; a few pages
}

// fetched is the session of a client that has connected during the startup. Guarded by startup.mu.
type fetched struct{ done bool }

// prepareStart reads the wills and connections of the previous incarnation, and makes everything else that needs the store
// wait for Load.
func (b *Broker) prepareStart() error {
	wills, err := registry.ReadLost(b.Store)
	if err != nil {
		return fmt.Errorf("broker: reading wills from the store: %w", err)
	}
	b.Registry.Lifecycle, err = lifecycle.Open(lifecycle.Deps{Store: b.Store, Chain: b.Server.Chain, Memory: b.memoryPool("client_events", 16),
		InTurn: b.Server.InTenantTurn, Route: b.Server.RouteEvent, Reconnected: b.Registry.Reconnected, Online: b.Registry.HasConnection})
	if err != nil {
		return fmt.Errorf("broker: reading connections from the store: %w", err)
	}
	b.OnReady(b.Registry.Lifecycle.Start)
	s := &startup{broker: b, wills: wills, budget: b.Registry.Budget(registry.StartShare), requested: map[mqtt.SessionKey]*fetched{}}
	s.total = sync.OnceValue(func() int {
		n, _ := b.Store.Count() // load reports errors of the store
		return n
	})
	s.changed.L = &s.mu
	b.start, b.Server.Gate, b.Server.Fetch = s, &s.gate, s.fetch
	b.Registry.Hold()
	return nil
}

// ForgetWills keeps Load from publishing the wills of the previous incarnation. The caller has deleted them from the store.
func (b *Broker) ForgetWills() { b.start.wills = nil }

// Load restores persistent sessions and retained messages, and then opens the gate. After an error, or
// when ctx ends, the broker must be stopped. Called once, after Open.
func (b *Broker) Load(ctx context.Context) error {
	s := b.start
	stop := context.AfterFunc(ctx, func() { s.fail(context.Cause(ctx)) })
	defer stop()
	began := time.Now()
	shown := make(chan struct{})
	go s.logProgress(shown)
	err := s.load()
	close(shown)
	if err == nil {
		err = s.end()
	}
	if err == nil {
		err = context.Cause(ctx) // AfterFunc may not have run yet
	}
	if err != nil {
		s.fail(err)
		return fmt.Errorf("broker: reading the store: %w", err)
	}
	b.Listeners.stateChange() // the watchdog counts the messages of each user
	s.gate.Open()
	b.Registry.PublishLost(time.Now(), s.wills)
	s.wills = nil
	if b.Registry.Coordinator == nil { // otherwise other nodes may have these sessions
		b.Registry.Release()
	}
	b.Log.Info("sessions and retained messages restored", "sessions", s.restored.Load(), "retained", b.Router.Retained().Len(), "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// logProgress logs the progress of a long startup until end is closed.
func (s *startup) logProgress(end <-chan struct{}) {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-end:
			return
		case <-t.C:
		}
		select {
		case <-end: // both channels may be ready
			return
		default:
		}
		s.broker.Log.Info("restoring sessions and retained messages", "restored", s.restored.Load(), "total", s.total(), "retained", s.broker.Router.Retained().Len())
	}
}

// cause returns the error that ended the startup, nil if there is none.
func (s *startup) cause() error {
	if e := s.failed.Load(); e != nil {
		return *e
	}
	return nil
}

// fail ends the startup with an error, unless it has already ended. The gate will not open.
func (s *startup) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.over {
		s.failed.CompareAndSwap(nil, &err)
		s.over = true
		s.changed.Broadcast()
	}
}

// end waits for the sessions that fetch is reading. No further read begins, so a flood of connections cannot prolong the wait.
// Afterwards fetch does nothing.
func (s *startup) end() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loaded = true
	for s.reading > 0 && !s.over {
		s.changed.Wait()
	}
	s.over, s.requested, s.loading = true, nil, nil
	s.changed.Broadcast()
	return s.cause()
}

// loadPageSize is the number of sessions that the reader of the store passes on at a time, unless their names and token rules
// reach loadPageBytes first. loadPages pages circulate.
const (
	loadPageSize  = 256
	loadPageBytes = 256 << 10
	loadPages     = 8
)

// presizeAfter is the number of pages from which it pays to count the sessions.
const presizeAfter = 64

// stored is a session as it was read.
type stored struct {
	rec    *store.Session
	kept   registry.StoredQueue
	client *registry.Client // once it is in the registry
}

// load restores all sessions that fetch has not restored, and the retained messages.
func (s *startup) load() error {
	now, limits := time.Now(), s.broker.settings.Load().Session.OfflineLimits()
	defer mqtt.LoadPrincipals()()
	spare, pages, placed := make(chan []stored, loadPages), make(chan []stored, loadPages), make(chan []stored, loadPages)
	for range loadPages {
		spare <- nil
	}
	var workers sync.WaitGroup
	workers.Go(func() { // one worker per lock: registry and routing table
		defer close(placed)
		for list := range pages {
			for i := range list {
				list[i].client = s.broker.Registry.Restore(now, list[i].rec, list[i].kept, limits)
			}
			placed <- list
		}
	})
	workers.Go(func() {
		for list := range placed {
			for i := range list {
				s.subscribe(&list[i])
			}
			s.endLoading(len(list))
			clear(list)
			spare <- list[:0]
		}
	})
	var inner error
	list, bytes, passed := <-spare, 0, 0
	warnOfCluster := sync.OnceFunc(func() {
		s.broker.Log.Warn("the store has queues for other nodes of a cluster, and a standalone broker does not deliver their messages",
			"remedy", "restore the cluster settings; to run it on its own, use lunemq-admin cluster leave first")
	})
	err := s.broker.Store.Load(func(rec *store.Session, queue store.QueueReader) bool {
		if store.IsHandoffQueue(rec.Key) && s.broker.Registry.Coordinator == nil {
			_, _ = queue(func(store.Entry) bool { warnOfCluster(); return false }) // only for the warning
		}
		if inner = s.cause(); inner != nil || rec.Key.Mountpoint == store.InternalMountpoint || !s.beginLoading(rec.Key) {
			return inner == nil
		}
		x := stored{rec: rec}
		if x.kept, inner = registry.Read(rec, queue, limits, s.budget); inner != nil {
			return false
		}
		list, bytes = append(list, x), bytes+len(rec.Username)
		if len(list) == loadPageSize || bytes >= loadPageBytes {
			pages <- list
			list, bytes, passed = <-spare, 0, passed+1
			if passed == presizeAfter {
				workers.Go(func() { s.broker.Registry.Presize(s.total()) })
			}
		}
		return true
	})
	pages <- list
	close(pages)
	workers.Wait()
	if err == nil {
		err = inner
	}
	if err == nil {
		err = s.broker.Store.Retained(func(m *mqtt.Message) bool {
			m = new(*m) // its strings may be parts of one that also has the names of its owner
			m.Topic, m.Publisher.ClientID = strings.Clone(m.Topic), strings.Clone(m.Publisher.ClientID)
			s.broker.Router.Retained().Put(m)
			inner = s.cause()
			return inner == nil
		})
	}
	if err == nil {
		err = inner
	}
	return err
}

// restore adds a session to the registry and the routing table.
func (s *startup) restore(now time.Time, x stored, limits queue.Limits) {
	x.client = s.broker.Registry.Restore(now, x.rec, x.kept, limits)
	s.subscribe(&x)
}

// subscribe adds the subscriptions of a restored session to the routing table.
func (s *startup) subscribe(x *stored) {
	for _, sub := range x.rec.Subscriptions {
		s.broker.Router.Subscribe(x.rec.Key.Mountpoint, sub, x.client, true)
	}
	s.restored.Add(1)
}

// beginLoading marks a session as being loaded. It returns false if fetch has already handled it.
func (s *startup) beginLoading(key mqtt.SessionKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requested[key] != nil {
		return false
	}
	s.loading = append(s.loading, key)
	return true
}

// endLoading marks the first n of those sessions as loaded.
func (s *startup) endLoading(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loading = slices.Delete(s.loading, 0, n)
	s.changed.Broadcast()
}

// fetch returns once the client's session, if it has one, is in the registry. If the connection
// ends the session, its messages for share groups go to other members. Then fetch waits for all
// sessions.
func (s *startup) fetch(key mqtt.SessionKey, ends bool) error {
	if err := s.ensureRestored(key); err != nil {
		return err
	}
	if !ends || !s.inGroup(key) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.over {
		s.changed.Wait()
	}
	return s.cause()
}

// ensureRestored reads the session unless that has been done or is being done. A session is never
// read twice: it may have ended since, before the store has removed it.
func (s *startup) ensureRestored(key mqtt.SessionKey) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.requested[key]
	first := x == nil
	if s.over || s.loaded && first {
		return s.cause()
	}
	if first {
		x = &fetched{}
		s.requested[key] = x
	}
	pending := func() bool {
		if !first {
			return !x.done
		}
		return slices.Contains(s.loading, key)
	}
	for !s.over && pending() {
		s.changed.Wait()
	}
	if s.over || !first {
		return s.cause()
	}
	s.reading++
	s.mu.Unlock()
	err := s.read(key)
	if err != nil {
		s.fail(err)
	}
	s.mu.Lock()
	x.done = true
	s.reading--
	s.changed.Broadcast()
	return err
}

// read restores one session ahead of load.
func (s *startup) read(key mqtt.SessionKey) error {
	if s.broker.Registry.Get(key) != nil {
		return nil
	}
	rec, err := s.broker.Store.Session(key)
	if err != nil || rec == nil {
		return err
	}
	limits := s.broker.OfflineLimits()
	kept, err := registry.Read(rec, func(f func(store.Entry) bool) ([]uint16, error) {
		return s.broker.Store.Queue(key, 0, f)
	}, limits, s.budget)
	if err != nil {
		return err
	}
	s.restore(time.Now(), stored{rec: rec, kept: kept}, limits)
	return nil
}

// inGroup reports whether a session has a shared subscription.
func (s *startup) inGroup(key mqtt.SessionKey) bool {
	c := s.broker.Registry.Get(key)
	if c == nil {
		return false
	}
	c.Lock()
	defer c.Unlock()
	if st := c.Session(); st != nil {
		for _, sub := range st.Subscriptions() {
			if sub.ShareName != "" {
				return true
			}
		}
	}
	return false
}

// afterStart makes commands that change sessions or retained messages wait for the end of the
// startup. Other commands return what is restored so far, with a note.
func (s *startup) afterStart(list []admin.Command) []admin.Command {
	for i := range list {
		run, changes := list[i].Run, list[i].Changes
		list[i].Run = func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			if changes {
				if err := s.wait(ctx); err != nil {
					return nil, err
				}
			}
			complete := s.gate.Opened()
			res, err := run(ctx, c)
			if t, ok := res.(admin.Table); ok && !complete {
				t.Note = strings.TrimPrefix(fmt.Sprintf("%s\nthe broker is starting: %d sessions restored so far, the others are not shown", t.Note, s.restored.Load()), "\n")
				res = t
			}
			return res, err
		}
	}
	return list
}

// wait returns once the startup is over.
func (s *startup) wait(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.changed.Broadcast()
	})()
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.over && ctx.Err() == nil {
		s.changed.Wait()
	}
	if err := s.cause(); err != nil {
		return err
	}
	return ctx.Err()
}
