//go:build integration

package monitor

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// incident is a failure with its signs. No other incident may have them.
type incident struct {
	name  string
	stage func(*site)
	// graph and legend name a line of the overview, and shows checks its last value.
	graph, legend string
	shows         func(float64) bool
	snmp          string // a pattern for the walk of node 1
	notification  string
}

func above(limit float64) func(float64) bool { return func(v float64) bool { return v > limit } }

var incidents = []incident{
	{"dead-node", func(p *site) { p.Kill(3) },
		"Replicas of the least protected node", "in sync", func(v float64) bool { return v == 2 },
		`lmqMemberState\.".*\.3" = failedOver`, "lmqNodeFailedOverAlarm"},
	{"stalled-subscriber", func(p *site) { _ = p.subscriber.Process.Signal(syscall.SIGSTOP) },
		"Longest wait for a connected subscriber", "_1", above(20), `lmqSlowSubscriberWaitSeconds\.""\."app" = ([2-9]\d|\d{3})`, ""},
	{"failing-script", func(p *site) { p.script("m.limits.high") },
		"Script and webhook errors", "limits_lua", above(1), `lmqScriptHookErrors\."limits.lua".* = [1-9]`, "lmqScriptFailingAlarm"},
	{"sink-down", func(p *site) { p.database.Close() },
		"Backlog of sinks, bridges and queues", "sink_archive", above(500), `lmqSinkState\."archive" = down`, "lmqSinkDownAlarm"},
	{"wrong-passwords", (*site).guessPasswords,
		"Logins", "bad credentials", above(1), `lmqLoginFailures\.0 = [1-9]`, "lmqAuthFailuresAlarm"},
}

// TestAcceptance_Incidents stages each incident on three nodes, and looks for its signs in graphite-web, SNMP and snmptrapd.
// With SHOTS=DIRECTORY it saves the dashboards and the SNMP tables; docs/graphite.png is sink-down-overview.png.
func TestAcceptance_Incidents(t *testing.T) {
	for _, x := range incidents {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			p := startSite(t)
			<-time.After(40 * time.Second)
			p.expect("")
			x.stage(p)
			<-time.After(50 * time.Second)
			p.expect(x.name)
			if x.notification != "" {
				p.notifications.await(x.notification)
			}
			if x.name == "dead-node" {
				p.checkFailover()
			}
			p.view(x.name)
		})
	}
}

// site is a cluster with passwords, an ACL, a script, a sink, the probe and steady traffic.
type site struct {
	*e2etest.Cluster
	graphite      *graphiteStack
	notifications *notifications
	database      *httptest.Server
	subscriber    *exec.Cmd
	addresses     []string // of the nodes
	logins        atomic.Int64
	began         time.Time
}

func startSite(t *testing.T) *site {
	p := &site{Cluster: e2etest.NewCluster(t), graphite: startGraphiteWith(t, "4s"), notifications: collect(trapd(t, t.TempDir())),
		database: httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))}
	t.Cleanup(p.database.Close)
	p.write(filepath.Join(p.Dir, "acl"), "user device\ntopic write plant/#\nuser app\ntopic read plant/#\n")
	p.script("100")
	p.Replicas = 3
	p.Set = append(brokertest.Passwords(t, "device:secret", "app:secret"), "allow_anonymous=off", "acl.acl_file="+p.Dir+"/acl",
		"graphite_enabled=on", "graphite_host=127.0.0.1", "graphite_port="+p.graphite.line, "graphite_interval=4000",
		"snmp.listen=127.0.0.1:0", "snmp.community.ops=sesame", "snmp.target.noc="+p.notifications.addr, "snmp.target.noc.community=told",
		"snmp.target.noc.kind=inform", "probe.enabled=on", "plugins.lua=on", "sink.archive.topic=plant/#", "sink.archive.url="+p.database.URL)
	p.Start(1, 2, 3)
	p.Nodes[1].Admin(t, "cluster", "show", "--wait=60")
	for _, d := range p.Nodes[1:4] {
		p.addresses = append(p.addresses, d.Ready["tcp.default"])
	}
	p.subscriber = exec.Command(e2etest.Tool(t, "mosquitto_sub"), "-h", "127.0.0.1", "-p", p.Nodes[1].Port("tcp.default"),
		"-u", "app", "-P", "secret", "-i", "app", "-c", "-q", "1", "-k", "600", "-t", "plant/#")
	e2etest.Background(t, p.subscriber, nil)
	t.Cleanup(func() { _ = p.subscriber.Process.Kill() })
	for i := range 30 {
		go p.device(t.Context(), i)
	}
	p.began = time.Now()
	return p
}

func (p *site) write(file, text string) {
	_ = e2etest.Mkdir(filepath.Dir(file))
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		p.T.Fatal(err)
	}
}

// script installs a hook on all nodes that compares temperatures with a Lua expression.
func (p *site) script(limit string) {
	for i := 1; i <= 3; i++ {
		p.write(filepath.Join(p.Data(i), "lua", "limits.lua"), `hooks = { auth_on_publish = function(m)
			if m.topic:match("temperature$") and tonumber(m.payload) > `+limit+` then return false end end }`)
	}
}

// login connects to the nodes in turn, as through a load balancer. It returns nil if that fails.
func (p *site) login(ctx context.Context, as client.Credentials) *client.Session {
	nc, err := net.Dial("tcp", p.addresses[p.logins.Add(1)%3])
	if err != nil {
		return nil
	}
	s, _ := client.Open(ctx, nc, mqtt.V5, as)
	return s
}

// device publishes once a second, and reconnects now and then.
func (p *site) device(ctx context.Context, i int) {
	for <-time.After(rand.N(time.Second)); ctx.Err() == nil; <-time.After(100 * time.Millisecond) {
		s := p.login(ctx, client.Credentials{ClientID: fmt.Sprint("device", i), Username: "device", Password: "secret"})
		for left := 5 + rand.N(60); s != nil; left-- {
			topic := fmt.Sprintf("plant/%d/%s", i, []string{"temperature", "pressure"}[left%2])
			_ = s.Publish(ctx, &mqtt.Message{Topic: topic, Payload: []byte("21"), QoS: 1})
			if left == 0 {
				s.Close()
			}
			select {
			case <-time.After(time.Second):
			case <-s.Done():
				s = nil
			}
		}
	}
}

func (p *site) guessPasswords() {
	ctx := p.T.Context()
	go func() {
		for i := 0; ctx.Err() == nil; i++ {
			go p.login(ctx, client.Credentials{ClientID: fmt.Sprint("guess", i), Username: "admin", Password: fmt.Sprint(i)})
			<-time.After(50 * time.Millisecond)
		}
	}()
}

// snmp runs a tool of net-snmp against a node.
func (p *site) snmp(node int, tool string, args ...string) string {
	n := newNMS(p.T, p.Nodes[node].Ready["snmp.1"])
	return n.run(tool, append([]string{"-v2c", "-c", "sesame", "-t", "10", n.at}, args...)...)
}

// expect checks that the overview and SNMP have the signs of one incident, and of no other.
func (p *site) expect(name string) {
	p.T.Helper()
	overview, walk := p.graphite.dashboard("overview", p.began.Unix(), time.Now().Unix()-6), p.snmp(1, "snmpbulkwalk", "-OQ", "lunemq")
	for _, x := range incidents {
		shown := false
		for legend, last := range overview[x.graph] {
			shown = shown || strings.HasSuffix(legend, x.legend) && x.shows(last)
		}
		if polled := regexp.MustCompile(x.snmp).MatchString(walk); shown != (x.name == name) || polled != (x.name == name) {
			p.T.Errorf("during %q, signs of %s in Graphite: %v (%v), in SNMP: %v", name, x.name, shown, overview[x.graph], polled)
		}
	}
	for _, want := range []string{`lmqProbeLost\w*\.0 = 0`, `lmqProbeFailing\w*\.0 = 0`, `lmqProbeReceived\.".*\.3" = [1-9]`, `lmqClusterLeaseHeld\.0 = 1`} {
		if !regexp.MustCompile(want).MatchString(walk) {
			p.T.Errorf("during %q, SNMP lacks %s", name, want)
		}
	}
}

// checkFailover checks the metrics of the two nodes that are left.
func (p *site) checkFailover() {
	walks := p.snmp(1, "snmpbulkwalk", "-OQ", "lunemq") + p.snmp(2, "snmpbulkwalk", "-OQ", "lunemq")
	for pattern, want := range map[string]int{`lmqClusterFailovers\.0 = 1 `: 1, `lmqClusterFailoverMilliseconds\.0 = \d{4,5} `: 1,
		`lmqReplicaLag\.0 = \d\d`: 2, `lmqReplicasMissing\.0 = 3`: 2} {
		if got := len(regexp.MustCompile(pattern).FindAllString(walks, -1)); got != want {
			p.T.Errorf("%d nodes have %s, want %d", got, pattern, want)
		}
	}
}

// view opens the dashboards in Chromium, and saves them with the SNMP tables if that is wanted.
func (p *site) view(incident string) {
	b := e2etest.StartBrowser(p.T)
	b.Size(1440, 1040, "light")
	for _, name := range dashboardNames {
		if name != "overview" && incident != "sink-down" {
			break
		}
		graphs := len(p.graphite.dashboard(name, p.began.Unix(), time.Now().Unix()))
		b.Do(chromedp.Navigate(fmt.Sprintf("http://127.0.0.1:%s/dashboard/lunemq-%s", p.graphite.w, name)))
		b.Until("the dashboard has loaded", func() bool { return e2etest.Eval[bool](b, `document.querySelector(".graph-img") != null`) })
		e2etest.Eval[bool](b, fmt.Sprintf(`navBar.collapse(false), Object.assign(TimeRange, {relativeStartQuantity: "%.0f", relativeStartUnits: "seconds"}),
			timeRangeUpdated(), true`, time.Since(p.began).Seconds()))
		b.Until("all graphs are drawn", func() bool {
			return graphs == e2etest.Eval[int](b, `[...document.querySelectorAll(".graph-img")].filter((i) => i.src.includes("seconds") && i.complete && i.naturalWidth).length`)
		})
		b.Screenshot(incident + "-" + name)
	}
	if b.Shots != "" {
		text := p.snmp(1, "snmpget", polledOIDs(p.T)...)
		for _, table := range []string{"Alarm", "Member", "SlowSubscriber", "Probe", "Sink", "Spool", "ScriptHook", "Resource", "Histogram"} {
			text += "\n" + p.snmp(1, "snmptable", "-Cb", "lmq"+table+"Table")
		}
		p.write(filepath.Join(b.Shots, incident+".txt"), text)
	}
}

var polledRow = regexp.MustCompile("(?m)^\\| `(lmq[^`]+)` \\| `\\.([0-9.]+)` \\|")

// polledOIDs returns the objects that the guide recommends, and checks that their names and numbers agree.
func polledOIDs(t *testing.T) (list []string) {
	guide, err := os.ReadFile(e2etest.Path("docs/guides/monitoring.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range polledRow.FindAllStringSubmatch(string(guide), -1) {
		oid := strings.TrimSpace(newNMS(t, "").run("snmptranslate", "-On", "LUNEMQ-MIB::"+row[1]))
		if list = append(list, oid); oid != enterprise+row[2] {
			t.Errorf("%s is %s", row[1], oid)
		}
	}
	return list
}

func TestIntegration_PolledOIDs(t *testing.T) {
	d := e2etest.StartProcess(t, t.TempDir(), "snmp.listen=127.0.0.1:0", "snmp.community.ops=sesame")
	n := newNMS(t, d.Ready["snmp.1"])
	got := n.run("snmpget", append([]string{"-v2c", "-c", "sesame", "-t", "10", n.at}, polledOIDs(t)...)...)
	if strings.Count(got, "\n") != 10 || strings.Contains(got, "No Such") {
		t.Errorf("got:\n%s", got)
	}
}
