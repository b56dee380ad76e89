package targettest

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/conf"
)

// Server is a server under test.
type Server struct {
	Driver target.Driver
	// Settings connect a sink to it, as KEY=VALUE without sink.NAME. The suite adds field.n.
	Settings []string
	// Stored returns the values of the field n that the server has, in any order.
	Stored func() []int
	// DropsRepeats is set if the server stores a record once although it is sent twice.
	DropsRepeats bool
	// Unconfirmed is set if the protocol has no confirmation, so that a write may succeed while the server is down.
	Unconfirmed bool
	// Stop and Start restart the server without losing data. They are nil if the test does not control it.
	Stop, Start func()
}

// Run tests a driver against a server that has no data yet.
func Run(t *testing.T, s Server) {
	t.Helper()
	x := Open(t, s.Driver, append(slices.Clone(s.Settings), "field.n=payload.n")...)
	record := func(n int) *target.Record { return Record(fmt.Sprint("suite/", n), fmt.Sprintf(`{"n": %d}`, n)) }
	var want []int
	await := func(what string, repeats bool, more ...int) {
		t.Helper()
		want = append(want, more...)
		Eventually(t, what, func() error {
			got := slices.Sorted(slices.Values(s.Stored()))
			if repeats {
				got = slices.Compact(got)
			}
			if !slices.Equal(got, want) {
				return fmt.Errorf("the server has %v, want %v", got, want)
			}
			return nil
		})
	}

	first := []*target.Record{record(1), record(2), record(3)}
	x.Accepts(first...)
	await("a batch", false, 1, 2, 3)

	mixed := []*target.Record{Record("suite/bad", "{"), record(4), Record("suite/bad", "\xff"), record(5)}
	if err := x.Send(mixed...); err != nil || mixed[0].Invalid == nil || mixed[1].Invalid != nil || mixed[2].Invalid == nil || mixed[3].Invalid != nil {
		t.Fatalf("a batch with invalid records: %v, %v", err, mixed)
	}
	x.Refuses(Record("suite/bad", "{"), "sink.test.field.n = payload.n: the payload cannot be read")
	await("the valid records of a batch", false, 4, 5)

	x.Close()
	x.Accepts(append(first, record(6))...)
	await("repeats over a new connection", !s.DropsRepeats, 6)

	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if x.Close(); x.Connect(cancelled) == nil {
		t.Error("Connect ignores its context")
	}

	if s.Stop == nil {
		return
	}
	x.Accepts(record(7))
	await("before a restart", !s.DropsRepeats, 7)
	s.Stop()
	last := record(8)
	for range 2 { // over the old connection, and without one
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		err := x.send(ctx, last)
		if cancel(); err == nil && !s.Unconfirmed || errors.As(err, new(*target.Rejection)) || last.Invalid != nil || last.Confirmed {
			t.Fatalf("a server that is down: got %v, %+v; want an error that does not blame the record", err, last)
		}
	}
	s.Start()
	Eventually(t, "a write after a restart", func() error { return x.Send(last) })
	await("after a restart", !s.DropsRepeats, 8)
}

// Eventually fails the test unless f succeeds within a minute.
func Eventually(t *testing.T, what string, f func() error) {
	t.Helper()
	var err error
	if !timetest.Until(time.Minute, func() bool { err = f(); return err == nil }) {
		t.Fatalf("%s: %v", what, err)
	}
}

// Config returns the configuration of a sink with the name test. settings are KEY=VALUE without sink.test.
func Config(t *testing.T, settings ...string) *target.Config {
	t.Helper()
	type section struct {
		Sinks map[string]target.Config `key:"sink.NAME" reload:"live" doc:"A sink."`
	}
	schema, err := conf.New(&section{})
	if err != nil {
		t.Fatal(err)
	}
	var set []string
	for _, s := range settings {
		set = append(set, "sink.test."+s)
	}
	result, err := schema.Load(conf.Sources{Set: set})
	if err == nil {
		err = result.Err()
	}
	if err != nil {
		t.Fatal(err)
	}
	c := conf.Section[section](result).Sinks["test"]
	c.Name = "test"
	return &c
}

var records atomic.Int64

// Record returns a record with a new ID that has just arrived from the client "client".
func Record(topic, payload string) *target.Record {
	return &target.Record{ID: fmt.Sprintf("%016x%016x", records.Add(1), 0), Arrival: time.Now(),
		Message: &mqtt.Message{Topic: topic, Payload: []byte(payload), QoS: 1, Publisher: mqtt.SessionKey{ClientID: "client"}}}
}

// Target is a target under test. It is closed at the end of the test.
type Target struct {
	target.Target
	t       *testing.T
	mapping *target.Mapping
}

// Open returns a target that is not connected.
func Open(t *testing.T, d target.Driver, settings ...string) *Target {
	t.Helper()
	c := Config(t, settings...)
	if !d.Accepts(c) || len(c.Unsupported(&d)) > 0 {
		t.Fatalf("the driver %s does not accept %q", d.Name, settings)
	}
	x, err := d.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	mapping, err := c.Mapping()
	if err != nil {
		t.Fatal(err)
	}
	return &Target{x, t, mapping}
}

// Rows returns the rows of a new message.
func (x *Target) Rows(topic, payload string) []*target.Record {
	x.t.Helper()
	rows, _, err := x.mapping.Append(nil, Record(topic, payload), nil, 64<<20)
	if err != nil {
		x.t.Fatal(err)
	}
	return rows
}

// Invalid checks that a driver refuses settings with an error that begins with want.
func Invalid(t *testing.T, d target.Driver, want string, settings ...string) {
	t.Helper()
	if _, err := d.New(Config(t, settings...)); !errors.As(err, new(*target.Error)) || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("%q: got %v, want %s", settings, err, want)
	}
}

// Send connects and writes.
func (x *Target) Send(records ...*target.Record) error {
	ctx, cancel := context.WithTimeout(x.t.Context(), time.Minute)
	defer cancel()
	return x.send(ctx, records...)
}

func (x *Target) send(ctx context.Context, records ...*target.Record) error {
	if err := x.Connect(ctx); err != nil {
		return err
	}
	return x.Write(ctx, records)
}

// Accepts checks that the target confirms records.
func (x *Target) Accepts(records ...*target.Record) {
	x.t.Helper()
	err := x.Send(records...)
	for _, r := range records {
		err = errors.Join(err, r.Invalid)
	}
	if err != nil {
		x.t.Fatalf("%.80q: %v", records[0].Message.Payload, err)
	}
}

// Refuses checks that a record is invalid, or rejected unambiguously, for a reason that contains want.
func (x *Target) Refuses(r *target.Record, want string) {
	x.t.Helper()
	x.RefusesRows([]*target.Record{r}, want)
}

// RefusesRows is Refuses for the rows of a message.
func (x *Target) RefusesRows(rows []*target.Record, want string) {
	x.t.Helper()
	r, err := rows[0], x.Send(rows...)
	rejection, rejected := errors.AsType[*target.Rejection](err)
	if !(err == nil && r.Invalid != nil || rejected && !rejection.Ambiguous) || !strings.Contains(errors.Join(err, r.Invalid).Error(), want) {
		x.t.Errorf("%s %.80q: got %v and %v, want a bad record: %s", r.Message.Topic, r.Message.Payload, err, r.Invalid, want)
	}
}

// Fails checks that a write fails for the target as a whole, with an error that contains all of want.
func (x *Target) Fails(r *target.Record, want ...string) {
	x.t.Helper()
	err := x.Send(r)
	if !errors.As(err, new(*target.Error)) || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(err.Error(), w) }) {
		x.t.Errorf("got %v, want an error of the target with %q", err, want)
	}
}

// ExpectCharged checks that encoding a message with a long topic and many rows and fields allocates about what
// target.Mapping.Append estimates.
func ExpectCharged(t *testing.T, url string, newEncoder func(*target.Config) target.Encoder) {
	t.Helper()
	settings := []string{"url=" + url, "rows=payload", "time=row as time(s)"}
	for i := range 40 {
		settings = append(settings, fmt.Sprintf("field.f%d=row as float", i))
	}
	var times []string
	for i := range 100 {
		times = append(times, fmt.Sprint(1700000000+i))
	}
	c := Config(t, settings...)
	mapping, err := c.Mapping()
	if err != nil {
		t.Fatal(err)
	}
	topic := strings.Repeat(strings.Repeat("a", 99)+"/", 19)
	rows, size, err := mapping.Append(nil, Record(topic, "["+strings.Join(times, ",")+"]"), nil, 64<<20)
	if err != nil {
		t.Fatal(err)
	}
	encode, buffer := newEncoder(c), make([]byte, 0, 2*size)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	lines, valid := target.Encode(buffer, rows, encode)
	runtime.ReadMemStats(&after)
	if allocated := int(after.TotalAlloc - before.TotalAlloc); valid != len(rows) || len(lines) > 2*size || allocated > 8*size {
		t.Errorf("%d of %d rows have %d bytes and allocate %d; the estimate is %d", valid, len(rows), len(lines), allocated, size)
	}
}
