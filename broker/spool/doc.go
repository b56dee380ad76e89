// Package spool keeps backlogs of messages in a node's store, for sinks, bridges, streams and delayed messages.
//
// A Spool is a queue without a client, and a Schedule is one that is ordered by due time. A Log is a history for many
// readers, whose partitions are stored like spools with the name NAME@ID. A message is appended in the
// batch of its publisher, so its acknowledgement covers the entry, and in a cluster the entry is replicated and fails
// over with the node. Entries are not kept in memory. Plugins get their spools from broker.Host.Consume or
// SetService, and take the entries out with a Consumer.
//
// # Storage
//
// Each is a session of store.InternalMountpoint, which is created with its first entry. The number of an entry is its
// arrival time in nanoseconds, or the next free number above that, so a reader can seek by time. The names of records
// begin with store.SpoolPrefix:
//
//	k NAME   the spool exists, and its kind
//	c NAME   of a Spool: its totals and largest owners up to some entry, so that a start reads only later ones. Of a Schedule: its counter
//	o ID     a parcel that is on its way to another node
//
// # Order of commits
//
// Publishers number their entries under a lock, but commit them later and in any order. A Spool therefore shows its
// readers only the entries below the first one whose commit has no result yet.
//
// # Locks
//
// In this order: Consumer.committing, Consumer.mu, Set.moving, Schedule.mountpoints, Schedule.releasing, queue.removing, Set.mu, queue.mu.
// Publishers take only
// the last, which is not held while the store is read or a commit is awaited.
//
// Read first: spool.go and consumer.go, then trim.go, schedule.go, dispatch.go, move.go and log.go.
package spool
