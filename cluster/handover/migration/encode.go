package migration

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/lunemq/lunemq/cluster/transport/wire"
)

var errFormat = errors.New("migration: malformed message or record")

// Append appends the record in its stored form, the one that ParseRecord reads:
//
//	ID | Next | Paths | Onward | Former | Returns | and if there is an Arrival: ID | From | Paths | Former
//
// Numbers are varints. Before a list is its length.
func (r *Record) Append(b []byte) []byte {
	b = appendFormer(appendPaths(appendPaths(appendNumbers(b, r.ID, uint64(r.Next)), r.Paths), r.Onward), r.Former)
	b = appendList(b, r.Returns)
	if a := r.Arrival; a != nil {
		b = appendFormer(appendPaths(appendNumbers(b, a.ID, uint64(a.From)), a.Paths), a.Former)
	}
	return b
}

// ParseRecord reads what Record.Append has written.
func ParseRecord(b []byte) (r Record, err error) {
	d := &wire.Reader{Rest: b}
	r = Record{ID: d.Uvarint(), Next: Node(d.Uvarint()), Paths: readPaths(d), Onward: readPaths(d)}
	r.Former, r.Returns = readFormer(d), readList(d)
	if len(d.Rest) > 0 {
		r.Arrival = &Arrival{ID: d.Uvarint(), From: Node(d.Uvarint()), Paths: readPaths(d), Former: readFormer(d)}
	}
	if !d.Complete() {
		return Record{}, errFormat
	}
	return r, nil
}

// encoded is the CBOR form of a Message. The keys of both structs share one map.
type encoded struct {
	Message
	Payload Payload `cbor:"11,keyasint,omitzero"`
}

// Marshal encodes the message as CBOR.
func (x *Message) Marshal() []byte { return wire.Marshal(encoded{*x, x.Payload()}) }

// ParseMessage decodes the result of Message.Marshal. The message does not refer to b.
func ParseMessage(b []byte) (*Message, error) {
	x := &encoded{Message: Message{Paths: Paths{}}}
	if err := wire.Unmarshal(b, x); err != nil {
		return nil, err
	}
	if x.Type == 0 || x.Type > Fetched || x.Paths == nil {
		return nil, errFormat
	}
	for _, p := range x.Paths {
		if len(p) == 0 { // see Path
			return nil, errFormat
		}
	}
	x.Body = x.Payload
	return &x.Message, nil
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func bit(is bool) uint64 {
	if is {
		return 1
	}
	return 0
}

func appendPaths(b []byte, p Paths) []byte {
	b = appendNumbers(b, uint64(len(p)))
	for _, n := range slices.Sorted(maps.Keys(p)) {
		b = appendNumbers(b, uint64(n), uint64(len(p[n])))
		for _, l := range p[n] {
			b = appendNumbers(b, uint64(l.By.Node), l.By.ID, l.Line, bit(l.Done))
		}
	}
	return b
}

func readPaths(d *wire.Reader) Paths {
	p := Paths{}
	for count := d.Uvarint(); count > 0 && !d.Bad; count-- {
		n, legs := Node(d.Uvarint()), d.Uvarint()
		if legs == 0 { // see Path
			d.Fail()
		}
		for ; legs > 0 && !d.Bad; legs-- {
			p[n] = append(p[n], Leg{Former{Node(d.Uvarint()), d.Uvarint()}, d.Uvarint(), d.Uvarint() != 0})
		}
	}
	return p
}

func appendFormer(b []byte, list []Former) []byte {
	b = appendNumbers(b, uint64(len(list)))
	for _, f := range list {
		b = appendNumbers(b, uint64(f.Node), f.ID)
	}
	return b
}

func readFormer(d *wire.Reader) (list []Former) {
	for count := d.Uvarint(); count > 0 && !d.Bad; count-- {
		list = append(list, Former{Node(d.Uvarint()), d.Uvarint()})
	}
	return list
}

func appendList(b []byte, list []uint64) []byte {
	return appendNumbers(appendNumbers(b, uint64(len(list))), list...)
}

func readList(d *wire.Reader) (list []uint64) {
	for count := d.Uvarint(); count > 0 && !d.Bad; count-- {
		list = append(list, d.Uvarint())
	}
	return list
}
