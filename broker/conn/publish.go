package conn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

// publication is a PUBLISH that is being authorized and routed. Its message is in one of two states:
//
//   - Borrowed, at first: it points into the read buffer. Only the event loop may use it, and extend may add further packets.
//   - Detached: it is a copy, which may be kept, and changed until it is routed.
type publication struct {
	slot     session.Slot      // of the first response
	qos      mqtt.QoS          // of the packet; it determines the response, whatever plugins change
	burst    packet.Burst      // its Template is the message
	borrowed mqtt.Message      // the message, until it is detached
	hookArgs hook.Publish      // set by askPlugins
	span     *span.Publication // set by sample
	stamp    router.Stamp      // set by stampRetained
}

// detach copies the message out of the read buffer, unless that has been done, and returns it.
func (pub *publication) detach() *mqtt.Message {
	pub.burst = *packet.Single(pub.burst.Message(0))
	return pub.burst.Template
}

func (pub *publication) detached() bool { return pub.burst.Packets == nil }

// publish authorizes and routes the message of a PUBLISH. It returns the length of the further packets that it has routed in
// the same burst. If it must wait, a worker continues, and further input is parked; so a reader has one publication at
// a time. Called without the lock.
func (in *reader) publish(now time.Time, pkt *inbound) (more int) {
	p, pub := pkt.event.Packet.(*packet.Publish), &in.scratch.publication
	pub.slot, pub.qos, pub.span, pub.stamp = pkt.event.Slot, p.QoS, nil, router.Stamp{}
	m := &pub.borrowed
	*m = mqtt.Message{Mountpoint: in.conn.info.Key.Mountpoint, Topic: pkt.event.Topic, Payload: p.Payload,
		Properties: p.Properties, Publisher: in.conn.info.Key, QoS: p.QoS, Retain: p.Retain, Received: pkt.received,
		Owner: in.conn.info.Principal}
	if p.HasMessageExpiry {
		m.Expires = now.Add(time.Duration(p.MessageExpiry) * time.Second)
	}
	pub.burst.Begin(m, p, pkt.input[:pkt.size], in.dec.Version)
	switch {
	case m.QoS == mqtt.ExactlyOnce && !in.chargePacketID(now, pub):
	case !in.conn.srv.mayAcknowledge(m.QoS):
		in.awaitLease(pub)
	case in.chain.BlocksPublish(in.conn.srv.hookTopic(m.Topic), len(m.Payload)):
		pub.detach()
		in.runOnWorker(func(now time.Time) { in.decide(now, worker, pub, nil) })
	default:
		in.matchAhead(pkt.input)
		in.decide(now, eventLoop, pub, pkt.input)
	}
	return max(0, len(pub.burst.Packets)-pkt.size)
}

// errUnreleased refuses a QoS 2 message whose packet identifier finds no room.
var errUnreleased = errors.New("the client has many QoS 2 messages that it has not released")

// chargePacketID charges the identifier of a QoS 2 message to the session. Without room it refuses the message, and returns false.
func (in *reader) chargePacketID(now time.Time, pub *publication) bool {
	var err error
	cl := in.conn.lock()
	if !in.conn.ended {
		err = cl.ChargeInbound()
	}
	in.conn.unlock(cl)
	if err != nil {
		in.refuseUnstorable(now, pub.slot, pub.detach(), fmt.Errorf("%w: %w", errUnreleased, err))
	}
	return err == nil
}

// matchAhead finds the subscriptions for the packets that input begins with together, unless an earlier call has.
func (in *reader) matchAhead(input []byte) {
	if in.counts.matchedAhead > 0 {
		in.counts.matchedAhead--
		return
	}
	if in.conn.account() != nil { // each result could be as large as all of the tenant's subscriptions
		return
	}
	var topics [router.MaxAhead]string
	if found := packet.Topics(input, topics[:]); found > 1 {
		in.conn.srv.Router.MatchAhead(in.conn.info.Key.Mountpoint, topics[:found], &in.batch)
		in.counts.matchedAhead = found - 1
	}
}

// decide authorizes a publication, and accepts it. input begins with its packet, unless it is detached.
func (in *reader) decide(now time.Time, on executor, pub *publication, input []byte) {
	if t := in.conn.srv.Spans.Tracer(); t != nil {
		in.sample(t, now, pub)
	}
	srv, m := in.conn.srv, pub.burst.Template
	byTopic := !special(m) && !srv.Trace.On() && srv.AboveLimit(m) == nil &&
		!in.chain.SelectsPublish(m.Topic) && in.chain.PermitsTopic(in.conn.info, m.Topic, &in.hooks)
	if !byTopic || m.Retain {
		m = pub.detach()
	}
	if !byTopic && !in.askPlugins(now, pub) {
		pub.span.End()
		return
	}
	if srv.Router.Replicates(m) && !in.stampRetained(pub) {
		in.awaitStamp(pub, byTopic)
		return
	}
	in.accept(now, on, pub, input, byTopic)
}

// accept routes an authorized publication if it can be stored. byTopic says that no plugin has seen its message.
func (in *reader) accept(now time.Time, on executor, pub *publication, input []byte, byTopic bool) {
	switch {
	case in.conn.account() == nil:
	case on == worker:
		in.acceptInTurn(pub, byTopic)
		return
	case in.isHeavy(pub.burst.Template):
		pub.detach()
		in.runOnWorker(func(time.Time) { in.acceptAlone(pub, byTopic) })
		return
	}
	in.acceptNow(now, pub, input, byTopic)
}

// acceptNow is accept without a wait.
func (in *reader) acceptNow(now time.Time, pub *publication, input []byte, byTopic bool) {
	srv, m := in.conn.srv, pub.burst.Template
	pub.span.Authorized(&in.batch.Store)
	switch fallback, err := in.checkStorage(pub); {
	case err != nil:
		in.refuseUnstorable(now, pub.slot, pub.detach(), err)
	case fallback:
		in.storeInFallback(now, pub)
	default:
		if m.Retain && pub.qos == mqtt.AtMostOnce {
			in.conn.warnUnretained(m)
		}
		each, spools := in.expansion(m)
		in.extend(pub, input, each)
		if each > 0 {
			in.counts.expanded += min(maxBytes, pub.burst.Count*each+(spools-1)*max(len(pub.burst.Packets), len(m.Payload)+len(m.Properties)))
		}
		in.route(now, pub)
		if !byTopic && in.chain.HasOnPublish() {
			srv.onPublish(in.chain, &pub.hookArgs)
		}
	}
	pub.span.End()
	if byTopic {
		in.hooks.Permitted(pub.burst.Count)
	}
	in.paceMessages(now)
}

// acceptInTurn is accept for the worker of a tenant's client. Thousands of workers may end their wait together. So each checks, routes
// and submits its message with one of the tenant's processors, as Receive does.
func (in *reader) acceptInTurn(pub *publication, byTopic bool) {
	heavy := false
	in.conn.inCommitTurn(worker, func() {
		heavy = in.isHeavy(pub.burst.Template)
		if !heavy {
			in.acceptAndSubmit(pub, byTopic)
		}
	})
	if heavy {
		in.acceptAlone(pub, byTopic)
	}
}

// errEndedInTurn abandons a message that could otherwise follow the will of its publisher.
var errEndedInTurn = errors.New("the connection has ended while its message waited for earlier ones of the tenant")

// acceptAlone is acceptInTurn for a message that isHeavy. The tenant has one of these at a time.
func (in *reader) acceptAlone(pub *publication, byTopic bool) {
	c := in.conn
	in.batch.Shrink() // its lists are not charged

	_ = whenCommitted(context.Background(), c.account(), func() { // only the context could fail
		if c.info.Ended() {
			in.abandon(time.Now(), pub, errEndedInTurn)
			pub.span.End()
			return
		}
		c.withProcessor(true, func() { in.acceptAndSubmit(pub, byTopic) })
		in.batch.Shrink()
	})
}

func (in *reader) acceptAndSubmit(pub *publication, byTopic bool) {
	now := time.Now()
	in.acceptNow(now, pub, nil, byTopic)
	in.endBatch(now, nil)
}

// isHeavy reports whether a message alone may use up what a tenant can have in commits, or needs much memory for the list of its
// receivers. Neither is known to the tenant's other goroutines in time, so each processor could otherwise route such a message.
func (in *reader) isHeavy(m *mqtt.Message) bool {
	srv := in.conn.srv
	if m.QoS > mqtt.AtMostOnce {
		m = srv.asDelivered(m) // as in CheckFanout
	}
	return len(m.Payload)+len(m.Properties) >= tenancy.MaxCommitLoad || srv.Router.FanoutExceeds(m, tenantDeliveries, &in.batch)
}

// askPlugins shows a detached message to the plugins, and applies their changes. It returns false if the message is not
// to be routed: it was refused, or is a request to a service.
func (in *reader) askPlugins(now time.Time, pub *publication) bool {
	m := pub.burst.Template
	pub.hookArgs = hook.Publish{Client: in.conn.info, Message: m, Counts: &in.hooks, Record: in.conn.recorder(m.Topic)}
	v, mod := in.conn.srv.MayPublish(context.Background(), in.chain, &pub.hookArgs)
	if v.Decision != hook.OK {
		in.refusePublish(now, pub.slot, m, v, in.conn.srv.IsReservedTopic(m) || in.conn.srv.Settings.Load().Session.ExceedsPayload(len(m.Payload)))
		return false
	}
	if in.conn.srv.IsReservedTopic(m) {
		if service, _ := in.chain.Service(m.Topic); service != nil {
			in.serve(pub.slot, service, m)
			return false
		}
	}
	if mod == nil {
		return true
	}
	sent := *m
	in.modify(now, m, mod)
	if !in.conn.holdGrowth(sent.Size(), m.Size()) {
		*m = sent
		in.refusePublish(now, pub.slot, m, noRoomToGrow, false)
		return false
	}
	return true
}

// maxAckedBurst is the maximum number of packets in a burst of QoS 1 or 2. Each needs an acknowledgement.
const maxAckedBurst = 256

// ordinaryNames is the length of a topic name and a client identifier together that needs no attention.
const ordinaryNames = 256

// expansion returns how many bytes a commit may need for a message apart from its packet, or 0 if that is little, and the number
// of its copies. The packet has no client identifier, and with a topic alias no topic name. Each spool stores a copy.
func (in *reader) expansion(m *mqtt.Message) (bytes, copies int) {
	names := len(m.Topic) + len(m.Publisher.ClientID)
	copies = in.conn.srv.Router.Copies(m, &in.batch)
	if names <= ordinaryNames && copies == 1 {
		return 0, 1
	}
	return copies * (names + opBytes), copies
}

// extend adds the packets to pub.burst that follow it in input and differ only in payload and packet identifier. The
// decision on the first holds for them, because nothing has looked at its payload: otherwise it would be detached.
// expansion is that of each message.
func (in *reader) extend(pub *publication, input []byte, expansion int) {
	c, burst := in.conn, &pub.burst
	otherTopic := in.counts.matchedAhead > 0 // of the next packet
	if pub.detached() || otherTopic || !burst.Continues(input) || c.routesSingly() || in.batch.Admitted() {
		return
	}
	if c.srv.Router.Derives(burst.Template.Topic) { // the receivers of those messages are not known yet
		return
	}
	limit := 1 + maxDeliveries/max(1, c.srv.Router.Fanout(burst.Template, &in.batch))
	if c.account() != nil {
		limit = 1 + tenantDeliveries/max(1, c.srv.Router.Candidates(burst.Template, &in.batch))
	}
	if burst.QoS > mqtt.AtMostOnce {
		limit = min(limit, maxAckedBurst)
	}
	if expansion > 0 {
		limit = min(limit, 1+maxBytes/expansion)
	}
	unsampled := 0 // messages before the next one that is traced
	if t := c.srv.Spans.Tracer(); t != nil {
		unsampled = 1 + t.Gap()
		limit = min(limit, unsampled)
	}
	cl := c.lock()
	defer c.unlock(cl)
	if c.ended || c.inputPaused() {
		return
	}
	cfg := c.srv.Settings.Load().Session
	firstSize := len(burst.Packets)
	burst.Extend(input, limit, func(id uint16, size int) bool {
		return size < largeCost && !cfg.ExceedsPayload(size) && !in.chain.BlocksPublish(burst.Template.Topic, size) && c.m.ReceiveAlike(burst.QoS, id, size)
	})
	if burst.Count == unsampled {
		in.sampling = span.Selected
	} else if unsampled > 0 {
		in.sampling = span.Skipped
	}
	in.received.publish += int64(burst.Count - 1)
	in.counts.bytesRead += len(burst.Packets) - firstSize
}

// serve passes an authorized request to a service on a worker, and then acknowledges it.
func (in *reader) serve(slot session.Slot, service hook.Service, m *mqtt.Message) {
	in.runOnWorker(func(now time.Time) {
		if in.conn.srv.callService(context.Background(), service, in.conn.info, m.Payload) != nil {
			defer in.conn.unlock(in.conn.lock())
			in.conn.m.Forget(slot) // or the retransmission of a QoS 2 request would pass for a repeat
			return
		}
		if m.QoS == mqtt.ExactlyOnce {
			in.storePacketID(slot)
		}
		if m.QoS > mqtt.AtMostOnce {
			in.replies = append(in.replies, reply{slot: slot, kind: session.WantPublish, stored: m.QoS == mqtt.ExactlyOnce})
		}
		in.paceMessages(now)
	})
}

// servicesAtOnce is the number of requests that services handle at a time for a mountpoint other than the default one.
const servicesAtOnce = 2

// callService passes a request to a service in the turn of the client's mountpoint. It returns an error if ctx or the connection has ended
// before.
func (s *Server) callService(ctx context.Context, service hook.Service, c *hook.Client, payload []byte) error {
	if c.Key.Mountpoint != "" {
		release, err := s.serviceCalls.Take(ctx, c.Key.Mountpoint, servicesAtOnce)
		if err != nil {
			return err
		}
		defer release()
		if c.Ended() {
			return errEnded
		}
	}
	service.Serve(ctx, c, payload)
	return nil
}

// route delivers the messages of pub, and adds their responses to the batch.
func (in *reader) route(now time.Time, pub *publication) {
	before := in.batch.Store.NumPending()
	if pub.qos == mqtt.ExactlyOnce {
		in.storePacketID(pub.slot)
	}
	in.batch.NoAck, in.batch.Stamp = pub.qos == mqtt.AtMostOnce, pub.stamp
	deliveries := in.conn.srv.Router.PublishBurst(now, &pub.burst, &in.batch)
	in.conn.countRouted(pub.burst.Count, deliveries)
	if pub.span != nil {
		pub.span.Routed(deliveries, &in.batch.Store)
	}
	if pub.qos > mqtt.AtMostOnce {
		code, stored := mqtt.Success, in.batch.Store.NumPending() > before
		if stored && pub.qos == mqtt.ExactlyOnce {
			in.batch.Store.Admitted = true
		}
		if deliveries == 0 && in.conn.v5() {
			code = mqtt.NoMatchingSubscribers
		}
		in.acknowledge(pub.slot, pub.burst.Count, code, stored)
	}
}

// acknowledge adds the responses to n PUBLISH packets from slot on. It extends the last reply if that is the same.
func (in *reader) acknowledge(slot session.Slot, n int, code mqtt.ReasonCode, stored bool) {
	in.counts.acknowledged += n
	if len(in.replies) > 0 {
		last := &in.replies[len(in.replies)-1]
		if last.kind == session.WantPublish && last.slot+session.Slot(last.more)+1 == slot &&
			last.code == code && last.stored == stored && last.reason == "" {
			last.more += n
			in.counts.moreReplies += n
			return
		}
	}
	in.replies = append(in.replies, reply{slot: slot, more: n - 1, kind: session.WantPublish, code: code, stored: stored})
	in.counts.moreReplies += n - 1
}

// storesPacketID reports whether the identifier of a QoS 2 message must be stored.
func (in *reader) storesPacketID(slot session.Slot) bool {
	cl := in.conn.lock()
	defer in.conn.unlock(cl)
	_, persistent := in.conn.m.InboundID(slot)
	return persistent
}

// refuseUnstorable refuses a message that the store cannot take. 3.x clients are disconnected without an
// acknowledgement, and may send it again.
func (in *reader) refuseUnstorable(now time.Time, slot session.Slot, m *mqtt.Message, err error) {
	in.conn.noteUnstored(m, err)
	if m.QoS == mqtt.AtMostOnce { // no response is due
		return
	}
	cl := in.conn.lock()
	defer in.conn.unlock(cl)
	in.conn.m.Forget(slot)
	if in.conn.v5() {
		s := reply{slot: slot, kind: session.WantPublish, code: storeCode(err)}
		if r := spoolRefusal(err); r != nil {
			s.reason = r.Reason
		} else if queueFull(err) {
			s.reason = queueFullText
		} else if errors.Is(err, errFanout) {
			s.reason = err.Error()
		}
		in.replies = append(in.replies, s)
		return
	}
	in.conn.fail(now, mqtt.Errorf("conn: store", storeCode(err), "%v", err))
}

// noteUnstored counts and logs a message that Unstorable refuses.
func (e *endpoint) noteUnstored(m *mqtt.Message, err error) {
	mt := e.srv.Metrics
	mt.MessagesReceived.Inc(1)
	mt.MessagesRefused.Inc(1)
	mt.MQTTPublishError.For(e.v5()).Inc(1)
	if errors.Is(err, errRetained) {
		mt.RetainRefused.Inc(1)
		e.srv.countUnretained(err)
	}
	if r := spoolRefusal(err); r != nil {
		r.Count()
	}
	e.srv.Spans.Add(m, span.Span{Step: span.Drop, ClientID: e.info.Key.ClientID, Failure: storeCode(err).String()})
	e.recordRefusal("publish", m.Topic, storeCode(err), hook.Verdict{Reason: err.Error()})
	e.logRefusal("publish that requires storage", m.Topic, hook.Verdict{Reason: err.Error()})
}

// warnUnretained logs that a message of QoS 0 is delivered, but not retained.
func (e *endpoint) warnUnretained(m *mqtt.Message) {
	if err := e.srv.MayRetain(m); err != nil {
		e.srv.countUnretained(err)
		v := hook.Verdict{Reason: err.Error()}
		e.recordRefusal("retain", m.Topic, storeCode(err), v)
		e.logRefusal("retain", m.Topic, v)
	}
}

// storePacketID puts the identifier of an accepted QoS 2 message of a persistent session into the same commit
// as the message.
func (in *reader) storePacketID(slot session.Slot) {
	cl := in.conn.lock()
	if id, persistent := in.conn.m.InboundID(slot); persistent {
		in.batch.Store.Add(store.Op{Kind: store.PutInbound, Key: in.conn.info.Key, PacketID: id})
		in.batch.Store.Sync = true
	}
	in.conn.unlock(cl)
}

// refusePublish answers a refused PUBLISH. 5.0 clients get the reason code. 3.1.1 clients are
// disconnected; 3.1 clients and bridges get an acknowledgement. The configuration can change both.
// With quiet all 3.x clients get an acknowledgement. After the failure of a plugin, or above a limit of the broker, none does.
//
// Spec: MQTT 5.0 §3.4.2.1; MQTT 3.1.1 §3.3.5 [MQTT-3.3.5-2].
func (in *reader) refusePublish(now time.Time, slot session.Slot, m *mqtt.Message, v hook.Verdict, quiet bool) {
	in.conn.noteDenied(m, v, quiet)
	code := wireCode(packet.TypePuback, v.Code)
	key, closes := in.disconnectSetting()
	closes = closes && !quiet
	again := closes && in.conn.srv.Journal.Refused(in.conn.info.Key, "publish", m.Topic, now.Add(-repeatTime))
	in.conn.recordRefusal("publish", m.Topic, code, v)
	err := in.conn.undecided("publish", m.Topic, &v)
	if err == nil && v.AboveLimit && !in.conn.v5() {
		err = mqtt.Errorf("conn: publish", code, "refused on topic %q: %s", m.Topic, v.Reason)
	}
	closes = closes || err != nil && m.QoS > mqtt.AtMostOnce
	if closes || in.conn.v5() {
		cl := in.conn.lock()
		defer in.conn.unlock(cl)
		in.conn.m.Forget(slot)
	}
	if closes {
		switch {
		case err != nil:
		case again:
			err = mqtt.Errorf("conn: publish", code, "refused on topic %q again: the client was disconnected for this message and keeps resending it; allow the topic, or set %s = off", m.Topic, key)
		default:
			err = mqtt.Errorf("conn: publish", code, "refused on topic %q", m.Topic)
		}
		in.conn.fail(now, err)
		return
	}
	if m.QoS > mqtt.AtMostOnce {
		s := reply{slot: slot, kind: session.WantPublish, code: code, reason: v.ReasonString}
		if !in.conn.v5() {
			s.code = mqtt.Success
			if m.QoS == mqtt.ExactlyOnce {
				in.storePacketID(slot)
				s.stored = true
			}
		}
		in.replies = append(in.replies, s)
	}
}

// noteDenied counts and logs a message that MayPublish refuses, with quiet for its reserved topic or its size.
func (e *endpoint) noteDenied(m *mqtt.Message, v hook.Verdict, quiet bool) {
	mt := e.srv.Metrics
	mt.MessagesReceived.Inc(1)
	mt.MessagesRefused.Inc(1)
	if quiet {
		mt.MQTTPublishError.For(e.v5()).Inc(1)
	} else {
		mt.MQTTPublishAuthError.For(e.v5()).Inc(1)
	}
	if m.Trace != nil {
		e.srv.Spans.Add(m, span.Span{Step: span.Drop, ClientID: e.info.Key.ClientID, Target: v.Where(), Failure: wireCode(packet.TypePuback, v.Code).String()})
	}
	e.logRefusal("publish", m.Topic, v)
}

// repeatTime is the time within which a disconnected client mostly sends the message again.
const repeatTime = time.Minute

// disconnectSetting reports whether a refused PUBLISH ends the connection, and the setting that controls this.
func (in *reader) disconnectSetting() (key string, closes bool) {
	cfg := in.conn.srv.Settings.Load().Session
	switch in.conn.m.Version() {
	case mqtt.V31:
		return "disconnect_on_unauthorized_publish_v3", cfg.DenyClosesV31
	case mqtt.V311:
		return "disconnect_on_unauthorized_publish_v311", cfg.DenyClosesV311 && !in.conn.info.Bridge
	}
	return "", false
}

// spawn runs f in a goroutine of its own. A panic ends this connection, not the broker. A tenant is charged for the goroutine, which may
// wait for longer than the connection lasts.
func (c *Conn) spawn(f func()) {
	var memory *ledger.Hold
	if c.client.Load() != nil && c.account() != nil {
		memory = c.srv.connectionMemory.Hold(registry.Payer(c.info))
		memory.Charge(workerBytes)
	}
	c.srv.tasks.Go(func() {
		defer memory.Close()
		defer func() {
			if r := recover(); r != nil {
				c.panicked(r)
			}
		}()
		f()
	})
}

// panicked logs a panic and ends the connection. Called by a deferred function that has recovered.
func (c *Conn) panicked(r any) {
	c.log(slog.LevelError, "panic", slog.String("panic", fmt.Sprint(r)), slog.String("stack", string(debug.Stack())))
	c.ec.Close(fmt.Errorf("conn: panic: %v", r))
}
