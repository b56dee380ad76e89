// Package shared keeps records that are the same on all nodes of a cluster: users, bans, API keys, deployed scripts.
// Each machine has all of them in memory, and in one file. Reads take no lock. docs/concepts/shared-records.md has
// the guarantees for operators.
//
// # Changes and conflicts
//
// Each change has an ID: the writer, which is a random number for each start of a broker, and a stamp from a hybrid
// logical clock. A replica applies changes in causal order, so a version vector says exactly which ones it has.
// A record carries the ID of the change that has created it. If the version vector includes that ID and the record is
// missing, it was deleted. So a deletion needs no tombstone and no clock, and wins over each concurrent update (the
// optimized observed-remove set of Bieniusa et al. 2012). Of two concurrent updates or creations, the one with the later
// stamp wins.
//
// # Replication
//
// Replicas only pull. A replica sends its version vector, and receives the changes that it lacks from the other's
// journal. If the journal does not reach back that far, or if equal vectors come with different checksums, it receives
// all records and merges them. A writer pulls from a quorum before a change, and makes the others pull after it.
//
// The package does not know what records mean, nor how nodes are connected.
//
// Read first: collection.go, then state.go and sync.go.
package shared
