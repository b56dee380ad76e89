package replica_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/storetest"
	"github.com/lunemq/lunemq/cluster/replication/replica"
	"github.com/lunemq/lunemq/cluster/replication/replica/replicatest"
)

// moving is the store of a node that is started on another machine before each of the first commits, and then before
// some, if no other commit is under way. Its data are those of the group.
type moving struct {
	group   *replicatest.Group
	pending atomic.Int64 // commits without a result
	commits atomic.Int64

	mu  sync.RWMutex // held for writing during a move
	run *replica.Store
}

// current returns the store of the present incarnation.
func (m *moving) current() *replica.Store {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.run
}

func (m *moving) move() {
	if n := m.commits.Add(1); n > 20 && n%50 != 0 || m.pending.Load() > 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pending.Load() > 0 {
		return
	}
	_ = m.run.Close()
	m.group.TransferLeadership()
	m.run = m.group.Run()
}

func (m *moving) Commit(b *store.Batch, done func(error)) {
	m.move()
	m.mu.RLock()
	defer m.mu.RUnlock()
	m.pending.Add(1)
	m.run.Commit(b, func(err error) {
		done(err)
		m.pending.Add(-1)
	})
}

func (m *moving) Busy() bool                                 { return m.current().Busy() }
func (m *moving) Refuses(grows bool) error                   { return m.current().Refuses(grows) }
func (m *moving) Sessions(f func(*store.Session) bool) error { return m.current().Sessions(f) }
func (m *moving) Queue(k mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	return m.current().Queue(k, after, f)
}
func (m *moving) Retained(f func(*mqtt.Message) bool) error { return m.current().Retained(f) }
func (m *moving) Records(prefix string, f func(string, []byte) bool) error {
	return m.current().Records(prefix, f)
}
func (m *moving) Session(k mqtt.SessionKey) (*store.Session, error) { return m.current().Session(k) }
func (m *moving) Load(f func(*store.Session, store.QueueReader) bool) error {
	return m.current().Load(f)
}
func (m *moving) Count() (int, error) { return m.current().Count() }
func (m *moving) Close() error        { return m.current().Close() }

// TestSuite: a store with replicas keeps what every store promises, on one machine, and on three with a change of the
// machine before each commit.
func TestSuite(t *testing.T) {
	for _, x := range []struct {
		name     string
		machines int
		except   string
	}{{"alone", 1, ""}, {"three", 3, "LongQueue"}} {
		t.Run(x.name, func(t *testing.T) {
			if x.machines == 1 {
				longtest.Only(t)
			}
			synctest.Test(t, func(t *testing.T) {
				bad := storetest.Check(func() storetest.Opener {
					g := replicatest.Start(t, x.machines, vfs.NewMem)
					t.Cleanup(g.Close)
					return storetest.Opener{Persistent: true, Open: func() (store.Store, error) {
						if x.machines == 1 {
							return g.Run(), nil
						}
						return &moving{group: g, run: g.Run()}, nil
					}}
				}, x.except)
				for part, text := range bad {
					t.Errorf("%s: %s", part, text)
				}
			})
		})
	}
}

// BenchmarkCommit has the cost of a batch with one message, on one replica and on three, when batches come one after
// the other, and when they come together.
func BenchmarkCommit(b *testing.B) {
	for _, machines := range []int{1, 3} {
		for _, together := range []int{1, 20, 500} {
			b.Run(fmt.Sprintf("copies=%d/together=%d", machines, together), func(b *testing.B) {
				g := replicatest.Start(b, machines, vfs.NewMem)
				defer g.Close()
				run := g.Run()
				g.AwaitCurrent()
				k := mqtt.SessionKey{ClientID: "c"}
				commit := func(ops ...store.Op) {
					var wait sync.WaitGroup
					for i := range ops {
						wait.Add(1)
						run.Commit(&store.Batch{Ops: ops[i : i+1], Sync: true}, func(error) { wait.Done() })
					}
					wait.Wait()
				}
				commit(store.Op{Kind: store.PutSession, Key: k, Session: &store.Session{Key: k, Expiry: store.Forever}})
				m := &mqtt.Message{Topic: "some/topic", Payload: make([]byte, 200), QoS: mqtt.AtLeastOnce}
				b.ReportAllocs()
				b.ResetTimer()
				for n := uint64(1); n <= uint64(b.N); {
					var ops []store.Op
					for range together {
						ops = append(ops, store.Op{Kind: store.Append, Key: k, Entry: store.Entry{Queued: mqtt.Queued{Number: n, Message: m}}})
						n++
					}
					commit(ops...)
				}
			})
		}
	}
}
