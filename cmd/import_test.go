package cmd_test

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// sampleDB was written by Mosquitto for the clients of TestIntegration_ImportStates.
var sampleDB = e2etest.Path("cmd", "internal", "mosquittodb", "testdata", "mosquitto-2.0.11.db")

// decades is the expiry interval in sampleDB, in seconds.
const decades = 2_000_000_000

var sampleProperties = packet.MessageProperties{PayloadFormat: 1, HasPayloadFormat: true, ContentType: "text/plain", HasContentType: true,
	ResponseTopic: "reply", HasResponseTopic: true, CorrelationData: []byte{0, 1}, HasCorrelationData: true,
	UserProperties: []mqtt.UserProperty{{Key: "unit", Value: "C"}, {Key: "unit", Value: "F"}}}

// persistent returns the CONNECT of a client with a persistent session.
func persistent(v mqtt.Version, id, user string) packet.Connect {
	c := packet.Connect{Version: v, ClientID: id, Username: user, HasUsername: user != ""}
	if v == mqtt.V5 {
		c.SessionExpiry, c.HasSessionExpiry = decades, true
	}
	return c
}

// importTarget is an installation that a test imports into.
type importTarget struct {
	t          *testing.T
	conf, data string
}

func newImportTarget(t *testing.T, rules string) importTarget {
	t.Helper()
	dir := t.TempDir()
	x := importTarget{t, filepath.Join(dir, "lunemq.conf"), filepath.Join(dir, "data")}
	text := "listener.tcp.default = 127.0.0.1:0\nallow_anonymous = on\ncheck_usernames = off\nplugins.passwd = off\n" +
		"acl.acl_file = " + dir + "/acl\ndata_dir = " + x.data + "\n"
	for path, content := range map[string]string{x.conf: text, filepath.Join(dir, "acl"): rules} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return x
}

// run runs lunemq import and checks its status and output.
func (x importTarget) run(status int, args []string, want ...string) {
	x.t.Helper()
	out, got := e2etest.Command(append([]string{"import", "--conf", x.conf}, args...)...)
	if got != status || slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(out, s) }) {
		x.t.Fatalf("import %v: got status %d, want %d and %q in:\n%s", args, got, status, want, out)
	}
}

func (x importTarget) serve(set ...string) *e2etest.Server {
	x.t.Helper()
	return e2etest.Serve(x.t, x.conf, append(set, "data_dir="+x.data)...)
}

func resumeSession(t *testing.T, address string, p packet.Connect) *brokertest.Client {
	t.Helper()
	c, ack := brokertest.Connect(t, address, p)
	if ack == nil || ack.Code != mqtt.Success || !ack.SessionPresent {
		t.Fatalf("%s: got %+v, want its session", p.ClientID, ack)
	}
	return c
}

func takeTopic(t *testing.T, c *brokertest.Client, topic string) *packet.Publish {
	t.Helper()
	p := c.Take()
	if p.Topic != topic {
		t.Fatalf("got %+v, want a message to %s", p, topic)
	}
	return p
}

func TestImport_ClientsResume(t *testing.T) { resumeSample(t, sampleDB) }

// resumeSample imports a file like sampleDB, and has its clients continue.
func resumeSample(t *testing.T, file string) {
	t.Helper()
	x := newImportTarget(t, "topic #\n")
	x.run(0, []string{file, "--mountpoint", "site/=tenant", "--bridge", "local.edge.up=up"},
		"sessions: 6\n", "queued messages: 10 (3 in flight)\n", "retained messages: 3\n", "now published: 1\n",
		"Skipped: queued QoS 0 messages: 2 ", `no listener has the mountpoint "tenant"`)
	r := x.serve("listener.tcp.site=127.0.0.1:0", "listener.tcp.site.mountpoint=tenant")
	address := r.Ready["tcp.default"]
	if code := r.Connect(persistent(mqtt.V5, "meter", "mallory")); code != mqtt.NotAuthorized {
		t.Errorf("another user got %v for an imported session", code)
	}

	meter := resumeSession(t, address, persistent(mqtt.V5, "meter", "alice"))
	p := takeTopic(t, meter, "plant/1/temp")
	properties, err := packet.DecodeProperties(p.Properties)
	if err != nil || !reflect.DeepEqual(properties, sampleProperties) || string(p.Payload) != "21" || p.QoS != 2 || p.Dup || !p.Retain ||
		!slices.Equal(p.SubscriptionIDs, []uint32{300}) || p.MessageExpiry == 0 {
		t.Errorf("got %+v with %+v, %v", p, properties, err)
	}
	legacy := resumeSession(t, address, persistent(mqtt.V311, "legacy", ""))
	if p := takeTopic(t, legacy, "plant/1/temp"); p.QoS != 1 || p.Retain {
		t.Errorf("got %+v, want QoS 1 without RETAIN", p)
	}
	meter.Publish(packet.Publish{QoS: 1, Topic: "plant/3/temp"})
	takeTopic(t, legacy, "plant/3/temp")
	meter.Quiet() // No Local

	// The sender has missed PUBREC, and repeats its message.
	sender := resumeSession(t, address, persistent(mqtt.V311, "sender", "carol"))
	sender.Publish(packet.Publish{QoS: 2, PacketID: 9, Dup: true, Retain: true, Topic: "exact/held", Payload: []byte("held")})
	worker := resumeSession(t, address, persistent(mqtt.V5, "worker", "bob"))
	if rel := brokertest.Next[*packet.Pubrel](worker); rel.PacketID != 2 {
		t.Errorf("got PUBREL %d, want 2", rel.PacketID)
	}
	used := map[uint16]bool{2: true}
	for i, topic := range []string{"exact/3", "exact/4", "exact/5", "exact/6", "exact/held"} {
		p, inFlight := brokertest.Next[*packet.Publish](worker), i < 2
		if p.Topic != topic || p.Dup != inFlight || used[p.PacketID] || inFlight && int(p.PacketID) != 3+i {
			t.Fatalf("got %+v, want %s, in flight: %v", p, topic, inFlight)
		}
		used[p.PacketID] = true
	}
	worker.Quiet()

	tenant := resumeSession(t, r.Ready["tcp.site"], persistent(mqtt.V5, "tenant", "dave"))
	takeTopic(t, tenant, "news")
	tenant.Subscribe(1, "#")
	takeTopic(t, tenant, "hours")
	r.Says("retain show", "plant/1/temp", "exact/held")

	remote := e2etest.ServeWithACL(t, "topic #\n", "allow_anonymous=on")
	cloud := remote.Client(packet.Connect{ClientID: "cloud", CleanStart: true})
	cloud.Subscribe(1, "out/#")
	r.End(0)

	x.serve("plugins.bridge=on", "bridge.tcp.up="+remote.Ready["tcp.default"], "bridge.tcp.up.topic.1=out/# out 1")
	takeTopic(t, cloud, "out/1")
}

// TestImport_ACLApplies: Mosquitto grants every subscription and filters on delivery. Without that filter, an
// imported subscription must not reach more than the ACL file permits.
func TestImport_ACLApplies(t *testing.T) {
	x := newImportTarget(t, "topic write #\ntopic read exact/#\nuser alice\ntopic read plant/#\n")
	x.run(0, []string{sampleDB, "--bridge", "local.edge.up=up"})
	r := x.serve("plugins.bridge=on", "bridge.tcp.up=127.0.0.1:1", "bridge.tcp.up.topic.1=out/# out 1")
	r.Logged("removed subscriptions that it no longer permits")
	r.Says("query 'SELECT payload FROM messages'", "report") // the ACL does not apply to the bridge
	resumeSession(t, r.Ready["tcp.default"], persistent(mqtt.V311, "legacy", "")).Quiet()
	takeTopic(t, resumeSession(t, r.Ready["tcp.default"], persistent(mqtt.V5, "meter", "alice")), "plant/1/temp")
}

// TestImport_ACLAppliesToDollarTopics: an imported subscription is checked even if `topic #` would not permit it.
func TestImport_ACLAppliesToDollarTopics(t *testing.T) {
	sample, err := os.ReadFile(sampleDB)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "mosquitto.db")
	if err := os.WriteFile(file, []byte(strings.Replace(string(sample), "legacyplant/#", "legacy$priv/#", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	x := newImportTarget(t, "topic #\n")
	x.run(0, []string{file})
	x.serve().Logged("removed subscriptions that it no longer permits")
}

// TestImport_BadInput: the data directory is not even created.
func TestImport_BadInput(t *testing.T) {
	x := newImportTarget(t, "topic #\n")
	whole, err := os.ReadFile(sampleDB)
	if err != nil {
		t.Fatal(err)
	}
	file := func(content []byte) string {
		path := filepath.Join(t.TempDir(), "mosquitto.db")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	x.run(2, nil, "specify the persistence file")
	x.run(2, []string{sampleDB, "--mountpoint", "site/="}, "PREFIX=NAME")
	x.run(2, []string{sampleDB, "--bridge", "up"}, "CLIENT_ID=NAME")
	x.run(1, []string{x.conf}, "offset 0: this is not a persistence file", "nothing was changed")
	x.run(1, []string{file(whole[:len(whole)-1])}, "offset ", "truncated")
	x.run(1, []string{file(whole[:len(whole)-1]), "--partial"}, "truncated")
	x.run(1, []string{file(slices.Concat(whole, make([]byte, 512)))}, "unknown record type 0")
	x.run(1, []string{sampleDB, "--set", "persistence.engine=memory"}, "persistence.engine")
	noRetained := whole[:len(whole)-2*16] // without the last two records
	x.run(1, []string{file(noRetained)}, "seems to be truncated", "--partial")
	if _, err := os.Stat(x.data); err == nil {
		t.Error("data_dir was created")
	}
	x.run(0, []string{file(noRetained), "--partial"}, "sessions: 5\n")
}

func TestImport_DataDir(t *testing.T) {
	x := newImportTarget(t, "topic #\n")
	r := x.serve()
	x.run(1, []string{sampleDB, "--replace"}, "is in use by another lunemq")
	r.End(0)
	x.run(0, []string{sampleDB}, "The previous store is kept as ", "bridges of Mosquitto: 1 ") // it has no data of clients
	x.run(1, []string{sampleDB}, "already has sessions", "--replace")
	x.run(1, []string{sampleDB, "--replace", "--bridge", "none=up"}, `no session with the client identifier "none"`)
	r = x.serve()
	resumeSession(t, r.Ready["tcp.default"], persistent(mqtt.V5, "meter", "alice"))
	r.End(0)
	x.run(0, []string{sampleDB, "--replace", "--set", "max_offline_messages=2"}, `max_queue_bytes: 1 (such as "worker")`)
	if kept, _ := filepath.Glob(filepath.Join(x.data, "store.before-*")); len(kept) != 2 {
		t.Errorf("got the previous stores %v, want two", kept)
	}
	if err := os.Mkdir(filepath.Join(x.data, datadir.Cluster), 0o700); err != nil {
		t.Fatal(err)
	}
	x.run(1, []string{sampleDB, "--replace"}, "belongs to a node of a cluster")
}
