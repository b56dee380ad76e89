//go:build integration

package monitor

import (
	"crypto/x509"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/acl"
	"github.com/lunemq/lunemq/broker/plugins/ban"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/plugins/delayed"
	"github.com/lunemq/lunemq/broker/plugins/jwt"
	"github.com/lunemq/lunemq/broker/plugins/ldap"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/broker/plugins/presence"
	"github.com/lunemq/lunemq/broker/plugins/probe"
	"github.com/lunemq/lunemq/broker/plugins/sink"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka/kafkatest"
	"github.com/lunemq/lunemq/broker/plugins/source"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/plugins/users"
	"github.com/lunemq/lunemq/broker/plugins/webhook"
	"github.com/lunemq/lunemq/broker/plugins/workqueue"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/scripting"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

// notifications are those that snmptrapd has received, by name.
type notifications struct {
	*traps
	mu sync.Mutex
	by map[string][]string
}

func collect(x *traps) *notifications {
	n := &notifications{traps: x, by: map[string][]string{}}
	go func() {
		for line := range x.lines {
			_, name, ok := strings.Cut(line, " = OID: LUNEMQ-MIB::")
			if !ok {
				continue // a message of snmptrapd itself
			}
			name, _, _ = strings.Cut(name, "|")
			n.mu.Lock()
			n.by[name] = append(n.by[name], line)
			n.mu.Unlock()
		}
	}()
	return n
}

// await waits for a notification of a name with all the texts.
func (n *notifications) await(name string, want ...string) {
	n.t.Helper()
	for deadline := time.Now().Add(60 * time.Second); ; <-time.After(20 * time.Millisecond) {
		n.mu.Lock()
		found := slices.ContainsFunc(n.by[name], func(line string) bool {
			return !slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(line, w) })
		})
		n.mu.Unlock()
		if found {
			return
		}
		if time.Now().After(deadline) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.t.Fatalf("no %s with %q; it came %d times: %.900q", name, want, len(n.by[name]), n.by[name])

		}
	}
}

// notificationName is the name of an alarm's notification in LUNEMQ-MIB.
func notificationName(a alarm.Name) string {
	name := "lmq"
	for word := range strings.SplitSeq(a.String(), "_") {
		name += strings.ToUpper(word[:1]) + word[1:]
	}
	return name + "Alarm"
}

// startNotifying starts a broker with certificates that have expired or soon will, low thresholds, and a
// store that was last used tomorrow.
func startNotifying(t *testing.T) (*traffic, *notifications) {
	t.Helper()
	dir := t.TempDir()
	received := collect(trapd(t, dir))
	if err := e2etest.Mkdir(filepath.Join(dir, "lua")); err != nil {
		t.Fatal(err)
	}
	s, err := pebblestore.Open(filepath.Join(dir, "data", "store"), pebblestore.Options{Now: func() time.Time { return time.Now().Add(24 * time.Hour) }})
	if err != nil {
		t.Fatal(err)
	}
	var b store.Batch
	b.Add(store.Op{Kind: store.PutRetained, Message: &mqtt.Message{Topic: "open/retained", Payload: []byte("x")}})
	done := make(chan error, 1)
	b.Submit(s, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	ca := certtest.NewCA(t, "authority")
	set := []string{"allow_anonymous=off", "plugins.passwd=on", "plugins.lua=on", "plugins.lua.priority=1", "passwd.password_file=" + dir + "/passwd", "acl.acl_file=" + dir + "/rules",
		"acl.acl_reload_interval=0", "passwd.password_reload_interval=0", "alarm.queue_drops=1", "alarm.auth_failures=1", "max_offline_messages=5",
		"listener.tcp.one=127.0.0.1:0", "listener.tcp.one.max_connections=1", "listener.tcp.ends=127.0.0.1:0",
		"users.dynamic_security_file=" + dir + "/dynamic-security.json",
		// The alarms of these three have a delay, which passes while others are raised.
		"plugins.bridge=on", "bridge.tcp.away=127.0.0.1:1", "bridge.tcp.away.topic.1=open/over/*", "bridge.tcp.away.restart_timeout=1",
		"sink.away.topic=open/away", "sink.away.url=http://127.0.0.1:1/", "source.away.topic=open/away", "source.away.url=kafka://127.0.0.1:1/t",
		"snmp.target.noc=" + received.addr, "snmp.target.noc.community=told", "snmp.target.noc.kind=inform"}
	for name, left := range map[string]time.Duration{"good": 100 * 24 * time.Hour, "soon": 5 * 24 * time.Hour, "over": -30 * time.Minute} {
		p := ca.Issue(t, name, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(left) })
		key := "listener.ssl." + name
		set = append(set, key+"=127.0.0.1:0", key+".certfile="+certtest.Write(t, dir, name+".pem", p.CertPEM), key+".keyfile="+p.KeyFile)
	}
	certtest.Write(t, dir, "rules", []byte(agreeACL))
	certtest.Write(t, dir, "passwd", nil)
	addUser(t, dir+"/passwd", "file", "secret")
	certtest.Write(t, dir, "lua/agree.lua", []byte(agreeScript))
	x := &traffic{Process: e2etest.StartProcess(t, dir, set...), t: t}
	x.client(packet.Connect{}).Publish(packet.Publish{Topic: "open/away", QoS: 1})
	return x, received
}

// causes returns for each alarm a function that raises it, and one that ends it, if it ends immediately. An
// alarm without a cause fails the test.
func causes(x *traffic) map[alarm.Name][2]func() {
	nothing := func() {}
	admin := func(words ...string) func() { return func() { x.Admin(x.t, words...) } }
	file := func(name, text string) func() { return func() { x.write(name, text); x.Hangup() } }
	script := func(text string) func() { return func() { x.write("lua/custom.lua", text) } }
	passwords := func() { x.write("passwd", ""); addUser(x.t, x.Dir+"/passwd", "file", "secret"); x.Hangup() }
	target := startTarget(x.t)
	spool := func(name, url string, payloads ...string) func() {
		return func() {
			x.Admin(x.t, "set", "sink."+name+".topic=open/"+name, "sink."+name+".url="+url, "sink."+name+".max_bytes=1kB")
			from := x.client(packet.Connect{})
			for _, p := range payloads {
				from.Publish(packet.Publish{Topic: "open/" + name, QoS: 1, Payload: []byte(p)})
			}
		}
	}
	removeStream := func() {
		x.Admin(x.t, "set", "stream.old.topic=open/old")
		x.client(packet.Connect{}).Publish(packet.Publish{Topic: "open/old", QoS: 1})
		x.Admin(x.t, "config", "reset", "stream.old.topic")
	}
	holdDelayed := func() {
		x.client(packet.Connect{}).Publish(packet.Publish{Topic: "$delayed/3/open/late", QoS: 1})
		x.Admin(x.t, "set", "min_free_disk=100%")
	}
	loseClient := func() {
		x.Admin(x.t, "set", "presence.p.clients=watched", "presence.p.alarm_after=1")
		x.client(packet.Connect{ClientID: "watched"}).Close()
	}
	return map[alarm.Name][2]func(){
		presence.AlarmMissing:         {loseClient, admin("config", "reset", "presence.p.clients", "presence.p.alarm_after")},
		probe.AlarmFailing:            {admin("set", "probe.enabled=on", "probe.timeout=1", "min_free_disk=100%"), admin("set", "probe.enabled=off", "min_free_disk=1GB")},
		delayed.AlarmOverdue:          {holdDelayed, admin("set", "min_free_disk=1")},
		stream.AlarmUnused:            {removeStream, admin("stream", "purge", "name=old")},
		alarm.SpoolFilling:            {spool("backlog", "http://127.0.0.1:1/", strings.Repeat("x", 1000)), nil},
		alarm.SpoolFull:               {nothing, nil}, // by the one before
		alarm.SpoolDeadLetters:        {spool("bad", target, "wrong", "right"), admin("spool", "purge", "name=sink.bad.rejected")},
		alarm.SpoolUnused:             {admin("config", "reset", "sink.backlog.topic", "sink.backlog.url", "sink.backlog.max_bytes"), admin("spool", "purge", "name=sink.backlog")},
		alarm.ClockSkew:               {nothing, nil},
		alarm.CertificateExpiring:     {nothing, nil},
		alarm.CertificateExpired:      {nothing, nil},
		alarm.ConfigReloadFailed:      {file("data/runtime.conf", "nonsense\n"), file("data/runtime.conf", "")},
		acl.AlarmReloadFailed:         {file("rules", "nonsense\n"), file("rules", agreeACL)},
		passwd.AlarmReloadFailed:      {file("passwd", "nonsense\n"), passwords},
		alarm.CertificateReloadFailed: {file("good.pem", "none"), nil},
		engine.AlarmFailed:            {func() { x.write("lua/broken.lua", "broken(") }, func() { x.write("lua/broken.lua", "hooks = {}") }},
		engine.AlarmLimits: {func() {
			x.unanswered(packet.Connect{Username: "endless", HasUsername: true})
		}, nil},
		engine.AlarmFailing: {func() {
			x.write("failing.lua", `hooks = {on_publish_m5 = function() error("on purpose") end}`)
			x.Admin(x.t, "script", "load", "path="+filepath.Join(x.Dir, "failing.lua"))
			for range 5 {
				x.client(packet.Connect{}).Publish(packet.Publish{Topic: "open/told", QoS: 1})
			}
		}, func() { x.Admin(x.t, "script", "unload", "path="+filepath.Join(x.Dir, "failing.lua")) }},
		alarm.MetricSeriesLimit: {script(`local c = metrics.counter("c", {labels = {"l"}, max_series = 1})
			hooks = {on_start = function() c:inc("a") c:inc("b") end}`), nil},
		resources.AlarmWarning:  {script(`hooks = {on_start = function() alarm.raise("w") end}`), script("hooks = {}")},
		resources.AlarmCritical: {script(`timer.after(0, function() alarm.raise("c", "text", {severity = "critical"}) end)`), script("hooks = {}")},
		engine.AlarmCallback:    {script(`timer.every(0.05, function() error("on purpose") end)`), script("hooks = {}")},
		alarm.ListenerDown:      {admin("listener", "stop", "address=127.0.0.1", "port="+x.Port("tcp.ends")), admin("listener", "restart", "address=127.0.0.1", "port="+x.Port("tcp.ends"))},
		alarm.ConnectionsHigh:   {func() { x.dial("tcp.one", packet.Connect{}) }, nil},
		alarm.RetainedHigh: {func() { // it ends a minute later
			x.Admin(x.t, "set", "max_retained_memory=1")
			brokertest.Eventually(x.t, func() bool { return strings.Contains(strings.Join(x.Admin(x.t, "alarm", "show"), ""), "retained_high") })
			x.Admin(x.t, "set", "max_retained_memory=50%")
		}, nil},
		alarm.QueueDrops: {func() {
			c := x.client(packet.Connect{ClientID: "full", HasSessionExpiry: true, SessionExpiry: 1000})
			c.Subscribe(1, "open/full")
			c.Send(&packet.Disconnect{})
			c.Ended()
			from := x.client(packet.Connect{})
			for range 20 {
				from.Publish(packet.Publish{Topic: "open/full", QoS: 1})
			}
		}, nil},
		alarm.AuthFailures: {func() {
			for range 5 {
				x.refused("tcp.default", packet.Connect{Username: "no", HasUsername: true}, mqtt.BadUserNameOrPassword)
			}
		}, nil},
		webhook.AlarmFailing: {func() {
			x.Admin(x.t, "plugin", "enable", "--name=webhooks")
			x.Admin(x.t, "webhooks", "register", "hook=on_publish_m5", "endpoint=http://127.0.0.1:1/")
			x.client(packet.Connect{}).Publish(packet.Publish{Topic: "open/told", QoS: 1})
		}, admin("webhooks", "deregister", "hook=on_publish_m5", "endpoint=http://127.0.0.1:1/")},
		bridge.AlarmDown:         {nothing, admin("set", "plugins.bridge=off")},
		sink.AlarmDown:           {nothing, admin("set", "sink.away.url="+target)},
		source.AlarmDown:         {nothing, admin("set", "source.away.url="+kafkatest.Start(x.t, 1, "t").URL("t"))},
		users.AlarmImportFailed:  {nothing, func() { x.write("dynamic-security.json", `{"clients": [], "groups": [], "roles": []}`) }},
		jwt.AlarmKeysUnavailable: {admin("set", "plugins.jwt=on", "jwt.away.audience=mqtt", "jwt.away.jwks_url=https://127.0.0.1:1/"), admin("set", "plugins.jwt=off")},
		ldap.AlarmUnavailable:    {admin("set", "plugins.ldap=on", "ldap.url=ldap://127.0.0.1:1,ldap://127.0.0.1:2", "ldap.base_dn=dc=example"), nothing},
		ldap.AlarmServerDown:     {nothing, admin("set", "plugins.ldap=off")}, // ends the one before too
		ban.AlarmFlapping:        {func() { x.flap("nervous") }, admin("ban", "delete", "client-id=nervous")},
		alarm.StoreSlow:          {x.freeze, nil},
		alarm.DiskLow:            {admin("set", "min_free_disk=100%"), admin("set", "min_free_disk=1")},
		alarm.DiskShort: {func() {
			x.Admin(x.t, "tenant", "add", "mountpoint=short")
			x.Admin(x.t, "set", "min_free_disk=100%")
		}, func() {
			x.Admin(x.t, "set", "min_free_disk=1")
			x.Admin(x.t, "tenant", "delete", "mountpoint=short", "--release")
		}},
		alarm.MemoryHigh:   {admin("set", "memory_limit=20MB"), admin("set", "memory_limit=8GB")},
		alarm.MemorySevere: {nothing, nil}, // by the one before
		alarm.StoreFailing: {x.breakStore, nil},
		ban.AlarmNotStored: {script(`hooks = {on_start = function() vmq_api.ban({client_id = "fox"}) end}`), nil},
		scripting.AlarmUnsaved: {script(`kv.ensure_table({name = "t", persistent = true})
			hooks = {on_start = function() kv.insert("t", {key = 1}) end}`), nil},
	}
}

// freeze suspends the process during commits, for longer than alarm.slow_store.
func (x *traffic) freeze() {
	stop := make(chan struct{})
	var busy sync.WaitGroup
	for k := range 8 {
		c := x.client(packet.Connect{})
		busy.Go(func() {
			for id := uint16(1); ; id = id%60000 + 1 {
				select {
				case <-stop:
					return
				default:
				}
				c.Send(&packet.Publish{Topic: fmt.Sprint("open/frozen/", k), QoS: 1, Retain: true, PacketID: id, Payload: make([]byte, 1000)})
				_, _ = c.Receive()
			}
		})
	}
	for range 3 {
		<-time.After(50 * time.Millisecond)
		x.suspend(1300 * time.Millisecond)
	}
	close(stop)
	busy.Wait()
}

// breakStore makes all writes to files fail, and causes one.
func (x *traffic) breakStore() {
	if out, err := exec.Command(e2etest.Tool(x.t, "prlimit"), "--pid", fmt.Sprint(x.Cmd.Process.Pid), "--fsize=1").CombinedOutput(); err != nil {
		x.t.Fatalf("prlimit: %v: %s", err, out)
	}
	c := x.client(packet.Connect{})
	c.Send(&packet.Publish{Topic: "open/kept", QoS: 1, Retain: true, PacketID: 1, Payload: make([]byte, 1000)})
}

// clusterAlarms need a cluster, like the alarms with the numbers 40 to 59. Other tests raise them.
var clusterAlarms = []alarm.Name{
	alarm.SharedRecordsStale,                                                                        // in cmd/e2e/cluster/records_integration_test.go
	alarm.SharedRecordNotApplied, bridge.AlarmIncomplete, sink.AlarmDiffers, workqueue.AlarmDiffers, // TestAcceptance_NodesDisagree
	stream.AlarmDiffers, // in the simulated cluster of cluster/stream_test.go
}

// lastAlarms are raised after the others: first the one with the longest delay, then those of a failed store, which only a
// restart repairs.
var lastAlarms = []alarm.Name{bridge.AlarmDown, alarm.StoreFailing, ban.AlarmNotStored, scripting.AlarmUnsaved}

// TestAcceptance_Notifications raises every alarm by its cause, then stops the broker: snmptrapd receives the
// start, the stop, and each alarm with its severity and its end, and no number is missing.
func TestAcceptance_Notifications(t *testing.T) {
	x, received := startNotifying(t)
	x.client(packet.Connect{}) // the watchdog looks more often while a client is connected
	// The start is sent before the alarms that are already active.
	received.await("lmqStarted", "lmqNotifySeverity.0 = INTEGER: information(2)", "has started", "lmqNotifySequence.0 = Gauge32: 1|")
	received.await("lmqCertificateExpiredAlarm", "ssl.over")
	by := causes(x)
	names := slices.DeleteFunc(telemetrytest.Alarms(), func(a alarm.Name) bool {
		n := a.Entry().Number
		return n >= 40 && n < 60 || slices.Contains(clusterAlarms, a) || slices.Contains(lastAlarms, a)
	})
	var ended []alarm.Name
	for _, name := range append(names, lastAlarms...) {
		if name == alarm.StoreFailing { // some alarms need the store to end
			for _, name := range ended {
				received.await(notificationName(name), "cleared(1)")
			}
		}
		do, ok := by[name]
		if !ok {
			t.Errorf("%s has no cause here", name)
			continue
		}
		do[0]()
		severity := map[alarm.Severity]string{alarm.Warning: "warning(3)", alarm.Critical: "critical(4)"}[name.Entry().Severity]
		received.await(notificationName(name), "lmqNotifySeverity.0 = INTEGER: "+severity, `lmqNodeName.0 = STRING: lunemq@127.0.0.1`)
		if name.Entry().Subject != "" && name != alarm.ConnectionsHigh {
			received.await(notificationName(name), "lmqNotifySubject.0 = STRING: ", "lmqNotifyText.0 = STRING: ")
		}
		if do[1] != nil {
			do[1]()
			ended = append(ended, name)
		}
	}
	if err := x.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	received.await("lmqStopping", "LuneMQ is stopping")
	received.complete()
	_ = x.Cmd.Wait()
	if _, after, _ := strings.Cut(x.Log.String(), "lunemq stopping"); strings.Contains(after, "alarm cleared") {
		t.Errorf("the stop has cleared an alarm:\n%s", after)
	}
}

// complete fails if there is a gap in the sequence numbers.
func (n *notifications) complete() {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	seen, last := map[int]bool{}, 0
	for name, lines := range n.by {
		for _, line := range lines {
			_, text, _ := strings.Cut(line, "lmqNotifySequence.0 = Gauge32: ")
			k := 0
			if _, err := fmt.Sscan(text, &k); err != nil {
				n.t.Errorf("%s has no number: %q", name, line)
			}
			seen[k], last = true, max(last, k)
		}
	}
	for k := 1; k <= last; k++ {
		if !seen[k] {
			n.t.Errorf("notification %d of %d did not come", k, last)
		}
	}
	n.t.Logf("%d notifications of %d types", last, len(n.by))
}
