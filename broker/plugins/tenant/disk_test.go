package tenant_test

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/delayed"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
)

const (
	minFreeDisk = 8 << 20
	freeDisk    = minFreeDisk*3/2 - 1
	smallOnDisk = minFreeDisk / 8 // a quarter of the space above minFreeDisk
	largeItem   = 60_000
)

// inDiskMargin runs f with a broker whose disk something else has filled to the upper half of the margin. Its clients belong to
// the mountpoint acme, once as a tenant and once not. want is how many large items of one kind it may store, out of 30.
func inDiskMargin(t *testing.T, limits string, f func(t *testing.T, b *brokertest.Broker, want int)) {
	for _, want := range []int{smallOnDisk / (largeItem + 1000), 30} {
		synctest.Test(t, func(t *testing.T) {
			w := pressure.NewFixed(0, 0)
			w.Reserve(1)
			w.SetDisk(freeDisk, minFreeDisk)
			b := brokertest.Start(t, brokertest.Options{Network: &pipes{make(chan net.Conn), make(chan struct{})}, Pressure: w,
				Plugins: []broker.Plugin{tenant.Plugin(), delayed.Plugin()}, Set: []string{"listener.tcp.default.mountpoint=acme"}})
			if want < 30 {
				says(t, b, "tenant add mountpoint=acme "+limits, "Done")
			}
			f(t, b, want)
		})
	}
}

func expectAccepted(t *testing.T, b *brokertest.Broker, want int, add func(i int) bool) {
	t.Helper()
	got := 0
	for i := range 30 {
		b.Pressure.SetDisk(freeDisk, minFreeDisk) // writes have reduced the estimate
		if add(i) {
			got++
		}
	}
	if got != want {
		t.Errorf("%d are accepted, want %d", got, want)
	}
}

func TestDiskMargin_Queues(t *testing.T) {
	for _, choice := range []string{"drop_new", "refuse"} {
		inDiskMargin(t, "queue_when_full="+choice, func(t *testing.T, b *brokertest.Broker, want int) {
			away, _ := b.Connect(persistent("s"))
			away.Subscribe(mqtt.AtLeastOnce, "a")
			away.Close()
			live, _ := b.Connect(persistent("s2"))
			live.Subscribe(mqtt.AtLeastOnce, "b")
			p, _ := b.Connect(clean("p"))
			m := packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, largeItem)}
			expectAccepted(t, b, want, func(int) bool { return p.Publish(m) == mqtt.Success })
			m.Topic = "b"
			if code := p.Publish(m); code != mqtt.Success || len(drain(live)) != largeItem {
				t.Errorf("a subscriber that keeps up is not served: %v", code)
			}
			for range 200 { // more than the overflow reserve
				b.Pressure.SetDisk(minFreeDisk*9/8, minFreeDisk)
				if code := p.Publish(m); code != mqtt.Success || len(drain(live)) != largeItem {
					t.Fatalf("nor in the lower half of the margin: %v", code)
				}
			}
		})
	}
}

// TestDiskMargin_CrowdedOut: a tenant loses no acknowledged message to the margin.
func TestDiskMargin_CrowdedOut(t *testing.T) {
	for _, choice := range []string{"drop_new", "drop_oldest", "refuse"} {
		for _, limits := range []string{"max_queued_bytes=100MB", "max_queued_bytes=unlimited"} {
			inDiskMargin(t, limits+" queue_when_full="+choice, func(t *testing.T, b *brokertest.Broker, want int) {
				away, _ := b.Connect(persistent("s"))
				away.Subscribe(mqtt.AtLeastOnce, "a")
				away.Close()
				p, _ := b.Connect(clean("p"))
				expectAccepted(t, b, want, func(int) bool {
					return p.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, largeItem)}) == mqtt.Success
				})
				back, _ := b.Connect(persistent("s"))
				if got := len(drain(back)) / largeItem; got != want {
					t.Errorf("%s, %s: %d of %d messages arrive", choice, limits, got, want)
				}
			})
		}
	}
}

// TestDiskMargin_OwnLimitStillDrops: an abandoned session at the tenant's quota does not stop its topics because the disk is short.
func TestDiskMargin_OwnLimitStillDrops(t *testing.T) {
	for _, limits := range []string{"max_queued_bytes=100kB", "max_queued_bytes=2MB", "max_queued_bytes=2MB queue_when_full=drop_oldest"} {
		inDiskMargin(t, limits, func(t *testing.T, b *brokertest.Broker, want int) {
			away, _ := b.Connect(persistent("s"))
			away.Subscribe(mqtt.AtLeastOnce, "a")
			away.Close()
			p, _ := b.Connect(clean("p"))
			publish := func(int) bool {
				defer synctest.Wait()
				return p.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, largeItem)}) == mqtt.Success
			}
			b.Pressure.SetDisk(100<<30, minFreeDisk)
			for i := range 40 {
				publish(i)
			}
			expectAccepted(t, b, 30, publish)
			if _, bytes := b.Registry.Usage("acme"); want < 30 && bytes > 2<<20 {
				t.Errorf("%s: %d bytes are queued", limits, bytes)
			}
		})
	}
}

// TestDiskMargin_ShareGroupsLoseNothing: a member has more messages than the tenant could store now, and leaves its group.
func TestDiskMargin_ShareGroupsLoseNothing(t *testing.T) {
	for name, leave := range map[string]func(*brokertest.Broker){
		"clean start": func(b *brokertest.Broker) { b.Connect(clean("first")) },
		"unsubscribe": func(b *brokertest.Broker) {
			login := persistent("first")
			login.ReceiveMaximum = 1
			c, _ := b.Connect(login)
			c.Take()
			c.Send(&packet.Unsubscribe{PacketID: 1, Filters: []string{"$share/g/a"}})
		},
	} {
		for _, free := range []int64{freeDisk, minFreeDisk * 9 / 8} {
			inDiskMargin(t, "max_queued_bytes=100MB", func(t *testing.T, b *brokertest.Broker, want int) {
				const count = 300
				if want == 30 { // no tenant
					return
				}
				join := func(id string) {
					b.Pressure.SetDisk(100<<30, minFreeDisk)
					c, _ := b.Connect(persistent(id))
					c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
					c.Close()
					synctest.Wait()
				}
				join("first")
				p, _ := b.Connect(clean("p"))
				for range count {
					p.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, largeItem)})
				}
				join("second")
				b.Registry.QueueRoom = func(string) int64 { return free - minFreeDisk }
				b.Ledger.ShortDisk = func(string) (int64, int64) { return free, minFreeDisk }
				leave(b)
				timetest.Sleep(time.Minute)
				if _, bytes := b.Registry.Usage("acme"); bytes < (count-1)*largeItem || b.Tenants.Of("acme").Dropped.Load() > 0 {
					t.Errorf("%s, %d bytes free: %d bytes are left, and %d messages dropped", name, free, bytes, b.Tenants.Of("acme").Dropped.Load())
				}
			})
		}
	}
}

func TestDiskMargin_DelayedMessagesWait(t *testing.T) {
	inDiskMargin(t, "max_queued_bytes=100MB", func(t *testing.T, b *brokertest.Broker, _ int) {
		away, _ := b.Connect(persistent("s"))
		away.Subscribe(mqtt.AtLeastOnce, "a")
		away.Close()
		p, _ := b.Connect(clean("p"))
		const count = 200
		for range count {
			b.Pressure.SetDisk(100<<30, minFreeDisk)
			if code := p.Publish(packet.Publish{Topic: "$delayed/10/a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, largeItem)}); code != mqtt.Success {
				t.Fatal(code)
			}
		}
		exhaustOverflowReserve(b)
		for range 200 {
			b.Pressure.SetDisk(freeDisk, minFreeDisk)
			timetest.Sleep(100 * time.Millisecond)
		}
		b.Pressure.SetDisk(100<<30, minFreeDisk)
		timetest.Sleep(time.Minute)
		back, _ := b.Connect(persistent("s"))
		if got := len(drain(back)) / largeItem; got != count {
			t.Errorf("%d of %d messages arrive", got, count)
		}
	})
}

func TestDiskMargin_Retained(t *testing.T) {
	inDiskMargin(t, "", func(t *testing.T, b *brokertest.Broker, want int) {
		p, _ := b.Connect(clean("p"))
		expectAccepted(t, b, want, func(i int) bool {
			return !p.Publish(packet.Publish{Topic: fmt.Sprint(i), QoS: mqtt.AtLeastOnce, Retain: true, Payload: make([]byte, largeItem)}).IsError()
		})
	})
}

func TestDiskMargin_Wills(t *testing.T) {
	inDiskMargin(t, "", func(t *testing.T, b *brokertest.Broker, want int) {
		connects := func(i int) bool {
			login := persistent(fmt.Sprint(i))
			login.Will = &packet.Will{Topic: "w", Payload: make([]byte, largeItem), Delay: 3600}
			c, ack := b.TryConnect(login)
			c.Close()
			synctest.Wait()
			return ack != nil && !ack.Code.IsError()
		}
		if expectAccepted(t, b, want, connects); !connects(0) {
			t.Error("a session cannot be resumed")
		}
	})
}

func TestDiskMargin_Subscriptions(t *testing.T) {
	inDiskMargin(t, "", func(t *testing.T, b *brokertest.Broker, want int) {
		subscribes := func(login packet.Connect) func(int) bool {
			c, _ := b.Connect(login)
			return func(i int) bool {
				var filters []string
				for k := range largeItem / 2000 { // each is charged about 2000 bytes
					filters = append(filters, fmt.Sprintf("%03d/%0896d", i, k))
				}
				return !slices.ContainsFunc(c.Subscribe(0, filters...), mqtt.ReasonCode.IsError)
			}
		}
		expectAccepted(t, b, want, subscribes(persistent("s")))
		expectAccepted(t, b, 30, subscribes(clean("s2"))) // they are not stored
	})
}

// fullOfSessions uses up the tenant's room for sessions, with subscriptions of another client.
func fullOfSessions(b *brokertest.Broker) {
	c, _ := b.Connect(persistent("filler"))
	for size := largeItem / 2; size > 0; size /= 4 {
		for i := 0; !c.Subscribe(0, fmt.Sprint(size, "/", i, strings.Repeat("x", size)))[0].IsError(); i++ {
		}
	}
}

func TestDiskMargin_UnreleasedMessages(t *testing.T) {
	inDiskMargin(t, "", func(t *testing.T, b *brokertest.Broker, want int) {
		c, _ := b.Connect(persistent("p"))
		limited, accepted := want < 30, 0
		if limited {
			fullOfSessions(b)
		}
		for id := range uint16(100) {
			c.Send(&packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce, PacketID: id + 1})
			if code := brokertest.Await[*packet.Pubrec](c).Code; code != mqtt.QuotaExceeded {
				accepted++
			}
		}
		if limited && accepted != 32 || !limited && accepted != 100 {
			t.Errorf("%d are accepted", accepted)
		}
		c.Send(&packet.Pubrel{PacketID: 1})
		brokertest.Await[*packet.Pubcomp](c)
		if code := c.Publish(packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce, PacketID: 1}); code.IsError() {
			t.Errorf("after a release: %v", code)
		}
	})
}

// TestDiskMargin_RetainedCursor: renewing a subscription needs no room, but its position among the retained messages does.
func TestDiskMargin_RetainedCursor(t *testing.T) {
	inDiskMargin(t, "", func(t *testing.T, b *brokertest.Broker, want int) {
		if want == 30 {
			return
		}
		p, _ := b.Connect(clean("p"))
		for i := range 400 {
			p.Publish(packet.Publish{Topic: fmt.Sprint("r/", i, strings.Repeat("x", 2000)), QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte("x")})
		}
		c, _ := b.Connect(persistent("s"))
		c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "r/#", QoS: mqtt.AtLeastOnce, RetainHandling: 2}}})
		brokertest.Await[*packet.Suback](c)
		fullOfSessions(b)
		sessions := b.Ledger.Pool(ledger.Budget{Name: "sessions"})
		before := sessions.Used()
		c.Subscribe(mqtt.AtLeastOnce, "r/#")
		synctest.Wait()
		if grown := sessions.Used() - before; grown <= 0 || grown > 1000 {
			t.Errorf("the session has grown by %d bytes", grown)
		}
	})
}

// TestDiskMargin_Snapshot: the room for a snapshot stops the queues of a tenant, and no others.
func TestDiskMargin_Snapshot(t *testing.T) {
	for tenantName, refuses := range map[string]bool{"acme": true, "beta": false} {
		synctest.Test(t, func(t *testing.T) {
			w := pressure.NewFixed(0, 0)
			w.Reserve(1)
			b := brokertest.Start(t, brokertest.Options{Network: &pipes{make(chan net.Conn), make(chan struct{})}, Pressure: w,
				Plugins: []broker.Plugin{tenant.Plugin()}, Set: []string{"listener.tcp.default.mountpoint=acme", "max_offline_messages=-1"}})
			says(t, b, "tenant add mountpoint="+tenantName, "Done")
			away, _ := b.Connect(persistent("s"))
			away.Subscribe(mqtt.AtLeastOnce, "a")
			away.Close()
			p, _ := b.Connect(clean("p"))
			w.SetReplicas(3, 2*minFreeDisk)
			for range 3 * minFreeDisk / 10_000 {
				w.SetDisk(3*minFreeDisk, minFreeDisk)
				p.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 10_000)})
			}
			if n := b.Metrics.MessagesRefused.Count(); (n > 0) != refuses {
				t.Errorf("with the tenant %s, %d messages of acme are refused", tenantName, n)
			}
		})
	}
}

// TestDiskMargin_NewSessionsEachTakeOneMessage: being connected with an empty queue is no way into the margin.
func TestDiskMargin_NewSessionsEachTakeOneMessage(t *testing.T) {
	inDiskMargin(t, "", func(t *testing.T, b *brokertest.Broker, want int) {
		if want == 30 {
			return
		}
		const size, overflowReserve = 900_000, 16 << 20
		b.Registry.Memory = func() (sessions, limit int64) { return 0, 16 * overflowReserve }
		p, _ := b.Connect(clean("p"))
		for i := range 100 {
			b.Pressure.SetDisk(freeDisk, minFreeDisk)
			c, _ := b.Connect(persistent(fmt.Sprint(i)))
			c.Subscribe(mqtt.AtLeastOnce, fmt.Sprint(i))
			code := p.Publish(packet.Publish{Topic: fmt.Sprint(i), QoS: mqtt.AtLeastOnce, Payload: make([]byte, size)})
			if i == 1 && (code != mqtt.Success || len(drain(c)) != size) {
				t.Errorf("a subscriber that keeps up does not get a large message: %v", code)
			}
			c.Close()
			synctest.Wait()
		}
		if _, bytes := b.Registry.Usage("acme"); bytes > smallOnDisk+2*overflowReserve {
			t.Errorf("%d bytes are stored", bytes)
		}
	})
}

// TestDiskMargin_LiveSubscribersOutlastTheReserve: another tenant has all of the overflow reserve.
func TestDiskMargin_LiveSubscribersOutlastTheReserve(t *testing.T) {
	inDiskMargin(t, "", func(t *testing.T, b *brokertest.Broker, want int) {
		away, _ := b.Connect(persistent("s"))
		away.Subscribe(mqtt.AtLeastOnce, "a")
		away.Close()
		live, _ := b.Connect(persistent("s2"))
		live.Subscribe(mqtt.AtLeastOnce, "b")
		login := clean("p")
		login.Will = &packet.Will{Topic: "b", QoS: mqtt.AtLeastOnce, Payload: make([]byte, largeItem)}
		p, _ := b.Connect(login)
		m := packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, largeItem)}
		expectAccepted(t, b, want, func(int) bool { return p.Publish(m) == mqtt.Success })
		exhaustOverflowReserve(b)
		m.Topic = "b"
		if code := p.Publish(m); code != mqtt.Success || len(drain(live)) != largeItem {
			t.Errorf("a message does not arrive: %v", code)
		}
		p.Close()
		if len(drain(live)) != largeItem {
			t.Error("a will does not arrive")
		}
	})
}

func exhaustOverflowReserve(b *brokertest.Broker) {
	for _, pool := range b.Ledger.Pools() {
		if pool.Budget().Name == "queues.overflow" {
			pool.Charge(ledger.Mountpoint("beta"), pool.Capacity())
		}
	}
}

// TestDiskQuota_IsReserved: a tenant gets all of its max_queued_bytes after one without that limit has taken what it could.
func TestDiskQuota_IsReserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, quota = 8 * minFreeDisk, 300 * (largeItem + 1000)
		w := pressure.NewFixed(0, 0)
		w.Reserve(1)
		b := brokertest.Start(t, brokertest.Options{Network: &pipes{make(chan net.Conn), make(chan struct{})}, Pressure: w,
			Plugins: []broker.Plugin{tenant.Plugin()}, Set: []string{"listener.tcp.default.mountpoint=acme"}})
		says(t, b, "tenant add mountpoint=acme", "Done")
		says(t, b, fmt.Sprint("tenant add mountpoint=beta max_queued_bytes=", quota), "Done")
		away, _ := b.Connect(persistent("s"))
		away.Subscribe(mqtt.AtLeastOnce, "a")
		away.Close()
		p, _ := b.Connect(clean("p"))
		fill := func(free int64) (count int, left int64) {
			for ; count < 2000; count, free = count+1, free-largeItem {
				if w.SetDisk(free, minFreeDisk); p.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, largeItem)}).IsError() {
					break
				}
			}
			return count, free
		}
		n, left := fill(size)
		if n < 300 {
			t.Errorf("without a quota only %d messages are stored", n)
		}
		b.Connect(clean("s")) // the same broker and disk now stand for the other tenant
		away, _ = b.Connect(persistent("s2"))
		away.Subscribe(mqtt.AtLeastOnce, "a")
		away.Close()
		says(t, b, fmt.Sprint("tenant set mountpoint=acme queue_when_full=refuse max_queued_bytes=", quota), "Done")
		if n, left = fill(left); n < 300 || b.Registry.SharesDisk("acme") {
			t.Errorf("%d of 300 messages are stored, and %d bytes free", n, left)
		}
	})
}

func TestDoctor_DiskQuotas(t *testing.T) {
	const gb = 1 << 30
	p, w := tenant.Plugin(), pressure.NewFixed(0, 0)
	w.Reserve(1)
	w.SetDisk(21*gb, gb)
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{p, stream.Plugin()}, Pressure: w,
		Set: []string{"stream.s.topic=stream", "stream.s.mountpoint=acme", "stream.s.max_bytes=700MB"}})
	for _, step := range []struct {
		command string
		free    int64
		want    string
	}{
		{"add mountpoint=acme", 21, ""},
		{"add mountpoint=beta", 21, "the queues of acme, beta have no reserved disk space"},
		{"set mountpoint=beta max_queued_bytes=8GB", 10, "little disk space is left for acme, because most of it is reserved"},
		{"set mountpoint=beta max_queued_bytes=9GB", 21, ""},
		{"set mountpoint=beta max_queued_bytes=10GB", 21, "only 9216 MB of the 10240 MB for max_queued_bytes can be reserved, and acme can take the rest"},
		{"set mountpoint=acme max_queued_bytes=8GB", 21, ""},
		{"set mountpoint=acme max_queued_bytes=9GB", 21, "may queue 19456 MB and store 700 MB in spools"},
		{"set mountpoint=acme max_queued_bytes=8GB", 12, "may queue 18432 MB together, and the disk has room for 10240 MB"}, // other files have the rest
		{"set mountpoint=acme max_queued_bytes=10GB", 21, "may queue 20480 MB together, and the disk has room for 19456 MB"},
	} {
		says(t, b, "tenant "+step.command, "Done")
		w.SetDisk(step.free*gb, gb)
		got := ""
		for _, f := range p.(broker.Examiner).Examine(t.Context(), b.Host.Config()) {
			if f.What == "max_queued_bytes" {
				got += f.Text
			}
		}
		if !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("after tenant %s: %q", step.command, got)
		}
	}
}

// TestDiskMargin_Replacements: new data of the same size may need more space, so a large tenant cannot replace any in the lower half of the margin.
func TestDiskMargin_Replacements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := pressure.NewFixed(0, 0)
		w.Reserve(1)
		b := brokertest.Start(t, brokertest.Options{Network: &pipes{make(chan net.Conn), make(chan struct{})}, Pressure: w,
			Plugins: []broker.Plugin{tenant.Plugin(), stream.Plugin()}, Set: []string{"listener.tcp.default.mountpoint=acme", "max_queue_bytes=2MB",
				"stream.s.topic=stream", "stream.s.mountpoint=acme", "stream.s.max_bytes=2MB"}})
		says(t, b, "tenant add mountpoint=acme queue_when_full=drop_oldest", "Done")
		away, _ := b.Connect(persistent("s"))
		away.Subscribe(mqtt.AtLeastOnce, "queue")
		away.Close()
		p, _ := b.Connect(clean("p"))
		publish := func(free int64, topic string, mark byte) bool {
			w.SetDisk(free, minFreeDisk)
			defer timetest.Sleep(2 * time.Second)
			return !p.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Retain: strings.HasPrefix(topic, "retained"),
				Payload: bytes.Repeat([]byte{mark}, largeItem)}).IsError()
		}
		for i := range 50 {
			for _, topic := range []string{"queue", "stream", fmt.Sprint("retained", i)} {
				publish(100<<30, topic, 'a')
			}
		}
		for _, topic := range []string{"stream", "retained0"} {
			if upper, lower := publish(freeDisk, topic, 'b'), publish(minFreeDisk*9/8, topic, 'c'); !upper || lower {
				t.Errorf("%s: accepted in the upper half %v, and in the lower half %v", topic, upper, lower)
			}
		}
		publish(freeDisk, "queue", 'b')
		publish(minFreeDisk*9/8, "queue", 'c')
		back, _ := b.Connect(persistent("s"))
		if got := drain(back); !strings.HasSuffix(got, "b") {
			t.Errorf("the queue ends with %q", got[len(got)-1:])
		}
	})
}

// TestReservation_Replacements: a quota that is filled counts twice, as data and as a reservation. That must not stop another tenant's full stream.
func TestReservation_Replacements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mb = 1 << 20
		w := pressure.NewFixed(0, 0)
		w.Reserve(1)
		b := brokertest.Start(t, brokertest.Options{Network: &pipes{make(chan net.Conn), make(chan struct{})}, Pressure: w,
			Plugins: []broker.Plugin{tenant.Plugin(), stream.Plugin()}, Set: []string{"listener.tcp.default.mountpoint=acme",
				"stream.s.topic=stream", "stream.s.mountpoint=acme", "stream.s.max_bytes=2MB"}})
		says(t, b, "tenant add mountpoint=acme", "Done")
		says(t, b, "tenant add mountpoint=beta max_queued_bytes=100MB", "Done")
		p, _ := b.Connect(clean("p"))
		publish := func(free int64, topic string) bool {
			w.SetDisk(free, 8*mb)
			defer timetest.Sleep(2 * time.Second)
			return !p.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Retain: topic != "stream", Payload: make([]byte, largeItem)}).IsError()
		}
		for range 50 {
			publish(210*mb, "stream")
		}
		publish(210*mb, "old")
		if stream, old, added := publish(110*mb, "stream"), publish(110*mb, "old"), publish(110*mb, "new"); !stream || !old || added {
			t.Errorf("accepted for the stream %v, as a replacement %v, and as a new topic %v", stream, old, added)
		}
	})
}

// TestDiskMargin_AbsentNode: its sessions may use the upper half of the margin, but not the lower one.
func TestDiskMargin_AbsentNode(t *testing.T) {
	const gb = 1 << 30
	w := pressure.NewFixed(0, 0)
	w.Reserve(1)
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{tenant.Plugin()}, Pressure: w})
	says(t, b, "tenant add mountpoint=acme", "Done")
	for _, x := range []struct {
		absent int
		free   int64
		fits   bool
	}{{0, gb * 3 / 2, false}, {1, gb * 3 / 2, true}, {1, gb * 5 / 4, false}} {
		w.SetDisk(x.free, gb)
		b.Ledger.SetAbsentNodes(x.absent)
		if err := b.Registry.Migrations().MayStore(mqtt.SessionKey{Mountpoint: "acme", ClientID: "c"}, gb/5); (err == nil) != x.fits {
			t.Errorf("%+v: %v", x, err)
		}
	}
}

// TestDoctor_DiskQuotasInACluster: a failover doubles them.
func TestDoctor_DiskQuotasInACluster(t *testing.T) {
	const gb = 1 << 30
	p, w := tenant.Plugin(), pressure.NewFixed(0, 0)
	w.Reserve(1)
	w.SetDisk(22*gb, gb)
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{p}, Pressure: w})
	w.SetClustered()
	says(t, b, "tenant add mountpoint=beta max_queued_bytes=5GB", "Done")
	says(t, b, "tenant add mountpoint=acme", "Done")
	for quota, want := range map[string]string{"5GB": "", "6GB": "give each tenant a max_queued_bytes, with a sum of at most 10240 MB, or use a larger disk"} {
		says(t, b, "tenant set mountpoint=acme max_queued_bytes="+quota, "Done")
		got := ""
		for _, f := range p.(broker.Examiner).Examine(t.Context(), b.Host.Config()) {
			if f.What == "max_queued_bytes" {
				got += f.Remedy
			}
		}
		if got != want {
			t.Errorf("with %s: %q", quota, got)
		}
	}
}

// TestDiskQuota_IsReservedForAFailover: in a cluster, a tenant without a quota leaves room for twice that of another.
func TestDiskQuota_IsReservedForAFailover(t *testing.T) {
	const gb = 1 << 30
	w := pressure.NewFixed(0, 0)
	w.Reserve(1)
	w.SetClustered()
	w.SetDisk(40*gb, gb)
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{tenant.Plugin()}, Pressure: w})
	says(t, b, "tenant add mountpoint=acme", "Done")
	says(t, b, "tenant add mountpoint=beta max_queued_bytes=5GB", "Done")
	free := int64(40 * gb)
	for ; !b.Ledger.MarginIsClosed("acme"); free -= gb / 8 {
		w.SetDisk(free, gb)
	}
	if w.SetDisk(free-10*gb+gb/2, gb); b.Ledger.DiskIsShort("beta") {
		t.Errorf("acme leaves only %d MB", free>>20)
	}
}
