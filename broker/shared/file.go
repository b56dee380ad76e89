package shared

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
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
	magic       = "LMQSHRD2"
	firstMagic  = "LMQSHRD1" // the first format is read, and replaced by the next commit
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

func header(magic string, size int64) []byte {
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
	in := &decoder{known: newState(), snapshot: newState().draft()}
	in.step = func(step func(*draft)) {
		step(in.snapshot)
		clear(in.snapshot.edits)
		in.snapshot.log = nil
	}
	size, err := readFrames(bufio.NewReader(f), in)
	switch {
	case errors.Is(err, errMalformed), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, 0, fmt.Errorf("%s: %w", path, ErrDamaged)
	case err != nil:
		return nil, 0, err
	}
	s := in.snapshot.state
	if in.firstFormat {
		size, s.member = 0, ""
		if s.bytes > 0 {
			s.version = standaloneVersion()
		}
	}
	return &s, size, nil
}

func readFrames(r io.Reader, in *decoder) (size int64, err error) {
	buf := make([]byte, headerSize)
	if _, err := io.ReadFull(r, buf); err != nil {
		return 0, err
	}
	size = int64(binary.BigEndian.Uint64(buf[len(magic):]))
	in.firstFormat = string(buf) == string(header(firstMagic, size))
	if !in.firstFormat && string(buf) != string(header(magic, size)) {
		return 0, errMalformed
	}
	for left := size - headerSize; left > 0; {
		var head [frameHeader]byte
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return 0, err
		}
		n := int64(binary.BigEndian.Uint32(head[:]))
		left -= frameHeader + n
		if left < 0 {
			return 0, errMalformed
		}
		buf = append(buf[:0], make([]byte, n)...)
		if _, err := io.ReadFull(r, buf); err != nil {
			return 0, err
		}
		if crc32.Checksum(buf, castagnoli) != binary.BigEndian.Uint32(head[4:]) {
			return 0, errMalformed
		}
		if err := in.decode(buf); err != nil {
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
	if _, err := f.WriteAt(header(magic, size), 0); err != nil {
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
		e.snapshot(s)
		e.entry(tagMember, s.member)
		for _, c := range s.staged {
			e.change(c)
		}
	})
	err = errors.Join(err, f.Close())
	if err == nil {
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

// commit stores a draft. It appends its log, unless most of the file is obsolete or the records were replaced.
func (f *file) commit(fs FS, d *draft) (err error) {
	live := d.bytes
	for _, c := range d.staged {
		live += int64(c.size())
	}
	if f.size == 0 || f.size > 2*live+compactionSlack || d.replaced {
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
		for _, write := range d.log {
			write(e)
		}
	})
	return err
}
