package wasm

import (
	"context"
	"strconv"

	"github.com/tetratelabs/wazero/api"

	"github.com/lunemq/lunemq/scripting/wasm/meter"
)

// snapshot is the state of an instance between two calls. Instances return to one after a failed call: that
// takes much less time than a new instance, so that a client that causes errors does not slow the broker
// down. Module.initial is immutable.
type snapshot struct {
	memory    []byte
	variables []uint64 // in the order of Instance.variables
	address   uint32   // of the buffer for arguments
	size      int      // of that buffer
}

// maxGrowth is the size by which a memory may exceed that of the snapshot. Memories cannot shrink.
const maxGrowth = 4 << 20

// variablesOf returns the global variables of an instance that can be changed.
func variablesOf(m api.Module) (list []api.MutableGlobal) {
	for {
		g, ok := m.ExportedGlobal(meter.Variable + strconv.Itoa(len(list))).(api.MutableGlobal)
		if !ok {
			return list
		}
		list = append(list, g)
	}
}

// save stores the current state of the instance in s, whose buffers it reuses, and returns s.
func (in *Instance) save(s *snapshot) *snapshot {
	if len(s.memory) != len(in.memory.bytes) {
		s.memory = make([]byte, len(in.memory.bytes))
	}
	copy(s.memory, in.memory.bytes)
	s.variables, s.address, s.size = s.variables[:0], in.args.address, in.args.size
	for _, g := range in.variables {
		s.variables = append(s.variables, g.Get())
	}
	return s
}

// restore returns the instance to a snapshot. It returns false if that is impossible.
func (in *Instance) restore(s *snapshot) bool {
	if more := len(in.memory.bytes) - len(s.memory); in.raw.IsClosed() || more < 0 || more > maxGrowth {
		return false
	}
	clear(in.memory.bytes[copy(in.memory.bytes, s.memory):])
	for i, g := range in.variables {
		g.Set(s.variables[i])
	}
	in.args.address, in.args.size = s.address, s.size
	return true
}

// rebuild is restore into a new memory of the snapshot's size.
func (in *Instance) rebuild(s *snapshot) bool {
	in.cleanup.Stop() // it refers to the old memory
	_ = in.raw.Close(context.Background())
	in.budget.counter, in.args.buffer = nil, nil
	in.memory.bytes, in.memory.shared = make([]byte, 0, len(s.memory)), nil
	if in.instantiate() != nil {
		return false
	}
	_, grown := in.raw.Memory().Grow(uint32((len(s.memory) - len(in.memory.bytes)) / pageSize))
	return grown && in.restore(s)
}
