package tenancy

import (
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
)

// MaxCommitLoad and Account.Processors bound what a tenant has in progress, but not how busy it keeps the node. Compactions and replicas
// work after the commit, and under a steady flood every commit is slow. So the latency of commits controls a rate of work, which each
// tenant may use. It falls while they are slower than without that load, and rises otherwise. A tenant that needs less never notices.
//
// Source: Dukkipati, "Rate Control Protocol", 2007; RFC 6817 for the base latency.

// Work is measured in bytes that are written to the store. These are the equivalents of other work, from profiles of a cluster.
const (
	AppendCost      = 512      // adding a message to a queue, besides its size
	LoginCost       = 16 << 10 // attaching a client to its session, and detaching it
	MicrosecondCost = 20       // handling packets

	processorCost = MicrosecondCost * 1e6 // per second
)

const (
	controlPeriod = 250 * time.Millisecond
	minRate       = 4 << 20 // per second, like the next two
	maxRate       = 4 << 30 // above which there is no limit
	// The step lets the rates of nodes converge that slow each other down.
	rateStep, rateIncrease, rateDecrease = 512 << 10, 1.1, 0.7

	// A node is congested if commits take tolerableDelay more than twice the base latency.
	tolerableDelay = 70 * time.Millisecond
	// basePeriods is the number of periods whose lower quartile of latency is the base. Compactions go on for a while after a flood, and
	// other load on the machine leaves a quiet period now and then.
	basePeriods = 20
	// usagePeriods smooths the usage of a tenant, which has pauses.
	usagePeriods = 4

	workBurst = 100 * time.Millisecond // at the rate
	maxPause  = time.Second
)

// congestion controls the rate. Its lock is a leaf. The zero value has no limit.
type congestion struct {
	mu   sync.Mutex
	rate float64 // 0 = unlimited
	// base is the latency for which tenants are not to blame: that of the disk, the network and other mountpoints.
	base   time.Duration
	recent []time.Duration // the latencies of the last basePeriods
	busy   float64         // processors, smoothed like the usage

	// The present period:
	began         time.Time
	processorTime time.Duration // at that time
	latency       time.Duration // the sum for its commits
	commits       int
	// waits is the integral of the latency over the time with commits in progress, in square seconds. The mean of the commits would
	// not fall with the rate, because a tenant makes most of them in bursts between its pauses.
	waits      float64
	lastCommit time.Time
}

// workMeter is the part of an Account for congestion.
type workMeter struct {
	accounts    *Accounts
	spent       atomic.Int64 // in the present period
	usage       float64      // per second; guarded by congestion.mu
	rate        atomic.Int64 // 0 = unlimited
	paidUntil   atomic.Int64 // see addDebt
	pausedUntil atomic.Int64 // a beat.Stamp; 0 = it is not paused
}

// Spend counts work of the tenant. Above its rate, the tenant gets a Pause. It does not block, and does nothing for nil.
func (a *Account) Spend(now time.Time, cost int64) {
	if a == nil {
		return
	}
	w := &a.work
	w.spent.Add(cost)
	rate := w.rate.Load()
	if rate == 0 || w.pausedUntil.Load() != 0 { // work that cannot pause, such as expiry, must not stop its clients for good
		return
	}
	debt := addDebt(&w.paidUntil, now, min(maxPause, time.Duration(float64(cost)/float64(rate)*float64(time.Second))))
	if debt > workBurst && w.pausedUntil.CompareAndSwap(0, beat.Stamp(now)+int64(debt)) {
		a.Throttled.Add(1)
		time.AfterFunc(debt, func() {
			w.pausedUntil.Store(0)
			w.accounts.observe(time.Now(), 0, 0) // the rate must also rise without commits
		})
	}
}

// Pause returns how long the tenant's clients must wait because the node is congested. The tenant is Overcommitted meanwhile.
func (a *Account) Pause(now time.Time) time.Duration {
	if until := a.work.pausedUntil.Load(); until != 0 {
		return max(time.Millisecond, time.Duration(until-beat.Stamp(now)))
	}
	return 0
}

// Committed notes the latency of a commit of any mountpoint.
func (s *Accounts) Committed(now time.Time, latency time.Duration) { s.observe(now, latency, 1) }

func (s *Accounts) observe(now time.Time, latency time.Duration, commits int) {
	c := &s.congestion
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latency, c.commits = c.latency+latency, c.commits+commits
	if commits > 0 && now.After(c.lastCommit) {
		c.waits, c.lastCommit = c.waits+latency.Seconds()*min(latency, now.Sub(c.lastCommit)).Seconds(), now
	}
	period := now.Sub(c.began)
	if period < controlPeriod {
		return
	}
	periods, peak, sum := float64(period)/float64(controlPeriod), 0.0, 0.0
	weight := min(1, periods/usagePeriods)
	for _, a := range s.All() {
		w := &a.work
		w.usage += (float64(w.spent.Swap(0))/period.Seconds() - w.usage) * weight
		peak, sum = max(peak, w.usage), sum+w.usage
	}
	c.adjust(periods, peak)
	floor := s.floor(period, weight, sum)
	for _, a := range s.All() {
		if c.rate == 0 || a.work.usage < peak*rateDecrease { // pauses do not stop all work, so the heaviest tenant may exceed the rate
			a.work.rate.Store(0)
		} else {
			a.work.rate.Store(int64(max(c.rate, floor)))
		}
	}
	c.began, c.latency, c.commits, c.waits = now, 0, 0, 0
}

// floor returns the rate below which no tenant is slowed, after a period in which all of them had some usage. Much work is not counted, such as
// handshakes, searches, slow messages and all that of other mountpoints. If it keeps the processors busy, commits are slow whatever the
// heaviest tenant does, so that may work as much as all the rest.
func (s *Accounts) floor(period time.Duration, weight, usage float64) float64 {
	if s.ProcessorTime == nil {
		return 0
	}
	c, total, processors := &s.congestion, s.ProcessorTime(), float64(runtime.GOMAXPROCS(0))
	c.busy += (min(processors, float64(total-c.processorTime)/float64(period)) - c.busy) * weight
	c.processorTime = total
	if c.busy < processors/2 {
		return 0
	}
	return c.busy*processorCost - usage
}

// adjust sets the rate after some periods. peak is the highest usage of a tenant.
func (c *congestion) adjust(periods, peak float64) {
	if c.commits > 0 {
		latency := c.latency / time.Duration(c.commits)
		c.recent = append(c.recent[max(0, len(c.recent)+1-basePeriods):], latency)
		if low := slices.Sorted(slices.Values(c.recent))[len(c.recent)/4]; low < c.base || peak <= minRate || c.rate == minRate {
			c.base = low
		}
	}
	if c.waits/(periods*controlPeriod.Seconds()) > (2*c.base+tolerableDelay).Seconds() && peak > minRate {
		if c.rate != 0 {
			peak = min(peak, c.rate)
		}
		c.rate = max(minRate, peak*rateDecrease)
	} else if c.rate != 0 {
		c.rate = c.rate*math.Pow(rateIncrease, periods) + rateStep*periods
	}
	if c.rate > maxRate {
		c.rate = 0
	}
}
