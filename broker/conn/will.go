package conn

import (
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
)

// Numbers of receivers from which a tenant's will waits.
const (
	costlyWill = 4   // for the tenant's commits; below, storing the will costs as much as publishing it
	wideWill   = 100 // in any case: the tenant's rules can make each of them costly, and the caller may serve all clients
)

// unlessWillWaits calls publish for the will of a client, unless its tenant is short of time, or it has many receivers, or an
// earlier one is waiting. A tenant's will also waits if a plugin parses it, which may take long.
func (s *Server) unlessWillWaits(key mqtt.SessionKey, m *mqtt.Message, publish func()) {
	if s.WaitingWill(key) != nil {
		return
	}
	a := s.Tenants.Of(m.Mountpoint)
	if a != nil && s.Router.Derives(m.Topic) {
		return
	}
	a.IfTimeLeft(func() {
		limit := wideWill
		if a.Overcommitted(-tenancy.MaxCommitLoad) {
			limit = costlyWill
		}
		matches := router.BorrowBatch()
		defer matches.Release()
		if a == nil || !s.Router.FanoutExceeds(m, limit, matches) && s.Router.Candidates(m, matches) < limit {
			publish()
		}
	})
}

// About the memory of a will that waits, without its message, and of a goroutine.
const (
	waitingWillBytes = 512
	goroutineBytes   = 4 << 10
)

// queueWill makes such a will, of some size, the WaitingWill of its client. After start, it calls publish in the tenant's turn, unless the
// registry is abandoned first: the will is then left to the next broker on the store. info may be nil.
func (s *Server) queueWill(key mqtt.SessionKey, info *hook.Client, willBytes int, publish func(committed func(error))) (start func()) {
	a, size, done := s.Tenants.Of(key.Mountpoint), int64(willBytes+waitingWillBytes), make(chan struct{})
	if info != nil {
		size += int64(info.Grants().Bytes() + info.CertBytes())
	}
	earlier, _ := s.waitingWills.Swap(key, done)
	if earlier != nil {
		size += goroutineBytes
	}
	committed := func(error) {
		s.waitingWills.CompareAndDelete(key, done)
		close(done)
	}
	return func() {
		if a != nil { // it may have been deleted meanwhile
			a.WaitingWills.Add(size)
		}
		s.tasks.Add()
		task := func() {
			defer s.tasks.Done()
			ctx := s.Registry.Abandoned()
			if earlier != nil {
				select {
				case <-earlier.(chan struct{}):
				case <-ctx.Done():
				}
			}
			if ctx.Err() == nil {
				_ = whenCommitted(ctx, a, func() { publish(committed) }) // only the context could fail
			}
			if a != nil {
				a.WaitingWills.Add(-size)
			}
		}
		if a == nil || earlier != nil { // the earlier one may not be in the queue yet
			go task()
		} else {
			a.Wills.Go(task)
		}
	}
}

// commitWill routes a will that has waited, and commits b with it. m is its message.
func (s *Server) commitWill(info *hook.Client, m *mqtt.Message, w *mqtt.Will, b *store.Batch) {
	b.Admitted = s.Registry.Coordinator != nil || s.Store.Refuses(true) == nil
	charge := s.Registry.WillReserve.Admit(m.Mountpoint, b)
	_, flush := s.route(time.Now(), info, m, w, b)
	charge()
	b.Submit(s.Store, s.committed)
	flush()
}

// willMessage returns a copy of the message of a will, whose expiry interval begins now.
func willMessage(now time.Time, w *mqtt.Will) *mqtt.Message {
	m := *w.Message
	if w.Expiry > 0 {
		m.Expires = now.Add(w.Expiry)
	}
	return &m
}

// ExpectWill makes a will that another node has the WaitingWill of its client. The caller must call end once, before the server
// stops, with the wills that this node is to publish. Neither function blocks.
func (s *Server) ExpectWill(key mqtt.SessionKey) (end func(...*mqtt.Will)) {
	var wills []*mqtt.Will
	start := s.queueWill(key, nil, 0, func(committed func(error)) {
		if len(wills) == 0 {
			committed(nil)
		}
		for i, w := range wills {
			var b store.Batch
			if i == len(wills)-1 {
				b.Then(committed)
			}
			s.commitWill(nil, willMessage(time.Now(), w), w, &b)
		}
	})
	return func(passed ...*mqtt.Will) {
		wills = passed
		start()
	}
}

// WaitingWill returns nil unless a will of a client waits, for its tenant's turn or for another node. The channel is closed when the
// commit that publishes it has ended. It does not block.
func (s *Server) WaitingWill(key mqtt.SessionKey) <-chan struct{} {
	if done, waits := s.waitingWills.Load(key); waits {
		return done.(chan struct{})
	}
	return nil
}

// willPoll is the time between two checks whether a connection that waits for a will has ended.
const willPoll = 100 * time.Millisecond

// resumeAfterWill is resumeInput, but PUBLISH packets wait for the WaitingWill of the client, so that they follow the wills of its
// earlier connections.
func (c *Conn) resumeAfterWill() {
	defer c.resumeInput()
	done := c.srv.WaitingWill(c.info.Key)
	if done == nil {
		return
	}
	set := func(state holdState) {
		defer c.unlock(c.lock())
		c.ensurePending().will = state
		c.releasePending()
	}
	set(holdPending)
	c.spawn(func() {
		defer c.ec.Wake()
		defer set(holdNone)
		for ended := false; !ended; { // the ledger no longer counts a connection that has ended
			select {
			case <-done:
				return
			case <-time.After(willPoll):
			}
			cl := c.lock()
			ended = c.ended
			c.unlock(cl)
		}
	})
}
