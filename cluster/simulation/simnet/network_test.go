package simnet

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

var (
	a, b   = netip.MustParseAddr("127.0.1.1"), netip.MustParseAddr("127.0.1.2")
	server = netip.AddrPortFrom(b, 1)
)

// connected runs a test with a connection from a to a process on b.
func connected(t *testing.T, test func(t *testing.T, n *Network, process *Host, near, far net.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond)
		process := n.Host(b)
		l, _ := process.Listen(server.Port())
		near, err := n.Host(a).Dial(t.Context(), server)
		if err != nil {
			t.Fatal(err)
		}
		far, _ := l.Accept()
		test(t, n, process, near, far)
	})
}

// expect reads for a minute. A nil error stands for the end of the connection.
func expect(t *testing.T, c net.Conn, want string, wantErr error) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	if got, err := io.ReadAll(c); string(got) != want || !errors.Is(err, wantErr) {
		t.Errorf("read %.20q and %v, want %.20q and %v", got, err, want, wantErr)
	}
}

func TestCut_HoldsOneDirectionUntilAllCutsEnd(t *testing.T) {
	connected(t, func(t *testing.T, n *Network, _ *Host, near, far net.Conn) {
		_, _ = io.WriteString(near, "in flight, ")
		first, second := n.Cut(Route{From: a, To: b}), n.Cut(Route{To: b})
		_, _ = io.WriteString(near, "later")
		_, _ = io.WriteString(far, "back")
		expect(t, near, "back", os.ErrDeadlineExceeded)
		_ = near.Close()
		first()
		expect(t, far, "", os.ErrDeadlineExceeded)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := n.Host(a).Dial(ctx, server); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a dial across the cut: %v", err)
		}
		second()
		expect(t, far, "in flight, later", nil)
	})
}

func TestCut_OfAClassLeavesOtherConnections(t *testing.T) {
	connected(t, func(t *testing.T, n *Network, _ *Host, near, far net.Conn) {
		n.Cut(Route{a, b, DefaultClass})
		_, _ = io.WriteString(near, "held")
		expect(t, far, "", os.ErrDeadlineExceeded)
		if _, err := n.Host(a).Dial(WithClass(t.Context(), DefaultClass+1), server); err != nil {
			t.Error(err)
		}
		n.Sever(Route{From: a})
		expect(t, far, "", syscall.ECONNRESET)
	})
}

func TestReset_DiscardsData(t *testing.T) {
	connected(t, func(t *testing.T, n *Network, _ *Host, near, far net.Conn) {
		_, _ = io.WriteString(near, "lost")
		n.Reset(Route{From: b})
		expect(t, far, "", syscall.ECONNRESET)
		expect(t, near, "", syscall.ECONNRESET)
	})
}

func TestHost_CloseEndsItsSockets(t *testing.T) {
	connected(t, func(t *testing.T, n *Network, process *Host, near, far net.Conn) {
		_, _ = io.WriteString(far, "last words")
		time.AfterFunc(time.Second, process.Close)
		if k, err := near.Write(make([]byte, 2*n.Window)); k != n.Window || !errors.Is(err, syscall.EPIPE) {
			t.Errorf("a write to a process that never reads: %d bytes, %v", k, err)
		}
		expect(t, near, "last words", nil)
		if _, err := n.Host(a).Dial(t.Context(), server); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a dial to its port: %v", err)
		}
	})
}
