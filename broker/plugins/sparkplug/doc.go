// Package sparkplug makes the broker a Sparkplug Aware MQTT server. It retains each NBIRTH and DBIRTH below
// $sparkplug/certificates/, and gives an NDEATH will the time of its publication.
//
// The retained certificates are its only state. They are stored and replicated like other retained messages, so scripts
// and sinks resolve aliases on any node and after a restart.
//
// Spec: Sparkplug 3.0 §10.1.4. Read first: plugin.go.
package sparkplug
