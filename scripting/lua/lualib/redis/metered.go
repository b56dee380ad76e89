package redis

import (
	"context"
	"math"
	"net"

	"github.com/gomodule/redigo/redis"

	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// meteredConn calls lualib.Meter for each command. The pool does not tell which connection a command gets.
type meteredConn struct {
	redis.ConnWithContext
	socket net.Conn
}

// DoContext implements redis.ConnWithContext.
func (c meteredConn) DoContext(ctx context.Context, command string, args ...any) (any, error) {
	lualib.Meter(ctx, c.socket)
	return c.ConnWithContext.DoContext(ctx, command, args...)
}

// costElement is the memory for a string or an element of an array, apart from its bytes.
const costElement = 32

// replyCost computes the memory that the driver allocates for replies in RESP2. It does so as soon as it has read the length of
// a string or an array, so the bytes that have arrived are no measure.
type replyCost struct {
	kind   byte  // of the current line, 0 before its first byte
	number int64 // its digits so far
	skip   int64 // remaining bytes of a string, with its CRLF
}

// of returns the cost of the next part of the input.
func (r *replyCost) of(input []byte) (cost int64) {
	for len(input) > 0 {
		if r.skip > 0 {
			n := min(r.skip, int64(len(input)))
			input, r.skip = input[n:], r.skip-n
			continue
		}
		b := input[0]
		input = input[1:]
		switch {
		case r.kind == 0:
			r.kind = b
		case b == '\n':
			switch r.kind {
			case '$':
				cost, r.skip = cost+costElement+r.number, r.number+2
			case '*':
				cost += costElement * (r.number + 1)
			}
			r.kind, r.number = 0, 0
		case b == '-':
			r.kind = '-' // a null has no content
		case b >= '0' && b <= '9':
			r.number = min(10*r.number+int64(b-'0'), math.MaxUint32)
		}
		cost++
	}
	return cost
}
