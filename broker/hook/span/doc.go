// Package span reports the steps of sampled messages to a Tracer, such as the plugin tracing.
//
// A message is sampled once, where it is published. It then has a mqtt.Trace, which goes with it through the store and to
// other nodes. Every later step only tests that field, and reports its span when it has ended, so no node keeps state for
// a trace.
//
// Read first: span.go, then publish.go.
package span
