// Package graphite is the sink target for Graphite's plaintext protocol over TCP, as carbon and VictoriaMetrics
// receive it. The protocol confirms nothing and reports no errors. So each line is validated before it is sent, and
// the most recent lines are sent again after a reconnect.
//
// Read first: graphite.go, then line.go.
package graphite
