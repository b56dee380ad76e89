package retry

import (
	"testing"
	"time"
)

func TestBackoff(t *testing.T) {
	var b Backoff
	seen := map[time.Duration]bool{}
	for range 100 {
		for _, seconds := range []time.Duration{1, 2, 4, 5, 5} {
			d, most := b.Next(time.Second, 5*time.Second), seconds*time.Second
			if d > most || d < most*74/100 || !b.Failing() {
				t.Fatalf("got %v, want up to a quarter less than %v", d, most)
			}
			seen[d] = true
		}
		if d := b.Next(time.Second, time.Millisecond); d > time.Millisecond {
			t.Fatalf("%v is above a lowered limit", d)
		}
		b.Reset()
	}
	if len(seen) < 400 || b.Failing() {
		t.Errorf("%d different pauses of 500; failing after Reset: %t", len(seen), b.Failing())
	}
}
