package conn

import (
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

// applyRegister applies the changes that plugins have made to a registration. The client's receive maximum
// is never exceeded.
//
// Spec: MQTT 5.0 §3.1.2.11.3.
func applyRegister(mod *hook.RegisterResult, reg *registry.Connection, p *session.Params, asked *packet.Connect) {
	v5 := asked.Version == mqtt.V5
	reg.Info.Keep(nil) // what was derived from the names before
	set(&reg.Info.Key, mod.Key)
	if mod.Username != nil {
		reg.Info.Username, reg.Info.HasUser = *mod.Username, true
	}
	reg.Info.SetGrants(mod.Grants)
	set(&reg.CleanStart, mod.CleanStart)
	set(&reg.Expiry, mod.SessionExpiry)
	if mod.CleanStart != nil && !v5 {
		reg.Expiry = 0
		if !*mod.CleanStart {
			reg.Expiry = store.Forever
		}
	}
	set(&p.MaxMessageSize, mod.MaxMessageSize)
	set(&p.MaxInflight, mod.MaxInflight)
	set(&p.DeliveryRate, mod.MaxDeliveryRate)
	set(&p.Lifetime, mod.MaxConnectionLifetime)
	if !v5 { // 5.0 forbids repeats on a live connection [MQTT-4.4.0-1]
		set(&p.RetryInterval, mod.RetryInterval)
	}
	set(&p.UpgradeQoS, mod.UpgradeQoS)
	set(&p.Online.Messages, mod.MaxOnlineMessages)
	set(&reg.Offline.Messages, mod.MaxOfflineMessages)
	if mod.ReceiveMaximum != nil && *mod.ReceiveMaximum > 0 {
		p.ReceiveMaximum = int(*mod.ReceiveMaximum)
	}
	if mod.QueueType != nil {
		for _, l := range []*queue.Limits{&p.Online, &reg.Offline} {
			l.LIFO = *mod.QueueType == "lifo"
		}
	}
	if p.MaxInflight == 0 {
		p.MaxInflight = 65535
	}
	if v5 && asked.ReceiveMaximum > 0 { // [MQTT-4.9.0-1]
		p.MaxInflight = min(p.MaxInflight, int(asked.ReceiveMaximum))
	}
}

// applyInputLimits sets how many messages the client may publish per second, and by which policy members
// of share groups get them: its will is published by the broker's policy. mod may be nil. Called by
// the owner of the reader.
func (in *reader) applyInputLimits(cfg *session.Config, mod *hook.RegisterResult) {
	most, policy := inputLimits(cfg, mod)
	if policy != nil {
		in.conn.ensureExtra().policy = policy
		in.batch.SetPolicy(policy)
	}
	if most > 0 {
		in.conn.ensureExtra().published.limit = most
	}
}

// inputLimits returns a client's max_message_rate and its policy for share groups, nil for the
// router's. mod may be nil.
func inputLimits(cfg *session.Config, mod *hook.RegisterResult) (rate int, policy *router.Policy) {
	rate = cfg.MaxMessageRate
	if mod == nil {
		return rate, nil
	}
	set(&rate, mod.MaxMessageRate)
	if mod.SharedSubscriptionPolicy != nil {
		if p, known := router.ParsePolicy(*mod.SharedSubscriptionPolicy); known {
			policy = &p
		}
	}
	return rate, policy
}

// modify applies what the hooks ask for. The message is not yet routed.
func (in *reader) modify(now time.Time, m *mqtt.Message, mod *hook.PublishResult) {
	before := m.Size()
	mod.Apply(now, m)
	in.counts.expanded += min(maxBytes, max(0, m.Size()-before))
	if mod.Throttle > 0 {
		in.conn.throttle(now, mod.Throttle)
	}
}

func set[T any](dst *T, src *T) {
	if src != nil {
		*dst = *src
	}
}
