// Package bridge forwards messages between this broker and others.
//
// Outgoing messages are appended to a spool in the commit of their publisher. The outbox reads the spool, sends
// the messages, and trims the spool when the remote broker has acknowledged them. A message that the remote broker
// does not accept moves to the dead-letter spool. If it may be accepted later, it stays in the spool with the later
// messages of its topic, and is retried while other topics flow (holds.go).
//
// Incoming messages are relayed to a local session under their packet identifiers, and acknowledged to the remote
// broker when that session has acknowledged them. Those for which the local broker has no room wait in the inbox.
//
// In a cluster one node, the active one, is connected to the remote broker. The other nodes hand the entries of
// their spools over to it. A shared record names the active node, so a bridge fails over with that node.
//
// QoS 2 messages are delivered exactly once while the remote broker keeps the session and the active node,
// the address and the client identifier stay the same.
//
// Spec: MQTT 5.0 §4.3, §4.4.
// Read first: bridges.go and runner.go, then relay.go and outbox.go.
package bridge
