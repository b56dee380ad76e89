//go:build integration

package mosquitto

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// scenario is a configuration and what clients do with it.
type scenario struct {
	// files are by relative path. In their text, @DIR is their directory, @SHARED that of the fixtures, and @0, @1 and
	// @2 are the ports of the listeners.
	files     map[string]string
	reloaded  map[string]string // files that change before a reload; nil = no reload
	listeners []endpoint
	clients   []*visitor
	// differing is a line of the main file that LuneMQ does not honour and must report; "" = there is none.
	differing string
}

type endpoint struct{ websocket, tls bool }

// login is how a client connects.
type login struct {
	listener       int
	user, password string
	hasUser        bool
	certificate    string // common name; "" = none
}

// visitor is a client.
type visitor struct {
	id       string
	version  mqtt.Version
	first    login
	again    *login // it is offline while others publish, and then connects like this; nil = it stays connected
	will     string // topic; "" = none
	filters  []string
	qos      mqtt.QoS // of its subscriptions
	late     string   // filter for retained messages
	messages []message
}

type message struct {
	topic  string
	qos    mqtt.QoS
	retain bool
	size   int
}

var (
	users  = []string{"alice", "bob", "carol", "dev-1"}
	topics = []string{"plant", "plant/gas", "plant/gas/raw", "plant/secret", "office/gas", "office/alice", "home/alice/in", "home/bob/in",
		"home/dev-1/in", "dev/c0/up", "dev/c1/up", "dev/c/2/up", "dev/id-c0", "/plant", "plant//gas", "two words/x", "home/%u/in", "plant/$state"}
	ruleFilters = []string{"#", "#", "plant/#", "plant/#", "plant/+", "+/gas", "+/+", "plant/secret", "office/#", "home/#", "home/+/in", "dev/#",
		"+", "/#", "plant/+/gas", "plant/gas/#", "$SYS/#", "$share/g/#", "home/%u/in", "+/+/#"}
	patterns = []string{"home/%u/#", "home/%u/in", "dev/%c/#", "dev/%c/up", "dev/id-%c", "+/%u", "office/%u", "plant/#", "plant/secret", "#", "%m/plant"}
	filters  = []string{"#", "#", "#", "+/#", "plant/#", "+/gas", "home/+/in", "dev/#", "plant/secret", "office/alice", "+/+", "$SYS/none/#"}
)

// generator makes one scenario.
type generator struct {
	*rand.Rand
	scenario
	perListener bool
	acls        []string // paths
}

func pick[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

// generate returns the scenario of a seed. With differing, it has an option that LuneMQ does not honour.
func generate(seed uint64, differing bool) *scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), files: map[string]string{}}
	g.configuration(differing)
	for i := range 5 + g.IntN(4) {
		g.clients = append(g.clients, g.visitor(i))
	}
	persistent := slices.ContainsFunc(g.clients, func(v *visitor) bool { return v.again != nil })
	if len(g.acls) > 0 && g.chance(30) && (!g.perListener || !persistent) {
		g.reloaded = map[string]string{pick(g, g.acls...): g.aclText()}
	}
	return &g.scenario
}

// word returns a line with a value of one word, in one of the forms that Mosquitto accepts.
func (g *generator) word(name string, value any) string {
	return fmt.Sprint(pick(g, "", "", "", " "), name, pick(g, " ", " ", "   "), value, pick(g, "", "", "", " ", " # comment", "\r"), "\n")
}

func (g *generator) flag(name string, on bool) string {
	if on {
		return g.word(name, pick(g, "true", "true", "1"))
	}
	return g.word(name, pick(g, "false", "false", "0"))
}

func (g *generator) configuration(differing bool) {
	main := "# generated\n\nuser root\n"
	if g.perListener = g.chance(50); g.perListener || g.chance(20) {
		main += g.flag("per_listener_settings", g.perListener)
	}
	shared := ""
	if g.chance(10) {
		shared = g.word("max_qos", 1)
	}
	included := []string{"10.conf", "A.conf", "a.conf", "b.conf"}
	place := func(lines string) {
		if len(included) > 0 && g.chance(30) {
			i := g.IntN(len(included))
			g.files["conf.d/"+included[i]] = lines
			included = slices.Delete(included, i, i+1)
		} else {
			main += lines
		}
	}
	n := 1 + g.IntN(3)
	for i := range n {
		if lines := g.listener(i) + shared; i == 0 {
			main += lines
		} else {
			place(lines)
		}
	}
	if !g.perListener {
		place(g.security())
	}
	for range 2 { // the later value applies
		place(g.general())
	}
	if g.chance(6) {
		place("clientid_prefixes c\n")
	}
	g.files["conf.d/off.conf.disabled"] = "allow_anonymous true\n"
	if differing {
		g.differing = pick(g, "mount_point site/", "queue_qos0_messages true", "max_connections 2",
			"max_keepalive 10", "psk_hint hint", "auto_id_prefix x-", "max_inflight_bytes 100", "http_dir /var/www")
		main += g.differing + "\n"
	}
	g.files["mosquitto.conf"] = main + "include_dir @DIR/conf.d\n"
}

func (g *generator) listener(i int) string {
	e := endpoint{websocket: i > 0 && g.chance(15), tls: g.chance(20)} // Mosquitto 2.0.11 needs a listener without WebSocket
	g.listeners = append(g.listeners, e)
	lines := g.word("listener", fmt.Sprintf("@%d 127.0.0.1", i))
	if i == 0 && !g.perListener && g.chance(25) {
		lines = g.word("port", "@0") + "bind_address 127.0.0.1\n"
	}
	if e.websocket {
		lines += g.word("protocol", "websockets")
	} else if g.chance(20) {
		lines += g.word("protocol", "mqtt")
	}
	if e.tls {
		lines += "cafile @SHARED/ca.crt\ncertfile  @SHARED/server.crt \nkeyfile @SHARED/server.key\n"
	}
	if !e.websocket && (e.tls || g.chance(5)) && g.chance(70) {
		lines += g.flag("require_certificate", true) + g.flag("use_identity_as_username", g.chance(60))
	}
	if g.chance(10) {
		lines += g.flag("use_username_as_clientid", g.chance(80))
	}
	if g.chance(10) {
		lines += g.word("max_connections", -1)
	}
	if g.perListener {
		lines += g.security()
	}
	return lines
}

func (g *generator) security() (lines string) {
	if g.chance(90) {
		lines += g.flag("allow_anonymous", g.chance(70))
	}
	if g.chance(65) {
		lines += "password_file @SHARED/" + pick(g, "all users", "some") + "\n"
	}
	if g.chance(85) {
		name := fmt.Sprint("acl", len(g.acls))
		g.acls, g.files[name] = append(g.acls, name), g.aclText()
		lines += "acl_file @DIR/" + name + "\n"
	}
	if g.chance(15) {
		lines += g.flag("allow_zero_length_clientid", g.chance(30))
	}
	return lines
}

func (g *generator) general() (lines string) {
	for _, line := range []string{
		g.flag("retain_available", g.chance(70)), g.flag("upgrade_outgoing_qos", g.chance(50)), g.flag("persistence", false),
		g.word("max_packet_size", pick(g, 2000, 9000)), g.word("max_queued_messages", 500), // for 0, see findings/mosquitto-unlimited-queue-closes-on-refusal.sh
		g.word("message_size_limit", pick(g, 0, 30, 1000)),
		g.word("max_inflight_messages", pick(g, 0, 1, 10)), g.word("sys_interval", 0), g.flag("set_tcp_nodelay", true),
	} {
		if g.chance(10) {
			lines += line
		}
	}
	return lines
}

func (g *generator) aclText() string {
	text := "# rules\n"
	rules := func() {
		for range g.IntN(5) {
			kind, filter := "topic ", pick(g, ruleFilters...)
			if g.chance(25) {
				kind, filter = "pattern ", pick(g, patterns...)
			}
			access := pick(g, "", "read ", "write ", "readwrite ", "readwrite  ", "deny ")
			if access != "" && g.chance(5) {
				filter = "two words/#"
			}
			text += kind + access + filter + pick(g, "\n", "\n", " \n", "\r\n", "\n\n")
		}
	}
	rules()
	for range g.IntN(6) {
		text += "user " + pick(g, users...) + pick(g, "\n", "  \n")
		rules()
	}
	return text
}

func (g *generator) login() login {
	l := login{listener: g.IntN(len(g.listeners)), hasUser: g.chance(75)}
	if l.hasUser {
		l.user = pick(g, users...)
		if l.password = "secret-" + l.user; g.chance(12) {
			l.user, l.password = pick(g, l.user, "mallory", "+", ""), pick(g, "wrong", "")
		}
	}
	if g.chance(80) {
		l.certificate = pick(g, users...)
	}
	return l
}

var windowOfOne = regexp.MustCompile(`max_inflight_messages +1\b`)

// hasWindowOfOne reports whether Mosquitto may stall when a session changes its user, see
// findings/mosquitto-stalls-after-forbidden-message.sh.
func (g *generator) hasWindowOfOne() bool { return windowOfOne.MatchString(fmt.Sprint(g.files)) }

func (g *generator) visitor(i int) *visitor {
	v := &visitor{id: fmt.Sprint("c", i), version: pick(g, mqtt.V31, mqtt.V311, mqtt.V311, mqtt.V5, mqtt.V5), first: g.login(),
		qos: pick[mqtt.QoS](g, 0, 1, 1, 2), late: pick(g, filters...)}
	switch {
	case g.chance(25):
		v.again = &v.first
		if g.chance(40) && !g.hasWindowOfOne() {
			other := g.login()
			v.again = &other
		}
	case g.chance(25):
		v.id = pick(g, "", fmt.Sprint("c/", i), fmt.Sprint("c+", i), fmt.Sprint("x", i), strings.Repeat("c", 200+i))
	case g.chance(40):
		v.will = pick(g, topics...)
	}
	// Overlapping subscriptions are left out: MQTT leaves the number of deliveries to the broker.
	v.filters = []string{pick(g, filters...)}
	if g.chance(15) {
		v.filters = []string{fmt.Sprintf("$share/g%d/%s", i, pick(g, "#", "plant/#"))}
	} else if g.chance(20) {
		v.filters = []string{"plant/#", "home/#", "office/gas"}
	}
	websocket := g.listeners[v.first.listener].websocket || v.again != nil && g.listeners[v.again.listener].websocket
	for range 3 + g.IntN(6) {
		m := message{topic: pick(g, topics...), qos: pick[mqtt.QoS](g, 0, 1, 1, 1, 2), retain: g.chance(25)}
		if g.chance(2) && !websocket { // lunemq check reports that max_packet_size differs there
			m.size = 5000
		} else if g.chance(10) {
			m.size = 1 // just above a message_size_limit of 30
		}
		v.messages = append(v.messages, m)
	}
	return v
}
