package shared

import (
	"crypto/rand"
	"encoding/binary"
)

// version identifies a change, and the records after it. The zero value is that of a replica that never had any.
type version struct {
	Origin   uint64 `json:"origin"` // the ID of the first change of the chain
	Epoch    uint64 `json:"epoch"`
	Revision uint64 `json:"revision"` // the length of the chain
	ID       uint64 `json:"id"`       // random
}

func (v version) empty() bool { return v.Revision == 0 }

func (v version) after(other version) bool {
	return v.Epoch > other.Epoch || v.Epoch == other.Epoch && v.Revision > other.Revision
}

// next returns the version of a new change that follows v.
func (v version) next(epoch uint64) version {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	id := binary.BigEndian.Uint64(b[:])
	if v.empty() {
		v.Origin = id
	}
	return version{v.Origin, epoch, v.Revision + 1, id}
}

// standaloneVersion returns the version of a change without a cluster. It is related to no other one.
func standaloneVersion() version { return version{}.next(0) }

// head is the content of the register. The zero value stands for one that could not be read.
type head struct {
	Version version `json:"version"`
	Epoch   uint64  `json:"epoch"` // of the next change; at least 1
	// Fence grows to abort the staged changes, whose writers expect an earlier head.
	Fence uint64 `json:"fence"`
}

func (h head) known() bool { return h.Epoch > 0 }

// provisional reports whether a node that joins may still provide the records.
func (h head) provisional() bool { return !h.known() || h.Epoch > h.Version.Epoch }

// position is what a replica tells others about itself.
type position struct {
	Version version
	Joined  bool // Version was committed in this cluster
}

// includes reports whether the replica has a committed change.
func (p position) includes(v version) bool { return p.Joined && (p.Version == v || p.Version.after(v)) }

// outranks reports whether the replica keeps its records rather than take those of the committed version v.
func (p position) outranks(v version, h head) bool {
	switch {
	case p.Version == v:
		return false
	case !p.Joined:
		return v.empty() || h.provisional() && p.Version.Origin == v.Origin && p.Version.after(v)
	}
	// Two changes have the same rank if etcd has lost the commit of one.
	return p.Version.after(v) || !v.after(p.Version) && v != h.Version
}

// lacks reports whether the replica should take the records of another one.
func (p position) lacks(other position, h head) bool {
	return other.Joined && p.Version != other.Version && !p.outranks(other.Version, h)
}
