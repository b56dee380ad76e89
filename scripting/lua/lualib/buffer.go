package lualib

import (
	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// buffer is a growing output. It charges memory before it allocates, and raises an error at the
// limit. Owned by the call.
type buffer struct {
	L     *lua.LState
	state *sandbox.State
	b     []byte
}

// initialCapacity is the initial capacity of a buffer in bytes.
const initialCapacity = 64

// grow ensures capacity for n more bytes.
func (buf *buffer) grow(n int) {
	if cap(buf.b)-len(buf.b) < n {
		buf.reallocate(n)
	}
}

func (buf *buffer) reallocate(n int) {
	size := max(initialCapacity, 2*cap(buf.b), len(buf.b)+n)
	buf.state.Charge(buf.L, size)
	grown := make([]byte, len(buf.b), size)
	copy(grown, buf.b)
	buf.b = grown
}

// text appends v.
func (buf *buffer) text(v string) {
	buf.grow(len(v))
	buf.b = append(buf.b, v...)
}

// byte appends c.
func (buf *buffer) byte(c byte) {
	if len(buf.b) == cap(buf.b) {
		buf.reallocate(1)
	}
	buf.b = append(buf.b, c)
}

// value returns the content as a Lua string.
func (buf *buffer) value() lua.LValue { return Text(buf.L, buf.state, buf.b) }
