package engine_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

var (
	explainCases = flag.Int("explain.cases", longtest.Pick(500, 3000), "random cases of TestExplain_Agrees")
	explainSeed  = flag.Uint64("explain.seed", 1, "its seed")
)

// rules is a script that decides by names, by previous calls and by auth_cache. It changes
// messages, fails for some, and leaves the rest to the ACL file.
const rules = `
kv.ensure_table({name = "count"})
local function register(m)
  if m.username == "eve" then return false end
  if m.username == "mal" then error("on purpose") end
  if m.username == "ann" then
    auth_cache.insert(m.mountpoint, m.client_id, m.username, {{pattern = "a/+", max_qos = 1}}, {{pattern = "b/#", max_qos = 1}})
    return true
  end
  if m.username == "ren" then return true, {subscriber_id = {mountpoint = "", client_id = "renamed"}} end
  if m.username == "bob" then return true end
end
local function publish(m)
  if m.topic == "a/1" then return kv.incr("count", m.client_id) % 3 ~= 0 end
  if m.topic == "a/2" then return {topic = "b/2"} end
  if m.topic == "a/3" then return {topic = "bad/#"} end
  if m.topic == "b/1" then error("on purpose") end
  if m.topic == "b/3" then return false end
end
local function subscribe(m)
  local t = m.topics[1]
  if t[1] == "a/1" then return kv.incr("count", m.client_id) % 2 == 0 end
  if t[1] == "b/1" then return false end
end
hooks = {auth_on_register = register, auth_on_register_m5 = register, auth_on_publish_m5 = publish, auth_on_subscribe_m5 = subscribe}`

const acl = "topic write c/#\ntopic read a/#\nuser bob\ntopic b/+\npattern readwrite %c/#\n"

// agreement is a broker that first explains a request and then executes it.
type agreement struct {
	connects int
	*lua
	reg       *admin.Registry
	rng       *rand.Rand
	receivers []*receiver
	clients   map[string]*client // by identifier
	decided   map[string]int     // what was found how often
	between   func()             // explanation and deed
}

type client struct {
	send func(packet.Packet)
	next func() packet.Packet
}

// receiver is a subscriber that counts its messages.
type receiver struct {
	id    string
	count func() int
}

// explained has the rows of an explanation by step, the last of each, and the number of copies for
// each receiver.
type explained struct {
	rows   map[string][]any
	copies map[string]int
}

func (a *agreement) explain(words ...string) explained {
	a.t.Helper()
	call, err := a.reg.Parse(append([]string{"explain"}, words...))
	if err != nil {
		a.t.Fatal(err)
	}
	res, err := a.reg.Execute(a.t.Context(), call)
	if err != nil {
		a.t.Fatal(words, err)
	}
	x := explained{map[string][]any{}, map[string]int{}}
	for _, r := range res.(admin.Table).Rows {
		step := r[0].(string)
		x.rows[step] = r
		if strings.HasPrefix(r[1].(string), "receives it") {
			x.copies[step]++
		}
	}
	if f := a.between; f != nil {
		a.between = nil
		f()
		a.between = f
	}
	return x
}

func (a *agreement) pick(list ...string) string { return list[a.rng.IntN(len(list))] }

func (a *agreement) topic() string {
	return a.pick("a", "b", "c", "ann", "$x") + a.pick("", "/1", "/2", "/3", "/4")
}

// says compares one explained answer with the reason code that the broker has sent.
func (a *agreement) says(what string, row []any, code mqtt.ReasonCode) error {
	answer := row[1].(string)
	a.decided[what+" "+answer]++
	want := "accepted"
	if code.IsError() {
		want = "refused: " + code.String()
	}
	if answer == "refused" { // the default code
		answer = "refused: " + mqtt.NotAuthorized.String()
	}
	if answer != want {
		return fmt.Errorf("%s: explained %v, the broker said %s", what, row, code)
	}
	return nil
}

func (a *agreement) connect() error {
	user := a.pick("ann", "bob", "eve", "mal", "ren", "zoe", "")
	a.connects++
	id := fmt.Sprint("new", a.connects) // the session before may not have ended yet, and belongs to its user
	words := []string{"connect", "client-id=" + id, "--protocol=5"}
	if user != "" {
		words = append(words, "username="+user)
	} else {
		words = append(words, "address=127.0.0.1")
	}
	x := a.explain(words...)
	c, ack := a.TryConnect(packet.Connect{ClientID: id, CleanStart: true, HasUsername: user != "", Username: user})
	if ack == nil {
		if answer := x.rows["connect"][1]; answer != "closed without CONNACK" {
			return fmt.Errorf("connect: explained %v, the broker closed the connection without CONNACK", x.rows["connect"])
		}
		a.decided["connect closed without CONNACK"]++
		return nil
	}
	if ack.Code == mqtt.Success {
		c.Send(&packet.Disconnect{})
	}
	c.Close()
	return a.says("connect", x.rows["connect"], ack.Code)
}

func (a *agreement) publish() error {
	id, name, qos := a.pick("ann", "bob", "cat"), a.topic(), 1+a.rng.IntN(2)
	x := a.explain("publish", "client-id="+id, "topic="+name, fmt.Sprint("--qos=", qos))
	before := map[string]int{}
	for _, r := range a.receivers {
		before[r.id] = r.count()
	}
	c := a.clients[id]
	c.send(&packet.Publish{Topic: name, QoS: mqtt.QoS(qos), PacketID: 7})
	var code mqtt.ReasonCode
	switch p := c.next().(type) {
	case *packet.Puback:
		code = p.Code
	case *packet.Pubrec:
		if code = p.Code; !code.IsError() {
			c.send(&packet.Pubrel{PacketID: 7})
			c.next()
		}
	}
	if err := a.says("publish", x.rows["publish"], code); err != nil || code.IsError() {
		return err
	}
	for _, r := range a.receivers {
		want := x.copies["to "+r.id]
		a.decided["receivers "+fmt.Sprint(want)]++
		if got := r.count() - before[r.id]; got != want {
			return fmt.Errorf("publish to %s: %s got %d copies, explained %v", name, r.id, got, x.rows["to "+r.id])
		}
	}
	return nil
}

func (a *agreement) subscribe() error {
	id := a.pick("ann", "bob", "cat")
	filter := a.pick(a.topic(), a.topic(), "a/#", "b/#", "#", "a/#/b", "$share/g/a/+", "$share/g")
	x := a.explain("subscribe", "client-id="+id, "topic="+filter, "--qos=1")
	c := a.clients[id]
	c.send(&packet.Subscribe{PacketID: 8, Topics: []packet.TopicFilter{{Filter: filter, QoS: 1}}})
	code := c.next().(*packet.Suback).Codes[0]
	if !code.IsError() {
		c.send(&packet.Unsubscribe{PacketID: 9, Filters: []string{filter}})
		c.next()
	}
	return a.says("subscribe", x.rows["subscribe"], code)
}

func agree(t *testing.T) *agreement {
	file := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(file, []byte(acl), 0o600); err != nil {
		t.Fatal(err)
	}
	l := startLua(t, rules, "plugins.acl=on", "acl.acl_file="+file, "plugins.lua.priority=1", "max_offline_messages=3000")
	a := &agreement{lua: l, reg: admin.NewRegistry(), rng: rand.New(rand.NewPCG(*explainSeed, 0)), clients: map[string]*client{}, decided: map[string]int{}}
	if err := a.reg.Add(l.Commands()...); err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"ann", "bob", "cat"} {
		user := map[string]string{"ann": "ann", "bob": "bob", "cat": "bob"}[id]
		c, _ := l.Connect(packet.Connect{ClientID: id, CleanStart: true, HasUsername: true, Username: user})
		a.clients[id] = &client{func(p packet.Packet) { c.Send(p) }, func() packet.Packet {
			p, err := c.Receive()
			if err != nil {
				t.Fatal(err)
			}
			return p
		}}
	}
	// Counting the receivers of a message is free of races if they are offline sessions.
	for i, filters := range [][]string{{"a/#"}, {"b/2", "+/4"}, {"c/#", "#"}, {"$share/g/a/#"}, {"$share/g/a/#", "$share/h/#"}, {"$share/h/#"}} {
		id := fmt.Sprint("off", i)
		c, _ := l.Connect(packet.Connect{ClientID: id, HasUsername: true, Username: "bob", HasSessionExpiry: true, SessionExpiry: 3600})
		key := mqtt.SessionKey{ClientID: id}
		for _, f := range filters {
			share, plain, _ := strings.Cut(strings.TrimPrefix(f, "$share/"), "/")
			sub := mqtt.Subscription{Filter: f, QoS: mqtt.QoS(i % 3)}
			if strings.HasPrefix(f, "$share/") {
				sub.ShareName, sub.Filter = share, plain
			}
			l.subscribeAnyway(key, f, sub)
		}
		c.Send(&packet.Disconnect{})
		c.Close()
		brokertest.Eventually(t, func() bool { return !l.Registry.Get(key).Online() })
		a.receivers = append(a.receivers, &receiver{id, func() int {
			i, _ := l.Registry.Get(key).Info(false)
			return i.Queued
		}})
	}
	return a
}

// subscribeAnyway adds a subscription without calling hooks.
func (l *lua) subscribeAnyway(key mqtt.SessionKey, sent string, sub mqtt.Subscription) {
	c := l.Registry.Get(key)
	c.Lock()
	c.Session().Subscribed(sent, sub)
	c.Unlock()
	l.Router.Subscribe(key.Mountpoint, sub, c, true)
}

// run compares n random cases and returns the first disagreement.
func (a *agreement) run(n int) error {
	for i := range n {
		var err error
		switch k := a.rng.IntN(100); {
		case k < 5:
			err = a.connect()
		case k < 70:
			err = a.publish()
		default:
			err = a.subscribe()
		}
		if err != nil {
			return fmt.Errorf("case %d: %w", i, err)
		}
	}
	return nil
}

// TestExplain_Agrees compares explanations with what the broker then does, for connections,
// messages with their receivers, and subscriptions. make explain runs 100,000 cases.
func TestExplain_Agrees(t *testing.T) {
	a := agree(t)
	began := time.Now()
	if err := a.run(*explainCases); err != nil {
		t.Fatal(err)
	}
	var found []string
	for k, n := range a.decided {
		found = append(found, fmt.Sprint(k, ": ", n))
	}
	slices.Sort(found)
	t.Logf("%d cases in %s:\n%s", *explainCases, time.Since(began), strings.Join(found, "\n"))
	if len(found) < 11 {
		t.Errorf("the cases found only %q", found)
	}
}

// TestExplain_Disagrees: the comparison detects a change between explanation and execution: in a
// script's variables, in the ACL file, or in the order of a share group.
func TestExplain_Disagrees(t *testing.T) {
	for what, plant := range map[string]func(*agreement){
		"a counter of the script": func(a *agreement) {
			a.explain("publish", "client-id=ann", "topic=a/1", "--live")
			a.explain("publish", "client-id=cat", "topic=a/1", "--live")
		},
		"a subscription": func(a *agreement) {
			c, sub := a.Registry.Get(mqtt.SessionKey{ClientID: "off0"}), mqtt.Subscription{Filter: "#", QoS: 1}
			if a.rng.IntN(2) == 0 {
				a.Router.Subscribe("", sub, c, true)
			} else {
				a.Router.Unsubscribe("", sub, c)
			}
		},
		"the turn of a share group": func(a *agreement) {
			a.Inject(&mqtt.Message{Topic: "a/none"})
		},
	} {
		a := agree(t)
		a.between = func() { plant(a) }
		if err := a.run(3000); err == nil {
			t.Errorf("%s: a planted disagreement was not found", what)
		} else {
			t.Log(what, err)
		}
	}
}
