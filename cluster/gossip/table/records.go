package table

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// records keeps the logs of gossip in memory, and the durable ones in the broker's store, too. Changes are added to a
// batch, which the table submits in order. Guarded by the table's lock.
//
// The logs of other nodes' current incarnations change with each connection. So they are only written when this node
// stops.
//
//	g NODE KIND KEY    a record: number, what it does, stamp, value
//	G NODE             the marks of a log
//	h NODE NUMBER      a part of the log of an incarnation, as nodes send it to each other
//	H NODE             its marks
type records struct {
	gossip.Memory
	meter   meter
	unsent  unsent
	b       store.Batch
	started bool // else this incarnation may yet be refused, and must not change the store
}

func recordName(l gossip.Log, k gossip.Kind, key string) string {
	return format.NodeName(format.GossipRecord, l.Node) + string([]byte{byte(k)}) + key
}

// Stored returns the logs that a store has, without opening a table.
func Stored(st store.Reader) (*gossip.Memory, error) {
	r, err := openRecords(st)
	return &r.Memory, err
}

// openRecords reads what a store has.
func openRecords(st store.Reader) (*records, error) {
	r := &records{}
	logs := map[gossip.Log][]gossip.Record{}
	var bad error
	read := func(name string, value []byte) bool {
		if len(name) < 9 {
			return true
		}
		l := gossip.Log{Node: membership.Node(binary.BigEndian.Uint64([]byte(name[1:]))), Durable: true}
		v := format.Read(value)
		switch name[:1] {
		case format.GossipRecord:
			x := gossip.Record{Kind: gossip.Kind(name[9]), Key: name[10:]}
			x.Seq, x.Op = gossip.Seq(v.Uvarint()), gossip.Op(v.Byte())
			x.Stamp = gossip.ReadStamp(&v.Reader)
			if x.Op == gossip.Put {
				x.Value = bytes.Clone(v.Rest)
			}
			v.Rest = nil
			logs[l] = append(logs[l], x)
		case format.GossipMarks, format.IncarnationMarks:
			l.Durable = name[:1] == format.GossipMarks
			m := gossip.Marks{Have: gossip.Seq(v.Uvarint()), Forgot: gossip.Seq(v.Uvarint())}
			m.Overruled, m.Floor = gossip.Clock(v.Uvarint()), v.Uvarint()
			r.Memory.Mark(l, m)
		case format.IncarnationRecords:
			m, err := gossip.Decode(value)
			if part, ok := m.(*gossip.Records); ok && err == nil {
				logs[part.Log] = append(logs[part.Log], part.Records...)
				v.Rest = nil
			}
		}
		bad = v.End()
		if bad != nil {
			bad = fmt.Errorf("cluster: the record %q of the store is damaged", name)
		} else if name[:1] == format.IncarnationRecords || name[:1] == format.IncarnationMarks {
			r.b.DropRecord(name)
		}
		return bad == nil
	}
	var err error
	for _, prefix := range []string{format.GossipRecord, format.GossipMarks, format.IncarnationRecords, format.IncarnationMarks} {
		if err == nil && bad == nil {
			err = st.Records(prefix, read)
		}
	}
	for l, list := range logs {
		slices.SortFunc(list, func(a, b gossip.Record) int { return int(int64(a.Seq - b.Seq)) })
		for _, x := range list {
			r.Memory.Put(l, x)
		}
	}
	if err == nil {
		err = bad
	}
	return r, err
}

// Mark implements gossip.Storage.
func (r *records) Mark(l gossip.Log, m gossip.Marks) {
	r.Memory.Mark(l, m)
	if l.Durable {
		r.b.PutRecord(format.NodeName(format.GossipMarks, l.Node), appendLogMarks(m))
	}
}

func appendLogMarks(m gossip.Marks) []byte {
	return wire.AppendUvarints(nil, uint64(m.Have), uint64(m.Forgot), uint64(m.Overruled), m.Floor)
}

// saveVolatileLogs stores the logs of other nodes' present incarnations.
func (r *records) saveVolatileLogs(t *gossip.Table, commit func()) {
	n, marks := uint32(0), r.Logs()
	t.VolatileLogs(func(m *gossip.Records) {
		name := binary.BigEndian.AppendUint32([]byte(format.NodeName(format.IncarnationRecords, m.Log.Node)), n)
		r.b.PutRecord(string(name), gossip.Append(nil, m))
		r.b.PutRecord(format.NodeName(format.IncarnationMarks, m.Log.Node), appendLogMarks(marks[m.Log]))
		n++
		if n%16 == 0 { // a megabyte
			commit()
		}
	})
	commit()
}

// Put implements gossip.Storage.
func (r *records) Put(l gossip.Log, x gossip.Record) {
	r.release(l, x.Kind, x.Key)
	r.meter.charge(&x, 1)
	r.unsent.add(l, &x)
	r.Memory.Put(l, x)
	if l.Durable {
		v := x.Stamp.Append(append(binary.AppendUvarint(nil, uint64(x.Seq)), byte(x.Op)))
		r.b.PutRecord(recordName(l, x.Kind, x.Key), append(v, x.Value...))
	}
}

// Remove implements gossip.Storage.
func (r *records) Remove(l gossip.Log, k gossip.Kind, key string) {
	r.release(l, k, key)
	r.Memory.Remove(l, k, key)
	if l.Durable {
		r.b.DropRecord(recordName(l, k, key))
	}
}

// Clear implements gossip.Storage.
func (r *records) Clear(l gossip.Log) {
	if l.Durable {
		r.After(l, 0, func(x gossip.Record) bool {
			r.b.DropRecord(recordName(l, x.Kind, x.Key))
			return true
		})
		r.b.DropRecord(format.NodeName(format.GossipMarks, l.Node))
	}
	r.chargeLog(l, -1)
	r.Memory.Clear(l)
}
