package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// The life of a link.
const (
	Beat    = time.Second      // a side that has sent nothing for this long sends a ping
	Silence = 5 * time.Second  // a link that has received nothing for this long is down
	compare = 60 * time.Second // between two comparisons of the clocks
)

// A write of few messages costs much more than the messages, on both nodes. On average a link makes at
// most one such write in each gap, and batches messages in between. The first writes after a pause are
// not delayed.
const (
	gap   = time.Millisecond / 2
	burst = 100 * gap // so long the writer may be ahead of that
	few   = 4 << 10   // bytes
)

// User produces and consumes the frames of a link. The link's writing goroutine calls Fill, its
// reading goroutine the other methods.
type User interface {
	// Fill adds the waiting frames to an empty batch until it is full. The user calls Link.Wake for
	// frames that remain or arrive later.
	Fill(l *Link, b *Batch)
	// Receive handles a frame. Its Body is valid during the call. An error ends the link, and a
	// Refusal is sent to the peer.
	Receive(l *Link, f Frame) error
	// Pause reports that no further frame has arrived yet. It is also the reader's last call.
	Pause(l *Link)
	// Clock reports how far the peer's clock is ahead, to within half of rtt.
	Clock(l *Link, skew, rtt time.Duration)
}

// Counters of a link, or of all that there were to one peer. Safe for concurrent
// use.
type Counters struct {
	BytesSent, BytesReceived   atomic.Int64
	FramesSent, FramesReceived atomic.Int64
	Batches                    atomic.Int64
	// Full, of Batches, are those that had no room for what was left; the others
	// went because nothing was left.
	Full atomic.Int64
}

// Link is an open connection to a peer.
type Link struct {
	Peer    Hello
	Version uint16
	Address net.Addr // of the other side

	opened  time.Time
	heard   atomic.Int64 // see Heard; in ns since opened
	Dialled bool         // by this side

	conn  *established
	user  User
	count *Counters
	wake  chan struct{} // room for one

	ended  chan struct{}
	once   sync.Once
	err    error // why it ended; once ended is closed
	answer atomic.Pointer[[]byte]
	paced  time.Time // when the small writes would end at one per gap; owned by the writer
}

func newLink(s *established, dialled bool, user User, count *Counters) *Link {
	return &Link{Peer: s.peer, Version: s.version, Address: s.RemoteAddr(), Dialled: dialled, opened: time.Now(),
		conn: s, user: user, count: count, wake: make(chan struct{}, 1), ended: make(chan struct{})}
}

// Wake signals that Fill has frames to add. It never waits.
func (l *Link) Wake() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// End ends the link; the first reason counts. It does not wait for the goroutines.
func (l *Link) End(err error) {
	l.once.Do(func() {
		l.err = err
		close(l.ended)
		if _, ok := errors.AsType[Refusal](err); ok { // the writer sends bye and closes
			l.Wake()
			time.AfterFunc(Beat, func() { _ = l.conn.Close() })
			return
		}
		_ = l.conn.Close()
	})
}

// Ended reports whether End was called.
func (l *Link) Ended() bool {
	select {
	case <-l.ended:
		return true
	default:
		return false
	}
}

// run serves the link to its end, which both goroutines have reached then.
func (l *Link) run() error {
	var reading sync.WaitGroup
	if l.Dialled {
		l.user.Clock(l, l.conn.skew, l.conn.rtt)
	}
	reading.Go(func() { l.End(l.read()) })
	if err := l.write(); err != nil {
		l.End(err)
	}
	_ = l.conn.Close()
	reading.Wait()
	return l.err
}

// Heard returns when the link last received a byte.
func (l *Link) Heard() time.Time { return l.opened.Add(time.Duration(l.heard.Load())) }

// timedReader reads the connection, and fails after Silence without a byte.
type timedReader struct{ *Link }

func (r timedReader) Read(p []byte) (int, error) {
	_ = r.conn.SetReadDeadline(time.Now().Add(Silence))
	n, err := r.conn.from.Read(p)
	if n > 0 {
		r.count.BytesReceived.Add(int64(n))
		r.heard.Store(int64(time.Since(r.opened)))
	}
	if e := net.Error(nil); errors.As(err, &e) && e.Timeout() {
		err = fmt.Errorf("link: nothing received for %v", Silence)
	}
	return n, err
}

func (l *Link) read() error {
	defer l.user.Pause(l) // the last frames may have been cut off from what was to follow
	r := newReader(timedReader{l}, largest)
	var keeps busy
	for frames := int64(0); ; {
		f, err := r.next()
		if err != nil {
			return err
		}
		frames++
		switch f.Kind {
		case ping:
			b := append([]byte(nil), f.Body...)
			b = binary.BigEndian.AppendUint64(b, uint64(time.Now().UnixNano()))
			l.answer.Store(&b)
			l.Wake()
		case pong:
			if err := l.compared(f.Body); err != nil {
				return err
			}
		case bye:
			if len(f.Body) != 1 {
				return fmt.Errorf("%w: bye", errFrame)
			}
			return fmt.Errorf("closed by the peer: %w", Refusal(f.Body[0]))
		default:
			if err := l.user.Receive(l, f); err != nil {
				return err
			}
		}
		if !r.waits() && !l.conn.sealed.waits() {
			l.count.FramesReceived.Add(frames)
			frames = 0
			l.user.Pause(l)
			keeps.yield()
		}
	}
}

// compared handles a pong. It carries the time of the ping by this node's clock, and of the answer by
// the peer's.
func (l *Link) compared(body []byte) error {
	if len(body) != 16 {
		return fmt.Errorf("%w: pong", errFrame)
	}
	now := time.Now()
	sent := time.Unix(0, int64(binary.BigEndian.Uint64(body)))
	answered := time.Unix(0, int64(binary.BigEndian.Uint64(body[8:])))
	if rtt := now.Sub(sent); rtt >= 0 && rtt <= 2*Silence {
		l.user.Clock(l, answered.Sub(sent.Add(rtt/2)), rtt)
	}
	return nil
}

// write sends what the user has, until the end.
func (l *Link) write() error {
	beat := time.NewTimer(Beat)
	defer beat.Stop()
	var b Batch
	asked := time.Now()
	for {
		silent := false
		select {
		case <-l.wake:
		case <-beat.C:
			silent = true
		case <-l.ended:
		}
		if l.Ended() {
			return l.sendBye(&b)
		}
		now := time.Now()
		if silent || now.Sub(asked) >= compare {
			asked = now
			b.Add(ping, binary.BigEndian.AppendUint64(nil, uint64(now.UnixNano())), nil)
		}
		if err := l.batches(&b); err != nil {
			return err
		}
		beat.Reset(Beat)
	}
}

// batches writes until the user has nothing left.
func (l *Link) batches(b *Batch) error {
	keeps := busy{time.Now()}
	for !l.Ended() {
		if wait := time.Until(l.paced.Add(-burst)); wait > 0 {
			time.Sleep(wait)
		}
		if p := l.answer.Swap(nil); p != nil {
			b.Add(pong, *p, nil)
		}
		l.user.Fill(l, b)
		if b.frames == 0 {
			return nil
		}
		full := b.Room() == 0
		if err := l.flush(b); err != nil {
			return err
		}
		if full {
			l.count.Full.Add(1)
		}
		keeps.yield()
	}
	return nil
}

func (l *Link) flush(b *Batch) error {
	_ = l.conn.SetWriteDeadline(time.Now().Add(Silence))
	l.count.Batches.Add(1)
	l.count.FramesSent.Add(int64(b.frames))
	l.count.BytesSent.Add(int64(b.size))
	if b.size < few {
		l.pace(time.Now())
	}
	err := b.flush(l.conn)
	if err == nil {
		err = l.conn.sealed.flush()
	}
	if e := net.Error(nil); errors.As(err, &e) && e.Timeout() {
		err = fmt.Errorf("link: the peer has read nothing for %v", Silence)
	}
	return err
}

// pace notes a write of few messages.
func (l *Link) pace(now time.Time) {
	if l.paced.Before(now) {
		l.paced = now
	}
	l.paced = l.paced.Add(gap)
}

// sendBye sends the reason for the end of the link, if that is a Refusal.
func (l *Link) sendBye(b *Batch) error {
	if r, ok := errors.AsType[Refusal](l.err); ok {
		b.Add(bye, []byte{byte(r)}, nil)
		_ = l.flush(b)
	}
	return nil
}

// busy makes a goroutine yield that may never block. Otherwise clients' loops would wait for the
// runtime to preempt it, 10 ms each time.
type busy struct{ since time.Time }

// stint is for how long it keeps the processor.
const stint = time.Millisecond / 4

// yield gives up the processor after each stint.
func (b *busy) yield() {
	if time.Since(b.since) > stint {
		runtime.Gosched()
		b.since = time.Now()
	}
}
