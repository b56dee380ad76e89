// Package sink is the plugin that writes messages to databases and other services, at least once.
//
// Each node appends the messages that are published to it to a spool, in the publisher's commit. A worker for each
// sink and node reads the spool in batches, writes them to the target, and removes what the target has confirmed.
// Messages that the target cannot store become dead letters. Package target defines the drivers, which lie beside it:
// sink.Plugin(targets.All()...).
//
// Read first: worker.go, then batch.go.
package sink
