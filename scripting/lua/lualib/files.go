package lualib

import (
	"errors"
	"sync"

	"github.com/bufbuild/protocompile/linker"
)

// Files gives one version of a script the files that it names, such as schemas and keys. Its states share it. Safe
// for concurrent use.
type Files struct {
	// Read returns a file by its path below the script directory, with slashes. It returns the same text each time,
	// and an error that wraps fs.ErrNotExist if there is no such file. It may be called concurrently.
	Read func(name string) (string, error)

	mu     sync.Mutex // held while a file is compiled, and so while Read is called
	protos map[string]linker.File
}

// read is like Read. f may be nil.
func (f *Files) read(name string) (string, error) {
	if f == nil {
		return "", errNoFiles
	}
	return f.Read(name)
}

var errNoFiles = errors.New("there is no script directory here")
