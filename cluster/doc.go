// Package cluster makes one broker of several nodes: a client may connect to any of them, and messages reach it there.
// It only composes the packages below it, and runs their loop. To the router another node is a subscriber; to the
// registry the cluster is the coordinator. Package node connects it with a broker.
//
// # Layout
//
// Packages marked with * are pure state machines, without clock, socket or goroutine.
//
//	node                   implements broker.Cluster: start, join, failover
//	membership             the members and their leases; in etcd, or in memory for tests
//	transport/link, call   connections and requests between nodes
//	transport/format, wire encodings
//	gossip *               the logs of records that every node has
//	gossip/table           these records in the store; ownership records
//	gossip/routes          subscriptions and retained messages of other nodes
//	gossip/lease           the lease that a node needs to acknowledge messages
//	forward/members        which members can be reached; partitions
//	forward/peer           messages to and from one other node
//	forward/stream *       their numbers and acknowledgements; the handoff queue
//	replication/raftlog    the replicated log of each node's store
//	replication/replica    a store on top of that log
//	replication/placement  which machines have replicas, and where a node runs
//	handover/sessions      one session for each client
//	handover/ownership *   the order of a client's connections
//	handover/migrator      session migration
//	handover/migration *   its protocol
//	handover/recovery      unreachable and removed owners; fenced sessions
//	handover/spools        spools that move to another node; calls between services
//	handover/transfer      how a queue moves, for migrator and spools
//	handover/wills         when this node publishes the wills of its clients
//	records                shared records between machines; etcd orders their changes (broker/shared)
//	commands               administration
//	internal/local         identity, settings and goroutines of this node
//	clustertest            clusters in memory, for scripted tests
//	simulation             whole nodes under seeded faults
//
// # One consistency model
//
// A persistent session is served only from the store that has it, and migrates only with its owner's consent. No node
// rebuilds it from gossip. Replicas change only how long an owner is away: with them it runs again on another machine
// within seconds, which to the other nodes is a restart. Without them its clients are refused until it is back. So are
// those of an owner that only other nodes reach.
//
// Two things end a session without its owner, and both need a quorum. A clean start fences it: a quorum commits its announcement,
// and then a deletion with a much greater epoch. The removal of the owner from etcd deletes its records. An owner without replicas needs no
// quorum to serve the sessions that it has. A session that ends with its connection needs none either, so it never ends a persistent
// one of which its node was unaware (table.Table.Shadowed). Once a node knows of the persistent one, the rules above apply to any connection.
//
// A persistent session begins when a quorum has committed its node's claim, and knows of no other (package sessions). It changes
// its owner by one commit of the old one. So a partition yields no second session. Only a disk that the cluster had given up can
// bring one: that of a node that rejoins, or that was away while those that knew of its session left.
// Package recovery then passes its messages on.
//
// Connections are not proxied to the owner. That would cost for as long as they last, end them with a node that their clients
// have not chosen, and authenticate them on another machine. Instead CONNACK waits only for the handover between two nodes. The
// routes of the other members, and the backlog, follow in the background and in order (package migration).
//
// # Cost
//
// Every node has the routes and ownership records of all clients, packed in memory (gossip.Memory) and in pages of its store. It saves
// them within a second, or at once for a SUBACK or a claim that waits for it (packages lease and sessions).
// A mere cache would not do. After a power failure, a quorum must route and
// refuse correctly without the nodes that are still down, whose stores may have no quorum or no machine with room to run them.
//
// Ownership records are not confined to the coordinator. The check of a session's user, wills, client events and the end of
// duplicates after a partition all read them without waiting for another node.
//
// Under load, clients share what costs most, and a quiet node delays nothing:
//
//	commits            changes of sessions are proposed together (package replica)
//	writes to a link   gossip, requests to coordinators, and messages for a node that paces its commits (local.Throttle)
//	round trips        one round for all claims, and one for all subscriptions
//
// In a reconnect storm each session still migrates by itself, but hundreds share each commit, an empty queue is not fetched, and
// the members switch when the storm is over (package migrator).
//
// # Clocks
//
// Wall clocks decide only when sessions and messages expire or are due. Subscriptions are ordered by their positions in a
// log, and ownership records by epochs. Leases are durations. Retained writes, and connections that know nothing of each
// other, are ordered by the cluster clock (gossip.Clock), which the nodes synchronize themselves.
//
// # Versions
//
// Links negotiate a version of the protocol, for rolling upgrades; see link.Newest.
//
// # Wills, commits and share groups
//
// A will is in the store of its client's node, from the commit that attaches the connection to the commit that has its
// deliveries, including those in handoff queues. No other node knows it: after a failure the node's next incarnation
// publishes it, and the fencing of the store makes that happen once. A delayed will is in the session's record and migrates
// with it. A node publishes a will that is due before it lets the client continue elsewhere (package wills). So a refused
// connection changes nothing. If a clean start cannot ask that node, its messages wait for the will instead.
//
// Commits of a store are ordered. What a crash could undo has no effect outside the node before its commit:
//
//	a subscription ends   its route stays, and matching messages are not acknowledged (router.Router.HoldRoute); its
//	                      end is submitted ahead of the messages that miss it (registry.Client.StoreAhead)
//	a session ends        its ownership record stays, and a node that asks for the session waits
//	a member's Line       is submitted ahead of the messages that count because of it (package migrator)
//
// A message for a share group names its group in every queue. It leaves a queue only with a member's acknowledgement, or
// once it is in the next queue: that of another member, a handoff queue, or, if these are full, the backlog of the group
// (registry.Registry.Postpone). If it finds its session ended, that node gives
// it to the group again. The backlog of a session that has ended, and the handoff queue for a removed node, stay in the store
// until they are empty, and the next incarnation continues with them. A member without a persistent session has such a
// backlog from its first message on (session.State.GroupQueue).
//
// # Waiting
//
// A publisher waits for the nodes at which persistent sessions want its message, and for any node with a large backlog.
// After cluster.spill_after without an acknowledgement, the handoff queue takes over: it stores messages for another
// node until that acknowledges them (package stream). A CONNECT waits for the client's coordinator and for the owner of
// its session, or for a quorum if it begins a persistent one. It does not wait for the backlog of a session that migrates:
// newer messages of QoS 1 and 2 wait for that, and SUBSCRIBE and UNSUBSCRIBE up to a second for the routes of the members.
// The messages of a clean start wait for the failover of a node that has the client's will. A SUBACK waits until the other nodes have the subscription, for
// cluster.spill_after at most. With replicas, a publisher also waits while its node has no lease, and the SUBACK of a
// persistent session until the leases of silent or crashed nodes have expired. Messages and requests for a node that has missed a change
// of the shared records wait until it has caught up (package peer). Nothing else waits for another node.
//
// # Locks
//
// In this order: a client's, the table's, the migrator's, a peer's. All others are leaves.
//
// Read first: cluster.go. To follow a session, read the documentation of sessions, migration, migrator and recovery.
package cluster
