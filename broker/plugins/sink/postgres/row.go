package postgres

import (
	"encoding/binary"

	"github.com/lunemq/lunemq/broker/plugins/sink/internal/sqltable"
)

const (
	textOID = 25
	null    = 1<<32 - 1 // in place of the length of an element
	// maxBuffer is the size of all arrays up to which they are kept for the next batch, in bytes.
	maxBuffer = 2 << 20
)

// encode returns one array of texts for each column, in the binary format of PostgreSQL's array_recv. It reuses arrays.
func encode(arrays [][]byte, p *sqltable.Part) [][]byte {
	n := len(p.Table.Columns)
	arrays = append(arrays, make([][]byte, n)...)[:n]
	for i, a := range arrays {
		a = a[:0]
		// The dimensions, whether there may be NULLs, the type of the elements, their number, and the first index.
		for _, n := range []uint32{1, 1, textOID, uint32(p.Len()), 1} {
			a = binary.BigEndian.AppendUint32(a, n)
		}
		for row := range p.Rows() {
			if row[i].Missing {
				a = binary.BigEndian.AppendUint32(a, null)
			} else {
				a = append(binary.BigEndian.AppendUint32(a, uint32(len(row[i].Text))), row[i].Text...)
			}
		}
		arrays[i] = a
	}
	return arrays
}

// reusable returns the result of encode if it is small enough to be kept, and nil otherwise.
func reusable(arrays [][]byte) [][]byte {
	bytes := 0
	for _, a := range arrays[:cap(arrays)] {
		bytes += cap(a)
	}
	if bytes > maxBuffer {
		return nil
	}
	return arrays
}
