package gossip

import (
	"bytes"
	"cmp"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Node and Seq identify the writer of a log and number its records.
type (
	Node = membership.Node
	Seq  = membership.Seq
)

// Log names one of a node's two logs.
type Log struct {
	Node    Node
	Durable bool // outlives the node's restart
}

func (l Log) compare(o Log) int {
	if c := cmp.Compare(l.Node, o.Node); c != 0 || l.Durable == o.Durable {
		return c
	}
	if o.Durable {
		return -1
	}
	return 1
}

// Kind is the type of a record. The upper bit is set for kinds with keys that several nodes may write.
type Kind uint8

// Shared is the bit of kinds whose keys have one value in the whole cluster.
// Without it each node has its own value of a key.
const Shared Kind = 0x80

// Op is what a record does to its key.
type Op uint8

// What a record does.
const (
	Put      Op = iota // gives the key a value
	Delete             // removes the value, everywhere
	Withdraw           // cancels this log's earlier record of the key
)

// Clock is a hybrid logical clock: milliseconds since 1970 in the upper 48 bits,
// a counter in the lower 16 (Kulkarni et al. 2014).
type Clock uint64

// ClockAt returns the first stamp of a moment.
func ClockAt(t time.Time) Clock { return Clock(t.UnixMilli()) << 16 }

// Time returns the moment of the clock, to the millisecond.
func (c Clock) Time() time.Time { return time.UnixMilli(int64(c >> 16)) }

// Stamp orders records of one shared key: the epoch first, then the clock, then
// the node. Kinds of one writer have the zero stamp.
type Stamp struct {
	Epoch uint64
	Clock Clock
	Node  Node
}

// Compare returns -1, 0 or 1.
func (s Stamp) Compare(o Stamp) int {
	return cmp.Or(cmp.Compare(s.Epoch, o.Epoch), cmp.Compare(s.Clock, o.Clock), cmp.Compare(s.Node, o.Node))
}

// Record is one entry of a log. Immutable, its value included.
type Record struct {
	Seq   Seq
	Kind  Kind
	Op    Op
	Key   string
	Stamp Stamp  // zero unless the kind is shared
	Value []byte // nil unless Op is Put
}

func (r *Record) same(o *Record) bool {
	return r.Seq == o.Seq && r.Op == o.Op && r.Stamp == o.Stamp && bytes.Equal(r.Value, o.Value)
}

// sum returns the record's share of the sum of its log: zero unless it is a Put.
func (r *Record) sum() uint64 {
	if r.Op != Put {
		return 0
	}
	// FNV-1a, 64 bits, and a last mixing, so that sums of many spread.
	h := uint64(14695981039346656037)
	step := func(b byte) { h = (h ^ uint64(b)) * 1099511628211 }
	number := func(v uint64) {
		for range 8 {
			step(byte(v))
			v >>= 8
		}
	}
	step(byte(r.Kind))
	number(uint64(len(r.Key)))
	for i := range len(r.Key) {
		step(r.Key[i])
	}
	number(r.Stamp.Epoch)
	number(uint64(r.Stamp.Clock))
	number(uint64(r.Stamp.Node))
	for _, b := range r.Value {
		step(b)
	}
	return mix(h)
}

// mix spreads a number over 64 bits.
func mix(h uint64) uint64 {
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	return h ^ h>>32
}
