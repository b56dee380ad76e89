package engine

import (
	"net"
	"testing"
)

// layer counts the reads that would decode input.
type layer struct {
	net.Conn
	reads int
}

func (l *layer) NetConn() net.Conn { return l.Conn }

func (l *layer) Read(p []byte) (int, error) {
	l.reads++
	return l.Conn.Read(p)
}

func TestDiscard_SkipsLayers(t *testing.T) {
	near, far := net.Pipe()
	written := make(chan error, 1)
	go func() {
		defer far.Close()
		_, err := far.Write(make([]byte, 1000))
		written <- err
	}()
	inner := &layer{Conn: near}
	Discard(&layer{Conn: inner}, make([]byte, 1))
	_ = near.Close()
	if err := <-written; err != nil || inner.reads != decodedReads {
		t.Errorf("%d reads were decoded, and the peer has the error %v", inner.reads, err)
	}
}
