package bridge

import (
	"testing"
	"time"
)

// TestHolds_Outage: while everything is refused, memory and the rate of retries are limited. Afterwards all topics
// resume within seconds.
func TestHolds_Outage(t *testing.T) {
	var s holds
	now := time.Unix(1, 0)
	for key := topicKey(1); !s.full(); key++ {
		h := s.ensure(key)
		h.backOff(position(key), now, time.Second)
		s.put(h, position(key))
	}
	run := func(scans int, accept bool) (attempts int) {
		for range scans {
			now = now.Add(initialBackoff)
			for h, p := s.take(now); h != nil; h, p = s.take(now) {
				if attempts++; !accept {
					h.backOff(p, now, time.Second)
				}
				s.release(h, p, accept)
			}
		}
		return attempts
	}
	if got := run(10, false); got != 10*retriesPerScan {
		t.Errorf("%d retries in 10 scans", got)
	}
	if got := run(10, true); got != maxHeldTopics || len(s.byTopic)+s.waiting+s.taken != 0 {
		t.Errorf("%d messages were sent, %d topics wait", got, len(s.byTopic))
	}
}

func TestHolds_MaxBytes(t *testing.T) {
	for topics, want := range map[int]int{1: 1000, 1000: 80} {
		s := holds{maxBytes: 8000}
		for i := 1; !s.full(); i++ {
			s.put(s.ensure(topicKey(1+i%topics)), position(i))
		}
		if s.waiting != want {
			t.Errorf("%d topics: full at %d messages, want %d", topics, s.waiting, want)
		}
	}
}
