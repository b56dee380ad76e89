// Package recovery deals with sessions that their owner cannot hand over. It finds out which nodes reach an owner, and
// whether this node has a quorum (quorum.go). Package sessions decides by that what a client gets.
//
// # Quorums
//
// Any two quorums must share a node, or each could create the same session. Without replicas, exactly half of the members are a
// quorum too, so that one of two nodes can continue. A register in etcd breaks the tie (tiebreaker.go). A node takes it
// before it relies on a half, and releases it when a majority has its records. A half must include all holders.
//
// A change of the members makes holders of all, since a removal can turn a minority into a half. A new member could turn a half
// into a majority, so it begins as a learner, which counts in no quorum (learner.go). It is promoted when it has the records of
// more than half of the members that count, or if those that it does not reach were no holders when it joined. A node that leaves
// first gives its records to all members that run. Those of them that stay must be at least as many as those that are down.
//
// Source: Pâris, "Voting with Witnesses", 1986.
//
// # Two generations
//
// A session that is created without the consent of an earlier owner is a new generation. That happens if a clean start
// fences the session of an unreachable node, and if a node does not know that the client has a session: it is on the disk
// of a node that rejoins.
//
// The node with the lesser ownership record ends the client's connection and passes its queue on
// (migrator.Migrator.Abandon). A drain keeps the subscriptions until every member has sent what it had for that node
// (drain.go). Messages from before a clean start are dropped. If the client has used the losing generation last, its
// packet identifiers are of that one. Then its connection ends once more, and it gets session present 0.
//
// # Removed nodes
//
// The sessions of a removed node end with its records. It may come back with them as a new member, after a repair, a
// restore or lunemq rejoin. So each member divides its handoff queue for that node among the sessions (removed.go), and
// keeps the messages until a session has an owner again, for cluster.forget_after at most. A member that leaves meanwhile
// passes these orphans to another one (orphans.go). Messages for a session that had migrated from the removed node go to its owner,
// which takes those that it has missed (migration.Path.Missed).
//
// A session that was released to the removed node counts as one of its sessions (migrator.Migrator.NextOwnerRemoved). The copy of one that
// was coming from it is deleted: only that node knew whether the copy is current, and several members may have one.
//
// A node that comes back as a new member divides its own handoff queues in the same way (identity.go).
//
// Read first: recovery.go.
package recovery
