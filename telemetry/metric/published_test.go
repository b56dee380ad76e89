package metric_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

// reference52 are the metrics of VerneMQ that have a meaning in a broker
// without a cluster. Left out: the Erlang machine's reductions, words reclaimed
// and memory by kind (go_memory_* and process_* stand there), and the metadata_* of Plumtree.
// cluster_*, netsplit_* and plugins' come with what counts them.
const reference52 = `
socket_open socket_close socket_close_timeout socket_error bytes_received bytes_sent
queue_setup queue_initialized_from_storage queue_teardown queue_message_in queue_message_out
queue_message_drop queue_message_expired queue_message_unhandled
client_expired router_matches_local router_matches_remote
system_context_switches system_gc_count system_io_in system_io_out system_runtime system_wallclock
mqtt_connect_received mqtt_publish_received mqtt_subscribe_received mqtt_unsubscribe_received mqtt_pingreq_received
mqtt_puback_received mqtt_pubrec_received mqtt_pubrel_received mqtt_pubcomp_received mqtt_disconnect_received
mqtt_auth_received mqtt_auth_sent mqtt_connack_sent
mqtt_connack_accepted_sent mqtt_connack_unacceptable_protocol_sent mqtt_connack_identifier_rejected_sent
mqtt_connack_server_unavailable_sent mqtt_connack_bad_credentials_sent mqtt_connack_not_authorized_sent
mqtt_publish_sent mqtt_suback_sent mqtt_unsuback_sent mqtt_pingresp_sent
mqtt_puback_sent mqtt_pubrec_sent mqtt_pubrel_sent mqtt_pubcomp_sent mqtt_disconnect_sent
mqtt_publish_auth_error mqtt_subscribe_auth_error mqtt_invalid_msg_size_error mqtt_publish_error
mqtt_subscribe_error mqtt_unsubscribe_error mqtt_puback_invalid_error mqtt_pubcomp_invalid_error
client_keepalive_expired mqtt_pubrec_invalid_error
router_subscriptions router_memory retain_messages retain_memory queue_processes
active_mqtt_connections active_mqttws_connections total_active_connections
system_run_queue system_process_count system_utilization vm_memory_total
storage_read_microseconds storage_write_microseconds storage_delete_microseconds storage_scan_microseconds`

func TestEntries_NamesAndNumbers(t *testing.T) {
	name, oid := regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`), regexp.MustCompile(`^[1-9][0-9]?\.[1-9][0-9]*$`)
	names, oids := map[string]bool{}, map[string]bool{}
	for _, e := range telemetrytest.Metrics().Entries {
		if !name.MatchString(e.Name) || names[e.Name] {
			t.Errorf("%q is not a name of its own", e.Name)
		}
		if !oid.MatchString(e.OID) || oids[e.OID] {
			t.Errorf("%s: %q is not an OID of its own", e.Name, e.OID)
		}
		if e.Unit == "" || !strings.HasSuffix(e.Help, ".") {
			t.Errorf("%s: lacks a unit or a help sentence", e.Name)
		}
		names[e.Name], oids[e.OID] = true, true
	}
	for want := range strings.FieldsSeq(reference52) {
		if !names[want] {
			t.Errorf("%s is missing", want)
		}
	}
}

var rewrite = flag.Bool("rewrite", false, "append new metrics to testdata/oids.txt")

// Published numbers never move: a line of testdata/oids.txt is never changed
// or removed, a new metric appends one.
func TestEntries_NumbersStay(t *testing.T) {
	const file = "testdata/oids.txt"
	published, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	present := map[string]bool{}
	lines := tableLines()
	for _, e := range telemetrytest.Metrics().Entries {
		lines = append(lines, e.OID+" "+e.Name+" "+e.Kind.String()+" "+e.Unit)
	}
	for _, line := range lines {
		present[line] = true
		if slices.Contains(strings.Split(string(published), "\n"), line) {
			continue
		}
		if !*rewrite {
			t.Errorf("%q is not in %s (go test -rewrite appends it)", line, file)
			continue
		}
		published = append(published, line+"\n"...)
	}
	for line := range strings.Lines(string(published)) {
		if line = strings.TrimSpace(line); line != "" && !present[line] {
			t.Errorf("%q was published and is gone", line)
		}
	}
	if *rewrite {
		if err := os.WriteFile(file, published, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// columns returns all columns of a table by number, labels first.
func columns(t *metric.Table) map[int]string {
	all := map[int]string{}
	put := func(number int, name string) {
		if was, ok := all[number]; ok || number < 1 {
			panic(fmt.Sprintf("%s: column %d is %s and %s", t.Name, number, was, name))
		}
		all[number] = name
	}
	for _, c := range slices.Concat(t.Index, t.Facts) {
		put(c.Number, c.Name)
	}
	if t.ByMetric {
		put(1, "metric")
		put(t.Number, "count")
		return all
	}
	for _, e := range telemetrytest.Metrics().Entries {
		if e.Table == t.Name {
			put(e.Column, e.Name)
		}
	}
	return all
}

// tableLines are the lines of testdata/oids.txt about tables.
func tableLines() (lines []string) {
	for _, t := range telemetrytest.Metrics().Tables {
		lines = append(lines, t.OID+" "+t.Name+" table")
		for number, name := range columns(&t) {
			lines = append(lines, fmt.Sprintf("%s.1.%d %s column", t.OID, number, name))
		}
		for _, c := range slices.Concat(t.Index, t.Facts) {
			for i, w := range c.Words {
				if w != "" {
					lines = append(lines, fmt.Sprintf("%s.1.%d=%d %s", t.OID, c.Number, i, w))
				}
			}
		}
	}
	slices.Sort(lines)
	return lines
}

func TestTables(t *testing.T) {
	seen := map[string]bool{}
	for _, table := range telemetrytest.Metrics().Tables {
		if seen[table.OID] || seen[table.Name] || !strings.HasSuffix(table.Help, ".") {
			t.Errorf("%s: OID or name is not its own, or it lacks a help sentence", table.Name)
		}
		seen[table.OID], seen[table.Name] = true, true
		labels := []string{}
		for _, c := range table.Index {
			labels = append(labels, c.Name)
		}
		for _, c := range slices.Concat(table.Index, table.Facts) {
			if c.Name == "" || !strings.HasSuffix(c.Help, ".") {
				t.Errorf("%s.%s: lacks a help sentence", table.Name, c.Name)
			}
		}
		for _, e := range telemetrytest.Metrics().Entries {
			if e.Table == table.Name && !table.ByMetric && !slices.Equal(e.Labels, labels) {
				t.Errorf("%s: labels %v, its table has %v", e.Name, e.Labels, labels)
			}
		}
	}
	for _, e := range telemetrytest.Metrics().Entries {
		if e.Table != "" && !seen[e.Table] || (e.Table == "") != (e.Labels == nil) {
			t.Errorf("%s: labels without a table, or the table %q that is not there", e.Name, e.Table)
		}
	}
}
