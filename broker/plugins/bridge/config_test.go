package bridge_test

import (
	"crypto/x509"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/conf"
)

// TestTopic reads topic patterns and prints them in full.
func TestTopic(t *testing.T) {
	for text, want := range map[string]string{
		"*":                                "* out 0",
		"#":                                "* out 0",
		"a/+/* both 2 retain here/ there/": "a/+/* both 2 retain here/ there/",
		"a in 1 $empty x/":                 "a in 1 $empty x/",
		"$share/g/* out 1 a/ b/":           "$share/g/* out 1 a/ b/",
		"$empty in 1 here/x there/y":       "$empty in 1 here/x there/y",
		"$empty in":                        "error: needs a topic name",
		"a retain":                         "a out 0 retain",
		"":                                 "error: the pattern is missing",
		"a out 3":                          `error: unexpected "3"`,
		"a 1 out":                          `error: unexpected "out"`,
		"a out 1 x/":                       `error: unexpected "x/"`,
		"a out 1 x/+/ y/":                  "error: has a wildcard",
		"a/*/b":                            "error: ",
		"$share/ out":                      "error: ",
	} {
		var x bridge.Topic
		err := x.UnmarshalText([]byte(text))
		if rest, bad := strings.CutPrefix(want, "error: "); bad {
			if err == nil || !strings.Contains(err.Error(), rest) {
				t.Errorf("%q: got %v, want %q", text, err, rest)
			}
			continue
		}
		if got, _ := x.MarshalText(); err != nil || string(got) != want {
			t.Errorf("%q: got %q %v, want %q", text, got, err, want)
		}
	}
}

// TestConfig_Refused: errors that involve several settings are reported.
func TestConfig_Refused(t *testing.T) {
	for set, want := range map[string]string{
		"bridge.tcp.a=:1883":                                      "is not the address of a broker",
		"bridge.tcp.a=h bridge.ssl.a=h":                           "two bridges have the name a",
		"bridge.tcp.a=h bridge.tcp.a.topic.0=x":                   "not a number from 1 to 100",
		"bridge.tcp.a=h bridge.tcp.a.topic.101=x":                 "not a number from 1 to 100",
		"bridge.tcp.a=h bridge.tcp.a.password=p":                  "does not allow a password without a user name",
		"bridge.ssl.a=h bridge.ssl.a.certfile=x":                  "only one of certfile",
		"bridge.tcp.a=h bridge.tcp.a.mqtt_version=6":              "6",
		"vmq_bridge.tcp.a=h vmq_bridge.tcp.a.topic.1=*":           "",
		"vmq_bridge.ssl.a=h vmq_bridge.ssl.a.tls_version=tlsv1.2": "",
	} {
		_, err := config(t, strings.Fields(set))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", set, err, want)
		}
	}
}

// TestConfig_Prefixes: prefixes are joined as text or, as in VerneMQ, as levels. An invalid result
// is an error, and a probably unintended one is a warning.
func TestConfig_Prefixes(t *testing.T) {
	for _, tt := range []struct{ joined, topic, local, remote, problem string }{
		{"text", "data/* in 1 log/ req/", "log/data/#", "req/data/#", ""},
		{"text", "data/* in 1 log/ req", "log/data/#", "reqdata/#", `the prefix "req" and the pattern give the topic "reqdata/#"`},
		{"text", "* in 1 log/ req", "", "", `prefix and pattern give "req#", which is not a valid topic filter`},
		{"levels", "data/* in 1 log/req req", "log/req/data/#", "req/data/#", ""},
		{"levels", "* both 1 $empty req", "#", "req/#", ""},
	} {
		schema, err := conf.New(&bridge.Config{})
		if err != nil {
			t.Fatal(err)
		}
		res, err := schema.Load(conf.Sources{Set: []string{"bridge.topic_prefixes=" + tt.joined, "bridge.tcp.a=h", "bridge.tcp.a.topic.1=" + tt.topic}})
		if err != nil {
			t.Fatal(err)
		}
		if len(res.Problems) > 0 != (tt.problem != "") || tt.problem != "" && !strings.Contains(res.Problems[0].Text, tt.problem) {
			t.Errorf("%+v: got %v", tt, res.Problems)
		}
		x := conf.Section[bridge.Config](res).Specs()[0].Topics["1"]
		if tt.local != "" && (x.Local+x.Pattern != tt.local || x.Remote+x.Pattern != tt.remote) {
			t.Errorf("%+v: got %+v", tt, x)
		}
	}
}

// TestBridge_TLS: both sides check certificates, unless the configuration switches that off.
func TestBridge_TLS(t *testing.T) {
	ca, other := certtest.NewCA(t, "ca"), certtest.NewCA(t, "other")
	server, client := ca.Issue(t, "remote", func(c *x509.Certificate) { c.DNSNames = []string{"remote.example"} }), ca.Issue(t, "bridge", nil)
	remote := brokertest.Start(t, brokertest.Options{Set: []string{"listener.ssl.x=127.0.0.1:0", "listener.ssl.x.certfile=" + server.CertFile, "listener.ssl.x.keyfile=" + server.KeyFile,
		"listener.ssl.x.cafile=" + ca.CertFile, "listener.ssl.x.require_certificate=on"}})
	own := "certfile=" + client.CertFile + " keyfile=" + client.KeyFile + " "
	for options, want := range map[string]string{
		own + "sni=remote.example cafile=" + ca.CertFile: "",
		own + "insecure=on": "",
		own + "sni=remote.example cafile=" + other.CertFile:                   "unknown authority; set cafile",
		own + "sni=another.example cafile=" + ca.CertFile:                     "another.example; set sni",
		own + "verify_hostname=off sni=another.example cafile=" + ca.CertFile: "",
		own + "verify_hostname=off cafile=" + other.CertFile:                  "unknown authority",
		"insecure=on": "certificate required",
	} {
		p := &plugin{t: t, set: []string{"bridge.ssl.br=" + remote.Addrs["ssl.x"], "bridge.ssl.br.topic.1=* out 1"}}
		for o := range strings.FieldsSeq(options) {
			p.set = append(p.set, "bridge.ssl.br."+o)
		}
		local := startWith(t, brokertest.Options{}, p)
		if want != "" {
			p.wait(want, func(r bridge.Row) bool { return strings.Contains(r.Error, want) })
			continue
		}
		p.wait("up", isUp)
		sub := subscriber(remote, "#")
		publish(local, "t", 1, 1)
		if m := sub.Take(); m.Topic != "t" {
			t.Errorf("got %s", m.Topic)
		}
		sub.Close()
	}
}

// TestBridge_Properties: with MQTT 5.0 the properties of messages are kept. RETAIN is forwarded if
// the pattern says so.
func TestBridge_Properties(t *testing.T) {
	remote := brokertest.Start(t, brokertest.Options{})
	local, p := start(t, brokertest.Options{}, remote.Addr, "mqtt_version=5", "topic.1=kept/* out 1 retain", "topic.2=* out 1")
	p.wait("up", isUp)
	pub, _ := local.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	properties := packet.MessageProperties{ContentType: "text", HasContentType: true, CorrelationData: []byte("7"), HasCorrelationData: true}
	for _, name := range []string{"kept/a", "b"} {
		pub.Publish(packet.Publish{Topic: name, QoS: 1, Retain: true, Payload: []byte("x"), HasMessageExpiry: true, MessageExpiry: 1000, Properties: properties.Append(nil)})
	}
	p.wait("two messages", func(r bridge.Row) bool { return r.Out1 == 2 && r.Waiting+r.InFlight == 0 })
	sub := subscriber(remote, "#")
	m := sub.Take()
	got, err := packet.DecodeProperties(m.Properties)
	if err != nil || m.Topic != "kept/a" || !m.Retain || got.ContentType != "text" || string(got.CorrelationData) != "7" || m.MessageExpiry == 0 || len(got.UserProperties) != 1 || got.UserProperties[0].Key != bridge.MarkName {
		t.Errorf("got %+v %+v %v", m, got, err)
	}
	sub.Quiet()
}
