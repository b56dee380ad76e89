package gossip

import (
	"bytes"
	"cmp"

	"github.com/cespare/xxhash/v2"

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

// Kind is the type of a record. The upper bit is set for kinds with keys that several nodes may write. 0x7f is reserved.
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

// Stamp orders records of one shared key: the epoch first, then the clock, then
// the node. Kinds of one writer have the zero stamp.
type Stamp struct {
	Epoch uint64 `cbor:"1,keyasint,omitempty"`
	Clock Clock  `cbor:"2,keyasint,omitempty"`
	Node  Node   `cbor:"3,keyasint,omitempty"`
}

// Compare returns -1, 0 or 1.
func (s Stamp) Compare(o Stamp) int {
	return cmp.Or(cmp.Compare(s.Epoch, o.Epoch), cmp.Compare(s.Clock, o.Clock), cmp.Compare(s.Node, o.Node))
}

// Next returns the least stamp above s. A record with it replaces the one with s, and loses to every
// later one. Its Node names no writer.
func (s Stamp) Next() Stamp {
	s.Node++
	return s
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
	h := xxhash.Sum64String(r.Key)
	for _, n := range [...]uint64{uint64(r.Kind), xxhash.Sum64(r.Value), r.Stamp.Epoch, uint64(r.Stamp.Clock), uint64(r.Stamp.Node)} {
		h = mix(h ^ n)
	}
	return h
}

// mix spreads a number over 64 bits.
func mix(h uint64) uint64 {
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	return h ^ h>>32
}
