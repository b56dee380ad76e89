package pebblestore

import (
	"encoding/binary"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// Bits beside the kind of an operation.
const (
	opKind     = 0x1f
	opSameKey  = 1 << 5 // of the session of the operation before
	opReleased = 1 << 6
)

// AppendOps encodes operations for a replica. Lazy and Replaces are left out. A message that several
// operations share is written once. The result is version 1, the number of operations, and for each
//
//	kind and flags 1 | [mountpoint, client identifier] | fields
//
// Fields have the form in which the store keeps them. A message is written as its index among the earlier
// messages; a new one gets the next index, followed by its content.
func AppendOps(b []byte, ops []store.Op) []byte {
	b = binary.AppendUvarint(append(b, codecVersion), uint64(len(ops)))
	places := map[*mqtt.Message]uint64{}
	message := func(m *mqtt.Message) {
		place, known := places[m]
		if known {
			b = binary.AppendUvarint(b, place)
			return
		}
		place = uint64(len(places))
		places[m] = place
		b = appendMessage(binary.AppendUvarint(b, place), m)
	}
	var key mqtt.SessionKey
	for i := range ops {
		op := &ops[i]
		head := byte(op.Kind)
		if op.Key == key {
			head |= opSameKey
		}
		if op.Entry.Released {
			head |= opReleased
		}
		b = append(b, head)
		if op.Key != key {
			key = op.Key
			b = appendString(appendString(b, key.Mountpoint), key.ClientID)
		}
		switch op.Kind {
		case store.PutSession:
			b = appendSession(b, 0, op.Session)
		case store.MoveQueue:
			b = appendString(appendString(b, op.Session.Key.Mountpoint), op.Session.Key.ClientID)
			b = appendSession(b, 0, op.Session)
		case store.PutSubscription, store.DeleteSubscription:
			b = appendString(appendString(b, op.Subscription.ShareName), op.Subscription.Filter)
			b = appendSubscription(b, op.Subscription)
		case store.Append:
			b = binary.AppendUvarint(b, op.Entry.Number)
			b = binary.AppendUvarint(b, uint64(op.Entry.PacketID))
			b = appendDelivery(b, &op.Entry.Delivery, false)
			message(op.Entry.Message)
		case store.Assign, store.Release, store.Complete, store.Trim:
			b = binary.AppendUvarint(b, op.Entry.Number)
			b = binary.AppendUvarint(b, uint64(op.Entry.PacketID))
		case store.PutInbound, store.DropInbound:
			b = binary.AppendUvarint(b, uint64(op.PacketID))
		case store.PutRetained, store.DropRetained:
			message(op.Message)
		}
	}
	return b
}

// ReadOps adds the operations that AppendOps has encoded to a batch. Their messages refer to b, which
// must not change until the batch is committed.
func ReadOps(b []byte, to *store.Batch) error { return readOps(b, to, false) }

// CopyOps is ReadOps for messages that outlive the batch. Each has its own memory, so that it keeps neither b nor another one alive.
func CopyOps(b []byte, to *store.Batch) error { return readOps(b, to, true) }

func readOps(b []byte, to *store.Batch, clone bool) error {
	d := view(b)
	d.version()
	n := d.uvarint(uint64(len(d.s)))
	var messages []*mqtt.Message
	var spare []mqtt.Message
	message := func() *mqtt.Message {
		place := d.uvarint(uint64(len(messages)))
		switch {
		case place < uint64(len(messages)):
		case clone:
			messages = append(messages, d.message())
		default:
			if len(spare) == 0 { // double the allocation each time; an operation has at most one message
				spare = make([]mqtt.Message, min(n, place+1))
			}
			messages, spare = append(messages, d.messageInto(&spare[0], false)), spare[1:]
		}
		return messages[place]
	}
	var key mqtt.SessionKey
	for ; n > 0 && d.err == nil; n-- {
		head := d.byte()
		if head&opSameKey == 0 {
			key = mqtt.SessionKey{Mountpoint: strings.Clone(d.string()), ClientID: strings.Clone(d.string())}
		}
		op := store.Op{Kind: store.OpKind(head & opKind), Key: key}
		op.Entry.Released = head&opReleased != 0
		switch op.Kind {
		case store.PutSession, store.MoveQueue:
			of := key
			if op.Kind == store.MoveQueue {
				of = mqtt.SessionKey{Mountpoint: strings.Clone(d.string()), ClientID: strings.Clone(d.string())}
			}
			op.Session = d.session()
			op.Session.Key = of
			if d.uvarint(1<<64-1) != 0 {
				d.fail(errValue)
			}
		case store.DeleteSession:
		case store.PutSubscription, store.DeleteSubscription:
			share, filter := strings.Clone(d.string()), strings.Clone(d.string())
			d.version()
			s := d.options()
			s.ShareName, s.Filter = share, filter
			op.Subscription = &s
		case store.Append:
			op.Entry.Number, op.Entry.PacketID = d.uvarint(1<<64-1), uint16(d.uvarint(1<<16-1))
			op.Entry.Delivery, _ = d.delivery()
			op.Entry.Message = message()
		case store.Assign, store.Release, store.Complete, store.Trim:
			op.Entry.Number, op.Entry.PacketID = d.uvarint(1<<64-1), uint16(d.uvarint(1<<16-1))
		case store.PutInbound, store.DropInbound:
			op.PacketID = uint16(d.uvarint(1<<16 - 1))
		case store.PutRetained, store.DropRetained:
			op.Message = message()
		default:
			d.fail(errFlags)
		}
		if d.err == nil {
			to.Add(op)
		}
	}
	return d.end()
}
