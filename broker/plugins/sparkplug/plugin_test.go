package sparkplug

import (
	"encoding/binary"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/sink"
	"github.com/lunemq/lunemq/broker/plugins/sink/httpjson"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// birth defines the alias 1 as an Int8 with a name of one letter. data sets that alias to -1.
func birth(name string) []byte { return []byte("\x12\x07\x0a\x01" + name + "\x10\x01\x20\x01") }

const data = "\x12\x05\x10\x01\x50\xff\x01"

func connect(b *brokertest.Broker, id string, will *packet.Will) *brokertest.Client {
	c, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: id, CleanStart: true, Will: will})
	return c
}

func TestCertificatesAndDeaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{Plugin()}, ACL: "topic #\ntopic $sparkplug/#\n"})
		const bdSeq = "\x12\x0b\x0a\x05bdSeq\x20\x08\x58\x03"
		edge := connect(b, "edge", &packet.Will{Topic: "spBv1.0/g/NDEATH/n", Payload: []byte("\x08\x01" + bdSeq)})
		host := connect(b, "host", nil)
		host.Subscribe(0, "$sparkplug/#", "spBv1.0/+/NDEATH/+")
		edge.Publish(packet.Publish{Topic: "spBv1.0/g/NBIRTH/off", Payload: birth("x"), QoS: 1, PacketID: 1})
		b.Set("sparkplug.enabled=on")
		edge.Send(&packet.Publish{Topic: "spBv1.0/g/NBIRTH/n", Payload: birth("a")}, &packet.Publish{Topic: "spBv1.0/g/NBIRTH/n", Payload: birth("b")},
			&packet.Publish{Topic: "spBv1.0/g/NDATA/n", Payload: []byte(data)}, &packet.Publish{Topic: "spBv1.0/g/DBIRTH/n/d", Payload: birth("c")},
			&packet.Publish{Topic: "$sparkplug/certificates/spBv1.0/g/NBIRTH/n", Payload: []byte("forged")})
		expect := func(c *brokertest.Client, topic string, payload []byte, retained bool) {
			t.Helper()
			if m := c.Take(); m.Topic != topic || string(m.Payload) != string(payload) || m.Retain != retained {
				t.Errorf("got %+v, want %s with %q", m, topic, payload)
			}
		}
		const at = "$sparkplug/certificates/spBv1.0/g/"
		expect(host, at+"NBIRTH/n", birth("a"), false)
		expect(host, at+"NBIRTH/n", birth("b"), false)
		expect(host, at+"DBIRTH/n/d", birth("c"), false)

		<-time.After(time.Hour)
		edge.Close()
		expect(host, "spBv1.0/g/NDEATH/n", append(binary.AppendUvarint([]byte{8}, uint64(time.Now().UnixMilli())), bdSeq...), false)
		connect(b, "other", &packet.Will{Topic: "spBv1.0/g/NDEATH/o", Payload: []byte("offline")}).Close()
		expect(host, "spBv1.0/g/NDEATH/o", []byte("offline"), false)

		late := connect(b, "late", nil)
		late.Subscribe(0, "#", "$sparkplug/certificates/#")
		expect(late, at+"DBIRTH/n/d", birth("c"), true)
		expect(late, at+"NBIRTH/n", birth("b"), true)
		late.Quiet()
		b.Balanced()
	})
}

func TestSink_UsesTheBirthOfEachMessageAfterARestart(t *testing.T) {
	var up atomic.Bool
	var received brokertest.Output
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); up.Load() {
			_, _ = received.Write(body)
		} else {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	disk := vfs.NewMem()
	start := func() (*brokertest.Broker, func(kind string, payload []byte)) {
		st, err := pebblestore.Open("store", pebblestore.Options{FS: disk})
		if err != nil {
			t.Fatal(err)
		}
		b := brokertest.Start(t, brokertest.Options{Store: st, Plugins: []broker.Plugin{sink.Plugin(httpjson.Driver()), Plugin()},
			Set: []string{"sparkplug.enabled=on", "sink.s.topic=spBv1.0/+/NDATA/+", "sink.s.url=" + server.URL, "sink.s.decode=sparkplug",
				"sink.s.field.v=payload.values"}})
		c := connect(b, "edge", nil)
		return b, func(kind string, payload []byte) {
			c.Publish(packet.Publish{Topic: "spBv1.0/g/" + kind + "/n", Payload: payload, QoS: 1, PacketID: 1})
		}
	}
	b, publish := start()
	publish("NDATA", []byte(data))
	publish("NBIRTH", birth("a"))
	publish("NDATA", []byte(data))
	publish("NDATA", []byte("{}"))
	publish("NBIRTH", birth("b"))
	b.Stop()
	b, publish = start()
	publish("NDATA", []byte(data))
	publish("NBIRTH", birth("c"))
	up.Store(true)
	brokertest.Eventually(t, func() bool { return strings.Contains(b.Admin("spool list name=sink.s.rejected"), "not Sparkplug B") })
	brokertest.Eventually(t, func() bool { return strings.Count(received.String(), `"v":`) >= 3 })
	var got []string
	for _, rest := range strings.Split(received.String(), `"v":`)[1:] {
		got = append(got, rest[:strings.IndexByte(rest, '}')+1])
	}
	if strings.Join(got, " ") != `{} {"a":-1} {"b":-1}` {
		t.Errorf("got %s", received.String())
	}
}

func TestCache_TenantEvictsItsOwnBirths(t *testing.T) {
	l := &ledger.Ledger{IsTenant: func(string) bool { return true }}
	l.LimitTenants(func() int64 { return 3 << 20 })
	c := cache{pool: l.Pool(ledger.Budget{Name: "births", Resource: ledger.Memory, Limit: func() int64 { return 400_000 }})}
	add := func(mountpoint string, n int, size int64) {
		for i := range n {
			if hold := c.pool.Hold(ledger.Mountpoint(mountpoint)); c.budget(hold)(size) == nil {
				c.put(place{mountpoint, strconv.Itoa(i)}, parsed{memory: hold})
			}
		}
	}
	add("beta", 200, 100)
	add("acme", 100, 100_000)
	l.TenantMemory().Charge(ledger.Mountpoint("acme"), 1<<20)
	add("acme", 1, 100_000)
	if has := c.pool.UsedIn("beta"); has != 200*100 {
		t.Errorf("the other tenant has %d of 200 births left", has/100)
	}
}
