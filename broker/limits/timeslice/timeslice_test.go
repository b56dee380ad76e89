package timeslice

import (
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// flood is a connection that has input until it ends.
type flood struct {
	net.Conn
	ended atomic.Bool
}

func (f *flood) Read(p []byte) (int, error) {
	if f.ended.Load() {
		return 0, io.EOF
	}
	return len(p), nil
}

// TestConn_Floods counts the reads that pass while another goroutine waits for the processor. Without a Group there are
// thousands. A slow machine only makes them fewer.
func TestConn_Floods(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const readers = 200
	var (
		g     Group
		input flood
		reads atomic.Int64
		all   sync.WaitGroup
	)
	for range readers {
		all.Go(func() {
			c, p := g.Conn(&input), make([]byte, 2*MaxRead)
			for n, err := c.Read(p); err == nil; n, err = c.Read(p) {
				if n > MaxRead {
					t.Errorf("read %d bytes", n)
				}
				for began := time.Now(); time.Since(began) < time.Millisecond; {
				}
				reads.Add(1)
			}
		})
	}
	var ahead []int64
	for len(ahead) < 10 || reads.Load() < 2*readers {
		before := reads.Load()
		runtime.Gosched()
		ahead = append(ahead, reads.Load()-before)
	}
	input.ended.Store(true)
	all.Wait()
	if most := slices.Max(ahead); most > readers/2 {
		t.Errorf("%d reads were ahead of another goroutine", most)
	}
}

func TestWait_Cancel(t *testing.T) {
	var g Group
	g.Wait(nil)
	g.turn <- struct{}{}
	cancel := make(chan struct{})
	close(cancel)
	if g.Wait(cancel) {
		t.Error("the caller has passed out of turn")
	}
}
