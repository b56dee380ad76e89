// Package shipped writes files below packaging/ that other programs read: storage
// schemas and aggregations for carbon, dashboards for Graphite and Grafana, alert rules
// for Prometheus, and the expected remarks of promtool about the names. They are made of
// the catalogue of metrics and the tables in dashboards.go and alerts.go.
//
//	go test ./telemetry/shipped -run Files -rewrite
//
// regenerates them ("make generate"), and the same test fails when one is stale.
//
// No program imports the package.
// Read first: files.go.
package shipped
