// Package influx is the sink target for InfluxDB's line protocol over HTTP: InfluxDB 1 (/write), InfluxDB 2 and 3
// (/api/v2/write) and VictoriaMetrics. The servers parse the protocol differently, and VictoriaMetrics confirms lines
// that it drops or garbles, so each line is validated for the server that receives it.
//
// Read first: influx.go, then line.go.
package influx
