package bridge

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// Two kinds of messages are older than a bridge's spool: the retained messages that exist when a pattern is added, and
// the queue of a local session from an earlier version or from lunemq import. They go into a spool of their own, which
// is sent first, so that they cannot overwrite newer values at the remote broker.

// initialPage is the number of such messages in one commit.
const initialPage = 500

// queueRetained queues the retained messages of the outgoing patterns with retain that the claim does not list yet.
func (r *runner) queueRetained(ctx context.Context) error {
	stored, mountpoint, initial := r.claim(), r.spec.mountpoint(), r.node.Spool(r.service()+initialSuffix)
	before, current := stored.Retained, stored.Mountpoint != nil && *stored.Mountpoint == mountpoint
	if stored.Mountpoint != nil && !current {
		before = nil
	}
	var filters []string
	var page []*mqtt.Message
	size := 0
	for i := range r.topics {
		t := &r.topics[i]
		if !t.Out || !t.Retain {
			continue
		}
		filter := t.Local + t.Pattern
		filters = append(filters, filter)
		if slices.Contains(before, filter) || r.imported[filter] {
			continue
		}
		for m := range r.node.Retained(r.spec.mountpoint(), filter) {
			if first, _ := matchOut(r.topics, m.Topic); first != t || !r.accept(m) {
				continue
			}
			page, size = append(page, m), size+m.Size()
			if len(page) == initialPage || size >= min(r.pageBytes(), tenancy.MaxCommitLoad/2) {
				if err := errors.Join(r.set.host.Tenants().Of(r.spec.mountpoint()).AwaitCommits(ctx), ctx.Err(), initial.Append(page...)); err != nil {
					return err
				}
				page, size = nil, 0
			}
		}
	}
	if len(page) > 0 {
		if err := initial.Append(page...); err != nil {
			return err
		}
	}
	if slices.Equal(filters, stored.Retained) && (current || len(filters) == 0) {
		return nil
	}
	return r.updateClaim(context.WithoutCancel(ctx), func(c *claim) { c.Retained, c.Mountpoint = filters, &mountpoint })
}

// importSessions moves the queues of the bridge's local sessions to the initial spool, and ends their subscriptions.
func (r *runner) importSessions(ctx context.Context) error {
	keys := []mqtt.SessionKey{{Mountpoint: r.spec.mountpoint(), ClientID: clientPrefix + r.spec.Name}, r.sessionKey(r.node)}
	for _, key := range slices.Compact(keys) {
		if subscriptions, messages := r.node.Session(key); len(subscriptions) > 0 || messages > 0 {
			if err := r.importSession(ctx, key, subscriptions); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *runner) importSession(ctx context.Context, key mqtt.SessionKey, subscriptions []mqtt.Subscription) error {
	w, _, err := r.connectLocal(key, false)
	if err != nil {
		return err
	}
	defer w.disconnect()
	for i, s := range subscriptions {
		r.imported[s.Filter] = true
		w.send(&packet.Unsubscribe{PacketID: uint16(i + 1), Filters: []string{topic.Join(s.ShareName, s.Filter)}})
	}
	im := importer{runner: r, wire: w, mountpoint: key.Mountpoint, received: map[uint16]bool{}}
	for ctx.Err() == nil {
		if err := w.flush(); err != nil {
			return err
		}
		n, err := im.page()
		if err != nil {
			return err
		}
		if subscriptions, messages := r.node.Session(key); n == 0 && len(subscriptions) == 0 && messages == 0 {
			r.log().Info("bridge has moved the queue of its local session to its spool", "messages", im.total)
			return nil
		}
	}
	return ctx.Err()
}

// importer receives the queue of a local session.
type importer struct {
	*runner
	wire       *wire
	mountpoint string
	received   map[uint16]bool // QoS 2 messages that it has acknowledged
	total      int
}

// page stores the messages that arrive without a pause, then acknowledges them. It returns the number of packets.
func (im *importer) page() (n int, err error) {
	var page []*mqtt.Message
	var acks []packet.Packet
	for size, limit := 0, im.pageBytes(); len(page) < initialPage && size < limit; n++ {
		_ = im.wire.nc.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		p, err := im.wire.next()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			break
		} else if err != nil {
			return n, err
		}
		switch p := p.(type) {
		case *packet.Publish:
			m := &mqtt.Message{Mountpoint: im.mountpoint, Topic: strings.Clone(p.Topic), Payload: bytes.Clone(p.Payload),
				Properties: bytes.Clone(p.Properties), QoS: p.QoS, Retain: p.Retain}
			if p.HasMessageExpiry {
				m.Expires = time.Now().Add(time.Duration(p.MessageExpiry) * time.Second)
			}
			page, size = append(page, m), size+m.Size()
			if a := (packet.Ack{PacketID: p.PacketID}); p.QoS == mqtt.AtLeastOnce {
				acks = append(acks, &packet.Puback{Ack: a})
			} else if p.QoS == mqtt.ExactlyOnce {
				acks, im.received[p.PacketID] = append(acks, &packet.Pubrec{Ack: a}), true
			}
		case *packet.Pubrel:
			if !im.received[p.PacketID] { // the remote broker has the message, and waits for this PUBREL
				if err := (&journal{store: im.node, key: im.journalKey()}).addOrphan(p.PacketID); err != nil {
					return n, err
				}
			}
			delete(im.received, p.PacketID)
			acks = append(acks, &packet.Pubcomp{PacketID: p.PacketID})
		}
	}
	if len(page) > 0 {
		if err := im.node.Spool(im.service() + initialSuffix).Append(page...); err != nil {
			return n, err
		}
	}
	for _, a := range acks {
		im.wire.send(a)
	}
	im.total += len(page)
	return n, nil
}
