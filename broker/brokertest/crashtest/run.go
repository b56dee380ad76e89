package crashtest

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
)

// Target is a broker that can be killed and started again with what it has on
// disk.
type Target interface {
	// Start starts the broker and returns its address.
	Start() (addr string, err error)
	// Kill stops it abruptly, like SIGKILL.
	Kill()
}

// Relayed is a Target of two brokers, between which messages are relayed.
type Relayed interface {
	Target
	// Subscribers returns the address of the broker that they connect to; it may be called
	// once Start has returned.
	Subscribers() string
}

// Plan sets the duration and the load of a test.
type Plan struct {
	Rounds      int // kills
	Publishers  int
	Subscribers int
	Min, Max    time.Duration // uptime of the broker between two kills
	Drain       time.Duration // time for the last incarnation to deliver the rest
	Seed        uint64
	// CutOdds: one in this many packets is followed by a lost connection, so that responses are lost as well.
	// In half of these cases the client stays offline until the broker's next incarnation.
	CutOdds int
	// Steady is set for a cluster that stays available while its nodes are restarted. Clients connect again
	// at once. While the node with their session is away, they get a new one: its messages come later,
	// perhaps again.
	Steady bool
	// Dial replaces TCP if it is set. In simulated time its connections need a latency, or the clock stands still.
	Dial func(context.Context) (net.Conn, error)
}

func (p *Plan) dialer(addr string) dialer {
	if p.Dial != nil {
		return p.Dial
	}
	return func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "tcp", addr)
	}
}

// Run publishes to t through its restarts and returns the Checker. Publishers
// and subscribers have persistent sessions and reconnect after each kill; half
// of the messages are QoS 1, half QoS 2.
func Run(t Target, p Plan) (*Checker, error) {
	check := NewChecker(p.Subscribers)
	rng := rand.New(rand.NewPCG(p.Seed, 1))
	var pubs []*publisher
	var subs []*subscriber
	for i := range p.Publishers {
		pubs = append(pubs, newPublisher(i, check, p.Seed, p.CutOdds))
	}
	for i := range p.Subscribers {
		subs = append(subs, &subscriber{index: i, check: check, inbound: map[uint16]bool{}, odds: p.CutOdds, steady: p.Steady,
			rng: rand.New(rand.NewPCG(p.Seed, uint64(100+i)))})
	}
	for round := range p.Rounds + 1 {
		addr, err := t.Start()
		if err != nil {
			return nil, err
		}
		there := addr
		if far, ok := t.(Relayed); ok {
			there, check.relayed = far.Subscribers(), true
		}
		ctx, cancel := context.WithCancel(context.Background())
		life := p.Min + time.Duration(rng.Int64N(int64(p.Max-p.Min)+1))
		var all sync.WaitGroup
		for i, s := range subs {
			all.Go(func() {
				if round == 0 || round == p.Rounds || (round+i)%2 != 0 { // else it stays away, so that messages wait for it
					for s.run(ctx, p.dialer(there), round == p.Rounds) || p.Steady && retry.Sleep(ctx, reconnectPause) {
					}
				}
			})
		}
		for _, x := range pubs {
			if round == 0 {
				x.waitFor = subs
			}
			all.Go(func() {
				x.run(ctx, p.dialer(addr), round == p.Rounds)
				for p.Steady && retry.Sleep(ctx, reconnectPause) && (round < p.Rounds || len(x.inflight) > 0) {
					x.run(ctx, p.dialer(addr), round == p.Rounds)
				}
			})
		}
		if round < p.Rounds {
			time.Sleep(life)
		} else {
			drain(check, p.Drain)
		}
		t.Kill()
		cancel()
		all.Wait()
	}
	return check, nil
}

// reconnectPause is the time between two connections of a client.
const reconnectPause = 50 * time.Millisecond

// drain waits until everything acknowledged has arrived and nothing more comes
// for a moment, so that duplicates can arrive too.
func drain(check *Checker, limit time.Duration) {
	for end := time.Now().Add(limit); time.Now().Before(end); {
		time.Sleep(100 * time.Millisecond)
		if check.Missing() == 0 {
			break
		}
	}
	time.Sleep(300 * time.Millisecond)
}
