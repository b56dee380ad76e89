// Package systree publishes the metrics of the catalogue below $SYS.
//
//	$SYS/NODE/snapshot/number           first: the number of the snapshot that follows
//	$SYS/NODE/snapshot/time             its time in milliseconds since 1970
//	$SYS/NODE/mqtt/publish/received     the metric mqtt_publish_received
//	$SYS/NODE/store/commit/microseconds/count, /sum, /bucket/10 ... /bucket/infinity
//	$SYS/NODE/custom/temp/b1,north      the custom metric temp with the label values b1 and north
//	$SYS/NODE/tenants/acme/connections  the metric tenant_connections of the tenant acme, which is percent-encoded;
//	                                    likewise spools, sinks, bridges, streams and queues
//
// Values are decimal text, summed over labels except in the last two forms;
// buckets are cumulative. All values
// between two numbers belong to one snapshot, so that a reader can compare them
// with other exporters. With systree_mosquitto_names the same snapshot is published
// under Mosquitto's names ($SYS/broker/clients/connected and so on), too, retained
// (mosquitto.go). Retained messages expire after three intervals: those of a node
// that has stopped would otherwise look like those of one that runs.
//
// Messages take the normal route: clients that may subscribe to $SYS/# get them.
//
// A Tree has one goroutine with one timer, and none while it is switched off. The
// package knows nothing about subscribers.
//
// Spec: MQTT 5.0 §4.7.2; names are VerneMQ's and mosquitto(8)'s.
// Read first: tree.go.
package systree
