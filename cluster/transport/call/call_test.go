package call

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/cluster/membership"
)

// pair is the nodes 1 and 2, joined in memory.
type pair struct {
	nodes [3]*Calls
	cut   atomic.Bool
}

// run calls f in a bubble, with h as the handler of Command at both nodes. Afterwards no call may be left.
func run(t *testing.T, h Handler, f func(t *testing.T, p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{}
		for n := membership.Node(1); n <= 2; n++ {
			p.nodes[n] = New(Config{Self: n, Context: t.Context(), Go: func(f func()) { go f() },
				Send: func(to membership.Node, frame []byte) bool {
					return !p.cut.Load() && p.nodes[to].Receive(n, frame) == nil
				}})
			p.nodes[n].Handle(Command, h)
		}
		f(t, p)
		synctest.Wait()
		for _, c := range p.nodes[1:] {
			if len(c.calling)+len(c.serving) > 0 {
				t.Errorf("node %d still has the calls %v and %v", c.config.Self, c.calling, c.serving)
			}
		}
	})
}

// TestCall_Parts: parts of any size arrive whole and in order, before the handler's error. A node may call itself.
func TestCall_Parts(t *testing.T) {
	var want [][]byte
	for i, size := range []int{1, 0, pieceSize, pieceSize + 1, 2 * window * pieceSize, 3} {
		want = append(want, bytes.Repeat([]byte{byte(i), 7, 9}, size)[:size])
	}
	run(t, func(_ context.Context, from membership.Node, request []byte, w io.Writer) error {
		for _, part := range want {
			_, _ = w.Write(part)
		}
		return errors.New(string(request) + from.String())
	}, func(t *testing.T, p *pair) {
		for _, to := range []membership.Node{1, 2} {
			var got [][]byte
			err := p.nodes[1].Call(t.Context(), to, Command, []byte("x"), func(part []byte) error {
				got = append(got, part)
				return nil
			})
			if !slices.EqualFunc(got, want, bytes.Equal) || err == nil || err.Error() != "x"+membership.Node(1).String() {
				t.Errorf("node %d: got %d parts, %v", to, len(got), err)
			}
		}
	})
}

// TestCall_Ends: the handler stays one window ahead of the caller, and both return when the call is broken off.
func TestCall_Ends(t *testing.T) {
	for _, want := range []error{context.Canceled, io.ErrShortBuffer, ErrNoLink} {
		var written atomic.Int32
		var ended atomic.Bool
		run(t, func(_ context.Context, _ membership.Node, _ []byte, w io.Writer) error {
			defer ended.Store(true)
			for ; ; written.Add(1) {
				if _, err := w.Write(nil); err != nil {
					return err
				}
			}
		}, func(t *testing.T, p *pair) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			taken := int32(0)
			got := p.nodes[1].Call(ctx, 2, Command, nil, func([]byte) error {
				if taken++; taken > 3 {
					return nil
				}
				if synctest.Wait(); written.Load() != window+taken-1 {
					t.Errorf("%d parts are written while part %d is read", written.Load(), taken)
				}
				switch {
				case taken < 3:
				case want == context.Canceled:
					cancel()
				case want == ErrNoLink:
					p.cut.Store(true)
					p.nodes[1].Severed(2)
					p.nodes[2].Severed(1)
				default:
					return want
				}
				return nil
			})
			if synctest.Wait(); got != want || !ended.Load() {
				t.Errorf("got %v, want %v; the handler has returned: %v", got, want, ended.Load())
			}
		})
	}
}

// TestCall_Unanswered: a call without a handler or without a link fails. Ping needs no handler.
func TestCall_Unanswered(t *testing.T) {
	run(t, nil, func(t *testing.T, p *pair) {
		f := func(m Method, want string) {
			t.Helper()
			if err := p.nodes[1].Call(t.Context(), 2, m, nil, nil); (err == nil) != (want == "") || err != nil && err.Error() != want {
				t.Errorf("method %d: got %v, want %q", m, err, want)
			}
		}
		f(Ping, "")
		f(Queue, errStarting.Error())
		p.cut.Store(true)
		f(Ping, ErrNoLink.Error())
	})
}

func TestReceive_Malformed(t *testing.T) {
	for _, frame := range [][]byte{{}, {part}, {part, 0x80}, {end + 1, 1}, {begin, 1}, {begin, 1, byte(methods)}} {
		if err := New(Config{}).Receive(2, frame); err != errMalformed {
			t.Errorf("%x: got %v", frame, err)
		}
	}
}

// TestReceive_WindowExceeded: the call fails instead of missing pieces of its answer, or its end.
func TestReceive_WindowExceeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *Calls
		c = New(Config{Self: 1, Context: t.Context(), Send: func(_ membership.Node, frame []byte) bool {
			if frame[0] == begin {
				for range window + 2 {
					_ = c.Receive(2, []byte{part, 1})
				}
				_ = c.Receive(2, []byte{end, 1})
			}
			return true
		}})
		if err := c.Call(t.Context(), 2, Command, nil, nil); !errors.Is(err, ErrNoLink) {
			t.Errorf("got %v", err)
		}
	})
}

// FuzzReceive: no sequence of frames blocks Receive, or keeps a call from ending with its link. 0xff separates frames.
func FuzzReceive(f *testing.F) {
	f.Add([]byte{begin, 1, byte(Command), 'x', 0xff, taken, 1, 0xff, cancel, 1, 0xff, partial, 1, 'a', 0xff, part, 1, 0xff, end, 1, 'e'})
	f.Add(bytes.Repeat([]byte{begin, 1, byte(Command), 0xff, part, 1, 0xff}, 2*window))
	f.Fuzz(func(t *testing.T, frames []byte) {
		synctest.Test(t, func(t *testing.T) {
			c := New(Config{Self: 1, Context: t.Context(), Go: func(f func()) { go f() },
				Send: func(membership.Node, []byte) bool { return true }})
			c.Handle(Command, func(_ context.Context, _ membership.Node, _ []byte, w io.Writer) error {
				_, err := w.Write(nil)
				return err
			})
			done := make(chan error)
			go func() { done <- c.Call(t.Context(), 2, Command, nil, nil) }()
			synctest.Wait()
			for frame := range bytes.SplitSeq(frames, []byte{0xff}) {
				_ = c.Receive(2, frame)
			}
			c.Severed(2)
			<-done
		})
	})
}
