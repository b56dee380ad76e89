package wasm

import (
	"github.com/tetratelabs/wazero/experimental"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// pageSize is the unit in which memory grows.
const pageSize = 64 << 10

// memory is the memory of an instance. It implements experimental.LinearMemory and its allocator.
// Owned by the caller of the instance.
type memory struct {
	bytes   []byte
	limit   int64           // maximum size in bytes
	shared  *sandbox.Memory // of the current call, nil = unlimited
	granted int64           // bytes of shared that the current call has taken
	budget  *budget
}

// Allocate implements experimental.MemoryAllocator.
func (m *memory) Allocate(_, _ uint64) experimental.LinearMemory { return m }

// Reallocate implements experimental.LinearMemory.
func (m *memory) Reallocate(size uint64) []byte {
	if m.budget.paused() {
		return nil
	}
	if size > uint64(m.limit) {
		m.budget.breach = sandbox.MemoryBreach
		return nil
	}
	if more := int64(size) - int64(len(m.bytes)); m.shared != nil && m.bytes != nil {
		if !m.shared.Take(more) {
			m.budget.breach = sandbox.SharedBreach
			return nil
		}
		m.granted += more
	}
	if size <= uint64(cap(m.bytes)) {
		m.bytes = m.bytes[:size]
		return m.bytes
	}
	if !m.budget.copied(len(m.bytes)) {
		return nil
	}
	room := size
	if m.bytes != nil { // many programs ask for one page after another
		room = min(size+size/4, uint64(m.limit))
	}
	grown := make([]byte, size, room)
	copy(grown, m.bytes)
	m.bytes = grown
	return grown
}

// Free implements experimental.LinearMemory.
func (m *memory) Free() { m.bytes = nil }

// maxMemory is the maximum size of a memory. Beyond it the host would not be asked for more.
const maxMemory = (1<<16 - 1) * pageSize

func (m *memory) begin(l *sandbox.Limits) {
	m.limit, m.shared = l.Memory, l.Shared
	if m.limit == 0 || m.limit > maxMemory {
		m.limit = maxMemory
	}
}

// end returns the shared memory.
func (m *memory) end() {
	if m.granted > 0 {
		m.shared.Release(m.granted)
		m.granted = 0
	}
}
