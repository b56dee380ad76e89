package resources

import (
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestTimers_MountpointsTakeTurns(t *testing.T) {
	now := time.Now()
	s := NewHost(func() time.Time { return now }, nil).NewSet("s", func() int { return 10 }, func(int) {})
	p := s.NewPort()
	p.Loaded()
	for i, mountpoint := range []string{"a", "a", "a", "a", "b", "b"} {
		p.Caller.Mountpoint = mountpoint
		if _, err := p.Start(Schedule{Delay: time.Duration(1+i) * time.Second}, nil, 0); err != nil {
			t.Fatal(err)
		}
	}
	now = now.Add(time.Minute)
	order := ""
	for timer, _ := s.First(); timer != nil; timer, _ = s.First() {
		s.Fire(timer)
		order += timer.Mountpoint
	}
	if order != "ababaa" {
		t.Errorf("got the order %s", order)
	}
}

func TestTimers_TenantLeavesSomeOfWhatOthersLeave(t *testing.T) {
	host, pool := NewHost(time.Now, nil), new(ledger.Ledger).Pool(ledger.Budget{})
	host.TimerBytes, host.Timers = func() int64 { return 1 }, func(mountpoint string) *ledger.Hold {
		if mountpoint == "" {
			return nil
		}
		return pool.Hold(mqtt.Principal{})
	}
	p := host.NewSet("s", func() int { return 1000 }, func(int) {}).NewPort()
	p.Loaded()
	for _, c := range []struct {
		mountpoint  string
		tries, want int
	}{{"", 500, 500}, {"acme", 1000, 450}, {"beta", 10, 10}, {"", 100, 40}} {
		started := 0
		p.Caller.Mountpoint = c.mountpoint
		for range c.tries {
			if id, _ := p.Start(Schedule{Delay: time.Hour}, nil, 0); id != 0 {
				started++
			}
		}
		if started != c.want {
			t.Errorf("%q has started %d timers, want %d", c.mountpoint, started, c.want)
		}
	}
}
