// Package sparkplug reads Sparkplug B topics and payloads. It converts a payload to JSON, with the names and data types
// of its birth certificate, and replaces the timestamp of a payload.
//
// It works on the wire format of Protocol Buffers, so fields that it does not know keep their bytes and their order.
//
// Spec: Sparkplug 3.0 §4.1 (topics), §6.4 (payloads). Read first: wire.go, which has the schema.
package sparkplug
