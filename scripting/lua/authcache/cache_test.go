package authcache

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/acl/acltest"
)

var key = mqtt.SessionKey{Mountpoint: "mp", ClientID: "c1"}

var me = &hook.Client{Key: key}

func rule(pattern string) Rule {
	return Rule{Pattern: pattern, MaxQoS: 2, MaxPayload: MaxPayload}
}

func TestPublish(t *testing.T) {
	c := New()
	if _, found := c.Publish(key, me, &mqtt.Message{Topic: "a"}); found {
		t.Error("an entry is found before there is one")
	}
	small := rule("small")
	small.MaxPayload, small.MaxQoS, small.NoRetain = 3, 1, true
	c.Insert(me, key, "user", []Rule{rule("a/+/c"), rule("own/%m/%c/%u"), small, rule("")}, nil)
	for _, tt := range []struct {
		m    mqtt.Message
		want string
	}{
		{mqtt.Message{Topic: "a/b/c"}, "a/+/c"},
		{mqtt.Message{Topic: "a/b/c/d"}, ""},
		{mqtt.Message{Topic: "own/mp/c1/user"}, "own/%m/%c/%u"},
		{mqtt.Message{Topic: "own/mp/c2/user"}, ""},
		{mqtt.Message{Topic: "small", Payload: []byte("123"), QoS: 1}, "small"},
		{mqtt.Message{Topic: "small", Payload: []byte("1234")}, ""},
		{mqtt.Message{Topic: "small", QoS: 2}, ""},
		{mqtt.Message{Topic: "small", Retain: true}, ""},
		{mqtt.Message{Topic: ""}, ""},
	} {
		got, found := c.Publish(key, me, &tt.m)
		if !found || got == nil != (tt.want == "") || got != nil && got.Pattern != tt.want {
			t.Errorf("%+v: got %v, %t, want %q", tt.m, got, found, tt.want)
		}
	}
	c.Insert(me, key, "user", nil, nil)
	if r, found := c.Publish(key, me, &mqtt.Message{Topic: "a/b/c"}); r != nil || !found {
		t.Error("the newest entry does not count")
	}
	c.Drop(key)
	if c.Len() != 1 {
		t.Error("the end of the connection before takes the entry of the new one")
	}
	me := &hook.Client{Key: key}
	c.Insert(me, key, "user", nil, nil)
	me.End()
	c.Drop(key)
	if c.Len() != 1 {
		t.Error("the entry stays after Drop")
	}
}

// TestOwner: an entry is valid for the connection that inserted it, independently of other
// connections with the same client identifier.
func TestOwner(t *testing.T) {
	c := New()
	may := func(who *hook.Client, topic string) string {
		switch r, found := c.Publish(key, who, &mqtt.Message{Topic: topic}); {
		case r != nil:
			return "yes"
		case found:
			return "no"
		}
		return "unknown"
	}
	me, other := &hook.Client{Key: key}, &hook.Client{Key: key}
	expect := func(who *hook.Client, topic, want string) {
		t.Helper()
		if got := may(who, topic); got != want {
			t.Errorf("%s: got %s, want %s", topic, got, want)
		}
	}
	c.Insert(me, key, "me", []Rule{rule("mine")}, nil)
	c.Insert(other, key, "other", []Rule{rule("others")}, nil) // and is refused, or still being asked about its will
	expect(me, "mine", "yes")
	expect(me, "others", "no")
	expect(other, "others", "yes")
	expect(other, "mine", "no")
	expect(&hook.Client{Key: key}, "mine", "unknown") // an anonymous one
	me.End()                                          // it is taken over
	c.Drop(key)
	expect(me, "mine", "unknown")
	expect(other, "others", "yes")
	c.Insert(nil, key, "", []Rule{rule("all")}, nil) // by on_register, say
	expect(&hook.Client{Key: key}, "all", "yes")
	expect(other, "all", "yes") // the newest
	for range 200 {             // refused one after the other, while one is being asked about
		refused := &hook.Client{}
		c.Insert(refused, key, "", nil, nil)
		refused.End()
	}
	if n := c.Len(); n > 3 {
		t.Errorf("%d entries for one client identifier", n)
	}
	expect(other, "all", "yes")
	for range 10 * maxEntries {
		c.Insert(&hook.Client{}, key, "", nil, nil)
	}
	if n := c.Len(); n > maxEntries {
		t.Errorf("%d entries for one client identifier", n)
	}
}

// TestPlaceholders: a placeholder is one level, whatever name a client chooses, and only rules that
// begin with $ cover topics that do.
func TestPlaceholders(t *testing.T) {
	for _, x := range []struct {
		pattern, name, topic string
		sys, want            bool
	}{
		{pattern: "d/%c/#", name: "door", topic: "d/door/cmd", want: true},
		{pattern: "d/%c/#", name: "door/cmd", topic: "d/door/cmd"},
		{pattern: "d/%u/#", name: "door/cmd", topic: "d/door/cmd"},
		{pattern: "d/%m/#", name: "door/cmd", topic: "d/door/cmd"},
		{pattern: "d/%c", name: "#", topic: "d/x"},
		{pattern: "d/%u", name: "+", topic: "d/+"},
		{pattern: "%u/#", name: "", topic: "/x"},
		{pattern: "%c/#", name: "", topic: "/x"},
		{pattern: "%m/#", name: "", topic: "/x", want: true},
		{pattern: "%c/#", name: "$SYS", topic: "$SYS/x"},
		{pattern: "%c/#", name: "$SYS", topic: "$SYS/x", sys: true},
		{pattern: "%c/#", name: "$share", topic: "$share/g/x"},
		{pattern: "#", topic: "$SYS/x"},
		{pattern: "+/x", topic: "$SYS/x"},
		{pattern: "#", topic: "$share/g/$SYS/x"},
		{pattern: "$share/+/#", topic: "$share/g/$SYS/x"},
		{pattern: "$share/%c/own", name: "g/x", topic: "$share/g/x/own"},
		{pattern: "$share/%c/own", name: "g", topic: "$share/g/own", want: true},
		{pattern: "$SYS/#", topic: "$SYS/x", want: true},
		{pattern: "#", topic: "$SYS/x", sys: true, want: true},
		{pattern: "#", topic: "$other/x", sys: true},
	} {
		c, key, rules := New(), mqtt.SessionKey{Mountpoint: x.name, ClientID: x.name}, []Rule{rule(x.pattern)}
		c.WildcardsMatchSys = x.sys
		c.Insert(nil, key, x.name, rules, rules)
		if r, _ := c.Overlay().Subscribe(key, me, x.topic, 0); (r != nil) != x.want {
			t.Errorf("subscribe %+v: got %t", x, r != nil)
		}
		if r, _ := c.Publish(key, me, &mqtt.Message{Topic: x.topic}); (r != nil) != (x.want && !x.sys) {
			t.Errorf("publish %+v: got %t", x, r != nil)
		}
	}
}

// TestMatch_RefusedConnection: auth_cache.match_publish does not use the rules of a connection that
// was refused because the client identifier belongs to another user.
func TestMatch_RefusedConnection(t *testing.T) {
	c, refused := New(), &hook.Client{Key: key}
	c.Insert(me, key, "alice", []Rule{rule("%u")}, nil)
	c.Insert(refused, key, "mallory", []Rule{rule("%u")}, nil)
	refused.End()
	if r, _ := c.Publish(key, nil, &mqtt.Message{Topic: "alice"}); r == nil {
		t.Error("the rules of the refused connection hide those of the open one")
	}
}

// TestInsert_Sweeps: entries that refused connections have inserted are deleted.
func TestInsert_Sweeps(t *testing.T) {
	c := New()
	for i := range 1000 * shards {
		refused := &hook.Client{}
		c.Insert(refused, mqtt.SessionKey{ClientID: strconv.Itoa(i)}, "", nil, nil)
		refused.End()
	}
	if n := c.Len(); n > 2*sweepEvery*shards {
		t.Errorf("%d entries of refused connections stay", n)
	}
}

// charged returns a Cache in which all mountpoints are tenants, and their pool.
func charged() (*Cache, *ledger.Pool) {
	l := &ledger.Ledger{IsTenant: func(string) bool { return true }}
	c, pool := New(), l.Pool(ledger.Budget{Limit: func() int64 { return 100 << 10 }})
	c.Tenants = func(mountpoint string) *ledger.Hold { return pool.Hold(ledger.Mountpoint(mountpoint)) }
	return c, pool
}

func TestInsert_ChargesUntilDrop(t *testing.T) {
	c, pool := charged()
	large := []Rule{rule(strings.Repeat("a", 30<<10))}
	for range 3 { // there is room for one, which replaces the other
		if err := c.Insert(nil, key, "", large, nil); err != nil || pool.Used() < 60<<10 {
			t.Fatalf("%v; %d bytes are charged", err, pool.Used())
		}
	}
	if c.Insert(nil, key, "", large, large) == nil {
		t.Error("an entry beyond the share was inserted")
	}
	var owners []*hook.Client
	for range maxEntries + 1 {
		owners = append(owners, new(hook.Client))
		c.Insert(owners[len(owners)-1], key, "", nil, nil)
		if len(owners) == 1 {
			c.Drop(key) // the large one
		}
	}
	for _, o := range owners {
		o.End()
	}
	if c.Drop(key); pool.Used() != 0 {
		t.Errorf("%d bytes are charged after the last connection", pool.Used())
	}
}

func TestInsert_RefusedConnectionsMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := charged()
		for i := range 1000 {
			refused := new(hook.Client)
			if err := c.Insert(refused, mqtt.SessionKey{Mountpoint: "mp", ClientID: strconv.Itoa(i)}, "", nil, nil); err != nil {
				t.Fatalf("connection %d: %v", i, err)
			}
			refused.End()
			timetest.Sleep(10 * time.Millisecond)
		}
	})
}

func TestCovers(t *testing.T) {
	for line := range strings.SplitSeq(`a/+/c a/+/c yes
a/# a/+/c yes
a/+/c a/# no
a/+ a/# no
+ # no
# # yes
# a/b yes
a/# a yes
a/# a/# yes
a a yes
a b no
a/b a no
a a/b no
a/+ a/b yes
a/+ a/+ yes
a/b a/+ no`, "\n") {
		f := strings.Fields(line)
		c := New()
		c.Insert(me, key, "", nil, []Rule{rule(f[0])})
		if r, _ := c.Subscribe(key, me, f[1], 0); (r != nil) != (f[2] == "yes") {
			t.Errorf("%s permits %s: got %t", f[0], f[1], r != nil)
		}
	}
	c := New()
	c.Insert(me, key, "", nil, []Rule{rule("a/#")})
	if r, found := c.Subscribe(key, me, "$share/g/a/b", 1); r == nil || !found {
		t.Error("a shared subscription is not compared by its filter")
	}
	if r, found := c.Subscribe(key, me, "$share/g/b", 1); r != nil || !found {
		t.Error("a shared subscription is permitted that its filter does not allow")
	}
	// As VerneMQ needs them.
	c.Insert(me, key, "", nil, []Rule{rule("$share/g/a/#")})
	for filter, want := range map[string]bool{"$share/g/a/b": true, "$share/g/a/#": true, "$share/h/a/b": false, "$share/g/#": false, "a/b": false} {
		if r, _ := c.Subscribe(key, me, filter, 1); (r != nil) != want {
			t.Errorf("$share/g/a/# permits %s: got %t", filter, r != nil)
		}
	}
}

func BenchmarkPublish(b *testing.B) {
	c := New()
	c.Insert(me, key, "user", []Rule{rule("x/y"), rule("a/+/c")}, nil)
	m := &mqtt.Message{Topic: "a/b/c"}
	b.ReportAllocs()
	for b.Loop() {
		if r, _ := c.Publish(key, me, m); r == nil {
			b.Fatal("refused")
		}
	}
}

// TestResume: after a time without use, the cache has not been told which connections have ended.
func TestResume(t *testing.T) {
	c, gone := New(), &hook.Client{Key: key}
	c.Insert(me, key, "user", []Rule{rule("a")}, nil)
	c.Insert(gone, mqtt.SessionKey{ClientID: "c2"}, "user", nil, nil)
	c.Insert(nil, mqtt.SessionKey{ClientID: "c3"}, "user", nil, nil)
	gone.End()
	c.Resume()
	if r, _ := c.Publish(key, me, &mqtt.Message{Topic: "a"}); r == nil || c.Len() != 1 {
		t.Errorf("got %v and %d entries, want those of the connection that is there", r, c.Len())
	}
}

func TestSameAsLinearSearch(t *testing.T) {
	rng := acltest.NewRandom()
	rules := func() (list []Rule) {
		repeated := rng.Rule()
		for i := range rng.IntN(60) {
			list = append(list, Rule{Pattern: rng.Pick(rng.Rule(), repeated), MaxQoS: mqtt.QoS(rng.IntN(3)), NoRetain: rng.OneIn(3),
				MaxPayload: []int{0, 1, 2, 3, MaxPayload}[rng.IntN(5)], Topics: make([]hook.Topic, i)})
		}
		return list
	}
	index := func(r *Rule, _ bool) int {
		if r == nil {
			return -1
		}
		return len(r.Topics)
	}
	for range 500 {
		c, id, publish, subscribe := New(), rng.Identity(), rules(), rules()
		key := mqtt.SessionKey{Mountpoint: id.Mountpoint, ClientID: id.ClientID}
		c.WildcardsMatchSys = rng.OneIn(2)
		c.Insert(nil, key, id.Username, publish, subscribe)
		for range 50 {
			m := &mqtt.Message{Topic: rng.Name(), QoS: mqtt.QoS(rng.IntN(4)), Retain: rng.OneIn(2), Payload: make([]byte, rng.IntN(5))}
			want := slices.IndexFunc(publish, func(r Rule) bool {
				return m.QoS <= r.MaxQoS && len(m.Payload) <= r.MaxPayload && (!m.Retain || !r.NoRetain) && acltest.Covers(r.Pattern, m.Topic, &id)
			})
			if got := index(c.Publish(key, nil, m)); got != want {
				t.Fatalf("%+v publishes %+v: got rule %d, want %d", id, m, got, want)
			}
			filter := rng.Filter()
			forms := slices.Collect(acl.Forms(filter, c.WildcardsMatchSys))
			want = slices.IndexFunc(subscribe, func(r Rule) bool {
				return m.QoS <= r.MaxQoS && slices.ContainsFunc(forms, func(f string) bool { return acltest.Covers(r.Pattern, f, &id) })
			})
			if got := index(c.Subscribe(key, nil, filter, m.QoS)); got != want {
				t.Fatalf("%+v subscribes to %q: got rule %d, want %d", id, filter, got, want)
			}
		}
	}
}

func TestInsert_ChargesALargeOwner(t *testing.T) {
	c, pool := charged()
	if err := c.Insert(&hook.Client{Listener: &hook.ListenerInfo{CertBytes: 40 << 10}}, key, "", nil, nil); err != nil || pool.Used() < 32<<10 {
		t.Errorf("%v; %d bytes are charged", err, pool.Used())
	}
}
