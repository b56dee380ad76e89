package explorer

import (
	"slices"
	"sync"
	"time"
)

// Limits of a follower.
const (
	maxRecent       = 50       // messages
	recentPerSecond = 10       // messages that are kept of one second
	recentPayload   = 16 << 10 // bytes of each
)

// follower counts all messages of one topic, and keeps the last ones. Safe for concurrent use; its lock is a leaf.
type follower struct {
	used time.Time // guarded by sampler.mu

	mu     sync.Mutex
	memory *account // has the payloads of recent; nil after close
	meter  meter
	count  int64
	recent []value // the oldest first
	second int32   // of the last message
	kept   int     // messages of that second
}

// add counts a message. Above recentPerSecond it replaces the previous one, so that the last message is always kept.
func (f *follower) add(now time.Time, second int32, payload []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.memory == nil {
		return
	}
	f.meter.add(second, 1, len(payload))
	f.count++
	if second > f.second {
		f.second, f.kept = second, 0
	}
	if f.kept < recentPerSecond {
		f.kept++
		if len(f.recent) == maxRecent {
			f.memory.grow(-len(f.recent[0].Data))
			f.recent = slices.Delete(f.recent, 0, 1)
		}
		f.recent = append(f.recent, value{})
	}
	v := &f.recent[len(f.recent)-1]
	data := payload[:min(len(payload), recentPayload)]
	if !f.memory.grow(len(data) - len(v.Data)) {
		data = data[:len(v.Data)]
	}
	if len(data) != len(v.Data) {
		v.Data = nil
	}
	*v = value{At: now, Number: f.count, Size: len(payload), Data: append(v.Data[:0], data...)}
}

// close releases the messages.
func (f *follower) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, v := range f.recent {
		f.memory.grow(-len(v.Data))
	}
	f.memory, f.recent = nil, nil
}

// read adds the topic's traffic to x, and returns up to limit of the last messages.
func (f *follower) read(second int32, x *row, limit int) (recent []value) {
	f.mu.Lock()
	defer f.mu.Unlock()
	x.Rate, x.Messages = f.meter.rate(second), f.count
	if n := len(f.recent); n > 0 {
		x.Seen = f.recent[n-1].At
	}
	for _, v := range f.recent[max(0, len(f.recent)-limit):] {
		v.Data = slices.Clone(v.Data)
		recent = append(recent, v)
	}
	return recent
}
