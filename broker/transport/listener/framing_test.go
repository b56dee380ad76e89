package listener

import (
	"bytes"
	"net"
	"reflect"
	"testing"

	"github.com/lunemq/lunemq/broker/limits/timeslice"
)

func TestFraming_WaitsForItsTurn(t *testing.T) {
	f := framing{turns: new(timeslice.Group)}
	waited := func() bool { return !reflect.ValueOf(f.turns).Elem().IsZero() } // the first Wait initializes a group
	f.add(framingPerTurn - 1)
	if waited() {
		t.Error("it waits too early")
	}
	f.add(1)
	if !waited() || f.work != 0 {
		t.Errorf("it has not waited, or keeps %d of its work", f.work)
	}
}

func TestTLS_ReadStopsAtTheEndOfARecord(t *testing.T) {
	near, far := net.Pipe()
	defer near.Close()
	record := append([]byte{23, 3, 3, 64, 0}, make([]byte, maxRecord)...)
	go func() { _, _ = far.Write(bytes.Repeat(record, 2)) }()
	c, p := &handshakeConn{Conn: near}, make([]byte, 4*maxRecord)
	for _, want := range []int{readAhead, len(record) - readAhead} {
		if n, err := c.Read(p); n != want || err != nil {
			t.Fatalf("got %d bytes, %v; want %d", n, err, want)
		}
	}
}
