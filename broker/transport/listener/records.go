package listener

import (
	"crypto/tls"
	"fmt"
	"sync"

	"golang.org/x/crypto/cryptobyte"
)

// Bounds of a TLS record's plaintext, in bytes. Spec: RFC 8446 §5.1, RFC 8449 §4.
const (
	minRecord = 64
	maxRecord = 16384
)

// Extensions with which a client states the size of its receive buffer.
const (
	extMaxFragmentLength = 1  // RFC 6066 §4
	extRecordSizeLimit   = 28 // RFC 8449 §4
)

// requestedRecordSize returns the longest plaintext that the client wants in a record, or maxRecord if it
// states no limit. records are the TLS records that carry its ClientHello, which crypto/tls has validated.
//
// crypto/tls ignores both extensions and does not confirm them, so the client's own records are not limited.
func requestedRecordSize(records []byte, version uint16) int {
	var hello cryptobyte.String
	for s := cryptobyte.String(records); ; {
		var kind uint8
		var fragment cryptobyte.String
		if !s.ReadUint8(&kind) || !s.Skip(2) || !s.ReadUint16LengthPrefixed(&fragment) {
			break
		}
		if kind == recordHandshake {
			hello = append(hello, fragment...)
		}
	}
	var skipped, extensions cryptobyte.String
	if !hello.Skip(4+2+32) || // message header, version, random
		!hello.ReadUint8LengthPrefixed(&skipped) || // session ID
		!hello.ReadUint16LengthPrefixed(&skipped) || // cipher suites
		!hello.ReadUint8LengthPrefixed(&skipped) || // compression methods
		!hello.ReadUint16LengthPrefixed(&extensions) {
		return maxRecord
	}
	size := maxRecord
	var id uint16
	var data cryptobyte.String
	for extensions.ReadUint16(&id) && extensions.ReadUint16LengthPrefixed(&data) {
		switch {
		case id == extMaxFragmentLength && len(data) == 1 && data[0] >= 1 && data[0] <= 4:
			size = min(size, 256<<data[0])
		case id == extRecordSizeLimit && len(data) == 2:
			limit := max(int(data[0])<<8|int(data[1]), minRecord)
			if version >= tls.VersionTLS13 {
				limit-- // the limit includes the byte with the content type
			}
			size = min(size, limit)
		}
	}
	return size
}

// tlsConn is a TLS connection whose records carry at most size bytes. Safe for concurrent use, with one Read at a time.
type tlsConn struct {
	*tls.Conn
	below *handshakeConn
	size  int
	mu    sync.Mutex // held during Write, so that concurrent WebSocket frames do not interleave
}

// maxWithoutData is how many bytes a client may send after the handshake without any application data: more than the largest record.
// crypto/tls would buffer up to 256 kB of a handshake message.
const maxWithoutData = 24 << 10

var errNoData = fmt.Errorf("tls: the client has sent more than %d bytes without application data", maxWithoutData)

// Read fails with errNoData.
func (c *tlsConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.below.withoutData = 0
	}
	return n, err
}

// Write sends p in as many records as needed.
func (c *tlsConn) Write(p []byte) (n int, err error) {
	if c.size >= maxRecord {
		return c.Conn.Write(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for n < len(p) && err == nil {
		var m int
		m, err = c.Conn.Write(p[n:min(n+c.size, len(p))])
		n += m
	}
	return n, err
}
