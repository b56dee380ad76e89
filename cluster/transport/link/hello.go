package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// Versions of the protocol that this build speaks. A link uses the greatest one that both sides speak, see State.Version.
// A release that changes the protocol raises Newest, and keeps the version of the release before it for rolling upgrades.
const (
	Oldest = 12
	Newest = 12
)

// Hello is the first message of each side, and describes its node.
type Hello struct {
	Oldest, Newest uint16 // versions of the protocol it speaks
	Cluster        string // the cluster's name
	Node           membership.Node
	Name           string // nodename
	Build          string // version of the build, for operators
	Incarnation    uint32
	Revision       int64 // of the membership it knows
	Clock          time.Time
	// Machine is the nodename of the machine on which the node runs; "" = its own.
	Machine string
	// Replicas is cluster.replicas of the machine, on links between machines; 0 = unknown.
	Replicas uint8
	// To is what the dialler wants to reach; zero = the node that has the address.
	To Target

	nonce [nonceSize]byte
}

const (
	magic     = "LuneMQ\x00L"
	nonceSize = 32
	longName  = 1024    // bytes a name may have
	longHello = 8 << 10 // bytes a hello may have
)

// Fields of a hello: number, length, value. Unknown numbers are skipped, so that later versions can
// add fields.
const (
	fieldVersions = iota + 1
	fieldCluster
	fieldNode
	fieldName
	fieldBuild
	fieldIncarnation
	fieldRevision
	fieldClock
	fieldTo // may be missing
	fieldNonce
	fieldMachine  // may be missing
	fieldReplicas // may be missing
)

// append appends the hello without magic and length.
func (h *Hello) append(dst []byte) []byte {
	field := func(n byte, value []byte) {
		dst = binary.AppendUvarint(append(dst, n), uint64(len(value)))
		dst = append(dst, value...)
	}
	number := func(n byte, v uint64) { field(n, binary.BigEndian.AppendUint64(nil, v)) }
	field(fieldVersions, binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, h.Oldest), h.Newest))
	field(fieldCluster, []byte(h.Cluster))
	number(fieldNode, uint64(h.Node))
	field(fieldName, []byte(h.Name))
	field(fieldBuild, []byte(h.Build))
	number(fieldIncarnation, uint64(h.Incarnation))
	number(fieldRevision, uint64(h.Revision))
	number(fieldClock, uint64(h.Clock.UnixNano()))
	field(fieldNonce, h.nonce[:])
	if h.Machine != "" {
		field(fieldMachine, []byte(h.Machine))
	}
	if h.Replicas != 0 {
		field(fieldReplicas, []byte{h.Replicas})
	}
	if h.To != (Target{}) {
		field(fieldTo, append(binary.BigEndian.AppendUint64(nil, uint64(h.To.Node)), flag(h.To.Machine)))
	}
	return dst
}

var errHello = errors.New("link: malformed hello")

// parseHello is the inverse of append.
func parseHello(p []byte) (h Hello, err error) {
	seen := 0
	for len(p) > 0 {
		n := p[0]
		size, used := binary.Uvarint(p[1:])
		if used <= 0 || size > uint64(len(p)-1-used) {
			return h, fmt.Errorf("%w: the length of field %d", errHello, n)
		}
		value := p[1+used : 1+used+int(size)]
		p = p[1+used+int(size):]
		if !h.set(n, value) {
			return h, fmt.Errorf("%w: field %d of %d bytes", errHello, n, len(value))
		}
		if n <= fieldNonce && n != fieldTo {
			seen |= 1 << n
		}
	}
	if want := 1<<(fieldNonce+1) - 2 - 1<<fieldTo; seen != want || h.Node == 0 || h.Oldest == 0 || h.Oldest > h.Newest {
		return h, fmt.Errorf("%w: a required field is missing", errHello)
	}
	return h, nil
}

// set takes one field; false = it is malformed.
func (h *Hello) set(n byte, v []byte) bool {
	number := func() (uint64, bool) {
		if len(v) != 8 {
			return 0, false
		}
		return binary.BigEndian.Uint64(v), true
	}
	text := func(s *string) bool {
		*s = string(v)
		return len(v) <= longName
	}
	switch n {
	case fieldVersions:
		if len(v) != 4 {
			return false
		}
		h.Oldest, h.Newest = binary.BigEndian.Uint16(v), binary.BigEndian.Uint16(v[2:])
	case fieldCluster:
		return text(&h.Cluster)
	case fieldName:
		return text(&h.Name)
	case fieldBuild:
		return text(&h.Build)
	case fieldMachine:
		return text(&h.Machine)
	case fieldReplicas:
		if len(v) != 1 {
			return false
		}
		h.Replicas = v[0]
	case fieldTo:
		if len(v) != 9 {
			return false
		}
		h.To = Target{membership.Node(binary.BigEndian.Uint64(v)), v[8] != 0}
	case fieldNode:
		x, ok := number()
		h.Node = membership.Node(x)
		return ok
	case fieldIncarnation:
		x, ok := number()
		h.Incarnation = uint32(x)
		return ok && x <= 1<<32-1
	case fieldRevision:
		x, ok := number()
		h.Revision = int64(x)
		return ok
	case fieldClock:
		x, ok := number()
		h.Clock = time.Unix(0, int64(x))
		return ok
	case fieldNonce:
		return copy(h.nonce[:], v) == nonceSize && len(v) == nonceSize
	}
	return true
}

func flag(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// version returns the greatest version that both speak.
func version(a, b *Hello) (uint16, bool) {
	v := min(a.Newest, b.Newest)
	return v, v >= max(a.Oldest, b.Oldest)
}

// Refusal is the reason for which a side refuses or ends a link. It is sent to the peer.
type Refusal byte

// The refusals. Values are part of the protocol.
const (
	WrongCluster   Refusal = iota + 1 // another cluster's name
	WrongVersion                      // no version that both speak
	WrongSecret                       // the proof is not that of the common secret
	WrongName                         // the certificate is not that of the node
	UnknownNode                       // not among the members
	OldIncarnation                    // a later incarnation of the node is known
	Myself                            // both sides are the same node
	Replaced                          // a newer connection took its place
	Stopping                          // the node stops
	Elsewhere                         // the node does not run here
	refusals
)

// Error implements error.
func (r Refusal) Error() string {
	if r == 0 || r >= refusals {
		return fmt.Sprintf("link: refused for reason %d", byte(r))
	}
	return "link: " + [...]string{"", "the peer belongs to another cluster: cluster.name differs",
		"no common protocol version: restart all nodes with the new version of LuneMQ",
		"the secrets differ: cluster.secret must be the same on all nodes",
		"the certificate is not issued for the node's name",
		"the node is not a member of the cluster",
		"a newer incarnation of the same node is known: is a second process using its data?",
		"both sides are the same node: two nodes have one address, or one data directory was copied",
		"replaced by a newer connection", "the node is stopping", "the node is not currently running at this address"}[r]
}
