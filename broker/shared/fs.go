package shared

import (
	"io"
	"os"
)

// FS is the file system of a replica. Its methods are those of package os.
type FS interface {
	// OpenFile opens directories too. It creates files with the mode 0600.
	OpenFile(path string, flag int) (File, error)
	Rename(from, to string) error
	Remove(path string) error
}

// File is an open file or directory of an FS.
type File interface {
	io.ReadCloser
	io.WriterAt
	Sync() error
}

// Disk is the FS of the operating system.
type Disk struct{}

// OpenFile implements FS.
func (Disk) OpenFile(path string, flag int) (File, error) {
	f, err := os.OpenFile(path, flag, 0o600)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Rename implements FS.
func (Disk) Rename(from, to string) error { return os.Rename(from, to) }

// Remove implements FS.
func (Disk) Remove(path string) error { return os.Remove(path) }
