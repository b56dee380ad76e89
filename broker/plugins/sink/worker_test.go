package sink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/plugins/internal/health"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// rig is a worker in simulated time, with a spool and a target in memory. The target finds payloads that begin with
// "invalid" invalid, and rejects batches with one that begins with "rejected" or "ambiguous". Those with "suspect" get errSuspect.
type rig struct {
	t     *testing.T
	sink  *sink
	stop  func()
	spool *spool.Spool

	mu      sync.Mutex
	stored  []string // payloads
	fault   error    // of all writes
	trimErr error
	latency time.Duration
	script  func(payload string) (hook.Verdict, *hook.SinkResult)
}

func simulate(t *testing.T, f func(r *rig), settings ...string) {
	c := targettest.Config(t, append(settings, "url=test://a", "password=s3cret")...)
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t}
		set, err := spool.Open(rigStore{memstore.New(), r}, new(ledger.Ledger), "n", func() {})
		if err == nil {
			r.spool, err = set.Configure(&spool.Config{Name: "test"})
		}
		if err != nil {
			t.Fatal(err)
		}
		defer set.Close()
		r.sink = &sink{config: c, onSink: r.onSink, driver: &target.Driver{New: func(*target.Config) (target.Target, error) { return r, nil }},
			status:   &health.Status{Name: c.Name, Log: slog.New(slog.DiscardHandler), Alarms: new(alarm.List), Alarm: AlarmDown},
			usesHook: c.UsesHook(), latest: new(atomic.Pointer[spool.Entry]),
			memory: new(ledger.Ledger).Pool(ledger.Budget{Name: "rows", Resource: ledger.Memory, Limit: func() int64 { return 400_000 }})}
		if r.sink.mapping, err = c.Mapping(); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { r.sink.newWorker("n", r.spool).run(ctx) })
		r.stop = func() { cancel(); running.Wait() }
		defer r.stop()
		synctest.Wait()
		f(r)
	})
}

func (r *rig) with(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// rigStore fails removals with rig.trimErr.
type rigStore struct {
	store.Store
	r *rig
}

func (s rigStore) Commit(b *store.Batch, done func(error)) {
	var err error
	if s.r.with(func() { err = s.r.trimErr }); err != nil && b.Admitted {
		done(err)
		return
	}
	s.Store.Commit(b, done)
}

func (r *rig) publish(payloads ...string) {
	var list []*mqtt.Message
	for _, p := range payloads {
		list = append(list, &mqtt.Message{Payload: []byte(p)})
	}
	if err := r.spool.Append(list...); err != nil {
		r.t.Fatal(err)
	}
}

// after lets time pass, and checks the payloads in the target, in the dead letters and in the backlog.
func (r *rig) after(d time.Duration, stored, dead string, backlog int) {
	r.t.Helper()
	<-time.After(d)
	synctest.Wait()
	var rejected []string
	letters, _ := r.spool.DeadLetters().Read(0, 1<<20, 1<<30)
	for _, e := range letters {
		rejected = append(rejected, string(e.Message.Payload))
	}
	left := int(r.spool.Stats().Entries)
	r.mu.Lock()
	defer r.mu.Unlock()
	if strings.Join(r.stored, " ") != stored || strings.Join(rejected, " ") != dead || left != backlog {
		r.t.Fatalf("got %q, dead letters %q, backlog %d; want %q, %q, %d", r.stored, rejected, left, stored, dead, backlog)
	}
}

// alarm checks that an alarm with a text is active, or none for "".
func (r *rig) alarm(want string) {
	r.t.Helper()
	got := r.sink.status.Alarms.Active()
	if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0].Text, want)) {
		r.t.Errorf("got the alarms %v, want %q", got, want)
	}
}

func (*rig) Connect(context.Context) error { return nil }
func (*rig) Close()                        {}

func (r *rig) Write(ctx context.Context, records []*target.Record) error {
	var latency time.Duration
	r.with(func() { latency = r.latency })
	if retry.Sleep(ctx, latency); ctx.Err() != nil {
		return ctx.Err()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.fault
	var valid []string
	for _, x := range records {
		switch p := x.Content().Text; {
		case p == "large" && len(records) > 2:
			return &target.Rejection{Err: errors.New("status 413"), Divisible: true}
		case strings.HasPrefix(p, "invalid"):
			x.Invalid = errors.New("no number")
		case strings.HasPrefix(p, "rejected"), strings.HasPrefix(p, "ambiguous"):
			err = &target.Rejection{Err: errors.New("status 400"), Ambiguous: p[0] == 'a'}
		case strings.HasPrefix(p, "suspect"):
			err = errSuspect
		default:
			valid = append(valid, p)
		}
	}
	if err == nil {
		r.stored = append(r.stored, valid...)
	}
	return err
}

func (r *rig) onSink(_ context.Context, s *hook.Sink) (hook.Verdict, *hook.SinkResult) {
	var script func(string) (hook.Verdict, *hook.SinkResult)
	if r.with(func() { script = r.script }); script == nil {
		return hook.Verdict{}, nil
	}
	return script(string(s.Message.Payload))
}

func TestBatching(t *testing.T) {
	simulate(t, func(r *rig) {
		r.publish("a")
		r.after(60*time.Millisecond, "", "", 1)
		r.publish("b")
		r.after(41*time.Millisecond, "a b", "", 0)
		r.publish("c", "d", "e", "f")
		r.after(time.Millisecond, "a b c d e", "", 1)
		r.after(time.Second, "a b c d e f", "", 0)
		if got := r.sink.status.Total(); got.Sent != 6 || got.Batches != 3 {
			t.Errorf("got %+v", got)
		}
	}, "batch_size=3")
}

func TestOutage(t *testing.T) {
	simulate(t, func(r *rig) {
		r.publish("a")
		r.after(time.Second, "a", "", 0)
		r.with(func() { r.fault = errors.New("wrong\npassword s3cret") })
		r.publish("b", "invalid", "c")
		r.after(5*time.Second, "a", "", 3)
		r.alarm("")
		r.after(24*time.Hour, "a", "", 3)
		r.alarm("wrong password ********")
		r.with(func() { r.fault, r.latency = nil, time.Hour })
		r.after(time.Minute, "a", "", 3)
		r.alarm("sink.test.timeout")
		r.with(func() { r.latency = 0 })
		r.after(40*time.Second, "a b c", "invalid", 0)
		r.alarm("")
	})
}

func TestBadMessagesAreFound(t *testing.T) {
	simulate(t, func(r *rig) {
		r.publish("invalid1", "a", "rejected1", "rejected2", "b", "ambiguous", "c", "rejected3")
		r.after(time.Second, "a b c", "invalid1 rejected1 rejected2 ambiguous rejected3", 0)
		r.publish("invalid2")
		r.after(time.Second, "a b c", "invalid1 rejected1 rejected2 ambiguous rejected3 invalid2", 0)
		if got := r.spool.Stats(); got.Rejected != 6 || got.Failed != 0 {
			t.Errorf("got %+v", got)
		}
	})
}

// TestWrongSettingsMakeNoDeadLetters: if no message has ever fitted, the settings may be wrong.
func TestWrongSettingsMakeNoDeadLetters(t *testing.T) {
	simulate(t, func(r *rig) {
		r.publish("invalid", "rejected", "invalid", "invalid", "invalid")
		r.after(time.Hour, "", "", 5)
		r.alarm("no number")
		r.publish("a")
		r.after(10*time.Second, "a", "invalid rejected invalid invalid invalid", 0)
		r.alarm("")
	}, "batch_size=2")
}

// TestTargetThatRejectsEverything: a fault that looks like bad data delays the messages, and keeps their order.
func TestTargetThatRejectsEverything(t *testing.T) {
	simulate(t, func(r *rig) {
		r.publish("a")
		r.after(time.Second, "a", "", 0)
		r.with(func() { r.fault = &target.Rejection{Err: errors.New("status 400"), Ambiguous: true} })
		r.publish("b", "c", "d", "e", "f")
		r.after(time.Hour, "a", "", 5)
		r.alarm("status 400")
		r.with(func() { r.fault = nil })
		r.after(10*time.Second, "a b c d e f", "", 0)
	}, "batch_size=2")
}

var errSuspect = &target.Error{Setting: "url", Text: "status 500", Suspect: true}

// TestMessageThatBreaksTheServer: it holds up the others for searchAfter, and becomes a dead letter after twice that time.
func TestMessageThatBreaksTheServer(t *testing.T) {
	simulate(t, func(r *rig) {
		r.publish("a", "suspect1", "b", "suspect2", "c", "d", "e")
		r.after(searchAfter-time.Second, "", "", 7)
		r.alarm("status 500")
		r.after(10*time.Second, "a b", "", 6)
		r.after(3*searchAfter, "a b c d e", "suspect1 suspect2", 0)
		r.alarm("")
	}, "batch_size=4")
}

// TestServerThatFailsAtTimes: neither an outage nor the shorter failures that follow it make dead letters.
func TestServerThatFailsAtTimes(t *testing.T) {
	simulate(t, func(r *rig) {
		r.with(func() { r.fault = errSuspect })
		r.publish("a", "b", "c")
		r.after(time.Hour, "", "", 3)
		want := "a b c"
		for range 10 {
			r.with(func() { r.fault = nil })
			r.after(10*time.Second, want, "", 0)
			r.with(func() { r.fault = errSuspect })
			r.publish("d", "e")
			r.after(20*time.Second, want, "", 2)
			want += " d e"
		}
	})
}

// TestLongRunOfBadMessages: the search for a witness takes several rounds, and sends nothing twice.
func TestLongRunOfBadMessages(t *testing.T) {
	simulate(t, func(r *rig) {
		r.with(func() { r.latency = 200 * time.Millisecond })
		bad := slices.Repeat([]string{"ambiguous"}, 50)
		r.publish(append(bad, "a", "b", "ambiguous", "c", "ambiguous")...)
		r.after(10*time.Minute, "a b c", strings.Join(bad, " ")+" ambiguous", 1)
	}, "batch_size=8")
}

func TestHook(t *testing.T) {
	failure := hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage, Reason: "line 3"}
	simulate(t, func(r *rig) {
		r.publish("a", "skip", "poison", "unknown", "b")
		r.after(time.Hour, "", "", 5)
		r.alarm("no script answered")
		r.with(func() {
			r.script = func(p string) (hook.Verdict, *hook.SinkResult) {
				if p == "skip" {
					return hook.Refuse, nil
				}
				return failure, nil
			}
		})
		r.after(time.Hour, "", "", 5)
		r.alarm("line 3")
		r.with(func() {
			r.script = func(p string) (hook.Verdict, *hook.SinkResult) {
				switch p {
				case "skip":
					return hook.Refuse, nil
				case "poison":
					return failure, nil
				case "unknown":
					return hook.Accept, &hook.SinkResult{Fields: map[string]any{"y": 1.0}}
				}
				return hook.Accept, &hook.SinkResult{Payload: new([]byte(strings.ToUpper(p))), Fields: map[string]any{"x": 1.0}}
			}
		})
		r.after(10*time.Second, "A B", "poison unknown", 0)
		if got := r.sink.status.Total(); got.Skipped != 1 {
			t.Errorf("got %+v", got)
		}
	}, "field.x=hook")
}

// TestFencedNodeStops: a machine that cannot commit any more writes at most two batches.
func TestFencedNodeStops(t *testing.T) {
	simulate(t, func(r *rig) {
		r.with(func() { r.trimErr = errors.New("fenced") })
		r.publish("a", "b", "c", "d", "e")
		r.after(time.Hour, "a b c d", "", 5)
		r.alarm("fenced")
		r.with(func() { r.trimErr = nil })
		r.after(10*time.Second, "a b c d e", "", 0)
	}, "batch_size=2")
}

// TestStopAfterFailedTrim: the removal of the next batch must store the dead letters of the failed one.
func TestStopAfterFailedTrim(t *testing.T) {
	simulate(t, func(r *rig) {
		r.with(func() { r.trimErr = errors.New("busy") })
		r.publish("a", "invalid", "b", "c")
		r.after(time.Second, "a b c", "", 4)
		r.with(func() { r.trimErr = nil })
		r.stop()
		r.after(0, "a b c", "invalid", 0)
	}, "batch_size=2")
}

// TestStopFinishesTheWrite: a reload or restart repeats nothing.
func TestStopFinishesTheWrite(t *testing.T) {
	simulate(t, func(r *rig) {
		r.with(func() { r.latency = time.Second })
		r.publish("a", "b")
		r.after(time.Millisecond, "", "", 2)
		r.stop()
		r.after(0, "a", "", 1)
	}, "batch_size=1")
}

// otherNode answers with a definition, or with an error.
type otherNode struct {
	mu         sync.Mutex
	definition []byte
	err        error
}

func (*otherNode) Others() []string { return []string{"b"} }

func (o *otherNode) Call(context.Context, string, string, []byte) ([]byte, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.definition, o.err
}

func TestDefinitionsAreCompared(t *testing.T) {
	different := targettest.Config(t, "topic=a", "field.x=topic")
	simulate(t, func(r *rig) {
		ctx, cancel := context.WithCancel(r.t.Context())
		defer cancel()
		other := &otherNode{}
		go r.sink.compareDefinitions(ctx, other)
		for _, step := range []struct {
			definition []byte
			err        error
			want       string
		}{
			{nil, errors.New("unreachable"), ""},
			{nil, fmt.Errorf("call: %w", broker.ErrNoService), "does not run on b"},
			{(&sink{config: different, driver: r.sink.driver}).definition(), nil, "sink.test.field.x differs on b"},
			{r.sink.definition(), nil, ""},
		} {
			other.mu.Lock()
			other.definition, other.err = step.definition, step.err
			other.mu.Unlock()
			r.after(2*compareInterval, "", "", 0)
			r.alarm(step.want)
		}
	}, "topic=a")
}

func TestOnlyDeadLettersIsNotUp(t *testing.T) {
	simulate(t, func(r *rig) {
		state := func(want, reason string) {
			t.Helper()
			if got := r.sink.status.Total(); got.State != want || !strings.Contains(got.Error, reason) {
				t.Errorf("got %+v, want %s", got, want)
			}
		}
		r.publish("a", "invalid")
		r.after(time.Second, "a", "invalid", 0)
		state("up", "")
		r.publish("rejected", "invalid")
		r.after(time.Hour, "a", "invalid rejected invalid", 0)
		state("failing", "no number")
		r.publish("b")
		r.after(time.Second, "a b", "invalid rejected invalid", 0)
		state("up", "")
	})
}

func TestRows(t *testing.T) {
	simulate(t, func(r *rig) {
		r.publish(`["a","b"]`, `[]`, `["c","rejected"]`, `7`, `["large","d","e","f","g"]`)
		r.after(time.Second, "a b large d e f g", `["c","rejected"] 7`, 0)
		if got := r.sink.status.Total(); got.Sent != 2 || got.Skipped != 1 {
			t.Errorf("got %+v", got)
		}
	}, "rows=payload")
}

// TestHook_FieldsCountAsRows: large fields end a batch, and too large ones make a dead letter.
func TestHook_FieldsCountAsRows(t *testing.T) {
	simulate(t, func(r *rig) {
		r.with(func() {
			r.script = func(p string) (hook.Verdict, *hook.SinkResult) {
				n := r.sink.maxExpanded() * 2 / 3
				if p == "huge" {
					n *= 2
				}
				return hook.Accept, &hook.SinkResult{Fields: map[string]any{"x": strings.Repeat("x", n)}}
			}
		})
		r.publish("a", "b", "c", "d", "huge", "e")
		r.after(time.Second, "a b c d e", "huge", 0)
		if got := r.sink.status.Total(); got.Batches != 3 {
			t.Errorf("got %+v", got)
		}
	}, "field.x=hook")
}

// TestRows_MemoryIsBounded: many rows end a batch, and too many make a dead letter.
func TestRows_MemoryIsBounded(t *testing.T) {
	list := func(n int) string { return "[0" + strings.Repeat(",0", n-1) + "]" }
	simulate(t, func(r *rig) {
		r.publish(list(150), list(150), list(150), list(150), list(5000), list(1))
		r.after(time.Second, strings.Repeat("0 ", 600)+"0", list(5000), 0)
		if got := r.sink.status.Total(); got.Batches != 3 {
			t.Errorf("got %+v", got)
		}
	}, "rows=payload")
}
