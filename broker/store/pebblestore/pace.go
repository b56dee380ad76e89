package pebblestore

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/store"
)

// Pacer decides how long a store, local or replicated, waits after a group of batches that needs a sync.
//
// Some publishers, such as sensors, do not wait for acknowledgements. A pause then combines more messages in
// one group, which share its wake-ups, its write and its sync. Other publishers send the next message after an
// acknowledgement, and a pause slows them down. So the pacer occasionally measures whether the rate is the
// same with pauses.
//
// Safe for concurrent use.
type Pacer struct {
	// Pause is the length of a pause; 0 = 8 ms. It is set before the first call.
	Pause time.Duration

	changes atomic.Int64 // changes that a caller waits for
	urgent  atomic.Int64 // beat.Stamp of the last change that carried a message for another node

	mu           sync.Mutex // guards the fields below
	from         time.Time  // start of the current measurement
	startChanges int64      // changes at that time
	pauses       bool       // syncs are currently delayed
	decided      bool       // the result of the last trial: delay syncs
	rate         [2]float64 // changes per second: [0] without pauses, [1] with pauses
	trial        time.Time  // time of the next trial
	every        time.Duration
}

const (
	syncPause     = 8 * time.Millisecond
	measureWindow = 100 * time.Millisecond
	// Below minPacedRate changes per second a pause is not needed. Above maxPacedRate each sync is full
	// without one.
	minPacedRate, maxPacedRate = 1000, 30_000
	// Time between two trials of pauses. It grows with each trial that fails.
	minTrialInterval, maxTrialInterval = time.Second, 30 * time.Second
	// Time between two trials without pauses, since the publishers may have changed.
	reviewInterval = 10 * time.Second
	// Rates count as equal if their ratio is at least this.
	equalRatio = 0.85
)

// Note counts a batch that waits for a sync. Messages for other nodes are sent after the commit, so they end the pauses.
func (p *Pacer) Note(ops []store.Op) {
	p.changes.Add(1)
	for i := range ops {
		if ops[i].Kind == store.Append && store.IsHandoffQueue(ops[i].Key) {
			p.urgent.Store(beat.Stamp(time.Now()))
			return
		}
	}
}

// Next returns the pause before the next sync. It is called after each group that needs one.
func (p *Pacer) Next(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if beat.Stamp(now)-p.urgent.Load() < int64(minTrialInterval) {
		p.pauses, p.decided = false, false
		return 0
	}
	enough := measureWindow
	if p.decided && !p.pauses { // a trial delays messages, so it is kept short
		enough /= 2
	}
	took, asked := now.Sub(p.from), p.changes.Load()
	rate := float64(asked-p.startChanges) / max(took, 1).Seconds()
	hurts := p.pauses && !p.decided && took >= measureWindow/4 && rate < p.rate[0]/2
	if took >= enough || hurts {
		p.evaluate(now, took, rate)
		p.from, p.startChanges = now, asked
	}
	if p.pauses {
		return cmp.Or(p.Pause, syncPause)
	}
	return 0
}

// evaluate processes a measurement and decides about the next one.
func (p *Pacer) evaluate(now time.Time, took time.Duration, rate float64) {
	trial := p.pauses != p.decided
	if quiet := took > 2*measureWindow || rate < minPacedRate || rate > maxPacedRate; quiet && !(trial && p.pauses) {
		p.pauses, p.decided = false, false // too few or too many changes for a comparison
		return
	}
	with := 0
	if p.pauses {
		with = 1
	}
	before := p.rate[with]
	p.rate[with] = rate
	even := p.rate[1] >= equalRatio*p.rate[0]
	if !trial {
		due, steady := !now.Before(p.trial), rate >= equalRatio*before && before >= equalRatio*rate
		if p.decided && (due || !even) || !p.decided && due && steady {
			p.pauses = !p.pauses
		}
		return
	}
	switch {
	case even && p.decided:
		p.every = min(20*p.every, reviewInterval)
	case even:
		p.every = 2 * measureWindow // confirm the result soon
	case p.decided:
		p.every = minTrialInterval
	default:
		p.every = min(max(4*p.every, minTrialInterval), maxTrialInterval)
	}
	p.pauses, p.decided, p.trial = even, even, now.Add(p.every)
}
