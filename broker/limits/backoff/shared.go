package backoff

import (
	"net/netip"
	"time"
)

const (
	// suspectFailures is the number of recent wrong guesses, less right ones, from which an address uses the shared budget.
	suspectFailures = 3
	// maxSuspicion caps that number, so that a few right passwords clear an address that many clients share.
	maxSuspicion = 10
	// suspectFor is how long an address is suspected after its last wrong guess.
	suspectFor  = 5 * time.Minute
	maxSuspects = 200_000

	// sharedPerSecond is the rate at which the shared budget refills. It is above that of one address, so that
	// a single one cannot use it up.
	sharedPerSecond = 2 * guessesPerSecond
	sharedBurst     = 2 * budget
)

// suspicion counts the recent wrong guesses of an address.
type suspicion struct {
	failures int
	last     int64 // Unix time of the last one
}

func (l *Logins) suspicionOf(now time.Time, from netip.Addr) suspicion {
	s, _ := l.suspects.get(digest(from))
	if now.Sub(time.Unix(s.last, 0)) > suspectFor {
		return suspicion{}
	}
	return s
}

// suspect counts a wrong guess (1) or a right one (-1).
func (l *Logins) suspect(now time.Time, from netip.Addr, n int) {
	s := l.suspicionOf(now, from)
	if n < 0 && s.failures == 0 {
		return
	}
	s.failures = min(s.failures+n, maxSuspicion)
	if n > 0 {
		s.last = now.Unix()
	}
	l.suspects.put(digest(from), s, maxSuspects)
}

func (l *Logins) suspected(now time.Time, from netip.Addr) bool {
	return l.suspicionOf(now, from).failures >= suspectFailures
}

// sharedBudget covers the wrong guesses and the checks in progress of all suspected addresses. Guarded by Logins.mu.
type sharedBudget struct {
	checking int
	spent    Buckets[struct{}]
}

func (b *sharedBudget) available(now time.Time) bool {
	return float64(b.checking+1)+b.spent.Count(now, struct{}{}) <= sharedBurst
}

func (b *sharedBudget) spend(now time.Time) {
	b.spent.Add(now, struct{}{}, sharedPerSecond, sharedBurst)
}
