// Package metric holds the instruments, the catalogue of all metrics and the
// snapshot that every exporter reads.
//
// The core counts in the fields of Broker, and a plugin in instruments of its own,
// which it declares with a Definition. Exporters ($SYS, Graphite, SNMP,
// Prometheus, the admin API) only read snapshots. A metric is declared once: by its
// plugin, or in the table of its area. It has VerneMQ's name if VerneMQ has the metric. Its OID
// never changes once published.
//
// Metrics whose names and labels are only known at run time, such as those of scripts, are in Custom. They have
// floating-point values, and a bounded number of series that may expire.
//
// Snapshots read the instruments from a go-metrics registry, in which plugins may register their
// own: see Catalogue.Registry.
//
// The package does not depend on the broker.
// Read first: catalogue.go.
package metric
