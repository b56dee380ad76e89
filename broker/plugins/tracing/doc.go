// Package tracing is the plugin that samples messages and exports their spans to an OpenTelemetry collector, with OTLP.
// The broker reports the spans through package span.
//
// The plugin never makes a message wait. A span above the rate limit, or one for which the export queue has no room, is
// counted and discarded.
//
// Spec: W3C Trace Context, and its draft for MQTT; OpenTelemetry semantic conventions 1.43 for messaging.
// Read first: tracer.go, then export.go.
package tracing
