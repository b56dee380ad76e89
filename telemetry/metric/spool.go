package metric

// SpoolRow is one spool, summed over the nodes that run on this machine.
type SpoolRow struct {
	Name                                                        string
	Entries, Bytes, MaxBytes, OldestSeconds                     int64
	Appended, Refused, DroppedFull, DroppedOldest, DroppedStore int64
	Consumed, Rejected, Failed                                  int64
}

var spoolEntries = []Entry{
	{Name: "spool_entries", Field: "Spools.Entries", Labels: []string{"spool"}, Table: "spool", Column: 2, Kind: KindGauge, Unit: "messages", OID: "27.1", Help: "Messages in a spool, on the nodes that run on this machine."},
	{Name: "spool_bytes", Field: "Spools.Bytes", Labels: []string{"spool"}, Table: "spool", Column: 3, Kind: KindGauge, Unit: "bytes", OID: "27.2", Help: "Size of the messages in a spool, as its max_bytes counts it."},
	{Name: "spool_max_bytes", Field: "Spools.MaxBytes", Labels: []string{"spool"}, Table: "spool", Column: 4, Kind: KindGauge, Unit: "bytes", OID: "27.3", Help: "Limit of spool_bytes; 0 for a spool that has no limit or is no longer configured."},
	{Name: "spool_oldest_seconds", Field: "Spools.OldestSeconds", Labels: []string{"spool"}, Table: "spool", Column: 5, Kind: KindGauge, Unit: "seconds", OID: "27.4", Help: "Age of the oldest message in a spool, 0 if it is empty. For delayed messages, how long the first one is overdue."},
	{Name: "spool_appended", Field: "Spools.Appended", Labels: []string{"spool"}, Table: "spool", Column: 6, Unit: "messages", noReset: true, OID: "27.5", Help: "Messages stored in a spool."},
	{Name: "spool_refused", Field: "Spools.Refused", Labels: []string{"spool"}, Table: "spool", Column: 7, Unit: "messages", noReset: true, OID: "27.6", Help: "Messages whose publishers were refused because of a spool, usually because it was full."},
	{Name: "spool_dropped_full", Field: "Spools.DroppedFull", Labels: []string{"spool"}, Table: "spool", Column: 8, Unit: "messages", noReset: true, OID: "27.7", Help: "Messages without an acknowledgement (QoS 0, wills, messages of scripts) that were not stored because a spool was full."},
	{Name: "spool_dropped_oldest", Field: "Spools.DroppedOldest", Labels: []string{"spool"}, Table: "spool", Column: 9, Unit: "messages", noReset: true, OID: "27.8", Help: "Messages deleted from a full spool with when_full = drop_oldest, or from a full dead-letter spool."},
	{Name: "spool_dropped_store", Field: "Spools.DroppedStore", Labels: []string{"spool"}, Table: "spool", Column: 10, Unit: "messages", noReset: true, OID: "27.9", Help: "Messages without an acknowledgement that were not stored in a spool because the disk or their share of it was full, the store had failed, or the node was leaving the cluster."},
	{Name: "spool_consumed", Field: "Spools.Consumed", Labels: []string{"spool"}, Table: "spool", Column: 11, Unit: "messages", noReset: true, OID: "27.10", Help: "Messages that the consumer of a spool, such as a sink, bridge or work queue, has finished and removed. Dead letters do not count."},
	{Name: "spool_rejected", Field: "Spools.Rejected", Labels: []string{"spool"}, Table: "spool", Column: 12, Unit: "messages", noReset: true, OID: "27.11", Help: "Messages that became dead letters of a spool."},
	{Name: "spool_failed", Field: "Spools.Failed", Labels: []string{"spool"}, Table: "spool", Column: 13, Unit: "attempts", noReset: true, OID: "27.12", Help: "Failed attempts of the consumer of a spool to deliver or remove messages."},
}
