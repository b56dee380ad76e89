package bridge

import (
	"cmp"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
)

// stateTopic returns the topic of a bridge's state. It is the one that Mosquitto uses.
func (o *Options) stateTopic(clientID string) string {
	return cmp.Or(o.NotifyTopic, "$SYS/broker/connection/"+clientID+"/state")
}

func (o *Options) notifiesRemote() bool { return o.Notify && !o.NotifyLocal }

func (b *bridge) stateTopic() string { return b.spec.stateTopic(*b.clientID.Load()) }

// Payloads of the state.
const (
	stateConnected    = "1"
	stateDisconnected = "0"
)

// notify publishes the state on the local broker, unless it is there already. In a cluster it is also corrected, because a former
// active node may have written it last.
func (r *runner) notify(state string) {
	if !r.spec.Notify {
		return
	}
	name, key := r.stateTopic(), r.sessionKey(r.node)
	if r.notified == state {
		if m := r.node.RetainedMessage(key.Mountpoint, name); m == nil || string(m.Payload) == state || router.NodeLocal(name) || !r.set.clustered() {
			return
		}
	}
	r.notified = state
	// As the publisher, the bridge does not forward it. A refusal has been logged.
	_ = r.set.host.Publish(time.Now(), &mqtt.Message{Mountpoint: key.Mountpoint, Publisher: key, Topic: name, Payload: []byte(state),
		QoS: mqtt.AtLeastOnce, Retain: true})
}

// notifyMirrored publishes the state of the active node, if its topic does not travel between nodes.
func (r *runner) notifyMirrored(state string) {
	switch {
	case !r.spec.Notify || r.node.FailedOver() || !router.NodeLocal(r.stateTopic()):
	case state == up || state == degraded:
		r.notify(stateConnected)
	default:
		r.notify(stateDisconnected)
	}
}
