// Package targets lists the drivers for sinks: sink.Plugin(targets.All()...). A program that needs only some of them
// passes those instead, such as postgres.Driver(), and does not link the others.
//
// Read first: targets.go.
package targets
