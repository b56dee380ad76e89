// Package mib presents the catalogues of metrics and alarms in SNMP: the
// objects of LUNEMQ-MIB and its text, the tree of instances of a snapshot, and
// the notifications.
//
// An object has the number of its catalogue entry, so that it keeps its OID when others
// are added. The package also writes files with these objects for snmptt, Zabbix,
// snmp_exporter, Nagios and Icinga. telemetry/snmp/agent sends and answers messages. Layout below the enterprise's OID:
//
//	.0.N          notifications: an alarm's number, or below 10 one of notify.go
//	.1.AREA.N     scalars, a metric's sum over labels, by telemetry/metric's areas
//	.1.AREA.N.1.C columns of tables, N from 100 on; C from 101 on repeats the index as texts
//	.1.AREA.N     N from 201 on: the scalar N-200 of bytes, in megabytes
//	.1.18         the node, .1.19 histograms, .1.20 objects of notifications
//	.1.30.100     series of custom metrics, .1.30.101 their buckets (custom.go)
//	.2            conformance: .1 compliances, .2 groups
//
// Spec: RFC 2578, RFC 2579, RFC 2580.
// Read first: model.go.
package mib
