package webhook

import (
	"sync"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// maxWaitingBytes limits the payloads that are queued for one endpoint.
const maxWaitingBytes = 64 << 20

// senders sends notifications to an endpoint: those of one client in order, those of several
// clients in parallel. The number of goroutines is limited by that of connections. Idle goroutines
// end. Safe for concurrent use. No other lock is taken while mu is held.
type senders struct {
	mu         sync.Mutex
	maxWorkers int // maximum number of goroutines
	maxWaiting int // maximum number of waiting notifications
	maxBytes   int // maximum size of their payloads
	waiting    int
	bytes      int
	tenants    map[string]backlog // their parts of waiting and bytes; without zeros
	working    int
	clients    map[mqtt.SessionKey]*clientQueue // clients with notifications
	ready      fair.Queue[*clientQueue]         // those that no goroutine serves at present
	closed     bool
	done       chan struct{} // closed by the last goroutine after close; nil before
}

type backlog struct{ waiting, bytes int }

// clientQueue has the notifications of one client, oldest first.
type clientQueue struct {
	key  mqtt.SessionKey
	list []notification
}

type notification struct {
	tenant string // "" = none
	size   int    // size of the payload in bytes
	send   func()
}

// configure changes the limits.
func (s *senders) configure(most, room, maxBytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.maxWorkers, s.maxWaiting, s.maxBytes = most, room, maxBytes
}

// connections returns the limit of connections.
func (s *senders) connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(1, s.maxWorkers)
}

// enqueue queues a notification after earlier ones of the same client. It returns false if a limit
// is reached, or the share that the client's tenant has of it.
func (s *senders) enqueue(key mqtt.SessionKey, tenant string, size int, send func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || !s.fitsLocked(tenant, size) {
		return false
	}
	n := notification{tenant, size, send}
	s.countLocked(n, 1)
	q := s.clients[key]
	if q != nil {
		q.list = append(q.list, n)
		return true
	}
	if s.clients == nil {
		s.clients = map[mqtt.SessionKey]*clientQueue{}
	}
	q = &clientQueue{key: key, list: []notification{n}}
	s.clients[key] = q
	s.ready.Push(n.tenant, q)
	if s.working < s.maxWorkers {
		s.working++
		go s.work()
	}
	return true
}

// fitsLocked applies the limits. One notification of any size may exceed that of bytes, but not a tenant's: it would displace all
// others.
func (s *senders) fitsLocked(tenant string, size int) bool {
	if tenant == "" {
		return s.waiting < s.maxWaiting && (s.bytes == 0 || s.bytes+size <= s.maxBytes)
	}
	own := s.tenants[tenant]
	return quota.May(int64(own.waiting), int64(s.maxWaiting-s.waiting)) && int64(size) <= quota.Room(int64(own.bytes), int64(s.maxBytes-s.bytes))
}

// countLocked adds a notification to the totals, or with -1 subtracts it.
func (s *senders) countLocked(n notification, sign int) {
	s.waiting, s.bytes = s.waiting+sign, s.bytes+sign*n.size
	if n.tenant == "" {
		return
	}
	if s.tenants == nil {
		s.tenants = map[string]backlog{}
	}
	own := s.tenants[n.tenant]
	s.tenants[n.tenant] = (backlog{own.waiting + sign, own.bytes + sign*n.size})
	if own.waiting+sign == 0 {
		delete(s.tenants, n.tenant)
	}
}

// work sends notifications. Tenants take turns, and so do the clients of each.
func (s *senders) work() {
	for {
		q, n := s.next()
		if q == nil {
			return
		}
		n.send()
		s.sent(q, n)
	}
}

func (s *senders) next() (*clientQueue, notification) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ready.Len() == 0 || s.working > s.maxWorkers {
		s.working--
		if s.working == 0 && s.done != nil {
			close(s.done)
			s.done = nil
		}
		return nil, notification{}
	}
	q := s.ready.Pop()
	return q, q.list[0]
}

func (s *senders) sent(q *clientQueue, n notification) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.countLocked(n, -1)
	q.list[0] = notification{}
	q.list = q.list[1:]
	if len(q.list) > 0 {
		s.ready.Push(n.tenant, q)
		return
	}
	delete(s.clients, q.key)
}

// close refuses further notifications. The returned channel is closed when all queued ones were
// sent.
func (s *senders) close() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	done := make(chan struct{})
	if s.working == 0 {
		close(done)
	} else {
		s.done = done
	}
	return done
}
