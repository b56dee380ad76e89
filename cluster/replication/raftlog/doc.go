// Package raftlog replicates the log of each group on several machines. What a quorum of them has in stable storage
// survives the loss of any minority, disks included.
//
// A group belongs to one node and has its number. Each machine has at most one replica of it: a log, and a StateMachine
// that follows from the log. The leader accepts proposals; the others follow. Proposals are opaque to the package, and
// it knows nothing of MQTT. Elections, replication and commits are those of go.etcd.io/raft.
//
//	            machine 1                              machine 2               machine 3
//	Propose ----------> group, leads  -- frames -->    group, follows    -->   group, follows
//	                      |                              |                       |
//	                    Journal, fsync                 Journal, fsync          Journal, fsync
//	done(nil) <--       StateMachine.Apply             StateMachine.Apply      StateMachine.Apply
//
// # Use
//
//	l, err := raftlog.Open(dir, raftlog.Options{Self: node, Send: send})
//	g, err := l.Create(node, machine)   // once in the life of a group; otherwise Join
//	g.SetReplicas(list)                     // the other replicas, as their machines have them in Status().Self
//	g.Begin(0, started)                // after machine.Lead(true)
//	inc.Propose(body, done)
//
// # Incarnations
//
// Proposals belong to an incarnation, which is one start of the node. A leader may end an incarnation and begin the
// next in the same term of raft, so each entry names the incarnation that has proposed it. Entries of an ended
// incarnation that come later are skipped on all replicas. An incarnation that was interrupted cannot resume, since its
// user does not know which of its last proposals were committed.
//
// # Disk
//
// Log, term and vote are written with fsync before another machine hears of them: one write for all groups at a time. A
// StateMachine need not sync. It stores a mark with each change, from which the log is replayed after a power failure.
// The log keeps what the state machine has not synced.
//
// Followers learn the commit index with the next append or heartbeat, and apply entries in batches. So their state may be a quarter
// of a second behind their log. A new leader applies everything before it begins an incarnation.
//
// A replica that has lost its log or state does not know what it has promised. It gets a new ID and a snapshot, and
// does not vote until the leader has made it a voter.
//
// A replica whose disk was rolled back does not know it. The others do, and tell it before it votes (audit.go). Each
// frame has a checksum.
//
// # Leaders
//
// A leader is replaced when its node refuses connections for a second, or is silent for
// Options.FailoverAfter. A link that breaks for a moment changes nothing. A leader that hears no quorum
// steps down within the same time. A leader sends five heartbeats a second, or two while its group is idle.
//
// # Structure
//
// The rules are in core, which is pure: a simulation in the tests runs it with failing disks, links and machines, and
// is reproducible from its seed. log.go and worker.go connect it with the disk, the clock and the state machines.
//
// Read first: statemachine.go and api.go, then core.go and group.go.
package raftlog
