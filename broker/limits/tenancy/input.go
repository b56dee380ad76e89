package tenancy

import (
	"context"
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

// NoteExcess records that the tenant's clients hold more memory than they may. a may be nil.
func (a *Account) NoteExcess(now time.Time) {
	if a != nil {
		a.slowUntil.Store(beat.Stamp(now) + int64(slowFor))
	}
}

// PaceInput is Pace for n bytes that were read. memoryLimit is in bytes, and above 0.
func (a *Account) PaceInput(now time.Time, n int, memoryLimit int64) (wait time.Duration) {
	return a.paceMemory(&a.readUntil, now, n, memoryLimit)
}

// AwaitCopy waits until a hook may make a copy of n bytes for one receiver of a message, or ctx ends. Copies have the same rate as input.
func (a *Account) AwaitCopy(ctx context.Context, n int, memoryLimit int64) error {
	select {
	case a.copying <- struct{}{}: // one at a time, so that NoteExcess slows those that wait too
		defer a.copying.Unlock()
	case <-ctx.Done():
		return ctx.Err()
	}
	time.Sleep(a.paceMemory(&a.copiedUntil, time.Now(), n, memoryLimit))
	return nil
}

func (a *Account) paceMemory(debt *atomic.Int64, now time.Time, n int, memoryLimit int64) (wait time.Duration) {
	fill := fillTime
	if until := a.slowUntil.Load(); until != 0 && until > beat.Stamp(now) {
		fill = slowFillTime
	}
	return max(0, addDebt(debt, now, time.Duration(float64(fill)*float64(n)/float64(memoryLimit)))-inputBurst)
}

// InputPaced reports whether the tenant is well above the rate of PaceInput, as when many connections begin to send at once.
func (a *Account) InputPaced() bool {
	until := a.readUntil.Load()
	return until != 0 && until-beat.Stamp(time.Now()) > int64(2*inputBurst)
}
