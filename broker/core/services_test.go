package core_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// reopenable is a store that outlives its broker.
type reopenable struct{ store.Store }

func (reopenable) Close() error { return nil }

func startWithSpool(t *testing.T, st store.Store, c spool.Config, run func(context.Context, *broker.Node)) *brokertest.Broker {
	c.Name = "sink.x"
	plugin := brokertest.Services(map[string]broker.Service{"x": {Spools: []spool.Config{c}, Run: run}})
	return brokertest.Start(t, brokertest.Options{Store: st, Plugins: []broker.Plugin{plugin}})
}

// spooled returns "TOPIC=PAYLOAD" for the entries of the node's spool.
func spooled(t *testing.T, n *broker.Node) (list []string) {
	t.Helper()
	entries, err := n.Spool("sink.x").Read(0, 1<<20, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		list = append(list, e.Message.Topic+"="+string(e.Message.Payload))
	}
	return list
}

func spoolAlarm(b *brokertest.Broker, name alarm.Name) bool {
	return slices.ContainsFunc(b.Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == name && a.Subject == "sink.x" })
}

func TestSpool_GetsEachMessageOnceByAnyRoute(t *testing.T) {
	disk := reopenable{memstore.New()}
	c := spool.Config{Filters: []string{"a/#", "a/+", "+/b"}, Accept: func(m *mqtt.Message) bool { return m.Publisher.ClientID != "bridge" }}
	b := startWithSpool(t, disk, c, nil)
	p, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "p", CleanStart: true,
		Will: &packet.Will{Topic: "a/will", Payload: []byte("gone"), QoS: mqtt.AtLeastOnce}})
	p.Send(&packet.Publish{Topic: "a/b", Payload: []byte("0")}, &packet.Publish{Topic: "a/b", Payload: []byte("00")})
	if code := p.Publish(packet.Publish{Topic: "a/b", Payload: []byte("1"), QoS: mqtt.AtLeastOnce}); code != mqtt.Success {
		t.Errorf("a message for a spool is answered with %v", code)
	}
	p.Publish(packet.Publish{Topic: "a/b", Payload: []byte("2"), QoS: mqtt.ExactlyOnce, Retain: true})
	p.Publish(packet.Publish{Topic: "other", QoS: mqtt.AtLeastOnce})
	b.Inject(&mqtt.Message{Topic: "a/script", Payload: []byte("s")})
	b.Inject(&mqtt.Message{Topic: "a/b", Mountpoint: "elsewhere"})
	if w := b.Post("/", "h", "topic", "a/http", "client_id", "h", "user", "u", "password", "p", "qos", "1"); w.Code != http.StatusOK {
		t.Errorf("HTTP: %d %s", w.Code, w.Body)
	}
	for _, id := range []string{"bridge", "plugin"} {
		done := make(chan error, 1)
		m := &mqtt.Message{Topic: "a/" + id, QoS: mqtt.AtLeastOnce, Publisher: mqtt.SessionKey{ClientID: id}}
		if err := b.Node.Publish(t.Context(), m, func(err error) { done <- err }); err != nil || <-done != nil {
			t.Fatal(err)
		}
	}
	b.Balanced()
	b.Stop() // the plugin stops before the will is published

	b = startWithSpool(t, disk, c, nil)
	want := []string{"a/b=0", "a/b=00", "a/b=1", "a/b=2", "a/script=s", "a/http=h", "a/plugin=", "a/will=gone"}
	if got := spooled(t, b.Node); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	entries, _ := b.Node.Spool("sink.x").Read(0, 4, 1<<20)
	if m := entries[3].Message; m.QoS != mqtt.ExactlyOnce || !m.Retain || m.Publisher.ClientID != "p" {
		t.Errorf("got %+v", m)
	}
}

func TestSpool_FullRefusesPublishers(t *testing.T) {
	b := startWithSpool(t, nil, spool.Config{Filters: []string{"a"}, MaxBytes: 1000}, nil)
	p, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "p", CleanStart: true})
	p.Publish(packet.Publish{Topic: "a", Payload: make([]byte, 1000), QoS: mqtt.AtLeastOnce})
	p.Send(&packet.Publish{Topic: "a"}, &packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, PacketID: 9})
	if ack := brokertest.Next[*packet.Puback](p); ack.Code != mqtt.QuotaExceeded || !strings.Contains(ack.ReasonString, "full") {
		t.Errorf("got %+v", ack)
	}
	if code := p.Publish(packet.Publish{Topic: "b", QoS: mqtt.AtLeastOnce}); code.IsError() {
		t.Errorf("another topic: %v", code)
	}
	old, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
	old.Send(&packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, PacketID: 1})
	if got, err := old.Receive(); err == nil {
		t.Errorf("a 3.1.1 client got %+v", got)
	}
	var refusal *conn.Refusal
	if err := b.Node.Publish(t.Context(), &mqtt.Message{Topic: "a", QoS: mqtt.AtLeastOnce}, nil); !errors.As(err, &refusal) || refusal.Cause != conn.Unavailable {
		t.Errorf("a service got %v", err)
	}
	if rows := b.Metrics.Spools.All(); rows[0].Entries != 1 || rows[0].Refused != 3 || rows[0].DroppedFull != 1 {
		t.Errorf("got %+v", rows)
	}
	brokertest.Eventually(t, func() bool { return spoolAlarm(b, alarm.SpoolFilling) && spoolAlarm(b, alarm.SpoolFull) })
	if got := b.Admin("spool show"); !strings.Contains(got, "full") {
		t.Error(got)
	}

	consumer := b.Node.Spool("sink.x").NewConsumer(spool.ConsumerConfig{})
	page, _ := consumer.Lease(1, 1)
	consumer.Reject(page[0], "too_large")
	if err := consumer.Commit(); err != nil {
		t.Fatal(err)
	}
	brokertest.Eventually(t, func() bool { return !spoolAlarm(b, alarm.SpoolFilling) })
	if code := p.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce}); code != mqtt.Success {
		t.Errorf("with room again: %v", code)
	}
	b.Balanced()
}

func TestSpool_Commands(t *testing.T) {
	b := startWithSpool(t, nil, spool.Config{Filters: []string{"#"}}, nil)
	b.Inject(&mqtt.Message{Topic: "a", Payload: []byte("bad")})
	b.Inject(&mqtt.Message{Topic: "a", Payload: []byte("good")})
	consumer := b.Node.Spool("sink.x").NewConsumer(spool.ConsumerConfig{})
	page, _ := consumer.Lease(1, 1)
	consumer.Reject(page[0], "not_a_number")
	if err := consumer.Commit(); err != nil {
		t.Fatal(err)
	}
	b.Services.Remove("services", "x")
	b.Inject(&mqtt.Message{Topic: "a", Payload: []byte("after the removal")})
	brokertest.Eventually(t, func() bool {
		return spoolAlarm(b, alarm.SpoolDeadLetters) && spoolAlarm(b, alarm.SpoolUnused)
	})
	for _, c := range [][2]string{
		{"spool show", "unused"},
		{"spool list name=sink.x.rejected", "not_a_number"},
		{"spool list name=sink.y", `no spool "sink.y"`},
		{"spool retry name=sink.x", "1"},
		{"spool list name=sink.x", page[0].ID.String()},
	} {
		if got := b.Admin(c[0]); !strings.Contains(got, c[1]) {
			t.Errorf("%s:\n%s", c[0], got)
		}
	}
	if got := spooled(t, b.Node); !slices.Equal(got, []string{"a=good", "a=bad"}) {
		t.Errorf("got %q", got)
	}
	if b.Admin("spool purge name=sink.x"); len(spooled(t, b.Node)) > 0 {
		t.Error("not purged")
	}
}

func TestService_ReplacedUnderLoad(t *testing.T) {
	var running, runs atomic.Int32
	run := func(ctx context.Context, _ *broker.Node) {
		if runs.Add(1); running.Add(1) > 1 {
			t.Error("two runs overlap")
		}
		<-ctx.Done()
		running.Add(-1)
	}
	b := startWithSpool(t, nil, spool.Config{Filters: []string{"a"}}, run)
	var want []string
	var publishing sync.WaitGroup
	publishing.Go(func() {
		for i := range 2000 {
			b.Inject(&mqtt.Message{Topic: "a", Payload: fmt.Append(nil, i)})
			want = append(want, fmt.Sprint("a=", i))
		}
	})
	set := func(name string, filters ...string) error {
		return b.Services.Set("services", name, broker.Service{Spools: []spool.Config{{Name: "sink.x", Filters: filters}}, Run: run})
	}
	for i := range 200 {
		if err := set("x", []string{"#", "+", "a"}[i%3]); err != nil {
			t.Error(err)
		}
	}
	if set("x", "a/#/b") == nil || set("x", "$share/g/a") == nil || set("y", "a") == nil {
		t.Error("an invalid service was accepted")
	}
	publishing.Wait()
	if got := spooled(t, b.Node); !slices.Equal(got, want) {
		t.Errorf("%d entries, want %d", len(got), len(want))
	}
	brokertest.Eventually(t, func() bool { return running.Load() == 1 })
	if b.Stop(); running.Load() != 0 {
		t.Error("the service still runs")
	}
}

func TestService_RunsForAFailedOverNode(t *testing.T) {
	disk, c := reopenable{memstore.New()}, spool.Config{Filters: []string{"#"}}
	lost := startWithSpool(t, disk, c, nil)
	lost.Inject(&mqtt.Message{Topic: "before"})
	if err := lost.Node.SaveState("x", []byte("state")); err != nil {
		t.Fatal(err)
	}
	lost.Stop()

	events := make(chan string, 2)
	host := startWithSpool(t, nil, c, func(ctx context.Context, n *broker.Node) {
		if n.FailedOver() {
			state, _ := n.LoadState("x")
			events <- fmt.Sprint(n.Name(), " ", string(state), " ", spooled(t, n))
			<-ctx.Done()
			events <- "ended"
		}
	})
	b, err := host.Failovers.New("lost@host", disk)
	if err != nil {
		t.Fatal(err)
	}
	b.Server.Inject(b.Started(), nil, &mqtt.Message{Topic: "first"}, nil)
	if err := b.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.SetReady()
	if got := <-events; got != "lost@host state [before= first=]" || len(host.Services.Nodes()) != 2 || len(spooled(t, host.Node)) > 0 {
		t.Errorf("got %q", got)
	}
	if err := b.Abandon(host.Config().ShutdownTimeout); err != nil {
		t.Fatal(err)
	}
	if rows := host.Metrics.Spools.All(); <-events != "ended" || len(host.Services.Nodes()) != 1 || rows[0].Entries != 0 || rows[0].Appended != 1 {
		t.Errorf("after the node has gone: %+v", rows)
	}
}

// TestSpool_KeepsOldestWithForeignLimits: a node deletes nothing by the limits of the machine that it has failed over to, or by those
// that it has at its start.
func TestSpool_KeepsOldestWithForeignLimits(t *testing.T) {
	disk, c := reopenable{memstore.New()}, spool.Config{Filters: []string{"#"}, DropOldest: true}
	b := startWithSpool(t, disk, c, nil)
	for range 10 {
		b.Inject(&mqtt.Message{Topic: "t", Payload: make([]byte, 1000)})
	}
	b.Stop()
	c.Name, c.MaxBytes = "sink.x", 2000
	guest, err := startWithSpool(t, nil, c, nil).Failovers.New("lost@host", disk)
	if err == nil {
		err = guest.Load(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	guest.SetReady()
	guest.Server.Inject(guest.Started(), nil, &mqtt.Message{Topic: "t", Payload: make([]byte, 1000)}, nil)
	brokertest.Eventually(t, func() bool { return guest.Node.Spool(c.Name).Stats().DroppedOldest == 1 }) // it does not grow either
	if err := guest.Abandon(time.Minute); err != nil {                                                   // it waits for deletions
		t.Fatal(err)
	}

	b = brokertest.Start(t, brokertest.Options{Store: disk, Plugins: []broker.Plugin{&reloader{start: func(h *broker.Host) error {
		err := h.SetService("x", broker.Service{Spools: []spool.Config{c}})
		timetest.Until(20*time.Millisecond, func() bool { return h.Nodes()[0].Spool(c.Name).Stats().Entries < 10 })
		c.MaxBytes = 5500 // from the shared settings
		return errors.Join(err, h.SetService("x", broker.Service{Spools: []spool.Config{c}}))
	}}}})
	brokertest.Eventually(t, func() bool { return b.Node.Spool(c.Name).Stats().Bytes <= c.MaxBytes })
	if got := len(spooled(t, b.Node)); got < 4 {
		t.Errorf("%d entries are left", got)
	}
}

// reloader is a plugin that consists of two functions.
type reloader struct {
	start, reload func(*broker.Host) error
	host          *broker.Host
}

func (*reloader) Name() string                   { return "reloader" }
func (*reloader) Stop(context.Context) error     { return nil }
func (p *reloader) Reload(context.Context) error { return p.reload(p.host) }

func (p *reloader) Start(_ context.Context, host *broker.Host) error {
	p.host = host
	return p.start(host)
}

// TestService_RenamedInOneReload: each message reaches exactly one of the two spools.
func TestService_RenamedInOneReload(t *testing.T) {
	var b *brokertest.Broker
	set := func(h *broker.Host, name string) error {
		return h.SetService(name, broker.Service{Spools: []spool.Config{{Name: name, Filters: []string{"t"}}}})
	}
	b = brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{&reloader{
		start: func(h *broker.Host) error { return set(h, "sink.x") },
		reload: func(h *broker.Host) error {
			h.RemoveService("sink.x")
			b.Inject(&mqtt.Message{Topic: "t", Payload: []byte("between")})
			return set(h, "sink.y")
		}}}})
	b.Set("topic_max_depth=11")
	b.Inject(&mqtt.Message{Topic: "t", Payload: []byte("after")})
	brokertest.Eventually(t, func() bool { return b.Node.Spool("sink.y").Stats().Entries == 1 })
	if got := spooled(t, b.Node); !slices.Equal(got, []string{"t=between"}) {
		t.Errorf("the old spool has %v", got)
	}
}

// stuckStore is a busy store that completes the batches for spools only when it is released.
type stuckStore struct {
	store.Store
	mu      sync.Mutex
	free    bool
	waiting []func()
	bytes   int
}

func (s *stuckStore) Busy() bool { return true }

func (s *stuckStore) Commit(b *store.Batch, done func(error)) {
	s.mu.Lock()
	if s.free || !slices.ContainsFunc(b.Ops, func(op store.Op) bool { return store.IsSpool(op.Key) }) {
		s.mu.Unlock()
		s.Store.Commit(b, done)
		return
	}
	defer s.mu.Unlock()
	kept := &store.Batch{Ops: slices.Clone(b.Ops)}
	s.waiting, s.bytes = append(s.waiting, func() { s.Store.Commit(kept, done) }), s.bytes+b.Size()
}

func TestSpool_SlowsDownQoS0ForABusyStore(t *testing.T) {
	disk := &stuckStore{Store: memstore.New()}
	b := startWithSpool(t, disk, spool.Config{Filters: []string{"a"}}, nil)
	p, _ := b.Connect(packet.Connect{ClientID: "p", CleanStart: true})
	const count, size = 400, 16 << 10
	var sending sync.WaitGroup
	sending.Go(func() {
		for range count {
			p.Send(&packet.Publish{Topic: "a", Payload: make([]byte, size)})
		}
	})
	waiting := func() int {
		disk.mu.Lock()
		defer disk.mu.Unlock()
		return disk.bytes
	}
	brokertest.Eventually(t, func() bool { return waiting() > 0 })
	other, _ := b.Connect(packet.Connect{ClientID: "other", CleanStart: true})
	for range 50 { // time for the first client
		other.Quiet()
	}
	if n := waiting(); n > count*size/2 {
		t.Errorf("%d bytes wait for the store", n)
	}
	disk.mu.Lock()
	disk.free = true
	list := disk.waiting
	disk.mu.Unlock()
	for _, commit := range list {
		commit()
	}
	sending.Wait()
	brokertest.Eventually(t, func() bool { return b.Node.Spool("sink.x").Stats().Entries == count })
}
