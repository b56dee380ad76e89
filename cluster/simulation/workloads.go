package simulation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// workloads start the clients of a feature, by name. Each run also has publishers and persistent subscribers.
var workloads = map[string]func(*world){
	"bridge":    (*world).bridge,
	"clean":     (*world).cleanSessions,
	"delayed":   (*world).delayed,
	"expiry":    (*world).expiry,
	"presence":  (*world).presence,
	"queue":     (*world).workQueue,
	"retained":  (*world).retained,
	"share":     (*world).shareGroup,
	"share-end": (*world).endingMembers,
	"sink":      (*world).sink,
	"stream":    (*world).stream,
	"subscribe": (*world).newSubscriptions,
	"tenant":    (*world).tenant,
	"users":     (*world).changeUsers,
	"wills":     (*world).wills,
}

// workloadSettings are the settings that workloads need.
var workloadSettings = map[string][]string{
	"bridge": {fmt.Sprintf("bridge.tcp.up=%s:%d", address(remoteNumber), mqttPort), "bridge.tcp.up.client_id=bridge", "plugins.bridge=on",
		"bridge.tcp.up.username=" + username, "bridge.tcp.up.password=" + password,
		"bridge.tcp.up.topic.1=t/out out 1", "bridge.tcp.up.topic.2=t/in in 1"},
	"presence": {"plugins.events=on", "presence.devices.clients=" + devicePrefix + "*"},
	"queue":    {"queue.jobs.topic=t/job", "queue.jobs.max_attempts=1000"},
	"sink":     {"sink.db.topic=t/row", "sink.db.url=" + sinkURL},
	"stream":   {"stream.log.topic=t/log"},
}

// startClients reports whether all clients have connected and subscribed.
func (w *world) startClients() bool {
	w.addDeviceUser(w.members()[0], "")
	w.routes, w.topics = []route{to("t/all"), to("t/all")}, []string{"t/all"}
	for _, name := range w.plan.Workloads {
		w.report.cover("workload " + name)
		workloads[name](w)
	}
	for i := range 2 {
		own := fmt.Sprint("t/own/", i) // no other session keeps a route to this topic alive
		list := append(plain(w.topics...), subscription{filter: own, topic: own, qos: mqtt.QoS(1 + i)})
		w.newClient(fmt.Sprint("subscriber", i)).subscribe(list...)
		w.routes = append(w.routes, to(own))
	}
	for i := range 3 {
		w.newClient(fmt.Sprint("publisher", i)).publish(w.routes...)
	}
	if !within(recoveryLimit, w.setup.Wait) {
		w.report.add(NoService, "clients could not connect and subscribe before the first fault")
		return false
	}
	return w.recover()
}

// cleanSessions adds clients whose sessions end with their connections. The publisher needs no commit to connect.
func (w *world) cleanSessions() {
	p, s := w.newClient("clean-publisher"), w.newClient("clean-subscriber")
	p.expiry, s.expiry = 0, 0
	p.publish(to("t/all"))
	s.subscribe(plain("t/all")...)
}

// newSubscriptions subscribes to new topics during the faults. The publishers need no commit for a message without
// subscribers, so only the lease keeps a node that is cut off from acknowledging it.
func (w *world) newSubscriptions() {
	if w.plan.Replicas == 1 { // no guarantee
		return
	}
	topic := func(n int) string { return fmt.Sprint("t/new/", n) }
	s := &subscriber{client: w.newClient("late-subscriber"), subscriptions: plain(topic(0))}
	s.more = func() subscription { return plain(topic(len(s.subscriptions)))[0] }
	s.start()
	w.routes = append(w.routes, func(_ *rand.Rand, e *history.Event) { e.Topic = topic(int(s.newest.Load())) })
	for _, m := range w.members()[:minNodes] {
		p, last := w.newClient(fmt.Sprint("late-publisher", m.number)), 0
		p.at = m
		// It uses few topics, and each once: a message that has to wait would hold up the later acknowledgements.
		p.publish(func(r *rand.Rand, e *history.Event) {
			e.Topic, e.QoS = "t/unused", mqtt.AtLeastOnce
			n := int(s.newest.Load())
			if n > last && r.IntN(2) == 0 {
				e.Topic = topic(n)
			}
			last = n
		})
	}
}

func (w *world) shareGroup() {
	w.routes = append(w.routes, to("t/shared"))
	for i := range 2 {
		w.newClient(fmt.Sprint("member", i)).subscribe(subscription{"$share/g/t/shared", "t/shared", "g", mqtt.ExactlyOnce})
	}
}

// endingMembers is a share group in which only one member keeps its session. It has QoS 1, because a message of QoS 2
// that is in flight must not go to another member.
//
// Spec: MQTT 5.0 §4.8.2.
func (w *world) endingMembers() {
	w.routes = append(w.routes, to("t/work"), to("t/work"))
	list := []subscription{{"$share/h/t/work", "t/work", "h", mqtt.AtLeastOnce}}
	w.newClient("lasting-member").subscribe(list...)
	for i, expiry := range []uint32{neverExpires, 2, 0} {
		s := &subscriber{client: w.newClient(fmt.Sprint("ending-member", i)), subscriptions: list, discards: true}
		s.expiry = expiry
		s.start()
	}
}

func (w *world) retained() {
	topics := []string{"t/state/0", "t/state/1", "t/state/2", "t/state/3", "t/state/4", "t/state/5"}
	w.topics = append(w.topics, topics[0])
	w.routes = append(w.routes, func(r *rand.Rand, e *history.Event) {
		// Topics go out of use one by one, so that their last writes happen during faults.
		used := topics[:max(1, len(topics)-e.Message/100)]
		e.Topic, e.Retain, e.Empty = pick(r, used...), true, r.IntN(3) == 0
	})
	w.checks = append(w.checks, func() {
		w.await(NoService, func() error {
			return w.each(func(m *machine, b *broker.Broker, _ *cluster.Cluster) error {
				for _, topic := range topics {
					e := history.Event{Kind: history.Kept, Node: m.number, Topic: topic}
					if kept := b.Core().Router.Retained().Get("", topic); kept != nil {
						e.Message = messageNumber(kept.Payload, nil)
					}
					w.history.Add(e)
				}
				return nil
			})
		})
	})
}

// maxDelay is the longest delay of a message.
const maxDelay = 7 * time.Second

func (w *world) delayed() {
	w.topics = append(w.topics, "t/due")
	w.routes = append(w.routes, func(r *rand.Rand, e *history.Event) {
		e.Topic, e.QoS, e.Relayed, e.Wait = "t/due", mqtt.AtLeastOnce, true, pick(r, time.Second, maxDelay)
	})
}

const streamReader = "stream-reader"

func (w *world) stream() {
	w.routes = append(w.routes, to("t/log"))
	w.newClient(streamReader).subscribe(subscription{"$stream/log@earliest", "t/log", "", mqtt.AtLeastOnce})
}

func (w *world) workQueue() {
	w.routes = append(w.routes, to("t/job"))
	for i := range 2 {
		w.newClient(fmt.Sprint("worker", i)).subscribe(subscription{"$queue/jobs", "t/job", "queue", mqtt.AtLeastOnce})
	}
}

func (w *world) sink() {
	w.routes = append(w.routes, to("t/row"))
	w.history.Add(history.Event{Kind: history.Subscribed, Client: "sink", Topic: "t/row", Group: "sink"})
}

// bridge starts a standalone broker with a subscriber and a publisher, and waits until the bridge has subscribed there.
func (w *world) bridge() {
	w.change(w.remote.startLocked)
	w.addDeviceUser(w.remote, "")
	w.await(NoService, func() error {
		_, err := call(w.remote, func(b *broker.Broker, _ *cluster.Cluster) (any, error) {
			// The bridge may log in before its user has a role. Its first SUBSCRIBE is then refused.
			if b.Core().Router.Fanout(&mqtt.Message{Topic: "t/in"}, new(router.Batch)) == 0 {
				return nil, errors.New("the bridge has not subscribed")
			}
			return nil, nil
		})
		return err
	})
	w.routes, w.topics = append(w.routes, to("t/out")), append(w.topics, "t/in")
	s, p := w.newClient("remote-subscriber"), w.newClient("remote-publisher")
	s.at, p.at = w.remote, w.remote
	s.subscribe(subscription{"t/out", "t/out", "bridge", mqtt.AtLeastOnce})
	p.publish(func(_ *rand.Rand, e *history.Event) { e.Topic, e.Relayed = "t/in", true })
}
