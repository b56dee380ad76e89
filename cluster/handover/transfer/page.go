package transfer

import (
	"cmp"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// defaultPageSize is about how many bytes of a queue are read and committed at a time, see local.Parts.QueuePage.
const defaultPageSize = 256 << 10

// PageSize returns about how many bytes a page of Read has.
func (t *Transfers) PageSize() int { return cmp.Or(t.node.QueuePage, defaultPageSize) }

// Page is the unit in which a queue is read, sent to another node and committed there.
type Page struct {
	Entries Entries `cbor:"1,keyasint,omitempty"`
	Through uint64  `cbor:"2,keyasint,omitempty"` // the page has all entries up to this number
	// Inbound has the packet identifiers of QoS 2 messages from the client, only in the last page.
	Inbound []uint16 `cbor:"3,keyasint,omitempty"`
	// Spool is the spool.Target of the entries of an Outbox.
	Spool string `cbor:"4,keyasint,omitempty"`

	release func() // see ReadToSend
}

// Read returns the first page of a stored queue's entries above the number after and up to upTo.
func (t *Transfers) Read(key mqtt.SessionKey, after, upTo uint64) (*Page, error) {
	p, size := &Page{Through: upTo}, 0
	inbound, err := t.node.Store.Queue(key, after, func(e store.Entry) bool {
		switch {
		case e.Number > upTo:
			return false
		case size >= t.PageSize():
			p.Through = e.Number - 1
			return false
		}
		size, p.Entries = size+e.Message.Size(), append(p.Entries, e)
		return true
	})
	if p.Through == upTo {
		p.Inbound = inbound
	}
	return p, err
}

// Each calls f with all pages of such a range. There is at least one.
func (t *Transfers) Each(key mqtt.SessionKey, after, upTo uint64, f func(p *Page) error) error {
	return eachPage(after, upTo, func(after uint64) (*Page, error) { return t.Read(key, after, upTo) }, f)
}

func eachPage(after, upTo uint64, read func(after uint64) (*Page, error), f func(p *Page) error) error {
	for {
		p, err := read(after)
		if err != nil {
			return err
		}
		err = f(p)
		p.Release()
		if err != nil || p.Through == upTo {
			return err
		}
		after = p.Through
	}
}

// Entries are the messages of a page.
type Entries []store.Entry

// Size returns the sum of their mqtt.Message.Size.
func (list Entries) Size() (bytes int) {
	for i := range list {
		bytes += list[i].Message.Size()
	}
	return bytes
}

// MarshalCBOR encodes the entries as an array of byte strings, see format.AppendEntry.
func (list Entries) MarshalCBOR() ([]byte, error) {
	encoded := make([][]byte, len(list))
	for i := range list {
		encoded[i] = format.AppendEntry(nil, &list[i])
	}
	return wire.Marshal(encoded), nil
}

// UnmarshalCBOR is the inverse of MarshalCBOR.
func (list *Entries) UnmarshalCBOR(data []byte) error {
	var encoded [][]byte
	if err := wire.Unmarshal(data, &encoded); err != nil {
		return err
	}
	*list = make(Entries, len(encoded))
	for i := range encoded {
		r := format.Read(encoded[i])
		(*list)[i] = r.Entry()
		if err := r.End(); err != nil {
			return err
		}
	}
	return nil
}
