package raftlog

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestQueue_Lazy: a follower's entries are applied together and in order, and delay no other job.
func TestQueue_Lazy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(worker{})
		entry := func(body string) job { return job{lazy: true, bodies: [][]byte{[]byte(body)}, mark: []byte(body)} }
		take := func(count int, after time.Duration) job {
			t.Helper()
			began := time.Now()
			jobs := q.next()
			if len(jobs) != count || time.Since(began) != after {
				t.Fatalf("%d jobs after %v, want %d after %v", len(jobs), time.Since(began), count, after)
			}
			return jobs[0]
		}
		q.add(entry("a"))
		q.add(entry("b"))
		j := take(1, lazyFor)
		if len(j.bodies) != 2 || string(j.bodies[0]) != "a" || string(j.mark) != "b" || j.merged != 1 {
			t.Errorf("got %+v", j)
		}
		q.add(entry("c"))
		q.add(job{lead: leadNow})
		j = take(2, 0)
		if string(j.mark) != "c" {
			t.Errorf("the first job is %+v", j)
		}
		q.add(entry(string(make([]byte, lazyBytes))))
		take(1, 0)
	})
}
