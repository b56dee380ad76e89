package pebblestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// Bytes that terminate a session's name in the keys of its subscriptions. They ensure that no name is a
// prefix of another, and that subscriptions sort in the order of the session records.
const (
	nameEscape = 0x00 // followed by nameZero: a byte 0 of the name
	nameEnd    = 0x01
	nameZero   = 0xff
)

// appendOwner appends the prefix of the keys of a session's subscriptions. name is the key of the
// session's record.
func appendOwner(b, name []byte) []byte {
	b = append(b, tagSubscription)
	_, w := binary.Uvarint(name[1:])
	b = append(b, name[1:1+w]...)
	for name = name[1+w:]; ; {
		i := bytes.IndexByte(name, nameEscape)
		if i < 0 {
			return append(append(b, name...), nameEscape, nameEnd)
		}
		b = append(append(b, name[:i]...), nameEscape, nameZero)
		name = name[i+1:]
	}
}

// appendSubscriptionKey appends the key of a subscription: the owner, the share name and the
// filter.
func appendSubscriptionKey(b, owner []byte, s *mqtt.Subscription) []byte {
	return append(appendString(append(b, owner...), s.ShareName), s.Filter...)
}

// appendSubscription writes version 1 | flags 1 | identifier | [position in retained messages] | [request].
func appendSubscription(b []byte, s *mqtt.Subscription) []byte {
	b = binary.AppendUvarint(append(b, codecVersion, store.Options(s)), store.Identifier(s))
	if s.Retained != nil {
		b = appendString(b, s.Retained.After)
	}
	return appendRequest(b, s.Requested)
}

// appendRequest writes flags 1 | topic, or nothing if r is nil.
func appendRequest(b []byte, r *mqtt.Request) []byte {
	if r == nil {
		return b
	}
	return appendString(append(b, store.RequestFlags(r)), r.Topic)
}

func (d *decoder) request() *mqtt.Request {
	r := store.ParseRequest(d.byte(), strings.Clone(d.string()))
	if r == nil {
		d.fail(errValue)
	}
	return r
}

// options reads flags, identifier, position and request.
func (d *decoder) options() mqtt.Subscription {
	s := store.ParseOptions(d.flags(store.KnownOptions))
	if s.QoS > mqtt.ExactlyOnce || s.RetainHandling > mqtt.DoNotSendRetained {
		d.fail(errValue)
	}
	id := d.uvarint(store.ByHook | store.HasRequest | (1<<32 - 1))
	s.ID, s.ByHook = uint32(id), id&store.ByHook != 0
	if s.Retained != nil {
		s.Retained.After = strings.Clone(d.string())
	}
	if id&store.HasRequest != 0 {
		s.Requested = d.request()
	}
	return s
}

// decodeSubscription reads a subscription. rest is the part of its key after the owner.
func decodeSubscription(key, rest, v []byte) (mqtt.Subscription, error) {
	d := view(v)
	d.version()
	s := d.options()
	err := d.end()
	names := view(rest)
	share := names.string()
	if err == nil {
		err = names.err
	}
	if err != nil {
		return s, damaged(key, err)
	}
	s.ShareName, s.Filter = strings.Clone(share), strings.Clone(names.s)
	return s, nil
}

// subscription stores or deletes a subscription of a session.
func (p *plan) subscription(s *session, op *store.Op) error {
	p.key = appendName(p.key[:0], tagSession, op.Key)
	p.owner = appendOwner(p.owner[:0], p.key)
	p.key = appendSubscriptionKey(p.key[:0], p.owner, op.Subscription)
	if op.Kind == store.DeleteSubscription {
		return p.b.Delete(p.key, nil)
	}
	s.subscribed = true
	p.scratch = appendSubscription(p.scratch[:0], op.Subscription)
	return p.b.Set(p.key, p.scratch, nil)
}

// deleteSubscriptions deletes all subscriptions of a session. name is the key of its record.
func (p *plan) deleteSubscriptions(name []byte) error {
	p.owner = appendOwner(p.owner[:0], name)
	return p.deleteRange(p.owner, ownerEnd(p.owner))
}

// ownerEnd returns the smallest key after all keys that begin with owner.
func ownerEnd(owner []byte) []byte {
	end := bytes.Clone(owner)
	end[len(end)-1]++
	return end
}

var errOwner = errors.New("is a subscription without a session")

// subscriptionReader reads subscriptions in one pass. The sessions must be requested in the order
// of their keys.
type subscriptionReader struct {
	it    *pebble.Iterator
	ok    bool // the iterator is at a subscription
	owner []byte
}

// newSubscriptionReader returns a reader for all sessions. If name is not nil, it reads only for
// the session whose record has this key.
func newSubscriptionReader(db pebble.Reader, name []byte) (*subscriptionReader, error) {
	o := &pebble.IterOptions{LowerBound: []byte{tagSubscription}, UpperBound: []byte{tagSubscription + 1}}
	if name != nil {
		o.LowerBound = appendOwner(nil, name)
		o.UpperBound = ownerEnd(o.LowerBound)
	}
	it, err := db.NewIter(o)
	if err != nil {
		return nil, err
	}
	return &subscriptionReader{it: it, ok: it.First()}, nil
}

func (r *subscriptionReader) close() { r.it.Close() }

// session decodes a record and reads its subscriptions. name is the record's key.
func (r *subscriptionReader) session(name, v []byte) (*store.Session, error) {
	rec, err := decodeSession(name, v)
	if err == nil {
		err = r.fill(name, rec)
	}
	if err != nil {
		return nil, err
	}
	return rec, nil
}

// fill reads the subscriptions of a record. name is the record's key.
func (r *subscriptionReader) fill(name []byte, rec *store.Session) error {
	r.owner = appendOwner(r.owner[:0], name)
	for r.ok {
		k := r.it.Key()
		if !bytes.HasPrefix(k, r.owner) {
			if bytes.Compare(k, r.owner) > 0 {
				return nil
			}
			return damaged(k, errOwner)
		}
		v, err := r.it.ValueAndErr()
		if err != nil {
			return err
		}
		s, err := decodeSubscription(k, k[len(r.owner):], v)
		if err != nil {
			return err
		}
		rec.Subscriptions = append(rec.Subscriptions, s)
		r.ok = r.it.Next()
	}
	return r.it.Error()
}
