package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Layout of a message: one byte for its type, then
//
//	Records  log, flags (1 reset, 2 merge, 4 more), prev, last - prev, count, records
//	Digest   flags (1 full, 2 reply), hash (8 bytes), clock (8 bytes);
//	         full: count, (log, have, forgot, unstored, sum (8 bytes)) ..., overruled, accepted, floor
//	Want     log, flags (1 merge), after
//	log      node (8 bytes), 1 byte: 1 = durable
//	record   seq - the one before, kind, op and form (1 byte), bytes shared with the key before, rest of the key;
//	         shared kinds: epoch, clock - the one before (zigzag), node unless it is the log's; puts: value
//
// Numbers without a width are varints, keys and values carry their length.
const (
	typeRecords = 'r'
	typeDigest  = 'd'
	typeWant    = 'w'
)

const otherNode = 0x10 // of the form: the stamp's node is not the log's

var errWire = errors.New("gossip: malformed message")

// Append appends the encoding of a message.
func Append(dst []byte, m Message) []byte { return m.append(dst) }

func flags(b ...bool) (out byte) {
	for i, x := range b {
		if x {
			out |= 1 << i
		}
	}
	return out
}

func (l Log) append(dst []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(l.Node)), flags(l.Durable))
}

func (m *Want) append(dst []byte) []byte {
	dst = append(m.Log.append(append(dst, typeWant)), flags(m.Merge))
	return binary.AppendUvarint(dst, uint64(m.After))
}

func (m *Digest) append(dst []byte) []byte {
	dst = append(dst, typeDigest, flags(m.Full, m.Reply))
	dst = binary.BigEndian.AppendUint64(dst, m.Hash)
	dst = binary.BigEndian.AppendUint64(dst, uint64(m.Clock))
	if !m.Full {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(len(m.Marks)))
	for _, x := range m.Marks {
		dst = wire.AppendUvarints(x.Log.append(dst), uint64(x.Have), uint64(x.Forgot), uint64(x.Unstored))
		dst = binary.BigEndian.AppendUint64(dst, x.Sum)
	}
	return wire.AppendUvarints(dst, uint64(m.Overruled), uint64(m.Accepted), m.Floor)
}

func (m *Records) append(dst []byte) []byte {
	dst = append(m.Log.append(append(dst, typeRecords)), flags(m.Reset, m.Merge, m.More))
	dst = wire.AppendUvarints(dst, uint64(m.Prev), uint64(m.Last-m.Prev), uint64(len(m.Records)))
	seq, clock, key := m.Prev, Clock(0), ""
	for i := range m.Records {
		r := &m.Records[i]
		form := byte(r.Op)
		if r.Kind&Shared != 0 && r.Op != Withdraw && r.Stamp.Node != m.Log.Node {
			form |= otherNode
		}
		same := 0
		for same < min(len(key), len(r.Key)) && key[same] == r.Key[same] {
			same++
		}
		dst = append(binary.AppendUvarint(dst, uint64(r.Seq-seq)), byte(r.Kind), form)
		dst = wire.AppendUvarints(dst, uint64(same), uint64(len(r.Key)-same))
		dst = append(dst, r.Key[same:]...)
		seq, key = r.Seq, r.Key
		if r.Kind&Shared != 0 && r.Op != Withdraw {
			dst = binary.AppendUvarint(dst, r.Stamp.Epoch)
			dst = binary.AppendVarint(dst, int64(r.Stamp.Clock-clock))
			clock = r.Stamp.Clock
			if form&otherNode != 0 {
				dst = binary.AppendUvarint(dst, uint64(r.Stamp.Node))
			}
		}
		if r.Op == Put {
			dst = append(binary.AppendUvarint(dst, uint64(len(r.Value))), r.Value...)
		}
	}
	return dst
}

// Append appends the stamp for other formats than that of gossip: epoch | clock | node.
func (s Stamp) Append(b []byte) []byte {
	return wire.AppendUvarints(b, s.Epoch, uint64(s.Clock), uint64(s.Node))
}

// ReadStamp reads what Stamp.Append has written.
func ReadStamp(r *wire.Reader) Stamp {
	return Stamp{Epoch: r.Uvarint(), Clock: Clock(r.Uvarint()), Node: Node(r.Uvarint())}
}

// reader decodes a message. After an error it yields zeros.
type reader struct{ wire.Reader }

func (r *reader) flag(limit byte) byte {
	b := r.Byte()
	if b >= limit {
		r.Fail()
	}
	return b
}

func (r *reader) log() Log {
	l := Log{Node: Node(r.Uint64()), Durable: r.flag(2) == 1}
	if l.Node == 0 {
		r.Fail()
	}
	return l
}

// Decode reads one message that fills p. Keys and values are copies.
func Decode(p []byte) (Message, error) {
	r := &reader{wire.Reader{Rest: p}}
	var m Message
	switch t := r.Byte(); t {
	case typeWant:
		m = &Want{Log: r.log(), Merge: r.flag(2) == 1, After: Seq(r.Uvarint())}
	case typeDigest:
		m = r.digest()
	case typeRecords:
		m = r.records()
	default:
		return nil, fmt.Errorf("%w: type %d", errWire, t)
	}
	if !r.Complete() {
		return nil, fmt.Errorf("%w: %T of %d bytes", errWire, m, len(p))
	}
	return m, nil
}

func (r *reader) digest() *Digest {
	f := r.flag(4)
	d := &Digest{Full: f&1 != 0, Reply: f&2 != 0, Hash: r.Uint64(), Clock: Clock(r.Uint64())}
	if !d.Full {
		return d
	}
	d.Marks = wire.List(&r.Reader, func() LogMark {
		x := LogMark{Log: r.log(), Have: Seq(r.Uvarint()), Forgot: Seq(r.Uvarint()), Unstored: Seq(r.Uvarint()), Sum: r.Uint64()}
		if x.Unstored > x.Have {
			r.Fail()
		}
		return x
	})
	d.Overruled, d.Accepted, d.Floor = Clock(r.Uvarint()), Clock(r.Uvarint()), r.Uvarint()
	return d
}

func (r *reader) records() *Records {
	m := &Records{Log: r.log()}
	f := r.flag(8)
	m.Reset, m.Merge, m.More = f&1 != 0, f&2 != 0, f&4 != 0
	m.Prev = Seq(r.Uvarint())
	m.Last = m.Prev + Seq(r.Uvarint())
	seq, clock, key := m.Prev, Clock(0), ""
	for n := r.Uvarint(); n > 0 && !r.Bad; n-- {
		x := Record{Seq: seq + Seq(r.Uvarint()), Kind: Kind(r.Byte())}
		form := r.flag(otherNode + byte(Withdraw) + 1)
		x.Op = Op(form &^ otherNode)
		if x.Op > Withdraw || x.Kind == 0 || x.Seq <= seq || x.Seq > m.Last {
			r.Fail()
		}
		same := r.Uvarint()
		rest := r.Bytes()
		if same > uint64(len(key)) {
			r.Fail()
			break
		}
		x.Key = key[:same] + string(rest)
		seq, key = x.Seq, x.Key
		if x.Kind&Shared != 0 && x.Op != Withdraw {
			x.Stamp = Stamp{Epoch: r.Uvarint(), Clock: clock + Clock(r.Varint()), Node: m.Log.Node}
			clock = x.Stamp.Clock
			if form&otherNode != 0 {
				x.Stamp.Node = Node(r.Uvarint())
			}
		}
		if x.Op == Put {
			x.Value = append([]byte(nil), r.Bytes()...)
		}
		m.Records = append(m.Records, x)
	}
	if m.Last < m.Prev {
		r.Fail()
	}
	return m
}
