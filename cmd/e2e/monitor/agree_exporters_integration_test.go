//go:build integration

package monitor

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

// still says why a metric, or a row that the catalogue declares, does not move
// here. With chance it may or may not; without, it fails when it does.
type still struct {
	pattern string // of a cell without its part: a name, a * stands for anything
	chance  bool
	why     string
}

var stillMetrics = []still{
	{"router_matches_remote", false, "there is no other node: the cluster's tests move it"},
	{"cluster_*", false, "as before"},
	{"replica*", false, "as before"},
	{"member_*", false, "as before"},
	{"netsplit_*", false, "as before"},
	{"deliveries_*_over", false, "as before"},
	{"messages_dropped{reason=link_*}", false, "as before"},
	{"hook_call_errors", false, "a plugin in Go that panics: broker/hook's tests have one, the broker none"},
	{"tracing_*", false, "there is no collector: the plugin's tests move them"},
	{"events_dropped", false, "it takes a backlog of events: the tests of package lifecycle have one"},
	{"probe_lost", false, "it takes a planted fault: the plugin's tests have one"},
	{"probe_duplicates", true, "only if the probe is disconnected at the wrong moment"},
	{"health_ready", true, "the broker is ready at each reading"},
	{"limit_descriptors", false, "the process' own bound, which nobody changes while it runs"},
	{"limit_disk_available_bytes", true, "it moves when anybody on the machine writes to the disk"},
	{"limit_descriptors_used", true, "connections come and go, and may be as many again"},
	{"system_run_queue", true, "goroutines that wait at the very moment"},
	{"system_utilization", true, "a share that may be the same again"},
	{"go_memory_stacks_bytes", true, "stacks come in big pieces"},
	{"go_memory_released_bytes", true, "memory is given back when it is quiet"},
	{"messages_dropped{reason=none}", false, "no reason: only a fault could count there"},
	{"messages_dropped{reason=no_permission}", false, "an access file that changes while messages wait: tests of package broker have one"},
	{"messages_dropped{reason=operator}", false, "no command deletes single copies: session disconnect --cleanup ends the session"},
	{"messages_dropped{reason=user_full}", false, "a disk that is nearly full: TestMemory_Users has one in memory"},
	{"messages_dropped{reason=store_failed}", false, "a store that lost what it has counted: broker/conn's tests have one"},
	{"*reason_code=other}", false, "the decoder refuses codes that the standard does not permit, and none is sent"},
	{"mqtt_puback_sent{mqtt_version=5,reason_code=unspecified_error}", false, "the broker has no use for it"},
	{"mqtt_pubrec_sent{mqtt_version=5,reason_code=unspecified_error}", false, "the broker has no use for it"},
	{"mqtt_pubrec_sent{mqtt_version=5,reason_code=impl_specific_error}", false, "a store that fails: broker/conn's tests have one"},
	{"mqtt_pub*_sent{mqtt_version=5,reason_code=packet_id_in_use}", false, "an identifier in use is a protocol error, or a repetition"},
	{"mqtt_pub*_sent{mqtt_version=5,reason_code=payload_format_invalid}", false, "payloads are not looked into"},
	{"mqtt_disconnect_sent{mqtt_version=5,reason_code=normal_disconnect}", false, "only clients leave without a reason"},
	{"mqtt_auth_sent{mqtt_version=5,reason_code=reauthenticate}", false, "only clients begin a re-authentication"},
}

// moved returns which metrics, and which rows that the catalogue declares, did
// not move though they should, or did though they cannot.
func moved(readings []map[string]int64) (bad []string) {
	did, known := map[string]bool{}, map[string]bool{}
	entries := telemetrytest.Metrics().Entries
	for _, e := range entries {
		for _, part := range partsOf(&e) {
			if strings.HasPrefix(part, "bucket") {
				continue
			}
			any := false
			for _, name := range rowsOf(readings, cell{&e, "", part}) {
				m := movedRow(readings, name, e.Kind)
				any = any || m
				if e.Table == "packet" || e.Table == "drop" {
					did[name], known[name] = m, true
				}
			}
			name := cell{&e, "", part}.String()
			did[name], known[name] = any, true
		}
	}
	used := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(known)) {
		i := slices.IndexFunc(stillMetrics, func(s still) bool { return fits(s.pattern, name) })
		switch {
		case i < 0 && !did[name]:
			bad = append(bad, name+" did not move")
		case i >= 0 && did[name] && !stillMetrics[i].chance:
			bad = append(bad, name+" moved, although "+stillMetrics[i].why)
		}
		if i >= 0 {
			used[stillMetrics[i].pattern] = true
		}
	}
	for _, s := range stillMetrics {
		if !used[s.pattern] {
			bad = append(bad, s.pattern+" is no metric")
		}
	}
	return bad
}

// fits reports whether a name is of a pattern with at most one *.
func fits(pattern, name string) bool {
	head, tail, star := strings.Cut(pattern, "*")
	return name == pattern || star && len(name) >= len(head)+len(tail) && strings.HasPrefix(name, head) && strings.HasSuffix(name, tail)
}

// rowsOf returns the cells of a metric in all readings.
func rowsOf(readings []map[string]int64, c cell) []string {
	set := map[string]bool{}
	for _, r := range readings {
		for name := range r {
			if name == c.String() || strings.HasPrefix(name, c.String()+"{") {
				set[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(set))
}

// movedRow reports whether a counter is above 0, or a gauge had two values; a
// row that came later had none before.
func movedRow(readings []map[string]int64, name string, k metric.Kind) bool {
	values := map[int64]bool{}
	for _, r := range readings {
		v, is := r[name]
		if k != metric.KindGauge && v > 0 {
			return true
		}
		if !is {
			v = metric.None
		}
		values[v] = true
	}
	return k == metric.KindGauge && len(values) > 1
}

// agreeing is the broker under test.
type agreeing struct {
	*traffic
	*collector
	ca      *certtest.CA
	cert    *certtest.Pair
	options []string
	// expected has the rows of metrics show that must be above 0 before the next reading.
	expected []string
}

// expect notes rows that will soon be above 0. The next steps run meanwhile.
func (x *agreeing) expect(names ...string) { x.expected = append(x.expected, names...) }

// startAgreeing starts a broker that finds a session with messages in its store,
// and has every kind of listener and target.
func startAgreeing(t *testing.T) *agreeing {
	t.Helper()
	x := &agreeing{collector: listenGraphite(t), ca: certtest.NewCA(t, "authority")}
	x.cert = x.ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(100 * 24 * time.Hour) })
	dir := t.TempDir()
	told := trapd(t, dir)
	_, graphite, _ := strings.Cut(x.graphite.Addr().String(), ":")
	certtest.Write(t, dir, "passwd", []byte(""))
	for _, sub := range []string{"lua", "data"} {
		if err := e2etest.Mkdir(filepath.Join(dir, sub)); err != nil {
			t.Fatal(err)
		}
	}
	certtest.Write(t, dir, "rules", []byte(agreeACL))
	certtest.Write(t, dir, "lua/agree.lua", []byte(agreeScript))
	x.options = []string{"allow_anonymous=off", "plugins.passwd=on", "passwd.password_file=" + dir + "/passwd", "acl.acl_file=" + dir + "/rules",
		"acl.acl_reload_interval=0", "passwd.password_reload_interval=0",
		"plugins.lua=on", "plugins.lua.priority=1", "script.nr_lua_states=2", "script.max_states=4",
		"listener.cafile=" + x.ca.CertFile, "listener.certfile=" + x.cert.CertFile, "listener.keyfile=" + x.cert.KeyFile,
		"listener.ssl.t=127.0.0.1:0", "listener.ws.t=127.0.0.1:0", "listener.wss.t=127.0.0.1:0", "listener.https.t=127.0.0.1:0",
		"listener.tcp.one=127.0.0.1:0", "listener.tcp.one.max_connections=1",
		"listener.tcp.acme=127.0.0.1:0", "listener.tcp.acme.mountpoint=acme", "listener.tcp.acme.auth_plugins=lua",
		"listener.tcp.old=127.0.0.1:0", "listener.tcp.old.allowed_protocol_versions=4",
		"mqtt_connect_timeout=3000", "max_packet_size=256kB", "max_output_bytes=64kB", "max_offline_messages=10", "max_subscriptions_per_client=5",
		"systree_interval=1000", "graphite_enabled=on", "graphite_host=127.0.0.1", "graphite_port=" + graphite, "graphite_prefix=agree",
		"graphite_include_labels=on", "graphite_interval=1000", "graphite.away.host=127.0.0.1", "graphite.away.port=" + e2etest.FreePort(t),
		"graphite.away.interval=1000", "graphite.away.buffer=1000", "graphite.away.reconnect_timeout=1000", "graphite.away.include_labels=on",
		"snmp.listen=127.0.0.1:0", "snmp.community.ops=sesame", "snmp.target.noc=" + told.addr, "snmp.target.noc.community=told",
		"snmp.target.away=127.0.0.1:" + e2etest.FreePort(t, told.addr[len("127.0.0.1:"):]), "snmp.target.away.community=told", "snmp.target.away.kind=inform"}
	addUser(t, dir+"/passwd", "file", "secret")
	// Snapshot numbers restart with the broker, so the collector must not hear the first process.
	d := e2etest.StartProcess(t, dir, append(slices.Clone(x.options), "graphite_enabled=off")...)
	x.traffic = &traffic{Process: d, t: t}
	c := x.client(packet.Connect{ClientID: "stored", HasSessionExpiry: true, SessionExpiry: 10000})
	c.Subscribe(1, "open/stored")
	c.Send(&packet.Disconnect{})
	c.Ended()
	from := x.client(packet.Connect{})
	for range 3 {
		from.Publish(packet.Publish{Topic: "open/stored", QoS: 1, Payload: []byte("kept")})
	}
	d.Stop()
	x.Process = e2etest.StartProcess(t, dir, x.options...)
	x.collector.d, x.n = x.Process, newNMS(t, x.Ready["snmp.1"])
	x.subscribe(t, "-u", "lua", "-i", "watcher")
	return x
}

// listeners connects through every kind of listener; what it leaves open stays.
func (x *agreeing) listeners() {
	t := x.t
	for scheme, name := range map[string]string{"ssl": "ssl.t", "ws": "ws.t", "wss": "wss.t"} {
		o := paho.NewClientOptions().AddBroker(scheme + "://" + x.Ready[name] + "/mqtt").SetClientID(name).SetUsername("lua").SetTLSConfig(x.ca.Client())
		c := paho.NewClient(o)
		e2etest.WaitToken(t, c.Connect())
		e2etest.WaitToken(t, c.Publish("open/doors", 1, false, "x"))
		t.Cleanup(func() { c.Disconnect(0) })
	}
	web := http.Client{Transport: &http.Transport{TLSClientConfig: x.ca.Client()}}
	if r, err := web.Get("https://" + x.Ready["https.t"] + "/metrics"); err != nil {
		t.Fatal(err)
	} else {
		r.Body.Close()
	}
	if c, err := tls.Dial("tcp", x.Ready["ssl.t"], &tls.Config{}); err == nil { // it does not trust us
		c.Close()
	}
}

// scripts makes scripts wait, fail, be too slow and be read again.
func (x *agreeing) scripts() {
	cached := packet.Connect{Username: "cached", HasUsername: true}
	x.client(cached).Publish(packet.Publish{Topic: "cached/x", QoS: 1})
	x.unanswered(packet.Connect{Username: "error", HasUsername: true})
	x.unanswered(packet.Connect{Username: "endless", HasUsername: true})
	x.client(packet.Connect{}).Publish(packet.Publish{Topic: "open/lua/yes", QoS: 1})
	x.client(packet.Connect{Username: "file", HasUsername: true, HasPassword: true, Password: []byte("secret")})
	var all sync.WaitGroup
	for range 12 { // more than there are states
		c := x.client(packet.Connect{})
		all.Go(func() {
			for range 20 {
				c.Publish(packet.Publish{Topic: "open/slow", QoS: 1})
			}
		})
	}
	all.Wait()
	flood := x.client(packet.Connect{})
	for range 6000 {
		flood.Send(&packet.Publish{Topic: "open/flood"})
	}
	x.await("counter.script_events_dropped", some)
	x.write("lua/agree.lua", agreeScript+"-- again\n")
	x.await("counter.script_reloads", some)
	x.write("lua/broken.lua", "broken(")
	x.await("counter.script_load_errors", some)
}

// files reads files again that are right, and wrong ones.
func (x *agreeing) files() {
	key := "/" + filepath.Base(x.cert.CertFile)
	folder := filepath.Dir(x.cert.CertFile)
	certtest.Write(x.t, folder, key, []byte("none"))
	x.write("rules", "nonsense\n")
	x.write("passwd", "nonsense\n")
	x.Hangup()
	for _, name := range []string{"acl_reload_errors", "passwd_reload_errors", "certificate_reload_errors"} {
		x.await("counter."+name, some)
	}
	renewed := x.ca.Issue(x.t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(200 * 24 * time.Hour) })
	certtest.Write(x.t, folder, key, renewed.CertPEM)
	certtest.Write(x.t, filepath.Dir(x.cert.KeyFile), filepath.Base(x.cert.KeyFile), renewed.KeyPEM)
	x.write("rules", agreeACL+"# again\n")
	x.write("passwd", "")
	addUser(x.t, x.Dir+"/passwd", "file", "secret")
	x.Hangup()
	for _, name := range []string{"acl_reloads", "passwd_reloads", "config_reloads"} {
		x.await("counter."+name, some)
	}
	x.await("gauge.listener_certificate_days{listener=ssl.t}", func(n int64) bool { return n > 150 })
	x.write("data/runtime.conf", "nonsense\n")
	x.Hangup()
	x.await("counter.config_reload_errors", some)
	x.write("data/runtime.conf", "")
}

func (x *agreeing) probe() {
	x.admin(x.t, "set", "probe.enabled=on", "probe.interval=1")
	x.expect("counter.probe_received{target=lunemq@127.0.0.1}")
}

// tracing is turned on without spans, because Graphite gets only the metrics of features in use.
func (x *agreeing) tracing() {
	x.admin(x.t, "set", "tracing.enabled=on", "tracing.endpoint=http://127.0.0.1:1", "tracing.ratio=0%")
}

func (x *agreeing) presence() {
	x.admin(x.t, "set", "plugins.events=on", "presence.p.clients=watched", "presence.p.alarm_after=1")
	x.client(packet.Connect{ClientID: "watched"}).Close()
	x.expect("counter.events_published")
	x.await("gauge.presence_missing", some)
}

// limits comes near the limits of disk, memory and connections.
func (x *agreeing) limits() {
	x.admin(x.t, "set", "global_max_connections=5000", "listener.tcp.one.max_connections=2", "min_free_disk=100%")
	x.await("gauge.alarm_active{alarm=disk_low,subject="+x.Dir+"/data}", some)
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		c := x.client(packet.Connect{Version: v, ClientID: "stored", HasSessionExpiry: true, SessionExpiry: 10000})
		c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "open/new", QoS: 1}}})
		x.await("counter.store_errors", some)
		c = x.client(packet.Connect{Version: v})
		for q := mqtt.AtLeastOnce; q <= mqtt.ExactlyOnce; q++ {
			c.Send(&packet.Publish{Topic: "open/to/full", QoS: q, PacketID: uint16(q)})
			_, _ = c.Receive()
		}
	}
	x.client(packet.Connect{}).Publish(packet.Publish{Topic: "open/sink/web"})
	x.client(packet.Connect{}).Publish(packet.Publish{Topic: "open/stream/ring"})
	x.await("counter.spool_dropped_store{spool=sink.web}", some)
	x.await("counter.stream_dropped{stream=ring}", some)
	_, _, big := x.dial("tcp.default", packet.Connect{})
	if _, err := big.Write(append([]byte{0x30, 0x80, 0x80, 0x0C}, make([]byte, 150<<10)...)); err != nil { // a part of 192 kB
		x.t.Fatal(err)
	}
	x.admin(x.t, "set", "memory_limit=20MB", "min_free_disk=1GB")
	x.await("gauge.alarm_active{alarm=memory_severe,subject=}", some)
	x.unanswered(packet.Connect{Version: mqtt.V311})
	x.await("counter.connections_shed", some)
	x.admin(x.t, "set", "memory_limit=8GB")
	x.await("gauge.alarm_active{alarm=memory_severe,subject=}", func(n int64) bool { return n == 0 })
	back := x.client(packet.Connect{ClientID: "full", HasSessionExpiry: true, SessionExpiry: 1000}) // whose queue has left memory
	back.Take()
}

// TestAcceptance_Agreement changes every metric. All exporters must show the same numbers for the
// same snapshot, for every metric, label and part of a histogram, and nothing else. Then the test
// changes the output of single exporters, and the comparison must find each change.
func TestAcceptance_Agreement(t *testing.T) {
	const planted = 50 // lines of each exporter that get faults
	x := startAgreeing(t)
	defer func() {
		if t.Failed() {
			all := x.Log.String()
			t.Logf("the log ends with\n%s", all[max(0, len(all)-4000):])
		}
	}()
	var readings []map[string]int64
	var last *reading
	take := func() {
		t.Helper()
		for _, name := range x.expected {
			x.await(name, some)
		}
		x.expected = nil
		last = x.read(t)
		cells, bad := agree(last.lines, len(readings) == 0)
		for _, b := range bad[:min(len(bad), 30)] {
			t.Errorf("at snapshot %s: %s", last.number, b)
		}
		t.Logf("snapshot %s: %d numbers by %d exporters, %d complaints", last.number, len(cells), len(exporterNames), len(bad))
		readings = append(readings, cells)
	}
	take()
	x.client(packet.Connect{ClientID: "stored", HasSessionExpiry: true, SessionExpiry: 10000}).Take()
	for _, step := range []func(){x.sessions, x.answers, x.refusals, x.drops, x.listeners, x.scripts, x.files, x.webhooks, x.bridges, x.tracing,
		x.probe, x.presence, x.jobs, x.custom, x.sinks, x.sources, x.delayed, x.streams, x.sparkplug, x.users, x.tokens, x.bans, x.tenants, x.directory, x.worker} {
		step()
	}
	x.expect("counter.exporter_dropped{exporter=graphite,target=away}")
	take()
	x.limits()
	take()
	for _, b := range moved(readings) {
		t.Error(b)
	}
	if !t.Failed() {
		plant(t, last, readings, planted)
	}
}

// unmatched finds the values that no other exporter has: the finer buckets, p95, and quantiles by one of two labels.
var unmatched = regexp.MustCompile(`le="([25]|1e\+07)|\.19\.100\.1\.8\.|latency\.[^.]+\.(p50|p99|max) `)

// plant changes one line of one exporter's output, each time in another way, and checks that the
// comparison finds it. Then it does the same with the list of changed metrics.
func plant(t *testing.T, r *reading, readings []map[string]int64, planted int) {
	tried := 0
	for _, exporter := range exporterNames {
		lines := slices.Sorted(maps.Values(parse(exporter, r.lines[exporter]).line))
		for i := 0; i < len(lines); i += len(lines)/planted + 1 {
			at := lines[i]
			line := r.lines[exporter][at]
			for fault, with := range map[string][]string{"one more": {offset(line)}, "missing": nil, "twice": {line, offset(line)}, "unknown": {line, strings.Replace(line, "1", "77", 1) + "7"}} {
				broken := maps.Clone(r.lines)
				broken[exporter] = slices.Concat(r.lines[exporter][:at], with, r.lines[exporter][at+1:])
				if _, bad := agree(broken, false); len(bad) == 0 && !isFact(strings.TrimPrefix(line, enterprise)) && !strings.HasPrefix(line, enterprise+"18.") &&
					(fault != "one more" || !unmatched.MatchString(line)) {
					t.Errorf("%s: %q %s was not found", exporter, line, fault)
				}
				tried++
			}
		}
	}
	for name := range readings[0] {
		if !strings.HasPrefix(name, "mqtt_subscribe_received") {
			continue
		}
		stopped := make([]map[string]int64, len(readings))
		for i := range readings {
			stopped[i] = maps.Clone(readings[i])
			stopped[i][name] = 0
		}
		if bad := moved(stopped); !slices.Contains(bad, name+" did not move") {
			t.Errorf("that %s stands still was not found: %v", name, bad)
		}
		tried++
	}
	turned := []map[string]int64{{}, {}}
	turned[1]["router_matches_remote"] = 1
	if !slices.ContainsFunc(moved(turned), func(s string) bool { return strings.HasPrefix(s, "router_matches_remote moved") }) {
		t.Error("that router_matches_remote moves was not found")
	}
	t.Logf("%d planted faults", tried)
}

// offset adds one to a line's value, which is its last number, or in Graphite
// the one before the time.
func offset(line string) string {
	words := strings.Fields(line)
	at := len(words) - 1
	if strings.HasPrefix(line, "agree.") {
		at = 1
	}
	n := int64(0)
	fmt.Sscan(words[at], &n)
	words[at] = fmt.Sprint(n + 1)
	return strings.Join(words, " ")
}
