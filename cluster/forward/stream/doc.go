// Package stream tracks messages from one node to another until they are acknowledged: numbers, acknowledgements,
// retransmissions, and the rules of the handoff queue. It is a pure state machine: frames, disks and time are its
// arguments and results.
//
// It knows no topics, no sessions and no sockets; what it carries is a type
// parameter.
//
// # Numbers
//
// A pair of nodes has two streams of numbered messages for each direction and mountpoint, one for QoS 1 and one for
// QoS 2. A QoS 2 message that waits for its commit thus delays no QoS 1 message. QoS 0 has no numbers.
// Within a stream messages are sent in the order of their numbers and acknowledged cumulatively. After
// a reconnect they are sent again from the first unacknowledged one, and the receiver discards
// duplicates. The receiver's mark is the number up to which it has every message. It is written in the
// commit of the queue entries it covers, so no restart makes a duplicate.
//
// # The handoff queue
//
// QoS 2 always goes through the sender's handoff queue, called the log in this package: it is sent after its commit,
// and its publisher waits only for that commit. QoS 1 is sent immediately, and its publisher waits for the peer's
// acknowledgement. It is logged instead if the link is down, the peer has acknowledged nothing for SpillAfter, or the
// backlog is still large. Its publisher then waits for the commit. A busy peer that keeps acknowledging slows
// publishers down and costs no disk write. The peer's acknowledgements trim the log. The log is bounded in bytes, and
// messages that do not fit are dropped and counted.
//
// A QoS 2 message that a persistent session receives with QoS 1 is in the stream of QoS 1, but is always logged: once
// its packet identifier is stored, a retransmission by its publisher is not routed again.
//
// Spec: MQTT 5.0 §4.6 (order), §4.3 (delivery).
//
// Read first: outbox.go, then inbox.go.
package stream
