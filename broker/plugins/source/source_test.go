package source_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/sink"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka/kafkatest"
	"github.com/lunemq/lunemq/broker/plugins/source"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// rig is a broker with the source s, which reads the Kafka topics a and b, and with a subscriber of everything.
type rig struct {
	*brokertest.Broker
	t      *testing.T
	kafka  *kafkatest.Cluster
	client *brokertest.Client
	store  failingStore
}

type failingStore struct {
	store.Store
	fails atomic.Bool
}

func (s *failingStore) Commit(b *store.Batch, done func(error)) {
	s.Store.Commit(b, func(err error) {
		if s.fails.Load() {
			err = errors.New("not on disk")
		}
		if done != nil {
			done(err)
		}
	})
}

func start(t *testing.T, set ...string) *rig {
	t.Parallel()
	r := &rig{t: t, kafka: kafkatest.Start(t, 1, "a", "b"), store: failingStore{Store: memstore.New()}}
	r.Broker = brokertest.Start(t, brokertest.Options{Store: &r.store, Plugins: []broker.Plugin{source.Plugin(), sink.Plugin(kafka.Driver())},
		Set: append([]string{"source.s.url=" + r.kafka.URL("a,b"), "source.s.topic={key}/{topic}"}, set...)})
	r.client, _ = r.Connect(packet.Connect{ClientID: "c", CleanStart: true})
	r.client.Subscribe(0, "#")
	return r
}

func (r *rig) shows(command, want string) {
	r.t.Helper()
	brokertest.Eventually(r.t, func() bool { return strings.Contains(r.Admin(command), want) })
}

func (r *rig) commits(want int64) {
	r.t.Helper()
	brokertest.Eventually(r.t, func() bool { return r.kafka.Committed("lunemq-s") == want })
}

// receives returns the user properties of the next message.
func (r *rig) receives(topic, payload string) string {
	r.t.Helper()
	p := r.client.Take()
	if p.Topic != topic || string(p.Payload) != payload {
		r.t.Fatalf("got %s %s, want %s %s", p.Topic, p.Payload, topic, payload)
	}
	properties, _ := packet.DecodeProperties(p.Properties)
	return fmt.Sprint(properties.UserProperties)
}

func TestRecordsBecomeMessages(t *testing.T) {
	r := start(t)
	r.kafka.Produce("a", "k", "1", "site", "berlin", "kafka_offset", "forged", "raw", "\xff")
	if got := r.receives("k/a", "1"); !strings.Contains(got, "{kafka_offset 0}") || !strings.HasSuffix(got, "{kafka_key k} {site berlin} {raw_base64 /w==}]") {
		t.Errorf("got %s", got)
	}
	r.commits(1)
	r.Set("source.s.topic={header.site}/{payload.n}/{key}")
	r.kafka.Produce("b", "x/y", `{"n":2}`, "site", "rome")
	r.receives("rome/2/x/y", `{"n":2}`)
	r.Set("source.s.url=" + r.kafka.URL("none"))
	r.shows("source show", "the Kafka topic none does not exist")
}

func TestBadRecordsBecomeDeadLetters(t *testing.T) {
	r := start(t)
	keys := []string{"$SYS", "x/y", "#", "\xff", strings.Repeat("x", 70000)}
	for i, key := range keys {
		r.kafka.Produce("a", key, fmt.Sprint(i))
	}
	r.commits(5)
	r.shows("source show", "failing")
	r.shows("spool list name=source.s.rejected", "slash")
	r.kafka.Produce("a", "k", "good")
	r.receives("k/a", "good")
	r.commits(6)
	r.Set("source.s.topic=all")
	r.Admin("spool retry name=source.s")
	for i := range keys {
		r.receives("all", fmt.Sprint(i))
	}
}

func TestOffsetFollowsTheCommit(t *testing.T) {
	r := start(t, "source.s.retain=on")
	r.store.fails.Store(true)
	r.kafka.Produce("a", "k", "1")
	r.shows("source show", "not on disk")
	if n := r.kafka.Committed("lunemq-s"); n != 0 {
		t.Errorf("the offset is %d", n)
	}
	r.store.fails.Store(false)
	r.commits(1)
	r.shows("source show", "| up ")
}

func TestFullSpoolHoldsRecordsBack(t *testing.T) {
	r := start(t, "sink.x.topic=#", "sink.x.url=kafka://127.0.0.1:1/t", "sink.x.max_bytes=1kB")
	for i := range 20 {
		r.kafka.Produce("a", "k", fmt.Sprint(i))
	}
	r.shows("source show", "stays in Kafka")
	r.Set("sink.x.max_bytes=1MB")
	for i := range 20 {
		r.receives("k/a", fmt.Sprint(i))
	}
	r.commits(20)
}

func TestLoopEnds(t *testing.T) {
	r := start(t, "source.s.topic={key}")
	r.Set("sink.x.topic=#", "sink.x.url="+r.kafka.URL("a"))
	r.kafka.Produce("a", "k", "1")
	r.shows("spool list name=source.s.rejected", "loop")
}

func TestTenant(t *testing.T) {
	r, limits := start(t, "source.s.mountpoint=acme", "source.s.retain=on"), tenancy.NoLimits()
	limits.MessageRate = 1000
	r.Tenants.Update(map[string]*tenancy.Limits{"acme": &limits})
	account, produced := r.Tenants.Of("acme"), int64(0)
	brokertest.Eventually(t, func() bool {
		for account.Pace(time.Now()) < 100*time.Millisecond { // the other clients of the tenant
		}
		r.kafka.Produce("a", "k", "1")
		produced++
		return account.Throttled.Load() > 0
	})
	r.commits(produced)
	if r.client.Quiet(); r.Node.RetainedMessage("acme", "k/a") == nil {
		t.Error("the tenant lacks the message")
	}
}

// TestTooManyReceivers: such a record does not hold up those for other topics.
func TestTooManyReceivers(t *testing.T) {
	r, limits := start(t, "source.s.mountpoint=acme", "listener.tcp.default.mountpoint=acme", "check_usernames=off"), tenancy.NoLimits()
	r.client.Subscribe(mqtt.AtLeastOnce, "#")
	other, _ := r.Connect(packet.Connect{ClientID: "other", CleanStart: true})
	other.Subscribe(mqtt.AtLeastOnce, "wide/a")
	limits.Receivers = 1
	r.Tenants.Update(map[string]*tenancy.Limits{"acme": &limits})
	r.kafka.Produce("a", "wide", "1")
	r.kafka.Produce("a", "narrow", "2")
	r.receives("narrow/a", "2")
	r.shows("spool list name=source.s.rejected", "too many receivers")
}

func TestWrongSettingsAreRefused(t *testing.T) {
	r := start(t)
	for _, setting := range []string{"topic=a/#", "topic=$SYS/x", "topic={kee}", "topic={match.1}", "url=http://a/t", "url=kafka://a/t,", "username=u"} {
		key, _, _ := strings.Cut("source.s."+setting, "=")
		if err := r.Host.Set("source.s." + setting); err == nil || !strings.Contains(err.Error(), key+": ") {
			t.Errorf("%s: got %v", setting, err)
		}
	}
}

// TestLargeBatchStaysInKafka: a compressed batch needs much more memory than its fetch.
func TestLargeBatchStaysInKafka(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, kafka: kafkatest.Start(t, 1, "a")}
	r.Broker = brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 256<<20), Plugins: []broker.Plugin{source.Plugin()},
		Set: []string{"source.s.url=" + r.kafka.URL("a"), "source.s.topic=t"}})
	r.kafka.Produce("a", "k", "small")
	r.kafka.Produce("a", "k", strings.Repeat("x", 17<<20))
	r.shows("source show", "setting the group's offset to 2")
	r.commits(1)
}

func TestCompressedBacklogTakesSeveralFetches(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, kafka: kafkatest.Start(t, 1, "a")}
	for range 12 { // before the start, or each would be fetched alone
		r.kafka.Produce("a", "k", strings.Repeat("x", 1<<20))
	}
	r.Broker = brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(0, 256<<20), Plugins: []broker.Plugin{source.Plugin()},
		Set: []string{"source.s.url=" + r.kafka.URL("a"), "source.s.topic=t"}})
	r.commits(12)
	if n := r.kafka.Departures(); n > 0 {
		t.Errorf("the source has left its group %d times: a full fetch is no failure", n)
	}
}
