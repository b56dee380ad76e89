package link

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/cluster/membership"
)

// talker is a User that sends what it is given and keeps what it gets.
type talker struct {
	mu     sync.Mutex
	out    []Frame
	got    []Frame
	pauses int
	open   int // received since the last pause
	skews  []time.Duration
	stuck  chan struct{} // Receive waits for it, nil = not
}

func (u *talker) say(l *Link, list ...Frame) {
	u.mu.Lock()
	u.out = append(u.out, list...)
	u.mu.Unlock()
	l.Wake()
}

// Fill implements User.
func (u *talker) Fill(_ *Link, b *Batch) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for len(u.out) > 0 && b.Room() > 0 {
		f := u.out[0]
		u.out = u.out[1:]
		if f.Seq > 0 {
			b.AddNumbered(f.Kind, f.Seq, f.Body, nil)
		} else {
			b.Add(f.Kind, f.Body, nil)
		}
	}
}

// Receive implements User.
func (u *talker) Receive(_ *Link, f Frame) error {
	if u.stuck != nil {
		<-u.stuck
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	f.Body = bytes.Clone(f.Body)
	u.got = append(u.got, f)
	u.open++
	return nil
}

// Pause implements User.
func (u *talker) Pause(*Link) { u.mu.Lock(); u.pauses, u.open = u.pauses+1, 0; u.mu.Unlock() }

// Clock implements User.
func (u *talker) Clock(_ *Link, skew, _ time.Duration) {
	u.mu.Lock()
	u.skews = append(u.skews, skew)
	u.mu.Unlock()
}

func (u *talker) received() []Frame {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Clone(u.got)
}

// pair is a link between two users, each side with the other's end in the middle.
type pair struct {
	links [2]*Link
	users [2]*talker
	errs  [2]chan error
	count [2]Counters
}

func newPair(t *testing.T, x, y net.Conn, users [2]*talker) *pair {
	t.Helper()
	trust := Trust{Secret: "s", Plain: true}
	a, b := node(t, 1, trust), node(t, 2, trust)
	other := make(chan *established)
	go func() {
		s, err := b.accepted(t.Context(), y)
		if err != nil {
			t.Error(err)
		}
		other <- s
	}()
	s, err := a.dialled(t.Context(), x, "127.0.0.1", Target{})
	if err != nil {
		t.Fatal(err)
	}
	p := &pair{users: users}
	p.links[0] = newLink(s, true, users[0], &p.count[0])
	p.links[1] = newLink(<-other, false, users[1], &p.count[1])
	for i, l := range p.links {
		p.errs[i] = make(chan error, 1)
		go func() { p.errs[i] <- l.run() }()
	}
	return p
}

// TestLink_Gathers: the first messages after a pause go at once. If many come one by one, they share writes.
func TestLink_Gathers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, y := net.Pipe()
		p := newPair(t, x, y, talkers())
		const n = 10_000
		for i := range n {
			p.users[0].say(p.links[0], Frame{Kind: Gossip, Body: []byte("x")})
			if synctest.Wait(); i < 100 && len(p.users[1].received()) != i+1 {
				t.Fatalf("message %d waits", i)
			}
			pass(time.Second / n)
		}
		if got := p.count[0].Batches.Load(); got < 2000 || got > 2200 {
			t.Errorf("%d writes in a second, want about 2000", got)
		}
		pass(gap)
		if got := len(p.users[1].received()); got != n {
			t.Errorf("%d of %d messages have arrived", got, n)
		}
		for _, l := range p.links {
			l.End(Stopping)
		}
		pass(Beat)
	})
}

func talkers() [2]*talker { return [2]*talker{{}, {}} }

func TestLink_Order(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, y := net.Pipe()
		p := newPair(t, x, y, talkers())
		var want []Frame
		s := membership.FirstSeq(3)
		for i := range 20_000 {
			s++
			f := Frame{Kind: Publish1, Seq: s, Body: binary.BigEndian.AppendUint32(nil, uint32(i))}
			if i%10 == 0 {
				f = Frame{Kind: Gossip, Body: f.Body}
			}
			want = append(want, f)
			p.users[0].say(p.links[0], f)
		}
		synctest.Wait()
		got := p.users[1].received()
		if len(got) != len(want) {
			t.Fatalf("%d frames of %d", len(got), len(want))
		}
		for i := range got {
			if got[i].Kind != want[i].Kind || got[i].Seq != want[i].Seq || !bytes.Equal(got[i].Body, want[i].Body) {
				t.Fatalf("frame %d is %v", i, got[i])
			}
		}
		if n := p.count[0].Batches.Load(); n >= int64(len(want)) {
			t.Errorf("%d batches for %d frames", n, len(want))
		}
		if sent, got := p.count[0].FramesSent.Load(), p.count[1].FramesReceived.Load(); sent != got || sent != int64(len(want)) {
			t.Errorf("%d frames sent, %d received", sent, got)
		}
		p.links[0].End(Stopping)
		for i, want := range []string{"link: the node is stopping", "closed by the peer: link: the node is stopping"} {
			if err := <-p.errs[i]; err == nil || err.Error() != want {
				t.Errorf("side %d: %v, want %s", i, err, want)
			}
		}
	})
}

// An idle link stays; it says one thing per Beat and side and the answers to it.
func TestLink_Idle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, y := net.Pipe()
		p := newPair(t, x, y, talkers())
		pass(time.Hour)
		for i := range p.links {
			if p.links[i].Ended() {
				t.Fatalf("side %d has ended: %v", i, <-p.errs[i])
			}
			if n := p.count[i].FramesSent.Load(); n > 2*3600 {
				t.Errorf("%d frames in an hour", n)
			}
			p.users[i].mu.Lock()
			skews := slices.Clone(p.users[i].skews)
			p.users[i].mu.Unlock()
			if n := len(skews); n < 60 {
				t.Errorf("side %d has compared the clocks %d times", i, n)
			}
			for _, skew := range skews {
				if skew != 0 {
					t.Fatalf("one clock, and they differ by %v", skew)
				}
			}
		}
		p.links[1].End(Replaced)
		<-p.errs[0]
		<-p.errs[1]
	})
}

// mute is a connection whose writes get lost from some moment on.
type mute struct {
	net.Conn
	lost chan struct{}
}

// Write implements net.Conn.
func (m mute) Write(p []byte) (int, error) {
	select {
	case <-m.lost:
		return len(p), nil
	default:
		return m.Conn.Write(p)
	}
}

// A link that is cut in one direction ends on the side that hears nothing, and with
// it on the other.
func TestLink_OneWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, y := net.Pipe()
		lost := make(chan struct{})
		p := newPair(t, mute{x, lost}, y, talkers())
		pass(10 * time.Second)
		close(lost)
		began := time.Now()
		err := <-p.errs[1]
		if want := fmt.Sprintf("link: nothing received for %v", Silence); err == nil || err.Error() != want {
			t.Errorf("%v, want %s", err, want)
		}
		if took := time.Since(began); took > Silence || took < Silence-2*Beat {
			t.Errorf("after %v", took)
		}
		<-p.errs[0]
	})
}

// A side that does not read any more ends the link, however much is to be said.
func TestLink_Frozen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, y := net.Pipe()
		users := talkers()
		users[1].stuck = make(chan struct{})
		p := newPair(t, x, y, users)
		began := time.Now()
		p.users[0].say(p.links[0], slices.Repeat([]Frame{{Kind: Gossip, Body: make([]byte, 1000)}}, 1000)...)
		<-p.errs[0]
		if took := time.Since(began); took > Silence+Beat {
			t.Errorf("after %v", took)
		}
		close(users[1].stuck)
		<-p.errs[1]
	})
}

// What the other side says against the rules ends the link; what came before it is dealt
// with.
func TestLink_Malformed(t *testing.T) {
	for name, f := range map[string]Frame{"pong": {Kind: pong}, "bye": {Kind: bye}} {
		synctest.Test(t, func(t *testing.T) {
			x, y := net.Pipe()
			p := newPair(t, x, y, talkers())
			p.users[0].say(p.links[0], Frame{Kind: Publish1, Seq: 1, Body: []byte("x")}, f)
			if err := <-p.errs[1]; err == nil {
				t.Errorf("%s: no error", name)
			}
			if u := p.users[1]; len(u.received()) != 1 || u.open != 0 {
				t.Errorf("%s: %d frames received, %d of them without a pause behind them", name, len(u.received()), u.open)
			}
			<-p.errs[0]
		})
	}
}

func BenchmarkLink(b *testing.B) {
	for _, plain := range []bool{true, false} {
		for _, size := range []int{128, 16 << 10} {
			b.Run(fmt.Sprintf("plain=%v/size=%d", plain, size), func(b *testing.B) { benchmarkLink(b, plain, size, 0) })
		}
	}
}

// BenchmarkLink_Batch measures what so many messages in one write gain.
func BenchmarkLink_Batch(b *testing.B) {
	for _, each := range []int{1, 4, 16, 64, 256, 1024} {
		b.Run(fmt.Sprintf("messages=%d", each), func(b *testing.B) { benchmarkLink(b, false, 128, each) })
	}
}

// source is a User that always has something to say.
type source struct {
	talker
	left int
	each int // messages in a batch, 0 = as many as there is room for
	seq  membership.Seq
	head []byte
	body []byte
}

// Fill implements User.
func (u *source) Fill(l *Link, b *Batch) {
	l.paced = time.Time{} // writes of few messages do not wait: their cost is measured
	for n := 0; u.left > 0 && b.Room() > 0 && (n < u.each || u.each == 0); n++ {
		u.left--
		u.seq++
		b.AddNumbered(Publish1, u.seq, u.head, u.body)
	}
}

// sinkUser counts what it gets.
type sinkUser struct {
	talker
	left int
	done chan struct{}
}

// Receive implements User.
func (u *sinkUser) Receive(*Link, Frame) error {
	if u.left--; u.left == 0 {
		close(u.done)
	}
	return nil
}

func benchmarkLink(b *testing.B, plain bool, size, each int) {
	x, y := connection(b)
	trust := Trust{Secret: "s", Plain: plain}
	local := func(n membership.Node) *Local {
		l := &Local{Trust: &trust, Hello: func() Hello { return Hello{Node: n, Clock: time.Now()} }}
		if err := l.Prepare(); err != nil {
			b.Fatal(err)
		}
		return l
	}
	other := make(chan *established)
	go func() { s, _ := local(2).accepted(b.Context(), y); other <- s }()
	s, err := local(1).dialled(b.Context(), x, "127.0.0.1", Target{})
	if err != nil {
		b.Fatal(err)
	}
	var count Counters
	from := &source{left: b.N, each: each, seq: membership.FirstSeq(1), head: make([]byte, 20), body: make([]byte, size)}
	to := &sinkUser{left: b.N, done: make(chan struct{})}
	links := []*Link{newLink(s, true, from, &count), newLink(<-other, false, to, &count)}
	var ended sync.WaitGroup
	b.SetBytes(int64(size))
	b.ReportAllocs()
	b.ResetTimer()
	for _, l := range links {
		ended.Go(func() { _ = l.run() })
	}
	links[0].Wake()
	<-to.done
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "messages/s")
	for _, l := range links {
		l.End(errReplaced)
	}
	ended.Wait()
}

// pass lets simulated time go by.
func pass(d time.Duration) { timetest.Sleep(d) }
