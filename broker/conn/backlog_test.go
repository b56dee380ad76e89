package conn_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// lateStore is a store that can be told to end a commit late.
type lateStore struct {
	*memstore.Store
	hold atomic.Bool // applies to batches with a session record; plugins commit others at any time
	held []func()
	// panics makes the reading of queues panic.
	panics atomic.Bool
	// reading is called once, before the next queue is read.
	reading atomic.Pointer[func()]
}

func (s *lateStore) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	if s.panics.Load() {
		panic("on purpose")
	}
	if f := s.reading.Swap(nil); f != nil {
		(*f)()
	}
	return s.Store.Queue(key, after, f)
}

func (s *lateStore) Commit(b *store.Batch, done func(error)) {
	if !s.hold.Load() || !slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.PutSession }) {
		s.Store.Commit(b, done)
		return
	}
	c := *b
	c.Ops = append([]store.Op(nil), b.Ops...)
	s.held = append(s.held, func() { s.Store.Commit(&c, done) })
}

// TestBacklog_NotAccepted: while the record of a session is on its way to the
// store its client is not served yet, and nothing is read for it.
func TestBacklog_NotAccepted(t *testing.T) {
	st := &lateStore{Store: memstore.New()}
	b := brokertest.Start(t, brokertest.Options{Store: st, Set: []string{"max_offline_messages=-1", "max_online_messages=-1"}})
	con := packet.Connect{Version: mqtt.V5, ClientID: "s", HasSessionExpiry: true, SessionExpiry: 1000, KeepAlive: 60}
	sub, _ := b.Connect(con)
	sub.Subscribe(mqtt.AtLeastOnce, "t")
	sub.Send(&packet.Disconnect{})
	sub.Ended()
	for range 10 {
		b.Inject(&mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce})
	}
	b.Registry.SpillAll()

	s := &socket{t: t, room: 1 << 20, name: "s"}
	c := conn.New(b.Server, &conn.Listener{Info: hook.ListenerInfo{Name: "tcp.default"}, Versions: []int{5}, Chain: b.Server.Chain}, s, &hook.Client{}, time.Now())
	s.h = c
	t.Cleanup(func() { c.Closed(time.Now(), nil) })
	con.SessionExpiry = 2000 // so that the record is stored again
	st.hold.Store(true)
	s.feed(con.Append(nil, mqtt.V5))
	st.hold.Store(false)
	if len(st.held) == 0 || s.out.Len() > 0 {
		t.Fatalf("%d commits are late, %d bytes are sent", len(st.held), s.out.Len())
	}
	if c.Loading() {
		t.Error("the backlog is read for a client that is not accepted")
	}
	for _, commit := range st.held {
		commit()
	}
	got := 0
	brokertest.Eventually(t, func() bool {
		got += len(s.publishes())
		return got == 10
	})
}

// TestBacklog_CommitsOutOfOrder: two publishers add to a backlog just before a page of it is read, and only the later
// message is committed by then. The earlier one must not be skipped.
func TestBacklog_CommitsOutOfOrder(t *testing.T) {
	st := &lateStore{Store: memstore.New()}
	b := brokertest.Start(t, brokertest.Options{Store: st})
	con := packet.Connect{ClientID: "s", HasSessionExpiry: true, SessionExpiry: 1000}
	sub, _ := b.Connect(con)
	sub.Subscribe(mqtt.AtLeastOnce, "t")
	sub.Send(&packet.Disconnect{})
	sub.Ended()
	message := func(payload string) *mqtt.Message {
		return &mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce, Payload: []byte(payload)}
	}
	b.Inject(message("1"))
	b.Registry.SpillAll()

	client := b.Registry.Get(mqtt.SessionKey{ClientID: "s"})
	late := make(chan *store.Batch, 1)
	st.reading.Store(new(func() {
		var slow, fast store.Batch
		d := mqtt.Delivery{QoS: mqtt.AtLeastOnce}
		client.Deliver(time.Now(), packet.Single(message("2")), d, mqtt.Offline, &slow)
		client.Deliver(time.Now(), packet.Single(message("3")), d, mqtt.Offline, &fast)
		fast.Submit(st, func(error) {})
		late <- &slow
	}))
	sub, _ = b.Connect(con)
	for _, want := range []string{"1", "2", "3"} {
		if p := sub.Take(); string(p.Payload) != want {
			t.Fatalf("got message %s, want %s", p.Payload, want)
		}
		if want == "1" {
			(<-late).Submit(st, func(error) {})
			client.Flush(time.Now())
		}
	}
}

// TestBacklog_Panics: a panic while a backlog is read ends that connection, not
// the broker.
func TestBacklog_Panics(t *testing.T) {
	st := &lateStore{Store: memstore.New()}
	b := brokertest.Start(t, brokertest.Options{Store: st, Set: []string{"max_offline_messages=-1", "max_online_messages=-1"}})
	con := packet.Connect{ClientID: "s", HasSessionExpiry: true, SessionExpiry: 1000}
	sub, _ := b.Connect(con)
	sub.Subscribe(mqtt.AtLeastOnce, "t")
	sub.Send(&packet.Disconnect{})
	sub.Ended()
	b.Inject(&mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce, Payload: []byte("kept")})
	b.Registry.SpillAll()
	st.panics.Store(true)
	sub, _ = b.Connect(con)
	sub.Ended()
	st.panics.Store(false)
	sub, _ = b.Connect(con)
	if p := sub.Take(); string(p.Payload) != "kept" {
		t.Errorf("got %+v", p)
	}
}

// TestDeliver_MatchedBeforeCleanStart: a message that was matched with a session does not reach the one that replaces it. One for a
// share group goes to another member.
func TestDeliver_MatchedBeforeCleanStart(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	con := packet.Connect{ClientID: "s", CleanStart: true, HasSessionExpiry: true, SessionExpiry: 1000}
	old, _ := b.Connect(con)
	old.Subscribe(mqtt.AtLeastOnce, "t", "$share/g/t")
	member, _ := b.Connect(packet.Connect{ClientID: "member"})
	member.Subscribe(mqtt.AtLeastOnce, "$share/g/t")
	matched, at := b.Registry.Get(mqtt.SessionKey{ClientID: "s"}), time.Now()

	c, _ := b.Connect(con)
	c.Subscribe(mqtt.AtLeastOnce, "new")
	var batch store.Batch
	for _, x := range []struct {
		topic string
		share *mqtt.Share
	}{{"t", nil}, {"t", &mqtt.Share{Name: "g", Filter: "t"}}, {"new", nil}} {
		m := &mqtt.Message{Topic: x.topic, QoS: mqtt.AtLeastOnce}
		matched.Deliver(at, packet.Single(m), mqtt.Delivery{QoS: m.QoS, Share: x.share}, mqtt.Offline, &batch)
	}
	batch.Submit(b.Store, func(error) {})
	matched.Flush(at)
	if got := c.Take().Topic; got != "new" {
		t.Errorf("the new session got %s", got)
	}
	member.Take()
}
