// Package workqueue provides work queues: each message that matches queue.NAME.topic is a job, which is kept until one
// subscriber of $queue/NAME has acknowledged it.
//
// A job stays in the spool of the node at which it was published. That node's dispatcher leases it to the pool of a
// node with subscribers, perhaps its own, and removes it when the pool reports that it is done. A pool takes jobs only for
// subscribers that have room, so none waits at one node while a subscriber of another is idle.
//
// Leases and the number of attempts are in memory. If either side restarts, the unfinished jobs are offered again.
//
// Read first: protocol.go, then dispatcher.go and pool.go.
package workqueue
