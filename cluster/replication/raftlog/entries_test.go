package raftlog

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

func randomEntry(index, term uint64, size int) *pb.Entry {
	e := &pb.Entry{Index: &index, Term: &term, Type: pb.EntryNormal.Enum(), Data: make([]byte, size)}
	_, _ = rand.Read(e.Data)
	return e
}

// TestEntries_Chunks: an entry of any size replaces one of any other size, and a missing chunk is an error.
func TestEntries_Chunks(t *testing.T) {
	sizes := []int{1, maxChunk, maxChunk + 1, 2 * maxChunk, 5*maxChunk - 1}
	for _, before := range sizes {
		for _, size := range sizes {
			d := &memory{values: map[string][]byte{}}
			l := entries{group: 1, disk: d}
			want := []*pb.Entry{randomEntry(1, 2, size), randomEntry(2, 2, before)}
			l.append([]*pb.Entry{randomEntry(1, 1, before)})
			l.append(want)
			d.write(l.writes)
			l.recent = nil
			if got, err := l.Entries(1, 3, math.MaxUint64); err != nil || !slices.EqualFunc(got, want, func(x, y *pb.Entry) bool { return proto.Equal(x, y) }) {
				t.Errorf("%d bytes after %d: %d entries, %v", size, before, len(got), err)
			}
			lost := binary.BigEndian.AppendUint64(l.key(1, 1), maxChunk)
			d.write([]pebblestore.Change{{Key: lost, Below: append(slices.Clip(lost), 0)}})
			if _, err := l.Entries(1, 3, math.MaxUint64); errors.Is(err, errFormat) != (size > maxChunk) {
				t.Errorf("%d bytes after %d, without the second chunk: %v", size, before, err)
			}
		}
	}
}

// TestEntries_Term: the disk is read only for the parts in which the term changes.
func TestEntries_Term(t *testing.T) {
	d, terms := &memory{values: map[string][]byte{}}, []uint64{1, 1, 1, 1, 1, 2, 3, 3, 3, 3}
	l := entries{group: 1, disk: d, startTerm: 1, recentLimit: 1}
	for i, term := range terms[1:] {
		l.append([]*pb.Entry{randomEntry(uint64(i+1), term, 10)})
	}
	l.endPart(3, 1)
	l.endPart(6, 3)
	d.write(l.writes)
	for i, want := range terms[:9] {
		_, implied := l.impliedTerm(uint64(i))
		if got, err := l.Term(uint64(i)); err != nil || got != want || implied != (i < 3 || i >= 6) {
			t.Errorf("entry %d: term %d, implied %t, %v", i, got, implied, err)
		}
	}
}
