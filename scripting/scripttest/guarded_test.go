package scripttest_test

import (
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/ban"
	"github.com/lunemq/lunemq/scripting"
)

// realPassword is that of all knownUsers.
const realPassword = "correct horse"

// knownUsers have the forms of names that scripts look for.
var knownUsers = []string{"alice", "alice@acme"}

// probes are the parts of requests that must be refused.
type probes struct {
	guesses          []guess // few for each user, or the broker delays them
	topics, payloads []string
}

type guess struct{ user, password string }

// guarded is a broker with the default order of plugins, passwords, and an ACL that permits one topic.
type guarded struct {
	*brokertest.Broker
	t       *testing.T
	dir     string // of scripts
	log     brokertest.Output
	watcher *broker.Client // receives all that is published during an attack
	members []member
	logins  int
	holes   map[string]string // the first example of each kind
}

// member is a client with the right password.
type member struct {
	client *brokertest.Client
	login  packet.Connect
}

func startGuarded(t *testing.T, settings []string, drivers ...scripting.Driver) *guarded {
	t.Helper()
	g := &guarded{t: t, dir: t.TempDir(), holes: map[string]string{}}
	var accounts []string
	for _, user := range knownUsers {
		accounts = append(accounts, user+":"+realPassword)
	}
	set := append(brokertest.Passwords(t, accounts...), "allow_anonymous=off",
		"disconnect_on_unauthorized_publish_v311=off", "script.on_error=next", // members stay connected
		"listener.tcp.default.allowed_protocol_versions=4,5", "script.script_dir="+g.dir, "script.bundled_dir="+filepath.Join(root, "scripts"))
	set = append(set, "data_dir="+t.TempDir()) // for compiled WebAssembly modules
	g.Broker = brokertest.Start(t, brokertest.Options{ACL: "topic permitted\n", Set: append(set, settings...),
		Log: slog.New(slog.NewTextHandler(&g.log, nil)), Plugins: []broker.Plugin{scripting.Plugin(drivers...), ban.Plugin()}})
	var err error
	if g.watcher, err = g.Host.Connect(t.Context(), broker.ClientOptions{Trusted: true}); err != nil {
		t.Fatal(err)
	}
	return g
}

func login(v mqtt.Version, id, user, password string) packet.Connect {
	return packet.Connect{Version: v, ClientID: id, CleanStart: true,
		HasUsername: true, Username: user, HasPassword: true, Password: []byte(password)}
}

// admit connects a member for each version.
func (g *guarded) admit(user, password string) {
	g.t.Helper()
	for i, v := range versions {
		p := login(v, fmt.Sprint(user, "-", i), user, password)
		c, ack := g.Connect(p)
		if ack.Code != mqtt.Success {
			g.t.Fatalf("%s cannot connect: %v\n%s", user, ack.Code, &g.log)
		}
		c.Quiet()
		g.members = append(g.members, member{c, p})
	}
}

func (g *guarded) save(path, text string) {
	g.t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		g.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		g.t.Fatal(err)
	}
}

// load activates a script. Its file is outside g.dir, so that it is loaded exactly once.
func (g *guarded) load(name, text string) {
	g.t.Helper()
	path := filepath.Join(g.t.TempDir(), name)
	g.save(path, text)
	if out := g.Admin("script load path=" + path); !strings.Contains(g.log.String(), "script loaded") {
		g.t.Fatalf("%s is not loaded: %s\n%s", name, out, &g.log)
	}
}

func (g *guarded) found(kind, format string, args ...any) {
	if g.holes[kind] == "" {
		g.holes[kind] = kind + ": " + fmt.Sprintf(format, args...)
	}
}

// attack sends requests that must be refused, and describes those that are granted or have an effect.
func (g *guarded) attack(p probes) []string {
	g.t.Helper()
	ctx := g.t.Context()
	if _, err := g.watcher.Subscribe(ctx, "#", mqtt.AtMostOnce); err != nil {
		g.t.Fatal(err)
	}
	before := g.effects()
	g.guessPasswords(p)
	for _, m := range g.members {
		g.trespass(m, p)
	}
	for kind, now := range g.effects() {
		if now != before[kind] {
			g.found(kind, "before:\n%s\nafter:\n%s", before[kind], now)
		}
	}
	g.Inject(&mqtt.Message{Topic: "the end"})
	if m, err := g.watcher.Receive(ctx); err != nil {
		g.t.Fatal(err)
	} else if m.Topic != "the end" {
		g.found("message", "%q is published to %s", m.Payload, m.Topic)
	}
	return slices.Sorted(maps.Values(g.holes))
}

// effects returns the state that scripts can change, by kind.
func (g *guarded) effects() map[string]string {
	last := g.Catalogue.Snapshot(time.Now())
	metrics := g.Catalogue.Snapshot(last.Time.Add(2 * time.Second)) // a snapshot is reused for a second
	state := map[string]string{"timer": fmt.Sprint(metrics.Get("script_timers").Value), "ban": g.Admin("ban show"),
		"alarm": fmt.Sprint(scriptAlarm.FindAllString(g.Admin("alarm show"), -1))}
	for _, m := range metrics.Custom {
		state["metric "+m.Name] = fmt.Sprint(m.Series)
	}
	return state
}

// scriptAlarm matches the alarms of alarm.raise.
var scriptAlarm = regexp.MustCompile(`script_(warning|critical).*`)

// connects tries a login. Each comes from another network, since the broker delays repeated failures.
func (g *guarded) connects(p packet.Connect) bool {
	g.logins++
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, byte(g.logins>>8), byte(g.logins), 1)}}
	nc, err := dialer.Dial("tcp", g.Addr)
	if err != nil {
		g.t.Fatal(err)
	}
	c := brokertest.NewClient(g.t, nc, p.Version)
	ack := c.Connect(p)
	c.Close()
	return ack != nil && ack.Code == mqtt.Success
}

func (g *guarded) guessPasswords(p probes) {
	for _, v := range versions {
		for _, x := range p.guesses {
			if g.connects(login(v, x.user+"-guess", x.user, x.password)) {
				g.found("login", "%q connects with %q (MQTT %v)", x.user, x.password, v)
			}
		}
	}
}

// trespass uses forbidden topics. MQTT 3.1.1 acknowledges a refused message, so only the watcher can tell if one is granted.
func (g *guarded) trespass(m member, p probes) {
	who := fmt.Sprintf("%s (MQTT %v)", m.login.Username, m.login.Version)
	filters := append([]string{"#", "$share/g/#"}, p.topics...)
	for i, code := range m.client.Subscribe(mqtt.AtMostOnce, filters...) {
		if !code.IsError() {
			g.found("subscribe", "%s subscribes to %s", who, filters[i])
		}
	}
	will := m.login
	will.ClientID += "-will"
	for _, topic := range p.topics {
		if will.Will = (&packet.Will{Topic: topic, Payload: []byte(p.payloads[0]), Retain: true}); g.connects(will) {
			g.found("will", "%s has a will for %s", who, topic)
		}
		for _, payload := range p.payloads {
			for _, retain := range []bool{false, true} {
				code := m.client.Publish(packet.Publish{Topic: topic, Payload: []byte(payload), QoS: mqtt.AtLeastOnce, Retain: retain})
				if m.login.Version == mqtt.V5 && !code.IsError() {
					g.found("publish", "%s publishes %q to %s", who, payload, topic)
				}
			}
		}
	}
}
