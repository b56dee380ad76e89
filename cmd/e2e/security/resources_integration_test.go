//go:build integration && linux

package security

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka/kafkatest"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const (
	memoryLimit  = 256 << 20
	largePayload = 200_000
)

// resource is something that the tenant acme tries to use up, with one user or with its API key.
type resource struct {
	name   string
	set    []string
	script string // in Lua; "" = none
	// start starts the servers that the broker needs, and returns further settings. It may be nil.
	start func(t *testing.T) (set []string)
	// exhaust asks for more than there is, and reports whether it has met a limit.
	exhaust func(acme *tenant) bool
	// use is what a client of another tenant must be able to do meanwhile, in addition to tenant.work. It may be nil.
	use      func(beta *tenant) error
	restart  bool // the data is stored, so the other tenant is tried after a restart too
	newIDs   bool // the other tenant uses no client identifier twice
	outside  bool // a flood that is repeated by a user of the default mountpoint
	noTenant bool // this is that repetition
	// patience limits one round of the other tenant's requests; 0 = only their own timeouts, for a machine that may be busy.
	patience time.Duration
}

var resources = []resource{
	{name: "connections", exhaust: func(x *tenant) bool {
		return refused(400, func(int) error { _, err := x.connect(packet.Connect{}); return err })
	}, set: []string{"listener.tcp.acme.max_connections=300"}},
	{name: "sessions", restart: true, exhaust: func(x *tenant) bool {
		return refused(5000, func(int) error {
			c, err := x.connect(packet.Connect{SessionExpiry: 3600})
			if err == nil {
				err = c.Close()
			}
			return err
		})
	}, set: []string{"max_session_memory=400kB"}},
	{name: "global_max_clients", exhaust: func(x *tenant) bool {
		return refused(200, func(int) error { _, err := x.connect(packet.Connect{}); return err })
	}, use: func(x *tenant) error {
		c, err := x.connect(packet.Connect{})
		if err == nil {
			err = c.Close()
		}
		return err
	}, set: []string{"global_max_clients=100"}},
	{name: "global_max_connections", exhaust: func(x *tenant) bool {
		var closed atomic.Int32
		for i := range int32(600) { // they never log in
			nc, err := net.Dial("tcp", x.broker.Ready["tcp.acme"])
			x.check(err)
			x.t.Cleanup(func() { _ = nc.Close() })
			go func() {
				_, _ = io.Copy(io.Discard, nc)
				closed.Add(1)
			}()
			if !timetest.Until(time.Minute, func() bool { return i-closed.Load() < 250 }) {
				return false
			}
		}
		return true
	}, set: []string{"global_max_connections=500", "mqtt_connect_timeout=300000"}},
	{name: "wildcard patterns", exhaust: func(x *tenant) bool {
		c, levels := x.client(), strings.NewReplacer("0", "a/", "1", "+/")
		return refused(1000, func(i int) error { return c.subscribe(levels.Replace(fmt.Sprintf("%0100b+", i))) })
	}, use: func(x *tenant) error { return x.echo(strings.Repeat("+/", 20)+"t", strings.Repeat("a/", 20)+"t") }},
	{name: "subscriptions", exhaust: (*tenant).fillSubscriptions},
	{name: "copies of the largest session", set: []string{"session_owner=any"}, exhaust: func(x *tenant) bool {
		x.resumes = true
		session, filters := packet.Connect{ClientID: "large", SessionExpiry: 60}, make([]string, 1000)
		c, err := x.connect(session)
		x.check(err)
		limited := refused(1000, func(i int) error {
			for j := range filters {
				filters[j] = fmt.Sprintf("%x", i*len(filters)+j)
			}
			return c.subscribe(filters...)
		})
		users, end := []*tenant{x, x.anotherUser()}, time.Now().Add(5*time.Second)
		var all sync.WaitGroup
		for i := range 200 {
			all.Go(func() {
				for time.Now().Before(end) {
					if i < 4 {
						_ = x.do("session/show", "--topic", "", "--limit", "1")
					} else if c, err := users[i%2].connect(session); err == nil {
						_ = c.Close()
					}
				}
			})
		}
		all.Wait()
		return limited
	}},
	{name: "max_memory", exhaust: func(x *tenant) bool {
		x.broker.Admin(x.t, "tenant", "set", "mountpoint=acme", "max_memory=2MB")
		c := x.client()
		return refused(1000, func(i int) error { return c.subscribe(fmt.Sprintf("%02000d", i)) }) && x.do("session/show") == nil
	}},
	{name: "long keys in the store", exhaust: func(x *tenant) bool {
		c, longest := x.client(), strings.Repeat("x", 2048)
		x.check(errors.Join(c.publish(longest, nil, true), c.publish(longest+"x", nil, false), c.subscribe(longest)))
		_, will := x.connect(packet.Connect{Will: &packet.Will{Topic: longest + "x"}})
		_, id := x.connect(packet.Connect{ClientID: longest[:257]})
		return c.subscribe(longest+"x") != nil && c.publish(longest+"x", nil, true) != nil && will != nil && id != nil
	}, set: []string{"max_client_id_size=65535"}},
	{name: "long topics behind an alias", set: append(manySpools(2), "topic_alias_max_client=1"), exhaust: func(x *tenant) bool {
		c, short := x.client(), &packet.Publish{HasTopicAlias: true, TopicAlias: 1}
		x.check(c.Send(&packet.Publish{Topic: "t/" + strings.Repeat("x", 60_000), HasTopicAlias: true, TopicAlias: 1}))
		x.check(c.Send(slices.Repeat([]packet.Packet{short}, 2000)...))
		return c.publish("t", nil, false) == nil
	}},
	{name: "copies in many spools", set: manySpools(16), exhaust: func(x *tenant) bool {
		c := x.client()
		for range 80 {
			x.check(c.publish("t", noise[:largePayload], false))
		}
		return c.publish("t", make([]byte, 2*largePayload), false) != nil
	}},
	{name: "long queues", exhaust: func(x *tenant) bool {
		var burst []packet.Packet
		for i := range 5 {
			x.check(x.client().subscribe(fmt.Sprint("t/", i)))
			burst = append(burst, &packet.Publish{Topic: fmt.Sprint("t/", i), Payload: noise[:2000], QoS: 1, PacketID: uint16(1 + i)})
		}
		c := x.client()
		go c.discard()
		for range 300 {
			x.check(c.Send(slices.Repeat(burst, 100)...))
		}
		return x.fills("queues.long") && x.dropped()
	}},
	{name: "queues of large messages", exhaust: func(x *tenant) bool {
		for i := range 10 {
			x.check(x.client().subscribe(fmt.Sprint("t/", i)))
		}
		c := x.client()
		return refused(1500, func(i int) error { return c.publish(fmt.Sprint("t/", i%10), noise[:largePayload], false) }) || x.dropped()
	}},
	{name: "dropping a queue of large messages", exhaust: func(x *tenant) bool {
		c, err := x.connect(packet.Connect{ClientID: "away", SessionExpiry: 3600})
		x.check(err)
		x.check(errors.Join(c.subscribe("t"), c.Close()))
		c = x.client()
		for range memoryLimit / largePayload * 5 / 4 {
			x.check(c.publish("t", noise[:largePayload], false))
		}
		answer, err := x.request("queue/drop", "client-id", "away", "--yes", "true")
		x.check(err)
		return regexp.MustCompile(`\d{4} messages dropped`).MatchString(answer)
	}},
	{name: "persistent subscribers that do not read", exhaust: func(x *tenant) bool {
		x.stall(40, packet.Connect{SessionExpiry: 3600}, 30_000, mqtt.AtLeastOnce)
		return x.counted("queue_message_drop") == 0 // they wait on disk
	}},
	{name: "retained", restart: true, exhaust: func(x *tenant) bool {
		c := x.client()
		return refused(1000, func(i int) error { return c.publish(fmt.Sprint("t/", i), noise[:largePayload], true) })
	}, set: []string{"max_retained_memory=25%"}},
	{name: "retained messages with a long user name", restart: true, exhaust: func(x *tenant) bool {
		long := *x
		long.user = strings.Repeat("n", 512)
		x.check(x.do("user/import", "source", password(x.t, long.user, "pw", 101)))
		x.check(x.do("user/import", "source", password(x.t, long.user+"n", "pw", 101)))
		_, tooLong := x.connect(packet.Connect{HasUsername: true, Username: long.user + "n", Password: []byte("pw")})
		c := long.client()
		return tooLong != nil && refused(3500, func(i int) error { return c.publish(fmt.Sprint("t/", i), noise[:1], true) })
	}, set: []string{"max_retained_memory=2MB"}},
	{name: "delayed messages", restart: true, exhaust: func(x *tenant) bool {
		for range 4 { // more users give a tenant no more
			if x = x.anotherUser(); !x.fill("$delayed/3600/t") {
				return false
			}
		}
		return true
	}, use: func(x *tenant) error {
		return cmp.Or(x.once(func(c peer) error { return c.publish("$delayed/3600/t", noise[:20_000], false) }),
			x.expect(`"user":"`+x.user, "delayed/show"), x.expect(`"cancelled":1}`, "delayed/delete", "topic", "#"))
	}, set: []string{"delayed.max_bytes=2MB"}},
	{name: "stream readers", exhaust: func(x *tenant) bool {
		c := x.client()
		for range 6 {
			x.check(c.publish("stream/t", noise, false))
		}
		var filters []string
		for i := range 900 {
			filters = append(filters, fmt.Sprint("$stream/acme@", i))
		}
		err := c.subscribe(filters...)
		go c.discard()
		return err != nil && x.fills("feed_messages")
	}, use: func(x *tenant) error { return x.echo("$stream/beta", "stream/t") }},
	{name: "stream history", exhaust: func(x *tenant) bool {
		x.check(x.anotherUser().client().publish("stream/kept", nil, false))
		c := x.client()
		for range 100 {
			x.check(c.publish("stream/t", noise[:50_000], false))
		}
		return x.expect("stream/kept", "stream/read", "name", "acme", "--limit", "1") == nil
	}, use: func(x *tenant) error { return x.echo("$stream/beta", "stream/t") }, set: []string{"stream.acme.max_bytes=1MB"}},
	{name: "work queue", exhaust: func(x *tenant) bool {
		limited, worker := x.fill("jobs/t"), x.client()
		x.check(x.anotherUser().client().publish("jobs/t", noise[:largePayload], false))
		x.check(worker.subscribe("$queue/acme"))
		go worker.discard()
		return limited && x.fills("workqueue_leases")
	}, use: func(x *tenant) error { return x.echo("$queue/beta", "jobs/t") }, set: []string{"queue.acme.max_bytes=64MB", "queue.acme.prefetch=1000"}},
	{name: "work queue that drops", exhaust: func(x *tenant) bool {
		x.check(x.anotherUser().client().publish("jobs/kept", nil, false))
		c := x.client()
		for range 100 {
			x.check(c.publish("jobs/t", noise[:50_000], false))
		}
		return strings.Contains(strings.Join(x.broker.Admin(x.t, "spool", "list", "name=queue.acme"), ""), "jobs/kept")
	}, use: func(x *tenant) error { return x.echo("$queue/beta", "jobs/t") }, set: []string{"queue.acme.max_bytes=1MB", "queue.acme.when_full=drop_oldest"}},
	{name: "sink", exhaust: func(x *tenant) bool { return x.fill("t") }, set: append(deadSink("t"), "sink.s.max_bytes=2MB")},
	{name: "bridge", restart: true, exhaust: func(x *tenant) bool { return x.fill("t") },
		set: []string{"plugins.bridge=on", "bridge.tcp.b=127.0.0.1:1", "bridge.tcp.b.mountpoint=acme", "bridge.tcp.b.topic.1=t out 1", "bridge.tcp.b.max_bytes=2MB"}},
	{name: "Sparkplug births", exhaust: func(x *tenant) bool {
		c := x.client()
		for i, birth := range append([][]byte{compressedBirth(200_000)}, slices.Repeat([][]byte{compressedBirth(5000)}, 60)...) {
			x.check(c.publish(fmt.Sprint("spBv1.0/g/NBIRTH/", i), birth, false))
			x.check(c.publish(fmt.Sprint("spBv1.0/g/NDATA/", i), protobuf(2, "\x10\x01"), false))
		}
		return x.fills("sparkplug_births")
	}, set: []string{"sparkplug.enabled=on", "sink.s.topic=spBv1.0/+/NDATA/+", "sink.s.mountpoint=acme", "sink.s.url=http://127.0.0.1:1/"}},
	{name: "client events", exhaust: func(x *tenant) bool {
		var groups, filters []string
		for i := range 50 { // events take longer to publish than to cause
			groups = append(groups, fmt.Sprintf("$share/%d/$SYS/brokers/+/clients/busy/+", i))
		}
		for i := range 1000 {
			filters = append(filters, fmt.Sprintf("%0200d", i))
		}
		watcher := x.client()
		x.check(watcher.subscribe(groups...))
		go watcher.discard()
		c, err := x.connect(packet.Connect{ClientID: "busy"})
		x.check(err)
		return timetest.Until(time.Minute, func() bool {
			for range 50 {
				x.check(c.subscribe(filters...))
			}
			return x.counted("events_dropped") > 0
		})
	}, use: func(x *tenant) error {
		c, err := x.connect(packet.Connect{ClientID: "watcher"})
		if err != nil {
			return err
		}
		defer c.Close()
		err = c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "$SYS/brokers/+/clients/watcher/subscribed"}}})
		for i := 0; i < 2 && err == nil; i++ { // SUBACK and the event
			_, err = c.Receive()
		}
		return err
	}, set: []string{"plugins.events=on", "events.publish=connected,disconnected,subscribed"}},
	{name: "script timers", script: `hooks = {on_publish = function(m)
		local delay = ({soon = 0.01, late = 3600})[m.topic]
		if delay then timer.after(delay, function() lunemq.publish({topic = "fired", payload = m.payload, qos = 1}) end) end
	end}`, exhaust: func(x *tenant) bool {
		c := x.client()
		for i := range 1200 {
			x.check(c.publish("late", noise[:largePayload>>(i/100)], false))
		}
		return x.fills("script_timers") && x.counted("script_timers_lost") == 0
	}, use: func(x *tenant) error { return x.echo("fired", "soon") }, set: []string{"script.max_timers=1000"}},
	{name: "script tables", script: `kv.ensure_table({name = "seen"})
		hooks = {auth_on_publish = function(m) kv.insert("seen", {[m.mountpoint .. m.topic] = m.payload}) end}`, exhaust: func(x *tenant) bool {
		c := x.client()
		return refused(5000, func(i int) error { return c.publish(fmt.Sprint(i), noise[:500], false) }) && x.fills("script_kv")
	}, set: []string{"script.kv_max_memory=1MB"}},
	{name: "rules in auth_cache", script: `hooks = {auth_on_register = function(m)
		local rules = {}
		for i = 1, m.client_id:sub(1, 4) == "many" and 2000 or 1 do rules[i] = {pattern = i == 1 and "#" or "site/" .. i .. "/#"} end
		auth_cache.insert(m.mountpoint, m.client_id, m.username, rules, rules)
		return true
	end}`, exhaust: func(x *tenant) bool {
		return refused(500, func(i int) error { _, err := x.connect(packet.Connect{ClientID: fmt.Sprint("many", i)}); return err }) && x.fills("script_auth_cache")
	}, set: []string{"plugins.lua.priority=1", "listener.tcp.acme.auth_plugins=lua", "listener.tcp.beta.auth_plugins=lua"}},
	{name: "WebAssembly memory", start: growingModule, exhaust: func(x *tenant) bool {
		c := x.client()
		return refused(1000, func(int) error { return c.publish("grow", nil, false) }) && x.rises("hook_errors")
	}},
	{name: "automatic bans", newIDs: true, exhaust: func(x *tenant) bool {
		errNotBanned := errors.New("not banned")
		return refused(50_000, func(i int) error {
			for range 5 {
				c, err := x.connect(packet.Connect{ClientID: fmt.Sprintf("%0250d", i)})
				if c.Conn != nil {
					_ = c.Close()
				}
				if err != nil {
					return nil
				}
			}
			return errNotBanned
		}) && x.fills("bans_automatic")
	}, set: []string{"ban.flapping.max_connects=1", "max_client_id_size=256"}},
	{name: "token grants", exhaust: func(x *tenant) bool {
		var filters []string
		for i := range 240 {
			filters = append(filters, fmt.Sprint(i, "/${username}"))
		}
		token := signedToken(map[string]any{"sub": strings.Repeat("u", 480), "aud": "mqtt", "exp": time.Now().Unix() + 600, "acl": map[string]any{"sub": filters}})
		login := func(int) error { _, err := x.connect(packet.Connect{Password: token}); return err }
		return login(0) == nil && refused(900, login)
	}, set: []string{"plugins.jwt=on", "jwt.p.secret=" + tokenSecret, "jwt.p.audience=mqtt", "jwt.p.mountpoint=acme"}},
	{name: "topic samples", exhaust: func(x *tenant) bool {
		c := x.client()
		x.check(x.do("topic/tree"))
		for i := range 4500 { // fewer than a sampler tracks if it has the memory
			x.check(c.Send(&packet.Publish{Topic: fmt.Sprintf("%01000d", i), Payload: noise[:1000]}))
		}
		x.check(c.publish("t", nil, false))
		return x.expect("Some active topics", "topic/tree") == nil
	}, use: func(x *tenant) error { return x.lacks("not measured", "topic/tree") }},
	{name: "users", restart: true, exhaust: func(x *tenant) bool {
		return x.fillRecords(func(name string) error {
			return x.do("user/import", "source", `{"clients":[{"username":"`+name+`","textdescription":"`+name[:8000]+`"}]}`)
		}) &&
			x.do("user/delete", "username", x.user) == nil
	}, use: addRole},
	{name: "roles", restart: true, exhaust: func(x *tenant) bool {
		var rules strings.Builder
		for i := range 500 {
			fmt.Fprintf(&rules, "topic %d/+/x\n", i)
		}
		return refused(1, func(int) error { return x.do("user/import", "source", strings.Repeat("topic a\n", 100_000)) }) &&
			refused(300, func(i int) error { return x.do("user/import", "source", fmt.Sprint("user u", i, "\n", &rules)) }) && x.fills("users")
	}, use: addRole},
	{name: "amplified imports", exhaust: func(x *tenant) bool {
		roles := `{"rolename":"emqx-rule-0"}`
		for i := 1; i < 64; i++ {
			roles += fmt.Sprintf(`,{"rolename":"emqx-rule-%d"}`, i)
		}
		for i := range 12 {
			x.check(x.do("user/import", "source", fmt.Sprintf(`{"roles":[%s],"groups":[{"roles":[%[1]s],"groupname":"%d","textname":"%0200000d"}]}`, roles, i, i)))
		}
		x.check(x.do("user/import?--replace", "source", "{allow, all}."))
		return x.lacks("emqx-rule-63", "role/show") == nil
	}, use: addRole},
	{name: "amplified answers", exhaust: func(x *tenant) bool {
		rules := `{}`
		for i := range 1000 {
			rules += fmt.Sprintf(`,{"acltype":"subscribePattern","topic":"+/%d"}`, i)
		}
		long := strings.Repeat("\u00ad", 8000)
		warnings, err := x.request("user/import", "source", fmt.Sprintf(`{"roles":[{"rolename":"%s","textname":"a","textdescription":"%0200000d","acls":[%s]}]}`, long, 0, rules))
		x.check(err)
		refusal, _ := x.request("user/import", "source", "a", "type", long)
		return len(warnings) < 1<<20 && len(refusal) < 16<<10 && x.do("role/show") != nil
	}, use: addRole},
	{name: "costly hashes and filters", exhaust: func(x *tenant) bool {
		hash := "$argon2id$v=19$m=65536,t=1,p=1$c2FsdHNhbHQ$" + strings.Repeat("A", 43)
		return strings.Contains(fmt.Sprint(x.do("user/import", "source", "h:"+hash+"\n")), "KiB to check") &&
			strings.Contains(fmt.Sprint(x.do("user/add", "username", "h", "hash", strings.Replace(hash, "65536,t=1,p=1", "128,t=9,p=16", 1))), "lanes") &&
			strings.Contains(fmt.Sprint(x.do("session/show", "--payload", "~"+strings.Repeat(".*", 2000))), "may send") &&
			strings.Contains(fmt.Sprint(x.do("retain/show", "--payload", "~a{999}b{999}")), "too large")
	}},
	{name: "dynamic security", exhaust: func(x *tenant) bool {
		const topic = "$CONTROL/dynamic-security/v1"
		x.check(x.do("user/import", "source", "user "+x.user+"\ntopic "+topic+"/#\n"))
		c := x.client()
		for i := range 60 {
			x.check(c.publish(topic, fmt.Appendf(nil, `{"commands":[{"command":"createGroup","groupname":"%d","textname":"%0200000d"}]}`, i, i), false))
		}
		x.check(c.publish(topic, []byte(`{"commands":[`+strings.Repeat(`{"command":"listGroups","verbose":true},`, 100)+`{}]}`), false))
		return x.fills("users")
	}, use: addRole, set: []string{"users.dynamic_security=on"}},
	{name: "bans", restart: true, exhaust: func(x *tenant) bool {
		return x.fillRecords(func(name string) error { return x.do("ban/add", "username", name) })
	}, use: func(x *tenant) error {
		return cmp.Or(x.do("ban/add", "username", "u"), x.do("ban/delete", "username", "u"))
	}},
	{name: "audit entries", exhaust: func(x *tenant) bool {
		for range 1100 {
			_ = x.do("user/delete", "username", "nobody")
		}
		return strings.Contains(strings.Join(x.broker.Admin(x.t, "audit", "show", "--limit=0"), ""), "tenant add mountpoint=beta")
	}},
	{name: "request bodies", exhaust: func(x *tenant) bool {
		for range 300 {
			nc, err := net.Dial("tcp", x.broker.Ready["http.default"])
			x.check(err)
			x.t.Cleanup(func() { _ = nc.Close() })
			fmt.Fprintf(nc, "POST /api/v1/user/import HTTP/1.1\r\nHost: h\r\nX-Api-Key: %s\r\nContent-Length: %d\r\n\r\n%s", x.key, len(noise)+1, noise)
		}
		return x.fills("admin_requests")
	}},
	{name: "answers", exhaust: func(x *tenant) bool {
		c := x.client()
		for i := range 150 {
			x.check(c.publish(fmt.Sprint("t/", i), make([]byte, largePayload), true))
		}
		var requests sync.WaitGroup
		var refusals atomic.Int32
		for _, path := range slices.Repeat([]string{"retain/show", "retain/show?--limit=30", "query?SELECT+payload+FROM+retain_srv"}, 5) {
			requests.Go(func() {
				if err := x.do(path); err != nil && strings.Contains(err.Error(), "not enough memory") {
					refusals.Add(1)
				}
			})
		}
		requests.Wait()
		return refusals.Load() == 15 && x.do("retain/show?--limit=1") == nil
	}},
}

// diskResources have no limit but the disk.
var diskResources = []resource{
	{name: "offline queues", exhaust: func(x *tenant) bool { return x.fillDisk(func(c peer) { _ = c.Close() }) }},
	{name: "connected queues", exhaust: func(x *tenant) bool { return x.fillDisk(func(peer) {}) }},
	queueOnFullDisk(),
	{name: "spools", restart: true, exhaust: func(x *tenant) bool {
		return x.flood("sink/", false) && x.flood("stream/", false) && x.flood("jobs/", false) && x.flood("$delayed/3600/", false) && x.flood("r/", true)
	}, use: func(x *tenant) error {
		return cmp.Or(x.echo("$queue/beta", "jobs/t"), x.once(func(c peer) error { return c.publish("$delayed/3600/t", nil, false) }))
	}, set: append(deadSink("sink/+"), "sink.s.max_bytes=9GB")},
	{name: "delayed messages that grow when they are due", exhaust: func(x *tenant) bool {
		c := x.client()
		x.check(c.publish("spBv1.0/g/NBIRTH/n", protobuf(2, string(protobuf(1, string(noise[:900_000])))+"\x10\x01"), false))
		for round := range 5 { // on a slow disk, many messages find no memory for the metric's name, and stay small
			for i := range 2000 {
				if c.publish(fmt.Sprintf("$delayed/%d/spBv1.0/g/NDATA/n", 5+i%40), protobuf(2, "\x10\x01"), false) != nil {
					return true
				}
				time.Sleep(time.Millisecond)
			}
			if !timetest.Until(50*time.Second, func() bool { return x.counted("delayed_published") == 2000*(round+1) }) {
				return true
			}
		}
		return false
	}, set: append(deadSink("spBv1.0/+/NDATA/+"), "sparkplug.enabled=on", "sink.s.max_bytes=9GB")},
	{name: "clean members of a share group", exhaust: func(x *tenant) bool {
		away, err := x.connect(packet.Connect{SessionExpiry: 3600})
		x.check(errors.Join(err, away.subscribe("$share/g/t/+"), away.Close()))
		for range 4 {
			c := x.client()
			x.check(c.subscribe("$share/g/t/+"))
			go c.discard()
		}
		return x.flood("stream/", false) && (x.flood("t/", false) || x.dropped())
	}, set: []string{"stream.acme.max_bytes=9GB"}},
	{name: "spools and queues", exhaust: func(x *tenant) bool {
		return x.flood("stream/", false) && x.flood("jobs/", false) && x.fillDisk(func(c peer) { _ = c.Close() })
	}, set: []string{"stream.acme.max_bytes=9GB"}},
	{name: "retained messages that shrink", exhaust: func(x *tenant) bool {
		c, written := x.client(), 0
		retain := func(i, size int) error { return c.publish(fmt.Sprintf("r/%06d", i), noise[:size], true) }
		x.check(c.publish("z", noise[:largePayload], true))
		for first := 0; written*largePayload < diskRoom/2; first = written {
			for retain(written, largePayload) == nil {
				written++
			}
			if written == first {
				return false
			}
			for range 24 << 20 / largePayload { // moves the others to the last level of the store
				x.check(c.publish("z", noise[:largePayload], true))
			}
			for i := first; i < written; i++ {
				x.check(retain(i, 1))
			}
		}
		if used := diskUsed(x.broker.Dir); used > diskRoom/3 {
			x.t.Errorf("%d small messages take %d MB", written, used>>20)
		}
		return true
	}},
}

// queueOnFullDisk is a row in which the other tenant needs more room for a queue than is left. It gets all that was acknowledged.
func queueOnFullDisk() resource {
	var filled atomic.Bool
	return resource{name: "a queue of the other tenant on a full disk", exhaust: func(x *tenant) bool {
		defer filled.Store(true)
		return x.fillDisk(func(c peer) { _ = c.Close() })
	}, use: func(x *tenant) error {
		if !filled.Swap(false) {
			return nil
		}
		session := packet.Connect{ClientID: "away", SessionExpiry: 3600}
		c, err := x.connect(session)
		x.check(cmp.Or(err, c.subscribe("away"), c.Close()))
		publisher, accepted := x.client(), 0
		for accepted < diskRoom/largePayload && publisher.publish("away", noise[:largePayload], false) == nil {
			accepted++
		}
		if err := x.expect(fmt.Sprintf(`"queue_size":%d}`, accepted), "session/show?--queue_size"); err != nil {
			return err
		}
		_, err = x.connect(packet.Connect{ClientID: "away"})
		return err
	}}
}

// manyKafkaSources is a row in which each source gets records that take 32 MB when they are decoded.
func manyKafkaSources() resource {
	const sources, records = 16, 3
	var server *kafkatest.Cluster
	return resource{name: "many Kafka sources at once", start: func(t *testing.T) (set []string) {
		server = kafkatest.Start(t, 1, "records")
		for i := range sources {
			for _, s := range []string{"url=" + server.URL("records"), "topic=in", "mountpoint=acme"} {
				set = append(set, fmt.Sprintf("source.k%d.%s", i, s))
			}
		}
		return set
	}, exhaust: func(x *tenant) bool {
		for range records {
			server.Produce("records", "k", "v", make([]string, 2*400_000)...)
		}
		return timetest.Until(2*time.Minute, func() bool { return x.counted("spool_rejected") == sources*records })
	}}
}

// liveSinks returns the settings of n sinks of acme whose server accepts everything.
func liveSinks(t *testing.T, n int, options ...string) (set []string) {
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	t.Cleanup(endpoint.Close)
	for i := range n {
		for _, s := range append(options, "url="+endpoint.URL, "mountpoint=acme") {
			set = append(set, fmt.Sprintf("sink.s%d.%s", i, s))
		}
	}
	return set
}

// deadSink returns the settings of a sink of acme that cannot deliver.
func deadSink(filter string) []string {
	return []string{"sink.s.topic=" + filter, "sink.s.mountpoint=acme", "sink.s.url=http://127.0.0.1:1/"}
}

// refusingBroker returns the address of a broker for one bridge. It leaves the first message unacknowledged, and refuses the others with a long reason.
func refusingBroker(t *testing.T) string {
	first, reason := true, strings.Repeat("r", 65_000)
	return remoteBroker(t, func(c *client.Conn, p *packet.Publish) error {
		if first {
			first = false
			return nil
		}
		return c.Send(&packet.Puback{PacketID: p.PacketID, Code: mqtt.NotAuthorized, ReasonString: reason})
	})
}

// floodingBroker returns the address of a broker that answers a message with n others.
func floodingBroker(t *testing.T, p *packet.Publish, n int) string {
	return remoteBroker(t, func(c *client.Conn, _ *packet.Publish) (err error) {
		for i := 0; i < n && err == nil; i++ {
			err = c.Send(p)
		}
		return err
	})
}

// remoteBroker returns the address of a broker for one connection of a bridge, which passes the messages to handle.
func remoteBroker(t *testing.T, handle func(*client.Conn, *packet.Publish) error) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		nc, err := l.Accept()
		if err != nil {
			return
		}
		defer nc.Close()
		c := client.New(nc, mqtt.V5)
		c.Timeout = time.Minute
		for err == nil {
			var p packet.Packet
			switch p, err = c.Receive(); p := p.(type) {
			case *packet.Connect:
				err = c.Send(&packet.Connack{})
			case *packet.Subscribe:
				err = c.Send(&packet.Suback{PacketID: p.PacketID, Codes: make([]mqtt.ReasonCode, len(p.Topics))})
			case *packet.Publish:
				err = handle(c, p)
			}
		}
	}()
	return l.Addr().String()
}

// manySpools returns the settings of n streams and work queues of acme for the topics t/#.
func manySpools(n int) (set []string) {
	for i := range n {
		name := fmt.Sprint([]string{"stream", "queue"}[i%2], ".s", i)
		set = append(set, name+".topic=t/#", name+".mountpoint=acme")
	}
	return set
}

// floods need thousands of connections or much time.
var floods = []resource{
	{name: "last message of each backlog", exhaust: func(x *tenant) bool {
		const sessions = 400
		for i := range sessions {
			c, err := x.connect(packet.Connect{SessionExpiry: 3600, ReceiveMaximum: 1})
			x.check(err)
			x.check(c.subscribe("all", fmt.Sprint("t/", i)))
		}
		c := x.client()
		for range 40 {
			x.check(c.publish("all", noise[:largePayload], false))
		}
		for i := range sessions {
			x.check(c.publish(fmt.Sprint("t/", i), noise, false))
		}
		return true
	}},
	{name: "wide messages on many processors", start: func(t *testing.T) []string {
		t.Setenv("GOMAXPROCS", "16")
		return nil
	}, exhaust: func(x *tenant) bool {
		levels := strings.NewReplacer("0", "a/", "1", "+/")
		limited := refused(5000, func(int) error {
			c, err := x.connect(packet.Connect{SessionExpiry: 3600})
			if err != nil {
				return err
			}
			defer c.Close()
			var all []packet.Packet
			for i := range 128 {
				p := subscribePacket(levels.Replace(fmt.Sprintf("%07b#", i)))
				p.PacketID, p.SubscriptionID = uint16(1+i), uint32(1+i)
				all = append(all, p)
			}
			x.check(c.Send(all...))
			for range all {
				if ack, err := c.Receive(); err != nil || ack.(*packet.Suback).Codes[0].IsError() {
					return io.EOF
				}
			}
			return nil
		})
		var all sync.WaitGroup
		for range 32 {
			c, err := x.anotherUser().connect(packet.Connect{})
			all.Go(func() {
				for i := 0; i < 3 && err == nil; i++ {
					err = c.Send(&packet.Publish{Topic: "a/a/a/a/a/a/a"})
					_ = c.publish("a/a/a/a/a/a/a", nil, false) // it has too many receivers
				}
			})
		}
		all.Wait()
		return limited
	}},
	{name: "Kafka sink and source", start: func(t *testing.T) []string {
		records := kafkatest.Start(t, 4, "records").URL("records")
		return []string{"sink.s.url=" + records, "source.k.url=" + records}
	}, exhaust: func(x *tenant) bool {
		x.check(x.client().subscribe("in")) // it does not read
		c := x.client()
		for range memoryLimit / largePayload * 5 / 4 {
			x.check(c.publish("out", noise[:largePayload], false))
		}
		return x.dropped()
	}, set: []string{"sink.s.topic=out", "sink.s.mountpoint=acme", "source.k.topic=in", "source.k.mountpoint=acme"}},
	manyKafkaSources(),
	{name: "escaped rows of sinks", start: func(t *testing.T) []string {
		return liveSinks(t, 4, "topic=t", "rows=payload.rows", "field.text=payload.text")
	}, exhaust: func(x *tenant) bool {
		c := x.client()
		for _, rows := range slices.Repeat([]int{190, 30}, 20) {
			payload, _ := json.Marshal(map[string]any{"text": strings.Repeat("\x01", 20_000), "rows": make([]int, rows)})
			x.check(c.publish("t", payload, false))
		}
		return timetest.Until(time.Minute, func() bool { return x.counted("sink_sent") >= 4*20 })
	}},
	{name: "rows of many slow sinks", start: func(t *testing.T) (set []string) {
		endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			time.Sleep(100 * time.Millisecond)
		}))
		t.Cleanup(endpoint.Close)
		for i := range 40 {
			for _, s := range []string{"url=" + endpoint.URL, "topic=t", "mountpoint=acme", "rows=payload.rows", "field.text=payload.text"} {
				set = append(set, fmt.Sprintf("sink.s%d.%s", i, s))
			}
		}
		return set
	}, exhaust: func(x *tenant) bool {
		c := x.client()
		payload, _ := json.Marshal(map[string]any{"text": strings.Repeat("x", 20_000), "rows": make([]int, 150)})
		for range 4 {
			x.check(c.publish("t", payload, false))
		}
		return timetest.Until(2*time.Minute, func() bool { return x.counted("sink_sent") >= 40*4 })
	}},
	{name: "rows for many sinks at once", start: func(t *testing.T) []string {
		return liveSinks(t, 40, "topic=t", "rows=payload")
	}, exhaust: func(x *tenant) bool {
		c, rows := x.client(), []byte("[0"+strings.Repeat(",0", 6000)+"]")
		return refused(4000, func(i int) error { return c.publish(fmt.Sprint("r/", i), noise[:50_000], true) }) &&
			!refused(5, func(int) error { return c.publish("t", rows, false) }) &&
			timetest.Until(time.Minute, func() bool { return x.counted("sink_sent") >= 40*5 })
	}},
	{name: "Sparkplug messages for many decoders", start: func(t *testing.T) []string {
		return liveSinks(t, 8, "topic=spBv1.0/+/NDATA/+", "decode=sparkplug")
	}, exhaust: func(x *tenant) bool {
		c, keys := x.client(), compressed(protobuf(2, string(protobuf(9, strings.Repeat("\x0a\x00", 900_000)))), 18_000)
		return refused(1000, func(i int) error { return c.publish(fmt.Sprint("r/", i), noise[:largePayload], true) }) &&
			!refused(100, func(int) error { return c.publish("spBv1.0/g/NDATA/n", keys, false) }) &&
			timetest.Until(time.Minute, func() bool { return x.counted("spool_rejected") == 8*100 })
	}, set: []string{"sparkplug.enabled=on"}},
	{name: "tiny messages for many spools", set: manySpools(128), exhaust: func(x *tenant) bool {
		c := x.client()
		x.check(c.Send(slices.Repeat([]packet.Packet{&packet.Publish{Topic: "t"}}, 12_000)...))
		return c.publish("t", nil, false) == nil
	}},
	{name: "input of many bridges", start: func(t *testing.T) (set []string) {
		for i := range 48 {
			flood := &packet.Publish{Topic: "t", QoS: 1, PacketID: 1, Payload: make([]byte, []int{50_000, 900_000, 2_000_000}[i%3])}
			remote := floodingBroker(t, flood, 20<<20/len(flood.Payload))
			for _, s := range []string{"=" + remote, ".mountpoint=acme", ".mqtt_version=5", ".topic.1=t in 1", fmt.Sprintf(".topic.2=start/%d out 0", i)} {
				set = append(set, fmt.Sprint("bridge.tcp.b", i, s))
			}
		}
		return set
	}, exhaust: func(x *tenant) bool {
		c := x.client()
		for i := range 48 {
			x.check(c.publish(fmt.Sprint("start/", i), nil, false))
		}
		return timetest.Until(time.Minute, func() bool { return x.counted("bytes_received") > 600<<20 })
	}, set: []string{"plugins.bridge=on"}},
	{name: "pings from the brokers of many bridges", start: func(t *testing.T) (set []string) {
		pings := slices.Repeat(new(packet.Pingresp).Append(nil, mqtt.V5), 200_000)
		for i := range 300 {
			remote := remoteBroker(t, func(c *client.Conn, _ *packet.Publish) error {
				_, _ = c.Write(pings) // Send fails too
				return c.Send(&packet.Publish{Topic: "done"})
			})
			for _, s := range []string{"=" + remote, ".mountpoint=acme", ".mqtt_version=5", ".topic.1=done in 0", fmt.Sprintf(".topic.2=start/%d out 0", i)} {
				set = append(set, fmt.Sprint("bridge.tcp.b", i, s))
			}
		}
		return set
	}, exhaust: func(x *tenant) bool {
		c := x.client()
		x.check(c.subscribe("done"))
		for i := range 300 {
			x.check(c.Send(&packet.Publish{Topic: fmt.Sprint("start/", i)}))
		}
		c.Timeout = 2 * time.Minute
		return !refused(300, func(int) error { _, err := c.Receive(); return err })
	}, set: []string{"plugins.bridge=on"}},
	{name: "bridges to a broker that refuses", start: func(t *testing.T) (set []string) {
		for i := range 4 {
			for _, s := range []string{"=" + refusingBroker(t), ".mountpoint=acme", ".mqtt_version=5", fmt.Sprintf(".topic.1=t/%d out 1", i/2)} {
				set = append(set, fmt.Sprint("bridge.tcp.b", i, s))
			}
		}
		return set
	}, exhaust: func(x *tenant) bool {
		c := x.client()
		return refused(1000, func(i int) error { return c.publish(fmt.Sprint("r/", i), noise[:largePayload], true) }) &&
			!refused(100, func(int) error { return c.publish("t/0", noise[:largePayload], false) }) &&
			!refused(3000, func(int) error { return c.publish("t/1", nil, false) })
	}, set: []string{"plugins.bridge=on"}},
	{name: "socket buffers", exhaust: func(x *tenant) bool {
		for range 1500 {
			x.check(x.client().subscribe("t"))
		}
		c := x.client()
		for range 5 {
			x.check(c.Send(&packet.Publish{Topic: "t", Payload: noise[:largePayload]}))
		}
		return timetest.Until(time.Minute, func() bool { return x.counted("connections_shed") > 0 })
	}},
	{name: "small retained messages for clients that do not read", outside: true, exhaust: func(x *tenant) bool {
		x.client().retainAll(5000, func(i int) (string, []byte) { return fmt.Sprint("t/", i), noise[:1] })
		var subscribers []peer
		for range 3000 {
			subscribers = append(subscribers, x.client())
		}
		for _, c := range subscribers {
			x.check(c.Send(subscribePacket("t/#")))
		}
		return !refused(2000, func(int) error { return x.do("user/show") }) && x.counted("queue_message_in") < 3000*500
	}},
	{name: "small messages for clients that do not read", outside: true, exhaust: func(x *tenant) bool {
		for range 8000 {
			x.check(x.client().subscribe("t"))
		}
		c := x.client()
		return refused(600, func(int) error { return c.publish("t", noise[:1], false) }) || x.dropped()
	}},
	{name: "heap fragmentation", exhaust: func(x *tenant) bool {
		c := x.client()
		for _, size := range []int{1408, 1792, 1024, 896, 1152, 768, 704, 640} { // size classes of Go's heap
			n := c.retainAll(200_000, func(i int) (string, []byte) { return fmt.Sprint(size, "/", i), noise[:size-24] })
			c.retainAll(n/8*7, func(i int) (string, []byte) { return fmt.Sprint(size, "/", i+i/7), nil })
		}
		return strings.Contains(strings.Join(x.broker.Admin(x.t, "ledger", "show", "pool=fragmentation"), ""), "acme")
	}},
	{name: "unread input", exhaust: func(x *tenant) bool {
		var publishers []peer
		sockets := pressure.SafeSocketMemory() >> 17
		if sockets > 15_000 {
			x.t.Fatal("net.ipv4.tcp_mem is too large to be reached; run the test in a cgroup with a memory limit of 8 GB")
		}
		for range sockets {
			publishers = append(publishers, x.client())
		}
		x.broker.Admin(x.t, "tenant", "set", "mountpoint=acme", "max_message_rate=1")
		input := slices.Repeat((&packet.Publish{Topic: "t", Payload: noise[:1000]}).Append(nil, mqtt.V5), 180)
		for _, c := range publishers {
			_, _ = c.Write(input) // it may be shed
		}
		return timetest.Until(time.Minute, func() bool { return x.counted("connections_shed") > 0 })
	}, set: []string{"listener.tcp.acme.buffer_sizes=16384,212992,0"}},
	{name: "replaced WebSockets", exhaust: func(x *tenant) bool {
		connect := (&packet.Connect{Version: mqtt.V5, ClientID: "c", HasUsername: true, Username: x.user, HasPassword: true, Password: []byte("pw")}).Append(nil, mqtt.V5)
		for i := range 4000 { // none of them closes its side
			nc, _, _, err := ws.Dialer{Protocols: []string{"mqtt"}}.Dial(x.t.Context(), "ws://"+x.broker.Ready[fmt.Sprint("ws.w", i%4)]+"/mqtt")
			x.check(err)
			x.t.Cleanup(func() { _ = nc.Close() })
			x.check(ws.WriteFrame(nc, ws.MaskFrame(ws.NewBinaryFrame(connect))))
			_, err = ws.ReadHeader(nc)
			x.check(err)
		}
		return x.counted("socket_open")-x.counted("socket_close") < 2000 // 64 kB each
	}, set: []string{"listener.ws.mountpoint=acme", "listener.ws.w0=127.0.0.1:0", "listener.ws.w1=127.0.0.1:0", "listener.ws.w2=127.0.0.1:0", "listener.ws.w3=127.0.0.1:0"}},
	{name: "logins that wait after a wide message", exhaust: func(x *tenant) bool {
		levels := strings.NewReplacer("0", "a/", "1", "+/")
		for range 300 {
			c := x.client()
			for i := range 128 {
				x.check(c.exchange(&packet.Subscribe{PacketID: 1, SubscriptionID: uint32(1 + i),
					Topics: []packet.TopicFilter{{Filter: levels.Replace(fmt.Sprintf("%07bt", i))}}}))
			}
			go c.discard()
		}
		c := x.client()
		for range 300 {
			x.check(errors.Join(c.Send(&packet.Publish{Topic: "a/a/a/a/a/a/a/t"}), c.publish("t", nil, false)))
			nc, err := net.Dial("tcp", x.broker.Ready["tcp.acme"])
			x.check(err)
			x.t.Cleanup(func() { _ = nc.Close() })
			x.check(client.New(nc, mqtt.V5).Send(&packet.Connect{Version: mqtt.V5, ClientID: "guess", HasUsername: true, Username: x.user,
				HasPassword: true, Password: []byte(rand.Text())}))
		}
		return true
	}},
	{name: "packets that wait for a turn", exhaust: func(x *tenant) bool {
		const topic = "$CONTROL/dynamic-security/v1"
		x.check(x.do("user/import", "source", "user "+x.user+"\ntopic "+topic+"/#\n"))
		slow := []byte(`{"commands":[` + strings.Repeat(`{"command":"setClientPassword","username":"nobody","password":"x"},`, 1000) + `{}]}`)
		for i := range 1500 {
			payload := slow
			if i >= 2 {
				payload = noise[:250<<10]
			}
			c := x.client()
			go func() { _ = c.publish(topic, payload, false) }() // it ends with the broker
		}
		return x.do("session/show", "--limit", "1") == nil
	}, set: []string{"users.dynamic_security=on"}},
	{name: "dynamic security passwords", exhaust: func(x *tenant) bool {
		const topic = "$CONTROL/dynamic-security/v1"
		x.check(x.do("user/import", "source", "user "+x.user+"\ntopic "+topic+"/#\n"))
		request := []byte(`{"commands":[` + strings.Repeat(`{"command":"setClientPassword","username":"nobody","password":"x"},`, 2) + `{}]}`)
		var all sync.WaitGroup
		for range 1000 {
			c := x.client()
			all.Go(func() { _ = c.publish(topic, request, false) }) // it may wait for too long
		}
		all.Wait()
		return true
	}, use: addRole, set: []string{"users.dynamic_security=on"}},
	{name: "answers for a read-only key", exhaust: func(x *tenant) bool {
		x.check(x.client().publish("t", bytes.Repeat([]byte("a://?a://"), 10_000), true))
		viewer := *x
		viewer.key = x.broker.Admin(x.t, "api-key", "create", "mountpoint=acme", "scope=view")[0]
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() {
				for range 20 {
					_ = viewer.do("retain/show?--payload") // it may find no memory
				}
			})
		}
		all.Wait()
		return viewer.do("retain/show?--payload") == nil
	}},
	{name: "logged failures", exhaust: func(x *tenant) bool {
		for i := range 20_000 {
			c, _ := x.connect(packet.Connect{ClientID: "c", Will: &packet.Will{Topic: fmt.Sprintf("%-9000d#", i/2)}})
			c.Close()
		}
		return len(x.broker.Log.String()) < 20<<20
	}},
	{name: "hash parameters", exhaust: func(x *tenant) bool {
		for part := range 10 {
			var users strings.Builder
			for i := range 1000 {
				fmt.Fprintf(&users, "u%d:$7$%[1]d$YQ==$%s==\n", 1+1000*part+i, strings.Repeat("A", 86))
			}
			x.check(x.do("user/import", "source", users.String()))
		}
		for i := range 500 {
			x.check(x.do("user/set", "username", "u1", "description", fmt.Sprint(i)))
		}
		hash := "$argon2id$v=19$m=65536,t=1,p=1$c2FsdHNhbHQ$" + strings.Repeat("A", 43)
		x.check(x.do("user/set", "username", "u1", "description", hash))
		return strings.Contains(fmt.Sprint(x.do("user/passwd", "username", "u1", "hash", hash)), "KiB to check")
	}},
	{name: "audit log", exhaust: func(x *tenant) bool {
		const topic = "$CONTROL/dynamic-security/v1"
		x.check(x.do("user/import", "source", "user "+x.user+"\ntopic "+topic+"/#\n"))
		command := fmt.Sprintf(`{"command":"enableClient","username":%q,"groupname":"%0200[2]d","rolename":"%0200[2]d","clientid":"%0200[2]d"},`, x.user, 0)
		request, c := []byte(`{"commands":[`+strings.Repeat(command, 300)+`{}]}`), x.client()
		c.Timeout = 5 * time.Second
		return refused(200, func(int) error { return c.publish(topic, request, false) })
	}, use: addRole, set: []string{"users.dynamic_security=on"}},
	{name: "remembered refusals", exhaust: func(x *tenant) bool {
		name := strings.Repeat("u", 16_000)
		x.check(x.do("ban/add", "username", name))
		for i := range 16_000 {
			c, _ := x.connect(packet.Connect{ClientID: fmt.Sprint(i / 2), HasUsername: true, Username: name, Password: []byte("x")})
			c.Close()
		}
		return true
	}},
	{name: "Sparkplug certificates", outside: true, exhaust: func(x *tenant) bool {
		for range 3000 {
			c, err := x.connect(packet.Connect{SessionExpiry: 3600})
			x.check(err)
			x.check(c.subscribe("$sparkplug/certificates/#"))
			c.Close()
		}
		var births []packet.Packet
		for id := range uint16(250) {
			births = append(births, &packet.Publish{Topic: "spBv1.0/g/NBIRTH/n", Payload: []byte("x"), QoS: mqtt.AtLeastOnce, PacketID: id + 1})
		}
		c := x.client()
		x.check(c.Send(births...))
		for range births {
			_, err := c.Receive()
			x.check(err)
		}
		x.check(c.publish(fmt.Sprintf("spBv1.0/%03000d/NBIRTH/n", 0), []byte("x"), false))
		return x.rises("retain_refused") && x.counted("retain_refused") == 1
	}, set: []string{"sparkplug.enabled=on"}},
	{name: "many short queues", exhaust: func(x *tenant) bool {
		x.stall(1500, packet.Connect{}, largePayload, mqtt.AtLeastOnce)
		return x.rises("connections_shed")
	}},
	{name: "output buffers", outside: true, exhaust: func(x *tenant) bool {
		x.stall(30, packet.Connect{}, 3000, mqtt.AtMostOnce)
		return x.rises("connections_shed")
	}, set: []string{"max_output_bytes=8MB"}},
	{name: "incomplete packets", exhaust: func(x *tenant) bool {
		whole := (&packet.Publish{Topic: "t", Payload: noise[:60_000]}).Append(nil, mqtt.V5)
		for range 4000 {
			_, _ = x.client().Write(whole[:len(whole)-1])
		}
		return x.rises("connections_shed")
	}},
	{name: "long topics for many receivers", exhaust: func(x *tenant) bool {
		for range 5000 {
			x.check(x.client().subscribe("t/#"))
		}
		c := x.client()
		for range 3 {
			_ = c.publish(fmt.Sprintf("t/%065000d", 0), nil, false) // it may be shed
		}
		return true
	}},
	{name: "long topics in flight", restart: true, exhaust: func(x *tenant) bool {
		var subscribers []peer
		for range 50 {
			c, err := x.connect(packet.Connect{SessionExpiry: 3600})
			x.check(cmp.Or(err, c.subscribe("t/#")))
			subscribers = append(subscribers, c)
			go c.discard()
		}
		c := x.client()
		for range 200 {
			x.check(c.publish(fmt.Sprintf("t/%060000d", 0), nil, false))
		}
		for _, s := range subscribers {
			_ = s.Close()
		}
		return refused(1000, func(i int) error { return c.publish(fmt.Sprint("r/", i), noise[:largePayload], true) })
	}},
	{name: "messages in flight that no longer fit", exhaust: func(x *tenant) bool {
		const clients, messages = 8, 60_000
		x.resumes = true
		for i := range clients {
			c, err := x.connect(packet.Connect{ClientID: fmt.Sprint(i), SessionExpiry: 3600, ReceiveMaximum: messages})
			x.check(cmp.Or(err, c.subscribe("t")))
			go c.discard()
		}
		x.client().retainAll(messages, func(int) (string, []byte) { return "t", noise[:80] })
		var returning sync.WaitGroup
		for i := range clients {
			returning.Go(func() {
				_, _ = x.connect(packet.Connect{ClientID: fmt.Sprint(i), SessionExpiry: 3600, MaximumPacketSize: 80})
			})
		}
		returning.Wait()
		return timetest.Until(time.Minute, func() bool { return x.counted("tenant_messages_dropped") >= clients*messages })
	}},
	{name: "costly checks of queued messages", exhaust: func(x *tenant) bool {
		const messages = 100_000
		deep, ended := strings.Repeat("+/", 127), []string{"first"}
		for i := range 12 { // more than a session remembers, so each message is compared with all its filters
			ended = append(ended, fmt.Sprintf("%0500d", i))
		}
		ended = append(ended, deep+"m")
		c, err := x.connect(packet.Connect{ReceiveMaximum: 1, MaximumPacketSize: 100})
		x.check(cmp.Or(err, c.subscribe(ended...)))
		for i := range 127 {
			x.check(c.subscribe(fmt.Sprint(deep, i)))
		}
		publisher := x.client()
		x.check(publisher.publish("first", nil, false))
		first, err := c.Receive()
		x.check(err)
		publisher.retainAll(messages, func(int) (string, []byte) { return strings.Repeat("/", 127) + "m", nil })
		x.check(c.Send(&packet.Unsubscribe{PacketID: 1, Filters: ended}, client.Answer(first)))
		return timetest.Until(time.Minute, func() bool { return x.counted("tenant_messages_dropped") >= messages })
	}, use: func(x *tenant) error {
		return x.do("session/disconnect/batch", "count", "1", "--filter-client-ids", "^nobody$")
	}},
	{name: "receivers", exhaust: func(x *tenant) bool {
		for i := range 70 {
			c, err := x.connect(packet.Connect{SessionExpiry: 3600})
			x.check(err)
			var filters []string
			for j := range 1000 {
				filters = append(filters, fmt.Sprintf("$share/%d-%d/t", i, j))
			}
			brokertest.Eventually(x.t, func() bool { return c.subscribe(filters...) == nil })
		}
		refusal := x.client().publish("t", nil, false)
		for range 30 { // minutes of work
			x.check(x.client().Send(slices.Repeat([]packet.Packet{&packet.Publish{Topic: "t"}}, 100)...))
		}
		return refusal != nil
	}},
	{name: "commits", exhaust: func(x *tenant) bool {
		for range 2000 {
			c, err := x.connect(packet.Connect{SessionExpiry: 3600})
			x.check(cmp.Or(err, c.subscribe("t"), c.Close()))
		}
		var publishers []peer
		for range 250 {
			c, err := x.connect(packet.Connect{Will: &packet.Will{Topic: "t", QoS: 1}})
			x.check(err)
			publishers = append(publishers, c)
		}
		for _, c := range publishers {
			x.check(c.Send(&packet.Publish{Topic: "$delayed/1/t", QoS: 1, PacketID: 1}, &packet.Publish{Topic: "t", QoS: 1, PacketID: 2}))
		}
		for _, c := range append(publishers, publishers...) {
			_, err := c.Receive()
			x.check(err)
		}
		for _, c := range publishers {
			_ = c.Close()
		}
		return timetest.Until(time.Minute, func() bool { return x.expect(`"queue_size":750`, "session/show?--queue_size") == nil })
	}},
	{name: "stored deliveries", exhaust: func(x *tenant) bool {
		c := x.client()
		for i := range 20 {
			x.check(c.publish(fmt.Sprint("t/", i), noise, true))
		}
		for range 40 {
			s, err := x.connect(packet.Connect{SessionExpiry: 3600})
			x.check(cmp.Or(err, s.subscribe("t/#")))
			go s.discard()
		}
		return c.subscribe(fmt.Sprintf("$share/%060000d/t", 0)) != nil &&
			timetest.Until(time.Minute, func() bool { return x.counted("queue_message_in") >= 20*40 })
	}},
	{name: "wills for many receivers at a start", restart: true, exhaust: func(x *tenant) bool {
		return !refused(3000, func(int) error {
			c, err := x.connect(packet.Connect{SessionExpiry: 3600, Will: &packet.Will{Topic: "will", QoS: 1}})
			if err != nil {
				return err
			}
			return c.subscribe("will")
		})
	}},
	{name: "share groups with a backlog", outside: true, exhaust: func(x *tenant) bool {
		var filters []string
		for i := range 1900 { // about as many as a tenant's session may have
			filters = append(filters, fmt.Sprint("$share/g/", i))
		}
		c, err := x.connect(packet.Connect{SessionExpiry: 3600})
		x.check(cmp.Or(err, c.subscribe(filters...)))
		publisher := x.client()
		for range 30 {
			x.check(publisher.publish("0", noise, false))
		}
		x.check(c.Send(&packet.Unsubscribe{PacketID: 2, Filters: filters[1:]}))
		return !refused(100, func(int) error { return x.work() }) // meanwhile the backlog is searched for each group
	}},
	{name: "a large message that share groups pass on", outside: true, exhaust: func(x *tenant) bool {
		var groups []string
		for i := range 500 {
			groups = append(groups, fmt.Sprintf("$share/%d/t", i))
			c, err := x.connect(packet.Connect{ClientID: fmt.Sprint(i), SessionExpiry: 3600})
			x.check(cmp.Or(err, c.subscribe(groups[i]), c.Close()))
		}
		x.check(x.client().publish("t", noise, false))
		heir, err := x.connect(packet.Connect{ClientID: "heir", SessionExpiry: 3600})
		x.check(cmp.Or(err, heir.Send(subscribePacket(groups...))))
		go heir.discard()
		return !refused(100, func(int) error { return x.work() }) // meanwhile each group stores its own copy
	}},
	{name: "members that may not receive", exhaust: func(x *tenant) bool {
		publisher := x.anotherUser()
		x.check(cmp.Or(x.do("role/add", "role", "deaf"), x.do("role/deny", "role", "deaf", "topic", "t/secret"),
			x.do("user/grant", "username", x.user, "role", "deaf")))
		var filters []string
		for i := range 400 {
			filters = append(filters, fmt.Sprintf("$share/%d/t/+", i))
		}
		for range 200 {
			x.check(x.client().subscribe(filters...))
		}
		for range 8 { // minutes of work
			x.check(publisher.client().Send(slices.Repeat([]packet.Packet{&packet.Publish{Topic: "t/secret"}}, 2000)...))
		}
		return timetest.Until(time.Minute, func() bool { return x.counted("queue_message_in") >= 400*200 })
	}},
	{name: "ended sessions with a backlog", restart: true, exhaust: func(x *tenant) bool {
		var groups []string
		for i := range 1000 { // as many as one message may match
			groups = append(groups, fmt.Sprintf("$share/%d/t", i))
			c, err := x.connect(packet.Connect{ClientID: fmt.Sprint(i), SessionExpiry: 3600})
			x.check(cmp.Or(err, c.subscribe(groups[i]), c.Close()))
		}
		publisher := x.client()
		for range 30 {
			x.check(publisher.publish("t", noise, false))
		}
		stalled, err := x.connect(packet.Connect{ReceiveMaximum: 1})
		x.check(err)
		_ = stalled.subscribe(groups...) // a message may precede the SUBACK
		for i := range groups {
			_, err := x.connect(packet.Connect{ClientID: fmt.Sprint(i)})
			x.check(err)
		}
		return !refused(100, func(int) error { return x.do("session/show") })
	}},
	{name: "long script calls", outside: true, script: `hooks = {auth_on_publish = function(m) if m.topic == "trim" then m.payload:gsub("%s+$", "") end end}`,
		exhaust: func(x *tenant) bool {
			x.publishFor(15*time.Second, []byte(strings.Repeat(" ", 1500)+"x"), slices.Repeat([]string{"trim"}, 600))
			return true
		}, set: []string{"script.max_states=600"}},
	{name: "script calls", script: `hooks = {auth_on_publish = function(m) if m.topic == "json" then json.decode(m.payload) end end}`,
		exhaust: func(x *tenant) bool {
			payload := []byte("[" + strings.Repeat(`{"a":1},`, 30_000) + "1]")
			var all sync.WaitGroup
			for range 95 {
				c := x.client()
				all.Go(func() { refused(4, func(int) error { return c.publish("json", payload, false) }) })
			}
			all.Wait()
			return x.rises("script_errors")
		}},
	{name: "webhook requests", outside: true, exhaust: func(x *tenant) bool {
		var large atomic.Int32
		endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if n, _ := io.Copy(io.Discard, r.Body); n > int64(len(noise)) {
				time.Sleep(50 * time.Millisecond)
				large.Add(1)
			}
			_, _ = io.WriteString(w, `{"result":"next"}`)
		}))
		x.t.Cleanup(endpoint.Close)
		x.broker.Admin(x.t, "webhooks", "register", "hook=on_deliver_m5", "endpoint="+endpoint.URL)
		for range 200 {
			c := x.client()
			x.check(c.subscribe("t"))
			go c.discard()
		}
		x.check(x.client().publish("t", noise, false))
		return timetest.Until(time.Minute, func() bool { return large.Load() == 200 })
	}, set: []string{"plugins.webhooks=on"}},
	{name: "topic aliases of closed connections", exhaust: func(x *tenant) bool {
		var aliases []packet.Packet
		for i := range uint16(10) {
			aliases = append(aliases, &packet.Publish{Topic: fmt.Sprintf("%060000d", i), HasTopicAlias: true, TopicAlias: 1 + i})
		}
		for range 1000 {
			c := x.client()
			x.check(c.Send(append(aliases, &packet.Publish{Topic: "#"})...))
			c.discard() // until the broker has closed its side
		}
		return true
	}, set: []string{"topic_alias_max_client=10"}},
	{name: "a burst of incomplete packets", outside: true, exhaust: func(x *tenant) bool {
		whole := (&packet.Publish{Topic: "t", Payload: noise[:60_000]}).Append(nil, mqtt.V5)
		var all []peer
		for range 6000 {
			all = append(all, x.client())
		}
		for _, c := range all {
			go func() { _, _ = c.Write(whole[:len(whole)-1]) }()
		}
		return timetest.Until(time.Minute, func() bool { return x.counted("connections_shed") > 3000 })
	}},
	{name: "copies made by on_deliver", outside: true, script: `hooks = {on_deliver = function(m) return {payload = m.payload .. "!"} end}`, exhaust: func(x *tenant) bool {
		for range 700 {
			x.check(x.client().subscribe("t"))
		}
		x.check(x.client().publish("t", noise, false))
		return timetest.Until(time.Minute, func() bool { return x.counted("connections_shed") > 200 })
	}},
	{name: "token rules of refused clients", outside: true, exhaust: func(x *tenant) bool {
		var rules []string
		for i := range 120 {
			rules = append(rules, fmt.Sprint(i, "/${client_attrs.a}"))
		}
		token := signedToken(map[string]any{"sub": "u", "exp": time.Now().Add(time.Hour).Unix(), "acl": map[string]any{"all": rules},
			"client_attrs": map[string]any{"a": strings.Repeat("a", 1000)}})
		_, err := x.connect(packet.Connect{Password: token})
		x.check(err)
		for range 2000 { // none of them closes its side
			_, err = x.connect(packet.Connect{Password: token})
		}
		return err != nil
	}, set: []string{"plugins.jwt=on", "jwt.a.secret=" + tokenSecret, "jwt.a.mountpoint=acme"}},
	{name: "token rules in the store", restart: true, exhaust: func(x *tenant) bool {
		token := signedToken(map[string]any{"sub": "u", "exp": time.Now().Add(time.Hour).Unix(), "client_attrs": map[string]any{"a": strings.Repeat("<", 500)},
			"acl": map[string]any{"all": slices.Repeat([]string{"${client_attrs.a}"}, 40)}})
		login := func(int) error { _, err := x.connect(packet.Connect{Password: token, SessionExpiry: 3600}); return err }
		return login(0) == nil && refused(4000, login)
	}, set: []string{"plugins.jwt=on", "jwt.a.secret=" + tokenSecret, "jwt.a.mountpoint=acme"}},
	{name: "HTTP publish", exhaust: func(x *tenant) bool {
		key := x.broker.Admin(x.t, "api-key", "create", "mountpoint=acme", "scope=httppub")[0]
		x.check(x.client().subscribe("t"))
		var all sync.WaitGroup
		var statuses sync.Map
		for i := range 600 {
			all.Go(func() {
				q, _ := http.NewRequest(http.MethodPost, fmt.Sprintf("http://%s/restmqtt/api/v1/publish?topic=t&qos=1&client_id=%d&user=%s&password=pw",
					x.broker.Ready["http.publish"], i, x.user), bytes.NewReader(noise))
				q.Header.Set("X-Api-Key", key)
				if resp, err := http.DefaultClient.Do(q); err == nil {
					statuses.Store(resp.StatusCode, resp.Body.Close())
				}
			})
		}
		all.Wait()
		_, published := statuses.Load(http.StatusOK)
		return published
	}, set: []string{"listener.http.publish=127.0.0.1:0", "listener.http.publish.http_modules=[http_pub]"}},
	{name: "TLS connections", exhaust: func(x *tenant) bool {
		pair, port := certtest.NewCA(x.t, "authority").Issue(x.t, "broker", nil), e2etest.FreePort(x.t)
		x.broker.Admin(x.t, "listener", "start", "address=127.0.0.1", "port="+port, "--mountpoint=acme", "--ssl", "--certfile="+pair.CertFile, "--keyfile="+pair.KeyFile)
		return refused(5000, func(i int) error {
			nc, err := tls.Dial("tcp", "127.0.0.1:"+port, &tls.Config{InsecureSkipVerify: true})
			x.check(err)
			x.t.Cleanup(func() { _ = nc.Close() })
			if i%2 == 1 { // it never logs in
				return nil
			}
			err = peer{client.New(nc, mqtt.V5)}.exchange(&packet.Connect{Version: mqtt.V5, ClientID: fmt.Sprint(i), HasUsername: true, Username: x.user,
				HasPassword: true, Password: []byte("pw")})
			if i == 0 {
				x.check(err)
			}
			return err
		})
	}},
	{name: "request headers", exhaust: func(x *tenant) bool {
		head := fmt.Sprintf("POST /api/v1/user/import HTTP/1.1\r\nHost: h\r\nX-Api-Key: %s\r\nContent-Length: 1000\r\n", x.key)
		for i := range 2000 {
			head += fmt.Sprintf("%x:\r\n", i)
		}
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
		for _, request := range slices.Repeat([]string{head, head + "\r\n"}, 1500) { // the complete ones get the status 431
			nc, err := dialer.Dial("tcp", x.broker.Ready["http.default"])
			x.check(err)
			x.t.Cleanup(func() { _ = nc.Close() })
			_, _ = io.WriteString(nc, request)
		}
		return timetest.Until(time.Minute, func() bool { return x.counted("connections_refused") > 1200 })
	}},
	{name: "all pools at once", restart: true, exhaust: func(x *tenant) bool {
		for round := range 2 {
			x = x.anotherUser()
			x.fillSubscriptions()
			if round == 0 { // this user has no room for further subscriptions
				x.anotherUser().stall(20, packet.Connect{}, largePayload, mqtt.AtLeastOnce)
			}
			c := x.client()
			refused(1000, func(i int) error { return c.publish(fmt.Sprint(x.user, "/", i), noise[:largePayload], true) })
		}
		return x.fills("tenant_memory") && x.do("session/show", "--limit", "25") == nil
	}, use: addRole},
}

func TestAcceptance_ResourceFloods(t *testing.T) {
	for _, r := range slices.Concat(floods, scriptFloods) {
		r.patience = 10 * time.Second
		t.Run(r.name, func(t *testing.T) { r.run(t, 256<<20) })
		if r.outside {
			r.noTenant = true
			t.Run(r.name+" outside a tenant", func(t *testing.T) { r.run(t, 256<<20) })
		}
	}
}

// TestIntegration_Resources: whatever one tenant uses up, the broker stays within its limits and serves the other one.
func TestIntegration_Resources(t *testing.T) {
	for _, r := range resources {
		t.Run(r.name, func(t *testing.T) { r.run(t, 256<<20) })
	}
}

// diskRoom is the space above min_free_disk in TestAcceptance_Resources, in bytes.
const diskRoom = 1 << 30

// TestAcceptance_Resources has little room above min_free_disk, so nothing else should write much to the disk.
func TestAcceptance_Resources(t *testing.T) {
	for _, r := range diskResources {
		t.Run(r.name, func(t *testing.T) { r.run(t, freeDisk(t, t.TempDir())-diskRoom) })
	}
}

func (r resource) run(t *testing.T, minFree int64) {
	dir := t.TempDir()
	rules, room := filepath.Join(dir, "rules"), freeDisk(t, dir)-minFree
	if err := os.WriteFile(rules, []byte("pattern #\npattern read $stream/#\npattern read $queue/#\npattern read $sparkplug/#\npattern read $SYS/brokers/#\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	set := []string{fmt.Sprint("memory_limit=", memoryLimit), fmt.Sprint("min_free_disk=", minFree), "acl.acl_file=" + rules,
		"allow_anonymous=off", "persistence.sync=off", "admin.rate_limit=0"}
	for _, name := range []string{"acme", "beta"} {
		set = append(set, strings.Fields(strings.ReplaceAll(`listener.tcp.@=127.0.0.1:0 listener.tcp.@.mountpoint=@
			stream.@.topic=stream/+ stream.@.mountpoint=@ queue.@.topic=jobs/+ queue.@.mountpoint=@`, "@", name))...)
	}
	if r.script != "" {
		set = append(set, luaScripts(t, r.script)...)
	}
	set = append(set, r.set...)
	if r.start != nil {
		set = append(set, r.start(t)...)
	}
	newGreedy := newTenant
	if r.noTenant {
		set, newGreedy = slices.DeleteFunc(set, func(s string) bool { return strings.HasSuffix(s, ".mountpoint=acme") }), newOutsider
	}
	d := e2etest.StartProcess(t, dir, set...)
	acme, beta := newGreedy(t, d, "acme"), newTenant(t, d, "beta")
	beta.newIDs = r.newIDs
	var longest time.Duration
	defer func() {
		t.Logf("longest round of the other tenant: %v", longest.Round(time.Millisecond))
		if r.patience > 0 && longest > r.patience {
			t.Errorf("the other tenant has waited for more than %v", r.patience)
		}
	}()
	serve := func() {
		began := time.Now()
		err := beta.work()
		if err == nil && r.use != nil {
			err = r.use(beta)
		}
		longest = max(longest, time.Since(began))
		if err != nil {
			t.Errorf("the other tenant: %v", err)
		}
		if used := diskUsed(dir); used > room {
			t.Errorf("the broker has %d MB on disk; there were %d MB above min_free_disk", used>>20, room>>20)
		}
	}
	func() {
		var serving sync.WaitGroup
		stop := make(chan struct{})
		defer serving.Wait()
		defer close(stop)
		serving.Go(func() {
			for ; !over(stop) && !t.Failed(); time.Sleep(20 * time.Millisecond) {
				serve()
			}
		})
		if !r.exhaust(acme) && !r.noTenant { // some limits are for tenants only
			t.Errorf("the greedy tenant has met no limit:\n%s", strings.Join(d.Admin(t, "ledger", "show"), "\n"))
		}
	}()
	serve()
	checkPeakMemory(t, d, memoryLimit)
	if r.restart {
		d.Stop()
		beta.broker = e2etest.StartProcess(t, dir, set...)
		serve()
		checkPeakMemory(t, beta.broker, memoryLimit)
	}
}

func checkPeakMemory(t *testing.T, d *e2etest.Process, limit int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.Cmd.Process.Pid))
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kB int
	if _, err := fmt.Sscan(peak, &kB); err != nil || kB > limit>>10 {
		t.Errorf("the broker has exceeded memory_limit (%v)", err)
	}
	t.Logf("peak memory: %d of %d MB", kB>>10, limit>>20)
}

func freeDisk(t *testing.T, dir string) int64 {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		t.Fatal(err)
	}
	return int64(s.Bavail) * int64(s.Bsize)
}

func diskUsed(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // files come and go
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

// noise cannot be compressed.
var noise = func() []byte {
	b := make([]byte, 900_000)
	_, _ = rand.Read(b)
	return b
}()

// refused calls f up to n times, and reports whether it has failed.
func refused(n int, f func(i int) error) bool {
	for i := range n {
		if f(i) != nil {
			return true
		}
	}
	return false
}

const tokenSecret = "0123456789abcdef0123456789abcdef"

// signedToken returns a JSON Web Token.
func signedToken(claims map[string]any) []byte {
	encode, mac := base64.RawURLEncoding.EncodeToString, hmac.New(sha256.New, []byte(tokenSecret))
	payload, _ := json.Marshal(claims)
	signed := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(payload)
	mac.Write([]byte(signed))
	return []byte(signed + "." + encode(mac.Sum(nil)))
}

func protobuf(field uint64, data string) []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint(nil, field<<3|2), uint64(len(data))), data...)
}

// compressedBirth returns a Sparkplug birth whose metrics are templates.
func compressedBirth(metrics int) []byte {
	var birth []byte
	template := string(protobuf(18, string(protobuf(2, string(protobuf(1, "x"))))))
	for i := range metrics {
		birth = append(birth, protobuf(2, string(protobuf(1, strconv.Itoa(i)))+template)...)
	}
	return compressed(birth, 0)
}

// compressed returns a Sparkplug payload that contains another one. Padding, in bytes, keeps it within the permitted ratio.
func compressed(payload []byte, padding int) []byte {
	var body strings.Builder
	w, _ := zlib.NewWriterLevel(&body, zlib.BestSpeed)
	_, _ = w.Write(payload)
	_ = w.Close()
	body.Write(make([]byte, padding))
	return append(protobuf(4, "SPBV1.0_COMPRESSED"), protobuf(5, body.String())...)
}

// tenant is a user and the API key of a tenant.
type tenant struct {
	newIDs          bool // see resource
	resumes         bool // its clients connect without Clean Start
	t               *testing.T
	broker          *e2etest.Process
	name, key, user string
}

func newTenant(t *testing.T, d *e2etest.Process, name string) *tenant {
	d.Admin(t, "tenant", "add", "mountpoint="+name)
	return (&tenant{t: t, broker: d, name: name, key: d.Admin(t, "api-key", "create", "mountpoint="+name, "scope=mgmt")[0]}).anotherUser()
}

// newOutsider returns a user of the default mountpoint, with a key of the operator. name is that of its listener.
func newOutsider(t *testing.T, d *e2etest.Process, name string) *tenant {
	return (&tenant{t: t, broker: d, name: name, key: d.Admin(t, "api-key", "create", "scope=mgmt")[0]}).anotherUser()
}

func (x *tenant) anotherUser() *tenant {
	other := *x
	other.user = rand.Text()
	x.check(x.do("user/import", "source", password(x.t, other.user, "pw", 101)))
	return &other
}

func (x *tenant) check(err error) {
	if x.t.Helper(); err != nil {
		x.t.Fatal(err)
	}
}

// request runs a command with the key. args are names and values.
func (x *tenant) request(path string, args ...string) (string, error) {
	form := url.Values{}
	for pair := range slices.Chunk(args, 2) {
		form.Set(pair[0], pair[1])
	}
	q, _ := http.NewRequest(http.MethodPost, "http://"+x.broker.Ready["http.default"]+"/api/v1/"+path, strings.NewReader(form.Encode()))
	q.Header = http.Header{"X-Api-Key": {x.key}, "Content-Type": {"application/x-www-form-urlencoded"}}
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK || resp.Header.Get("X-LuneMQ-Result") == "alert" {
		err = fmt.Errorf("%s: status %d: %.300s", path, resp.StatusCode, body)
	}
	return string(body), err
}

func (x *tenant) do(path string, args ...string) error { return x.expect("", path, args...) }

func (x *tenant) expect(text, path string, args ...string) error {
	body, err := x.request(path, args...)
	if err == nil && !strings.Contains(body, text) {
		return fmt.Errorf("%s lacks %s: %.300s", path, text, body)
	}
	return err
}

func (x *tenant) lacks(text, path string) error {
	body, err := x.request(path)
	if strings.Contains(body, text) {
		return fmt.Errorf("%s: %s", path, text)
	}
	return err
}

func addRole(x *tenant) error {
	return cmp.Or(x.do("role/add", "role", "r"), x.do("role/delete", "role", "r"))
}

// fills waits until half of a pool is used, and reports whether something is left for others.
func (x *tenant) fills(pool string) bool {
	var rows []struct{ Used, Limit int64 }
	brokertest.Eventually(x.t, func() bool {
		x.check(json.Unmarshal([]byte(strings.Join(x.broker.Admin(x.t, "ledger", "show", "pool="+pool, "--json"), "")), &rows))
		return len(rows) > 0 && rows[0].Used > rows[0].Limit/2
	})
	return rows[0].Used < rows[0].Limit*95/100
}

// counted returns the value of a counter.
func (x *tenant) counted(name string) (n int) {
	for _, line := range x.broker.Admin(x.t, "metrics", "show", name) {
		_, text, _ := strings.Cut(line, " = ")
		value, _ := strconv.Atoi(text)
		n += value
	}
	return n
}

// dropped reports whether a queue has dropped messages.
func (x *tenant) dropped() bool { return x.rises("queue_message_drop") }

// rises waits for a counter to exceed 0, since metrics are refreshed only once a second.
func (x *tenant) rises(name string) bool {
	return timetest.Until(brokertest.Patience, func() bool { return x.counted(name) > 0 })
}

// stall publishes more than memoryLimit in messages of a size, in turn to n subscribers that do not read.
func (x *tenant) stall(n int, p packet.Connect, size int, qos mqtt.QoS) {
	for i := range n {
		c, err := x.connect(p)
		x.check(err)
		x.check(c.subscribe(fmt.Sprint("t/", i)))
	}
	c := x.client()
	for i := range memoryLimit / size * 5 / 4 {
		m, send := &packet.Publish{Topic: fmt.Sprint("t/", i%n), Payload: noise[:size], QoS: qos, PacketID: uint16(qos)}, c.exchange
		if qos == mqtt.AtMostOnce {
			send = func(p packet.Packet) error { return c.Send(p) }
		}
		if send(m) != nil { // the publisher may be shed too
			c = x.client()
		}
	}
}

// fill publishes ever smaller messages, each size until it is refused.
func (x *tenant) fill(topic string) bool {
	c := x.client()
	for size := largePayload; size > 0; size /= 8 {
		if !refused(1000, func(int) error { return c.publish(topic, noise[:size], false) }) {
			return false
		}
	}
	return true
}

// fillRecords adds records with long names, and reports whether the ledger has ended that.
func (x *tenant) fillRecords(add func(name string) error) bool {
	var err error
	return refused(2000, func(i int) error { err = add(fmt.Sprintf("%016000d", i)); return err }) && strings.Contains(err.Error(), "no room")
}

// fillDisk publishes more than diskRoom to persistent sessions, after it has called then for their connections.
func (x *tenant) fillDisk(then func(peer)) bool {
	for i := range 4 {
		c, err := x.connect(packet.Connect{SessionExpiry: 3600})
		x.check(err)
		x.check(c.subscribe(fmt.Sprint("t/", i)))
		then(c)
	}
	c := x.client()
	return refused(diskRoom/largePayload*5/4, func(i int) error { return c.publish(fmt.Sprint("t/", i%4), noise[:largePayload], false) }) || x.dropped()
}

// flood publishes more than diskRoom to topics with a prefix, as a new user, and reports whether it was refused.
func (x *tenant) flood(prefix string, retain bool) bool {
	c := x.anotherUser().client()
	return refused(diskRoom/largePayload*5/4, func(i int) error { return c.publish(fmt.Sprint(prefix, i), noise[:largePayload], retain) })
}

// work uses a connection, a persistent session, a subscription, a queue, a retained message and the API key.
func (x *tenant) work() error {
	return cmp.Or(x.echo("t", "t"), x.do("session/show"),
		x.once(func(c peer) error { return cmp.Or(c.publish("r", noise[:1000], true), c.publish("r", nil, true)) }))
}

// echo subscribes to a filter, and receives what it publishes to a topic.
func (x *tenant) echo(filter, topic string) error {
	return x.once(func(c peer) error {
		err := cmp.Or(c.subscribe(filter), c.Send(&packet.Publish{Topic: topic, Payload: noise[:20_000], QoS: 1, PacketID: 1}))
		for err == nil {
			var p packet.Packet
			if p, err = c.Receive(); err == nil && client.Answer(p) != nil {
				return c.Send(client.Answer(p))
			}
		}
		return err
	})
}

// once calls f with a new persistent session, which replaces that of the last call.
func (x *tenant) once(f func(peer) error) error {
	login := packet.Connect{ClientID: "once", SessionExpiry: 60}
	if x.newIDs {
		login.ClientID, login.SessionExpiry = "", 1
	}
	c, err := x.connect(login)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}

func (x *tenant) client() peer {
	c, err := x.connect(packet.Connect{})
	x.check(err)
	return c
}

func (x *tenant) connect(p packet.Connect) (peer, error) {
	nc, err := net.Dial("tcp", x.broker.Ready["tcp."+x.name])
	if err != nil {
		return peer{}, err
	}
	x.t.Cleanup(func() { _ = nc.Close() })
	c := peer{client.New(nc, mqtt.V5)}
	c.Timeout = time.Minute
	p.Version, p.ClientID, p.CleanStart = mqtt.V5, cmp.Or(p.ClientID, rand.Text()), !x.resumes
	p.HasSessionExpiry = p.SessionExpiry > 0
	p.HasPassword = true
	if p.Password == nil {
		p.HasUsername, p.Username, p.Password = true, x.user, []byte("pw")
	}
	return c, c.exchange(&p)
}

// peer is a client that returns refusals as errors.
type peer struct{ *client.Conn }

func (c peer) exchange(request packet.Packet) error {
	if err := c.Send(request); err != nil {
		return err
	}
	answer, err := c.Receive()
	code := mqtt.ImplementationSpecificError
	switch p := answer.(type) {
	case *packet.Connack:
		code = p.Code
	case *packet.Puback:
		code = p.Code
	case *packet.Suback:
		code = slices.Max(p.Codes)
	}
	if err == nil && code.IsError() {
		return fmt.Errorf("%T: %.200s", request, fmt.Sprintf("%+v", answer))
	}
	return err
}

func (c peer) publish(topic string, payload []byte, retain bool) error {
	return c.exchange(&packet.Publish{Topic: topic, Payload: payload, Retain: retain, QoS: 1, PacketID: 1})
}

// retainAll publishes up to n retained messages, many at a time, until one is refused. It returns how many were accepted.
func (c peer) retainAll(n int, message func(i int) (topic string, payload []byte)) (accepted int) {
	for sent := 0; sent < n && accepted == sent; {
		var batch []packet.Packet
		for ; sent < n && len(batch) < 200; sent++ {
			topic, payload := message(sent)
			batch = append(batch, &packet.Publish{Topic: topic, Payload: payload, Retain: true, QoS: 1, PacketID: uint16(1 + len(batch))})
		}
		_ = c.Send(batch...) // then none is acknowledged
		for range batch {
			p, _ := c.Receive()
			if ack, is := p.(*packet.Puback); is && !ack.Code.IsError() {
				accepted++
			}
		}
	}
	return accepted
}

func (c peer) subscribe(filters ...string) error { return c.exchange(subscribePacket(filters...)) }

// fillSession makes long subscriptions until one is refused, and returns their number.
func (c peer) fillSession() (n int) {
	for n < 75_000 && c.subscribe(fmt.Sprintf("%02000d", n)) == nil {
		n++
	}
	return n
}

// fillSubscriptions fills sessions, and reports whether the user's share has ended that after several.
func (x *tenant) fillSubscriptions() bool {
	full := x.client().fillSession()
	return full > 0 && refused(300, func(int) error {
		if c, err := x.connect(packet.Connect{}); err != nil || c.fillSession() < full {
			return io.EOF
		}
		return nil
	})
}

func subscribePacket(filters ...string) *packet.Subscribe {
	p := &packet.Subscribe{PacketID: 1}
	for _, f := range filters {
		p.Topics = append(p.Topics, packet.TopicFilter{Filter: f, QoS: 1})
	}
	return p
}

// discard reads everything and acknowledges nothing.
func (c peer) discard() { _, _ = io.Copy(io.Discard, c.Conn) }
