package listener

import (
	"crypto/tls"
	"fmt"
	"sync"
	"time"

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

// Limits of what a client sends after the handshake.
const (
	// maxWithoutData is about how many bytes may come without application data, unless they are one record, such as a padded key
	// update. crypto/tls would buffer up to 256 kB of a handshake message.
	maxWithoutData = 6 << 10
	// readAhead is how many bytes are read when a record begins. The input buffer of crypto/tls doubles if a record does not fit behind
	// the earlier ones, and never shrinks. This keeps it at 40 kB instead of 72.
	readAhead = 1 << 10
	// maxOtherRecords is how many records without application data may come in a second. Each key update derives keys, outside any limit of
	// a tenant.
	maxOtherRecords = 20
)

var (
	errNoData       = fmt.Errorf("tls: the client has sent more than %d bytes without application data", maxWithoutData)
	errOtherRecords = fmt.Errorf("tls: the client has sent more than %d records without application data in a second", maxOtherRecords)
)

// input follows the encrypted records of a client, to enforce these limits.
type input struct {
	second  int64 // since 1970, in which others were counted
	others  int32 // records without application data
	bytes   int32 // since the last application data
	records int32 // that are complete, and have not yielded data
	inARow  uint8 // records without data since the last with data, counted up to 2
	// Of the present record:
	header uint8  // bytes that have come of its header
	length uint16 // bytes of its body that are missing, once the header is complete
}

// count is called with all bytes that crypto/tls reads.
func (in *input) count(p []byte) {
	in.bytes += int32(len(p))
	for len(p) > 0 {
		if in.header < recordHeader { // it ends with the length
			in.header, in.length, p = in.header+1, in.length<<8|uint16(p[0]), p[1:]
		} else {
			n := min(len(p), int(in.length))
			in.length, p = in.length-uint16(n), p[n:]
		}
		if in.header == recordHeader && in.length == 0 {
			in.header = 0
			in.records++
		}
	}
}

// readLimit returns how many bytes the next read may return.
func (in *input) readLimit() int {
	switch in.header {
	case 0:
		return readAhead
	case recordHeader:
		return int(in.length)
	}
	return recordHeader - int(in.header)
}

// forget exempts the input so far, which is part of the handshake.
func (in *input) forget() { in.bytes, in.records = 0, 0 }

// delivered is called when crypto/tls has returned application data. That is from one record.
func (in *input) delivered() { in.bytes, in.inARow, in.records = 0, 0, max(0, in.records-1) }

// check returns errNoData, errOtherRecords or nil. It is called when crypto/tls reads, and so has processed all complete records.
func (in *input) check() error {
	if in.records == 0 {
		return nil
	}
	if now := time.Now().Unix(); now != in.second {
		in.second, in.others = now, 0
	}
	in.inARow = uint8(min(2, int32(in.inARow)+in.records))
	in.others, in.records = in.others+in.records, 0
	switch {
	case in.bytes > maxWithoutData && in.inARow > 1:
		return errNoData
	case in.others > maxOtherRecords:
		return errOtherRecords
	}
	return nil
}

// Read fails with errNoData or errOtherRecords.
func (c *tlsConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.below.input.delivered()
		c.below.framing.add(recordCost - dataCredit*n)
	}
	return n, err
}

// Write sends p in as many records as needed. They share a system call, since the client chooses how small they are.
func (c *tlsConn) Write(p []byte) (n int, err error) {
	if c.size >= maxRecord {
		return c.Conn.Write(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.below.more.Store(false)
	for n < len(p) && err == nil {
		var m int
		c.below.more.Store(n+c.size < len(p))
		m, err = c.Conn.Write(p[n:min(n+c.size, len(p))])
		n += m
	}
	return n, err
}
