package bridge

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// relay is one connection to the remote broker. The goroutine of run drives the outbox and the subscriptions. Two
// others read: fromRemote passes incoming messages to the local session under their packet identifiers, and fromLocal
// returns the acknowledgements. After a reconnect the remote broker repeats a message with the same identifier, by
// which the local session recognizes it.
//
// Spec: MQTT 5.0 §4.3, §4.4.
type relay struct {
	b           *bridge
	notify      func(state string) // see runner.notify
	remote      *wire
	local       *wire        // nil without incoming patterns
	rejects     *rejectQueue // likewise
	acks        ackQueue
	localLimits limits
	keepAlive   time.Duration
	link        link
	out         *outbox
	subs        *subscriptions
	answers     chan answer   // from fromRemote to run
	stop        chan struct{} // closed when the connection ends
	received    uint          // packets; owned by fromRemote
	// unread is when awaitLocalRoom last left acknowledgements of the remote broker unread; nil = never.
	unread atomic.Pointer[time.Time]

	leaveGate func() // see reserveInput; nil = no reservation. Owned by readRemote.

	mu       sync.Mutex
	released map[uint16]struct{} // incoming messages whose PUBREL was forwarded
}

// answer is a packet of the remote broker that answers one of the bridge.
type answer struct {
	kind    packet.Type
	ack     packet.Ack
	refusal error // of a SUBACK
}

// limits are what a broker accepts.
type limits struct {
	qos     mqtt.QoS
	retain  bool
	packet  int // bytes, 0 = any number
	depth   int // levels of a topic name, 0 = any number
	message int // bytes of a PUBLISH as it was received, 0 = any number
}

func limitsOf(c *packet.Connack) limits {
	l := limits{qos: mqtt.ExactlyOnce, retain: !c.RetainUnavailable, packet: int(c.MaximumPacketSize)}
	if c.HasMaximumQoS {
		l.qos = c.MaximumQoS
	}
	return l
}

// closed is the end of a connection for which the remote broker is responsible. code is its reason code, or
// UnspecifiedError if it gave none.
type closed struct {
	code mqtt.ReasonCode
	text string
}

// Error implements error.
func (c *closed) Error() string { return "bridge: " + c.text }

// mayBeMessage reports whether a message of the bridge may have ended a connection with this error.
func mayBeMessage(err error) bool {
	c := (*closed)(nil)
	if !errors.As(err, &c) {
		return false
	}
	switch c.code {
	case mqtt.UnspecifiedError, mqtt.MalformedPacket, mqtt.ProtocolError, mqtt.ImplementationSpecificError,
		mqtt.ReceiveMaximumExceeded, mqtt.RetainNotSupported, mqtt.QoSNotSupported, mqtt.QuotaExceeded:
		return true
	}
	return isPermanent(c.code)
}

// run relays until a connection ends, and returns the cause, or until ctx ends.
func (r *relay) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var all sync.WaitGroup
	start := func(f func() error) {
		all.Go(func() {
			if err := f(); err != nil {
				cancel(err)
			}
		})
	}
	wires := []*wire{r.remote}
	start(r.readRemote)
	start(func() error {
		if err := r.remote.write(r.stop); err != nil {
			retry.Sleep(ctx, 100*time.Millisecond) // the reader may find acknowledgements, or a DISCONNECT with the reason
			return &closed{mqtt.UnspecifiedError, "the connection to the remote broker was closed: " + err.Error()}
		}
		return nil
	})
	if r.local != nil {
		wires = append(wires, r.local)
		start(r.readLocal)
		all.Go(func() { r.rejects.run(cancel) })
		start(func() error { return r.local.write(r.stop) })
	}
	if err := r.loop(ctx); err != nil {
		r.remote.setReason(err)
		cancel(err)
	}
	close(r.stop)
	for _, w := range wires {
		_ = w.nc.SetReadDeadline(time.Now())
		w.hurry()
	}
	all.Wait()
	for _, w := range wires {
		w.disconnect()
	}
	_ = r.handleAnswers(time.Now()) // those that arrived before the end need not be repeated
	err := context.Cause(ctx)
	subscribing := r.subs.pending != nil
	if errors.As(err, new(*closed)) {
		err = r.subs.disconnected(err, time.Now())
	}
	r.subs.pending = nil
	return r.out.disconnected(err, !subscribing && mayBeMessage(err))
}

// loop sends subscriptions, messages and PINGREQ until ctx ends or there is an error.
func (r *relay) loop(ctx context.Context) error {
	tick := time.NewTicker(min(time.Second/2, r.b.set.timing.Ack))
	defer tick.Stop()
	var trim <-chan time.Time
	for sending, state := false, ""; ; {
		now := time.Now()
		if p := r.subs.next(now, r.localLimits.qos); p != nil {
			r.remote.send(p)
		}
		// Messages wait for the first round of subscriptions: the answer to queryID tells which of them would loop.
		if settled, missing := r.subs.settled(); settled {
			if missing == nil && state != up {
				state = up
				r.b.up(r.link.noEcho)
			} else if missing != nil && state == "" {
				state = degraded
				r.b.lacksSubscription(missing)
			}
			if !sending {
				r.notify(stateConnected)
			}
			sending = true
		}
		if sending {
			if err := r.out.flush(now); err != nil {
				return err
			}
		}
		if trim == nil && (r.out.finished > 0 || r.out.holds.changed) {
			trim = time.After(trimDelay)
		}
		var err error
		select {
		case <-ctx.Done():
			return nil
		case a := <-r.answers:
			if err = r.handle(a, time.Now()); err == nil {
				err = r.handleAnswers(time.Now())
			}
		case <-r.out.sources.ready:
		case <-r.remote.written:
		case <-trim:
			trim, err = nil, r.out.trim()
		case now := <-tick.C:
			if sending {
				r.notify(stateConnected)
			}
			unread := r.unread.Load()
			if err = r.ping(); err == nil && len(r.answers) == 0 && (unread == nil || now.Sub(*unread) > r.b.set.timing.Ack) {
				err = r.out.overdue(now)
			}
		}
		if err != nil {
			return err
		}
	}
}

// handleAnswers handles the answers that are waiting.
func (r *relay) handleAnswers(now time.Time) error {
	for range len(r.answers) {
		if err := r.handle(<-r.answers, now); err != nil {
			return err
		}
	}
	return nil
}

func (r *relay) handle(a answer, now time.Time) error {
	r.link.healthy = true
	switch a.kind {
	case packet.TypeSuback, packet.TypeUnsuback:
		r.subs.answered(a.ack.PacketID, a.refusal, now)
	case packet.TypePuback, packet.TypePubrec, packet.TypePubcomp:
		if a.kind == packet.TypePuback && r.subs.announced(a.ack, now) {
			return nil
		}
		return r.out.acknowledged(a.kind, a.ack, now)
	}
	return nil
}

// ping sends PINGREQ if necessary, and fails if the remote broker does not answer.
//
// Spec: MQTT 5.0 §3.1.2.10.
func (r *relay) ping() error {
	span := r.keepAlive
	if span == 0 {
		return nil
	}
	silent, idle := r.remote.lastRead.since(), r.remote.lastWrite.since()
	if silent >= span+span/2 {
		return fmt.Errorf("bridge: the remote broker has not answered for %s", silent.Round(time.Second))
	}
	if max(silent, idle) >= span/2 && r.remote.lastPing.since() >= span/2 {
		r.remote.lastPing.set()
		r.remote.send(&packet.Pingreq{})
	}
	return nil
}

func (r *relay) readRemote() error {
	if r.rejects != nil {
		defer r.rejects.close()
		r.remote.admit = r.reserveInput
		defer r.releaseInput()
	}
	for {
		p, err := r.remote.next()
		if err != nil && !errors.As(err, new(*mqtt.Error)) {
			return &closed{mqtt.UnspecifiedError, "the connection to the remote broker was closed: " + err.Error()}
		}
		if d, ok := p.(*packet.Disconnect); ok {
			return &closed{d.Code, "the remote broker closed the connection: " + withReason(d.Code, d.ReasonString)}
		}
		if err == nil {
			err = r.fromRemote(p)
		}
		if err != nil {
			r.remote.setReason(err)
			return fmt.Errorf("bridge: the remote broker: %w", err)
		}
		if r.leaveGate != nil {
			r.awaitLocal(func() bool { return r.local.flushed() && r.rejects.stored() }) // if the connection ends, so does the next read
			r.releaseInput()
		}
	}
}

func (r *relay) readLocal() error {
	for {
		p, err := r.local.next()
		if err == nil {
			err = r.fromLocal(p)
		}
		if err != nil {
			return fmt.Errorf("bridge: the local broker: %w", err)
		}
	}
}

// fromLocal handles a packet of the local broker.
func (r *relay) fromLocal(p packet.Packet) error {
	switch p := p.(type) {
	case *packet.Puback:
		return r.forwardAck(p.Ack)
	case *packet.Pubrec:
		return r.forwardAck(p.Ack)
	case *packet.Pubcomp:
		r.mu.Lock()
		_, asked := r.released[p.PacketID]
		delete(r.released, p.PacketID)
		r.mu.Unlock()
		if asked {
			r.remote.send(&packet.Pubcomp{PacketID: p.PacketID})
		}
	case *packet.Disconnect:
		return errors.New("it closed the connection: " + withReason(p.Code, p.ReasonString))
	}
	return nil
}

// fromRemote handles a packet of the remote broker.
func (r *relay) fromRemote(p packet.Packet) error {
	r.received++
	if r.received%1024 == 0 {
		if err := r.limitAnswers(); err != nil {
			return err
		}
	}
	a := answer{kind: p.Type()}
	switch p := p.(type) {
	case *packet.Publish:
		if err := checkPublish(p); err != nil {
			return err
		}
		return r.publishLocal(p)
	case *packet.Pubrel:
		r.release(packet.Ack{PacketID: p.PacketID})
		return nil
	case *packet.Puback:
		a.ack = copyAck(p.Ack)
	case *packet.Pubrec:
		a.ack = copyAck(p.Ack)
	case *packet.Pubcomp:
		a.ack = copyAck(p.Ack)
	case *packet.Suback:
		a.ack.PacketID, a.refusal = p.PacketID, refusalOf(p)
	case *packet.Unsuback:
		a.ack.PacketID = p.PacketID
	case *packet.Pingresp:
	default:
		return mqtt.Errorf("bridge: receive", mqtt.ProtocolError, "%s from a server", p.Type())
	}
	select {
	case r.answers <- a:
	case <-r.stop:
	}
	return nil
}

// copyAck returns an acknowledgement that does not refer to the buffer of its connection.
func copyAck(a packet.Ack) packet.Ack {
	return packet.Ack{PacketID: a.PacketID, Code: a.Code, ReasonString: strings.Clone(logs.Shorten(a.ReasonString, maxReason))}
}

// release handles PUBREL of the remote broker.
func (r *relay) release(a packet.Ack) {
	if r.local == nil {
		r.remote.send(&packet.Pubcomp{Ack: a})
		return
	}
	r.mu.Lock()
	r.released[a.PacketID] = struct{}{}
	r.mu.Unlock()
	r.local.send(&packet.Pubrel{Ack: a})
}

// forwardAck forwards an acknowledgement of the local broker. If the code refuses the message for good, the message is
// dropped. Any other error means that not even the inbox can store it. Then the connection ends, and the remote broker
// repeats the message on the next one.
func (r *relay) forwardAck(a packet.Ack) error {
	switch {
	case isPermanent(a.Code):
		r.b.drop("", "the local broker refused it: "+withReason(a.Code, a.ReasonString))
	case a.Code.IsError():
		return errors.New("a message was refused and will be received again: " + withReason(a.Code, a.ReasonString))
	default:
		a.Code = mqtt.Success
	}
	r.acks.answered(a)
	return nil
}
