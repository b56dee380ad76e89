package spools_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/delayed"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// database is the target of a sink on all nodes, for the topic a.
type database struct {
	down atomic.Bool

	mu    sync.Mutex
	rows  map[string][]spool.ID // by payload
	acked []string
}

// batchSize is the number of entries that the sink writes at a time.
const batchSize = 100

func openWithSink(t *testing.T, nodes int, o clustertest.Options) (*clustertest.Nodes, *database) {
	db := &database{rows: map[string][]spool.ID{}}
	o.Plugins = func() []broker.Plugin {
		return []broker.Plugin{delayed.Plugin(), brokertest.Services(map[string]broker.Service{"db": {
			Spools: []spool.Config{{Name: "db", Filters: []string{"a"}}}, Run: db.run,
			Serve: func(_ context.Context, _ *broker.Node, from string, request []byte) ([]byte, error) {
				if len(request) == 0 {
					return nil, errors.New("no request")
				}
				return fmt.Appendf(nil, "%s from %s", request, from), nil
			}}})}
	}
	x := clustertest.Open(t, nodes, o)
	scenario.Converge(x)
	return x, db
}

func (db *database) run(ctx context.Context, n *broker.Node) {
	c := n.Spool("db").NewConsumer(spool.ConsumerConfig{MaxPause: 10 * time.Millisecond})
	pause := func() bool {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
		}
		return ctx.Err() == nil
	}
	for c.Wait(ctx) == nil && pause() {
		if db.down.Load() {
			continue
		}
		page, _ := c.Lease(batchSize, 1<<20)
		db.mu.Lock()
		for _, e := range page {
			if text := strings.TrimSpace(string(e.Message.Payload)); text == "bad" {
				c.Reject(e, "bad")
			} else {
				db.rows[text] = append(db.rows[text], e.ID)
			}
		}
		db.mu.Unlock()
		c.Ack(page...)
		c.Retry(ctx, c.Commit)
	}
}

// publish publishes a message at a node, and notes it when it is acknowledged.
func (db *database) publish(n *broker.Node, topic, text string, size int) {
	m := &mqtt.Message{Topic: topic, QoS: mqtt.AtLeastOnce, Payload: []byte(text + strings.Repeat(" ", size))}
	_ = n.Publish(context.Background(), m, func(err error) { // a refused message is not acknowledged
		db.mu.Lock()
		defer db.mu.Unlock()
		if err == nil {
			db.acked = append(db.acked, text)
		}
	})
}

// load publishes at a node, every tenth message with a delay, until stop is called.
func (db *database) load(n *clustertest.Node, name string) (stop func()) {
	node, end := n.Node, make(chan struct{})
	var work sync.WaitGroup
	work.Go(func() {
		for i := 0; ; i++ {
			topic := "a"
			if i%10 == 0 {
				topic = "$delayed/3/a"
			}
			db.publish(node, topic, fmt.Sprint(name, "-", i), 0)
			select {
			case <-time.After(2 * time.Millisecond):
			case <-end:
				return
			}
		}
	})
	return func() {
		close(end)
		work.Wait()
	}
}

// check checks that all acknowledged messages arrive, with one ID each and at most so many repeats.
func (db *database) check(t *testing.T, repeats int) {
	t.Helper()
	db.down.Store(false)
	scenario.Sleep(10 * time.Second)
	db.mu.Lock()
	defer db.mu.Unlock()
	if len(db.acked) == 0 {
		t.Error("nothing was acknowledged")
	}
	lost := slices.DeleteFunc(slices.Clone(db.acked), func(text string) bool { return db.rows[text] != nil })
	if len(lost) > 0 {
		t.Errorf("%d of %d acknowledged messages are lost, the first is %s", len(lost), len(db.acked), lost[0])
	}
	texts := map[spool.ID]string{}
	for text, ids := range db.rows {
		if other, taken := texts[ids[0]]; taken || len(slices.Compact(slices.Clone(ids))) > 1 {
			t.Errorf("%s has the IDs %v, shared with %q", text, ids, other)
		}
		texts[ids[0]], repeats = text, repeats-(len(ids)-1)
	}
	if repeats < 0 {
		t.Errorf("%d repeats too many", -repeats)
	}
}

func TestSpool_TakesOnlyMessagesOfItsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, db := openWithSink(t, 3, clustertest.Options{})
		db.down.Store(true)
		c, pub := scenario.ConnectPair(x, 2, 1)
		scenario.PublishEach(t, pub, "1", "2")
		pub.Publish(packet.Publish{Topic: "a", Payload: []byte("3"), QoS: mqtt.AtLeastOnce, Retain: true})
		scenario.Expect(t, c, "1", "2", "3")
		for i, want := range []int64{3, 0, 0} {
			if got := x.Node(i + 1).Node.Spool("db").Stats().Entries; got != want {
				t.Errorf("node %d has %d entries", i+1, got)
			}
		}
	})
}

func TestSpool_SurvivesLostDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, db := openWithSink(t, 3, clustertest.Options{ReplicaCount: 3, Failover: 15 * time.Second})
		for i := 1; i <= 3; i++ {
			db.down.Store(i == 2)
			stop := db.load(x.Node(i), fmt.Sprint(i))
			scenario.Sleep(301 * time.Millisecond)
			x.Node(i).Kill()
			stop()
			x.Node(i).Start()
			scenario.Converge(x)
		}
		db.check(t, 3*batchSize)
	})
}

func TestSpool_CutOffNodeStopsAfterOneBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, db := openWithSink(t, 3, clustertest.Options{})
		db.down.Store(true)
		for i := range 3 * batchSize {
			db.publish(x.Node(1).Node, "a", fmt.Sprint(i), 0)
		}
		x.Node(1).LoseQuorum()
		db.down.Store(false)
		scenario.Sleep(time.Second)
		db.mu.Lock()
		if len(db.rows) != batchSize {
			t.Errorf("it has written %d rows", len(db.rows))
		}
		db.mu.Unlock()
		x.Node(1).Kill()
		x.Node(1).Start()
		db.check(t, batchSize)
	})
}

func TestSpool_MovesWhenItsNodeLeavesUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, db := openWithSink(t, 3, clustertest.Options{Latency: 2 * time.Millisecond})
		n := x.Node(3)
		c, _ := n.Connect(packet.Connect{ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: "a", Payload: []byte("will"), QoS: mqtt.AtLeastOnce}})
		c.Publish(packet.Publish{Topic: "a", Payload: []byte("bad"), QoS: mqtt.AtLeastOnce})
		scenario.Sleep(time.Second)
		db.down.Store(true)
		db.acked = append(db.acked, "will")
		for i := range 200 {
			db.publish(n.Node, "a", fmt.Sprint("large", i), 64<<10)
		}
		stops := []func(){db.load(n, "leaving"), db.load(x.Node(1), "1"), db.load(x.Node(2), "2")}
		scenario.Sleep(100 * time.Millisecond)
		if err := n.Admin("cluster", "leave", "node="+n.Name, "--kill_sessions"); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(100 * time.Millisecond) // it must acknowledge nothing now
		for _, stop := range stops {
			stop()
		}
		n.Shutdown()
		db.check(t, 0)
		if dead := x.Node(1).Node.Spool("db.rejected").Stats().Entries + x.Node(2).Node.Spool("db.rejected").Stats().Entries; dead != 1 {
			t.Errorf("%d dead letters", dead)
		}
	})
}

// onImport returns a clustertest.Options.Disk that calls strike once, when a node commits a parcel.
func onImport(strike *atomic.Pointer[func()]) func(*store.Batch) {
	return func(b *store.Batch) {
		if slices.ContainsFunc(b.Ops, func(op store.Op) bool {
			return op.Kind == store.PutRetained && strings.HasPrefix(op.Message.Topic, format.Cursor)
		}) {
			if f := strike.Swap(nil); f != nil {
				(*f)()
			}
		}
	}
}

// TestSpool_MoveIsInterrupted: the other node has committed a parcel, but its answer is lost.
func TestSpool_MoveIsInterrupted(t *testing.T) {
	for _, fault := range []string{"link", "sender"} {
		synctest.Test(t, func(t *testing.T) {
			var strike atomic.Pointer[func()]
			x, db := openWithSink(t, 2, clustertest.Options{Disk: onImport(&strike)})
			n := x.Node(2)
			db.down.Store(true)
			for i := range 50 {
				db.publish(n.Node, "a", fmt.Sprint(i), 64<<10)
				db.publish(n.Node, "$delayed/5/a", fmt.Sprint("delayed", i), 0)
			}
			f := func() { scenario.CutLink(x, 1, 2) }
			if fault == "sender" {
				f = n.Unplug
			}
			strike.Store(&f)
			if err := n.Admin("cluster", "leave", "node="+n.Name, "--timeout=2"); err == nil {
				t.Fatalf("%s: the node has left", fault)
			}
			if x.Heal(); fault == "sender" {
				n.Kill()
				n.Start()
			}
			scenario.Converge(x)
			db.publish(n.Node, "a", "after", 0)
			if db.check(t, 0); !slices.Contains(db.acked, "after") || len(n.Control().Spools().Parcels()) > 0 {
				t.Errorf("%s: the node has not resumed", fault)
			}
		})
	}
}

// TestSpool_ReceiverLeaves: the sender of a parcel crashes before the answer. The receiver does not leave until the sender
// knows the result, or that would take the parcel back. Afterwards the sender need not be up.
func TestSpool_ReceiverLeaves(t *testing.T) {
	for _, how := range []string{"at once", "after a restart", "sender is down again"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var strike atomic.Pointer[func()]
				x, db := openWithSink(t, 3, clustertest.Options{Disk: onImport(&strike)})
				sender, receiver := x.Node(3), x.Node(1)
				db.publish(sender.Node, "$delayed/60/a", "delayed", 0)
				x.Node(2).LowDisk(true) // so that it declines
				strike.Store(new(sender.Unplug))
				if err := sender.Admin("cluster", "leave", "node="+sender.Name, "--timeout=2"); err == nil {
					t.Fatal("the sender has left")
				}
				if got := sender.Broker.Admin("delayed delete topic=#"); !strings.Contains(got, "repeat the command") {
					t.Errorf("a deletion misses the message in the parcel, but got %s", got)
				}
				sender.Kill()
				x.Node(2).LowDisk(false)
				if how == "after a restart" {
					receiver.Kill()
					receiver.Start()
				}
				scenario.Converge(x)
				err := receiver.Leave()
				if err == nil || !strings.Contains(err.Error(), sender.Name) {
					t.Errorf("got %v, want an error that names the sender", err)
				}
				sender.Start()
				scenario.Converge(x)
				if how == "sender is down again" {
					scenario.Sleep(5 * time.Second)
					sender.Kill()
				}
				if err != nil {
					if err := receiver.Leave(); err != nil {
						t.Fatal(err)
					}
				}
				scenario.Sleep(time.Minute)
				db.check(t, 0)
			})
		})
	}
}

func TestSpool_LeaveNeedsANodeWithDiskSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, db := openWithSink(t, 3, clustertest.Options{})
		db.down.Store(true)
		db.publish(x.Node(3).Node, "a", "1", 0)
		x.Node(1).LowDisk(true)
		x.Node(2).LowDisk(true)
		if err := x.Node(3).Leave(); err == nil || !strings.Contains(err.Error(), "remain in its spools") || !strings.Contains(err.Error(), "min_free_disk") {
			t.Fatalf("got %v", err)
		}
		x.Node(2).LowDisk(false)
		if err := x.Node(3).Leave(); err != nil {
			t.Fatal(err)
		}
		db.check(t, 0)
	})
}

// TestDelayed_DoesNotWaitForAHeldUpLeave: the services of a leaving node are paused, and others decide for how long.
func TestDelayed_DoesNotWaitForAHeldUpLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := openWithSink(t, 4, clustertest.Options{})
		c, pub := scenario.ConnectPair(x, 2, 3)
		scenario.Reconnect(t, x.Node(4), scenario.Persistent("away")).Subscribe(mqtt.AtLeastOnce, "b")
		scenario.Converge(x)
		x.Node(4).Kill()
		began := time.Now()
		pub.Publish(packet.Publish{Topic: "b", QoS: mqtt.AtLeastOnce}) // it waits for node 4
		pub.Publish(packet.Publish{Topic: "$delayed/5/a", Payload: []byte("x"), QoS: mqtt.AtLeastOnce})
		left := make(chan error, 1)
		go func() { left <- x.Node(3).Leave() }()
		if m, took := c.Take(), time.Since(began); m.Topic != "a" || took > 6*time.Second {
			t.Errorf("%+v after %v", m, took)
		}
		if <-left == nil {
			t.Error("nothing has held up the leave")
		}
	})
}

// TestDelayed_DoesNotWaitForAMigration: a session does not migrate before its will, which waits for its tenant's turn.
func TestDelayed_DoesNotWaitForAMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := openWithSink(t, 3, clustertest.Options{Set: []string{"listener.tcp.default.mountpoint=acme"}})
		for i := range 3 {
			x.Node(i + 1).Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		}
		c, pub := scenario.ConnectPair(x, 2, 3)
		login := scenario.Persistent("device")
		login.Will = &packet.Will{Topic: "will", QoS: mqtt.AtLeastOnce}
		device, _ := x.Node(3).Connect(login)
		for i := range 100 { // so many that the will is queued
			device.Subscribe(mqtt.AtLeastOnce, fmt.Sprintf("$share/%d/will", i))
		}
		costly, began := make(chan struct{}), time.Now()
		defer close(costly)
		x.Node(3).Tenants.Of("acme").Wills.Go(func() { <-costly })
		pub.Publish(packet.Publish{Topic: "$delayed/5/a", Payload: []byte("x"), QoS: mqtt.AtLeastOnce})
		left := make(chan error, 1)
		go func() { left <- x.Node(3).Leave() }()
		if m, took := c.Take(), time.Since(began); m.Topic != "a" || took > 6*time.Second {
			t.Errorf("%+v after %v", m, took)
		}
		if <-left == nil {
			t.Error("nothing has held up the leave")
		}
	})
}

func TestSpool_StaysWhenANodeRejoinsOrIsRestored(t *testing.T) {
	for _, restored := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x, db := openWithSink(t, 3, clustertest.Options{})
			n := x.Node(3)
			db.down.Store(true)
			db.publish(n.Node, "a", "before", 0)
			db.publish(n.Node, "$delayed/5/a", "delayed", 0)
			backup := n.Backup()
			n.Kill()
			if err := x.Node(1).TakeOut(n); err != nil {
				t.Fatal(err)
			}
			if restored {
				n.Restore(backup)
			}
			n.Start()
			scenario.Converge(x)
			db.publish(n.Node, "a", "after", 0)
			if db.check(t, 0); len(db.rows) != 3 || db.rows["before"][0].Origin == db.rows["after"][0].Origin {
				t.Errorf("restored %t: got %v", restored, db.rows)
			}
		})
	}
}

func TestService_CallsAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := openWithSink(t, 3, clustertest.Options{})
		n, to := x.Node(1).Node, x.Node(2).Name
		if got := n.Others(); !slices.Equal(got, []string{to, x.Node(3).Name}) {
			t.Errorf("others: %q", got)
		}
		if got, err := n.Call(t.Context(), to, "db", []byte("hello")); err != nil || string(got) != "hello from "+x.Node(1).Name {
			t.Errorf("got %q, %v", got, err)
		}
		if _, err := n.Call(t.Context(), to, "db", nil); err == nil || err.Error() != "no request" {
			t.Errorf("an error of the service: %v", err)
		}
		if _, err := n.Call(t.Context(), to, "other", nil); !errors.Is(err, broker.ErrNoService) {
			t.Errorf("an unknown service: %v", err)
		}
		x.Node(2).Kill()
		synctest.Wait()
		if _, err := n.Call(t.Context(), to, "db", nil); !errors.Is(err, admin.ErrUnreachable) {
			t.Errorf("a node that is down: %v", err)
		}
	})
}

func TestDelayed_ReachesOtherNodesOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := openWithSink(t, 3, clustertest.Options{})
		c, pub := scenario.ConnectPair(x, 2, 1)
		began := time.Now()
		pub.Publish(packet.Publish{Topic: "$delayed/5/a", Payload: []byte("x"), QoS: mqtt.ExactlyOnce, Retain: true})
		x.Node(1).Kill()
		x.Node(1).Start()
		if m, took := c.Take(), time.Since(began); m.Topic != "a" || took < 5*time.Second || took > 6*time.Second {
			t.Errorf("%+v after %v", m, took)
		}
		scenario.Converge(x)
		if got := scenario.Retained(x.Node(1), x.Node(3)); !slices.Equal(got, []string{"a=x", "a=x"}) {
			t.Errorf("retained: %q", got)
		}
		scenario.Expect(t, c)
	})
}

// TestLeave_SkipsUnreplicatedNode: the only other node is new, and its store has no replicas yet.
func TestLeave_SkipsUnreplicatedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unreplicated atomic.Bool
		x, db := openWithSink(t, 2, clustertest.Options{Failover: 15 * time.Second, FailoverAfter: 5 * time.Second,
			Replicas: func(_ string, r *cluster.Replication) {
				r.Unreplicated = func() error {
					if unreplicated.Load() {
						return errors.New("no replicas")
					}
					return nil
				}
			}})
		db.down.Store(true)
		db.publish(x.Node(1).Node, "a", "x", 0)
		x.Node(2).Kill()
		unreplicated.Store(true)
		x.Node(2).Start()
		if err := x.Node(1).Leave(); err == nil || !strings.Contains(err.Error(), "not replicated") {
			t.Fatalf("got %v", err)
		}
		unreplicated.Store(false)
		if err := x.Node(1).Leave(); err != nil {
			t.Fatal(err)
		}
		db.check(t, 0)
	})
}
