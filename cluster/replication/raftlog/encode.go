package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// format is the version of marks, entries and records. Members of two versions may run side by side,
// so a new format is written only when all members can read it.
const format = 1

var errFormat = errors.New("raftlog: unreadable data, or data of a newer version of LuneMQ")

// newReader returns a Reader behind the version with which data begin.
func newReader(b []byte) *wire.Reader {
	r := &wire.Reader{Rest: b}
	if r.Byte() != format {
		r.Fail()
	}
	return r
}

// formatError returns errFormat if a field was missing.
func formatError(r *wire.Reader) error {
	if r.Bad {
		return errFormat
	}
	return nil
}

func appendUints(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// position identifies the entries that a state contains, and has what they have decided about the group.
// The state machine stores it as a mark.
type position struct {
	index, term uint64 // of the last entry
	run         uint64 // index of the entry that began the present incarnation; 0 = there was none
	incarnation uint32 // of that incarnation
	changed     uint64 // index of the entry that last changed the replicas
	replicas    []member
}

// member is a replica that belongs to the group.
type member struct {
	Replica
	voter bool
}

func (p *position) encode() []byte {
	b := appendUints([]byte{format}, p.index, p.term, p.run, uint64(p.incarnation), p.changed, uint64(len(p.replicas)))
	for _, c := range p.replicas {
		voter := uint64(0)
		if c.voter {
			voter = 1
		}
		b = appendUints(b, c.ID, uint64(c.Node), voter)
	}
	return b
}

// decodePosition reads a mark. An empty one is that of an empty state.
func decodePosition(mark []byte) (p position, err error) {
	if len(mark) == 0 {
		return p, nil
	}
	d := newReader(mark)
	p.index, p.term, p.run, p.incarnation = d.Uvarint(), d.Uvarint(), d.Uvarint(), uint32(d.Uvarint())
	p.changed = d.Uvarint()
	for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
		p.replicas = append(p.replicas, member{Replica{ID: d.Uvarint(), Node: membership.Node(d.Uvarint())}, d.Uvarint() == 1})
	}
	return p, formatError(d)
}

// find returns the index of a replica in the list, or -1.
func (p *position) find(id uint64) int {
	return slices.IndexFunc(p.replicas, func(c member) bool { return c.ID == id })
}

// change applies a change of the group's replicas.
func (p *position) change(cc *pb.ConfChange) {
	i := p.find(cc.GetNodeId())
	p.replicas = slices.Clone(p.replicas)
	switch {
	case cc.GetType() == pb.ConfChangeRemoveNode && i >= 0:
		p.replicas = slices.Delete(p.replicas, i, i+1)
	case cc.GetType() != pb.ConfChangeRemoveNode && i < 0:
		node := membership.Node(binary.BigEndian.Uint64(cc.GetContext()))
		p.replicas = append(p.replicas, member{Replica{cc.GetNodeId(), node}, cc.GetType() == pb.ConfChangeAddNode})
	case cc.GetType() == pb.ConfChangeAddNode:
		p.replicas[i].voter = true
	}
}

// confState returns the replicas in raft's form.
func (p *position) confState() *pb.ConfState {
	s := &pb.ConfState{}
	for _, c := range p.replicas {
		if c.voter {
			s.Voters = append(s.Voters, c.ID)
		} else {
			s.Learners = append(s.Learners, c.ID)
		}
	}
	return s
}

// Kinds of entries. Raft's own entries are empty, or change the group's replicas.
const (
	kindBegin = 1 // begins an incarnation: the incarnation that the new one must exceed
	kindBatch = 2 // of an incarnation: the index of its begin, then the length and bytes of each body
)

// encodeEntry returns the entry for the first proposals, and their number: one that begins an incarnation, or as many
// of one incarnation as fit.
func encodeEntry(list []proposal) (entry []byte, n int) {
	first := list[0]
	if first.begins != nil {
		return appendUints([]byte{format}, kindBegin, uint64(first.begins.number)), 1
	}
	size := 0
	for n < len(list) && list[n].begins == nil && list[n].run == first.run {
		size += len(list[n].body) + binary.MaxVarintLen32
		if n > 0 && size > maxEntry {
			break
		}
		n++
	}
	entry = appendUints(make([]byte, 0, size+16), format, kindBatch, first.run)
	for _, p := range list[:n] {
		entry = append(appendUints(entry, uint64(len(p.body))), p.body...)
	}
	return entry, n
}

// A frame begins with the CRC-32C of its rest. It has the form of a message for group 0: its
// length, and the field Context with four bytes.
const (
	checksumPrefix = "\x00\x06\x62\x04"
	checksumEnd    = len(checksumPrefix) + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// newFrame returns a frame without messages, with room for its checksum.
func newFrame() []byte { return append(make([]byte, 0, 128), checksumPrefix+"\x00\x00\x00\x00"...) }

// seal sets the checksum of a complete frame.
func seal(frame []byte) {
	binary.BigEndian.PutUint32(frame[len(checksumPrefix):], crc32.Checksum(frame[checksumEnd:], castagnoli))
}

// intact reports whether a frame has the right checksum.
func intact(frame []byte) bool {
	return len(frame) >= checksumEnd && string(frame[:len(checksumPrefix)]) == checksumPrefix &&
		binary.BigEndian.Uint32(frame[len(checksumPrefix):]) == crc32.Checksum(frame[checksumEnd:], castagnoli)
}

// appendMessage adds a message of a group to a frame for another node. A frame is a list of them, each
// with the group and its length before it.
func appendMessage(frame []byte, group membership.Node, m *pb.Message) []byte {
	frame, err := proto.MarshalOptions{}.MarshalAppend(appendUints(frame, uint64(group), uint64(proto.Size(m))), m)
	if err != nil {
		panic(err) // raft's own messages are valid
	}
	return frame
}

func wrap(group membership.Node, err error) error {
	return fmt.Errorf("raftlog: group %v: %w", group, err)
}
