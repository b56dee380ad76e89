package registry

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// events gathers what the registry does to others.
type events struct {
	mu    sync.Mutex
	list  []string
	chain *hook.Chain
}

func (e *events) add(s string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.list = append(e.list, s)
}

func (e *events) OnClientGone(k mqtt.SessionKey, _ hook.Disconnect) { e.add("gone " + k.ClientID) }
func (e *events) OnClientOffline(k mqtt.SessionKey, _ hook.Disconnect) {
	e.add("offline " + k.ClientID)
}
func (e *events) OnSessionExpired(k mqtt.SessionKey) { e.add("expired " + k.ClientID) }

// fakeConn is an attachment that notes its end.
type fakeConn struct {
	e       *events
	evicted mqtt.ReasonCode
	ending  bool
}

func (d *fakeConn) Deliver(time.Time, mqtt.Queued, bool, *store.Batch) bool   { return !d.ending }
func (d *fakeConn) Idle(func()) bool                                          { return true }
func (d *fakeConn) Joined(*Client)                                            {}
func (d *fakeConn) Ending() bool                                              { return false }
func (d *fakeConn) Recheck()                                                  {}
func (d *fakeConn) Pending() int                                              { return 0 }
func (d *fakeConn) Buffered(func([]byte) int) int                             { return 0 }
func (d *fakeConn) OverShare() bool                                           { return false }
func (d *fakeConn) Readiness() mqtt.Readiness                                 { return mqtt.Idle }
func (d *fakeConn) HasRoom(int) bool                                          { return true }
func (d *fakeConn) QueueLimits() queue.Limits                                 { return queue.Limits{Messages: -1} }
func (d *fakeConn) Limits() queue.Limits                                      { return queue.Limits{} }
func (d *fakeConn) DeliverBurst(time.Time, *packet.Burst, mqtt.Delivery) bool { return false }
func (d *fakeConn) Flush(time.Time) func()                                    { return nil }
func (d *fakeConn) Evict(_ time.Time, code mqtt.ReasonCode, _ string)         { d.evicted = code }

func newTest() (*Registry, *events) {
	e := &events{}
	e.chain = hook.NewChain([]hook.Plugin{{Name: "events", Hooks: e}}, nil)
	r := New(Deps{Store: memstore.New(), Metrics: metric.NewBroker(), Chain: func() *hook.Chain { return e.chain },
		Unsubscribe: func(*Client, mqtt.Subscription) { e.add("unsubscribed") },
		Publish: func(_ time.Time, _ *hook.Client, w *mqtt.Will, _ *store.Batch) func() {
			return func() { e.add("will " + w.Message.Topic) }
		},
		Redistribute: func(_ time.Time, _ *Client, _ postponeFunc, items []mqtt.Queued, _ *store.Batch) ([]mqtt.Queued, func()) {
			return items, func() {}
		}})
	return r, e
}

func attach(r *Registry, e *events, expiry time.Duration, will *mqtt.Will) (*Client, *fakeConn, bool) {
	d := &fakeConn{e: e}
	var b store.Batch
	c, present, flush := r.Attach(time.Now(), Connection{Attachment: d, Info: &hook.Client{Key: mqtt.SessionKey{ClientID: "c"}}, Expiry: expiry,
		Will: will, Offline: queue.Limits{Messages: 10}}, &b)
	b.Submit(r.Store, func(error) {})
	flush()
	c.Lock()
	c.Accepted()
	c.Unlock()
	return c, d, present
}

// TestRegistry_Memory demands that little memory stays in use for clients that have left.
func TestRegistry_Memory(t *testing.T) {
	const n = 50_000
	r, _ := newTest()
	heap := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before, all := heap(), make([]*Client, n)
	for i := range all {
		all[i], _ = r.locked(mqtt.SessionKey{ClientID: strconv.Itoa(i)})
		all[i].Unlock()
	}
	for _, c := range all[1:] {
		c.Lock()
		c.st = new(session.State)
		r.forget(c)
		c.Unlock()
	}
	clear(all)
	if left := heap() - before - 8*n; r.Len() != 1 || left > 10*n {
		t.Errorf("%d bytes are in use for %d clients after %d", left, r.Len(), n)
	}
	runtime.KeepAlive(all)
}

func will(delay time.Duration) *mqtt.Will {
	return &mqtt.Will{Message: &mqtt.Message{Topic: "w"}, Delay: delay}
}

func (e *events) expect(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.list) != len(want) {
		t.Fatalf("got %q, want %q", e.list, want)
	}
	for i := range want {
		if e.list[i] != want[i] {
			t.Fatalf("got %q, want %q", e.list, want)
		}
	}
	e.list = nil
}

func elapse(d time.Duration) { timetest.Sleep(d) }

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, d, _ := attach(r, e, time.Hour, nil)
		r.Detach(time.Now(), c, d, true)
		e.expect(t, "offline c")
		elapse(59 * time.Minute)
		e.expect(t)
		if _, _, present := attach(r, e, time.Hour, nil); !present {
			t.Error("the session was gone before its time")
		}
		elapse(2 * time.Hour) // connected sessions do not expire
		e.expect(t)
		r.Disconnect(time.Now(), c.Key(), mqtt.AdministrativeAction, false)
		e.expect(t, "offline c")
		elapse(61 * time.Minute)
		e.expect(t, "expired c")
		if r.Len() != 0 {
			t.Error("the session is still there")
		}
		if _, _, present := attach(r, e, 0, nil); present {
			t.Error("an expired session was resumed")
		}
	})
}

func TestWill_Delay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, d, _ := attach(r, e, time.Hour, will(10*time.Second))
		r.Detach(time.Now(), c, d, true)
		e.expect(t, "offline c")
		elapse(9 * time.Second)
		c, d, _ = attach(r, e, time.Hour, will(10*time.Second)) // [MQTT-3.1.3-9]
		elapse(time.Minute)
		e.expect(t)
		r.Detach(time.Now(), c, d, true)
		elapse(11 * time.Second)
		e.expect(t, "offline c", "will w")
		c, d, _ = attach(r, e, 0, will(0))
		r.Detach(time.Now(), c, d, false) // a goodbye
		e.expect(t, "gone c")
		c, d, _ = attach(r, e, 5*time.Second, will(time.Hour))
		r.Detach(time.Now(), c, d, true)
		elapse(6 * time.Second) // the session ends first
		e.expect(t, "offline c", "expired c", "will w")
	})
}

func TestTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, old, _ := attach(r, e, time.Hour, will(0))
		_, _, present := attach(r, e, time.Hour, nil)
		if old.evicted != mqtt.SessionTakenOver || !present {
			t.Errorf("evicted with %v, present %v", old.evicted, present)
		}
		e.expect(t, "offline c", "will w")
		r.Detach(time.Now(), c, old, true) // the old connection reports its end
		e.expect(t)
	})
}

func TestSuspend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		r.Suspend(time.Now().Add(time.Minute))
		r.Restore(time.Now(), &store.Session{Key: mqtt.SessionKey{ClientID: "c"}, Expiry: time.Second, Offline: time.Now().Add(-time.Hour)}, StoredQueue{}, queue.Limits{})
		elapse(59 * time.Second)
		e.expect(t)
		elapse(2 * time.Second)
		e.expect(t, "expired c")
	})
}

// slow is a store whose synced commits wait for release, with its error.
type slow struct {
	*memstore.Store
	release chan error
}

func (s slow) Commit(b *store.Batch, done func(error)) {
	if !b.Sync {
		s.Store.Commit(b, done)
		return
	}
	own := store.Batch{Ops: slices.Clone(b.Ops), Sync: true}
	go func() {
		if err := <-s.release; err != nil {
			done(err)
			return
		}
		s.Store.Commit(&own, done)
	}()
}

// TestDisconnect_Stored: session disconnect --cleanup answers when the end of
// the session is in stable storage, or with the error that prevented it.
func TestDisconnect_Stored(t *testing.T) {
	for _, failure := range []error{nil, errors.New("store: broken")} {
		synctest.Test(t, func(t *testing.T) {
			r, e := newTest()
			defer r.Close()
			attach(r, e, time.Hour, nil)
			st := slow{r.Store.(*memstore.Store), make(chan error)}
			r.Store = st
			list := Commands(r, "node")
			run := list[slices.IndexFunc(list, func(c admin.Command) bool { return c.Path == "session disconnect" })].Run
			var got error
			answered := false
			go func() {
				_, got = run(t.Context(), &admin.Call{Args: map[string]string{"client-id": "c"}, Options: []admin.Option{{Name: "cleanup"}}})
				answered = true
			}()
			synctest.Wait()
			if answered {
				t.Fatal("answered before the commit")
			}
			st.release <- failure
			synctest.Wait()
			if !answered || got != failure {
				t.Fatalf("answered %v with %v, want %v", answered, got, failure)
			}
			if rec, _ := st.Session(mqtt.SessionKey{ClientID: "c"}); (rec == nil) != (failure == nil) {
				t.Errorf("in the store: %v", rec)
			}
		})
	}
}

// TestShow_Times: session show has moments in milliseconds, as VerneMQ has.
func TestShow_Times(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		elapse(time.Hour)
		c, a, _ := attach(r, e, time.Hour, nil)
		commands := admin.NewRegistry()
		if err := commands.Add(Commands(r, "node")...); err != nil {
			t.Fatal(err)
		}
		f := func(want ...any) {
			t.Helper()
			call, err := commands.Parse([]string{"session", "show", "--session_started_at", "--queue_started_at", "--offline_since"})
			if err != nil {
				t.Fatal(err)
			}
			got, err := commands.Execute(t.Context(), call)
			if table, _ := got.(admin.Table); err != nil || fmt.Sprint(table.Rows) != fmt.Sprint([][]any{want}) {
				t.Errorf("got %v, %v, want %v", got, err, want)
			}
		}
		began := time.Now().UnixMilli()
		f(began, began, nil)
		elapse(time.Minute)
		left := time.Now().UnixMilli()
		r.Detach(time.Now(), c, a, false)
		elapse(time.Minute)
		f(nil, began, left)
	})
}

// TestInfo_Allocs: looking at all clients every few seconds leaves no garbage.
func TestInfo_Allocs(t *testing.T) {
	r, e := newTest()
	defer r.Close()
	c, _, _ := attach(r, e, 0, nil)
	if n := testing.AllocsPerRun(100, func() { c.Info(false) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// TestDeliver_Flush: who stores a message flushes its receiver, whoever else does so too: that may be
// before the message is stored, and then it would stay here until another one comes.
func TestDeliver_Flush(t *testing.T) {
	r, e := newTest()
	c, _, _ := attach(r, e, time.Hour, nil)
	var one, other store.Batch
	for i, x := range []struct {
		b    *store.Batch
		want bool
	}{{&one, true}, {&one, false}, {&other, true}, {&other, false}} {
		m := packet.Single(&mqtt.Message{Topic: "a", QoS: mqtt.AtLeastOnce})
		if _, got := c.Deliver(time.Now(), m, mqtt.Delivery{QoS: mqtt.AtLeastOnce}, mqtt.Offline, x.b); got != x.want {
			t.Errorf("message %d: flush %v, want %v", i, got, x.want)
		}
	}
}
