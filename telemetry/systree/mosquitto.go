package systree

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// metricSums are the sums of one snapshot by name.
type metricSums map[string]int64

// mosquittoNames are Mosquitto's topics below $SYS/broker/ with their values. The
// catalogue has none for bytes of the store and of payloads, and for shared
// subscriptions: their topics are left out. A stored message counts once per receiver.
//
// Spec: mosquitto(8), Broker Status.
var mosquittoNames = []struct {
	topic string
	value func(f metricSums) int64
}{
	{"clients/total", one("queue_processes")},
	{"clients/connected", one("total_active_connections")},
	{"clients/active", one("total_active_connections")},
	{"clients/disconnected", offline},
	{"clients/inactive", offline},
	{"clients/expired", one("client_expired")},
	{"messages/received", packetsReceived},
	{"messages/sent", packetsSent},
	{"messages/stored", stored},
	{"store/messages/count", stored},
	{"publish/messages/received", one("mqtt_publish_received")},
	{"publish/messages/sent", one("mqtt_publish_sent")},
	{"publish/messages/dropped", one("queue_message_drop")},
	{"bytes/received", one("bytes_received")},
	{"bytes/sent", one("bytes_sent")},
	{"subscriptions/count", one("router_subscriptions")},
	{"retained messages/count", one("retain_messages")},
	{"heap/current", one("go_memory_objects_bytes")},
}

// mosquittoMaxima are the topics with the greatest value of all rounds.
var mosquittoMaxima = []struct {
	topic string
	of    string
}{
	{"clients/maximum", "total_active_connections"},
	{"heap/maximum", "go_memory_objects_bytes"},
}

// mosquittoLoads are the counts with averages at load/NAME/1min and so on.
var mosquittoLoads = map[string]func(f metricSums) int64{
	"messages/received": packetsReceived,
	"messages/sent":     packetsSent,
	"publish/received":  one("mqtt_publish_received"),
	"publish/sent":      one("mqtt_publish_sent"),
	"publish/dropped":   one("queue_message_drop"),
	"bytes/received":    one("bytes_received"),
	"bytes/sent":        one("bytes_sent"),
	"connections":       one("mqtt_connect_received"),
	"sockets":           one("socket_open"),
}

func one(name string) func(metricSums) int64 { return func(f metricSums) int64 { return f[name] } }

func offline(f metricSums) int64 { return max(f["queue_processes"]-f["total_active_connections"], 0) }

func stored(f metricSums) int64 {
	return f["deliveries_queued"] + f["deliveries_inflight"] + f["retain_messages"]
}

func packetsReceived(f metricSums) int64 { return f.packets("_received") }
func packetsSent(f metricSums) int64     { return f.packets("_sent") }

// packets returns the sum of the control packets of one direction: of mqtt_TYPE_sent, but
// not of mqtt_connack_accepted_sent, which is a part of mqtt_connack_sent.
func (s metricSums) packets(direction string) (n int64) {
	for name, v := range s {
		if strings.HasPrefix(name, "mqtt_") && strings.HasSuffix(name, direction) && strings.Count(name, "_") == 2 {
			n += v
		}
	}
	return n
}

// mosquitto publishes the snapshot under Mosquitto's names, retained as Mosquitto does.
func (w *writer) mosquitto(s *metric.Snapshot, sums []metric.Row) {
	f := metricSums{}
	for i := range sums {
		f[sums[i].Name] = sums[i].Value
	}
	put := func(topic, text string) { w.put("$SYS/broker/"+topic, text, true) }
	put("version", "lunemq version "+w.deps.Version)
	put("uptime", fmt.Sprintf("%d seconds", s.Time.Sub(w.deps.Started)/time.Second))
	for _, n := range mosquittoNames {
		put(n.topic, strconv.FormatInt(n.value(f), 10))
	}
	for _, n := range mosquittoMaxima {
		put(n.topic, strconv.FormatInt(w.maximum(n.topic, f[n.of]), 10))
	}
	counts := map[string]int64{}
	for name, of := range mosquittoLoads {
		counts[name] = of(f)
	}
	averages := w.loads.update(s.Time, counts)
	for _, name := range slices.Sorted(maps.Keys(averages)) {
		for i, window := range windows {
			put("load/"+name+"/"+window.name, strconv.FormatFloat(averages[name][i], 'f', 2, 64))
		}
	}
}

// maximum returns the greatest value of a topic so far.
func (w *writer) maximum(topic string, v int64) int64 {
	if w.maxima == nil {
		w.maxima = map[string]int64{}
	}
	w.maxima[topic] = max(w.maxima[topic], v)
	return w.maxima[topic]
}
