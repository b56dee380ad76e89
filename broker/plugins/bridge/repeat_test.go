package bridge_test

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// TestBridge_SessionLostAfterPubrec: a broker such as Mosquitto delivers a QoS 2 message at PUBREL. If it loses the
// session before that, the bridge must send the message again, also after its own restart.
func TestBridge_SessionLostAfterPubrec(t *testing.T) {
	for name, restart := range map[string]bool{"reconnect": false, "restart": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lost, releases := false, 0
			remote := startFussy(t, mqtt.V311, func(f *fussy, p packet.Packet) reaction {
				if p.Type() != packet.TypePubrel || lost {
					return accept
				}
				if releases++; restart {
					return ignore
				}
				lost, f.connections, f.messages = true, 0, nil
				return hangUp
			})
			o, options := brokertest.Options{Store: lasting{memstore.New()}}, []string{"mqtt_version=4", "topic.1=* out 2"}
			local, p := start(t, o, remote.addr, options...)
			send(t, local, "a=1")
			p.wait("to PUBREL", func(bridge.Row) (ok bool) {
				remote.with(func() { ok = releases > 0 })
				return ok
			})
			if restart {
				local.Stop()
				remote.with(func() { lost, remote.connections, remote.messages = true, 0, nil })
				_, p = start(t, o, remote.addr, options...)
			}
			p.wait("the message through", func(r bridge.Row) bool { return isIdle(r) && len(remote.received()) == 1 })
		})
	}
}

// TestBridge_LostConnack: the CONNACK that reports a new session may not arrive. The next one then reports a session,
// which has no subscriptions.
func TestBridge_LostConnack(t *testing.T) {
	t.Parallel()
	restarted := false
	remote := startFussy(t, mqtt.V311, func(f *fussy, p packet.Packet) reaction {
		switch {
		case p.Type() == packet.TypePublish && !restarted:
			restarted, f.filters = true, nil
			return hangUp
		case p.Type() == packet.TypeConnect && restarted && f.connections == 1:
			f.connections++
			return hangUp
		}
		return accept
	})
	local, p := start(t, brokertest.Options{}, remote.addr, "mqtt_version=4", "try_private=off", "topic.1=up out 1", "topic.2=down in 1")
	send(t, local, "up=1")
	p.wait("idle", isIdle)
	remote.with(func() {
		if !slices.Equal(remote.filters, []string{"down"}) {
			t.Errorf("the bridge is up with the subscriptions %v", remote.filters)
		}
	})
}

// TestBridge_Overtaken: if a message must be sent again after a later one of its topic was accepted, the later one is
// repeated too. Otherwise the remote broker would keep the older value.
func TestBridge_Overtaken(t *testing.T) {
	t.Parallel()
	remote := startFussy(t, mqtt.V311, func(f *fussy, p packet.Packet) reaction {
		switch m, ok := p.(*packet.Publish); {
		case !ok || f.connections > 1:
		case len(m.Payload) == 1:
			return ignore
		case m.Topic == "end":
			return hangUp
		}
		return accept
	})
	local, p := start(t, brokertest.Options{}, remote.addr, "mqtt_version=4", "topic.1=* out 1")
	send(t, local, "a=1", "a=2", "b=2")
	p.wait("two answers", func(r bridge.Row) bool { return r.Out1 == 3 && r.InFlight == 1 })
	send(t, local, "end=2")
	p.wait("idle", isIdle)
	remote.with(func() {
		if got := strings.Join(remote.messages, " "); got != "a=2 b=2 a=1 a=2 end=2" {
			t.Errorf("arrived %s", got)
		}
	})
}

// unreliable is a store that fails a number of commits which remove entries of a spool.
type unreliable struct {
	store.Store
	failures *atomic.Int32
}

func (s unreliable) Commit(b *store.Batch, done func(error)) {
	removes := func(op store.Op) bool { return op.Kind == store.Complete && store.IsSpool(op.Key) }
	if slices.ContainsFunc(b.Ops, removes) && s.failures.Add(-1) >= 0 {
		go done(errors.New("no quorum"))
		return
	}
	s.Store.Commit(b, done)
}

// TestBridge_TrimFails: the bridge removes what it has sent once the store works again, without a further message.
func TestBridge_TrimFails(t *testing.T) {
	t.Parallel()
	remote := startFussy(t, mqtt.V311, func(*fussy, packet.Packet) reaction { return accept })
	st := unreliable{memstore.New(), new(atomic.Int32)}
	st.failures.Store(2)
	local, p := start(t, brokertest.Options{Store: st}, remote.addr, "mqtt_version=4", "topic.1=* out 1")
	send(t, local, "a=1")
	p.wait("idle", isIdle)
}
