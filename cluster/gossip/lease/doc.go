// Package lease ensures that a node acknowledges a message only if it knows every persistent subscription that was
// acknowledged before, at any node. It applies to clusters of three or more members with replicas.
//
// # Publishers
//
// A node acknowledges QoS 1 and 2 messages only while it holds a lease. To renew it, the node asks all members for
// their position: the revision of the membership, and how much of each gossip log they have. A member's grant counts
// once the node has reached that position, for one term from the time of the request. The lease lasts while the grants
// of a quorum of the members do, the node's own included. So one cut link or one failed node interrupts nothing.
//
// # Subscribers
//
// The SUBACK of a persistent session waits for Lease.Propagate. Normally every member confirms at once that it has
// stored the subscription. Otherwise a quorum of the members each store it, and then revoke their earlier grants: they
// wait until the holder has confirmed the subscription, or the grant has expired. Every lease rests on a grant from
// that quorum, so a node either has the subscription or has no lease. A silent node delays SUBACKs for one term, once.
//
// It is not enough that a quorum stores the subscription while the others have it in memory: a node that starts alone needs no lease.
//
// # Restarts and failover
//
// Grants are not stored. A node that starts assumes that it has just granted a lease to every member.
//
// An incarnation that was cut off may still run, and hold a lease, while its successor does: a firewall that rejects
// connections looks like a process that has ended. So a grant is to one incarnation, and a successor confirms subscriptions
// only for itself until that lease must have expired. No grant outlasts the tenure of the granting node, which ends within
// its cluster.failover_after of the successor's election. The store has that setting, and shows whether the predecessor has
// stopped or ran on the same machine, in which case nothing waits (predecessor.go).
//
// # Joins and leaves
//
// A new node gets its first lease when its store is replicated. Quorums intersect only across one change of the members. So a new
// node grants nothing before it has the records of the others, and when a member leaves, the others assume that it has just granted a
// lease to each of them.
//
// Clocks need not agree, but their rates must not differ by more than a sixteenth.
//
// Source: Gray and Cheriton, "Leases", 1989; Moraru et al., "Paxos Quorum Leases", 2014.
//
// Read first: lease.go, then propagate.go.
package lease
