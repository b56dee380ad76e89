package raftlog

import (
	"errors"
	"io"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Results of a proposal other than nil, which means that a quorum of the replicas has it in stable storage.
var (
	// ErrRefused: the proposal has no effect and never will have one.
	ErrRefused = errors.New("raftlog: refused: the incarnation has ended, or this replica is not the leader")
	// ErrUnknown: leadership was lost, or the disk has failed, before a quorum had confirmed the proposal. A later
	// leader may have it or not.
	ErrUnknown = errors.New("raftlog: the result is unknown: the leadership was lost, or the disk has failed")
)

// Replica is one replica of a group: a disk and where it is. A disk that has lost data is a new replica with a new ID,
// so that it cannot vote a second time under the old ID.
type Replica struct {
	ID   uint64
	Node membership.Node
}

// StateMachine is a replica's state, which follows from the group's entries. Its methods are called one at a time. They
// may block; other groups and other replicas do not wait for them. An error of Apply, Sync or Mark ends the work of the
// whole Log, or only that of this replica if it reports damage (pebblestore.IsDamage).
type StateMachine interface {
	// Apply executes the bodies of proposals in their order. It stores mark with what they change in
	// one atomic write, which need not be synced. When it returns, readers see the result. The bodies
	// never change, so the state machine may keep them. There may be none.
	Apply(bodies [][]byte, mark []byte) error
	// Mark returns the mark of the present state: that of the last Apply that has survived, or of the
	// snapshot that was restored. nil = the state has none.
	Mark() ([]byte, error)
	// Sync returns when everything that was applied is in stable storage. It is called once for
	// many megabytes of entries, which are deleted from the log afterwards.
	Sync() error
	// Snapshot returns the state of this moment, with its mark, for Restore on another replica. Between two reads there
	// may be Apply calls, which must not change what is read.
	Snapshot() (io.ReadCloser, error)
	// Restore replaces the state and its mark by a snapshot, and syncs them. After an error, also one
	// of the reader, and after a crash, the state is the old or the new one, never a mixture.
	Restore(snapshot io.Reader) error
	// Lead is called with true when this replica leads the group and has no incarnation: Group.Begin may be called. It
	// is called with false when the leadership is lost, which has ended the incarnation.
	Lead(leads bool)
}

// Status is what a replica knows about its group.
type Status struct {
	Self        Replica
	Leader      membership.Node // 0 = unknown
	Incarnation uint32          // of the latest incarnation
	Changed     uint64          // grows with each change of Replicas; 0 = this replica knows of none
	Replicas    []ReplicaStatus
	// Health is that of this replica. Replaceable is set if it is not Healthy, and the leader has confirmed that the
	// group can do without it: drop it, and join with an empty state.
	Health      Health
	Replaceable bool
	// Stopped is set after the state machine has failed with damage. The replica takes no part until it is reopened.
	Stopped bool
	// Lag is the number of committed entries that the slowest replica lacks. For one that has not answered this leader, it
	// counts from the election. SincePredecessor is the time since the last message of the previous leader, or since the
	// election if none is known. Both are 0 unless this replica leads.
	Lag              uint64
	SincePredecessor time.Duration
}

// ReplicaStatus is the state of one replica.
type ReplicaStatus struct {
	Replica
	Voter bool
	// Active and Current are known to the leader only. Active: the replica has answered within a second. Current: it
	// has all entries but perhaps the latest.
	Active, Current bool
	// Health is what the replica has reported last.
	Health Health
}
