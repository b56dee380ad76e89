package clustertest

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// slowStore is a store whose commits take time, as on a real disk. Readers do not see a batch meanwhile, and a crash
// loses it. Goroutines often yield before they commit or read, so that others overtake them.
type slowStore struct {
	store.Store
	latency time.Duration // the longest time that a group of commits takes
	rate    atomic.Int64  // see Node.LimitDisk

	mu      sync.Mutex
	queue   []slowCommit
	running bool // a goroutine runs write
	crashed bool
}

type slowCommit struct {
	batch store.Batch
	done  func(error)
}

// LimitDisk has this incarnation commit at most so many bytes a second. It needs Options.DiskLatency.
func (n *Node) LimitDisk(rate int64) { n.power.slow.rate.Store(rate) }

// yield sometimes lets other goroutines run. It cannot sleep, because the caller may hold a mutex, which would stop
// simulated time.
func yield() {
	for rand.IntN(2) == 0 {
		runtime.Gosched()
	}
}

// Queue implements store.Reader.
func (s *slowStore) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	yield()
	defer yield()
	return s.Store.Queue(key, after, f)
}

// Commit implements store.Committer.
func (s *slowStore) Commit(b *store.Batch, done func(error)) {
	yield()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, slowCommit{store.Batch{Ops: slices.Clone(b.Ops), Sync: b.Sync}, done})
	if !s.running {
		s.running = true
		go s.write()
	}
}

// write commits groups of batches until none waits.
func (s *slowStore) write() {
	for {
		s.mu.Lock()
		group := s.queue
		s.queue, s.running = nil, len(group) > 0
		s.mu.Unlock()
		if len(group) == 0 {
			return
		}
		<-time.After(rand.N(s.latency))
		for i := range group {
			if rate := s.rate.Load(); rate > 0 {
				<-time.After(time.Duration(group[i].batch.Size()) * time.Second / time.Duration(rate))
			}
			group[i].done(s.apply(&group[i].batch))
		}
	}
}

// apply stores a batch, unless the node has crashed.
func (s *slowStore) apply(b *store.Batch) error {
	result := make(chan error, 1)
	s.mu.Lock()
	if s.crashed {
		result <- errOff
	} else {
		s.Store.Commit(b, func(err error) { result <- err })
	}
	s.mu.Unlock()
	return <-result
}

// crash fails the commits in progress and all later ones. A nil store does nothing.
func (s *slowStore) crash() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.crashed = true
}

// flush waits for the commits in progress. A nil store does nothing.
func (s *slowStore) flush() {
	if s == nil {
		return
	}
	done := make(chan struct{})
	s.Commit(&store.Batch{}, func(error) { close(done) })
	<-done
}
