package metric

import (
	"time"
)

// PeerRow is another node of the cluster.
type PeerRow struct {
	Name, Address, State, Version, Error string
	Since                                time.Time // of the state

	Up                       int64 // 1 or 0
	BytesSent, BytesReceived int64 // on its links since the start
	Batches, FullBatches     int64 // writes, and those of them that had no room for more
	Waiting, WaitingBytes    int64 // messages that it has not acknowledged
	LogBytes                 int64 // of them, in the handoff queue on this node's disk
}

// MemberRow is the replication state of a node.
type MemberRow struct {
	Name, State, Machine    string
	Wanted, InSync, Missing int64 // replicas
	FailedOver, Offline     int64 // 1 or 0
}

// NewMemberRow returns the row of a node. machine is the name of the node on whose machine it runs, "" if it is offline.
func NewMemberRow(name, machine string, wanted, inSync int) MemberRow {
	r := MemberRow{Name: name, State: "healthy", Machine: machine, Wanted: int64(wanted), InSync: int64(inSync),
		Missing: int64(max(0, wanted-inSync))}
	switch {
	case machine == "":
		r.State, r.Offline = "offline", 1
	case machine != name:
		r.State, r.FailedOver = "failed over", 1
	case r.Missing > 0:
		r.State = "degraded"
	}
	return r
}

var byMember = []string{"member"}

var clusterEntries = []Entry{
	{Name: "netsplit_detected", Field: "NetsplitDetected", Unit: "times", OID: "10.1", Help: "How often a member of the cluster became unreachable."},
	{Name: "netsplit_resolved", Field: "NetsplitResolved", Unit: "times", OID: "10.2", Help: "How often all members of the cluster became reachable again."},
	{Name: "cluster_bytes_sent", Field: "Peers.BytesSent", Labels: []string{"peer"}, Table: "peer", Column: 7, Unit: "bytes", noReset: true, OID: "10.3", Help: "Bytes sent to another node."},
	{Name: "cluster_bytes_received", Field: "Peers.BytesReceived", Labels: []string{"peer"}, Table: "peer", Column: 8, Unit: "bytes", noReset: true, OID: "10.4", Help: "Bytes received from another node."},
	{Name: "cluster_bytes_dropped", Field: "ClusterBytesDropped", Unit: "bytes", OID: "10.5", Help: "Bytes of messages for other nodes that were dropped."},
	{Name: "cluster_link_up", Field: "Peers.Up", Labels: []string{"peer"}, Table: "peer", Column: 9, Kind: KindGauge, Unit: "links", OID: "10.6", Help: "1 when there is a link to another node, 0 when there is none."},
	{Name: "cluster_waiting", Field: "Peers.Waiting", Labels: []string{"peer"}, Table: "peer", Column: 10, Kind: KindGauge, Unit: "messages", OID: "10.7", Help: "Messages that another node has not acknowledged."},
	{Name: "cluster_waiting_bytes", Field: "Peers.WaitingBytes", Labels: []string{"peer"}, Table: "peer", Column: 11, Kind: KindGauge, Unit: "bytes", OID: "10.8", Help: "Bytes of messages that another node has not acknowledged."},
	{Name: "cluster_log_bytes", Field: "Peers.LogBytes", Labels: []string{"peer"}, Table: "peer", Column: 12, Kind: KindGauge, Unit: "bytes", OID: "10.9", Help: "Bytes of messages on disk in the handoff queue for another node."},
	{Name: "cluster_members", Field: "ClusterMembers", Kind: KindGauge, Unit: "nodes", OID: "10.10", Help: "Nodes that belong to the cluster, including this one; 0 = no cluster."},
	{Name: "cluster_table_hash", Field: "ClusterHash", Kind: KindGauge, Unit: "hash", OID: "10.11", Help: "Hash of the subscriptions, sessions and retained messages of the cluster that this node knows: equal on nodes that have converged."},
	{Name: "cluster_batches", Field: "Peers.Batches", Labels: []string{"peer"}, Table: "peer", Column: 13, Unit: "batches", noReset: true, OID: "10.12", Help: "Writes to the link of another node."},
	{Name: "cluster_full_batches", Field: "Peers.FullBatches", Labels: []string{"peer"}, Table: "peer", Column: 14, Unit: "batches", noReset: true, OID: "10.13", Help: "Writes to the link of another node that were full, so that messages had to wait for the next write."},
	{Name: "replicas_wanted", Field: "Members.Wanted", Labels: byMember, Table: "member", Column: 4, Kind: KindGauge, Unit: "replicas", Minimum: true, OID: "10.14", Help: "Replicas that the store of a node should have, including its own; without labels the minimum of all nodes."},
	{Name: "replicas_in_sync", Field: "Members.InSync", Labels: byMember, Table: "member", Column: 5, Kind: KindGauge, Unit: "replicas", Minimum: true, OID: "10.15", Help: "Replicas of the store of a node that respond and are current, 0 if the node is offline; without labels the minimum of all nodes."},
	{Name: "replicas_missing", Field: "Members.Missing", Labels: byMember, Table: "member", Column: 6, Kind: KindGauge, Unit: "replicas", OID: "10.16", Help: "Replicas of the store of a node that are wanted and not in sync."},
	{Name: "member_failed_over", Field: "Members.FailedOver", Labels: byMember, Table: "member", Column: 7, Kind: KindGauge, Unit: "nodes", OID: "10.17", Help: "1 while a node runs on the machine of another."},
	{Name: "member_offline", Field: "Members.Offline", Labels: byMember, Table: "member", Column: 8, Kind: KindGauge, Unit: "nodes", OID: "10.18", Help: "1 while a node runs on no reachable machine, for example because its replicas have no quorum."},
	{Name: "replica_lag", Field: "ReplicaLag", Kind: KindGauge, Unit: "entries", OID: "10.19", Help: "Committed Raft entries that the slowest replica lacks, of the nodes that run on this machine. An entry has one or more commits."},
	{Name: "cluster_lease_held", Field: "LeaseHeld", Kind: KindGauge, Unit: "leases", OID: "10.20", Help: "1 while this node holds its lease or needs none. With 0 it acknowledges no QoS 1 or 2 message."},
	{Name: "cluster_failovers", Field: "Failovers", Unit: "failovers", OID: "10.21", Help: "Failovers of other nodes to this machine."},
	{Name: "cluster_failover_milliseconds", Field: "FailoverTime", Kind: KindGauge, Unit: "milliseconds", OID: "10.22", Help: "Duration of the last failover to this machine, from the last message of the node's previous machine until the node was ready; 0 if there was none."},
	{Name: "cluster_session_migrations", Field: "SessionMigrations", Unit: "sessions", OID: "10.23", Help: "Sessions that migrated to this node."},
	{Name: "cluster_sessions_replaced", Field: "SessionsReplaced", Unit: "sessions", OID: "10.24", Help: "Persistent sessions that a clean start at this node replaced while their node was unreachable."},
}

// The balance holds from the start of the process, so a reset does not
// clear its counters.
var balanceEntries = []Entry{
	{Name: "messages_received", Field: "MessagesReceived", Unit: "messages", noReset: true, OID: "9.1", Help: "Messages received from clients, including wills and $SYS messages."},
	{Name: "messages_refused", Field: "MessagesRefused", Unit: "messages", noReset: true, OID: "9.2", Help: "Messages received and not routed."},
	{Name: "messages_routed", Field: "MessagesRouted", Unit: "messages", noReset: true, OID: "9.3", Help: "Messages routed to at least one subscriber."},
	{Name: "messages_unrouted", Field: "MessagesUnrouted", Unit: "messages", noReset: true, OID: "9.4", Help: "Messages without a subscriber, such as most of $SYS."},
	{Name: "deliveries_made", Field: "DeliveriesMade", Unit: "deliveries", noReset: true, OID: "9.5", Help: "Deliveries created, one per message and receiver."},
	{Name: "deliveries_restored", Field: "DeliveriesRestored", Unit: "deliveries", noReset: true, OID: "9.6", Help: "Deliveries restored from the store."},
	{Name: "deliveries_completed", Field: "DeliveriesCompleted", Unit: "deliveries", noReset: true, OID: "9.7", Help: "Deliveries completed: QoS 0 written, QoS 1 and 2 acknowledged."},
	{Name: "messages_dropped", Field: "MessagesDropped", Unit: "deliveries", Labels: []string{"reason"}, Table: "drop", Column: 2, noReset: true, OID: "9.8", Help: "Deliveries dropped, by reason."},
	{Name: "deliveries_queued", Field: "DeliveriesQueued", Kind: KindGauge, Unit: "deliveries", OID: "9.9", Help: "Deliveries in queues, connected and offline."},
	{Name: "deliveries_inflight", Field: "DeliveriesInflight", Kind: KindGauge, Unit: "deliveries", OID: "9.10", Help: "Deliveries of QoS 1 and 2 sent and not completed."},
	{Name: "deliveries_taken_over", Field: "DeliveriesTakenOver", Unit: "deliveries", noReset: true, OID: "9.11", Help: "Deliveries received with sessions that migrated from other nodes."},
	{Name: "deliveries_handed_over", Field: "DeliveriesHandedOver", Unit: "deliveries", noReset: true, OID: "9.12", Help: "Deliveries passed to other nodes, with migrating sessions or for their clients."},
}
