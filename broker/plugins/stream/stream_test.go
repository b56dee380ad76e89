package stream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/rewrite"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// start starts a broker with the stream s of the topics a/#.
func start(t *testing.T, o brokertest.Options) *brokertest.Broker {
	if o.ACL == "" {
		o.ACL = "topic #\ntopic read $stream/#\n"
	}
	o.Set, o.Plugins = append([]string{"stream.s.topic=a/#"}, o.Set...), append(o.Plugins, Plugin())
	return brokertest.Start(t, o)
}

func connect(b *brokertest.Broker, id string) *brokertest.Client {
	c, _ := b.Connect(packet.Connect{ClientID: id, CleanStart: true})
	return c
}

// publish publishes each "TOPIC=PAYLOAD" with QoS 1.
func publish(t *testing.T, c *brokertest.Client, messages ...string) {
	t.Helper()
	for _, m := range messages {
		topic, payload, _ := strings.Cut(m, "=")
		if code := c.Publish(packet.Publish{Topic: topic, Payload: []byte(payload), QoS: mqtt.AtLeastOnce}); code.IsError() {
			t.Fatalf("%s: %v", m, code)
		}
	}
}

// expect takes each "TOPIC=PAYLOAD", and returns the last.
func expect(t *testing.T, c *brokertest.Client, messages ...string) (m *packet.Publish) {
	t.Helper()
	for _, want := range messages {
		if m = c.Take(); m.Topic+"="+string(m.Payload) != want {
			t.Fatalf("got %s=%.20s, want %.30s", m.Topic, m.Payload, want)
		}
	}
	return m
}

func subscribe(c *brokertest.Client, filter string, properties ...mqtt.UserProperty) *packet.Suback {
	c.Send(&packet.Subscribe{PacketID: 1, UserProperties: properties, Topics: []packet.TopicFilter{{Filter: filter, QoS: mqtt.ExactlyOnce}}})
	return brokertest.Next[*packet.Suback](c)
}

func metricValue(b *brokertest.Broker, name string) int64 {
	b.Catalogue.Snapshot(time.Time{}) // replaces the cached one
	return int64(b.Catalogue.Snapshot(time.Now()).Get(name).Value)
}

func userProperties(t *testing.T, m *packet.Publish) []mqtt.UserProperty {
	p, err := packet.DecodeProperties(m.Properties)
	if err != nil {
		t.Fatal(err)
	}
	return p.UserProperties
}

// read runs stream read.
func read(t *testing.T, b *brokertest.Broker, args string) (lines []line, err error) {
	commands := admin.NewRegistry()
	if err := commands.Add(b.Commands()...); err != nil {
		t.Fatal(err)
	}
	call, err := commands.Parse(strings.Fields("stream read " + args))
	if err != nil {
		return nil, err
	}
	result, err := commands.Execute(t.Context(), call)
	if err != nil {
		return nil, err
	}
	var out strings.Builder
	err = result.(admin.Stream).Run(t.Context(), &out)
	for text := range strings.Lines(out.String()) {
		var l line
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			t.Fatal(err)
		}
		lines = append(lines, l)
	}
	return lines, err
}

func TestReplaysFromEachStartAndContinuesLive(t *testing.T) {
	b := start(t, brokertest.Options{})
	pub, first := connect(b, "pub"), connect(b, "first")
	publish(t, pub, "a/1=one", "other=x")
	own := []byte{0x26, 0, 1, 'k', 0, 1, 'v'}
	pub.Publish(packet.Publish{Topic: "a/2", Payload: []byte("two"), Retain: true, Properties: own})
	publish(t, pub, "a/1=three")
	if ack := subscribe(first, "$stream/s@earliest"); ack.Codes[0] != 1 {
		t.Fatalf("got %+v", ack)
	}
	m := expect(t, first, "a/1=one", "a/2=two")
	p := userProperties(t, m)
	if m.QoS != mqtt.AtLeastOnce || m.Retain || len(p) != 3 || p[0].Key != "k" || p[1].Key != "ts" || p[2].Key != "id" || len(p[2].Value) != 32 {
		t.Fatalf("got %+v with %v", m, p)
	}
	micros, _ := strconv.ParseInt(p[1].Value, 10, 64)
	readers := map[*brokertest.Client][]string{first: {"a/1=three"}}
	for i, c := range []struct {
		filter, offset string
		want           []string
	}{
		{"$stream/s", "", nil},
		{"$stream/s@latest/a/+", "earliest", nil},
		{"$stream/s@-1h/a/1", "", []string{"a/1=one", "a/1=three"}},
		{"$stream/s@" + p[1].Value, "", []string{"a/2=two", "a/1=three"}},
		{"$stream/s@" + time.UnixMicro(micros).UTC().Format(time.RFC3339Nano) + "/#", "", []string{"a/2=two", "a/1=three"}},
		{"$stream/s/+/1", "earliest", []string{"a/1=one", "a/1=three"}},
	} {
		client := connect(b, fmt.Sprint(i))
		if readers[client] = c.want; c.offset == "" {
			subscribe(client, c.filter)
		} else {
			subscribe(client, c.filter, mqtt.UserProperty{Key: "stream-offset", Value: c.offset})
		}
	}
	old, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
	old.Subscribe(mqtt.AtMostOnce, "$stream/s@-7d")
	readers[old] = []string{"a/1=one", "a/2=two", "a/1=three"}
	publish(t, pub, "a/1=live")
	for c, want := range readers {
		expect(t, c, append(want, "a/1=live")...)
		c.Quiet()
	}
	if stored, n := metricValue(b, "stream_stored"), metricValue(b, "stream_readers"); stored != 4 || n != 8 || metricValue(b, "stream_delivered") != 22 {
		t.Errorf("%d stored, %d readers, %d delivered", stored, n, metricValue(b, "stream_delivered"))
	}
	b.Balanced()
}

func TestRefusesWithReasons(t *testing.T) {
	b := start(t, brokertest.Options{ACL: "topic read a/1\ntopic read $stream/s\ntopic read $stream/far",
		Set: []string{"stream.s.max_readers=1", "stream.t.topic=a/1", "stream.far.topic=a/1", "stream.far.mountpoint=other"}})
	c := connect(b, "c")
	for _, x := range []struct {
		filter string
		code   mqtt.ReasonCode
		reason string
	}{
		{"$stream/none", mqtt.TopicFilterInvalid, "no stream"},
		{"$stream/far", mqtt.TopicFilterInvalid, "no stream"},
		{"$stream/#", mqtt.TopicFilterInvalid, "no stream"},
		{"$stream/s@2h/a/1", mqtt.TopicFilterInvalid, "not a position"},
		{"$stream/s@/a/1", mqtt.TopicFilterInvalid, "not a position"},
		{"$stream/s/", mqtt.TopicFilterInvalid, "is empty"},
		{"$share/g/$stream/s/a/1", mqtt.TopicFilterInvalid, "cannot be shared"},
		{"$stream/t", mqtt.NotAuthorized, "permission for $stream/t"},
		{"$stream/s@earliest", mqtt.NotAuthorized, "permission for a/#"},
		{"$stream/s/a/+", mqtt.NotAuthorized, "permission for a/+"},
		{"$stream/s/a/1", 1, ""},
		{"$stream/s/a/1", 1, ""},
		{"$stream/s@earliest/a/1", mqtt.QuotaExceeded, "max_readers"},
	} {
		if ack := subscribe(c, x.filter); ack.Codes[0] != x.code || !strings.Contains(ack.ReasonString, x.reason) {
			t.Errorf("%s: %+v", x.filter, ack)
		}
		if out := b.Admin("explain subscribe client-id=c topic=" + x.filter); x.code != mqtt.QuotaExceeded && !strings.Contains(strings.Join(strings.Fields(out), " "), x.reason) {
			t.Errorf("%s: %s", x.filter, out)
		}
	}
	old, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
	if codes := old.Subscribe(mqtt.AtLeastOnce, "$stream/none", "a/1", "$stream/t"); !slices.Equal(codes, []mqtt.ReasonCode{0x80, 1, 0x80}) {
		t.Errorf("3.1.1: %v", codes)
	}
}

func TestRulesOnTopicsHold(t *testing.T) {
	t.Run("deny", func(t *testing.T) {
		b := start(t, brokertest.Options{ACL: "topic a/#\ntopic deny a/secret\n", Set: []string{"acl.format=mosquitto"}})
		c := connect(b, "c")
		b.Inject(&mqtt.Message{Topic: "a/secret"})
		b.Inject(&mqtt.Message{Topic: "a/expired", Expires: time.Now()})
		publish(t, c, "a/open=1")
		subscribe(c, "$stream/s@earliest")
		if expect(t, c, "a/open=1"); metricValue(b, "stream_skipped") != 2 {
			t.Errorf("%d skipped", metricValue(b, "stream_skipped"))
		}
	})
	t.Run("revoked", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "acl")
		write := func(rules string) {
			if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("topic #\ntopic read $stream/#\n")
		b := start(t, brokertest.Options{Set: []string{"acl.acl_file=" + file}})
		subscribe(connect(b, "c"), "$stream/s")
		write("topic b/#\ntopic read $stream/#\n")
		b.Set()
		brokertest.Eventually(t, func() bool { return metricValue(b, "stream_readers") == 0 })
	})
	t.Run("revoked after other topics", func(t *testing.T) {
		b := start(t, brokertest.Options{})
		publish(t, connect(b, "pub"), "a/1=sent", "a/2=waiting")
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, ReceiveMaximum: 1})
		subscribe(c, "$stream/s@earliest")
		sent := brokertest.Next[*packet.Publish](c)
		b.Set("stream.s.topic=b/#")
		file := filepath.Join(t.TempDir(), "acl")
		if err := os.WriteFile(file, []byte("topic b/#\ntopic read $stream/#\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		b.Set("acl.acl_file=" + file)
		c.Send(&packet.Puback{PacketID: sent.PacketID})
		publish(t, connect(b, "pub"), "b/1=new")
		expect(t, c, "b/1=new")
	})
	t.Run("other topics", func(t *testing.T) {
		b := start(t, brokertest.Options{ACL: "topic a/#\ntopic write b/#\ntopic read $stream/#"})
		c := connect(b, "c")
		subscribe(c, "$stream/s")
		b.Set("stream.s.topic=b/#")
		publish(t, c, "b/secret=1")
		brokertest.Eventually(t, func() bool { return !strings.Contains(b.Admin("session show --topic"), "$stream/s") })
		b.Set("stream.s.topic=a/#")
		publish(t, c, "a/open=2")
		subscribe(c, "$stream/s@earliest")
		expect(t, c, "a/open=2")
	})
}

func TestPersistentSessionResumesAfterARestart(t *testing.T) {
	disk := vfs.NewMem()
	open := func() *brokertest.Broker {
		st, err := pebblestore.Open("db", pebblestore.Options{FS: disk})
		if err != nil {
			t.Fatal(err)
		}
		return start(t, brokertest.Options{Store: st})
	}
	b, persistent := open(), packet.Connect{Version: mqtt.V311, ClientID: "c"}
	c, _ := b.Connect(persistent)
	subscribe(c, "$stream/s")
	publish(t, connect(b, "pub"), "a=1", "a=2", "a=3")
	expect(t, c, "a=1")
	brokertest.Next[*packet.Publish](c)
	expect(t, c, "a=3")
	c.Quiet()
	b.Stop()

	b = open()
	publish(t, connect(b, "pub"), "a=4")
	c, _ = b.Connect(persistent)
	expect(t, c, "a=2", "a=4")
	subscribe(c, "$stream/s")
	c.Close()
	publish(t, connect(b, "pub"), "a=5")
	c, _ = b.Connect(persistent)
	expect(t, c, "a=5")
	c.Send(&packet.Unsubscribe{PacketID: 1, Filters: []string{"$stream/s"}})
	brokertest.Next[*packet.Unsuback](c)
	publish(t, c, "a=6")
	subscribe(c, "$stream/s")
	publish(t, connect(b, "pub"), "a=7")
	if expect(t, c, "a=7"); len(b.Node.Log("stream.s").Partitions()) != 1 {
		t.Error("the restart has begun a new partition")
	}
}

func TestSlowReaderIsOvertaken(t *testing.T) {
	b := start(t, brokertest.Options{Set: []string{"stream.s.max_bytes=20kB"}})
	c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true, ReceiveMaximum: 1})
	subscribe(c, "$stream/s")
	pub, padding := connect(b, "pub"), strings.Repeat(" ", 1000)
	publish(t, pub, "a=0")
	first := brokertest.Next[*packet.Publish](c)
	const last = 200
	for i := 1; i <= last; i++ {
		publish(t, pub, fmt.Sprint("a=", i, padding))
	}
	brokertest.Eventually(t, func() bool {
		return metricValue(b, "stream_messages")+metricValue(b, "stream_evicted") == last+1 && metricValue(b, "stream_bytes") <= 20<<10
	})
	c.Send(&packet.Puback{PacketID: first.PacketID})
	got := 0
	for n := 0; n < last; got++ {
		next, _ := strconv.Atoi(strings.TrimSpace(string(c.Take().Payload)))
		if next <= n {
			t.Fatalf("%d after %d", next, n)
		}
		n = next
	}
	if gaps := metricValue(b, "stream_gaps"); gaps == 0 || got < 10 || got == last {
		t.Errorf("%d gaps, %d messages", gaps, got)
	}
	late, gaps := connect(b, "late"), metricValue(b, "stream_gaps")
	subscribe(late, "$stream/s@earliest")
	if late.Take(); metricValue(b, "stream_gaps") != gaps {
		t.Error("what was deleted before the subscription counts as a gap")
	}
	if alarms := b.Alarms.Active(); slices.ContainsFunc(alarms, func(a alarm.Alarm) bool { return a.Name == alarm.SpoolFull }) {
		t.Errorf("got %v", alarms)
	}
}

func TestCommands(t *testing.T) {
	b := start(t, brokertest.Options{})
	pub := connect(b, "pub")
	publish(t, pub, "a/1=<one>", "a/2=\xff", "a/1=three")
	all, err := read(t, b, "name=s")
	if err != nil || len(all) != 3 || all[0].Payload != "<one>" || all[0].ClientID != "pub" || all[1].Payload != "/w==" || all[1].Encoding != "base64" {
		t.Fatalf("got %+v, %v", all, err)
	}
	for args, want := range map[string][]int{
		"topic=+/1": {0, 2}, "--limit=2": {0, 1}, "from=-1h to=-30min": nil, "from=latest": nil, "to=earliest": nil,
		fmt.Sprint("from=", all[1].TS): {1, 2}, fmt.Sprint("to=", all[1].TS): {0},
	} {
		got, err := read(t, b, "name=s "+args)
		if err != nil || !slices.EqualFunc(got, want, func(l line, i int) bool { return l.ID == all[i].ID }) {
			t.Errorf("%s: got %+v, %v", args, got, err)
		}
	}
	for args, want := range map[string]error{"name=t": admin.ErrNotFound, "name=s --mountpoint=other": admin.ErrNotFound,
		"name=s from=yesterday": admin.ErrUsage, "name=s from=-1h to=-2h": admin.ErrUsage, "name=s topic=#/a": admin.ErrUsage} {
		if _, err := read(t, b, args); !errors.Is(err, want) {
			t.Errorf("%s: %v", args, err)
		}
	}
	if out := b.Admin("stream show"); !strings.Contains(out, "a/#") || !strings.Contains(out, "7d") {
		t.Error(out)
	}
	if out := b.Admin("stream purge name=s"); !strings.Contains(out, "3") || metricValue(b, "stream_messages") != 0 {
		t.Error(out)
	}
}

func TestRemovedStreamKeepsItsMessages(t *testing.T) {
	disk := vfs.NewMem()
	open := func(set ...string) *brokertest.Broker {
		st, err := pebblestore.Open("db", pebblestore.Options{FS: disk})
		if err != nil {
			t.Fatal(err)
		}
		return brokertest.Start(t, brokertest.Options{Store: st, Set: set, ACL: "topic #\ntopic $stream/#", Plugins: []broker.Plugin{Plugin()}})
	}
	b, persistent := open("stream.s.topic=a"), packet.Connect{Version: mqtt.V311, ClientID: "c"}
	c, _ := b.Connect(persistent)
	subscribe(c, "$stream/s")
	c.Close()
	publish(t, connect(b, "pub"), "a=1")
	b.Stop()

	b = open()
	unused := func() bool {
		return slices.ContainsFunc(b.Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == AlarmUnused })
	}
	brokertest.Eventually(t, unused)
	c, _ = b.Connect(persistent)
	for _, filters := range [][]packet.TopicFilter{{{Filter: "$stream/s"}}, {{Filter: "x"}, {Filter: "$stream/s"}}} { // many libraries subscribe again
		c.Send(&packet.Subscribe{PacketID: 1, Topics: filters})
		if ack := brokertest.Next[*packet.Suback](c); !ack.Codes[len(filters)-1].IsError() {
			t.Errorf("got %+v", ack)
		}
	}
	if lines, err := read(t, b, "name=s"); len(lines) != 1 || !strings.Contains(b.Admin("stream show"), "unused") {
		t.Errorf("got %+v, %v", lines, err)
	}
	b.Set("stream.s.topic=a")
	expect(t, c, "a=1")
	brokertest.Eventually(t, func() bool { return !unused() })
}

// toStream rewrites all filters to the stream s.
type toStream struct{}

func (toStream) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if q.Topics[0].Filter != "history" {
		return hook.Accept, nil
	}
	topics := slices.Clone(q.Topics)
	topics[0].Filter, topics[0].Subscription.Filter = "$stream/s", "$stream/s"
	return hook.Accept, &hook.SubscribeResult{Topics: topics}
}

// TestRewrittenFilter: the subscription has its position at SUBACK, and the properties of SUBSCRIBE apply.
func TestRewrittenFilter(t *testing.T) {
	b := start(t, brokertest.Options{Set: []string{"plugins.history=on", "plugins.history.priority=1"}, Plugins: []broker.Plugin{brokertest.Hooks("history", toStream{})}})
	publish(t, connect(b, "pub"), "a=1")
	c := connect(b, "c")
	subscribe(c, "history", mqtt.UserProperty{Key: offsetProperty, Value: "earliest"})
	expect(t, c, "a=1")
}

// TestRewriteRuleSuspends: a rule for the stream's topics costs a persistent reader neither its subscription nor its position.
func TestRewriteRuleSuspends(t *testing.T) {
	b := start(t, brokertest.Options{Plugins: []broker.Plugin{rewrite.Plugin()}})
	persistent := packet.Connect{Version: mqtt.V311, ClientID: "c"}
	c, _ := b.Connect(persistent)
	subscribe(c, "$stream/s")
	c.Close()
	publish(t, connect(b, "pub"), "a=1")
	b.Set("plugins.rewrite=on", "rewrite.r.source_topic=a/#", "rewrite.r.dest_topic=b", "rewrite.r.action=subscribe")
	c, _ = b.Connect(persistent)
	brokertest.Eventually(t, func() bool { return strings.Contains(b.Admin("explain last client-id=c"), "suspended") })
	if ack := subscribe(c, "$stream/s"); !ack.Codes[0].IsError() {
		t.Errorf("got %+v", ack)
	}
	b.Set("plugins.rewrite=off")
	expect(t, c, "a=1")
}

func TestCheckConfig(t *testing.T) {
	for name, topics := range map[string][]string{"a@b": {"a"}, "none": nil, "shared": {"$share/g/a"}, "own": {"$stream/own"}, "bad": {"a/#/b"}} {
		n := 0
		if (&Config{Streams: map[string]Settings{name: {Topics: topics}}}).CheckConfig(func(_, _, _ string) { n++ }); n != 1 {
			t.Errorf("%s: %d errors", name, n)
		}
	}
}

func TestPosition_IsStoredAndPruned(t *testing.T) {
	p := newPosition(5, time.Unix(0, 7))
	for id := range uint64(manyPartitions + 1) {
		p.advance(id, 10+id)
	}
	q, ok := decodePosition(p.encode())
	if !ok || q.after(3) != 13 || q.after(999) != 5 || q.misses(999, 7) || !q.misses(999, 8) {
		t.Fatalf("got %+v", q)
	}
	if q.prune(20); len(q.Last) != manyPartitions-9 || q.after(3) < 13 {
		t.Errorf("got %+v", q)
	}
	if _, ok := decodePosition(p.encode()[:20]); ok {
		t.Error("a truncated position is accepted")
	}
}

func TestReadersWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: pressure.NewFixed(0, 16<<20), Set: brokertest.Passwords(t, "stalled:pw")})
		pool := b.Node.MemoryPool("feed_messages", 8)
		var messages []string
		for i := range 100 {
			messages = append(messages, fmt.Sprintf("a/%d=%0*d", i, 1+i%3*50_000, i))
		}
		publish(t, connect(b, "pub"), messages...)
		stalled, _ := b.Connect(packet.Connect{ClientID: "stalled", CleanStart: true, HasUsername: true, Username: "stalled", HasPassword: true, Password: []byte("pw")})
		go func() { // it acknowledges nothing
			for err := error(nil); err == nil; {
				_, err = stalled.Receive()
			}
		}()
		stalled.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "$stream/s@1", QoS: 1}, {Filter: "$stream/s@2", QoS: 1}}})
		time.Sleep(time.Second)
		if used := pool.Used(); used < pool.Capacity()/2 || used > pool.Capacity()*92/100 {
			t.Errorf("%d of %d bytes are used", used, pool.Capacity())
		}
		other := connect(b, "other")
		subscribe(other, "$stream/s@earliest")
		expect(t, other, messages...)
		stalled.Close()
		if time.Sleep(time.Second); pool.Used() != 0 {
			t.Errorf("still charged: %v", pool.Charges())
		}
	})
}

func TestRequestsAreChargedOnBothNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"listener.tcp.default.mountpoint=acme", "stream.s.mountpoint=acme"}})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		c, filter, all := connect(b, "c"), strings.Repeat("<", maxTenantFilter), b.Ledger.TenantMemory()
		if codes := c.Subscribe(1, "$stream/s/"+filter, "$stream/s/x"+filter); codes[0].IsError() || codes[1] != mqtt.TopicFilterInvalid {
			t.Errorf("SUBACK has %v", codes)
		}
		if n := b.Node.MemoryPool("feed_readers", 16).Used(); n < 50<<10 {
			t.Errorf("the reader has %d bytes", n)
		}
		synctest.Wait()
		before := all.Used()
		body, _ := json.Marshal(request{Stream: "s", Filters: []string{filter}, Room: pageBytes, Reader: ledger.Mountpoint("acme")})
		ctx, sent := context.WithCancel(t.Context())
		_, _, err := b.Control().Serve(ctx, "other", service, body)
		if synctest.Wait(); err != nil || all.Used()-before != b.Node.CallBytes(len(body))+2*pageBytes {
			t.Errorf("an unsent answer has %d bytes: %v", all.Used()-before, err)
		}
		sent()
		if synctest.Wait(); all.Used() != before {
			t.Errorf("%d bytes stay charged", all.Used()-before)
		}
	})
}

func TestPrefixedTopicsMatchTheFilter(t *testing.T) {
	b := start(t, brokertest.Options{ACL: "topic a/#\ntopic read $stream/s\n"})
	publish(t, connect(b, "pub"), "a/"+strings.Repeat("x", 65530)+"=too long with the prefix", "a/x=1", "a/y=2")
	c := connect(b, "c")
	if code := c.Subscribe(1, "$stream/s/$topic/b/#")[0]; code != mqtt.NotAuthorized {
		t.Errorf("a forbidden filter: %v", code)
	}
	subscribe(c, "$stream/s@earliest/$topic/#")
	expect(t, c, "$stream/s@earliest/$topic/a/x=1", "$stream/s@earliest/$topic/a/y=2")
	subscribe(c, "$stream/s@-1h/$topic/a/y")
	expect(t, c, "$stream/s@-1h/$topic/a/y=2")
}

// TestServesWhileTheNodeLeaves: another tenant can prolong a leave, and readers must not wait for that.
func TestServesWhileTheNodeLeaves(t *testing.T) {
	node := start(t, brokertest.Options{}).Control()
	if err := node.Pause(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, served, _ := node.Serve(t.Context(), "other", service, nil); !served {
		t.Error("the service has stopped")
	}
}
