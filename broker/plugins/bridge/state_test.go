package bridge

import (
	"errors"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// testBridge returns a bridge without a broker.
func testBridge(clientID string) *bridge {
	s := &Bridges{log: slog.New(slog.DiscardHandler), alarms: new(alarm.List), timing: Timing{}.withDefaults(), brokerID: "here",
		nodes: func() []*broker.Node { return nil }}
	b := s.newBridge(Spec{Name: "br", ClientID: clientID})
	s.list.Store(&[]*bridge{b})
	return b
}

// TestBridge_Restless: two brokers whose bridges use the same client identifier interrupt each
// other's connection, so neither is disconnected for long. An alarm is raised all the same, with a
// remedy.
func TestBridge_Restless(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := testBridge("host.br")
		for range 4 {
			if list := b.set.alarms.Active(); len(list) > 0 {
				t.Fatalf("too early: %v", list)
			}
			b.up(true)
			<-time.After(10 * time.Second)
			b.failed(errors.New("EOF"))
			<-time.After(2 * time.Second)
		}
		active := func(want int) {
			t.Helper()
			if list := b.set.alarms.Active(); len(list) != want || want > 0 && !strings.Contains(list[0].Text, `identifier "host.br"`) {
				t.Errorf("got %v, want %d", list, want)
			}
		}
		active(1)
		b.up(true)
		active(1)
		<-time.After(stableAfter + time.Second)
		active(0)
		b.failed(errors.New("EOF")) // one that had lasted
		if active(0); b.status.err != "EOF" {
			t.Errorf("got %q", b.status.err)
		}
		b.recovered()
	})
}

// TestAlarmDown_StaysWhileOneCauseRemains: a connection does not end refusals, and an accepted message grants no subscription.
func TestAlarmDown_StaysWhileOneCauseRemains(t *testing.T) {
	b := testBridge("br")
	b.set.timing.Alarm = 0
	o := &outbox{b: b}
	refuse, degrade := func() { o.raiseAlarm("quota") }, func() { b.lacksSubscription(errors.New("denied")) }
	for i, step := range []struct {
		do   func()
		want string // in the text; "" = no alarm
	}{
		{degrade, "denied"}, {refuse, "the broker at"}, {o.clearAlarm, "denied"},
		{refuse, "the broker at"}, {func() { b.up(true) }, "quota"}, {b.recovered, "quota"},
		{o.clearAlarm, ""},
	} {
		step.do()
		if list := b.set.alarms.Active(); (len(list) == 0) != (step.want == "") || len(list) > 0 && !strings.Contains(list[0].Text, step.want) {
			t.Errorf("step %d: got %v, want %q", i, list, step.want)
		}
	}
}

// TestOnRegister: a client is the other end of a bridge's connection only if address, port and
// client identifier match, since another client may connect from the same address and port.
func TestOnRegister(t *testing.T) {
	from := netip.MustParseAddrPort("127.0.0.1:40000")
	for id, want := range map[string]bool{"other": false, "br": true} {
		b := testBridge("br")
		b.localAddr.Store(&from)
		b.set.OnRegister(&hook.Client{Key: mqtt.SessionKey{ClientID: id}, Peer: from}, nil)
		if b.isLoopback() != want {
			t.Errorf("%s connects: the bridge leads back %v, want %v", id, b.isLoopback(), want)
		}
	}
}

// TestPeerClients_OtherMountpoint: a tenant's client cannot pass for the remote broker of another mountpoint's bridge.
func TestPeerClients_OtherMountpoint(t *testing.T) {
	var peers peerClients
	peers.add("remote", peerClient{key: mqtt.SessionKey{Mountpoint: "acme", ClientID: "sensor"}})
	for mountpoint, want := range map[string]bool{"acme": true, "beta": false, "": false} {
		if _, known := peers.of("remote", mountpoint); known != want {
			t.Errorf("mountpoint %q: known is %t", mountpoint, known)
		}
	}
}

func TestPeerClients_ForgetsMigratedSessions(t *testing.T) {
	var peers peerClients
	for i := range 5 * firstSweep {
		id := strconv.Itoa(i)
		peers.add(id, peerClient{key: mqtt.SessionKey{ClientID: id}})
		if keys := peers.beginSweep(); keys != nil {
			peers.sweep(keys, func(key mqtt.SessionKey) bool { return key.ClientID == "0" })
		}
	}
	if _, kept := peers.of("0", ""); !kept || len(peers.byBrokerID) > firstSweep {
		t.Errorf("%d clients remain; the one with a session: %t", len(peers.byBrokerID), kept)
	}
}
