package webhook

import (
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
)

const (
	// retryFor is the time for which a notification is retried while the endpoint cannot be
	// reached, because it may be restarting. Notifications that it may have received are not
	// repeated.
	retryFor = time.Minute
	// firstRetry and lastRetry are the shortest and the longest pause between attempts.
	firstRetry, lastRetry = 50 * time.Millisecond, 5 * time.Second
)

// notify queues a notification for each endpoint of a hook. m is its message, nil = none. fill sets
// the arguments and is called later.
func (h *Hooks) notify(key mqtt.SessionKey, name string, m *mqtt.Message, fill func(*schema.Values)) {
	h.notifyHolding(key, name, m, hook.Disconnect{}, fill)
}

// notifyHolding is notify, and holds d until each notification is sent or given up.
func (h *Hooks) notifyHolding(key mqtt.SessionKey, name string, m *mqtt.Message, d hook.Disconnect, fill func(*schema.Values)) {
	if h.dryRun || d.Stale && h.engine.deps.VerneMQ { // an endpoint for VerneMQ would take an online client for offline
		return
	}
	for _, t := range (*h.engine.targets.Load())[name] {
		if m != nil && !t.Topics.Match(m.Topic) {
			continue
		}
		s, at, size := t.stats, time.Now(), 0
		if m != nil {
			size = len(m.Payload)
		}
		s.waiting.Add(1)
		release := d.Hold()
		memory := h.engine.deps.Notifications.Hold(key.Mountpoint)
		fits := memory == nil || memory.Reserve(t.notificationBytes(fill, m)) == nil
		ok := fits && s.endpoint.enqueue(key, fair.Tenant(memory), size, func() {
			defer memory.Close()
			defer s.waiting.Add(-1)
			var v schema.Values
			fill(&v)
			f := arguments(name, &v)
			f.payload(&t.Webhook, &v)
			err := h.engine.deliver(t, fair.Tenant(memory), at, f.body())
			h.engine.reportSpan(t, &v, at, err)
			if h.engine.stopped.Err() == nil {
				release()
				if err != nil {
					s.dropped.Add(1)
				}
			}
		})
		if !ok {
			release()
			memory.Close()
			s.waiting.Add(-1)
			s.dropped.Add(1)
			s.endpoint.full(name)
		}
	}
}

// smallNotification is the size in bytes up to which the requests of all senders together need little memory.
const smallNotification = 16 << 10

// notificationBytes returns the charge for a notification. That of a large one includes its request.
func (t *target) notificationBytes(fill func(*schema.Values), m *mqtt.Message) int64 {
	n := schema.NotificationBytes(fill)
	if n <= smallNotification {
		return n
	}
	if arguments := schema.ArgumentBytes(fill); arguments > smallNotification {
		return n - arguments + t.requestBytes(arguments, m)
	}
	return n
}

// deliver sends a notification that was queued at the time at. It retries if the endpoint cannot be
// reached. Its error has been counted.
func (e *Engine) deliver(t *target, tenant string, at time.Time, body []byte) error {
	var backoff retry.Backoff
	for {
		if err := e.stopped.Err(); err != nil {
			e.undelivered.Add(1)
			return err
		}
		release, err := e.awaitConnection(e.stopped, t, tenant) // before response_timeout begins
		if err != nil {
			e.undelivered.Add(1)
			return err
		}
		err = e.call(e.stopped, t, "", body, nil)
		release()
		if err == errGone {
			e.undelivered.Add(1)
			return err
		}
		t.finish(err)
		pause := backoff.Next(firstRetry, lastRetry)
		if err == nil || !isDialError(err) || !t.stats.endpoint.used.Load() ||
			time.Since(at)+pause > retryFor {
			return err
		}
		retry.Sleep(e.stopped, pause)
	}
}

// OnRegister implements hook.OnRegister.
func (h *Hooks) OnRegister(c *hook.Client, props *hook.Properties) {
	p := *props
	h.notify(c.Key, nameFor(c, "on_register"), nil, func(v *schema.Values) { v.OnRegister(c, &p) })
}

// OnPublish implements hook.OnPublish.
func (h *Hooks) OnPublish(p *hook.Publish) {
	q := *p
	h.notify(q.Client.Key, nameFor(q.Client, "on_publish"), q.Message, func(v *schema.Values) { v.OnPublish(&q) })
}

// OnSubscribe implements hook.OnSubscribe.
func (h *Hooks) OnSubscribe(s *hook.Subscribe) {
	q := *s
	h.notify(q.Client.Key, nameFor(q.Client, "on_subscribe"), nil, func(v *schema.Values) { v.OnSubscribe(&q) })
}

// OnTopicUnsubscribed implements hook.OnTopicUnsubscribed.
func (h *Hooks) OnTopicUnsubscribed(key mqtt.SessionKey, filters []string) {
	h.notify(key, "on_topic_unsubscribed", nil, func(v *schema.Values) { v.OnSession(key); v.Filters = filters })
}

// OnMessageAcked implements hook.OnMessageAcked.
func (h *Hooks) OnMessageAcked(a *hook.Ack) {
	ack := *a
	h.notify(ack.Client.Key, "on_message_acked", ack.Message, func(v *schema.Values) { v.OnMessageAcked(&ack) })
}

// OnOfflineMessage implements hook.OnOfflineMessage.
func (h *Hooks) OnOfflineMessage(key mqtt.SessionKey, d mqtt.Delivery, m *mqtt.Message) {
	h.notify(key, "on_offline_message", m, func(v *schema.Values) { v.OnOfflineMessage(key, d, m) })
}

// OnMessageDrop implements hook.OnMessageDrop.
func (h *Hooks) OnMessageDrop(d *hook.Drop) {
	drop := *d
	h.notify(drop.Key, "on_message_drop", drop.Message, func(v *schema.Values) { v.OnMessageDrop(&drop) })
}

func (h *Hooks) session(key mqtt.SessionKey, name string) {
	h.notify(key, name, nil, func(v *schema.Values) { v.OnSession(key) })
}

// OnClientWakeup implements hook.OnClientWakeup.
func (h *Hooks) OnClientWakeup(key mqtt.SessionKey) { h.session(key, "on_client_wakeup") }

// OnClientOffline implements hook.OnClientOffline.
func (h *Hooks) OnClientOffline(key mqtt.SessionKey, d hook.Disconnect) {
	h.notifyHolding(key, "on_client_offline", nil, d, func(v *schema.Values) { v.OnDisconnect(key, d) })
}

// OnClientGone implements hook.OnClientGone.
func (h *Hooks) OnClientGone(key mqtt.SessionKey, d hook.Disconnect) {
	h.notifyHolding(key, "on_client_gone", nil, d, func(v *schema.Values) { v.OnDisconnect(key, d) })
}

// OnSessionExpired implements hook.OnSessionExpired.
func (h *Hooks) OnSessionExpired(key mqtt.SessionKey) { h.session(key, "on_session_expired") }

// OnConfigChange implements hook.OnConfigChange. Secrets are hidden already.
func (h *Hooks) OnConfigChange(changed map[string]string) {
	h.notify(mqtt.SessionKey{}, "on_config_change", nil, func(v *schema.Values) { v.Changes = changed })
}
