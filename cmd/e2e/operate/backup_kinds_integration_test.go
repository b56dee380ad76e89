//go:build integration

package operate

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// kind is a kind of stored data in the test of backups.
type kind struct {
	name    string
	writers []string          // PACKAGE:MECHANISM, see storageCall
	setup   []string          // commands
	fill    func(*deployment) // runs after them
	// show is a command whose output has want, and is the same after the restore.
	show, want string
	check      func(*deployment) // runs after the restore
}

const counterScript = `kv.ensure_table({name = "t", persistent = true})
hooks = {auth_on_publish_m5 = function(m)
	if m.topic == "count" then return {payload = tostring(kv.incr("t", "n", 1))} end
end}`

func publishing(topic string) func(*deployment) {
	return func(s *deployment) { s.publish(packet.Publish{Topic: topic, Payload: []byte("precious")}) }
}

func counting(want string) func(*deployment) {
	return func(s *deployment) {
		c := s.subscribe("count")
		s.publish(packet.Publish{Topic: "count"})
		s.expect(c, want)
	}
}

var kinds = []kind{
	{name: "settings", writers: []string{"broker:DataDir", "broker/internal/settings:Collection", "broker/internal/settings:Mirror",
		"broker/internal/settings:DataDir", "broker/internal/records:DataDir"},
		setup: []string{"set --all --persist retry_interval=17", "set --persist max_inflight_messages=31"},
		show:  "show retry_interval max_inflight_messages", want: "31"},
	{name: "API keys", writers: []string{"broker/admin:Collection"},
		setup: []string{"api-key add key=mine scope=metrics"}, show: "api-key show", want: "metrics"},
	{name: "roles", setup: []string{"role add role=device", "role allow role=device topic=devices/#"}, show: "role show", want: "devices/#"},
	{name: "users", writers: []string{"broker/plugins/users:Shared"},
		setup: []string{"user add username=alice password=wonder", "user grant username=alice role=device"}, show: "user show", want: "device"},
	{name: "tenants", writers: []string{"broker/plugins/tenant:Shared"},
		setup: []string{"tenant add mountpoint=acme max_connections=71"}, show: "tenant show", want: "71"},
	{name: "bans", writers: []string{"broker/plugins/ban:Shared"},
		setup: []string{"ban add client-id=door reason=stolen"}, show: "ban show", want: "stolen"},
	{name: "webhooks", writers: []string{"broker/plugins/webhook:Mirror"},
		setup: []string{"webhooks register hook=on_unsubscribe endpoint=http://127.0.0.1:9/hook --all --persist"}, show: "webhooks show", want: "9/hook"},
	{name: "scripts and their tables", writers: []string{"scripting:Mirror", "scripting:Shared", "scripting/lua/lualib:SaveRecords"},
		setup: []string{"script deploy path=count.lua --all 'source=" + counterScript + "'"}, fill: counting("1"), check: counting("2")},
	// The ACL plugin stores its rules by itself, and compareStores checks them. The keys of JWT providers use the same call.
	{name: "state of plugins", writers: []string{"broker:PutRecord", "broker/plugins/acl:SaveState", "broker/plugins/jwt:SaveState"}},
	{name: "retained messages",
		fill:  func(s *deployment) { s.publish(packet.Publish{Topic: "state", Payload: []byte("on"), Retain: true}) },
		check: func(s *deployment) { s.expect(s.subscribe("state"), "on") }},
	{name: "sessions", writers: []string{"broker/session/registry:PutRecord"},
		fill: func(s *deployment) {
			c := s.resume("meter")
			c.Subscribe(1, "orders")
			c.Send(&packet.Publish{Topic: "orders", Payload: []byte("in flight"), QoS: 2, PacketID: 9})
			brokertest.Await[*packet.Pubrec](c)
			c.Close()
			publishing("orders")(s)
		},
		check: func(s *deployment) {
			c := s.resume("meter")
			s.expect(c, "in flight", "precious")
			// The client may have released the identifier after the backup.
			c.Send(&packet.Publish{Topic: "orders", Payload: []byte("new"), QoS: 2, PacketID: 9})
			s.expect(c, "new")
		}},
	{name: "wills", writers: []string{"broker/session/registry:PinRecord"},
		fill: func(s *deployment) {
			s.connect(packet.Connect{ClientID: "lamp", CleanStart: true, Will: &packet.Will{Topic: "lamp", Payload: []byte("gone"), QoS: 1, Retain: true}})
		},
		check: func(s *deployment) {
			s.expect(s.subscribe("lamp"), "gone")
		}},
	{name: "delayed messages", writers: []string{"broker/plugins/delayed:spool.ScheduleConfig", "broker/spool:PinRecord"},
		fill: publishing("$delayed/3600/later"), show: "spool list name=delayed", want: "precious"},
	{name: "sinks", writers: []string{"broker/plugins/sink:spool.Config"},
		setup: []string{"set --all --persist sink.web.topic=sink sink.web.url=http://127.0.0.1:9/"},
		fill:  publishing("sink"), show: "spool list name=sink.web", want: "precious"},
	{name: "bridges", writers: []string{"broker/plugins/bridge:spool.Config", "broker/plugins/bridge:Shared"},
		setup: []string{"set --persist plugins.bridge=on bridge.tcp.far=127.0.0.1:9 'bridge.tcp.far.topic.1=far out 1 retain'"},
		fill:  publishing("far"), show: "spool list name=bridge.far --all=false", want: "precious"},
	{name: "dead letters", writers: []string{"broker/plugins/source:spool.Config", // a source stores nothing else, and neither does a consumer
		"broker/plugins/bridge:spool.ConsumerConfig", "broker/plugins/sink:spool.ConsumerConfig",
		"broker/plugins/source:spool.ConsumerConfig", "broker/plugins/workqueue:spool.ConsumerConfig"},
		setup: []string{"set --all --persist queue.q.topic=jobs queue.q.max_attempts=1"},
		fill: func(s *deployment) {
			c := s.subscribe("$queue/q")
			publishing("jobs")(s)
			c.Send(&packet.Puback{PacketID: brokertest.Next[*packet.Publish](c).PacketID, Code: 0x80}, &packet.Disconnect{})
			c.Ended()
		}, show: "spool list name=queue.q.rejected", want: "precious"},
	{name: "work queues", writers: []string{"broker/plugins/workqueue:spool.Config"},
		setup: []string{"set --all --persist queue.w.topic=work"},
		fill:  publishing("work"), show: "spool list name=queue.w", want: "precious",
		check: func(s *deployment) { s.expect(s.subscribe("$queue/w"), "precious") }},
	{name: "streams and their readers", writers: []string{"broker/plugins/stream:spool.LogConfig"},
		setup: []string{"set --all --persist stream.trips.topic=trips"},
		fill: func(s *deployment) {
			s.publish(packet.Publish{Topic: "trips", Payload: []byte("early")})
			c := s.resume("billing")
			c.Subscribe(1, "$stream/trips")
			c.Send(&packet.Disconnect{})
			c.Ended()
			publishing("trips")(s)
		},
		check: func(s *deployment) {
			s.expect(s.subscribe("$stream/trips@earliest"), "early", "precious")
			s.expect(s.resume("billing"), "precious")
		}},
}

// otherWriters are the uses of storage that are not in kinds, with the reasons.
var otherWriters = map[string]string{
	"broker:Shared":                           "only reads",
	"broker:spool.Config":                     "the mechanism of Host.Consume",
	"broker:spool.ConsumerConfig":             "the mechanism of Host.Consume",
	"broker:Collection":                       "the mechanism itself",
	"broker:Mirror":                           "the mechanism itself",
	"broker/internal/records:Collection":      "the mechanism itself",
	"broker/internal/storage:DataDir":         "makes and verifies backups",
	"broker/plugins/users:DataDir":            "only reads",
	"broker/plugins/tenant:Collection":        "only reads, to check a restore",
	"broker/core:DataDir":                     "the setting itself",
	"broker/core:PinRecord":                   "Node.SaveState, which is not restored",
	"broker/session/lifecycle:PinRecord":      "open connections, which are not restored",
	"broker/plugins/bridge:SaveState":         "the state of a session at the remote broker, which has gone on since",
	"broker/plugins/probe:SaveState":          "a counter for other nodes",
	"broker/plugins/doctor:DataDir":           "only reads",
	"broker/store:PutRecord":                  "the mechanism itself",
	"broker/store/datadir:PinRecord":          "the mark of lunemq import, see store.IsRestored",
	"scripting:DataDir":                       "a cache of compiled modules",
	"telemetry/snmp:DataDir":                  "an old boot count would let recorded SNMPv3 messages be replayed",
	"scripting/lua/lualib/mongodb:Collection": "a collection of MongoDB",
}

// storageCall matches the ways in which code can store something.
var storageCall = regexp.MustCompile(`\.(PutRecord|PinRecord|SaveState|SaveRecords|Shared|Collection|Mirror|Consume)\(|\.(DataDir)\b|(spool\.\w*Config)\{`)

// TestIntegration_BackupKnowsEveryKind fails if a package begins to store something, and the test of backups does not have it. The
// records of the cluster, and new files, are found by compareStores and checkFiles.
func TestIntegration_BackupKnowsEveryKind(t *testing.T) {
	root := os.DirFS(e2etest.Path())
	for _, top := range []string{"broker", "scripting", "telemetry"} {
		err := fs.WalkDir(root, top, func(path string, _ fs.DirEntry, err error) error {
			dir := filepath.Dir(path)
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(dir, "test") || dir == "broker/shared" {
				return err
			}
			text, err := fs.ReadFile(root, path)
			for _, m := range storageCall.FindAllStringSubmatch(string(text), -1) {
				writer := dir + ":" + m[1] + m[2] + m[3]
				if otherWriters[writer] == "" && !slices.ContainsFunc(kinds, func(k kind) bool { return slices.Contains(k.writers, writer) }) {
					t.Errorf("%s stores data that the test of backups lacks: add %q to kinds, or with a reason to otherWriters", path, writer)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
