package overlay

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// TestFiles_NamesWhatDoesNotFit: make simulate prints this error before it continues with the unchanged runtime.
func TestFiles_NamesWhatDoesNotFit(t *testing.T) {
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{"src/runtime/rand.go": {Data: []byte("package runtime\nfunc renamed() {\n}\n")}}); err != nil {
		t.Fatal(err)
	}
	if _, err := Files(root); err == nil || !strings.Contains(err.Error(), "runtime/rand.go has no match") {
		t.Errorf("got %v", err)
	}
}
