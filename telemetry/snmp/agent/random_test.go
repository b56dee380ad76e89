package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/retry"
)

// network loses informs and acknowledgements on the way to receivers, by address.
type network struct {
	mu     sync.Mutex
	r      *rand.Rand
	healed bool
	open   map[string]map[string]bool // alarms that are open at each receiver
}

// link is the way from one target.
type link struct {
	*network
	spec targetSpec
}

func (l link) send(ctx context.Context, e *event, _ time.Duration) error {
	delay, lost := l.fate()
	if retry.Sleep(ctx, delay); lost || ctx.Err() != nil {
		return errors.New("lost")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.open[l.spec.host]
	if at == nil {
		at = map[string]bool{}
		l.open[l.spec.host] = at
	}
	if at[e.Alarm] = true; e.Cleared {
		delete(at, e.Alarm)
	}
	if !l.healed && l.r.IntN(3) == 0 {
		return errors.New("acknowledgement lost")
	}
	return nil
}

// fate returns what becomes of the next inform.
func (x *network) fate() (delay time.Duration, lost bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return time.Duration(x.r.IntN(20)) * time.Second, !x.healed && x.r.IntN(3) == 0
}

func (link) close() {}

// TestNotifier_Random: whatever happened, each receiver ends up with exactly the alarms that are active.
func TestNotifier_Random(t *testing.T) {
	for seed := range uint64(longtest.Pick(5, 40)) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			net := &network{r: rand.New(rand.NewPCG(seed, 1)), open: map[string]map[string]bool{}}
			dir, active := t.TempDir(), map[string]bool{}
			cfg := informs("t", "a")
			var n *Notifier
			start := func() {
				n = newNotifier(Options{Dir: dir, Name: "n", Now: time.Now, Log: slog.New(slog.DiscardHandler)}, &counters{})
				n.open = func(s targetSpec, _ *Engine) sender { return link{net, s} }
				n.apply(cfg, nil)
				for a := range active {
					n.Send(raised(a))
				}
			}
			stop := func() {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				n.close(ctx)
			}
			start()
			for range 60 {
				a := fmt.Sprint(r.IntN(5))
				switch x := r.IntN(20); {
				case x < 8:
					active[a] = true
					n.Send(raised(a))
				case x < 15 && active[a]:
					delete(active, a)
					n.Send(ended(a))
				case x == 15:
					stop()
					delete(active, a)
					start()
				case x == 16:
					n.ClearOthers(ended)
				case x == 17:
					cfg = informs(fmt.Sprint("t", r.IntN(2)), "a")
					n.apply(cfg, nil)
				case x == 18:
					n.apply(&Config{}, nil)
				case x == 19:
					n.apply(cfg, nil)
				}
				<-time.After(time.Duration(r.IntN(10)) * time.Second)
			}
			net.mu.Lock()
			net.healed = true
			net.mu.Unlock()
			n.apply(cfg, nil)
			n.ClearOthers(ended)
			<-time.After(10 * time.Minute)
			stop()
			if got, want := slices.Sorted(maps.Keys(net.open["a"])), slices.Sorted(maps.Keys(active)); !slices.Equal(got, want) {
				t.Errorf("seed %d: open %v, active %v, known %v", seed, got, want, n.known)
			}
			if len(n.alarms) != len(active) {
				t.Errorf("seed %d: %d alarms, %d active", seed, len(n.alarms), len(active))
			}
		})
	}
}
