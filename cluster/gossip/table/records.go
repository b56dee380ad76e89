package table

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// records keeps the logs of gossip in memory, and the durable ones in the broker's store, too. Each commit has all
// changes so far, so the store always has an earlier state of the table. Guarded by the table's lock.
//
// The logs of other nodes' current incarnations change with each connection. So they are only written when this node
// stops.
//
//	j NODE NUMBER      a page of records
//	g NODE KIND KEY    a record that is in no page: number, what it does, stamp, value
//	G NODE             the marks of a log
//	h NODE NUMBER      a part of the log of an incarnation, as nodes send it to each other
//	H NODE             its marks
type records struct {
	gossip.Memory
	meter    meter
	unsent   unsent
	payer    *tenancy.Account // see Table.WriteFor
	unstored unstored
	costs    costs // of b
	b        store.Batch
	started  bool // else this incarnation may yet be refused, and must not change the store
	// hadTenants is set if the store had records outside the default mountpoint.
	hadTenants bool

	// The changes that are not in b yet:
	pages map[page]*tenancy.Account // with the tenant whose record has changed last, or nil
	marks map[membership.Node]gossip.Marks
	// urgent is set if a change must be submitted ahead of what follows from it, see mayWait.
	urgent bool
	// cached reports whether a node's log may be stored late.
	cached func(membership.Node) bool

	scratch []byte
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
	r := &records{costs: costs{}, pages: map[page]*tenancy.Account{}, marks: map[membership.Node]gossip.Marks{}}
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
			if isPaged(&x) { // another version has drawn the line elsewhere
				r.b.DropRecord(name)
				r.pages[pageOf(l, &x)] = nil
			}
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
			bad = errDamaged(name)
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
	if err != nil || bad != nil {
		return r, cmp.Or(err, bad)
	}
	r.Load(func(put func(gossip.Log, *gossip.Record)) {
		err = load(st, logs, func(l gossip.Log, x *gossip.Record) {
			r.hadTenants = r.hadTenants || mountpointOf(x.Key) != ""
			put(l, x)
		})
	})
	return r, err
}

func errDamaged(name string) error {
	return fmt.Errorf("cluster: the record %q of the store is damaged", name)
}

// load calls put with the records of the stored pages and the others, in the order of their numbers.
func load(st store.Reader, others map[gossip.Log][]gossip.Record, put func(gossip.Log, *gossip.Record)) (bad error) {
	for _, list := range others {
		slices.SortFunc(list, func(a, b gossip.Record) int { return cmp.Compare(a.Seq, b.Seq) })
	}
	putUpTo := func(l gossip.Log, list []gossip.Record, upTo gossip.Seq) (rest []gossip.Record) {
		for ; len(list) > 0 && list[0].Seq <= upTo; list = list[1:] {
			put(l, &list[0])
		}
		return list
	}
	err := st.Records(format.GossipPage, func(name string, value []byte) bool {
		p, intact := parsePageName(name)
		l := gossip.Log{Node: p.node, Durable: true}
		list := others[l]
		intact = intact && p.read(value, func(x *gossip.Record) {
			list = putUpTo(l, list, x.Seq)
			put(l, x)
		})
		others[l] = list
		if !intact {
			bad = errDamaged(name)
		}
		return intact
	})
	for l, list := range others {
		putUpTo(l, list, ^gossip.Seq(0))
	}
	return cmp.Or(err, bad)
}

// Mark implements gossip.Storage.
func (r *records) Mark(l gossip.Log, m gossip.Marks) {
	r.Memory.Mark(l, m)
	if l.Durable {
		r.marks[l.Node] = m
		r.urgent = r.urgent || !r.cached(l.Node)
	}
}

// completeBatch adds the changed pages and marks to b.
func (r *records) completeBatch() {
	for p, tenant := range r.pages {
		r.scratch = r.appendPage(r.scratch[:0], p)
		r.costs.add(tenant, len(r.scratch))
		if len(r.scratch) == 0 {
			r.b.DropRecord(p.name())
		} else {
			r.b.PutRecord(p.name(), bytes.Clone(r.scratch))
		}
	}
	for n, m := range r.marks {
		r.b.PutRecord(format.NodeName(format.GossipMarks, n), appendLogMarks(m))
	}
	if len(r.pages) > pageSpan { // a cleared map would keep its size, and be slow to walk
		r.pages = map[page]*tenancy.Account{}
	}
	clear(r.pages)
	clear(r.marks)
	r.urgent = false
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

// mayWait reports whether the change of a key need not be stored before Table.Save. That holds for routes and claims, whose writer
// has a quorum store them, and for the first ownership record of a session, for which its claim stands. A record that competes
// with another one has effects on this node's sessions, which must not be stored without it.
func (r *records) mayWait(l gossip.Log, k gossip.Kind, key string) bool {
	var few [2]gossip.Version
	return r.cached(l.Node) && (k&gossip.Shared == 0 || len(r.Versions(few[:0], k, key)) == 0)
}

// Put implements gossip.Storage.
func (r *records) Put(l gossip.Log, x gossip.Record) {
	if old, had := r.Get(l, x.Kind, x.Key); had && (isPaged(&old) || isPaged(&x)) {
		r.release(l, &old)
	} else if had { // it is overwritten
		r.meter.charge(&old, -1)
	}
	switch {
	case !l.Durable:
	case isPaged(&x):
		r.touch(l, &x)
	default:
		v := x.Stamp.Append(append(binary.AppendUvarint(nil, uint64(x.Seq)), byte(x.Op)))
		r.b.PutRecord(recordName(l, x.Kind, x.Key), append(v, x.Value...))
		r.costs.add(r.tenantOf(&x), recordBytes+len(x.Key)+len(x.Value))
	}
	r.meter.charge(&x, 1)
	r.unsent.add(l, &x, r.tenantOf(&x))
	r.unstored.add(l, &x)
	r.Memory.Put(l, x)
}

// tenantOf returns the account for a record, or nil.
func (r *records) tenantOf(x *gossip.Record) *tenancy.Account {
	if r.payer != nil {
		return r.payer
	}
	return r.unstored.tenants.Of(mountpointOf(x.Key))
}

// WriteFor calls write, whose records count as work of a tenant although they are in another mountpoint. With nil they count as usual.
// Called with the lock held.
func (t *Table) WriteFor(a *tenancy.Account, write func()) {
	t.disk.payer = a
	write()
	t.disk.payer = nil
}

// maxUnsaved is the number of changed pages that are stored without a call of Table.Save.
const maxUnsaved = 256

// touch notes that the page of a record is about to change.
func (r *records) touch(l gossip.Log, x *gossip.Record) {
	r.pages[pageOf(l, x)] = r.tenantOf(x)
	r.urgent = r.urgent || len(r.pages) >= maxUnsaved || !r.mayWait(l, x.Kind, x.Key)
}

// release takes a record that is about to leave the memory out of the ledger and the store.
func (r *records) release(l gossip.Log, x *gossip.Record) {
	r.meter.charge(x, -1)
	switch {
	case !l.Durable:
	case isPaged(x):
		r.touch(l, x)
	default:
		r.b.DropRecord(recordName(l, x.Kind, x.Key))
	}
}

// Remove implements gossip.Storage.
func (r *records) Remove(l gossip.Log, k gossip.Kind, key string) {
	if old, had := r.Get(l, k, key); had {
		r.release(l, &old)
		r.Memory.Remove(l, k, key)
	}
}

// Clear implements gossip.Storage.
func (r *records) Clear(l gossip.Log) {
	r.After(l, 0, func(x gossip.Record) bool {
		r.release(l, &x)
		return true
	})
	if l.Durable {
		delete(r.marks, l.Node)
		r.b.DropRecord(format.NodeName(format.GossipMarks, l.Node))
	}
	r.Memory.Clear(l)
}
