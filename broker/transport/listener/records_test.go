package listener

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/cryptobyte"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

// helloRecords returns a ClientHello with the given extensions, in records of at most fragment bytes.
func helloRecords(extensions string, fragment int) (records []byte) {
	var b cryptobyte.Builder
	b.AddUint8(1)
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) {
		b.AddBytes(slices.Concat([]byte{3, 3}, make([]byte, 32), []byte{0, 0, 2, 0xc0, 0x2b, 1, 0}))
		b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(extensions)) })
	})
	for part := range slices.Chunk(b.BytesOrPanic(), fragment) {
		records = append(append(records, recordHandshake, 3, 1, 0, byte(len(part))), part...)
	}
	return records
}

func TestRequestedRecordSize(t *testing.T) {
	const other = "\x00\x17\x00\x00"
	for _, c := range []struct {
		name, extensions string
		tls12, tls13     int
	}{
		{"none", other, maxRecord, maxRecord},
		{"max_fragment_length 512", other + "\x00\x01\x00\x01\x01", 512, 512},
		{"max_fragment_length 4096", "\x00\x01\x00\x01\x04" + other, 4096, 4096},
		{"invalid max_fragment_length", "\x00\x01\x00\x01\xff", maxRecord, maxRecord},
		{"record_size_limit", "\x00\x1c\x00\x02\x02\x01", 513, 512},
		{"record_size_limit of a browser", "\x00\x1c\x00\x02\x40\x01", maxRecord, maxRecord},
		{"invalid record_size_limit", "\x00\x1c\x00\x02\x00\x01", 64, 63},
		{"both", "\x00\x01\x00\x01\x02\x00\x1c\x00\x02\x08\x00", 1024, 1024},
	} {
		for _, fragment := range []int{1, 200} {
			records := helloRecords(c.extensions, fragment)
			got12, got13 := requestedRecordSize(records, tls.VersionTLS12), requestedRecordSize(records, tls.VersionTLS13)
			if got12 != c.tls12 || got13 != c.tls13 {
				t.Errorf("%s: got %d and %d, want %d and %d", c.name, got12, got13, c.tls12, c.tls13)
			}
		}
	}
}

func TestTLS_RecordSize(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.RecordSize = 512 })
	c := tls.Client(dial(t, x.Listener), x.ca.Client())
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	a := next(t, x.arrivals)
	below := a.Conn.(*tlsConn).below
	socket := &writeCounter{Conn: below.Conn}
	below.Conn = socket
	want := bytes.Repeat([]byte("0123456789"), 5000)
	go func() {
		_, _ = a.Write(want)
		_ = a.Conn.(interface{ CloseWrite() error }).CloseWrite()
	}()
	var got []byte
	for p := make([]byte, maxRecord); ; {
		n, err := c.Read(p) // returns at most one record
		got = append(got, p[:n]...)
		if n > 512 || err != nil && err != io.EOF {
			t.Fatalf("got a record of %d bytes, %v", n, err)
		}
		if err != nil {
			break
		}
	}
	if !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, want %d", len(got), len(want))
	}
	if n := socket.writes.Load(); n != 2 {
		t.Errorf("%d writes, want one for the records and one for close_notify", n)
	}
}

type writeCounter struct {
	net.Conn
	writes atomic.Int32
}

func (c *writeCounter) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}
