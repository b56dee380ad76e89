// Package router delivers each message to its subscribers: one delivery per subscriber and one per share
// group. It also stores retained messages.
//
// A receiver is a Subscriber, which may be another node. The router takes the lock of one subscriber at a
// time, through Deliver, and holds no other lock meanwhile. Consecutive messages that differ only in their
// payloads are routed together as a packet.Burst, see PublishBurst.
//
// A Tap stores the messages that are published on this node, for sinks, bridges and delayed messages.
//
// Spec: MQTT 5.0 §3.3.4, §3.3.1.3, §4.7, §4.8.2.
// Read first: publish.go.
package router
