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

func (l *entries) key(kind byte, index uint64) []byte {
	k := binary.BigEndian.AppendUint64(make([]byte, 0, 17), uint64(l.group))
	return binary.BigEndian.AppendUint64(append(k, kind), index)
}

// load reads the record of the log and its parts.
func (l *entries) load() error {
	var bad error
	err := l.disk.Read(l.key(0, 0), l.key(1, 0), func(key, value []byte) bool {
		d := newReader(value)
		if index := indexOf(key); index != 0 {
			l.parts = append(l.parts, [2]uint64{index, d.Uvarint()})
		} else {
			for _, field := range l.record() {
				*field = d.Uvarint()
			}
		}
		bad = formatError(d)
		return bad == nil
	})
	if err != nil || bad != nil || l.self == 0 {
		return errors.Join(err, bad)
	}
	end := l.start
	if n := len(l.parts); n > 0 {
		end = l.parts[n-1][0]
	}
	return l.disk.Read(l.key(1, end+1), l.key(1, l.last+1), func(_, value []byte) bool {
		l.sinceSync += len(value)
		return true
	})
}

func indexOf(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }

func (l *entries) record() []*uint64 {
	return []*uint64{&l.self, &l.term, &l.vote, &l.commit, &l.start, &l.startTerm, &l.last}
}

// reconcile makes the log fit the state machine after a start. fresh is the ID of a new replica.
func (l *entries) reconcile(fresh uint64) error {
	if l.self == 0 || l.at.index < l.start {
		// The log or the state has been lost, or is older than the other. What this replica has promised is not known,
		// so it is a new one.
		l.self, l.term, l.vote = fresh, l.at.term, 0
		l.restart(l.at.index, l.at.term)
		return nil
	}
	if l.at.index <= l.last {
		if term, err := l.Term(l.at.index); err != nil || term == l.at.term {
			return err
		}
	}
	// A snapshot was restored, and power failed before the log followed. It may be of a term in which this replica has
	// not voted.
	if l.at.term > l.term {
		l.term, l.vote = l.at.term, 0
	}
	l.restart(l.at.index, l.at.term)
	return nil
}

// save adds the record to the writes.
func (l *entries) save() {
	value := []byte{format}
	for _, field := range l.record() {
		value = appendUints(value, *field)
	}
	l.writes = append(l.writes, pebblestore.Change{Key: l.key(0, 0), Value: value})
}

// restart drops all entries and continues behind an index that the state machine has.
func (l *entries) restart(index, term uint64) {
	l.start, l.startTerm, l.last, l.commit = index, term, index, index
	l.recent, l.recentBytes, l.parts, l.sinceSync = nil, 0, nil, 0
	l.writes = append(l.writes, pebblestore.Change{Key: l.key(0, 1), Below: l.key(2, 0)})
	l.save()
}

// append adds entries. They replace those with the same index and all behind them.
func (l *entries) append(list []*pb.Entry) {
	for len(l.recent) > 0 && l.recentBytes > cmp.Or(l.recentLimit, maxRecent) {
		l.recentBytes -= len(l.recent[0].GetData())
		l.recent[0] = nil
		l.recent = l.recent[1:]
	}
	keep := 0
	if len(l.recent) > 0 && list[0].GetIndex() > l.recent[0].GetIndex() {
		keep = int(list[0].GetIndex() - l.recent[0].GetIndex())
	}
	for _, e := range l.recent[keep:] {
		l.recentBytes -= len(e.GetData())
	}
	l.recent = append(l.recent[:keep], list...)
	for _, e := range list {
		l.recentBytes += len(e.GetData())
		l.sinceSync += len(e.GetData())
		l.writes = append(l.writes, pebblestore.Change{Key: l.key(1, e.GetIndex()),
			Value: appendUints(nil, e.GetTerm(), uint64(e.GetType())), Tail: e.GetData()})
		l.last = e.GetIndex()
	}
}

// endPart ends a part of the log at an entry up to which the state machine has synced.
func (l *entries) endPart(index, term uint64) {
	l.writes = append(l.writes, pebblestore.Change{Key: l.key(0, index), Value: appendUints([]byte{format}, term)})
	l.parts = append(l.parts, [2]uint64{index, term})
}

// cut deletes the oldest parts if there are too many. Replicas that are catching up need the entries behind needed.
func (l *entries) cut(needed uint64) {
	before := l.start
	for len(l.parts) > maxParts || len(l.parts) > logParts && l.parts[0][0] <= needed {
		l.start, l.startTerm, l.parts = l.parts[0][0], l.parts[0][1], l.parts[1:]
	}
	if l.start == before {
		return
	}
	l.writes = append(l.writes, pebblestore.Change{Key: l.key(0, 1), Below: l.key(0, l.start+1)},
		pebblestore.Change{Key: l.key(1, 0), Below: l.key(1, l.start+1)})
	l.save()
}

// InitialState implements raft.Storage. The state machine has applied only what was committed, but the
// commit index on disk may be older.
func (l *entries) InitialState() (*pb.HardState, *pb.ConfState, error) {
	commit := max(l.commit, l.at.index)
	return &pb.HardState{Term: new(l.term), Vote: new(l.vote), Commit: &commit}, l.at.confState(), nil
}

// Entries implements raft.Storage.
func (l *entries) Entries(from, below, maxSize uint64) (list []*pb.Entry, err error) {
	switch {
	case from <= l.start:
		return nil, raft.ErrCompacted
	case below > l.last+1:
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
	if len(l.recent) > 0 && from >= l.recent[0].GetIndex() {
		first := l.recent[0].GetIndex()
		for _, e := range l.recent[from-first : below-first] {
			if !add(e) {
				break
			}
		}
		return list, nil
	}
	var bad error
	err = l.disk.Read(l.key(1, from), l.key(1, below), func(key, value []byte) bool {
		e, err := decodeStored(key, value)
		if err != nil || e.GetIndex() != from+uint64(len(list)) {
			bad = errFormat
			return false
		}
		return add(e)
	})
	if err == nil {
		err = bad
	}
	if err == nil && len(list) == 0 {
		err = errFormat // it is missing
	}
	return list, err
}

func decodeStored(key, value []byte) (*pb.Entry, error) {
	d := &wire.Reader{Rest: value}
	term, kind := d.Uvarint(), pb.EntryType(d.Uvarint())
	return &pb.Entry{Term: &term, Index: new(indexOf(key)), Type: &kind, Data: slices.Clone(d.Rest)}, formatError(d)
}

// Term implements raft.Storage.
func (l *entries) Term(i uint64) (uint64, error) {
	if i == l.start {
		return l.startTerm, nil
	}
	list, err := l.Entries(i, i+1, 0)
	if err != nil {
		return 0, err
	}
	return list[0].GetTerm(), nil
}

// LastIndex implements raft.Storage.
func (l *entries) LastIndex() (uint64, error) { return l.last, nil }

// FirstIndex implements raft.Storage.
func (l *entries) FirstIndex() (uint64, error) { return l.start + 1, nil }

// Snapshot implements raft.Storage. It announces a snapshot. The index that counts is read from the snapshot that is
// sent.
func (l *entries) Snapshot() (*pb.Snapshot, error) {
	return snapshotOf(l.at), nil
}

func snapshotOf(at *position) *pb.Snapshot {
	return &pb.Snapshot{Metadata: &pb.SnapshotMetadata{
		Index: new(at.index), Term: new(at.term), ConfState: at.confState(),
	}}
}
