// Package target defines what a sink needs from a database or service: its settings, the mapping of messages to
// fields, and the Target interface that the drivers beside this package implement. Package targettest has the test
// suite that every driver passes.
//
// Read first: target.go, then source.go and mapping.go.
package target
