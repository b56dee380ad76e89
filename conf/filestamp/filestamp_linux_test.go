package filestamp

import (
	"errors"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// TestStamp_BecomesReadable: a renewed key often belongs to root until the operator repairs that.
func TestStamp_BecomesReadable(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Chmod(".", 0o777); err != nil {
		t.Fatal(err)
	}
	const nobody = 65534
	runtime.LockOSThread()    // the thread ends with the test
	_ = unix.Setfsuid(nobody) // only root may do that, and only root needs it
	defer func() { _ = unix.Setfsuid(os.Getuid()) }()
	err := os.WriteFile("key", nil, 0)
	before := Of("key")
	if err := errors.Join(err, os.Chmod("key", 0o400)); err != nil || before.Equal(Of("key")) {
		t.Errorf("the new mode is not noticed (%v)", err)
	}
}
