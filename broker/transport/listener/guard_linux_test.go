package listener

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/limits/portguard"
)

// TestGuard_UnreadOutput: a closed connection keeps its place while it has output, and an eviction discards that.
func TestGuard_UnreadOutput(t *testing.T) {
	l, arrivals := opened(t, "127.0.0.1:0", func(s *Spec) { s.Guard = &portguard.Limits{Evictable: 1} })
	closeFull := func() (client net.Conn, written int) {
		client = dial(t, l)
		server := next(t, arrivals)
		_ = server.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		written, _ = server.Write(make([]byte, 64<<20))
		_ = server.Close()
		_ = server.Close()
		return client, written
	}
	evicted, _ := closeFull()
	slow, written := closeFull()
	if _, err := io.Copy(io.Discard, evicted); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the evicted connection ends with %v", err)
	}
	if n, err := io.Copy(io.Discard, slow); err != nil || n != int64(written) {
		t.Errorf("the other client reads %d of %d bytes: %v", n, written, err)
	}
}
