package core_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// TestWill_Crash: a broker crashes and is started again. The wills of the clients that were connected
// are published, unless they are delayed and the clients come back in time.
func TestWill_Crash(t *testing.T) {
	disk := memstore.New()
	will := func(text string, delay uint32) *packet.Will {
		return &packet.Will{Topic: "will", Payload: []byte(text), QoS: mqtt.AtLeastOnce, Delay: delay}
	}
	before := brokertest.Start(t, brokertest.Options{Store: disk})
	lasting := packet.Connect{ClientID: "watcher", HasSessionExpiry: true, SessionExpiry: 3600}
	watcher, _ := before.Connect(lasting)
	watcher.Subscribe(mqtt.AtLeastOnce, "will")
	watcher.Close()
	before.Connect(packet.Connect{ClientID: "clean", CleanStart: true, Will: will("clean", 60)})
	before.Connect(packet.Connect{ClientID: "durable", HasSessionExpiry: true, SessionExpiry: 3600, Will: will("durable", 0)})
	before.Connect(packet.Connect{ClientID: "delayed", HasSessionExpiry: true, SessionExpiry: 3600, Will: will("delayed", 1)})
	before.Connect(packet.Connect{ClientID: "back", HasSessionExpiry: true, SessionExpiry: 3600, Will: will("back", 1)})
	gone, _ := before.Connect(packet.Connect{ClientID: "gone", CleanStart: true, Will: will("gone", 0)})
	gone.Send(&packet.Disconnect{})
	lost, _ := before.Connect(packet.Connect{ClientID: "lost", CleanStart: true, Will: will("lost", 0)})
	lost.Close()
	brokertest.Eventually(t, func() bool {
		stored := 0
		_, err := disk.Queue(mqtt.SessionKey{ClientID: "watcher"}, 0, func(store.Entry) bool {
			stored++
			return true
		})
		return err == nil && stored == 1 && wills(t, disk) == 4
	})

	after := brokertest.Start(t, brokertest.Options{Store: disk, Loading: true}) // the first one has no say any longer
	after.Connect(packet.Connect{ClientID: "back", HasSessionExpiry: true, SessionExpiry: 3600})
	if err := after.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	watcher, _ = after.Connect(lasting)
	got := map[string]int{}
	for range 4 {
		got[string(watcher.Take().Payload)]++
	}
	if got["clean"] != 1 || got["lost"] != 1 || got["durable"] != 1 || got["delayed"] != 1 {
		t.Errorf("got %v", got)
	}
	watcher.Quiet()
	brokertest.Eventually(t, func() bool { return wills(t, disk) == 0 }) // the next start publishes none of them
}

// wills returns how many the store has of clients that are connected.
func wills(t *testing.T, disk store.Reader) (n int) {
	t.Helper()
	if err := disk.Records("W", func(string, []byte) bool {
		n++
		return true
	}); err != nil {
		t.Fatal(err)
	}
	return n
}

// fuse is a store that takes some more commits, and then none, as after a loss of power. The next broker
// opens the Store in it.
type fuse struct {
	store.Store
	left, tried atomic.Int64
}

// Commit implements store.Committer.
func (f *fuse) Commit(b *store.Batch, done func(error)) {
	defer f.tried.Add(1)
	if f.left.Add(-1) < 0 {
		done(errors.New("no power"))
		return
	}
	f.Store.Commit(b, done)
}

// Close implements store.Store.
func (*fuse) Close() error { return nil }

// TestWill_PowerFails: the power fails between any two commits while a will is published, and again while the
// next start does so. The will is published once.
func TestWill_PowerFails(t *testing.T) {
	will := &packet.Will{Topic: "will", Payload: []byte("gone"), QoS: mqtt.AtLeastOnce}
	late := *will
	late.Delay = 60
	lasting := packet.Connect{ClientID: "watcher", HasSessionExpiry: true, SessionExpiry: 3600}
	endSession := func(b *brokertest.Broker) {
		b.Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.AdministrativeAction, true)
	}
	for _, x := range []struct {
		name string
		c    packet.Connect
		end  func(*brokertest.Broker)
	}{
		{"the connection ends", packet.Connect{CleanStart: true, Will: will}, func(*brokertest.Broker) {}},
		{"another connection takes over", packet.Connect{HasSessionExpiry: true, SessionExpiry: 60, Will: will}, func(b *brokertest.Broker) {
			c, _ := b.TryConnect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60})
			c.Close()
		}},
		{"the session ends before the delay", packet.Connect{HasSessionExpiry: true, SessionExpiry: 60, Will: &late}, endSession},
	} {
		for commits := range 12 {
			t.Run(fmt.Sprint(x.name, commits), func(t *testing.T) {
				disk := memstore.New()
				power := &fuse{Store: disk}
				power.left.Store(100)
				b := brokertest.Start(t, brokertest.Options{Store: power})
				watcher, _ := b.Connect(lasting)
				watcher.Subscribe(mqtt.AtLeastOnce, "will")
				watcher.Close()
				brokertest.Eventually(t, func() bool {
					s, err := disk.Session(mqtt.SessionKey{ClientID: "watcher"})
					return err == nil && s != nil && !s.Offline.IsZero()
				})
				x.c.ClientID = "c"
				c, _ := b.Connect(x.c)
				power.tried.Store(0)
				power.left.Store(int64(commits % 4))
				x.end(b)
				c.Close()
				brokertest.Eventually(t, func() bool { return power.tried.Load() > 0 })
				b.Stop()

				power = &fuse{Store: disk}
				power.left.Store(int64(commits / 4))
				brokertest.Start(t, brokertest.Options{Store: power}).Stop()

				b = brokertest.Start(t, brokertest.Options{Store: disk})
				endSession(b) // if it has not ended, the will is still delayed
				watcher, _ = b.Connect(lasting)
				watcher.Take()
				watcher.Quiet()
			})
		}
	}
}

// TestWill_DiskFull: a will that cannot be stored for its receivers costs no client its connection, and the end of
// a connection is stored all the same.
func TestWill_DiskFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := squeezed(t, "memory_limit=100GB", "min_free_disk=0")
		watcher, _ := b.Connect(packet.Connect{ClientID: "watcher", HasSessionExpiry: true, SessionExpiry: 60})
		watcher.Subscribe(mqtt.AtLeastOnce, "will")
		connect := packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60, Will: &packet.Will{Topic: "will", QoS: mqtt.AtLeastOnce}}
		b.Connect(connect)
		b.Pressure.Apply(&brokertest.Config(t, "memory_limit=100GB", "min_free_disk=100%").Pressure)
		brokertest.Eventually(t, b.Pressure.LowDisk)
		c, ack := b.TryConnect(connect)
		if ack == nil || ack.Code != mqtt.Success {
			t.Fatalf("CONNACK %+v", ack)
		}
		watcher.Take()
		c.Close()
		watcher.Take()
		brokertest.Eventually(t, func() bool {
			s, err := b.Store.Session(mqtt.SessionKey{ClientID: "c"})
			return err == nil && s != nil && !s.Offline.IsZero()
		})
	})
}

// scanned is a store that calls read each time its retained messages have been read.
type scanned struct {
	store.Store
	read func()
}

// Retained implements store.Reader.
func (s *scanned) Retained(f func(*mqtt.Message) bool) error {
	defer s.read()
	return s.Store.Retained(f)
}

// TestWill_Loading: a client connects while the broker reads its store, and is lost before that is done. Its will is
// published once, also if the broker crashes before it can be.
func TestWill_Loading(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		power := &fuse{Store: memstore.New()}
		power.left.Store(100)
		var stored store.Batch
		stored.AddSession(&store.Session{Key: mqtt.SessionKey{ClientID: "watcher"}, Expiry: time.Hour, Offline: time.Now(),
			Subscriptions: []mqtt.Subscription{{Filter: "will", QoS: mqtt.AtLeastOnce}}})
		power.Commit(&stored, func(error) {})
		disk := &scanned{Store: power}
		b := brokertest.Start(t, brokertest.Options{Store: disk, Loading: true})
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: "will", Payload: []byte("gone"), QoS: mqtt.AtLeastOnce}})
		disk.read = func() {
			c.Close()
			brokertest.Eventually(t, func() bool { return b.Registry.Get(mqtt.SessionKey{ClientID: "c"}) == nil })
		}
		if crashes {
			disk.read()
			if err := b.Abandon(10 * time.Second); err != nil {
				t.Error(err)
			}
			b.Broker = nil
			b = brokertest.Start(t, brokertest.Options{Store: power})
		} else if err := b.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
		watcher, _ := b.Connect(persistentConnect("watcher"))
		watcher.Take()
		watcher.Quiet()
	}
}
