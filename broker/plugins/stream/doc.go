// Package stream keeps a history of the messages on some topics, and replays it to any MQTT client that subscribes to
// $stream/NAME[@START][/FILTER].
//
// A stream is a spool.Log on each node, which has the messages that were published there. A reader asks every node for
// pages, and merges them by arrival time. Once it has caught up it waits in one call per node, so replay and live
// messages take the same path, and there is no moment of switching between them. Its position is the last number in each
// partition of the logs. That does not depend on where a partition is, so it stays valid when a node fails over or leaves.
//
// Read first: plugin.go, then feed.go (subscriptions), merge.go (reading all nodes) and page.go (one node's answer).
package stream
