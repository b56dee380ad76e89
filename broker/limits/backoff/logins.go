package backoff

import (
	"cmp"
	"net/netip"
	"sync"
	"time"
)

// Login is an attempt to authenticate with a secret.
type Login struct {
	From       netip.Addr
	Mountpoint string // equal names in other mountpoints are other clients and users
	ClientID   string
	Username   string
	Password   string
	// Continued marks a later step of a challenge-response exchange. Only the first step is delayed.
	Continued bool
	Via       Via
}

// Via is what may get a client accepted whatever its password is. A pass is valid only with the same Via, or a client could get one for
// each guess.
type Via struct {
	Listener, Method, Certificate string
	Proven                        bool // the listener has proven the user name
}

// Logins slows down guessing in three ways, and refuses no login.
//
//   - Delay: after many failures from an address or for a user name, a login waits before its
//     password is checked, whether it is right or wrong. Disconnecting early therefore reveals nothing.
//     The failures for a name delay only the addresses that have recently failed with it, or anyone could delay any user.
//   - Pace: an address has a budget of wrong passwords, which also covers checks in progress. Beyond it,
//     logins wait in a queue, so more connections give no more guesses.
//   - Shared pace: addresses with several recent failures also share one budget, so that the work for a storm does
//     not grow with the number of its addresses. Other addresses never wait for it.
//
// A client that has logged in from the same address before has a pass and skips all of them. Because that
// reveals whether a password is right, another password for the same client suspends the pass.
//
// Safe for concurrent use; the lock is a leaf. The zero value is ready.
type Logins struct {
	// MaxPasses is how many passes are kept; 0 = 400 000, which take about 25 MB.
	MaxPasses int

	mu        sync.Mutex
	addresses Buckets[netip.Addr] // failures, for the delay
	users     Buckets[uint64]     // the same by digest of the name, which may be long
	spent     Buckets[netip.Addr] // of the budget
	queues    map[netip.Addr]*waitQueue
	passes    recent[pass]      // by digest of address, client and user
	probes    Buckets[uint64]   // suspended passes, by digest of address and user
	wrong     recent[struct{}]  // by digest of address, user and password
	guessed   recent[int64]     // Unix time of the last failure since the right password, by digest of address and user
	suspects  recent[suspicion] // by digest of address
	shared    sharedBudget
	logged    time.Time // when End last returned true
}

// pass is the last successful login of a client.
type pass struct {
	password  uint64 // digest
	suspended int64  // until this Unix time
}

const (
	// failuresPerSecond is the rate at which counted failures decay: devices with an old password retry forever.
	failuresPerSecond = 1
	// freeFailures is the number of failures that cause no delay.
	freeFailures = 10
	// delayPerFailure is added for each further one.
	delayPerFailure = 50 * time.Millisecond
	// maxDelay is less than clients wait for CONNACK.
	maxDelay = 5 * time.Second
	// maxFailures caps the count. More would not increase the delay, and would only take longer to decay.
	maxFailures = freeFailures + int(maxDelay/delayPerFailure)

	// budget is how many wrong passwords and checks in progress an address may have.
	budget = 128
	// guessesPerSecond is the rate at which the budget refills.
	guessesPerSecond = 10

	// suspension is how long a pass is invalid after another password was tried for its client.
	suspension = time.Minute
	// maxProbes suspensions in a burst invalidate all passes of the user at that address, since many
	// clients may share its password.
	maxProbes = 10

	defaultPasses = 400_000
	maxWrong      = 100_000
	// logAgain is the minimum interval between log messages about bursts of failures.
	logAgain = 10 * time.Minute
)

// Attempt is one login that Logins tracks. Call Start or Wait, check the password if that
// returns true, and then call End. Owned by one goroutine at a time. A nil Attempt, for a login without a
// secret, never waits.
type Attempt struct {
	logins                   *Logins
	from                     netip.Addr
	user, client, pair, text uint64 // digests; pair is of address and user, text adds the password
	continued                bool
	delay                    time.Duration
	paced                    bool // needs a turn
	ended                    bool

	hasTurn, shares bool          // guarded by logins.mu; shares = the turn counts in Logins.shared
	granted         chan struct{} // closed when a waiting attempt gets its turn
}

// Begin returns the attempt for a login. It holds no resources before Start or Wait.
func (l *Logins) Begin(now time.Time, x Login) *Attempt {
	type with struct {
		digest uint64
		text   string
	}
	a := &Attempt{logins: l, from: Source(x.From), continued: x.Continued}
	if x.Username != "" {
		a.user = digest(with{digest(x.Mountpoint), x.Username})
	}
	a.pair = digest(with{digest(with{digest(a.from), x.Mountpoint}), x.Username})
	a.client, a.text = digest(with{a.pair ^ digest(x.Via), x.ClientID}), digest(with{a.pair, x.Password})
	l.mu.Lock()
	defer l.mu.Unlock()
	if x.Continued {
		a.paced = true
		return a
	}
	if l.hasPass(now, a) {
		return a
	}
	// Repeating a wrong password is no guess. Devices with an old one must not use up the budget.
	_, repeated := l.wrong.get(a.text)
	a.paced = !repeated
	n := l.addresses.Count(now, a.from)
	if at, _ := l.guessed.get(a.pair); now.Sub(time.Unix(at, 0)) <= suspectFor {
		n = max(n, l.users.Count(now, a.user))
	}
	a.delay = min(maxDelay, time.Duration(max(0, n-freeFailures)*float64(delayPerFailure)))
	return a
}

// hasPass reports whether the attempt has a valid pass. If it has another password, it suspends the pass.
func (l *Logins) hasPass(now time.Time, a *Attempt) bool {
	p, known := l.passes.get(a.client)
	if !known {
		return false
	}
	valid := now.Unix() >= p.suspended
	if p.password == a.text {
		return valid && l.probes.Count(now, a.pair) <= maxProbes-1
	}
	if valid {
		l.probes.Add(now, a.pair, failuresPerSecond, maxProbes)
	}
	p.suspended = now.Add(suspension).Unix()
	l.passes.put(a.client, p, cmp.Or(l.MaxPasses, defaultPasses))
	return false
}

// Delay returns how long Wait waits before the attempt joins the queue.
func (a *Attempt) Delay() time.Duration {
	if a == nil {
		return 0
	}
	return a.delay
}

// Result is the outcome of a check.
type Result uint8

// The results.
const (
	Undecided Result = iota // the password was not judged, as in an outage
	Right
	Wrong
	// Abandoned means that the client left during the check. That uses up budget, since a check that is
	// not over at once may show that the password is wrong.
	Abandoned
)

// End records the result and gives up the turn. It reports whether a burst of failures begins that is to
// be logged. Only the first call has an effect.
func (a *Attempt) End(now time.Time, r Result) (log bool) {
	if a == nil || a.ended {
		return false
	}
	a.ended = true
	l := a.logins
	l.mu.Lock()
	defer l.mu.Unlock()
	_, repeated := l.wrong.get(a.text)  // another attempt may have failed with it since Begin
	repeated = repeated && !a.continued // the same answer to another challenge is another guess
	if a.paced && !repeated && (r == Wrong || r == Abandoned) {
		l.spent.Add(now, a.from, guessesPerSecond, budget)
		l.suspect(now, a.from, 1)
		if a.shares {
			l.shared.spend(now)
		}
	}
	if a.paced && r == Right {
		l.suspect(now, a.from, -1)
	}
	l.leave(now, a)
	switch {
	case r == Right && !a.continued:
		p, _ := l.passes.get(a.client)
		p.password = a.text
		l.passes.put(a.client, p, cmp.Or(l.MaxPasses, defaultPasses))
		l.wrong.delete(a.text)
		l.guessed.delete(a.pair)
	case r == Wrong:
		return l.failed(now, a)
	}
	return false
}

func (l *Logins) failed(now time.Time, a *Attempt) (log bool) {
	if p, _ := l.passes.get(a.client); p.password == a.text {
		l.passes.delete(a.client) // the password has changed
	}
	l.wrong.put(a.text, struct{}{}, maxWrong)
	l.guessed.put(a.pair, now.Unix(), maxWrong)
	n := l.addresses.Add(now, a.from, failuresPerSecond, maxFailures)
	if a.user != 0 { // clients with tokens need no user name, and have nothing else in common
		n = max(n, l.users.Add(now, a.user, failuresPerSecond, maxFailures))
	}
	if n <= freeFailures || !l.logged.IsZero() && now.Sub(l.logged) < logAgain {
		return false
	}
	l.logged = now
	return true
}
