package pebblestore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"io"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Write-ahead logs and the manifest consist of blocks of chunks. A chunk never crosses the end of a
// block, and a record is one or more chunks. The header of a chunk is, in little endian,
//
//	checksum 4 | length 2 | type 1 | [number of the log 4 | [bytes known to be synced 8]]
//
// Types 1 to 4 have the short header and are used in the manifest. Types 5 to 8 have the middle
// one, types 9 to 12 the long one. Each group is: whole record, first, middle and last part.
//
// Spec: the package comment of github.com/cockroachdb/pebble/v2/record. Its reader cannot be used
// here: it stops at the first bad chunk, and usually takes it for the end of the file.
const (
	logBlock   = 32 << 10
	shortHead  = 7
	middleHead = 11
	longHead   = 19
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the checksum of a chunk, or of a block of a table.
func checksum(b []byte) uint32 { return mask(crc32.Checksum(b, castagnoli)) }

// mask turns a CRC-32C into the form in which Pebble stores it.
func mask(crc uint32) uint32 { return (crc>>15 | crc<<17) + 0xa282ead8 }

// fileNumber returns the number in the name of a log, table or manifest, or 0 for other names.
func fileNumber(base string) uint64 {
	for _, digits := range []string{strings.TrimSuffix(base, ".log"), strings.TrimSuffix(base, ".sst"),
		strings.TrimPrefix(base, "MANIFEST-")} {
		if n, err := strconv.ParseUint(digits, 10, 64); err == nil && digits != base {
			return n
		}
	}
	return 0
}

// chunkScan is the result of reading a log or the manifest. Offsets and sizes are in bytes.
type chunkScan struct {
	size           int64
	valid          int64 // offset of the first bad chunk, or of the end
	bad            bool  // there is a bad chunk, which may be a torn write
	badStart       bool  // no whole record precedes it
	resumed        bool  // a record begins after the bad chunk
	trailingData   bool  // bytes other than zero follow the bad chunk
	closed         bool  // the log has its end marker, and no bad chunk before it
	declaredSynced int64 // length that the headers of chunks declare as synced
	readErr        error // first error of the disk; such blocks count as bad chunks
}

// scanChunks reads a log with the given number, or the manifest if log is 0. It calls record for
// each intact record, also after bad chunks. The bytes are valid during the call. The error is that
// of opening the file.
func scanChunks(fs vfs.FS, path string, log uint64, record func([]byte)) (chunkScan, error) {
	f, err := fs.Open(path)
	if err != nil {
		return chunkScan{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return chunkScan{}, err
	}
	r := chunkReader{result: chunkScan{size: info.Size(), valid: info.Size()}, log: uint32(log), record: record}
	buf := make([]byte, logBlock)
	for at := int64(0); at < r.result.size; at += logBlock {
		b := buf[:min(logBlock, r.result.size-at)]
		if n, err := f.ReadAt(b, at); n < len(b) {
			r.result.readErr = cmp.Or(r.result.readErr, err, io.ErrUnexpectedEOF)
			clear(b[n:])
		}
		if !r.block(at, b) {
			break
		}
	}
	return r.result, nil
}

// chunkReader joins chunks to records.
type chunkReader struct {
	result  chunkScan
	log     uint32
	record  func([]byte)
	parts   []byte // of the current record
	begun   bool   // record was called
	partial bool   // parts has the beginning of a record
}

// block reads the block at an offset. It returns false at the end marker.
func (r *chunkReader) block(at int64, b []byte) bool {
	r.result.trailingData = r.result.trailingData || r.result.bad && !zeros(b)
	for i := 0; i < len(b); {
		rest := b[i:]
		if left := logBlock - i; left < shortHead || r.log != 0 && left < longHead && zeros(rest) {
			break // padding
		}
		if r.isEndMarker(rest) {
			r.result.closed = !r.result.bad
			if r.result.closed {
				r.result.valid = at + int64(i) + middleHead
			}
			return false
		}
		head, n := r.measure(rest)
		if n > 0 && binary.LittleEndian.Uint32(rest) == checksum(rest[6:n]) {
			r.chunk(rest[:head], rest[head:n])
			i += n
			continue
		}
		r.partial = false
		if !r.result.bad {
			r.result.bad, r.result.badStart, r.result.valid = true, !r.begun, at+int64(i)
			if len(rest) >= shortHead {
				r.result.trailingData = !zeros(rest[min(len(rest), shortHead+int(binary.LittleEndian.Uint16(rest[4:]))):])
			}
		}
		// Searching for the next header byte by byte could find one that a client has put into a
		// payload. So reading continues where this header points, or else with the next block.
		if n == 0 {
			break
		}
		i += n
	}
	return true
}

// isEndMarker reports whether b begins with the header that Pebble writes when it closes a log.
func (r *chunkReader) isEndMarker(b []byte) bool {
	return r.log != 0 && len(b) >= middleHead && zeros(b[:6]) && b[6] == 5 && binary.LittleEndian.Uint32(b[7:]) == r.log+1
}

// measure returns the lengths of the header and the whole of the chunk at the start of b. Both are
// 0 if that is no header of this file: a log that is reused has chunks of its previous use.
func (r *chunkReader) measure(b []byte) (head, n int) {
	if len(b) < shortHead || b[6] < 1 || b[6] > 12 {
		return 0, 0
	}
	head = [...]int{shortHead, middleHead, longHead}[(b[6]-1)/4]
	n = head + int(binary.LittleEndian.Uint16(b[4:]))
	if n > len(b) || (head == shortHead) != (r.log == 0) || r.log != 0 && binary.LittleEndian.Uint32(b[7:]) != r.log {
		return 0, 0
	}
	return head, n
}

// chunk adds an intact chunk to the current record.
func (r *chunkReader) chunk(head, data []byte) {
	if len(head) == longHead {
		r.result.declaredSynced = max(r.result.declaredSynced, int64(binary.LittleEndian.Uint64(head[middleHead:])))
	}
	position := (head[6] - 1) % 4
	first, last := position <= 1, position == 0 || position == 3
	if first {
		r.parts, r.partial, r.result.resumed = r.parts[:0], true, r.result.bad
	}
	if !r.partial {
		return
	}
	r.parts = append(r.parts, data...)
	if last {
		r.partial, r.begun = false, true
		r.record(r.parts)
	}
}

func zeros(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }
