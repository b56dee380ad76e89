package pebblestore

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/block/blockkind"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// version is one change of the database: a value or a deletion.
type version struct {
	seq   uint64 // the greater number is the later change
	kind  pebble.InternalKeyKind
	key   []byte
	value []byte // for a range deletion, the key before which it ends
}

// tableScan is the result of reading a table.
type tableScan struct {
	damage        string     // "" = intact
	holes         []keyRange // keys between these were not read
	deletionsLost bool       // range deletions may be missing
}

// tableReader reads a table block by block. Pebble's own iterator cannot continue after a bad block,
// and needs the footer and the index.
type tableReader struct {
	result  tableScan
	data    []byte
	blocks  block.Reader
	schema  *colblk.KeySchema
	visit   func(version)
	last    []byte // the last key that was read
	inAHole bool   // the last hole has no end yet
}

// scanTable calls visit for all that is readable in a table. Its argument is valid during the call.
// bounds are the table's first and last key, if known. The error is that of opening the file.
func scanTable(fs vfs.FS, path string, bounds keyRange, visit func(version)) (tableScan, error) {
	data, err := readLeniently(fs, path)
	if err != nil {
		return tableScan{}, err
	}
	defaults := &pebble.Options{Logger: logger{discard}}
	defaults.EnsureDefaults()
	o := defaults.MakeReaderOptions()
	t := &tableReader{schema: o.KeySchemas[defaults.KeySchema], visit: visit, last: bounds.from}
	file := &objstorage.MemObj{}
	_ = file.Write(data)
	t.data = file.Data() // Write may overwrite data, and does in builds with the race detector
	t.blocks.Init(file, block.ReaderOptions{LoggerAndTracer: noTracing{logger{discard}}}, block.ChecksumTypeCRC32c)

	var r *sstable.Reader
	var layout *sstable.Layout
	err = recovered(func() (err error) {
		if err := checkFooter(bytes.NewReader(t.data), int64(len(t.data))); err != nil {
			return err
		}
		if r, err = sstable.NewReader(context.Background(), file, o); err == nil {
			layout, err = r.Layout()
		}
		return err
	})
	if r != nil {
		defer r.Close()
	}
	if err == nil {
		t.readIndexed(layout)
	} else {
		t.result.damage = "has no readable index"
		t.readSequentially(bounds.to)
	}
	if r != nil {
		t.result.deletionsLost = recovered(func() error {
			it, err := r.NewRawRangeDelIter(context.Background(), sstable.NoFragmentTransforms, sstable.NoReadEnv)
			if err != nil || it == nil {
				return err
			}
			return t.deletions(it)
		}) != nil
	}
	if t.inAHole {
		t.result.holes[len(t.result.holes)-1].to = bounds.to
	}
	if t.result.damage == "" && (t.result.deletionsLost || r.ValidateBlockChecksums() != nil) {
		t.result.damage = "has unreadable metadata"
	}
	return t.result, nil
}

// checkFooter returns a pebble.ErrCorruption if a table does not end with the version and the magic
// number of its format. They have no checksum, and with another version Pebble would misread all blocks.
func checkFooter(f io.ReaderAt, size int64) error {
	magic, number := pebbleFormat.MaxTableFormat().AsTuple()
	want := append(binary.LittleEndian.AppendUint32(nil, number), magic...)
	got := make([]byte, len(want))
	if at := size - int64(len(got)); at >= 0 {
		if n, err := f.ReadAt(got, at); n < len(got) {
			return err
		}
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("%w: the table has a bad footer", pebble.ErrCorruption)
	}
	return nil
}

// readIndexed reads the data blocks that the index lists.
func (t *tableReader) readIndexed(layout *sstable.Layout) {
	bad := 0
	for _, h := range layout.Data {
		if t.points(h.Handle) != nil {
			bad++
			t.beginHole()
		}
	}
	if bad > 0 {
		t.result.damage = fmt.Sprintf("has %d unreadable blocks of %d", bad, len(layout.Data))
	}
}

// readSequentially reads blocks from the start of the file up to the first bad one. A block ends
// where the checksum of its bytes follows. The data blocks come first. end is the table's last key.
func (t *tableReader) readSequentially(end []byte) {
	const footerSize = 53
	allData := false
	var crc uint32
	start := 0
	for i := 0; i+block.TrailerLen <= len(t.data); i++ {
		crc = crc32.Update(crc, castagnoli, t.data[i:i+1])
		if mask(crc) != binary.LittleEndian.Uint32(t.data[i+1:]) {
			continue
		}
		h := block.Handle{Offset: uint64(start), Length: uint64(i - start)}
		allData = allData || t.points(h) != nil
		if allData {
			_ = recovered(func() error { return t.deletionBlock(h) }) // most are other blocks
		}
		start, crc = i+block.TrailerLen, 0
		i = start - 1
	}
	if !allData && (start == 0 || end == nil || !bytes.Equal(t.last, end)) {
		t.beginHole()
	}
	t.result.deletionsLost = !allData || len(t.data)-start > footerSize
}

func (t *tableReader) beginHole() {
	if !t.inAHole {
		t.result.holes, t.inAHole = append(t.result.holes, keyRange{from: bytes.Clone(t.last)}), true
	}
}

var errBlock = errors.New("is not the expected block")

// read returns a block that has the given number of columns. That tells the kinds of blocks apart.
func (t *tableReader) read(h block.Handle, columns uint16, init func(*block.Metadata, []byte) error) (block.BufferHandle, error) {
	const ownHead = 4 // before the common header, in blocks of data and of deletions
	// Pebble would search a bad block for a flipped bit, which takes up to seconds.
	b := t.data[h.Offset : h.Offset+h.Length+block.TrailerLen]
	if checksum(b[:h.Length+1]) != binary.LittleEndian.Uint32(b[h.Length+1:]) {
		return block.BufferHandle{}, errBlock
	}
	return t.blocks.Read(context.Background(), block.NoReadEnv, nil, h, blockkind.Unknown, func(m *block.Metadata, b []byte) error {
		if head := colblk.DecodeHeader(b[ownHead:]); head.Version != colblk.Version1 || head.Columns != columns {
			return errBlock
		}
		return init(m, b)
	})
}

// points reads a data block.
func (t *tableReader) points(h block.Handle) error {
	const columns = 7
	return recovered(func() error {
		b, err := t.read(h, columns, func(m *block.Metadata, b []byte) error { return colblk.InitDataBlockMetadata(t.schema, m, b) })
		if err != nil {
			return err
		}
		var it colblk.DataBlockIter
		it.InitOnce(t.schema, pebble.DefaultComparer, nil) // only obsolete values are stored outside the block
		defer it.Close()
		if err := it.InitHandle(pebble.DefaultComparer, b, block.IterTransforms{HideObsoletePoints: true}); err != nil {
			return err
		}
		var last []byte
		for kv := it.First(); kv != nil; kv = it.Next() {
			if t.inAHole {
				t.result.holes[len(t.result.holes)-1].to, t.inAHole = bytes.Clone(kv.K.UserKey), false
			}
			last = append(last[:0], kv.K.UserKey...)
			t.last = last
			t.visit(version{uint64(kv.SeqNum()), kv.Kind(), kv.K.UserKey, kv.InPlaceValue()})
		}
		return nil
	})
}

// deletionBlock reads a block of range deletions.
func (t *tableReader) deletionBlock(h block.Handle) error {
	const columns = 5
	b, err := t.read(h, columns, colblk.InitKeyspanBlockMetadata)
	if err != nil {
		return err
	}
	return t.deletions(colblk.NewKeyspanIter(bytes.Compare, b, block.NoFragmentTransforms))
}

// spanIterator is Pebble's iterator over range deletions.
type spanIterator interface {
	First() (*sstable.Span, error)
	Next() (*sstable.Span, error)
	Close()
}

func (t *tableReader) deletions(it spanIterator) error {
	defer it.Close()
	span, err := it.First()
	for ; span != nil; span, err = it.Next() {
		t.visit(version{uint64(span.LargestSeqNum()), pebble.InternalKeyKindRangeDelete, span.Start, span.End})
	}
	return err
}

// readLeniently reads a whole file. Pages that the disk cannot read are zero.
func readLeniently(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	const page = 4096
	data := make([]byte, info.Size())
	for at := 0; at < len(data); {
		n, _ := f.ReadAt(data[at:], int64(at))
		at = (at+n)/page*page + page
	}
	return data, nil
}

// recovered calls f and returns a panic as an error. Pebble's decoders panic on some malformed input.
func recovered(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	return f()
}

// noTracing adds the methods of pebble.LoggerAndTracer to a logger.
type noTracing struct{ logger }

// Eventf implements pebble.LoggerAndTracer.
func (noTracing) Eventf(context.Context, string, ...any) {}

// IsTracingEnabled implements pebble.LoggerAndTracer.
func (noTracing) IsTracingEnabled(context.Context) bool { return false }
