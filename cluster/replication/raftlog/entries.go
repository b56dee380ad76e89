package raftlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Bounds in bytes.
const (
	maxEntry  = 1 << 20 // an entry, unless one proposal is longer
	maxRecent = 8 << 20 // the newest entries of a group, which stay in memory
	// maxInflight limits the entries on their way to a replica. If it is catching up, all groups wait while they are read.
	maxInflight = 4 * maxEntry
	// maxChunk limits a value in the database. A search loads one block from each of up to hundreds of overlapping
	// tables, and a block is at least as large as its value.
	maxChunk = 16 << 10
)

// recentLimit returns entries.recentLimit for Options.CacheBytes.
func recentLimit(cache int64) int {
	if cache >= pebblestore.DefaultCache {
		return maxRecent
	}
	return int(cache / 8)
}

// Numbers of parts in a log. If there are more, the oldest is deleted.
const (
	logParts = 16
	maxParts = 16 * logParts // while a replica that is catching up needs the oldest
	fewParts = 1             // instead of logParts, while disk space is short
)

// disk reads the database of the logs.
type disk interface {
	// Read calls f for the keys from a key on and below another one, in ascending order, until f
	// returns false. Keys and values are valid during the call.
	Read(from, below []byte, f func(key, value []byte) bool) error
}

// entries is the log of one replica, and its term and vote. It implements raft.Storage. Changes are collected in
// writes, which must reach the disk together and with fsync before raft hears of it.
//
// The database has a record of the fields from self to last below GROUP 0 0, the term of the last entry of
// each part below GROUP 0 INDEX, and each entry below GROUP 1 INDEX. Entries that lie there outside of first
// and last are left over and do not count. GROUP 2 0 has the record of audit.go.
//
// An entry with more than maxChunk bytes has an empty value. Its term, type, length and data follow below GROUP 1 INDEX OFFSET.
type entries struct {
	group  membership.Node
	disk   disk
	at     *position // of the state machine
	writes []pebblestore.Change

	self        uint64 // ID of the replica; 0 = this disk has no log of the group
	term, vote  uint64
	commit      uint64
	start       uint64 // index of the entry before the first
	startTerm   uint64
	last        uint64
	recent      []*pb.Entry // the newest entries, up to last
	recentBytes int
	recentLimit int         // of recentBytes, without the last append; 0 = maxRecent
	sinceSync   int         // bytes appended since the state machine was last asked to sync
	parts       [][2]uint64 // index and term of the last entry of each part; the state machine has synced them
}

const keyLength = 17 // without an offset

func (es *entries) key(kind byte, index uint64) []byte {
	k := binary.BigEndian.AppendUint64(make([]byte, 0, keyLength), uint64(es.group))
	return binary.BigEndian.AppendUint64(append(k, kind), index)
}

// load reads the record of the log and its parts.
func (es *entries) load() error {
	var bad error
	err := es.disk.Read(es.key(0, 0), es.key(1, 0), func(key, value []byte) bool {
		d := newReader(value)
		if index := indexOf(key); index != 0 {
			es.parts = append(es.parts, [2]uint64{index, d.Uvarint()})
		} else {
			for _, field := range es.record() {
				*field = d.Uvarint()
			}
		}
		bad = formatError(d)
		return bad == nil
	})
	if err != nil || bad != nil || es.self == 0 {
		return errors.Join(err, bad)
	}
	end := es.start
	if n := len(es.parts); n > 0 {
		end = es.parts[n-1][0]
	}
	return es.disk.Read(es.key(1, end+1), es.key(1, es.last+1), func(_, value []byte) bool {
		es.sinceSync += len(value)
		return true
	})
}

func indexOf(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }

func (es *entries) record() []*uint64 {
	return []*uint64{&es.self, &es.term, &es.vote, &es.commit, &es.start, &es.startTerm, &es.last}
}

// reconcile makes the log fit the state machine after a start. fresh is the ID of a new replica.
func (es *entries) reconcile(fresh uint64) error {
	if es.self == 0 || es.at.index < es.start {
		// The log or the state has been lost, or is older than the other. What this replica has promised is not known,
		// so it is a new one.
		es.self, es.term, es.vote = fresh, es.at.term, 0
		es.restart(es.at.index, es.at.term)
		return nil
	}
	if es.at.index <= es.last {
		if term, err := es.Term(es.at.index); err != nil || term == es.at.term {
			return err
		}
	}
	// A snapshot was restored, and power failed before the log followed. It may be of a term in which this replica has
	// not voted.
	if es.at.term > es.term {
		es.term, es.vote = es.at.term, 0
	}
	es.restart(es.at.index, es.at.term)
	return nil
}

// save adds the record to the writes.
func (es *entries) save() {
	value := []byte{format}
	for _, field := range es.record() {
		value = appendUints(value, *field)
	}
	es.writes = append(es.writes, pebblestore.Change{Key: es.key(0, 0), Value: value})
}

// restart drops all entries and continues behind an index that the state machine has.
func (es *entries) restart(index, term uint64) {
	es.start, es.startTerm, es.last, es.commit = index, term, index, index
	es.recent, es.recentBytes, es.parts, es.sinceSync = nil, 0, nil, 0
	es.writes = append(es.writes, pebblestore.Change{Key: es.key(0, 1), Below: es.key(2, 0)})
	es.save()
}

// append adds entries. They replace those with the same index and all behind them.
func (es *entries) append(list []*pb.Entry) {
	for len(es.recent) > 0 && es.recentBytes > cmp.Or(es.recentLimit, maxRecent) {
		es.recentBytes -= len(es.recent[0].GetData())
		es.recent[0] = nil
		es.recent = es.recent[1:]
	}
	keep := 0
	if len(es.recent) > 0 && list[0].GetIndex() > es.recent[0].GetIndex() {
		keep = int(list[0].GetIndex() - es.recent[0].GetIndex())
	}
	for _, e := range es.recent[keep:] {
		es.recentBytes -= len(e.GetData())
	}
	es.recent = append(es.recent[:keep], list...)
	for _, e := range list {
		es.recentBytes += len(e.GetData())
		es.sinceSync += len(e.GetData())
		es.put(e)
		es.last = e.GetIndex()
	}
}

// put adds an entry to the writes.
func (es *entries) put(e *pb.Entry) {
	key, head, data := es.key(1, e.GetIndex()), appendUints(nil, e.GetTerm(), uint64(e.GetType())), e.GetData()
	if len(data) <= maxChunk {
		es.writes = append(es.writes, pebblestore.Change{Key: key, Value: head, Tail: data})
		return
	}
	es.writes, head = append(es.writes, pebblestore.Change{Key: key}), appendUints(head, uint64(len(data)))
	for at := 0; at < len(data); at, head = at+maxChunk, nil {
		es.writes = append(es.writes, pebblestore.Change{Key: binary.BigEndian.AppendUint64(slices.Clip(key), uint64(at)),
			Value: head, Tail: data[at:min(at+maxChunk, len(data))]})
	}
}

// endPart ends a part of the log at an entry up to which the state machine has synced.
func (es *entries) endPart(index, term uint64) {
	es.writes = append(es.writes, pebblestore.Change{Key: es.key(0, index), Value: appendUints([]byte{format}, term)})
	es.parts = append(es.parts, [2]uint64{index, term})
}

// cut deletes the oldest parts if there are more than keep. Replicas that are catching up need the entries behind needed.
func (es *entries) cut(keep int, needed uint64) {
	before := es.start
	for len(es.parts) > maxParts || len(es.parts) > keep && es.parts[0][0] <= needed {
		es.start, es.startTerm, es.parts = es.parts[0][0], es.parts[0][1], es.parts[1:]
	}
	if es.start == before {
		return
	}
	es.writes = append(es.writes, pebblestore.Change{Key: es.key(0, 1), Below: es.key(0, es.start+1)},
		pebblestore.Change{Key: es.key(1, 0), Below: es.key(1, es.start+1)})
	es.save()
}

// InitialState implements raft.Storage. The state machine has applied only what was committed, but the
// commit index on disk may be older.
func (es *entries) InitialState() (*pb.HardState, *pb.ConfState, error) {
	commit := max(es.commit, es.at.index)
	return &pb.HardState{Term: new(es.term), Vote: new(es.vote), Commit: &commit}, es.at.confState(), nil
}

// Entries implements raft.Storage.
func (es *entries) Entries(from, below, maxSize uint64) (list []*pb.Entry, err error) {
	switch {
	case from <= es.start:
		return nil, raft.ErrCompacted
	case below > es.last+1:
		return nil, raft.ErrUnavailable
	}
	size := uint64(0)
	add := func(e *pb.Entry) bool {
		size += uint64(len(e.GetData())) + 16
		if len(list) > 0 && size > maxSize {
			return false
		}
		list = append(list, e)
		return true
	}
	if len(es.recent) > 0 && from >= es.recent[0].GetIndex() {
		first := es.recent[0].GetIndex()
		for _, e := range es.recent[from-first : below-first] {
			if !add(e) {
				break
			}
		}
		return list, nil
	}
	var bad error
	var d entryDecoder
	err = es.disk.Read(es.key(1, from), es.key(1, below), func(key, value []byte) bool {
		e, err := d.next(key, value)
		if e == nil && err == nil {
			return true
		}
		if err != nil || e.GetIndex() != from+uint64(len(list)) {
			bad = errFormat
			return false
		}
		return add(e) && size <= maxSize/2 // the next entry would probably be read in vain
	})
	if err == nil {
		err = bad
	}
	if err == nil && (len(list) == 0 || d.partial != nil) {
		err = errFormat // it is missing
	}
	return list, err
}

// entryDecoder reads what put has written.
type entryDecoder struct {
	partial *pb.Entry // whose chunks are being read
	length  uint64    // of its data
}

// next takes the next key of the database, and returns the entry that it completes, if any.
func (d *entryDecoder) next(key, value []byte) (*pb.Entry, error) {
	e, r, isChunk := d.partial, &wire.Reader{Rest: value}, len(key) > keyLength
	switch {
	case isChunk && e == nil: // left over from a longer entry with this index
		return nil, nil
	case e != nil && (!isChunk || indexOf(key) != uint64(len(e.Data))):
		return nil, errFormat
	case len(value) == 0:
		d.partial = &pb.Entry{Index: new(indexOf(key))}
		return nil, nil
	case !isChunk:
		term, kind := r.Uvarint(), pb.EntryType(r.Uvarint())
		return &pb.Entry{Term: &term, Index: new(indexOf(key)), Type: &kind, Data: slices.Clone(r.Rest)}, formatError(r)
	case e.Data == nil:
		e.Term, e.Type, d.length = new(r.Uvarint()), new(pb.EntryType(r.Uvarint())), r.Uvarint()
		e.Data = make([]byte, 0, min(d.length, maxRecent))
	}
	e.Data = append(e.Data, r.Rest...)
	if uint64(len(e.Data)) != d.length {
		return nil, formatError(r)
	}
	d.partial = nil
	return e, formatError(r)
}

// Term implements raft.Storage.
func (es *entries) Term(i uint64) (uint64, error) {
	if i == es.start {
		return es.startTerm, nil
	}
	if term, ok := es.impliedTerm(i); ok {
		return term, nil
	}
	list, err := es.Entries(i, i+1, 0)
	if err != nil {
		return 0, err
	}
	return list[0].GetTerm(), nil
}

// impliedTerm returns the term of an entry that is only on disk, if it lies between two whose terms are known and equal. Raft asks for a
// term before each message to a replica that is catching up, and all groups wait while the disk is read.
func (es *entries) impliedTerm(i uint64) (term uint64, ok bool) {
	if i < es.start || len(es.recent) == 0 || i >= es.recent[0].GetIndex() {
		return 0, false
	}
	term = es.startTerm
	for _, part := range es.parts {
		if part[0] > i {
			return term, part[1] == term
		}
		term = part[1]
	}
	return term, es.recent[0].GetTerm() == term
}

// LastIndex implements raft.Storage.
func (es *entries) LastIndex() (uint64, error) { return es.last, nil }

// FirstIndex implements raft.Storage.
func (es *entries) FirstIndex() (uint64, error) { return es.start + 1, nil }

// Snapshot implements raft.Storage. It announces a snapshot. The index that counts is read from the snapshot that is
// sent.
func (es *entries) Snapshot() (*pb.Snapshot, error) {
	return snapshotOf(es.at), nil
}

func snapshotOf(at *position) *pb.Snapshot {
	return &pb.Snapshot{Metadata: &pb.SnapshotMetadata{
		Index: new(at.index), Term: new(at.term), ConfState: at.confState(),
	}}
}
