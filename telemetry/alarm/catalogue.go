package alarm

// builtin has the alarms that are declared below.
var builtin []Name

func declare(e Entry) Name {
	builtin = append(builtin, New(e))
	return builtin[len(builtin)-1]
}

// The alarms of the core and of the cluster. Plugins declare their own with New. A name, once published, keeps its
// meaning.
var (
	StoreFailing = declare(Entry{Text: "store_failing", Number: 10, Severity: Critical,
		Help:    "The store cannot write. Publishers get no acknowledgement for messages that must be stored. Clears when a write succeeds: after a full disk the store resumes automatically. After other disk errors /health/ping fails and the systemd watchdog expires, so that the broker is restarted.",
		Remedy:  "free disk space, or check the disk and its file system (dmesg) and restart the broker",
		Command: "doctor"})

	DiskLow = declare(Entry{Text: "disk_low", Number: 11, Severity: Critical, Subject: "folder",
		Help:    "Less disk space than min_free_disk is left. The broker stores and acknowledges nothing new for persistent sessions. Clears when there is space.",
		Remedy:  "free space there, or move data_dir to a larger disk",
		Command: "doctor"})

	DiskShort = declare(Entry{Text: "disk_short", Number: 30, Severity: Warning, Subject: "folder",
		Help:    "Little disk space is left for tenants. They get fair shares of it, so those that store much are refused. Clears when a quarter more is free.",
		Remedy:  "free space there, remove data of the largest tenants, or lower the max_queued_bytes that are reserved",
		Command: "ledger show"})

	MemoryHigh = declare(Entry{Text: "memory_high", Number: 12, Severity: Warning,
		Help:    "The broker uses over 80 % of memory_limit. Queues of persistent sessions are moved to the disk. Clears after 30 s below 75 %.",
		Remedy:  "find out why the clients with the largest queues are not reading, delete their sessions, or raise memory_limit",
		Command: "query SELECT client_id, queue_bytes FROM queues ORDER BY queue_bytes DESC LIMIT 10"})

	MemorySevere = declare(Entry{Text: "memory_severe", Number: 13, Severity: Critical,
		Help:    "The broker uses over 90 % of memory_limit. It throttles publishers and stops retaining messages; from 97 % it refuses new clients. Small tenants are only throttled. Clears after 30 s below 85 %.",
		Remedy:  "find out why the clients with the largest queues are not reading, delete their sessions, or raise memory_limit",
		Command: "query SELECT client_id, queue_bytes FROM queues ORDER BY queue_bytes DESC LIMIT 10"})

	MetricSeriesLimit = declare(Entry{Text: "metric_series_limit", Number: 70, Severity: Warning, Subject: "metric",
		Help:    "A custom metric has too many series. Updates for new label values are dropped and counted; existing series are still updated. Clears after a minute without a dropped update.",
		Remedy:  "use labels with fewer values, let silent series expire, or raise the limit named in the alarm",
		Command: "metrics custom SUBJECT"})

	ClockSkew = declare(Entry{Text: "clock_skew", Number: 14, Severity: Warning,
		Help:    "The system clock disagrees with the store. At startup, it was earlier than the newest timestamp in the store, or more than a day later. Expiry is suspended for a minute; then the broker trusts the clock.",
		Remedy:  "correct the clock if it is wrong, and run chrony or systemd-timesyncd",
		Command: "doctor"})

	ConfigReloadFailed = declare(Entry{Text: "config_reload_failed", Number: 15, Severity: Warning, Subject: "file",
		Help:    "The configuration could not be reloaded. The previous one stays active. Clears after a successful reload.",
		Remedy:  "fix the file until lunemq check accepts it, then reload",
		Command: "config check SUBJECT"})

	CertificateReloadFailed = declare(Entry{Text: "certificate_reload_failed", Number: 18, Severity: Warning, Subject: "listener",
		Help:    "The certificate files of a listener have an error. The previous certificate stays active. Clears when the files are corrected.",
		Remedy:  "fix the files until tls check accepts them, then run tls clear-pem-cache",
		Command: "tls check"})

	CertificateExpiring = declare(Entry{Text: "certificate_expiring", Number: 19, Severity: Warning, Subject: "listener",
		Help:    "The certificate of a listener expires within 14 days. Clears when it is replaced.",
		Remedy:  "replace the certificate files, then run tls clear-pem-cache",
		Command: "tls show"})

	CertificateExpired = declare(Entry{Text: "certificate_expired", Number: 20, Severity: Critical, Subject: "listener",
		Help:    "The certificate of a listener has expired. Clients that check it refuse to connect. Clears when it is replaced.",
		Remedy:  "replace the certificate files, then run tls clear-pem-cache",
		Command: "tls show"})

	ListenerDown = declare(Entry{Text: "listener_down", Number: 22, Severity: Critical, Subject: "listener",
		Help:    "A listener accepts no connections. It was stopped, or has failed. Clears when it runs again or is removed.",
		Remedy:  "start the listener again; if it failed, see the log for the reason",
		Command: "listener show"})

	StoreSlow = declare(Entry{Text: "store_slow", Number: 23, Severity: Warning,
		Help:    "The store is slow. A commit took longer than alarm.slow_store. Clears after a minute without one.",
		Remedy:  "find other programs that write to this disk, or use a faster one; in a cluster, commits also wait for replicas",
		Command: "doctor"})

	ConnectionsHigh = declare(Entry{Text: "connections_high", Number: 24, Severity: Warning, Subject: "listener or file descriptors",
		Help:    "Over 90 % of the permitted connections are in use. The subject names the listener, or the file descriptors; without a subject it is all connections. Clears after a minute below 80 %.",
		Remedy:  "raise the limit named in the alarm: max_connections of the listener, global_max_connections, or LimitNOFILE of the service (ulimit -n), then restart",
		Command: "listener show"})

	QueueDrops = declare(Entry{Text: "queue_drops", Number: 25, Severity: Warning,
		Help:    "Full queues are dropping messages. The rate exceeds alarm.queue_drops per minute. Clears after a minute below that rate.",
		Remedy:  "find out why the client is not reading or is offline; raise the limit to give it more time",
		Command: "explain last"})

	AuthFailures = declare(Entry{Text: "auth_failures", Number: 26, Severity: Warning,
		Help:    "Many clients are refused. More than alarm.auth_failures per minute fail authentication or authorization. Clears after a minute below that rate.",
		Remedy:  "see which rule refuses these clients; a device may have an old password",
		Command: "explain last"})

	RetainedHigh = declare(Entry{Text: "retained_high", Number: 29, Severity: Warning,
		Help:    "Retained messages use over 90 % of their memory. New ones from the users with the most are refused: see max_retained_memory. Clears after a minute below 90 %.",
		Remedy:  "delete retained messages that are no longer needed (retain delete), or raise max_retained_memory",
		Command: "query SELECT topic, payload_size FROM retain_srv ORDER BY payload_size DESC LIMIT 10"})

	NodeDown = declare(Entry{Text: "node_down", Number: 40, Severity: Critical, Subject: "node",
		Help:    "A cluster node is unreachable. This node cannot serve its persistent sessions, and messages for it are queued. Clears when it is reachable again or has left the cluster.",
		Remedy:  "start the node or repair the network to it; if its machine is lost permanently, see REPLACING A MACHINE in lunemq-cluster(7)",
		Command: "cluster show"})

	EtcdUnreachable = declare(Entry{Text: "etcd_unreachable", Number: 41, Severity: Warning,
		Help:    "etcd is unreachable or has no quorum. The cluster continues with its known members; joins and leaves wait. Clears when etcd is available again.",
		Remedy:  "start the other members of etcd or repair the network to them; doctor lists them",
		Command: "doctor"})

	LinkBacklog = declare(Entry{Text: "link_backlog", Number: 42, Severity: Warning, Subject: "node",
		Help:    "Many messages are queued for another node. They use over half of cluster.spill_limit; above the limit, messages are dropped or refused. Clears below a quarter of the limit.",
		Remedy:  "find out on that node why it is slow, or raise cluster.spill_limit",
		Command: "cluster show"})

	ClocksDiffer = declare(Entry{Text: "clocks_differ", Number: 43, Severity: Warning, Subject: "node",
		Help:    "The clocks of two nodes differ. The difference is over half a second, so that messages and sessions may expire early or late. Clears when the clocks agree.",
		Remedy:  "run chrony or systemd-timesyncd on all nodes",
		Command: "doctor"})

	EtcdMemberDown = declare(Entry{Text: "etcd_member_down", Number: 44, Severity: Warning,
		Help:    "The embedded etcd of this node is not running. etcd is available as long as it has a quorum. Clears when it runs again.",
		Remedy:  "follow the instructions in the alarm; until then the cluster cannot tolerate the failure of another etcd member",
		Command: "cluster show"})

	NodeFailedOver = declare(Entry{Text: "node_failed_over", Number: 45, Severity: Warning, Subject: "node",
		Help:    "A node has failed over to another machine. Its own machine is down, or the replica there has not caught up yet. Clients find their sessions on all other nodes. Clears when the node has failed back.",
		Remedy:  "start its machine; with an empty disk it fetches a full replica",
		Command: "cluster show"})

	ReplicasMissing = declare(Entry{Text: "replicas_missing", Number: 46, Severity: Warning, Subject: "node",
		Help:    "A node's store has fewer replicas than cluster.replicas. The alarm describes the impact of one more failure. Clears when all replicas have caught up.",
		Remedy:  "start the machines named in the alarm, or repair the network to them",
		Command: "cluster show"})

	NoQuorum = declare(Entry{Text: "no_quorum", Number: 47, Severity: Critical, Subject: "node",
		Help:    "The replicas of a node's store have no quorum. The node is offline, or accepts nothing for persistent sessions. Nothing is lost. Clears when a quorum of the replicas is reachable.",
		Remedy:  "start the machines with its replicas, or repair the network to them",
		Command: "cluster show"})

	ReplicaDamaged = declare(Entry{Text: "replica_damaged", Number: 55, Severity: Warning, Subject: "node or log",
		Help:    "A replica on this machine is damaged or was rolled back. It is set aside and rebuilt from the other machines as soon as they can do without it. Clears ten minutes after it is healthy again.",
		Remedy:  "check this machine's disk (dmesg, smartctl), and start the other machines if the replica waits for them; if there is no other replica, stop the broker and run lunemq store repair",
		Command: "cluster show"})

	SharedRecordsStale = declare(Entry{Text: "shared_records_stale", Number: 80, Severity: Warning,
		Help:    "Users, API keys and other shared records may be outdated. This node cannot synchronize them with a quorum of the machines. It decides by what it last knew, and refuses changes. Clears when a quorum answers.",
		Remedy:  "start the other machines or repair the network to them; remove a machine that is lost with cluster leave",
		Command: "records show"})

	SharedRecordNotApplied = declare(Entry{Text: "shared_record_not_applied", Number: 81, Severity: Warning, Subject: "collection",
		Help:    "This node cannot apply a change that was made with --all. It keeps its previous setting or script, and tries again every minute. Clears when that succeeds.",
		Remedy:  "fix what the alarm names on this node, or undo the change with --all",
		Command: "alarm show"})

	SpoolFilling = declare(Entry{Text: "spool_filling", Number: 95, Severity: Warning, Subject: "spool",
		Help:    "A spool uses over 80 % of its max_bytes. Its sink or bridge is down or too slow, or many messages are delayed. Clears below 70 %.",
		Remedy:  "repair the target of the sink or bridge, or raise its max_bytes",
		Command: "spool show"})

	SpoolFull = declare(Entry{Text: "spool_full", Number: 96, Severity: Critical, Subject: "spool",
		Help:    "A spool is full. Publishers to its topics are refused, or with when_full = drop_oldest its oldest messages are deleted. Clears when it has room and has dropped nothing for a minute.",
		Remedy:  "repair the target of the sink or bridge, raise its max_bytes, or delete the backlog with spool purge",
		Command: "spool show"})

	SpoolDeadLetters = declare(Entry{Text: "spool_dead_letters", Number: 97, Severity: Warning, Subject: "spool",
		Help:    "The target of a sink or bridge has rejected messages. They are kept in a dead-letter spool; other messages are not affected. Clears when that is empty.",
		Remedy:  "fix the cause that the command shows and run spool retry, or delete the messages with spool purge",
		Command: "spool list name=SUBJECT.rejected"})

	SpoolUnused = declare(Entry{Text: "spool_unused", Number: 98, Severity: Warning, Subject: "spool",
		Help:    "A spool has messages but is not configured on this machine. They stay on disk and are not delivered. Clears when it is configured again or empty.",
		Remedy:  "configure the sink or bridge on all machines, or delete the messages with spool purge",
		Command: "spool show"})
)
