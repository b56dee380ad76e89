package source

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/retry"
)

// The client does not report the end of its decoding. So a turn ends when the member has polled, afterRecord after the last record, or after
// maxTurn without one.
const (
	maxTurn     = 500 * time.Millisecond
	afterRecord = 5 * time.Millisecond
)

// fetchMemory charges the decoded records of one Kafka client to the ledger. Their size is known only afterwards, so the sources of a tenant
// decode one fetch at a time, and none while they hold limit bytes. Safe for concurrent use.
type fetchMemory struct {
	pool       *ledger.Pool
	mountpoint string
	limit      int64
	isTenant   func() bool
	turns      *fair.Slots // of all sources

	starved atomic.Bool // the last awaitTurn has failed

	mu       sync.Mutex
	fetches  []fetchCharge // oldest first
	decoded  int64         // records so far
	finished int64         // records that were delivered or discarded
	open     bool          // the next record belongs to the last element of fetches
	turn     *decodingTurn // nil if this client does not have it
}

// fetchCharge is the memory of one fetch. Its records share buffers, so it is released after the last one.
type fetchCharge struct {
	hold    *ledger.Hold
	through int64 // fetchMemory.decoded at its last record
}

type decodingTurn struct {
	release func()
	timer   *time.Timer
	from    int64 // fetchMemory.decoded at its beginning
}

// awaitTurn waits until a fetch may be decoded. It returns false if ctx has ended first.
func (m *fetchMemory) awaitTurn(ctx context.Context) (ok bool) {
	defer func() { m.starved.Store(!ok) }()
	if !m.isTenant() {
		return true
	}
	release, err := m.turns.Take(ctx, m.mountpoint, 1)
	if err != nil {
		return false
	}
	for m.full() {
		if !retry.Sleep(ctx, 10*time.Millisecond) {
			release()
			return false
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	turn := &decodingTurn{release: release, from: m.decoded}
	m.turn = turn
	turn.timer = time.AfterFunc(maxTurn, func() { m.endTurn(func() bool { return m.turn == turn }) })
	return true
}

func (m *fetchMemory) full() bool { return m.pool.UsedIn(m.mountpoint) >= m.limit }

// hasTurn reports whether the client may go on decoding without awaitTurn.
func (m *fetchMemory) hasTurn() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.turn != nil || !m.isTenant()
}

// endTurn ends the client's turn if it has one and over, which is called with the lock held, returns true.
func (m *fetchMemory) endTurn(over func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.turn != nil && over() {
		m.turn.timer.Stop()
		m.turn.release()
		m.turn = nil
	}
}

// beginFetch gives the following records a charge of their own.
func (m *fetchMemory) beginFetch() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open = false
}

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered.
func (m *fetchMemory) OnFetchRecordBuffered(r *kgo.Record) {
	size := recordBytes + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerBytes + len(h.Key) + len(h.Value)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.open || len(m.fetches) == 0 {
		m.fetches, m.open = append(m.fetches, fetchCharge{hold: m.pool.Hold(ledger.Mountpoint(m.mountpoint))}), true
	}
	m.decoded++
	last := &m.fetches[len(m.fetches)-1]
	last.hold.Charge(int64(size))
	last.through = m.decoded
	if m.turn != nil {
		m.turn.timer.Reset(afterRecord)
	}
}

// OnFetchRecordUnbuffered implements kgo.HookFetchRecordUnbuffered.
func (m *fetchMemory) OnFetchRecordUnbuffered(_ *kgo.Record, polled bool) {
	if !polled {
		m.finish(1)
	}
}

// polled ends a turn whose records are charged.
func (m *fetchMemory) polled() { m.endTurn(func() bool { return m.decoded > m.turn.from }) }

// close releases everything, after the client was closed.
func (m *fetchMemory) close() { m.finish(math.MaxInt32) }

// finish counts the oldest records as gone.
func (m *fetchMemory) finish(records int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.finished += int64(records)
	for len(m.fetches) > 0 && m.fetches[0].through <= m.finished {
		m.fetches[0].hold.Close()
		m.fetches = m.fetches[1:]
	}
}
