package shared

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
)

// The file is a header and a series of frames:
//
//	header: magic 8 | committed length of the file 8 | CRC-32C of both 4
//	frame:  length of the part 4 | CRC-32C of the part 4 | part
//
// A commit appends frames, syncs them, and then updates and syncs the header, which lies within one sector. So a crash
// leaves a change complete or absent, and damage within the committed length cannot be mistaken for a torn write.
const (
	magic       = "LMQSHRD1"
	headerSize  = 20
	frameHeader = 8
	// compactionSlack is the number of bytes by which the file may exceed twice the size of its records.
	compactionSlack = 64 << 10
)

// ErrDamaged is wrapped by the error for a file that cannot be decoded.
var ErrDamaged = errors.New("the file is damaged, or was written by a later version")

// file is the file of a replica. The first commit creates it.
type file struct {
	path string
	size int64 // committed; 0 = the next commit writes a new file
}

func header(size int64) []byte {
	b := binary.BigEndian.AppendUint64([]byte(magic), uint64(size))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readFile returns the state in a file, and the committed length.
func readFile(fs FS, path string) (*state, int64, error) {
	f, err := fs.OpenFile(path, os.O_RDONLY)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	d := newState().draft()
	size, err := readFrames(bufio.NewReader(f), d)
	switch {
	case errors.Is(err, errMalformed), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, 0, fmt.Errorf("%s: %w", path, ErrDamaged)
	case err != nil:
		return nil, 0, err
	}
	s := d.state
	s.floor = maps.Clone(s.seen)
	return &s, size, nil
}

func readFrames(r io.Reader, d *draft) (size int64, err error) {
	buf := make([]byte, headerSize)
	if _, err := io.ReadFull(r, buf); err != nil {
		return 0, err
	}
	if size = int64(binary.BigEndian.Uint64(buf[len(magic):])); string(buf) != string(header(size)) {
		return 0, errMalformed
	}
	collection := ""
	load := func(e entry) error {
		switch e.tag {
		case tagCollection:
			collection = e.text
		case tagPut, tagDelete:
			d.store(collection, e.write)
		case tagSeen:
			d.seen[e.id.writer] = e.id.stamp
		case tagMember:
			d.member = e.text
		default:
			return errMalformed
		}
		return nil
	}
	for left := size - headerSize; left > 0; {
		var head [frameHeader]byte
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return 0, err
		}
		n := int64(binary.BigEndian.Uint32(head[:]))
		if left -= frameHeader + n; left < 0 {
			return 0, errMalformed
		}
		buf = append(buf[:0], make([]byte, n)...)
		if _, err := io.ReadFull(r, buf); err != nil {
			return 0, err
		}
		if crc32.Checksum(buf, castagnoli) != binary.BigEndian.Uint32(head[4:]) {
			return 0, errMalformed
		}
		if err := decode(buf, load); err != nil {
			return 0, err
		}
	}
	return size, nil
}

// appendFrames commits what write encodes to a file with the committed length size, and returns the new length.
// After an error that is the old one, or 0 if it is unknown.
func appendFrames(f File, size int64, write func(*encoder)) (int64, error) {
	var frame []byte
	committed := size
	e := encoder{emit: func(part []byte) error {
		frame = binary.BigEndian.AppendUint32(frame[:0], uint32(len(part)))
		frame = append(binary.BigEndian.AppendUint32(frame, crc32.Checksum(part, castagnoli)), part...)
		_, err := f.WriteAt(frame, size)
		size += int64(len(frame))
		return err
	}}
	write(&e)
	if err := e.flush(); err != nil {
		return committed, err
	}
	if err := f.Sync(); err != nil {
		return committed, err
	}
	if _, err := f.WriteAt(header(size), 0); err != nil {
		return 0, err
	}
	if err := f.Sync(); err != nil {
		return 0, err
	}
	return size, nil
}

// writeFile replaces a file atomically by one with a state, and returns its length.
func writeFile(fs FS, path string, s *state) (size int64, err error) {
	f, err := fs.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return 0, err
	}
	size, err = appendFrames(f, headerSize, func(e *encoder) {
		e.entry(tagMember, s.member)
		e.state(s)
	})
	if err = errors.Join(err, f.Close()); err == nil {
		err = fs.Rename(path+".new", path)
	}
	if err != nil {
		_ = fs.Remove(path + ".new") // err is the cause
		return 0, err
	}
	dir, err := fs.OpenFile(filepath.Dir(path), os.O_RDONLY)
	if err != nil {
		return 0, err
	}
	return size, errors.Join(dir.Sync(), dir.Close())
}

// commit stores a draft. It appends the edits, unless most of the file is obsolete or the history was replaced.
func (f *file) commit(fs FS, d *draft) (err error) {
	live := d.bytes + int64(len(d.seen))*2*createdSize
	if f.size == 0 || f.size > 2*live+compactionSlack || !d.seen.includes(d.base.seen) {
		f.size, err = writeFile(fs, f.path, &d.state)
		return err
	}
	out, err := fs.OpenFile(f.path, os.O_WRONLY)
	if err != nil {
		f.size = 0
		return err
	}
	defer out.Close() // the data is synced
	f.size, err = appendFrames(out, f.size, func(e *encoder) {
		if d.member != d.base.member {
			e.entry(tagMember, d.member)
		}
		e.vector(d.seen, d.base.seen)
		for collection, edits := range d.edits {
			e.entry(tagCollection, collection)
			for _, x := range edits {
				e.write(write{x.record(), x.after == ""})
			}
		}
	})
	return err
}
