package tenant_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// enlarger replaces a payload by as many megabytes as its topic says.
type enlarger struct{ zeros []byte }

func (e enlarger) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	n, _ := strconv.Atoi(p.Message.Topic)
	return hook.Accept, &hook.PublishResult{Payload: new(e.zeros[:n<<20])}
}

// slowEnlarger replaces the payload for each receiver by a megabyte, after a millisecond, and counts its calls.
type slowEnlarger struct {
	zeros []byte
	calls atomic.Int32
}

func (e *slowEnlarger) OnDeliver(context.Context, *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	e.calls.Add(1)
	timetest.Sleep(time.Millisecond)
	return hook.Accept, &hook.DeliverResult{Payload: &e.zeros}
}

// emptyMachine is a pressure.Meter with plenty of everything.
type emptyMachine struct{}

func (emptyMachine) MemoryUsed() int64                              { return 0 }
func (emptyMachine) MemoryTotal() int64                             { return 1 << 40 }
func (emptyMachine) DiskSpace(string) (free, size int64, err error) { return 1 << 40, 1 << 40, nil }

// startEnlarger starts a broker with 1 GB, the tenant acme and a plugin with some hooks.
func startEnlarger(t *testing.T, hooks any, set ...string) *brokertest.Broker {
	t.Helper()
	return startWithPlugins(t, nil, []broker.Plugin{brokertest.Hooks("enlarger", hooks)}, set...)
}

// startWithPlugins is startEnlarger for several plugins, of which the first is named enlarger.
func startWithPlugins(t *testing.T, st store.Store, plugins []broker.Plugin, set ...string) *brokertest.Broker {
	t.Helper()
	watch := pressure.NewWithMeter(&brokertest.Config(t, "memory_limit=1GB", "min_free_disk=0").Pressure, "", nil, emptyMachine{})
	t.Cleanup(watch.Close)
	b := brokertest.Start(t, brokertest.Options{Store: st, Pressure: watch, Network: &pipes{make(chan net.Conn), make(chan struct{})},
		Plugins: append(plugins, tenant.Plugin()),
		Set:     append(set, "listener.tcp.default.mountpoint=acme", "plugins.enlarger=on", "plugins.enlarger.priority=1")})
	says(t, b, "tenant add mountpoint=acme", "Done")
	return b
}

// TestQuotaIsNeverAcknowledged: the settings that acknowledge unauthorized messages do not apply to a tenant's limits.
func TestQuotaIsNeverAcknowledged(t *testing.T) {
	for name, p := range map[string]packet.Publish{
		"enlarged":       {Topic: "9"},
		"retained topic": {Topic: strings.Repeat("x", tenancy.MaxKey+1), Retain: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startEnlarger(t, enlarger{make([]byte, 9<<20)}, "disconnect_on_unauthorized_publish_v311=off")
				for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311} {
					for _, qos := range []mqtt.QoS{mqtt.AtLeastOnce, mqtt.ExactlyOnce} {
						c, _ := b.Connect(packet.Connect{Version: v, ClientID: "c", CleanStart: true})
						p.QoS, p.PacketID = qos, 1
						c.Send(&p)
						if answer, err := c.Receive(); !errors.Is(err, io.EOF) {
							t.Errorf("MQTT %v, QoS %d: got %v, %v instead of a closed connection", v, qos, answer, err)
						}
					}
				}
			})
		})
	}
}

func TestHookThatEnlargesMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startEnlarger(t, enlarger{make([]byte, 9<<20)})
		publish := func(c *brokertest.Client, megabytes string) mqtt.ReasonCode {
			return c.Publish(packet.Publish{Topic: megabytes, QoS: 1})
		}
		c, _ := b.Connect(clean("c"))
		if code := publish(c, "9"); code != mqtt.QuotaExceeded {
			t.Errorf("a message of more than 1/128 of memory_limit: %v", code)
		}
		began := time.Now()
		for range 128 {
			if code := publish(c, "4"); code != mqtt.NoMatchingSubscribers {
				t.Fatalf("one client is paced, but got %v", code)
			}
		}
		if took := time.Since(began); took < 900*time.Millisecond {
			t.Errorf("half of memory_limit has passed in %v of simulated time", took)
		}
		refused := 0
		for i := range 100 {
			if other, _ := b.Connect(clean(fmt.Sprint(i))); publish(other, "4") == mqtt.QuotaExceeded {
				refused++
			}
		}
		if refused < 50 || refused > 90 {
			t.Errorf("%d of 100 clients that publish at once are refused", refused)
		}
	})
}

// TestOnDeliverThatEnlargesMessages: all receivers of a small message ask at once, and get their copies at the tenant's rate.
func TestOnDeliverThatEnlargesMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const receivers = 256
		hooks := &slowEnlarger{zeros: make([]byte, 1<<20)}
		b := startEnlarger(t, hooks)
		var all []*brokertest.Client
		for i := range receivers {
			c, _ := b.Connect(clean(fmt.Sprint(i)))
			c.Subscribe(mqtt.AtMostOnce, "t")
			all = append(all, c)
		}
		publisher, _ := b.Connect(clean("publisher"))
		began := time.Now()
		publisher.Send(&packet.Publish{Topic: "t"})
		for _, c := range all {
			if m := c.Take(); len(m.Payload) != 1<<20 {
				t.Fatalf("got %d bytes", len(m.Payload))
			}
		}
		if took := time.Since(began); took < 400*time.Millisecond {
			t.Errorf("a quarter of memory_limit has passed in %v of simulated time", took)
		}
		if n := hooks.calls.Load(); n > 2*receivers {
			t.Errorf("%d calls for %d receivers", n, receivers)
		}
	})
}

// passingEnlarger replaces each payload by a megabyte, and passes the message on.
type passingEnlarger struct{ zeros []byte }

func (e passingEnlarger) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if p.Message.Topic != "publish" {
		return hook.Accept, nil
	}
	return hook.Verdict{}, &hook.PublishResult{Payload: &e.zeros}
}

func (e passingEnlarger) OnDeliver(context.Context, *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	return hook.Verdict{}, &hook.DeliverResult{Payload: &e.zeros}
}

// slowChecker takes a second for each message, changes its topic, and records how many calls were in progress at once.
type slowChecker struct {
	mu         sync.Mutex
	calls, top int
}

func (s *slowChecker) check() *string {
	s.mu.Lock()
	s.calls++
	s.top = max(s.top, s.calls)
	s.mu.Unlock()
	timetest.Sleep(time.Second)
	s.mu.Lock()
	s.calls--
	s.mu.Unlock()
	return new("checked")
}

func (s *slowChecker) AuthOnPublish(context.Context, *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return hook.Accept, &hook.PublishResult{Topic: s.check()}
}

func (s *slowChecker) OnDeliver(context.Context, *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	return hook.Accept, &hook.DeliverResult{Topic: s.check()}
}

// blocking is a plugin whose hooks may wait.
type blocking struct {
	broker.Plugin
	hooks any
}

func (p blocking) Hooks() hook.Plugin {
	return hook.Plugin{Hooks: p.hooks, Blocks: func(string) bool { return true }}
}

// TestEnlargedMessagesThatWaitForAnotherHook: they take a 16th of memory_limit at most. Publishers are refused, and no receiver gets a message
// that the second hook has not seen.
func TestEnlargedMessagesThatWaitForAnotherHook(t *testing.T) {
	const clients, most = 200, 64
	for _, topic := range []string{"publish", "deliver"} {
		t.Run(topic, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				second := new(slowChecker)
				b := startWithPlugins(t, nil, []broker.Plugin{brokertest.Hooks("enlarger", passingEnlarger{make([]byte, 1<<20)}), blocking{brokertest.Hooks("checker", nil), second}},
					"plugins.checker=on", "plugins.checker.priority=2")
				var all []*brokertest.Client
				for i := range clients {
					c, _ := b.Connect(clean(fmt.Sprint(i)))
					c.Subscribe(mqtt.AtMostOnce, "deliver")
					all = append(all, c)
				}
				if topic == "deliver" {
					all[0].Send(&packet.Publish{Topic: topic})
					for _, c := range all {
						if m := c.Take(); m.Topic != "checked" || len(m.Payload) != 1<<20 {
							t.Fatalf("got %s with %d bytes", m.Topic, len(m.Payload))
						}
					}
				} else {
					for _, c := range all {
						c.Send(&packet.Publish{Topic: topic, QoS: 1, PacketID: 1})
					}
					refused := 0
					for _, c := range all {
						if brokertest.Next[*packet.Puback](c).Code == mqtt.QuotaExceeded {
							refused++
						}
					}
					if refused < clients-most || refused > clients-most/2 {
						t.Errorf("%d of %d publishers are refused", refused, clients)
					}
				}
				if second.top > most || second.top < most/2 {
					t.Errorf("%d messages have waited at once", second.top)
				}
				if used := b.Ledger.Pool(ledger.Budget{Name: "hook_results"}).Used(); used != 0 {
					t.Errorf("%d bytes are still charged", used)
				}
			})
		})
	}
}

// lateEnlarger is an enlarger that answers after three seconds.
type lateEnlarger struct{ enlarger }

func (e lateEnlarger) AuthOnPublish(ctx context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	timetest.Sleep(3 * time.Second)
	return e.enlarger.AuthOnPublish(ctx, p)
}

// stalledStore confirms no retained message of a tenant until resume is closed.
type stalledStore struct {
	store.Store
	resume chan struct{}
}

func (s stalledStore) Commit(b *store.Batch, done func(error)) {
	if len(b.Ops) == 0 || b.Ops[0].Kind != store.PutRetained || b.Ops[0].Message.Mountpoint != "acme" {
		s.Store.Commit(b, done)
		return
	}
	s.Store.Commit(b, func(err error) { go func() { <-s.resume; done(err) }() })
}

// TestEnlargedMessagesThatWaitForTheStore: what a hook has added stays charged after the last hook, until the message is stored.
func TestEnlargedMessagesThatWaitForTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, most = 200, 64
		st := stalledStore{memstore.New(), make(chan struct{})}
		b := startWithPlugins(t, st, []broker.Plugin{blocking{brokertest.Hooks("enlarger", nil), lateEnlarger{enlarger{make([]byte, 1<<20)}}}})
		var all []*brokertest.Client
		for i := range clients {
			c, _ := b.Connect(clean(fmt.Sprint(i)))
			c.Send(&packet.Publish{Topic: "1", QoS: 1, PacketID: 1, Retain: true})
			all = append(all, c)
			timetest.Sleep(10 * time.Millisecond) // below the rate at which messages may grow
		}
		timetest.Sleep(4 * time.Second)
		pool := b.Ledger.Pool(ledger.Budget{Name: "hook_results"})
		if used := pool.Used() >> 20; used > most || used < most/2 {
			t.Errorf("%d MB are charged", used)
		}
		close(st.resume)
		accepted := 0
		for _, c := range all {
			if brokertest.Next[*packet.Puback](c).Code != mqtt.QuotaExceeded {
				accepted++
			}
		}
		if synctest.Wait(); accepted > most || accepted < most/2 || pool.Used() != 0 {
			t.Errorf("%d of %d messages are accepted, and %d bytes are still charged", accepted, clients, pool.Used())
		}
	})
}

// TestSubscriptionsOfOneSession: they take a 256th of memory_limit at most. An existing one can be replaced, and other sessions are not affected.
func TestSubscriptionsOfOneSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startEnlarger(t, enlarger{})
		c, _ := b.Connect(clean("large"))
		filter, n := func(i int) string { return fmt.Sprintf("%01948d", i) }, 0 // 4 kB each
		for n < 2000 && c.Subscribe(0, filter(n))[0] != mqtt.QuotaExceeded {
			n++
		}
		other, _ := b.Connect(clean("other"))
		if n != 1024 || c.Subscribe(1, filter(0))[0].IsError() || other.Subscribe(0, filter(n))[0].IsError() {
			t.Errorf("%d subscriptions are accepted, or a permitted one is not", n)
		}
	})
}
