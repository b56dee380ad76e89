package table

import (
	"encoding/binary"
	"unsafe"

	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// pageSpan is how many consecutive numbers of a log share a record of the store. A change rewrites its page. New records are at
// the end of their log, so many of them cost one write, and a start reads few keys in the order in which it needs them.
const pageSpan = 32

// maxPagedKey is the length in bytes of the longest key in a page.
const maxPagedKey = 256

// page names the records of a node's durable log from a multiple of pageSpan on.
type page struct {
	node  membership.Node
	first gossip.Seq
}

func pageOf(l gossip.Log, x *gossip.Record) page { return page{l.Node, x.Seq - x.Seq%pageSpan} }

func (p page) name() string {
	return string(binary.BigEndian.AppendUint64([]byte(format.NodeName(format.GossipPage, p.node)), uint64(p.first)))
}

// isPaged reports whether a record is stored in its page. The others are too long or change too often for that.
func isPaged(x *gossip.Record) bool {
	return x.Kind != Retained && len(x.Key) <= maxPagedKey && len(x.Value) <= gossip.MaxCopied
}

// appendPage appends the records of a page, each as
//
//	number - first 1 | kind 1 | what it does 1 | key | value | [stamp, of a shared kind]
func (r *records) appendPage(b []byte, p page) []byte {
	r.After(gossip.Log{Node: p.node, Durable: true}, max(p.first, 1)-1, func(x gossip.Record) bool {
		within := x.Seq-p.first < pageSpan
		if within && isPaged(&x) {
			b = append(b, byte(x.Seq-p.first), byte(x.Kind), byte(x.Op))
			b = format.AppendBytes(format.AppendBytes(b, x.Key), x.Value)
			if x.Kind&gossip.Shared != 0 {
				b = x.Stamp.Append(b)
			}
		}
		return within
	})
	return b
}

// parsePageName undoes page.name, and reports whether the name is intact.
func parsePageName(name string) (page, bool) {
	r := wire.Reader{Rest: []byte(name[len(format.GossipPage):])}
	p := page{membership.Node(r.Uint64()), gossip.Seq(r.Uint64())}
	return p, r.Complete()
}

// read calls f with the records of a stored page, which are valid during the call. It reports whether the page is intact.
func (p page) read(value []byte, f func(*gossip.Record)) bool {
	var x gossip.Record
	for v := (wire.Reader{Rest: value}); len(v.Rest) > 0; {
		x = gossip.Record{Seq: p.first + gossip.Seq(v.Byte()), Kind: gossip.Kind(v.Byte()), Op: gossip.Op(v.Byte())}
		key := v.Bytes()
		x.Key, x.Value = unsafe.String(unsafe.SliceData(key), len(key)), v.Bytes()
		if x.Kind&gossip.Shared != 0 {
			x.Stamp = gossip.ReadStamp(&v)
		}
		if v.Bad || x.Op > gossip.Withdraw || !isPaged(&x) {
			return false
		}
		f(&x)
	}
	return true
}
