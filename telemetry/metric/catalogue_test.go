package metric

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	metrics "github.com/rcrowley/go-metrics"
)

func TestEntries_EveryInstrumentOnce(t *testing.T) {
	count := map[string]int{}
	for _, e := range coreEntries() {
		instrument, row, inRow := strings.Cut(e.Field, ".")
		if inRow {
			count[instrument] = 1
			count[row+" of "+instrument]++
			continue
		}
		count[e.Field]++
	}
	for _, table := range tables {
		if table.FactsOnly {
			count[table.Field]++
		}
	}
	for name, n := range count {
		if strings.Contains(name, " of ") {
			if delete(count, name); n != 1 {
				t.Errorf("%s is declared %d times, want once", name, n)
			}
		}
	}
	for _, of := range []reflect.Type{reflect.TypeFor[Broker](), reflect.TypeFor[Gauges](), reflect.TypeFor[process](), reflect.TypeFor[Custom]()} {
		for f := range of.Fields() {
			if !f.IsExported() || f.Name == "Custom" || f.Name == "OnOverflow" || f.Type == reflect.TypeFor[Sampler]() {
				continue
			}
			if count[f.Name] != 1 {
				t.Errorf("%s.%s is declared %d times, want once", of.Name(), f.Name, count[f.Name])
			}
			delete(count, f.Name)
		}
	}
	if len(count) > 0 {
		t.Errorf("declared without an instrument, or for two: %v", count)
	}
}

func TestCatalogue_RowsMatchDeclaration(t *testing.T) {
	c := NewCatalogue(NewBroker(), &Gauges{})
	s := c.Snapshot(time.Unix(1000, 0))
	byName, seen := map[string]Entry{}, map[string]bool{}
	for _, e := range coreEntries() {
		byName[e.Name] = e
	}
	for _, r := range s.Rows {
		if seen[r.OID] {
			t.Errorf("%s %v: OID %s is used twice", r.Name, r.Labels, r.OID)
		}
		seen[r.OID] = true
		for _, l := range r.Labels {
			if l.Value == "" || !slices.Contains(byName[r.Name].Labels, l.Name) {
				t.Errorf("%s: label %v is empty or not declared", r.Name, l)
			}
		}
	}
	for _, sr := range c.series {
		kind := KindGauge
		switch {
		case sr.table != nil:
			continue // TestHooks
		case reflect.TypeOf(sr.instrument) == reflect.TypeFor[*Histogram]():
			kind = KindHistogram
		case sr.clear != nil || sr.entry.noReset:
			kind = KindCounter
		}
		if kind != sr.row.Kind {
			t.Errorf("%s: declared as %s, the instrument is a %s", sr.row.Name, sr.row.Kind, kind)
		}
	}
}

func TestCatalogue_LabelSets(t *testing.T) {
	s := NewCatalogue(NewBroker(), &Gauges{}).Snapshot(time.Unix(1000, 0))
	f := func(name, label, want string) {
		t.Helper()
		var got []string
		for _, r := range s.Rows {
			if r.Name == name && r.Label(label) != "" {
				got = append(got, r.Label("mqtt_version")+":"+r.Label(label))
			}
		}
		if g := strings.Join(got, " "); g != want {
			t.Errorf("%s, %s:\n got %s\nwant %s", name, label, g, want)
		}
	}
	f("mqtt_puback_sent", "reason_code", "5:success 5:no_matching_subscribers 5:unspecified_error 5:impl_specific_error "+
		"5:not_authorized 5:topic_name_invalid 5:packet_id_in_use 5:quota_exceeded 5:payload_format_invalid 5:other")
	f("mqtt_pubrel_received", "reason_code", "5:success 5:packet_id_not_found 5:other")
	f("mqtt_auth_sent", "reason_code", "5:success 5:continue_authentication 5:reauthenticate 5:other")
	f("mqtt_auth_sent", "mqtt_version", "5:5 5:5 5:5 5:5")
	f("mqtt_connack_sent", "return_code", "4:success 4:unsupported_protocol_version 4:client_identifier_not_valid "+
		"4:server_unavailable 4:bad_username_or_password 4:not_authorized")
	f("mqtt_connect_received", "mqtt_version", "4:4 5:5")
}

// TestCatalogue_OldConnacks: VerneMQ's old counters of CONNACK are those of mqtt_connack_sent by
// return code.
func TestCatalogue_OldConnacks(t *testing.T) {
	b := NewBroker()
	for code := range uint8(6) {
		b.MQTTConnackSent.ForReturn(code).Inc(int64(code) + 1)
	}
	b.MQTTConnackSent.For(0).Inc(100) // 5.0
	s := NewCatalogue(b, &Gauges{}).Snapshot(time.Unix(1000, 0))
	for i, name := range []string{"accepted", "unacceptable_protocol", "identifier_rejected", "server_unavailable", "bad_credentials", "not_authorized"} {
		if got := s.Get("mqtt_connack_" + name + "_sent").Value; got != int64(i)+1 {
			t.Errorf("%s: got %d, want %d", name, got, i+1)
		}
	}
}

func TestCatalogue_Registry(t *testing.T) {
	b := NewBroker()
	r := NewCatalogue(b, &Gauges{RetainMessages: func() int64 { return 3 }}).Registry()
	b.MQTTPublishReceived.V5.Inc(2)
	if in, ok := r.Get("mqtt_publish_received.5").(metrics.Counter); !ok || in.Count() != 2 {
		t.Errorf("mqtt_publish_received.5: got %v", in)
	}
	if in, ok := r.Get("retain_messages").(metrics.Gauge); !ok || in.Value() != 3 {
		t.Errorf("retain_messages: got %v", in)
	}
	if _, ok := r.Get("storage_write_microseconds").(metrics.Histogram); !ok {
		t.Error("storage_write_microseconds is not a histogram")
	}
	if err := r.Register("retain_messages", new(Gauge)); err == nil {
		t.Error("registering twice: got no error")
	}
}

func TestSnapshot_HasRegisteredInstruments(t *testing.T) {
	c := NewCatalogue(NewBroker(), &Gauges{})
	declared := len(c.Snapshot(time.Unix(1, 0)).Rows)
	r := c.Registry()
	metrics.GetOrRegisterCounter("sink.rows", r).Inc(3)
	metrics.GetOrRegisterGauge("sink.lag", r).Update(-4)
	metrics.GetOrRegisterGaugeFloat64("sink.load", r).Update(1.6)
	r.GetOrRegister("sink.latency", new(Histogram)).(*Histogram).Update(50)
	metrics.GetOrRegisterHistogram("sink.size", r, metrics.NewUniformSample(4)).Update(7)
	timer := metrics.GetOrRegisterTimer("sink.write", r)
	defer timer.Stop()
	timer.Update(2 * time.Millisecond)
	for _, unusable := range []string{"sink_rows", "socket.open", "9lives", ""} {
		metrics.GetOrRegisterCounter(unusable, r).Inc(100)
	}
	var got []string
	for _, row := range c.Snapshot(time.Unix(2, 0)).Rows[declared:] {
		got = append(got, fmt.Sprint(row.Name, " ", row.Kind, " ", row.Value, row.OID))
	}
	want := []string{"sink_lag gauge -4", "sink_latency histogram 1", "sink_load gauge 2", "sink_rows counter 3",
		"sink_size_count counter 1", "sink_size_p50 gauge 7", "sink_size_p99 gauge 7",
		"sink_write_count counter 1", "sink_write_p50 gauge 2000", "sink_write_p99 gauge 2000"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
