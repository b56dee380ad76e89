package engine

import (
	"io"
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

// decodedReads is the number of reads for which Discard looks for the end of TLS or of a WebSocket.
const decodedReads = 16

// floods is the number of calls of Discard that have got beyond decodedReads. Above maxFloods they give up.
var floods atomic.Int64

const maxFloods = 16

// Discard reads from nc into p until that fails. If the peer keeps sending, it shuts down the output of the connection that nc wraps, and
// reads there, unless many peers do so: no tenant is charged for this time.
func Discard(nc io.Reader, p []byte) {
	for range decodedReads {
		if _, err := nc.Read(p); err != nil {
			return
		}
	}
	defer floods.Add(-1)
	if floods.Add(1) > maxFloods {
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
	for err := error(nil); err == nil; {
		_, err = nc.Read(p)
	}
}
