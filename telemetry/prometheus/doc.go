// Package prometheus serves /metrics: the metrics of the catalogue through Prometheus' client
// library. Requests for OpenMetrics get the text format: in OpenMetrics all counters end in
// _total, so that Prometheus, which asks for OpenMetrics, would store other names than
// the page shows.
//
// A name consists of prometheus_namespace and the catalogue's name. VerneMQ's counters
// keep their names, and other counters end in _total. The label node has the node's
// name. The header X-LuneMQ-Snapshot has the number of the snapshot, to compare with
// other exporters.
//
// The library's default registry is served too, without namespace or node: go_*, process_*,
// and the metrics of linked libraries, such as etcd_*.
//
// Only plugin.go depends on the broker; the handler reads a metric.Snapshot.
//
// Spec: Prometheus exposition formats, text formats 0.0.4 and 1.0.0.
// Read first: handler.go, then collector.go.
package prometheus
