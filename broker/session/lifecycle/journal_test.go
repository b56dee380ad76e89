package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// disk is a store that can be short of space.
type disk struct {
	store.Store
	full atomic.Bool
}

func (d *disk) Refuses(grows bool) error {
	if grows && d.full.Load() {
		return store.ErrFull
	}
	return nil
}

// incarnation is a journal with an observer and a disconnect hook.
type incarnation struct {
	journal *Journal
	told    chan string
}

func (x incarnation) OnClientGone(key mqtt.SessionKey, d hook.Disconnect) {
	if key.ClientID == "slow" {
		timetest.Sleep(time.Second)
	}
	if d.Stale {
		d.Reason += " stale"
	}
	x.told <- "hook " + key.ClientID + " " + d.Reason
}

func open(t *testing.T, st store.Store) incarnation {
	x := incarnation{told: make(chan string, 1000)}
	chain := hook.NewChain([]hook.Plugin{{Hooks: x, ReportLost: true}}, nil)
	j, err := Open(Deps{Store: st, Chain: func() *hook.Chain { return chain },
		Memory:      new(ledger.Ledger).Pool(ledger.Budget{Name: "events", Resource: ledger.Memory, Limit: func() int64 { return 64 << 10 }}),
		InTurn:      func(_ context.Context, _ string, f func()) error { f(); return nil },
		Online:      func(key mqtt.SessionKey) bool { return key.ClientID == "back" },
		Reconnected: func(key mqtt.SessionKey) bool { return key.ClientID == "back" }})
	if err != nil {
		t.Fatal(err)
	}
	j.Observe([]Observer{{Selects: func(mqtt.SessionKey) bool { return true }, Message: func(e *Event) *mqtt.Message {
		if e.Kind == Disconnected {
			x.told <- "event " + e.Key.ClientID + " " + e.Reason
		}
		return nil
	}}})
	j.Start()
	return incarnation{j, x.told}
}

func (x incarnation) connect(id string) *Connection {
	var b store.Batch
	c := x.journal.Begin(time.Now(), &hook.Client{Key: mqtt.SessionKey{ClientID: id}}, 0, &b)
	x.journal.submit(&b)()
	x.journal.Connected(time.Now(), c, Request{})
	return c
}

// crash ends the incarnation without its connections, and returns what it has told, sorted.
func (x incarnation) crash() (list []string) {
	timetest.Sleep(time.Second)
	x.journal.Close(0)
	for len(x.told) > 0 {
		list = append(list, <-x.told)
	}
	slices.Sort(list)
	return list
}

func TestCrash_ReportsWhatWasNotFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := memstore.New()
		x := open(t, st)
		x.connect("open")
		x.connect("back")
		for _, id := range []string{"queued", "done"} {
			c := x.connect(id)
			release := x.journal.Disconnected(time.Now(), c, "normal").Hold()
			x.journal.Release(c)
			if id == "done" {
				release()
			}
		}
		x.crash()
		const want = "event back node_lost, event open node_lost, event queued node_lost, " +
			"hook back node_lost stale, hook open node_lost, hook queued node_lost"
		if got := strings.Join(open(t, st).crash(), ", "); got != want {
			t.Errorf("got %s", got)
		}
		if got := open(t, st).crash(); got != nil {
			t.Errorf("the next start reports %v", got)
		}
	})
}

func TestNumbers_GrowWhenTheClockGoesBack(t *testing.T) {
	st, last := memstore.New(), uint64(0)
	for _, ahead := range []time.Duration{time.Hour, 0} {
		synctest.Test(t, func(t *testing.T) { // each bubble begins at the same time
			timetest.Sleep(ahead)
			x := open(t, st)
			c := x.connect("c")
			if c.Number <= last {
				t.Errorf("%d after %d", c.Number, last)
			}
			last = c.Number
			x.journal.Disconnected(time.Now(), c, "normal")
			x.journal.Release(c)
			x.crash()
		})
	}
}

func TestBacklog_RefusesClientsAndLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{Store: memstore.New()}
		d.full.Store(true)
		x, n := open(t, d), 0
		for ; n < 500 && x.journal.Admit(new(hook.Client)) == nil; n++ {
			x.journal.Disconnected(time.Now(), x.connect(fmt.Sprint(n)), "normal")
		}
		queued := x.journal.Add(&Event{Kind: Subscribed})
		if n == 500 || queued {
			t.Error("the backlog has no limit")
		}
		d.full.Store(false)
		if got := len(x.crash()); got != n || x.journal.deps.Memory.UsedBy(ledger.Mountpoint("")) != 0 {
			t.Errorf("%d of %d events, or memory is left", got, n)
		}
	})
}

func TestBacklog_OfOneUserLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{Store: memstore.New()}
		d.full.Store(true)
		j := open(t, d).journal
		defer j.Close(0)
		user := func(name string) *hook.Client {
			return &hook.Client{Principal: mqtt.Identity{Source: mqtt.SourceCertificate, Name: name}.Principal()}
		}
		for greedy := user("greedy"); j.Admit(greedy) == nil; {
			j.Connected(time.Now(), j.Begin(time.Now(), greedy, 0, new(store.Batch)), Request{})
		}
		if err := j.Admit(user("modest")); err != nil {
			t.Error(err)
		}
	})
}

func TestLostCall_PrecedesTheHooksOfANewConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := memstore.New()
		x := open(t, st)
		c := x.connect("slow")
		x.crash()
		x = open(t, st)
		defer x.crash()
		synctest.Wait()
		x.journal.AwaitLostCall(c.Key)
		if len(x.told) != 2 {
			t.Errorf("%d reports, want the event and the hook", len(x.told))
		}
	})
}

func TestPublish_BoundsTheBytesOfACommit(t *testing.T) {
	j := open(t, memstore.New()).journal
	defer j.Close(0)
	j.deps.Route = func(time.Time, *mqtt.Message, uint64, *store.Batch) (int, func()) { return 1, func() {} }
	j.Observe([]Observer{{Selects: func(mqtt.SessionKey) bool { return true },
		Message: func(*Event) *mqtt.Message { return &mqtt.Message{Payload: make([]byte, maxBytes/2)} }}})
	if n := j.publish("", slices.Repeat([]*Event{{Kind: Subscribed}}, 5)); n != 2 {
		t.Errorf("%d events in one commit", n)
	}
}

func TestTopicLevel_FitsATopicName(t *testing.T) {
	if got := TopicLevel(strings.Repeat("/", 30_000)); len(got) != 66 {
		t.Errorf("%d bytes", len(got))
	}
}

// cutOff is a cluster in which the client "moved" is at another node.
type cutOff struct {
	Cluster
	lease atomic.Bool
}

func (*cutOff) NextNumber(after uint64) uint64        { return after + 1 }
func (c *cutOff) HasLease() bool                      { return c.lease.Load() }
func (*cutOff) CaughtUp() bool                        { return true }
func (*cutOff) ConnectedElsewhere(c *Connection) bool { return c.Key.ClientID == "moved" }

func TestHooks_AreStaleWithoutLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, cluster := memstore.New(), new(cutOff)
		x := open(t, st)
		x.journal.Cluster = cluster
		x.journal.Observe(nil)
		for _, id := range []string{"moved", "back", "gone"} {
			c := x.connect(id)
			x.OnClientGone(c.Key, x.journal.Disconnected(time.Now(), c, "normal"))
			x.journal.Release(c)
		}
		timetest.Sleep(time.Minute)
		cluster.lease.Store(true)
		timetest.Sleep(time.Minute)
		const want = "hook back normal stale, hook gone normal, hook gone normal stale, hook moved normal stale"
		if got := strings.Join(x.crash(), ", "); got != want {
			t.Errorf("got %s", got)
		}
		if got := open(t, st).crash(); got != nil {
			t.Errorf("the next start reports %v", got)
		}
	})
}
