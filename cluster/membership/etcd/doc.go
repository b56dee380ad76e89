// Package etcd keeps the book, the list of the cluster's members, in etcd. That is an external etcd,
// or one embedded in the brokers (package member).
//
// It knows nothing of links, gossip and MQTT, and is the only place, with member,
// that imports etcd.
//
// # Keys
//
//	PREFIX/CLUSTER/book            what the book is: name, revision, ancestors
//	PREFIX/CLUSTER/members/NODE    joined, until it leaves
//	PREFIX/CLUSTER/alive/NODE      runs; held by a lease
//	PREFIX/CLUSTER/substitutes     nodes that run a member of the embedded etcd in place of configured ones
//	PREFIX/CLUSTER/records         the version of the shared records, see package broker/shared
//	PREFIX/CLUSTER/tiebreaker      which half of the members is a quorum, see package recovery
//
// A change of the members raises the book's revision in the same transaction. Each node reads all keys
// at once, after an event of its watch and every quarter of a lease. No view depends on a complete
// watch, so compaction does no harm.
//
// # Without etcd
//
// Each node keeps a copy of the book in its data directory. While etcd is out of reach the node uses that copy. When
// etcd has lost the book, or has an older one from a backup, the first node to notice writes back what is missing. Two
// books are merged as sets with removals, as in Bieniusa et al., "An optimized conflict-free replicated set" (2012).
// Etcd's data is thus never the only copy. A node that changes machines brings its own copy along (Directory.Merge).
//
// # Seats
//
// The embedded etcd has one seat for each of the first nodes in cluster.etcd.peers. When the holder of a seat has left
// the cluster or has been absent for long, and its port is closed, a spare node writes itself into the substitutes. It
// then joins like a node with an empty disk, which removes the old member. A holder that returns becomes a spare.
//
// # Leases
//
// A lease is renewed every quarter of its term by one request and its answer, each try short enough for a second one
// with another of etcd's members, and is granted again when it was lost. The KeepAlive of etcd's client gives up for
// good when a member freezes.
//
// Read first: book.go, then directory.go.
package etcd
