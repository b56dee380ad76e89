package conn_test

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// announced is the begin of a PUBLISH of 256 MB, with n bytes of it.
func announced(n int) []byte { return append([]byte{0x30, 0xff, 0xff, 0xff, 0x7f}, make([]byte, n)...) }

// begun is the begin of a PUBLISH of 1.5 MB, which a memory limit of 200 MB permits, with n bytes of it.
func begun(n int) []byte { return append([]byte{0x30, 0x80, 0x80, 0x60}, make([]byte, n)...) }

// message is a PUBLISH of QoS 1 with n bytes.
func message(id uint16, topic string, n int) []byte {
	return (&packet.Publish{QoS: 1, Topic: topic, PacketID: id, Payload: make([]byte, n)}).Append(nil, mqtt.V5)
}

// wait lets the time until now pass for the connection: pauses end.
func (s *socket) wait(now time.Time) {
	s.h.Deadline(now)
	if s.parked {
		s.feedAt(now, nil)
	}
}

// sheds has b end connections because of x, and returns which of list it ended.
func sheds(b *brokertest.Broker, now time.Time, x pressure.Shortage, list ...*socket) (ended []int) {
	b.Server.Shed(now, x)
	for i, s := range list {
		if s.ended() {
			ended = append(ended, i)
		}
	}
	return ended
}

// emptyPools discards the buffers of earlier tests. Shed counts the capacity of a connection's buffer, and a used one may be large.
func emptyPools() {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its content for one collection
}

// TestIntake_Slows: bytes of a packet that is not whole count when they come, and
// near the limit those that send are slowed down, none is ended.
func TestIntake_Slows(t *testing.T) {
	w := pressure.NewFixed(170<<20, 200<<20)
	b := brokertest.Start(t, brokertest.Options{Pressure: w})
	big, small := dial(t, b, "big", mqtt.V5), dial(t, b, "small", mqtt.V5)
	big.feed(begun(1 << 20))
	small.feed(begun(100 << 10))
	if big.parked || small.parked {
		t.Fatal("slowed down although memory is ample")
	}
	w.AddHeld(4 << 20) // so much has come to others since the last sample
	small.feed(make([]byte, 300<<10))
	if !small.parked {
		t.Error("not slowed down by what is not whole")
	}
	w.AddReceived(1 << 20)
	big.feed(make([]byte, 400<<10))
	if !big.parked || big.ended() || small.ended() {
		t.Errorf("big is read on: %v, ended: big %v, small %v", !big.parked, big.ended(), small.ended())
	}
}

// TestIntake_Counts: what comes in counts before a sample, and so does what each
// message takes in the queues that it is put into.
func TestIntake_Counts(t *testing.T) {
	const limit = 100 << 20
	w := pressure.NewFixed(0, limit)
	b := brokertest.Start(t, brokertest.Options{Pressure: w, Set: []string{"max_online_messages=-1"}})
	for _, name := range []string{"a", "b", "c"} {
		s := dial(t, b, name, mqtt.V5)
		s.feed((&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "many", QoS: 1}}}).Append(nil, mqtt.V5))
		s.mu.Lock()
		s.room = 0
		s.mu.Unlock()
	}
	pub := dial(t, b, "pub", mqtt.V5)
	w.SetUsed(limit/10*9 - 64<<10)
	if pub.feed(message(1, "none", 65<<10)); w.Allowance() == 0 {
		t.Error("a large message does not count")
	}
	w.SetUsed(limit/10*9 - 64<<10)
	for i := range uint16(200) {
		pub.feed(message(i+1, "many", 0))
	}
	if w.Allowance() == 0 {
		t.Error("messages in queues do not count")
	}
}

// TestIntake_Pauses: who has sent more than it may is not read until that is made
// up for, in steps of a second, but at once when memory is ample again; until a
// sample has confirmed that it is scarce, only for moments.
func TestIntake_Pauses(t *testing.T) {
	w := pressure.NewFixed(97<<20, 100<<20) // 4 kB/s
	b := brokertest.Start(t, brokertest.Options{Pressure: w, Set: []string{"allow_anonymous=on"}})
	w.SetUsed(0)
	c := dial(t, b, "c", mqtt.V5)
	w.SetUsed(97 << 20)
	now := time.Now()
	c.feedAt(now, message(1, "t", 16<<10))
	for i := range 3 { // 16 kB are 4 s' worth, of which one is free
		if !c.stuck() {
			t.Fatalf("read after %d s", i)
		}
		now = now.Add(time.Second)
		c.wait(now)
	}
	now = now.Add(time.Second)
	if c.wait(now); c.stuck() {
		t.Error("not read although all is made up for")
	}
	c.feedAt(now, message(2, "t", 16<<10))
	if w.SetUsed(0); !c.stuck() {
		t.Error("read")
	}
	if c.wait(now.Add(time.Second)); c.stuck() {
		t.Error("not read although memory is ample")
	}
	w.AddReceived(97 << 20)
	now = now.Add(time.Minute)
	if c.feedAt(now, message(3, "t", 16<<10)); !c.stuck() {
		t.Error("read before a sample")
	}
	if c.wait(now.Add(time.Second / 4)); !c.stuck() {
		t.Error("read on although there is still no sample")
	}
	w.SetUsed(50 << 20)
	if c.wait(now.Add(time.Second / 2)); c.stuck() {
		t.Error("not read although the sample shows that memory is ample")
	}
}

// TestShed_Stuck: a subscriber whose socket takes nothing goes before publishers
// that are not read by us, and before one that still takes something.
func TestShed_Stuck(t *testing.T) {
	emptyPools()
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 200<<20)})
	now := time.Now()
	var subs []*socket
	for _, name := range []string{"less", "most", "moves"} {
		s := dial(t, b, name, mqtt.V5)
		s.feed((&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: name, QoS: 1}}}).Append(nil, mqtt.V5))
		s.mu.Lock()
		s.room = 0
		s.mu.Unlock()
		subs = append(subs, s)
	}
	pub := dial(t, b, "pub", mqtt.V5)
	for i := range uint16(10) {
		pub.feedAt(now, message(i+1, "most", 300<<10))
		pub.feedAt(now, message(i+1, "moves", 400<<10))
	}
	pub.feedAt(now, message(20, "less", 200<<10))
	b.Pressure.SetUsed(194 << 20)
	pub.feedAt(now, begun(1<<20))
	all := append(subs, pub)
	later := now.Add(11 * time.Second)
	pub.h.Deadline(now.Add(time.Second))
	pub.feedAt(now.Add(time.Second), nil)
	subs[2].room = 1 << 10
	subs[2].h.Writable(later.Add(-time.Second))
	if ended := sheds(b, now.Add(5*time.Second), pressure.Shortage{Stopped: 1 << 20}, all...); len(ended) > 0 {
		t.Fatalf("%v ended after 5 s", ended)
	}
	if ended := sheds(b, later, pressure.Shortage{Stopped: 1 << 20}, all...); len(ended) != 1 || ended[0] != 1 {
		t.Fatalf("%v ended, want the stuck one that holds most", ended)
	}
	if ended := sheds(b, later, pressure.Shortage{Stopped: 100 << 20}, all...); len(ended) != 2 || ended[0] != 0 {
		t.Errorf("%v ended, want the stuck ones", ended)
	}
	if n := subs[0].h.(*conn.Conn).Waiting(); n > 0 {
		t.Errorf("%d bytes of output are kept although nobody will get them", n)
	}
	if n := b.Metrics.ConnectionsShed.Count(); n != 2 {
		t.Errorf("%d are counted", n)
	}
	if ended := sheds(b, later, pressure.Shortage{Stopped: 10 << 20, Any: 1 << 20}, all...); len(ended) != 3 || ended[2] != 2 {
		t.Errorf("%v ended, want the subscriber before the publisher that we do not read", ended)
	}
	if ended := sheds(b, later, pressure.Shortage{Stopped: 10 << 20, Any: 1 << 20}, all...); len(ended) != 4 {
		t.Errorf("%v ended, want all that hold much", ended)
	}
	if out := pub.out.Bytes(); !bytes.HasSuffix(out, []byte{0xe0, 1, byte(mqtt.QuotaExceeded)}) && !bytes.HasSuffix(out, []byte{0xe0, 2, byte(mqtt.QuotaExceeded), 0}) {
		t.Errorf("the end is % x", out[max(0, len(out)-8):])
	}
}

// TestShed_User: a user that holds much in many connections, little in each, does not have those of
// other users ended.
func TestShed_User(t *testing.T) {
	for _, names := range [][2]string{{"many", "few"}, {"few", "many"}} { // users have an order of their own, too
		t.Run(names[0], func(t *testing.T) { testShedUser(t, names[0], names[1]) })
	}
}

func testShedUser(t *testing.T, many, few string) {
	emptyPools()
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 100<<20), Plugins: brokertest.AnyUser(), Set: []string{"plugins.any_user=on"}})
	now := time.Now()
	var all []*socket
	for i := range 20 {
		user := many
		if i == 0 {
			user = few
		}
		s := open(t, b, packet.Connect{Version: mqtt.V5, ClientID: fmt.Sprint(i), CleanStart: true, HasUsername: true, Username: user})
		s.feed((&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: fmt.Sprint(i), QoS: 1}}}).Append(nil, mqtt.V5))
		s.mu.Lock()
		s.room = 0
		s.mu.Unlock()
		all = append(all, s)
	}
	pub := dial(t, b, "pub", mqtt.V5)
	pub.feedAt(now, message(1, "0", 200<<10))
	for i := 1; i < len(all); i++ { // a shared message would count once
		pub.feedAt(now, message(uint16(1+i), fmt.Sprint(i), 25<<10))
	}
	for _, x := range []pressure.Shortage{{Stopped: 220 << 10}, {Stopped: 100 << 10, Any: 100 << 10}} {
		ended := sheds(b, now.Add(11*time.Second), x, all...)
		if len(ended) < 8 || ended[0] == 0 {
			t.Errorf("%v ended, want those of the user that holds most", ended)
		}
	}
	if ended := sheds(b, now.Add(11*time.Second), pressure.Shortage{Stopped: 1 << 30}, all...); len(ended) != len(all) {
		t.Errorf("%d ended, want all", len(ended))
	}
}

// TestShed_Parts: of those that have sent a part of a large packet, those go that
// have stopped or nearly so although they were read, biggest first.
func TestShed_Parts(t *testing.T) {
	w := pressure.NewFixed(0, 1<<40)
	b := brokertest.Start(t, brokertest.Options{Pressure: w})
	now := time.Now()
	stops, crawls, goesOn, paused := dial(t, b, "stops", mqtt.V5), dial(t, b, "crawls", mqtt.V5), dial(t, b, "goes on", mqtt.V5), dial(t, b, "paused", mqtt.V5)
	all := []*socket{stops, crawls, goesOn, paused}
	for i, s := range all {
		s.feedAt(now, announced((5-i)<<20))
	}
	w.SetUsed(99 << 40 / 100)
	paused.feedAt(now, make([]byte, 1<<20))
	for range 11 {
		now = now.Add(time.Second)
		crawls.feedAt(now, make([]byte, 1))
		crawls.wait(now)
		goesOn.feedAt(now, make([]byte, 500)) // as much as it may
		goesOn.wait(now)
		paused.wait(now)
	}
	w.SetUsed(0)
	if ended := sheds(b, now, pressure.Shortage{Stopped: 1}, all...); len(ended) != 1 || ended[0] != 0 {
		t.Errorf("%v ended, want who has stopped", ended)
	}
	if ended := sheds(b, now, pressure.Shortage{Stopped: 1 << 40}, all...); len(ended) != 2 || ended[1] != 1 {
		t.Errorf("%v ended, want who has stopped or crawls", ended)
	}
	if ended := sheds(b, now, pressure.Shortage{Stopped: 1 << 40, Any: 1}, all...); len(ended) != 3 || ended[2] != 2 {
		t.Errorf("%v ended, want who holds most of the others", ended)
	}
}

// TestDeliver_Large: what waits for several receivers of a large message is in
// memory once, for slow readers too.
func TestDeliver_Large(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	var subs []*socket
	for _, name := range []string{"a", "b", "c"} {
		s := dial(t, b, name, mqtt.V5)
		s.feed((&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "t"}}}).Append(nil, mqtt.V5))
		subs = append(subs, s)
	}
	subs[2].room = 100_000 // of buffers up to 128 kB, used before, may be its own
	pub := dial(t, b, "pub", mqtt.V5)
	for range 3 {
		pub.feed((&packet.Publish{Topic: "t", Payload: make([]byte, 300<<10)}).Append(nil, mqtt.V5))
	}
	for i, want := range []int{900 << 10, 900 << 10, 99_000} {
		s, c := subs[i], subs[i].h.(*conn.Conn)
		if n := s.out.Len(); n < want || c.Own() > 200<<10 || (c.Waiting() > 0) != (i == 2) {
			t.Errorf("%s got %d bytes, %d wait, of them %d are its own", s.name, n, c.Waiting(), c.Own())
		}
	}
	subs[2].mu.Lock()
	subs[2].room = 1 << 30
	subs[2].mu.Unlock()
	subs[2].h.Writable(time.Now())
	if n := subs[2].out.Len(); n < 900<<10 {
		t.Errorf("the slow reader got %d bytes", n)
	}
}

// TestIntake_HungUp: who has hung up is read to its end, so that its memory is
// free again, however scarce memory is.
func TestIntake_HungUp(t *testing.T) {
	w := pressure.NewFixed(0, 100<<20)
	b := brokertest.Start(t, brokertest.Options{Pressure: w})
	c := dial(t, b, "c", mqtt.V5)
	w.SetUsed(97 << 20)
	now := time.Now()
	if c.feedAt(now, message(1, "t", 16<<10)); !c.stuck() {
		t.Error("read although memory is scarce")
	}
	c.hungUp = true
	if c.wait(now.Add(time.Second)); c.stuck() {
		t.Error("not read to its end")
	}
}

// TestReservation_Stalled: a client that stops within a large packet is disconnected when another one
// waits for its memory. One that goes on sending is not.
func TestReservation_Stalled(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(162<<20, 200<<20)})
	stops, moves, waits := dial(t, b, "stops", mqtt.V5), dial(t, b, "moves", mqtt.V5), dial(t, b, "waits", mqtt.V5)
	for _, s := range []*socket{stops, moves, waits} {
		s.feed(begun(10))
	}
	if stops.parked || moves.parked || !waits.stuck() {
		t.Fatal("not two of three packets are read")
	}
	b.Server.CloseStalled()
	if moves.feed(make([]byte, 10<<10)); stops.ended() {
		t.Fatal("closed at the first check")
	}
	if b.Server.CloseStalled(); !stops.ended() || moves.ended() || waits.ended() {
		t.Fatalf("closed: %t, %t, %t", stops.ended(), moves.ended(), waits.ended())
	}
	if stops.h.Closed(time.Now(), nil); waits.stuck() {
		t.Error("the waiting client is not woken")
	}
}

// TestReservation_KeepAlive: the time for which a client has waited for memory does not count against
// its keep alive.
func TestReservation_KeepAlive(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(162<<20, 200<<20)})
	first, second, waits := dial(t, b, "first", mqtt.V5), dial(t, b, "second", mqtt.V5), dial(t, b, "waits", mqtt.V5)
	for _, s := range []*socket{first, second, waits} {
		s.feed(begun(10))
	}
	now := time.Now()
	first.h.Closed(now.Add(89*time.Second), nil)
	waits.feedAt(now.Add(89*time.Second), make([]byte, 10<<10))
	if waits.wait(now.Add(91 * time.Second)); waits.ended() {
		t.Fatal("closed two seconds after its turn has come")
	}
	if waits.wait(now.Add(182 * time.Second)); !waits.ended() {
		t.Error("the keep alive no longer applies")
	}
}

// TestReservation_Trickle: users that send their large packets very slowly do not keep another user waiting.
func TestReservation_Trickle(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(162<<20, 200<<20), Plugins: brokertest.AnyUser(), Set: []string{"plugins.any_user=on"}})
	begin := func(user string, n int) *socket {
		s := open(t, b, packet.Connect{Version: mqtt.V5, ClientID: fmt.Sprint(user, n), Username: user, HasUsername: true, CleanStart: true, KeepAlive: 60})
		s.feed(begun(10))
		return s
	}
	slow := []*socket{begin("a", 0), begin("a", 1), begin("b", 2), begin("b", 3)}
	if slow[3].parked || !begin("c", 4).stuck() {
		t.Fatal("two users do not fill the budget")
	}
	b.Server.CloseStalled()
	slow[0].feed(make([]byte, 10<<10))
	slow[1].feed(make([]byte, 200<<10))
	if b.Server.CloseStalled(); !slow[0].ended() || slow[1].ended() {
		t.Errorf("closed: the slow sender %t, the fast one %t", slow[0].ended(), slow[1].ended())
	}
}

// TestShed_SharedPayload: stalled clients of different users are closed although each has only a small part of a large message.
func TestShed_SharedPayload(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 100<<20), Plugins: brokertest.AnyUser(), Set: []string{"plugins.any_user=on"}})
	now := time.Now()
	var all []*socket
	for i := range 20 {
		s := open(t, b, packet.Connect{Version: mqtt.V5, ClientID: fmt.Sprint(i), CleanStart: true, HasUsername: true, Username: fmt.Sprint(i)})
		s.feed((&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "t", QoS: 1}}}).Append(nil, mqtt.V5))
		s.mu.Lock()
		s.room = 0
		s.mu.Unlock()
		all = append(all, s)
	}
	dial(t, b, "pub", mqtt.V5).feedAt(now, message(1, "t", 200<<10))
	if ended := sheds(b, now.Add(11*time.Second), pressure.Shortage{Stopped: 1 << 20}, all...); len(ended) != len(all) {
		t.Errorf("%d ended, want all", len(ended))
	}
}
