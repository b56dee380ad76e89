package retain

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
)

func message(topic string) *mqtt.Message {
	return &mqtt.Message{Topic: topic, Payload: []byte("x"), Retain: true}
}

// TestStore_Quick runs random programs and compares the results with those of a simple map.
func TestStore_Quick(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for i := range longtest.Pick(100, 1000) {
		data := make([]byte, rnd.IntN(400)*(1+i%10))
		for i := range data {
			data[i] = byte(rnd.Uint32())
		}
		run(newPair(t), data)
	}
}

// TestPage_Rules checks the rules of MQTT §4.7 one by one.
func TestPage_Rules(t *testing.T) {
	p := newPair(t)
	for _, topic := range []string{
		"a", "a/", "a//", "a/b", "a/b/c", "a!b", "a!", "/", "/a", "b", "$SYS", "$SYS/a", "$SYS/a/b",
		"%", "!", "a/$SYS", "a/b!/c", "a/b/c/d", "\x01", "a\x01/b", "\u00e9/b", "#x", "z",
	} {
		p.put(message(topic))
	}
	for _, filter := range []string{
		"#", "+", "+/+", "/#", "/+", "+/", "a/#", "a/+", "a/+/#", "a/+/c", "+/b/c", "+/b/#", "$SYS/#", "$SYS/+",
		"$SYS", "a/b/c", "a//", "none", "none/#", "+/none", "z/#", "a/b/c/d/#", "a!/#", "+/+/+/+/+", "+/+/+/#",
	} {
		for _, limit := range []int{1, 2, 100} {
			p.match("", filter, limit)
		}
		p.match("other", filter, 10)
	}
}

// TestPage_Budget: a search for few messages among many finds all of them. Some pages are empty,
// but jumps in the index keep their number small.
func TestPage_Budget(t *testing.T) {
	p := newPair(t)
	for i := range 30_000 {
		p.put(message(fmt.Sprintf("site/%d/device/%d/state", i%10, i)))
	}
	p.put(message("site/5/last"))
	p.put(message("site/9/z/1/x"))
	p.match("", "site/+/+/+/x", 10)
	for filter, most := range map[string]int{"site/+/last": 1, "site/+/z/+/x": 1, "+/9/#": 4, "+/+/+/+/x": 400, "site/3/+/7/#": 1} {
		calls, cursor := 0, Cursor{}
		for more := true; more; calls++ {
			_, cursor, more = p.store.Page(epoch, "", filter, cursor, 4000, nil)
		}
		if calls > most {
			t.Errorf("%q takes %d pages, want at most %d", filter, calls, most)
		}
	}
}

// TestPage_Expired: pages omit expired messages. Expired returns them for DeleteIf, which does not
// delete a message that was stored meanwhile.
func TestPage_Expired(t *testing.T) {
	s := New()
	for i := range 5000 {
		m := message(fmt.Sprint("t/", i))
		m.Mountpoint = []string{"", "m", "n"}[i%3]
		if i%2 == 0 {
			m.Expires = epoch.Add(time.Duration(i%4-1) * time.Second)
		}
		s.Put(m)
	}
	page, _, more := s.Page(epoch, "m", "#", Cursor{}, 5000, nil)
	if len(page) != 1250 || more {
		t.Errorf("%d messages, more = %v; want 1250 of 1667 that have not expired", len(page), more)
	}
	var gone []*mqtt.Message
	for _, mountpoint := range s.Expiring() {
		for cursor, more := (Cursor{}), true; more; {
			gone, cursor, more = s.Expired(epoch, mountpoint, cursor, 100, gone)
		}
	}
	if len(gone) != 1250 {
		t.Fatalf("%d expired, want 1250", len(gone))
	}
	fresh := message(gone[0].Topic)
	s.Put(fresh)
	for i, m := range gone {
		if got, want := s.DeleteIf(m), i > 0; got != want {
			t.Fatalf("DeleteIf(%v) = %v, want %v", m.Topic, got, want)
		}
	}
	if s.Len() != 3751 || !same(s.Get("", fresh.Topic), fresh) {
		t.Errorf("Len() = %d, want 3751 with the fresh message", s.Len())
	}
}

// TestPage_Concurrent reads pages while some messages are stored and deleted. Each message that
// stays is returned exactly once.
func TestPage_Concurrent(t *testing.T) {
	s := New()
	const n = 2000
	for i := range n {
		s.Put(message(fmt.Sprintf("stay/%d/x", i)))
	}
	var done atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; !done.Load(); i++ {
			s.Put(message(fmt.Sprintf("stay/%d/go", i%(2*n))))
			s.Put(message(fmt.Sprintf("stay/%d/x", i%n)))
			s.Delete("", fmt.Sprintf("stay/%d/go", (i*7)%(2*n)))
		}
	})
	for range 10 {
		for _, filter := range []string{"#", "stay/+/x", "stay/#"} {
			seen := map[string]int{}
			var page []*mqtt.Message
			cursor := Cursor{}
			for more := true; more; {
				page, cursor, more = s.Page(epoch, "", filter, cursor, 50, page[:0])
				for _, m := range page {
					seen[m.Topic]++
				}
			}
			for i := range n {
				if topic := fmt.Sprintf("stay/%d/x", i); seen[topic] != 1 {
					t.Fatalf("%q: %q seen %d times", filter, topic, seen[topic])
				}
			}
		}
	}
	done.Store(true)
	writer.Wait()
}

// TestPage_Deep reads pages of messages whose names have many levels.
func TestPage_Deep(t *testing.T) {
	p := newPair(t)
	deep := strings.Repeat("/", 65535)
	for i := 60_000; i < len(deep); i += 500 {
		p.put(message(deep[:i]))
		p.put(message(deep[:i] + "x"))
	}
	p.match("", "#", 10)
	p.match("", strings.Repeat("+/", 32000)+"#", 10)
	p.match("", deep[:61000]+"+", 10)
	p.empty()
}

// TestEach_Stops: Each stops when its function returns false. It visits mountpoints in their order.
func TestEach_Stops(t *testing.T) {
	s := New()
	for _, m := range []string{"b", "", "a"} {
		for i := range 300 {
			s.Put(&mqtt.Message{Mountpoint: m, Topic: fmt.Sprint(i)})
		}
	}
	var seen []string
	s.Each(func(m *mqtt.Message) bool {
		if !slices.Contains(seen, m.Mountpoint) {
			seen = append(seen, m.Mountpoint)
		}
		s.Delete(m.Mountpoint, m.Topic)
		return m.Mountpoint != "a"
	})
	if got := s.Mountpoints(); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("mountpoints %q", got)
	}
	if !slices.Equal(seen, []string{"", "a"}) || s.Len() != 599 {
		t.Errorf("saw %q and left %d messages, want 599", seen, s.Len())
	}
}

// TestTakeBack: a change that is refused later is undone, unless another change has followed. If
// several changes of a topic are refused, none remains, whatever the order of the refusals.
func TestTakeBack(t *testing.T) {
	old, empty := message("t"), &mqtt.Message{Topic: "t"}
	s := New()
	a := message("t")
	if s.Revert(a, s.Put(a)); s.Len() != 0 {
		t.Error("a first message stays")
	}
	s.Put(old)
	if s.Revert(empty, s.Delete("", "t")); !same(s.Get("", "t"), old) {
		t.Error("a deleted message does not return")
	}
	before := s.Put(a)
	next := message("t")
	s.Put(next)
	if s.Revert(a, before); !same(s.Get("", "t"), next) {
		t.Error("what has followed is gone")
	}
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 2, 0}, {0, 2, 1}, {1, 0, 2}, {2, 0, 1}} {
		s := New()
		s.Put(old)
		var chain []*mqtt.Message
		var before []Snapshot
		for range 3 {
			m := message("t")
			chain = append(chain, m)
			before = append(before, s.Put(m))
		}
		for _, i := range order {
			s.Revert(chain[i], before[i])
		}
		if got := s.Get("", "t"); !same(got, old) {
			t.Errorf("%v: %v stays", order, got)
		}
	}
	for range 2 * maxReverted {
		s.Revert(message("t"), Snapshot{})
	}
	if len(s.reverted) > maxReverted {
		t.Errorf("%d messages are remembered", len(s.reverted))
	}
}

// TestSweep: a failed change that was followed by a successful one does not stay in memory.
func TestSweep(t *testing.T) {
	s, failed := New(), message("t")
	before := s.Put(failed)
	s.Put(message("t"))
	s.Revert(failed, before)
	for _, want := range []int{1, 0} {
		if s.Sweep(); len(s.reverted) != want {
			t.Errorf("%d messages are remembered, want %d", len(s.reverted), want)
		}
	}
}

// TestCurrent: Current returns the given message while it is retained, and otherwise its
// replacement from another node.
func TestCurrent(t *testing.T) {
	s, a, b, c := New(), message("t"), message("t"), message("t")
	s.Put(a)
	if s.Current(a) != a {
		t.Error("a retained message is not itself")
	}
	from, _ := s.Join("", "#", func() {})
	if s.Put(b); s.Current(a) != nil || s.Current(b) != b {
		t.Error("a replaced message is still there")
	}
	if page, _, _ := s.Page(epoch, "", "#", from, 1, nil); page != nil {
		t.Error("a cursor sees what was put after it")
	}
	if s.PutRemote(c); !same(s.Current(a), c) {
		t.Error("what has followed is not there")
	}
	if page, _, _ := s.Page(epoch, "", "#", from, 1, nil); len(page) != 1 || !same(page[0], c) {
		t.Errorf("a cursor sees %v, not what has followed", page)
	}
	if s.Delete("", "t"); s.Current(c) != nil {
		t.Error("a deleted message is still there")
	}
}

// TestJoin: pages after Join have the messages retained at that time and none stored later, even if
// a refused message has replaced one meanwhile.
func TestJoin(t *testing.T) {
	s := New()
	seen := func(filter string, from Cursor) (topics []string) {
		list, _, _ := s.Page(epoch, "", filter, from, 100, nil)
		for _, m := range list {
			topics = append(topics, m.Topic)
		}
		return topics
	}
	calls := 0
	join := func() Cursor {
		c, has := s.Join("", "#", func() { calls++ })
		if has != (s.Len() > 0) {
			t.Errorf("%d messages, has = %v", s.Len(), has)
		}
		return c
	}
	join()
	s.Publish(message("a"), func() { calls++ }, false)
	s.Put(message("b"))
	first := join()
	s.Publish(message("b"), func() { calls++ }, false)
	s.Put(message("c"))
	second, again := join(), join()
	refused := message("a")
	before := s.Put(refused)
	if got := seen("#", first); got != nil {
		t.Errorf("the first sees %v after all has been replaced", got)
	}
	s.Revert(refused, before)
	s.Publish(&mqtt.Message{Topic: "c"}, func() { calls++ }, false)
	for _, c := range []struct {
		from Cursor
		want []string
	}{{first, []string{"a"}}, {second, []string{"a", "b"}}, {again, []string{"a", "b"}}, {Cursor{}, []string{"a", "b"}}} {
		exact := append(seen("a", c.from), seen("b", c.from)...)
		if got := seen("#", c.from); !slices.Equal(got, c.want) || !slices.Equal(exact, c.want) {
			t.Errorf("%+v: %v, one by one %v, want %v", c.from, got, exact, c.want)
		}
	}
	if calls != 7 {
		t.Errorf("%d calls, want 7", calls)
	}
	if _, has := s.Join("m", "#", func() {}); has {
		t.Error("another mountpoint has messages")
	}
}

// TestDeleteIf_SharedPayload: messages that share a payload, because a hook has replaced it, are
// distinguished by their other fields.
func TestDeleteIf_SharedPayload(t *testing.T) {
	full := mqtt.Message{Topic: "t", Payload: []byte("shared"), Properties: []byte{1, 1}, Expires: epoch, Publisher: mqtt.SessionKey{ClientID: "a"}}
	for i, change := range []func(*mqtt.Message){
		func(m *mqtt.Message) { m.Expires = epoch.Add(1) },
		func(m *mqtt.Message) { m.Expires = time.Time{} },
		func(m *mqtt.Message) { m.QoS = 1 },
		func(m *mqtt.Message) { m.Retain = true },
		func(m *mqtt.Message) { m.Properties = nil },
		func(m *mqtt.Message) { m.Publisher.ClientID = "b" },
		func(m *mqtt.Message) { m.Publisher.Mountpoint = "m" },
		func(m *mqtt.Message) { m.Payload = m.Payload[:3] },
	} {
		s, old, fresh := New(), full, full
		change(&fresh)
		s.Put(&old)
		s.Put(&fresh)
		if s.DeleteIf(&old) || s.Current(&old) != nil || s.Current(&fresh) != &fresh || !s.DeleteIf(&fresh) {
			t.Errorf("change %d: the messages are taken for one", i)
		}
	}
}

func TestStore_Allocs(t *testing.T) {
	s := New()
	for i := range 10_000 {
		s.Put(message(fmt.Sprintf("site/%d/device/%d", i%10, i)))
	}
	m := message("site/7/device/77")
	page := make([]*mqtt.Message, 0, 100)
	for _, c := range []struct {
		name string
		f    func()
		most float64
	}{
		{"Get", func() { s.Get("", m.Topic) }, 1},
		{"Put again", func() { s.Put(m) }, 0},
		{"Current", func() { s.Current(m) }, 0},
		{"Join", func() { s.Join("", "#", func() {}) }, 0},
		{"Page", func() { s.Page(epoch, "", "site/+/device/#", Cursor{}, 100, page[:0]) }, 9}, // 1 + 4 + 6*16 messages
		{"Page, exact", func() { s.Page(epoch, "", m.Topic, Cursor{}, 100, page[:0]) }, 1},
	} {
		if got := testing.AllocsPerRun(100, c.f); got > c.most {
			t.Errorf("%s allocates %v times, want at most %v", c.name, got, c.most)
		}
	}
}

// TestStore_Memory: a message with a topic of 20 bytes and a payload of one byte uses at most 140
// bytes.
func TestStore_Memory(t *testing.T) {
	const n = 50_000
	before := heap()
	s := New()
	for _, i := range rand.Perm(n) {
		s.Put(&mqtt.Message{Topic: fmt.Sprintf("site/device/%08d", i), Payload: []byte("x")})
	}
	used := heap() - before
	if used/n > 140 {
		t.Errorf("%d bytes per message, want at most 140", used/n)
	}
	if b := s.Bytes(); b < used*8/10 || b > used*12/10 {
		t.Errorf("Bytes() = %d, the heap grew by %d", b, used)
	}
	for i := range n - 1 {
		s.Delete("", fmt.Sprintf("site/device/%08d", i))
	}
	if left := heap() - before; s.Len() != 1 || left > used/50 {
		t.Errorf("%d of %d bytes in use for %d messages", left, used, s.Len())
	}
	s.Delete("", fmt.Sprintf("site/device/%08d", n-1))
	if s.Bytes() != 0 {
		t.Errorf("%d bytes counted after the last message", s.Bytes())
	}
	runtime.KeepAlive(s)
}

func heap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestStore_MountpointsShareNoLock(t *testing.T) {
	s, acme, beta := New(), message("t"), message("t")
	acme.Mountpoint, beta.Mountpoint = "acme", "beta"
	s.Publish(acme, func() {
		s.Put(beta)
		from, _ := s.Join("beta", "#", func() {})
		if page, _, _ := s.Page(time.Time{}, "beta", "#", from, 1, nil); len(page) != 1 || s.Len() != 1 {
			t.Errorf("got %v of %d", page, s.Len())
		}
	}, true)
}

func TestPage_YieldsToWriters(t *testing.T) {
	s := New()
	for i := range 1000 {
		s.Put(&mqtt.Message{Mountpoint: "acme", Topic: fmt.Sprint(i), Payload: []byte("x")})
	}
	yields := func(filter string) bool {
		_, _, more := s.Page(time.Time{}, "acme", filter, Cursor{}, 1, nil)
		return more
	}
	if yields("+/x") || !yields(strings.Repeat("+/", 127)+"x") {
		t.Error("the work of a page does not depend on its filter")
	}
	if s.space("acme").writers.Add(1); !yields("+/x") {
		t.Error("a writer waits for a whole page")
	}
}

// TestStore_ChargesOriginsOfTenants: each message has another publisher, with a long client identifier.
func TestStore_ChargesOriginsOfTenants(t *testing.T) {
	before := heap()
	s := New()
	for i := range 20_000 {
		s.Put(&mqtt.Message{Mountpoint: "acme", Topic: fmt.Sprint(i), Payload: []byte("x"),
			Publisher: mqtt.SessionKey{Mountpoint: "acme", ClientID: fmt.Sprintf("%0200d", i)}})
	}
	if used := heap() - before; s.Bytes() < used*9/10 {
		t.Errorf("%d bytes are charged, and the heap grew by %d", s.Bytes(), used)
	}
}

func TestJoin_FilterWithoutWildcards(t *testing.T) {
	s := New()
	s.Publish(&mqtt.Message{Topic: "a", Payload: []byte("x")}, func() {}, false)
	for filter, want := range map[string]bool{"a": true, "b": false, "b/+": true} {
		if _, has := s.Join("", filter, func() {}); has != want {
			t.Errorf("%s: got %t", filter, has)
		}
	}
}
