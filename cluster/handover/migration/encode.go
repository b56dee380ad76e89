package migration

import (
	"errors"
	"maps"
	"slices"

	"github.com/lunemq/lunemq/cluster/transport/wire"
)

var errFormat = errors.New("migration: malformed message or record")

// Append appends the record in its stored form, the one that ParseRecord reads:
//
//	ID | Next | Paths | Onward | Former | Loop | and if there is an Arrival: ID | From | Paths | Former
//
// Numbers are varints. Before a list is its length.
func (r *Record) Append(b []byte) []byte {
	b = appendNodes(appendPaths(wire.AppendUvarints(b, r.ID, uint64(r.Next)), r.Paths), r.Onward)
	b = wire.AppendUvarints(appendFormer(b, r.Former), uint64(r.Loop))
	if a := r.Arrival; a != nil {
		b = appendFormer(appendPaths(wire.AppendUvarints(b, a.ID, uint64(a.From)), a.Paths), a.Former)
	}
	return b
}

// ParseRecord reads what Record.Append has written.
func ParseRecord(b []byte) (r Record, err error) {
	d := &wire.Reader{Rest: b}
	r = Record{ID: d.Uvarint(), Next: Node(d.Uvarint()), Paths: readPaths(d), Onward: readNodes(d)}
	r.Former, r.Loop = readFormer(d), Node(d.Uvarint())
	if len(d.Rest) > 0 {
		r.Arrival = &Arrival{ID: d.Uvarint(), From: Node(d.Uvarint()), Paths: readPaths(d), Former: readFormer(d)}
	}
	if !d.Complete() || r.Loop != 0 && len(r.Former) == 0 {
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
	x := &encoded{Paths: Paths{}}
	if err := wire.Unmarshal(b, x); err != nil {
		return nil, err
	}
	if x.Type == 0 || x.Type > Fetched || x.Paths == nil || x.Type == Announce && x.Node == 0 {
		return nil, errFormat
	}
	x.Body = x.Payload
	return &x.Message, nil
}

// appendPaths appends an entry for each path, and a second one for Path.Missed if that is set.
func appendPaths(b []byte, p Paths) []byte {
	var entries []uint64
	for _, n := range slices.Sorted(maps.Keys(p)) {
		entries = append(entries, uint64(n), uint64(p[n].By.Node), p[n].By.ID, p[n].Line)
		if p[n].Missed != 0 {
			entries = append(entries, uint64(n), 0, 0, p[n].Missed)
		}
	}
	return wire.AppendUvarints(wire.AppendUvarints(b, uint64(len(entries)/4)), entries...)
}

func readPaths(d *wire.Reader) Paths {
	p := Paths{}
	for count := d.Uvarint(); count > 0 && !d.Bad; count-- {
		n, x := Node(d.Uvarint()), Path{By: Former{Node(d.Uvarint()), d.Uvarint()}, Line: d.Uvarint()}
		if first, is := p[n]; is {
			x = Path{first.By, first.Line, x.Line}
		}
		p[n] = x
	}
	return p
}

func appendFormer(b []byte, list []Former) []byte {
	b = wire.AppendUvarints(b, uint64(len(list)))
	for _, f := range list {
		b = wire.AppendUvarints(b, uint64(f.Node), f.ID)
	}
	return b
}

func readFormer(d *wire.Reader) (list []Former) {
	for count := d.Uvarint(); count > 0 && !d.Bad; count-- {
		list = append(list, Former{Node(d.Uvarint()), d.Uvarint()})
	}
	return list
}

func appendNodes(b []byte, list []Node) []byte {
	b = wire.AppendUvarints(b, uint64(len(list)))
	for _, n := range list {
		b = wire.AppendUvarints(b, uint64(n))
	}
	return b
}

func readNodes(d *wire.Reader) (list []Node) {
	for count := d.Uvarint(); count > 0 && !d.Bad; count-- {
		list = append(list, Node(d.Uvarint()))
	}
	return list
}
