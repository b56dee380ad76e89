package explorer

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// A sampler takes each message with the probability 1/stride, and counts it stride times. The choice is random because
// devices publish in regular patterns. The stride is chosen for budget samples per period. If traffic rises within a period, it
// doubles with each further overrun samples, which bounds the buffer.
const (
	period    = 500 * time.Millisecond
	budget    = 5000
	overrun   = 250
	maxStride = 1 << 30
)

// sampledPayload is the number of bytes of a payload that a sample has.
const sampledPayload = 1024

// maxFollowed is the number of topics of a mountpoint that are followed at a time.
const maxFollowed = 16

// sample is a message that stands for weight messages.
type sample struct {
	topic  string // at most maxTopic+1 bytes of it
	weight uint32
	value  value
}

// sampler measures the traffic of one mountpoint on this machine. Safe for concurrent use.
type sampler struct {
	memory account
	start  time.Time
	used   time.Time // guarded by plugin.mu

	stride   atomic.Uint32                        // a power of two; written with bufferMu held
	followed atomic.Pointer[map[string]*follower] // by topic; the map is immutable; written with mu held

	bufferMu sync.Mutex // the only lock that publishers take, apart from that of a follower; a leaf
	buffer   []sample
	missed   time.Time // when there was last no memory for a sample
	taken    int       // samples in this period
	seen     float64   // sum of their weights

	mu        sync.Mutex
	tree      tree
	ticked    time.Time
	thinned   time.Time // when the stride was last above 1
	maxWeight uint32    // of the samples then
}

func newSampler(now time.Time, hold *ledger.Hold) *sampler {
	s := &sampler{start: now, used: now, ticked: now}
	s.memory.hold, s.tree.memory = hold, &s.memory
	s.stride.Store(1)
	s.followed.Store(&map[string]*follower{})
	return s
}

// second returns the number of whole seconds since the start.
func (s *sampler) second(t time.Time) int32 { return int32(max(0, t.Sub(s.start)/time.Second)) }

// observe implements broker.Observer.Observe.
func (s *sampler) observe(now time.Time, topic string, payload []byte) {
	if f := (*s.followed.Load())[topic]; f != nil {
		f.add(now, s.second(now), payload)
	}
	stride := s.stride.Load()
	if stride > 1 && rand.Uint32()&(stride-1) != 0 {
		return
	}
	topic, data := topic[:min(len(topic), maxTopic+1)], payload[:min(len(payload), sampledPayload)]
	fits := s.memory.grow(sampleBytes + len(topic) + len(data))
	s.bufferMu.Lock()
	defer s.bufferMu.Unlock()
	if fits {
		s.buffer = append(s.buffer, sample{strings.Clone(topic), stride, value{At: now, Size: len(payload), Data: bytes.Clone(data)}})
	} else {
		s.missed = now
	}
	s.seen += float64(stride)
	s.taken++
	if s.taken > budget && s.taken%overrun == 0 {
		s.stride.Store(min(2*s.stride.Load(), maxStride))
	}
}

// tick ends a period.
func (s *sampler) tick(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bufferMu.Lock()
	expected, stride := s.seen*float64(period)/float64(max(now.Sub(s.ticked), period)), uint32(1)
	for stride < maxStride && expected/float64(stride) > budget {
		stride *= 2
	}
	s.stride.Store(stride)
	s.taken, s.seen = 0, 0
	s.bufferMu.Unlock()
	s.ticked = now
	s.drain(now)
	s.tree.prune(s.second(now))

	followed := maps.Clone(*s.followed.Load())
	for topic, f := range followed {
		if now.Sub(f.used) >= lease {
			f.close()
			delete(followed, topic)
		}
	}
	s.followed.Store(&followed)
}

// drain moves the buffer into the tree. Called with mu held.
func (s *sampler) drain(now time.Time) {
	s.bufferMu.Lock()
	list := s.buffer
	s.buffer = nil
	s.bufferMu.Unlock()
	heaviest := uint32(1)
	for i := range list {
		s.memory.grow(-sampleBytes - len(list[i].topic) - len(list[i].value.Data))
		s.tree.add(s.second(list[i].value.At), &list[i])
		heaviest = max(heaviest, list[i].weight)
	}
	if heaviest > 1 {
		s.thinned, s.maxWeight = now, heaviest
	}
}

// measure adds the traffic to the rows of a level, which are sorted by name, and adds the branches that only have traffic.
func (s *sampler) measure(now time.Time, q *request, r *report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drain(now)
	second := s.second(now)
	live, incomplete := s.tree.level(second, q)
	for _, name := range live {
		r.Rows = append(r.Rows, row{Topic: name})
	}
	r.Rows = combine(r.Rows, q.Limit+1)
	for i := range r.Rows {
		x := &r.Rows[i]
		if n := s.tree.pin(second, x.Topic); n != nil {
			x.Rate, x.Messages, x.Seen, x.Children = n.meter.rate(second), n.messages, n.seen, x.Children || n.hasChildren
			if q.Payloads {
				x.Last = n.last.cut(q.Bytes)
			}
		}
	}
	r.Incomplete = incomplete
	if !s.thinned.IsZero() && now.Sub(s.thinned) <= (window+1)*time.Second {
		r.Stride = s.maxWeight
	}
	s.bufferMu.Lock()
	defer s.bufferMu.Unlock()
	if now.Sub(s.missed) <= (window+1)*time.Second {
		r.Notes = append(r.Notes, "Rates are too low, because there was no memory for some samples. Raise memory_limit.")
	}
}

// follow returns the follower of a topic, which it starts if necessary, and renews its lease.
func (s *sampler) follow(now time.Time, topic string) (*follower, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	followed := *s.followed.Load()
	if f := followed[topic]; f != nil {
		f.used = now
		return f, nil
	}
	if !isSampled(topic) {
		return nil, errors.New("of the topics that begin with $, only $SYS and $sparkplug are sampled")
	}
	followed = maps.Clone(followed)
	if len(followed) == maxFollowed { // most likely the operator has moved on from it
		oldest := slices.MinFunc(slices.Collect(maps.Keys(followed)), func(a, b string) int {
			return followed[a].used.Compare(followed[b].used)
		})
		followed[oldest].close()
		delete(followed, oldest)
	}
	f := &follower{memory: &s.memory, used: now, meter: meter{from: s.second(now) + 1}}
	s.drain(now)
	if n := s.tree.pin(s.second(now), topic); n != nil && n.last != nil && s.memory.grow(len(n.last.Data)) {
		f.recent = []value{*n.last.cut(sampledPayload)}
	}
	followed[topic] = f
	s.followed.Store(&followed)
	return f, nil
}

// isSampled reports whether one of sampledFilters matches a topic name.
func isSampled(name string) bool {
	return slices.ContainsFunc(sampledFilters, func(filter string) bool { return topic.Match(filter, name) })
}
