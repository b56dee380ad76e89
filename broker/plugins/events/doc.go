// Package events publishes a message when a client connects, disconnects, subscribes or unsubscribes. Topics and fields are
// those of EMQX:
//
//	$SYS/brokers/NODE/clients/CLIENTID/EVENT
//
// Package lifecycle orders the events, and supplies those of the connections that a crash has ended. See
// docs/guides/presence.md.
//
// Read first: plugin.go.
package events
