package main

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
)

// measure is one line of a row in the table.
type measure struct {
	result string // name in the report
	label  string
	target string
}

// row is one scenario of the table, run with the same flags on each peer.
type row struct {
	name     string
	command  string // scenario and flags
	measures []measure
	relay    bool // relay can run this row
	// The following fields are used by some rows only.
	lunemq    []string // lines of LuneMQ's configuration that this row needs
	mosquitto string   // line of Mosquitto's configuration that this row needs
	script    string   // Lua script for LuneMQ; no other peer runs this row
	newAPI    bool     // the script needs a function that the build of --before may lack
	quick     string   // flags that replace some of command in quick runs
	nodes     int      // of a cluster of LuneMQ; 0 = one broker. No other peer runs this row
	tls       string   // value of --tls; "" = connections are not encrypted
}

// suits reports whether a peer can run the row.
func (r row) suits(p peer) bool {
	switch {
	case p.name == "relay":
		return r.relay
	case p.name == "before" && r.newAPI:
		return false
	case p.name == "lunemq-memory" && r.nodes > 0:
		return false
	case p.name == "mochi" && r.tls != "":
		return false
	}
	return r.script == "" && r.nodes == 0 || strings.HasPrefix(p.column, "LuneMQ")
}

// saturated returns the measures of rows in which publishers send as fast as they can, paced those
// of rows in which they send at fixed times.
func saturated(cpu, rate string) []measure {
	return []measure{{"cpu", "CPU µs per message", cpu}, {"rate", "rate, /s", rate}}
}
func paced(cpu, p99 string) []measure {
	return []measure{{"cpu", "CPU µs per message", cpu}, {"p99", "p99, µs", p99}}
}

// loaded returns the measures of saturated rows, with their latency.
func loaded(cpu, p99 string) []measure {
	return append(saturated(cpu, ""), measure{"p99", "p99, µs", p99})
}

const (
	asPeer = "≤ 1.0 × Mosquitto"
	p99    = "≤ Mosquitto's"
	// permits is the simplest script that is called for each message.
	permits = "hooks = { auth_on_publish = function(message) return true end }\n"
	// unlimited lets Mosquitto use all packet identifiers.
	unlimited = "max_inflight_messages 0"
)

var (
	online  = []string{"max_online_messages=-1"}
	offline = []string{"max_offline_messages=-1", "max_online_messages=-1"}
)

// rows returns the rows of the table. Their targets are for LuneMQ.
func rows() []row {
	plain := slices.Concat(trafficRows(), scatteredRows(), realisticRows(), hookRows(), stateRows())
	return append(plain, tlsRows(plain)...)
}

// trafficRows returns the rows that measure messages.
func trafficRows() []row {
	return []row{
		{name: "point to point QoS 0, 10 pairs, saturated", command: "pair", measures: saturated("≤ 0.7", ""), relay: true},
		{name: "the same, one packet per write", command: "pair --single --threads 2", measures: saturated("≤ 1.2", ""), relay: true},
		{name: "point to point QoS 0, a Lua script permits each message", command: "pair",
			measures: saturated("≤ 1.5 more than without", ""), script: permits},
		{name: "50 pairs at 200/s", command: "pair --pairs 50 --rate 200", measures: paced(asPeer, p99), relay: true},
		{name: "1000 pairs at 10/s", command: "pair --pairs 1000 --rate 10", measures: paced(asPeer, p99), relay: true},
		{name: "QoS 1, 10 pairs, saturated", command: "pair --qos 1", measures: loaded("≤ 2.0", "≤ 2600"), mosquitto: unlimited},
		{name: "QoS 1, 50 pairs at 100/s", command: "pair --qos 1 --pairs 50 --rate 100", measures: paced(asPeer, p99)},
		{name: "QoS 2, 10 pairs, saturated", command: "pair --qos 2", measures: loaded("≤ 3.5", "≤ 2600"), mosquitto: unlimited},
		{name: "16 kB payloads QoS 0", command: "pair --size 16384 --window 32", measures: saturated("≤ 1.4 × relay", ""), relay: true},
		{name: "fan-in 100 to 1, QoS 0", command: "fan-in", measures: saturated("≤ 0.9", ""), relay: true, lunemq: online},
		{name: "fan-in 100 to 1, QoS 1", command: "fan-in --qos 1", measures: saturated("≤ 2.0", ""), lunemq: online, mosquitto: unlimited},
		{name: "fan-out 1 to 500, saturated, QoS 0", command: "fan-out", measures: saturated("≤ 0.6", ""), relay: true},
		{name: "fan-out 1 to 500, saturated, QoS 1", command: "fan-out --qos 1", measures: saturated("≤ 1.5", "")},
		{name: "fan-out 1 to 500 at 20/s", command: "fan-out --rate 20", measures: paced(asPeer, p99), relay: true},
		{name: "shared, 10 publishers, 8 members, QoS 0", command: "shared", measures: saturated("≤ 1.0", ""), lunemq: online},
		{name: "shared, 10 publishers, 8 members, QoS 1", command: "shared --qos 1", measures: saturated("≤ 2.2", ""), lunemq: online},
		{name: "persistent QoS 1, 10 pairs, saturated", command: "pair --qos 1 --durable", measures: saturated("≤ 20", "≥ 60 k")},
		{name: "persistent QoS 2, 10 pairs, saturated", command: "pair --qos 2 --durable", measures: saturated("", "≥ 25 k"), mosquitto: unlimited},
		{name: "persistent QoS 1, 50 pairs at 100/s", command: "pair --qos 1 --durable --pairs 50 --rate 100", measures: paced("", "≤ 3 × fsync")},
	}
}

// scatteredRows returns rows in which each message has another topic than the previous one, so that
// what the broker has cached for that topic does not help. They have as many connections as the
// rows of 10 pairs, so that each write has as many messages.
func scatteredRows() (list []row) {
	for _, filters := range []string{"exact", "wildcard"} {
		for qos := range 2 {
			list = append(list, row{
				name:     fmt.Sprintf("scattered over 100 thousand topics, %s filters, QoS %d", filters, qos),
				command:  fmt.Sprintf("subscriptions --subscribers 10 --pause 0s --count 100000 --filters %s --qos %d", filters, qos),
				measures: saturated("", ""), lunemq: online})
		}
	}
	return list
}

// realisticRows returns rows with the traffic of a fleet: payloads do not compress, and the lengths of topics, payloads and
// properties vary. Properties are an expiry interval, a content type and two user properties. The targets compare with
// commit fca582a4.
func realisticRows() []row {
	const (
		scattered = "subscriptions --subscribers 10 --pause 0s --filters exact --version 5.0 --varied "
		backlog   = "drain --varied --pause 4s --count "
	)
	scatter := func(name, flags, target string) row {
		return row{name: name, command: scattered + flags, measures: saturated(target, ""), lunemq: online, mosquitto: unlimited, quick: "--count 5000"}
	}
	queue := append([]string{"max_queue_bytes=0"}, offline...)
	list := []row{
		scatter("100 thousand topics, no properties, QoS 0", "--count 100000", "≤ 1.0 × before"),
		scatter("100 thousand topics, properties, QoS 0", "--count 100000 --properties", "≤ 0.6 × before"),
		scatter("100 thousand topics, properties, QoS 1", "--count 100000 --properties --qos 1", "≤ 0.6 × before"),
		scatter("20 thousand topics, properties, QoS 1, persistent sessions", "--count 20000 --properties --qos 1 --durable", "≤ 0.5 × before"),
		{name: "5000 devices at 1/s, QoS 1, to one persistent session", command: "fan-in --varied --publishers 5000 --rate 1 --qos 1 --durable",
			measures: paced("≤ 0.6 × before", "≤ 3000"), lunemq: online, mosquitto: unlimited, quick: "--publishers 500"},
		{name: "50 pairs at 200/s, QoS 0", command: "pair --varied --pairs 50 --rate 200", measures: paced("≤ 0.8 × before", "")},
		{name: "connect and disconnect", command: "connect --version 5.0", measures: []measure{{"cpu", "CPU µs per connection", "≤ 0.75 × before"}}},
		{name: "300 thousand messages of 256 B for an offline client", command: backlog + "300000",
			measures: []measure{{"resident for the queue", "resident added, MB", "≤ 0.4 × before"}, {"rate", "drained, /s", ""}}, lunemq: queue, quick: "--count 10000 --pause 1s"},
		{name: "3 million messages of 256 B for an offline client", command: backlog + "3000000",
			measures: []measure{{"resident for the queue", "resident added, MB", "as for 300 thousand"}}, lunemq: queue, quick: "--count 100000 --pause 1s"},
		{name: "idle cluster of three", command: "idle --count 0 --pause 10s", nodes: 3,
			measures: []measure{{"idle CPU", "CPU ms/s of all nodes", "≤ 0.25 × before"}}, quick: "--pause 2s"},
	}
	for i := range list {
		list[i].name = "realistic: " + list[i].name
	}
	return list
}

// hookRows returns rows in which a Lua hook works on each message. Each message goes to another topic and
// has a JSON payload. The targets compare with commit fca582a4.
func hookRows() (list []row) {
	for _, h := range []struct {
		name, target, body string
		newAPI             bool
	}{
		{name: "none"},
		{name: "checks the topic's first character", target: "≤ 0.65 × before", body: `return m.topic:sub(1, 1) == "b"`},
		{name: "json.decode, compares two fields", target: "≤ 0.5 × before",
			body: `local d = json.decode(m.payload) return d.temp < 100 and d.site.id == "plant-7/hall2"`},
		{name: "decodes, changes two fields, encodes", target: "≤ 0.5 × before",
			body: `local d = json.decode(m.payload) d.temp, d.unit = d.temp * 1.8 + 32, "F" return { payload = json.encode(d) }`},
		{name: "checksum over 64 bytes", target: "≤ 0.5 × before",
			body: `local p, sum = m.payload, 0 for i = 1, 64 do sum = (sum * 31 + p:byte(i)) % 65521 end return sum >= 0`},
		{name: "two fields by json.get", target: "≤ 2 × no hook", newAPI: true,
			body: `return json.get(m.payload, "temp") < 100 and json.get(m.payload, "site.id") == "plant-7/hall2"`},
	} {
		r := row{name: "hook: " + h.name, measures: []measure{{"cpu", "CPU µs per message", h.target}}, lunemq: online, newAPI: h.newAPI,
			command: "subscriptions --subscribers 10 --pause 0s --filters exact --count 20000 --json-payload"}
		if h.body != "" {
			r.script = "hooks = { auth_on_publish = function(m) " + h.body + " end }\n"
		}
		list = append(list, r)
	}
	return list
}

// stateRows returns the rows that measure what a broker stores: sessions, messages and
// subscriptions.
func stateRows() []row {
	idle := idleConnections()
	return []row{
		{name: "connect and disconnect, 20 at a time", command: "connect",
			measures: []measure{{"cpu", "CPU µs per connection", "≤ 28"}, {"rate", "rate, /s", "≥ 15 k"}}, relay: true},
		{name: "subscribe and unsubscribe beside traffic", command: "subscribe",
			measures: []measure{{"cpu", "CPU µs per operation", "≤ 5"}, {"rate", "rate, /s", ""}}},
		{name: fmt.Sprint(idle, " idle connections, one subscription each"), command: fmt.Sprint("idle --pause 4s --count ", idle),
			measures: []measure{{"resident per connection", "resident per connection, kB", "≤ 1.2"}}, relay: true,
			lunemq: []string{"listener.tcp.default.max_connections=infinity"}, quick: "--count 4000"},
		{name: "500 thousand distinct filters", command: "subscriptions --pause 4s --count 500000",
			measures: []measure{{"resident per subscription", "resident per subscription, bytes", "≤ 150"}, {"CPU per entry", "CPU µs per entry", "≤ 2"}, {"cpu", "CPU µs per publish", "≤ 2.5"}},
			lunemq:   online, quick: "--count 50000"},
		{name: "offline QoS 1 queue, 50 thousand of 256 B", command: "drain",
			measures: []measure{{"load", "acknowledged, /s", "≥ 60 k"}, {"rate", "drained, /s", "≥ 300 k"}}, lunemq: offline, quick: "--count 10000"},
		{name: "50 thousand retained messages to a new #", command: "retained --pause 4s",
			measures: []measure{{"rate", "rate, /s", "≥ 500 k"}, {"resident per message", "resident per message, bytes", "≤ 350"}}, lunemq: offline, quick: "--count 10000"},
		{name: "the same with QoS 1", command: "retained --qos 1", measures: []measure{{"rate", "rate, /s", ""}}, lunemq: offline, quick: "--count 10000"},
		{name: "idle broker", command: "idle --count 0 --pause 4s", measures: []measure{{"wake-ups", "wake-ups, /s", "≤ 2"}, {"rss", "resident, MB", "≤ 40"}}},
	}
}

// tlsRowNames are the names of rows that are also run with TLS.
var tlsRowNames = []string{
	"point to point QoS 0, 10 pairs, saturated", "QoS 1, 10 pairs, saturated", "QoS 2, 10 pairs, saturated", "50 pairs at 200/s",
	"scattered over 100 thousand topics, exact filters, QoS 0", "fan-in 100 to 1, QoS 1", "fan-out 1 to 500, saturated, QoS 0",
	"connect and disconnect, 20 at a time",
}

// tlsRows returns rows with TLS connections. Their keys are on the curve P-256.
func tlsRows(plain []row) []row {
	list := []row{
		{name: "connect and disconnect, resumed", command: "connect", tls: "resumed",
			measures: []measure{{"cpu", "CPU µs per connection", ""}, {"rate", "rate, /s", ""}}},
		{name: "4000 idle connections, one subscription each", command: "idle --pause 12s --count 4000", tls: "full",
			measures: []measure{{"resident per connection", "resident per connection, kB", "≤ 8"}}, quick: "--count 400"},
	}
	for _, r := range plain {
		if slices.Contains(tlsRowNames, r.name) {
			r.tls, r.relay, r.measures = "full", false, slices.Clone(r.measures)
			for i := range r.measures {
				r.measures[i].target = ""
			}
			list = append(list, r)
		}
	}
	for i := range list {
		list[i].name = "TLS: " + list[i].name
	}
	return list
}

// idleConnections returns 18,000, or three quarters of the limit of open files if that is less: a
// broker also needs descriptors for files.
func idleConnections() int {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil || l.Max > 24_000 {
		return 18_000
	}
	return int(l.Max) / 4 * 3
}
