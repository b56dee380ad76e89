// Package shared keeps records that are the same on all nodes of a cluster: users, bans, API keys, deployed scripts.
// Each machine has all of them in memory, and in one file. Reads are local and take no lock. Transactions are
// linearizable. docs/concepts/shared-records.md has the guarantees for operators.
//
// # Order
//
// Changes form one chain: each names the version that it follows. The head of the chain is in a register with
// compare-and-swap, which is a key in etcd. It holds counters and random numbers, and nothing that derives from a record.
// Records travel only between the nodes, so a change may have any size. A writer
//
//  1. reads the head, and pulls what it lacks from a quorum of the members;
//  2. runs the transaction on a snapshot, and repeats it if a later change has touched what it has read;
//  3. stages the change on the disks of a quorum, where it has no effect yet;
//  4. swaps the head, which is the commit;
//  5. makes all members apply the change, and reports success if a quorum has.
//
// A replica applies only what is committed, so any member may pull from any that has a later version, also without
// etcd. It receives changes from the other's journal, or else a snapshot. Members make no promises and have no votes:
// one with a lost or rolled-back disk is merely behind.
//
// # Turns
//
// Writers take turns, which the first reachable member grants in the order of the requests. Step 2 has one turn for each
// collection and tenant. Steps 3 and 4 have one for the cluster, for which each of the former queues at most once.
// Turns only provide fairness. If one expires or is granted twice, a swap fails and its writer starts again.
//
// # Recovery
//
// The head is reset to the version of a replica in three cases. That begins an epoch, whose changes rank above all of an
// abandoned branch.
//
//   - A member is ahead of it, because etcd was lost or rolled back. By step 5 each quorum knows all reported changes.
//   - All members answer and none has it, because the disks of a quorum were lost.
//   - No change has followed the last reset, and a node that joins has the first records, or a later backup of them.
//
// Any other node that joins takes over the records of the cluster, and sets its own aside.
//
// The package does not know what records mean, nor how nodes are connected.
//
// Read first: collection.go, then update.go and sync.go.
package shared
