package metric

var recordsEntries = []Entry{
	{Name: "shared_records", Field: "SharedRecords", Kind: KindGauge, Unit: "records", OID: "21.1",
		Help: "Shared records: users, API keys and other data that is the same on all nodes."},
	{Name: "shared_records_bytes", Field: "SharedRecordsBytes", Kind: KindGauge, Unit: "bytes", OID: "21.2",
		Help: "Size of the shared records."},
}
