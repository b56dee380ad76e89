package resources

import (
	"testing"
	"time"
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
