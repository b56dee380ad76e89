package bridge_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
)

// The fallback broker has an old session of the bridge, in which the packet identifier of the next message is in use.
func TestFallback_StaleIdentifierLosesNothing(t *testing.T) {
	var failed atomic.Bool
	first := startFussy(t, mqtt.V5, func(_ *fussy, p packet.Packet) reaction {
		if p.Type() == packet.TypePublish || failed.Load() {
			failed.Store(true)
			return hangUp
		}
		return accept
	})
	second := brokertest.Start(t, brokertest.Options{})
	old, _ := second.Connect(packet.Connect{Version: mqtt.V311, ClientID: "site"})
	old.Send(&packet.Publish{Topic: "old", QoS: 2, PacketID: 1})
	brokertest.Next[*packet.Pubrec](old)
	old.Close()
	there, _ := second.Connect(packet.Connect{ClientID: "there"})
	there.Subscribe(0, "a", "state")
	b, p := start(t, brokertest.Options{}, first.addr, "fallback_addresses="+second.Dial().RemoteAddr().String(), "round_robin=on", "mqtt_version=5",
		"client_id=site", "topic.1=* out 2", "notifications=on", "notification_topic=state", "notifications_local_only=on")
	p.wait("up", isUp)
	b.Inject(&mqtt.Message{Topic: "a", QoS: 2})
	if got := there.Take(); got.Topic != "a" {
		t.Error(got.Topic)
	}
}

// A QoS 2 message that waits for PUBCOMP is published again if a reload leads to another session, and only then.
func TestBridge_ReloadAfterPubrec(t *testing.T) {
	for name, c := range map[string]struct {
		upgraded, moved bool
		clientID        string
		want            int // PUBLISH packets after the reload
	}{
		"same session":              {clientID: "c"},
		"other address":             {moved: true, clientID: "c", want: 1},
		"other client identifier":   {clientID: "d", want: 1},
		"upgrade":                   {upgraded: true, clientID: "c"},
		"upgrade and other address": {upgraded: true, moved: true, clientID: "c", want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			var id atomic.Uint32
			var released, back atomic.Bool
			rule := func(f *fussy, p packet.Packet) reaction {
				if back.Load() {
					return accept
				}
				if m, ok := p.(*packet.Publish); ok {
					id.Store(uint32(m.PacketID))
				} else if r, ok := p.(*packet.Pubrel); ok && uint32(r.PacketID) == id.Load() {
					f.messages = nil
					released.Store(true)
				}
				if released.Load() {
					return hangUp
				}
				return accept
			}
			remote := startFussy(t, mqtt.V31, rule)
			local, p := start(t, brokertest.Options{}, remote.addr, "client_id=c", "topic.1=* out 2")
			send(t, local, "a=1")
			p.wait("to PUBREL", func(bridge.Row) bool { return released.Load() })
			if c.upgraded { // earlier builds stored nothing for the first address
				p.configure()
				if err := local.Node.SaveState("bridge.br/address", nil); err != nil {
					t.Fatal(err)
				}
				p.configure(p.set...)
				p.wait("down", func(r bridge.Row) bool { return r.State == "down" })
			}
			if c.moved {
				remote = startFussy(t, mqtt.V31, rule)
			}
			p.configure(newPlugin(t, remote.addr, "client_id="+c.clientID, "topic.1=* out 2", "restart_timeout=1").set...)
			back.Store(true)
			p.wait("idle", isIdle)
			if got := remote.received(); len(got) != c.want {
				t.Errorf("got %v, want %d messages", got, c.want)
			}
		})
	}
}

// TestFallback_ReturnsInMountpoint: a probe of the first address, like the doctor's, is no running bridge and needs nothing of one.
func TestFallback_ReturnsInMountpoint(t *testing.T) {
	var back atomic.Bool
	first := startFussy(t, mqtt.V5, func(*fussy, packet.Packet) reaction {
		if back.Load() {
			return accept
		}
		return hangUp
	})
	second := brokertest.Start(t, brokertest.Options{})
	p := newPlugin(t, first.addr, "fallback_addresses="+second.Addr, "mqtt_version=5", "mountpoint=acme", "topic.1=* out 1")
	p.timing.Probe = time.Millisecond
	startWith(t, brokertest.Options{}, p)
	p.wait("to the fallback", func(r bridge.Row) bool { return isUp(r) && r.Remote == second.Addr })
	back.Store(true)
	p.wait("back", func(r bridge.Row) bool { return isUp(r) && r.Remote == first.addr })
	for _, f := range bridge.Examine(t.Context(), good(t, p.set)) {
		if f.State != diagnose.Good {
			t.Errorf("got %+v", f)
		}
	}
}
