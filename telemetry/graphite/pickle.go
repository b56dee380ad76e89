package graphite

import (
	"encoding/binary"
	"math"
)

// maxBatch bounds the metrics of one pickle: carbon refuses 1 MiB, others less.
const maxBatch = 500

// appendPickle appends a batch as carbon's pickle receiver reads it: its length
// in 4 bytes, big endian, then a list of (name, (time, value)) in Python's pickle
// protocol 2.
//
//	80 02          protocol            58 LEN4 UTF-8   text, length little endian
//	5D 28 ... 65   list of all marked  4A INT4         integer, 4 bytes little endian
//	2E             end                 8A 08 INT8      integer, 8 bytes little endian
//	86             pair of the last two  47 FLOAT8     IEEE 754 double, big endian
//
// Spec: carbon, "The pickle protocol"; Python pickletools.
func appendPickle(b []byte, batch []Metric) []byte {
	at := len(b)
	b = append(b, 0, 0, 0, 0, 0x80, 2, ']', '(')
	for _, m := range batch {
		b = append(b, 'X')
		b = binary.LittleEndian.AppendUint32(b, uint32(len(m.Name)))
		b = append(b, m.Name...)
		b = appendInt(b, m.Time)
		if m.Value.float {
			b = binary.BigEndian.AppendUint64(append(b, 'G'), m.Value.bits)
		} else {
			b = appendInt(b, int64(m.Value.bits))
		}
		b = append(b, 0x86, 0x86)
	}
	b = append(b, 'e', '.')
	binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	return b
}

func appendInt(b []byte, n int64) []byte {
	if n >= math.MinInt32 && n <= math.MaxInt32 {
		return binary.LittleEndian.AppendUint32(append(b, 'J'), uint32(n))
	}
	return binary.LittleEndian.AppendUint64(append(b, 0x8a, 8), uint64(n))
}
