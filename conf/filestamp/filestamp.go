package filestamp

import (
	"io/fs"
	"os"
	"slices"
)

// Stamp is the state of some files at one moment, with nil for each that was missing or unreadable. So a file also
// changes when its permissions are repaired.
type Stamp []fs.FileInfo

// Of returns the Stamp of files. Take it before reading them, so that a change during the reading is noticed the next time.
func Of(paths ...string) Stamp {
	s := make(Stamp, len(paths))
	for i, path := range paths {
		s[i] = statReadable(path)
	}
	return s
}

// statReadable returns nil after an error, which the reading reports.
func statReadable(path string) fs.FileInfo {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() { // opening a pipe could block
		return info
	}
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	_ = f.Close()
	return info
}

// Equal reports whether Same is true of all files.
func (s Stamp) Equal(other Stamp) bool { return slices.EqualFunc(s, other, Same) }

// Same reports whether a and b are one file with the same size and modification time, or are both nil.
func Same(a, b fs.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
