package engine

import (
	"io"
	"math"
	"net"
	"sync/atomic"
)

// Lingerer is a connection that counts toward a limit while it is open.
type Lingerer interface {
	// Linger reports that the connection has ended and waits for the peer to
	// receive the rest and close. It returns false if the engine must not wait. It
	// is called at most once, before Close, and does not block.
	Linger() bool
}

// Lingers calls Linger of the Lingerer that nc is or wraps. It returns true if there is none.
func Lingers(nc any) bool {
	for {
		switch c := nc.(type) {
		case Lingerer:
			return c.Linger()
		case interface{ NetConn() net.Conn }:
			nc = c.NetConn()
		default:
			return true
		}
	}
}

// Limits of Discard.
const (
	decodedReads = 16 // for so many reads it looks for the end of TLS or of a WebSocket
	rawReads     = 64 // a peer that needs more after those is flooding
	maxFloods    = 16 // it gives up on further ones
)

// floods is the number of calls of Discard whose peers are flooding.
var floods atomic.Int64

// Discard reads from nc into p until that fails. No tenant is charged for this time. So if the peer keeps sending, Discard shuts down
// the output of the connection that nc wraps, and reads there without decoding.
func Discard(nc io.Reader, p []byte) {
	read := func(times int) bool {
		for range times {
			if _, err := nc.Read(p); err != nil {
				return false
			}
		}
		return true
	}
	if !read(decodedReads) {
		return
	}
	for {
		layer, wraps := nc.(interface{ NetConn() net.Conn })
		if _, lowest := nc.(Lingerer); lowest || !wraps {
			break
		}
		nc = layer.NetConn()
	}
	if half, ok := nc.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	if !read(rawReads) {
		return
	}
	defer floods.Add(-1)
	if floods.Add(1) <= maxFloods {
		read(math.MaxInt)
	}
}
