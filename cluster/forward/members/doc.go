// Package members keeps a peer for each other member of the cluster, and knows which of them can be reached.
//
// A member is up while its link takes messages. It is gone if it has neither that nor a lease in the directory. Between
// the two it runs, but this node cannot reach it. A node that is no member any longer stays a peer while
// Events.Leaving says so, since messages for its sessions must find their new nodes.
//
// The members are also in the node's store (directory.go). A node can fail over to a machine that has missed a join, and would
// otherwise take the new member for removed, drop its handoff queue, and count quorums without it.
//
// The package also applies the settings for partitions, and raises the alarms about other nodes. It does not know
// sessions or routes.
//
// Read first: members.go.
package members
