package conn

import (
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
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

// queueWill makes such a will the WaitingWill of its client. After start, it calls publish in the tenant's turn, unless the registry is
// abandoned first: the will is then left to the next broker on the store. info may be nil.
func (s *Server) queueWill(key mqtt.SessionKey, info *hook.Client, m *mqtt.Message, publish func(committed func(error))) (start func()) {
	a, size, done := s.Tenants.Of(m.Mountpoint), int64(m.Size()+waitingWillBytes), make(chan struct{})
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

// WaitingWill returns nil unless a will of a client waits for its tenant's turn. The channel is closed when the commit that
// publishes it has ended. It does not block.
func (s *Server) WaitingWill(key mqtt.SessionKey) <-chan struct{} {
	if key.Mountpoint != "" {
		if done, waits := s.waitingWills.Load(key); waits {
			return done.(chan struct{})
		}
	}
	return nil
}

// willPoll is the time between two checks whether a connection that waits for a will has ended.
const willPoll = 100 * time.Millisecond

// resumeAfterWill calls resumeInput when the wills of the client's earlier connections no longer wait, so that its messages
// follow them.
func (c *Conn) resumeAfterWill() {
	done := c.srv.WaitingWill(c.info.Key)
	if done == nil {
		c.resumeInput()
		return
	}
	c.spawn(func() {
		defer c.resumeInput()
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
