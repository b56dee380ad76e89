package listener

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Gate limits the TLS handshakes that the broker computes at a time, for all listeners together.
// Handshakes that wait for their client do not count. Safe for concurrent use; nil has no limit.
type Gate struct {
	slots   chan struct{}
	spare   int           // slots that one lane leaves to the others, because its clients decide how long they hold theirs
	waiting *atomic.Int64 // shared with parent
	parent  *Gate         // see lane
	// chains is the gate for all after the first ClientHello, such as verifying certificates. It is separate, so that a handshake that is half done does not wait behind new ones.
	chains *Gate
	owners sync.Map // of *Gate, see laneOf
}

// NewGate returns a gate that leaves a quarter of the processors to other work, rounded up, unless there is only one. While all of
// them are busy, Go polls the network only every 10 ms, and each step of a replicated commit would wait for that.
func NewGate() *Gate { return newGate(max(1, runtime.GOMAXPROCS(0)*3/4)) }

func newGate(n int) *Gate {
	waiting := new(atomic.Int64)
	chains := &Gate{slots: make(chan struct{}, n+1), spare: 1, waiting: waiting}
	return &Gate{slots: make(chan struct{}, n), waiting: waiting, chains: chains}
}

// forChains returns g.chains, or nil if g is nil.
func (g *Gate) forChains() *Gate {
	if g == nil {
		return nil
	}
	return g.chains
}

// lane returns a new gate in front of g. However many of its handshakes wait, few are ahead of those of another.
func (g *Gate) lane() *Gate {
	if g == nil {
		return nil
	}
	return &Gate{slots: make(chan struct{}, cap(g.slots)-g.spare), waiting: g.waiting, parent: g, chains: g.chains.lane()}
}

// laneOf returns the one lane of a mountpoint. With two, a tenant could hold the spare slots too.
func (g *Gate) laneOf(mountpoint string) *Gate {
	if g == nil {
		return nil
	}
	lane, ok := g.owners.Load(mountpoint)
	if !ok {
		lane, _ = g.owners.LoadOrStore(mountpoint, g.lane())
	}
	return lane.(*Gate)
}

// Active returns the number of handshakes that hold a slot.
func (g *Gate) Active() int { return len(g.slots) }

// Waiting returns the number of handshakes that wait for a slot.
func (g *Gate) Waiting() int { return int(g.waiting.Load()) }

// Errors of acquire.
var (
	errNoSlot = errors.New("timeout while waiting for a TLS handshake slot")
	errClosed = errors.New("the listener is closed")
)

// acquire waits for a slot until limit has passed or cancelled is closed, and returns the time
// waited. After success the caller must call release.
func (g *Gate) acquire(limit time.Duration, gone <-chan struct{}) (waited time.Duration, err error) {
	if g == nil {
		return 0, nil
	}
	if waited, err = g.take(limit, gone); err != nil {
		return 0, err
	}
	more, err := g.parent.acquire(limit-waited, gone)
	if err != nil {
		<-g.slots
	}
	return waited + more, err
}

// take is acquire without the parent.
func (g *Gate) take(limit time.Duration, gone <-chan struct{}) (waited time.Duration, err error) {
	select {
	case g.slots <- struct{}{}:
		return 0, nil
	default:
	}
	g.waiting.Add(1)
	defer g.waiting.Add(-1)
	start, timer := time.Now(), time.NewTimer(limit)
	defer timer.Stop()
	select {
	case g.slots <- struct{}{}:
		return time.Since(start), nil
	case <-timer.C:
		return 0, errNoSlot
	case <-gone:
		return 0, errClosed
	}
}

func (g *Gate) release() {
	if g != nil {
		g.parent.release()
		<-g.slots
	}
}

// gate returns the lane of a handshake: that of its listener, or on a guarded port that of the owner of its address.
func (e *handshake) gate() *Gate {
	l := e.listener
	owner, known := e.base.GuardEntry().Owner()
	if !known || l.spec.Gate == nil {
		return l.spec.Gate
	}
	return l.spec.Gate.parent.laneOf(owner)
}
