package bridge

import (
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// This file connects the outbox with its holds. While a topic has a hold, each of its unfinished messages that has been
// read either waits there or is an item that refers to the hold.

func (b *bridge) holdsKey() string { return b.service() + "/holds" }

func (it *item) position() position { return positionOf(it.from.index, it.Number) }

// mayWait reports whether an item can leave memory. A QoS 2 message that was sent must keep its packet identifier.
func (it *item) mayWait() bool {
	return it.phase == unsent || it.phase == sent && it.qos < mqtt.ExactlyOnce
}

// attach makes an unfinished item part of the hold of its topic, if there is one.
func (o *outbox) attach(it *item) {
	if h := o.holds.find(it.topic); h != nil && it.hold == nil && it.from != nil && it.phase != finished {
		it.hold = h
		o.holds.acquire(h)
	}
}

// holdTopic returns the hold of an unfinished item's topic, and adds it if necessary.
func (o *outbox) holdTopic(first *item) *hold {
	if first.hold == nil {
		o.holds.ensure(keyOfTopic(first.topic)).accepts = o.search.accepts
		for _, it := range o.items {
			if it.topic == first.topic {
				o.attach(it)
			}
		}
	}
	return first.hold
}

// setAside finishes an item of a held topic, and leaves its entry in the spool.
func (o *outbox) setAside(it *item) {
	it.kept = true
	o.journal.dirty = o.journal.dirty || it.qos == mqtt.ExactlyOnce && it.id != 0
	o.finish(it)
}

// refusedForNow handles a reason code after which the message may be accepted later.
func (o *outbox) refusedForNow(it *item, a packet.Ack, now time.Time) {
	h, why := o.holdTopic(it), "the remote broker refused it: "+withReason(a.Code, a.ReasonString)
	it.from.Fail(why)
	if it.passed {
		o.repeatAfter(it)
		o.next = 0
	}
	if h.precedes(it.position()) {
		o.setAside(it)
		return
	}
	patience, awaitsQuota := o.b.set.timing.Refusal, a.Code == mqtt.QuotaExceeded && !o.holds.nearlyFull(it.from.Spool().Stats(), int64(o.b.spec.Buffered))
	if awaitsQuota {
		patience = o.b.set.timing.Quota
	}
	// If nothing else is accepted, the remote broker has an outage, and the messages are not to blame.
	othersPass := o.search.accepts > h.accepts
	waited := h.backOff(it.position(), now, o.b.spec.Restart)
	if waited >= o.b.set.timing.Alarm && !othersPass {
		o.raiseAlarm(why)
	}
	if waited >= patience && (othersPass || len(o.holds.byTopic) == 1 || o.holds.full()) { // no other topic can be tried
		if awaitsQuota || !othersPass { // the next message gets the same time
			h.since = time.Time{}
		}
		o.reject(it, why)
		return
	}
	h.accepts = o.search.accepts
	o.b.noteSetAside(it.Message.Topic, why)
	o.setAside(it)
}

// noteSetAside counts a refusal after which a topic waits, and logs one each minute.
func (b *bridge) noteSetAside(topic, why string) {
	b.history.errors.Add(1)
	b.status.last.Record(fmt.Sprintf("a message with the topic %s is set aside and retried; %s", topic, why))
	now := time.Now().Unix()
	if last := b.loggedAside.Load(); now-last >= 60 && b.loggedAside.CompareAndSwap(last, now) {
		b.log().Warn("bridge is setting messages aside, and retries them", "topic", topic, "reason", why)
	}
}

// accepted records that the remote broker has accepted an item.
func (o *outbox) accepted(it *item) {
	o.clearAlarm()
	o.search.accepted(it)
	if it.hold != nil && !it.hold.precedes(it.position()) {
		it.hold.since = time.Time{}
	}
}

// raiseAlarm raises the alarm because all messages are refused.
func (o *outbox) raiseAlarm(why string) {
	o.alarmed = true
	o.b.setAlarm(allRefused, "the broker at "+o.b.address().String()+" has accepted no message for a while; "+why, "")
}

// clearAlarm undoes raiseAlarm.
func (o *outbox) clearAlarm() {
	if o.alarmed {
		o.alarmed = false
		o.b.clearAlarm(allRefused)
	}
}

// makeRoom sets aside the messages that follow a suspect in its topic, so that one of another topic can be read as a witness.
func (o *outbox) makeRoom(suspect *item) {
	h := o.holdTopic(suspect)
	h.streak, o.next = 0, 0
	o.items = slices.DeleteFunc(o.items, func(it *item) bool {
		if it.hold != h || it.position() <= suspect.position() || !it.mayWait() {
			return false
		}
		o.setAside(it)
		o.bytes -= it.Message.Size()
		return true
	})
}

// reload reads the messages of held topics whose turn it is.
func (o *outbox) reload(now time.Time) error {
	for len(o.items) < maxItems && o.freeBytes() > 0 {
		h, p := o.holds.take(now)
		if h == nil {
			break
		}
		src := o.sources.list[p.source()]
		e, err := src.Reread(p.number())
		if e == nil {
			h.since = time.Time{}
			o.holds.release(h, p, err == nil)
			if err != nil {
				return err
			}
			continue
		}
		it := o.newItem(src, *e)
		it.hold = h
		o.items, o.bytes = append(o.items, it), o.bytes+e.Message.Size()
	}
	return nil
}

// saveHolds stores the held topics if they have changed.
func (o *outbox) saveHolds() error {
	if !o.holds.changed {
		return nil
	}
	if err := o.journal.store.SaveState(o.b.holdsKey(), o.holds.encode()); err != nil {
		return fmt.Errorf("bridge: storing the topics that are set aside: %w", err)
	}
	o.holds.changed = false
	if len(o.holds.byTopic) == 0 {
		o.clearAlarm()
	}
	return nil
}
