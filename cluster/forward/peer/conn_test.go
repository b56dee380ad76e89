package peer

import (
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/memory"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

func newPeer() *Peer {
	n := local.New(local.Parts{Metrics: metric.NewBroker(), Alarms: &alarm.List{}, Directory: memory.NewBook(0).Open("n")})
	return &Peer{ID: 7, links: &Links{Node: n}, node: n}
}

// TestAddBurst: a burst crosses the link as it is, and each of its messages has a number.
func TestAddBurst(t *testing.T) {
	const count = 100
	run := packet.Burst{Template: &mqtt.Message{Topic: "a"}, ID: 7}
	for range count {
		run.Add("a", []byte("x"))
	}
	var b link.Batch
	w, room := writer{p: newPeer()}, b.Room()
	w.addBurst(&b, time.Time{}, &outgoing{m: run.Template, burst: &keptBurst{Burst: run}})
	if n := room - b.Room(); n > len(run.Packets)+10 || w.lastID != 7+count-1 {
		t.Errorf("%d bytes for %d messages, the last is %d", n, count, w.lastID)
	}
}

// TestPass_ChargesLongAddress: the client identifier of the receiver is stored with each message that is passed to it.
func TestPass_ChargesLongAddress(t *testing.T) {
	p := newPeer()
	p.node.Config, p.byMountpoint = &local.Config{SpillLimit: 1 << 20}, map[string]*channel{}
	p.pools.handoff = new(ledger.Ledger).Pool(ledger.Budget{Name: "handoff"})
	to := Address{Kind: Passed, Session: "\x00" + strings.Repeat("x", 10_000)}
	p.Pass(time.Now(), to, &mqtt.Message{Topic: "a"}, mqtt.Delivery{QoS: mqtt.AtLeastOnce}, new(store.Batch))
	if n := p.pools.handoff.Used(); n < int64(len(to.Session)-mqtt.NameAllowance) {
		t.Errorf("%d bytes are charged", n)
	}
}

// TestOutgoing_ReleasesOnce: a second release of a publisher would count as the acknowledgement of another node.
func TestOutgoing_ReleasesOnce(t *testing.T) {
	calls := 0
	x := outgoing{awaited: func(error) { calls++ }}
	x.release(nil)
	if x.release(nil); calls != 1 {
		t.Errorf("%d calls", calls)
	}
}

// TestClock: an alarm names the peer while its clock differs by more than half a second, whatever the round trip took.
func TestClock(t *testing.T) {
	p := newPeer()
	c := p.Attach(nil)
	for _, x := range []struct {
		skew, rtt time.Duration
		want      int
	}{{0, 0, 0}, {600 * time.Millisecond, 400 * time.Millisecond, 0}, {600 * time.Millisecond, 0, 1}, {-time.Minute, time.Second, 1}, {time.Millisecond, 0, 0}} {
		c.Clock(nil, x.skew, x.rtt)
		if got := p.node.Alarms.Active(); len(got) != x.want || x.want > 0 && (got[0].Name != alarm.ClocksDiffer || got[0].Subject != p.Node()) {
			t.Errorf("%+v: got %+v", x, got)
		}
	}
}

// TestHandoff_ChargesMemoryOfEntries: after a restart, each delivery of a tenant has its own structures and names in memory.
func TestHandoff_ChargesMemoryOfEntries(t *testing.T) {
	p := newPeer()
	p.node.Config, p.byMountpoint = &local.Config{SpillLimit: 1 << 20}, map[string]*channel{}
	l := new(ledger.Ledger)
	p.pools.handoff, p.pools.unsent = l.Pool(ledger.Budget{Name: "handoff"}), l.Pool(ledger.Budget{Name: "unsent"})
	m, share := &mqtt.Message{Mountpoint: "acme", Topic: "a"}, &mqtt.Share{Name: strings.Repeat("g", 240), Filter: "a"}
	p.DeliverViaHandoff(time.Now(), m, mqtt.Delivery{QoS: mqtt.AtLeastOnce, Share: share}, false, new(store.Batch))
	least := unsafe.Sizeof(item{}) + unsafe.Sizeof(outgoing{}) + unsafe.Sizeof(*m) + unsafe.Sizeof(*share) + 240
	if n := p.pools.handoff.Used(); n < int64(least) {
		t.Errorf("%d bytes are charged, want %d or more", n, least)
	}
}

// TestReceive_RefusesReplacedIncarnation: it would acknowledge messages for subscriptions that only its successor has.
func TestReceive_RefusesReplacedIncarnation(t *testing.T) {
	p, l := newPeer(), new(link.Link)
	p.links.Receive = func(membership.Node, link.Kind, []byte) error { return nil }
	l.Peer.Incarnation = 2
	user := p.Attach(l)
	p.SetNewest(2)
	if err := user.Receive(l, link.Frame{Kind: link.Call}); err != nil {
		t.Fatal(err)
	}
	p.SetNewest(3)
	for _, kind := range []link.Kind{link.Migration, link.Call, link.Ack1, link.Ack2, link.Open} {
		if err := user.Receive(l, link.Frame{Kind: kind}); err != link.OldIncarnation {
			t.Fatalf("%v: got %v", kind, err)
		}
	}
}
