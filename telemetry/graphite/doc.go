// Package graphite sends the metrics of the catalogue to carbon, the receiver of
// Graphite, or to other programs with its protocols: plaintext over TCP and UDP, and
// pickle.
//
//	[API_KEY.][PREFIX.]mqtt.publish.received 17 1700000000
//	....mqtt.publish.received.mqtt_version_5 12 1700000000         with include_labels
//	....script.calls.script_a_lua.hook_on_publish 3 1700000000     for values with several labels, too
//	....storage.write.microseconds.p99 940 1700000000              .count, .sum, .p50, .max; with labels .bucket.1000
//	....snapshot.number 4711 1700000000                            of the snapshot, for comparisons
//	....custom.gauge.temp.device_b1 21.5 1700000000                a custom metric; with tags: temp;device=b1
//
// Each target has two goroutines. One takes a round of points per interval, at
// moments that are multiples of it, so that each falls into a slot of carbon's
// storage schema, and puts it into a bounded buffer. The other keeps the
// connection and empties the buffer. A slow target therefore does not delay the
// broker, and a round keeps its time when it is sent late.
//
// Carbon sends no acknowledgements, and relays that aggregate count a repeated point twice. So only points
// that may have been lost are resent, and only once: those of the last second if the receiver closes the
// connection, as a proxy does when it is idle, and those of the last minute if it resets the connection or
// is then unreachable. Writes to a receiver that has stalled or refuses datagrams do not count as
// attempts. When the buffer is full, the oldest points are dropped and counted.
//
// The interface Sink has the methods of github.com/marpaie/graphite-golang, which
// cannot be obtained.
//
// Only plugin.go depends on the broker.
//
// Spec: carbon's plaintext and pickle receivers.
// Read first: target.go.
package graphite
