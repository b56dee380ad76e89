// Package queue is the part of a session's outgoing queue that is in memory: messages that
// wait for a send quota, for room in the socket, or for the client to return.
//
// It does no I/O and has no metrics: a message that does not fit is returned to the caller, which counts
// the drop.
//
// Spec: MQTT 5.0 §4.6 (order). Settings: max_online_messages, max_offline_messages, max_queue_bytes,
// queue_type.
// Read first: queue.go.
package queue
