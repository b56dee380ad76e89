package tenancy

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
)

// What a tenant's input leaves in memory is measured afterwards, so it must not arrive faster than it is measured and freed. A tenant
// may send as much as memory_limit in fillTime. If it has held too much within the last slowFor, that takes slowFillTime, because
// its clients come back when they are closed.
const (
	fillTime     = 2 * time.Second
	slowFillTime = 16 * time.Second
	slowFor      = 10 * time.Second
	inputBurst   = 50 * time.Millisecond
)

// Pacer limits how fast the clients of a tenant, or all other clients together, can fill memory. Safe for concurrent use. The zero
// value is ready.
type Pacer struct {
	// readUntil is the beat.Stamp at which the input so far would have been within the rate. copiedUntil is the same for copies.
	readUntil, copiedUntil atomic.Int64
	// slowUntil is when the last NoteExcess stops counting; 0 = there was none.
	slowUntil atomic.Int64
	once      sync.Once // makes copying
	copying   Semaphore
}

// Pacer returns the Pacer of a mountpoint. s must not be nil.
func (s *Accounts) Pacer(mountpoint string) *Pacer {
	if a := s.Of(mountpoint); a != nil {
		return &a.pacer
	}
	return &s.outside
}

// NoteExcess records that the clients hold more memory than they may.
func (p *Pacer) NoteExcess(now time.Time) { p.slowUntil.Store(beat.Stamp(now) + int64(slowFor)) }

// PaceInput is Account.Pace for n bytes that were read. memoryLimit is in bytes, and above 0.
func (p *Pacer) PaceInput(now time.Time, n int, memoryLimit int64) (wait time.Duration) {
	return p.paceMemory(&p.readUntil, now, n, memoryLimit)
}

// AwaitCopy waits until a hook may make a copy of n bytes for one receiver of a message, or ctx ends. Copies have the same rate as input.
func (p *Pacer) AwaitCopy(ctx context.Context, n int, memoryLimit int64) error {
	p.once.Do(func() { p.copying = make(Semaphore, 1) })
	select {
	case p.copying <- struct{}{}: // one at a time, so that NoteExcess slows those that wait too
		defer p.copying.Unlock()
	case <-ctx.Done():
		return ctx.Err()
	}
	time.Sleep(p.paceMemory(&p.copiedUntil, time.Now(), n, memoryLimit))
	return nil
}

// CountCopy counts n bytes that a hook has produced for a receiver without AwaitCopy.
func (p *Pacer) CountCopy(now time.Time, n int, memoryLimit int64) {
	p.paceMemory(&p.copiedUntil, now, n, memoryLimit)
}

// CopiesPaced is InputPaced for copies.
func (p *Pacer) CopiesPaced() bool { return farAhead(&p.copiedUntil) }

// maxGrowthWait is how far the bytes of PaceGrowth may be ahead of their rate.
const maxGrowthWait = fillTime / 8

// PaceGrowth is PaceInput for n bytes that a hook has added to a message. They count as copies. Pauses come too late if many clients publish
// at once, so it returns false, and counts nothing, if the message must be refused.
func (p *Pacer) PaceGrowth(now time.Time, n int, memoryLimit int64) (wait time.Duration, ok bool) {
	if until := p.copiedUntil.Load(); until != 0 && until-beat.Stamp(now) > int64(maxGrowthWait) {
		return 0, false
	}
	return p.paceMemory(&p.copiedUntil, now, n, memoryLimit), true
}

func (p *Pacer) paceMemory(debt *atomic.Int64, now time.Time, n int, memoryLimit int64) (wait time.Duration) {
	fill := fillTime
	if until := p.slowUntil.Load(); until != 0 && until > beat.Stamp(now) {
		fill = slowFillTime
	}
	return max(0, addDebt(debt, now, time.Duration(float64(fill)*float64(n)/float64(memoryLimit)))-inputBurst)
}

// InputPaced reports whether the clients are well above the rate of PaceInput, as when many connections begin to send at once.
func (p *Pacer) InputPaced() bool { return farAhead(&p.readUntil) }

func farAhead(debt *atomic.Int64) bool {
	until := debt.Load()
	return until != 0 && until-beat.Stamp(time.Now()) > int64(2*inputBurst)
}
