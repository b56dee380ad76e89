package registry

import (
	"runtime"
	"testing"
)

// TestEachLocked_OmitsStuckClient: one client must not stop the measures against the memory of all others.
func TestEachLocked_OmitsStuckClient(t *testing.T) {
	r, _ := newTest()
	stuck := offlineClients(r, "u", 3)[1]
	count := func() (n int) {
		if complete := r.EachLocked(func(*Client) { n++ }); complete != (n == 3) {
			t.Errorf("visited %d of 3 clients, and the result is %v", n, complete)
		}
		return n
	}
	stuck.Lock()
	for range 2 {
		if n := count(); n != 2 || !stuck.Overdue() {
			t.Errorf("visited %d clients, want 2; overdue: %v", n, stuck.Overdue())
		}
	}
	stuck.Unlock()
	for stuck.Overdue() {
		runtime.Gosched()
	}
	if n := count(); n != 3 {
		t.Errorf("visited %d clients after the lock was released, want 3", n)
	}
}
