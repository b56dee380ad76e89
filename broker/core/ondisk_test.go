package core_test

import (
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// countedReads is a store that outlives its brokers, and counts the entries that they read.
type countedReads struct {
	store.Store
	entries atomic.Int64
}

func (s *countedReads) counting(f func(store.Entry) bool) func(store.Entry) bool {
	return func(e store.Entry) bool { s.entries.Add(1); return f(e) }
}

func (s *countedReads) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	return s.Store.Queue(key, after, s.counting(f))
}

func (s *countedReads) Load(f func(*store.Session, store.QueueReader) bool) error {
	return s.Store.Load(func(r *store.Session, q store.QueueReader) bool {
		return f(r, func(g func(store.Entry) bool) ([]uint16, error) { return q(s.counting(g)) })
	})
}

func (*countedReads) Close() error { return nil }

func persistentClient(id string) packet.Connect {
	return packet.Connect{ClientID: id, SessionExpiry: 1000, HasSessionExpiry: true, ReceiveMaximum: 10}
}

// injectNumbered publishes the messages from first to below end to "t". Each has its number as payload, padded to size.
func injectNumbered(b *brokertest.Broker, first, end, size int) {
	for n := first; n < end; n++ {
		b.Inject(&mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce, Payload: fmt.Appendf(nil, "%0*d", size, n)})
	}
}

// takeNumbered expects the messages of injectNumbered in order.
func takeNumbered(t *testing.T, c *brokertest.Client, first, end int) {
	t.Helper()
	for n := first; n < end; n++ {
		if got, _ := strconv.Atoi(string(c.Take().Payload)); got != n {
			t.Fatalf("got message %d, want %d", got, n)
		}
	}
}

// awaitOffline waits until the broker has noticed the end of a connection.
func awaitOffline(t *testing.T, b *brokertest.Broker, id string) {
	t.Helper()
	brokertest.Eventually(t, func() bool { return !b.Registry.Get(mqtt.SessionKey{ClientID: id}).Online() })
}

// TestOnDisk_Offline: by default an offline queue takes more than 1000 messages. None is in memory, and a start reads none.
func TestOnDisk_Offline(t *testing.T) {
	st, key := &countedReads{Store: memstore.New()}, mqtt.SessionKey{ClientID: "s"}
	b := brokertest.Start(t, brokertest.Options{Store: st})
	subscribeAndLeave(b, persistentClient("s"), mqtt.AtLeastOnce)
	awaitOffline(t, b, "s")
	injectNumbered(b, 0, 1500, 0)
	before, _ := b.Registry.Get(key).Info(false)
	if n := b.Registry.Get(key).InMemory(); n != 0 || before.Queued != 1500 {
		t.Errorf("%d queued, %d in memory", before.Queued, n)
	}
	b.Stop()
	b = brokertest.Start(t, brokertest.Options{Store: st})
	if after, _ := b.Registry.Get(key).Info(false); after.Queued != 1500 || st.entries.Load() != 0 {
		t.Errorf("%d queued after the start, which has read %d", after.Queued, st.entries.Load())
	}
	injectNumbered(b, 1500, 1600, 0)
	sub, _ := b.Connect(persistentClient("s"))
	takeNumbered(t, sub, 0, 1600)
	sub.Quiet()
	b.Balanced()
}

// TestOnDisk_Connected: the queue of a slow consumer continues in the store, also above 64 MB.
func TestOnDisk_Connected(t *testing.T) {
	const size, count = 100 << 10, 700
	b := brokertest.Start(t, brokertest.Options{})
	sub, _ := b.Connect(persistentClient("s"))
	sub.Subscribe(mqtt.AtLeastOnce, "t")
	injectNumbered(b, 0, count, size)
	if n := b.Registry.Get(mqtt.SessionKey{ClientID: "s"}).InMemory(); n*size > 5<<20 {
		t.Errorf("%d messages are in memory", n)
	}
	takeNumbered(t, sub, 0, count)
	sub.Quiet()
	b.Balanced()
}

// TestOnDisk_LastConnection: a client that resumes its session with the expiry interval 0 gets the stored messages, and
// newer ones behind them. The session ends with that connection.
func TestOnDisk_LastConnection(t *testing.T) {
	st := memstore.New()
	b := brokertest.Start(t, brokertest.Options{Store: st})
	subscribeAndLeave(b, persistentClient("s"), mqtt.AtLeastOnce)
	awaitOffline(t, b, "s")
	injectNumbered(b, 0, 1000, 0)
	sub, _ := b.Connect(packet.Connect{ClientID: "s", ReceiveMaximum: 10})
	takeNumbered(t, sub, 0, 1)
	injectNumbered(b, 1000, 1100, 0)
	takeNumbered(t, sub, 1, 1100)
	sub.Quiet()
	sub.Close()
	brokertest.Eventually(t, func() bool { n, _ := st.Count(); return n == 0 })
	b.Balanced()
}

// TestOnDisk_ShareGroup: the messages that a member of a share group has in the store go to another member, once each.
func TestOnDisk_ShareGroup(t *testing.T) {
	const filter, count = "$share/g/t", 5*session.LoadPage + 7
	join := func(b *brokertest.Broker, id string) *brokertest.Client {
		c, _ := b.Connect(persistentClient(id))
		c.Subscribe(mqtt.AtLeastOnce, filter)
		return c
	}
	leave := func(t *testing.T, b *brokertest.Broker, c *brokertest.Client, id string) {
		c.Close()
		awaitOffline(t, b, id)
	}
	for _, name := range []string{"another member joins", "after a restart", "the session ends"} {
		t.Run(name, func(t *testing.T) {
			st := &countedReads{Store: memstore.New()}
			b := brokertest.Start(t, brokertest.Options{Store: st})
			leave(t, b, join(b, "first"), "first")
			injectNumbered(b, 0, count, 0)
			if name == "after a restart" {
				b.Stop()
				b = brokertest.Start(t, brokertest.Options{Store: st})
			}
			if n := b.Registry.Get(mqtt.SessionKey{ClientID: "first"}).InMemory(); n > session.LoadPage {
				t.Errorf("%d messages are in memory", n)
			}
			var other *brokertest.Client
			if name == "the session ends" {
				offline := &store.Session{Key: mqtt.SessionKey{ClientID: "other"}, Expiry: store.Forever, Offline: b.Started(),
					Subscriptions: []mqtt.Subscription{{Filter: "t", ShareName: "g", QoS: mqtt.AtLeastOnce}}}
				var batch store.Batch
				batch.AddSession(offline)
				st.Commit(&batch, func(error) {})
				b.Stop()
				b = brokertest.Start(t, brokertest.Options{Store: st})
				b.Connect(packet.Connect{ClientID: "first", CleanStart: true})
				other, _ = b.Connect(persistentClient("other"))
			} else {
				other = join(b, "other")
			}
			got := map[string]bool{} // in any order, see docs/concepts/cluster-guarantees.md
			for range count {
				got[string(other.Take().Payload)] = true
			}
			if len(got) != count {
				t.Errorf("got %d different messages, want %d", len(got), count)
			}
			other.Quiet()
			b.Balanced()
		})
	}
}

// TestOnDisk_ShareGroupPaced: a member that leaves for good passes on its backlog no faster than a clean session takes it.
func TestOnDisk_ShareGroupPaced(t *testing.T) {
	const filter, count = "$share/g/t", 16 * session.LoadPage
	b := brokertest.Start(t, brokertest.Options{Set: []string{fmt.Sprint("max_online_messages=", 4*session.LoadPage)}})
	first, _ := b.Connect(persistentClient("first"))
	first.Subscribe(mqtt.AtLeastOnce, filter)
	first.Close()
	awaitOffline(t, b, "first")
	injectNumbered(b, 0, count, 0)
	other, _ := b.Connect(packet.Connect{ClientID: "other", CleanStart: true, ReceiveMaximum: 10})
	other.Subscribe(mqtt.AtLeastOnce, filter)
	b.Connect(packet.Connect{ClientID: "first", CleanStart: true})
	seen := map[string]bool{}
	for range count {
		seen[string(other.Take().Payload)] = true
	}
	if len(seen) != count {
		t.Errorf("got %d different messages, want %d", len(seen), count)
	}
}

// TestOnDisk_ShareGroupRejoined: a member that leaves its group and joins it again takes the rest of its own backlog.
func TestOnDisk_ShareGroupRejoined(t *testing.T) {
	const filter, count = "$share/g/t", 8 * session.LoadPage
	for name, leave := range map[string]func(*brokertest.Broker) *brokertest.Client{
		"clean start": func(b *brokertest.Broker) *brokertest.Client {
			p := persistentClient("first")
			p.CleanStart = true
			c, _ := b.Connect(p)
			return c
		},
		"unsubscribe": func(b *brokertest.Broker) *brokertest.Client {
			p := persistentClient("first")
			p.ReceiveMaximum = 1
			c, _ := b.Connect(p)
			brokertest.Next[*packet.Publish](c)
			c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{filter}})
			brokertest.Next[*packet.Unsuback](c)
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
				first, _ := b.Connect(persistentClient("first"))
				first.Subscribe(mqtt.AtLeastOnce, filter)
				first.Close()
				awaitOffline(t, b, "first")
				injectNumbered(b, 0, count, 0)
				slow, _ := b.Connect(packet.Connect{ClientID: "slow", CleanStart: true, ReceiveMaximum: 1})
				slow.Subscribe(mqtt.AtLeastOnce, filter)
				synctest.Wait()
				first = leave(b)
				first.Subscribe(mqtt.AtLeastOnce, filter)
				synctest.Wait()
				slow.Close()
				timetest.Sleep(10 * time.Second)
				first.Close()
				awaitOffline(t, b, "first")
				first, _ = b.Connect(persistentClient("first"))
				seen := map[string]bool{}
				for len(seen) < count {
					seen[string(first.Take().Payload)] = true
				}
			})
		})
	}
}

// TestShared_OfflineMemberWithRoom: of the offline members, one that can keep a message gets it.
func TestShared_OfflineMemberWithRoom(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"max_offline_messages=10"}})
	for id, q := range map[string]mqtt.QoS{"QoS 0": mqtt.AtMostOnce, "full": mqtt.AtLeastOnce, "keeps": mqtt.AtLeastOnce} {
		c, _ := b.Connect(persistentClient(id))
		c.Subscribe(q, "$share/g/t")
		c.Subscribe(q, id)
		c.Close()
		awaitOffline(t, b, id)
	}
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	for _, topic := range []string{"full", "t"} {
		for range 10 {
			pub.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce})
		}
	}
	c, _ := b.Connect(persistentClient("keeps"))
	for range 10 {
		c.Take()
	}
}

// flakyReads fails the next reads of queues.
type flakyReads struct {
	store.Store
	left atomic.Int32
}

func (s *flakyReads) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	if s.left.Add(-1) >= 0 {
		return nil, errors.New("input/output error")
	}
	return s.Store.Queue(key, after, f)
}

// TestOnDisk_ShareGroupReadFails: the backlog of a member that ends is kept until it can be read.
func TestOnDisk_ShareGroupReadFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &flakyReads{Store: memstore.New()}
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Store: disk})
		first, _ := b.Connect(persistentConnect("first"))
		first.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		first.Close()
		synctest.Wait()
		b.Inject(&mqtt.Message{Topic: "a", QoS: mqtt.AtLeastOnce})
		synctest.Wait()
		b.Registry.SpillAll()
		second, _ := b.Connect(persistentConnect("second"))
		disk.left.Store(1 << 20)
		second.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		synctest.Wait()
		b.Connect(packet.Connect{ClientID: "first", CleanStart: true})
		second.Silent(3 * time.Second)
		disk.left.Store(0)
		second.Take()
	})
}
