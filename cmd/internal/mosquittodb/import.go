package mosquittodb

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/router"
	sessions "github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Options describe the broker that will use the store.
type Options struct {
	Now      time.Time
	Sessions *sessions.Config
	// Anonymous is set if a listener accepts anonymous clients.
	Anonymous bool
	// Each is set for overlapping_subscriptions = each.
	Each bool
	// Mountpoints maps topic prefixes (Mosquitto's mount_point) to mountpoints. The longest prefix applies, and is
	// removed. The prefix "" stands for all other topics.
	Mountpoints map[string]string
	// Bridges maps the local client identifiers of Mosquitto's bridges to those of the bridges here.
	Bridges map[string]string
}

// bridgePrefix begins the default local client identifier of a bridge in Mosquitto.
const bridgePrefix = "local."

// Import writes the content of the file to an empty store, and returns once it is committed. Queues are never cut to the
// limits of the configuration; the report names the limits that are exceeded. After an error the store is incomplete.
func (f *File) Import(ctx context.Context, st store.Committer, o Options) (*Report, error) {
	for _, id := range slices.Sorted(maps.Keys(o.Bridges)) {
		if !slices.ContainsFunc(f.sessions, func(s *session) bool { return s.id == id }) {
			return nil, fmt.Errorf("the file has no session with the client identifier %q of a bridge", id)
		}
	}
	im := importer{Options: o, router: router.New(metric.NewBroker(), o.Each, nil), moved: map[placement]*mqtt.Message{},
		retained: map[[2]string]*mqtt.Message{}, report: &Report{Shutdown: f.shutdown, Mountpoints: map[string]bool{}}}
	im.report.Notes[UnusedMessage].Count = f.unusedMessages
	im.report.Notes[UnusedSubscription].Count = f.unusedSubscriptions
	im.report.Notes[InvalidProperties].Count = f.invalidProperties
	for _, s := range f.sessions {
		im.addSession(s)
	}
	for _, m := range f.retained {
		im.retain(im.place(m, im.prefixOf(m.Topic)))
	}
	im.routeInbound()
	return im.report, im.write(ctx, st)
}

// importer converts the content of a file.
type importer struct {
	Options
	report   *Report
	targets  []*target
	retained map[[2]string]*mqtt.Message // by mountpoint and topic
	moved    map[placement]*mqtt.Message
	router   *router.Router
}

// placement is a message of the file without a prefix of its topic.
type placement struct {
	message *message
	prefix  string
}

// target is a session as it will be stored.
type target struct {
	record  store.Session
	entries []store.Entry
	inbound []entry
	prefix  string
}

// prefixOf returns the longest prefix in Mountpoints that all topics have.
func (im *importer) prefixOf(topics ...string) (longest string) {
	for prefix := range im.Mountpoints {
		if len(prefix) > len(longest) && len(topics) > 0 && !slices.ContainsFunc(topics, func(t string) bool {
			return t == prefix || !strings.HasPrefix(t, prefix)
		}) {
			longest = prefix
		}
	}
	return longest
}

// place returns a message in the mountpoint of a prefix. Equal arguments give the same pointer, so that the store keeps
// the message once.
func (im *importer) place(m *message, prefix string) *mqtt.Message {
	at := placement{m, prefix}
	if im.moved[at] == nil {
		x := m.Message
		x.Mountpoint, x.Topic = im.Mountpoints[prefix], x.Topic[len(prefix):]
		if id := x.Publisher.ClientID; id != "" {
			x.Publisher = im.key(id, prefix)
		}
		im.moved[at] = &x
	}
	return im.moved[at]
}

func (im *importer) key(id, prefix string) mqtt.SessionKey {
	if bridge, ok := im.Bridges[id]; ok {
		id = bridge
	}
	return mqtt.SessionKey{Mountpoint: im.Mountpoints[prefix], ClientID: id}
}

// topics returns the filters and topic names that a session uses. They show its mount point, which the file lacks.
func (s *session) topics() (list []string) {
	for _, sub := range s.subscriptions {
		list = append(list, sub.Filter)
	}
	for _, e := range slices.Concat(s.outbound, s.inbound) {
		if e.message != nil {
			list = append(list, e.message.Topic)
		}
	}
	return list
}

func (im *importer) addSession(s *session) {
	r := im.report
	_, bridge := im.Bridges[s.id]
	likeBridge := !bridge && strings.HasPrefix(s.id, bridgePrefix)
	if likeBridge {
		r.note(Bridge, s.id)
	}
	if expired := !s.expires.IsZero() && !s.expires.After(im.Now); !bridge && (expired || s.interval == 0) {
		r.note(ExpiredSession, s.id)
		for range len(s.outbound) + len(s.inbound) {
			r.note(MessageOfExpiredSession, s.id)
		}
		return
	}
	t := &target{prefix: im.prefixOf(s.topics()...), inbound: s.inbound}
	t.record = store.Session{Key: im.key(s.id, t.prefix), Offline: im.Now, Expiry: store.Forever}
	if !bridge {
		t.record.Username = im.owner(s)
		t.record.Offline, t.record.Expiry = im.expiry(s)
		if len(s.id) > im.Sessions.MaxClientIDSize {
			r.note(LongClientID, s.id)
		}
	}
	for _, sub := range s.subscriptions {
		sub.Filter, sub.UpgradeQoS = sub.Filter[len(t.prefix):], im.Sessions.UpgradeQoS
		t.record.Subscriptions = append(t.record.Subscriptions, sub)
		im.checkDepth(sub.Filter)
	}
	im.addQueue(t, s.outbound)
	im.targets = append(im.targets, t)
}

// owner returns store.Session.Username. A session is not bound to a name that may be wrong, since that would lock its
// client out. It gets its owner when a client resumes it.
func (im *importer) owner(s *session) string {
	owned := im.Sessions.OwnedByUser() && s.user != ""
	if owned && s.userUncertain && im.Anonymous {
		im.report.note(UncertainOwner, s.id)
		owned = false
	}
	return store.Owner(s.user, owned)
}

// expiry returns since when a session is offline, and its expiry interval. If the file has no expiry time, the interval
// starts now.
func (im *importer) expiry(s *session) (offline time.Time, interval time.Duration) {
	interval = time.Duration(s.interval) * time.Second
	switch {
	case s.interval != neverExpires && s.expires.IsZero():
		return im.Now, interval
	case s.expires.IsZero(): // the file does not have the MQTT version, and Mosquitto treats all alike
		return im.Now, im.Sessions.SessionExpiry(&packet.Connect{Version: mqtt.V311})
	case s.interval != neverExpires && s.expires.Add(-interval).Before(im.Now) && s.expires.Unix() > int64(s.interval):
		return s.expires.Add(-interval), interval
	}
	return im.Now, s.expires.Sub(im.Now)
}

// addQueue adds the messages for a client. Those in flight keep their packet identifiers, even if they have expired: the
// client may hold these.
//
// Spec: MQTT 5.0 §4.4 [MQTT-4.4.0-1].
func (im *importer) addQueue(t *target, queue []entry) {
	inFlight := map[uint16]bool{}
	for _, e := range queue {
		m := im.place(e.message, t.prefix)
		switch {
		case e.sent && e.delivery.QoS > mqtt.AtMostOnce && !inFlight[e.packetID]:
			inFlight[e.packetID] = true
			t.entries = append(t.entries, store.Entry{Message: m, Delivery: e.delivery, PacketID: e.packetID, Released: e.released})
			im.report.InFlight++
		case !e.released: // otherwise the client has it, and the earlier entry finishes the identifier
			im.enqueue(t, m, e.delivery)
		}
	}
}

// enqueue adds a message that has not been sent.
func (im *importer) enqueue(t *target, m *mqtt.Message, d mqtt.Delivery) {
	switch {
	case d.QoS == mqtt.AtMostOnce:
		im.report.note(QoS0Message, t.record.Key.ClientID)
	case m.Expired(im.Now):
		im.report.note(ExpiredMessage, m.Topic)
	default:
		t.entries = append(t.entries, store.Entry{Message: m, Delivery: d})
	}
}

// retain makes m the retained message of its topic. An empty one deletes it.
func (im *importer) retain(m *mqtt.Message) {
	at := [2]string{m.Mountpoint, m.Topic}
	delete(im.retained, at)
	switch {
	case len(m.Payload) == 0:
	case strings.HasPrefix(m.Topic, "$SYS/"):
		im.report.note(SystemTopic, m.Topic)
	case m.Expired(im.Now):
		im.report.note(ExpiredMessage, m.Topic)
	default:
		im.retained[at] = m
		im.checkDepth(m.Topic)
	}
}

func (im *importer) checkDepth(filter string) {
	if topic.ValidateFilter(filter, im.Sessions.TopicMaxDepth) != nil {
		im.report.note(DeepTopic, filter)
	}
}

// routeInbound publishes the QoS 2 messages that wait for PUBREL. Mosquitto publishes a message when PUBREL arrives, and
// this broker when PUBLISH arrives, so neither would publish these.
//
// Spec: MQTT 5.0 §4.3.3.
func (im *importer) routeInbound() {
	if !slices.ContainsFunc(im.targets, func(t *target) bool { return len(t.inbound) > 0 }) {
		return
	}
	for _, t := range im.targets {
		receiver := &subscriber{im, t}
		for _, sub := range t.record.Subscriptions {
			im.router.Subscribe(t.record.Key.Mountpoint, sub, receiver, true)
		}
	}
	var batch router.Batch // its changes are not used
	for _, t := range im.targets {
		for _, e := range t.inbound {
			if e.message == nil {
				continue
			}
			im.report.Inbound++
			m := im.place(e.message, t.prefix)
			if m.Retain {
				im.retain(m)
			}
			im.router.Publish(im.Now, m, &batch)
		}
	}
}

// subscriber is the router.Subscriber of a session that is being imported.
type subscriber struct {
	importer *importer
	target   *target
}

func (s *subscriber) Key() mqtt.SessionKey    { return s.target.record.Key }
func (*subscriber) Flush(time.Time)           {}
func (*subscriber) Persistent() bool          { return true }
func (*subscriber) Readiness() mqtt.Readiness { return mqtt.Offline }

func (s *subscriber) Deliver(_ time.Time, burst *packet.Burst, d mqtt.Delivery, _ mqtt.Readiness, _ *store.Batch) (n int, flush bool) {
	for i := range burst.Count {
		s.importer.enqueue(s.target, burst.Message(i), d)
	}
	return burst.Count, false
}

func (im *importer) write(ctx context.Context, st store.Committer) error {
	r, limits := im.report, im.Sessions.OfflineLimits().Stored()
	w := writer{ctx: ctx, store: st, messages: map[*mqtt.Message]bool{}}
	for _, t := range im.targets {
		key, size := t.record.Key, 0
		w.batch.AddSession(&t.record)
		for i, e := range t.entries {
			e.Number = uint64(i + 1)
			size += e.Message.Size()
			w.add(store.Op{Kind: store.Append, Key: key, Entry: e}, e.Message)
		}
		for _, e := range t.inbound {
			w.add(store.Op{Kind: store.PutInbound, Key: key, PacketID: e.packetID}, nil)
		}
		w.commitIfFull()
		if limits.Messages >= 0 && len(t.entries) > limits.Messages || limits.Bytes > 0 && size > int(limits.Bytes) {
			r.note(LongQueue, key.ClientID)
		}
		r.Sessions++
		r.Subscriptions += len(t.record.Subscriptions)
		r.Queued += len(t.entries)
		r.Mountpoints[key.Mountpoint] = true
	}
	for _, m := range im.retained {
		w.add(store.Op{Kind: store.PutRetained, Message: m}, m)
		r.Retained++
		r.Mountpoints[m.Mountpoint] = true
	}
	w.commit()
	return w.err
}

// Limits of a batch. They are large because a store shares a message only among the changes of one batch.
const (
	batchBytes = 32 << 20
	batchOps   = 100_000
)

// writer commits changes in batches. After an error it discards them.
type writer struct {
	ctx      context.Context
	store    store.Committer
	batch    store.Batch
	messages map[*mqtt.Message]bool // in the batch
	bytes    int                    // of these
	err      error
}

// add adds a change and its message, which may be nil.
func (w *writer) add(op store.Op, m *mqtt.Message) {
	w.batch.Add(op)
	if m != nil && !w.messages[m] {
		w.messages[m] = true
		w.bytes += m.Size()
	}
	w.commitIfFull()
}

func (w *writer) commitIfFull() {
	if w.bytes >= batchBytes || len(w.batch.Ops) >= batchOps {
		w.commit()
	}
}

func (w *writer) commit() {
	if w.err == nil {
		w.err = w.ctx.Err()
	}
	if w.err == nil && !w.batch.Empty() {
		done := make(chan error, 1)
		w.batch.Sync = true
		w.store.Commit(&w.batch, func(err error) { done <- err })
		w.err = <-done
	}
	w.batch.Reset()
	clear(w.messages)
	w.bytes = 0
}
