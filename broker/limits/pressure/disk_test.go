package pressure

import (
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
)

// TestWatch_Storing: what is handed to the store counts before anybody has
// looked, at twice its size, until it is written and a look has seen it.
func TestWatch_Storing(t *testing.T) {
	w, _, free := watch(t)
	*free = 6 << 30 // of which 5 GB are to be kept
	w.sample()
	expect := func(what string, low, full bool) {
		t.Helper()
		if w.LowDisk() != low || w.FullDisk() != full {
			t.Errorf("%s: low %v, full %v", what, w.LowDisk(), w.FullDisk())
		}
	}
	w.Storing(500 << 20)
	expect("500 MB handed over", false, false)
	w.Storing(100 << 20)
	expect("600 MB handed over", true, false)
	w.sample()
	expect("a look before it is written", true, false)
	w.Stored(600 << 20)
	expect("written, not looked at", true, false)
	*free = 53 << 27 // all but 600 MB of it was free
	w.sample()
	expect("looked at", false, false)
	w.Storing(3 << 30)
	expect("3 GB handed over", true, true)
	if w.sample(); w.alarms.Len() != 1 {
		t.Errorf("alarms: %v", w.alarms.Active())
	}
}

// TestWatch_LooksSooner: a look comes as soon as much was handed over, or too
// little may be left, and not a second later.
func TestWatch_LooksSooner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var looks atomic.Int64
		w := &Watch{stop: make(chan struct{}), wake: make(chan struct{}, 1), alarms: new(alarm.List), scavenge: never, memory: func() int64 { return 0 },
			total: func() int64 { return 1 << 30 }, disk: func(string) (int64, int64, error) { looks.Add(1); return 300 << 20, 1 << 40, nil }}
		w.cfg.Store(&Config{})
		w.Reserve(256 << 20)
		w.done.Go(w.run)
		defer w.Close()
		expect := func(what string, mb int, want int64) {
			t.Helper()
			looks.Store(0)
			w.Storing(mb << 20)
			synctest.Wait()
			if n := looks.Load(); n != want {
				t.Errorf("%s: %d looks, want %d", what, n, want)
			}
		}
		expect("a little", 3, 0)
		expect("more, while space is scarce", 18, 1)
		expect("too little may be left", 2, 1)
		expect("that is known", 1, 0)
		w.Stored(24 << 20)
		w.Reserve(25 << 20)
		expect("much", 33, 1)
		expect("that was looked at", 10, 0)
	})
}

func TestDiskReserve(t *testing.T) {
	for _, c := range []struct {
		text       string
		size, want int64 // GB
	}{{"auto", 8, 1}, {"auto", 60, 3}, {"auto", 2000, 4}, {"5%", 8, 1}, {"5%", 2000, 100}, {"20GB", 2000, 20}, {"0", 2000, 0}} {
		var r DiskReserve
		if err := r.UnmarshalText([]byte(c.text)); err != nil {
			t.Fatal(err)
		}
		if got, _ := r.of(c.size << 30); got != c.want<<30 || r.String() != c.text {
			t.Errorf("%s of %d GB: %d bytes, written %s; want %d GB", c.text, c.size, got, r, c.want)
		}
	}
	if err := new(DiskReserve).UnmarshalText([]byte("much")); err == nil || !strings.Contains(err.Error(), "accepted: auto") {
		t.Errorf("error = %v", err)
	}
}

// TestConfig_Doubts: too little to start again is raised, and said.
func TestConfig_Doubts(t *testing.T) {
	for text, want := range map[string]bool{"80MB": true, "0": true, "255MB": true, "256MB": false, "1GB": false, "1%": false, "auto": false} {
		var c Config
		if err := c.MinFree.UnmarshalText([]byte(text)); err != nil {
			t.Fatal(err)
		}
		said := ""
		c.CheckLimits(func(key, text, remedy string) { said = key + ": " + text + "; " + remedy })
		if (said != "") != want || want && !strings.Contains(said, "min_free_disk") {
			t.Errorf("%s: %q", text, said)
		}
	}
	w, _, free := watch(t)
	*free = 200 << 20
	var c Config
	if err := c.MinFree.UnmarshalText([]byte("80MB")); err != nil {
		t.Fatal(err)
	}
	w.cfg.Store(&c)
	if w.sample(); w.LowDisk() {
		t.Error("without a store on disk: low")
	}
	if w.Reserve(MinDiskReserve); !w.LowDisk() || w.MinDisk() != MinDiskReserve {
		t.Errorf("with one: low %v, %d bytes are kept", w.LowDisk(), w.MinDisk())
	}
}

// TestShortDisk_Zone: where fair shares begin.
func TestShortDisk_Zone(t *testing.T) {
	for text, begins := range map[string]int64{"256MB": 1280 << 20, "2GB": 4 << 30, "auto": 9 << 30} { // of 100 GB
		w, _, free := watch(t)
		var c Config
		if err := c.MinFree.UnmarshalText([]byte(text)); err != nil {
			t.Fatal(err)
		}
		w.cfg.Store(&c)
		for _, *free = range []int64{begins, begins - 1} {
			w.Reserve(MinDiskReserve) // takes a sample
			if _, zone := w.ShortDisk(); (zone > 0) != (*free < begins) {
				t.Errorf("%s with %d bytes free: zone %d", text, *free, zone)
			}
		}
	}
}

// TestShortDisk_Clustered: a low min_free_disk does not shrink the margins of a machine with several stores.
func TestShortDisk_Clustered(t *testing.T) {
	w := NewFixed(0, 0)
	w.Reserve(MinDiskReserve)
	w.SetClustered()
	for free, rest := range map[int64]time.Duration{1000 << 20: 0, 640 << 20: 2 * time.Second, 512 << 20: 4 * time.Second} {
		w.SetDisk(free, MinDiskReserve)
		if shifted, zone := w.ShortDisk(); zone != 1<<30 || shifted-zone != free-MinDiskReserve || w.DiskRest() != rest {
			t.Errorf("with %d free: %d and %d, and a rest of %v", free, shifted, zone, w.DiskRest())
		}
	}
}

// TestShortDisk_Snapshot: tenants reach the margin when a snapshot would just fit above it. Nothing else is short of space then.
func TestShortDisk_Snapshot(t *testing.T) {
	const gb = 1 << 30
	w, tenants := NewFixed(0, 0), 0
	w.Reserve(MinDiskReserve)
	w.SetQuotas(func() Quotas { return Quotas{Tenants: tenants} })
	w.SetReplicas(3, 10*gb)
	if w.SetDisk(5*gb, gb); w.DiskRoom(NoQuota) >= 0 {
		t.Error("space is scarce without tenants")
	}
	tenants = 1
	for free, want := range map[int64]struct{ all, tenants int64 }{
		12 * gb: {0, 0}, 12*gb - 1: {0, 2*gb - 1}, 11*gb + gb/2: {0, gb + gb/2}, 5 * gb: {0, gb + gb/2}, gb + 1: {gb + 1, gb + 1}} {
		w.SetDisk(free, gb)
		all, _ := w.ShortDisk()
		if got, _ := w.ShortDiskFor(NoQuota); got != want.tenants || all != want.all || (w.DiskRoom(NoQuota) >= 0) != (got > 0) || (w.DiskRoom(NoTenant) >= 0) != (all > 0) {
			t.Errorf("with %d bytes free: %d, and %d for tenants; want %+v", free, all, got, want)
		}
	}
}

// TestShortDisk_Quotas: when tenants without a quota have reached the margin, the others can use theirs without meeting any share.
func TestShortDisk_Quotas(t *testing.T) {
	const gb = 1 << 30
	for name, x := range map[string]struct {
		stores int
		quotas Quotas
		kept   int64
	}{
		"none":          {0, Quotas{Tenants: 2}, 0},
		"one node":      {0, Quotas{2, 1, 10 * gb}, 11 * gb},
		"three nodes":   {3, Quotas{2, 1, 10 * gb}, 41 * gb},
		"overcommitted": {3, Quotas{2, 1, math.MaxInt64}, 50 * gb},
	} {
		w := NewFixed(0, 0)
		w.Reserve(MinDiskReserve)
		w.SetQuotas(func() Quotas { return x.quotas })
		w.SetReplicas(x.stores, 0)
		if w.SetDisk(101*gb, gb); w.QueueRoom(NoQuota) >= 0 {
			t.Errorf("%s: shares apply on an empty disk", name)
		}
		w.SetDisk(x.kept+gb*3/2, gb)
		if free, _ := w.ShortDiskFor(NoQuota); free != gb*3/2 || w.QueueRoom(NoQuota) != gb/2 {
			t.Errorf("%s: %d bytes are free at the margin, with room for %d", name, free, w.QueueRoom(NoQuota))
		}
		if x.kept == 0 {
			continue
		}
		w.SetDisk(2*gb, gb)
		if w.QueueRoom(HasQuota) >= 0 || w.QueueRoom(NoTenant) >= 0 || w.QueueRoom(NoQuota) != gb/4 {
			t.Errorf("%s: the rooms are %d, %d and %d", name, w.QueueRoom(NoTenant), w.QueueRoom(HasQuota), w.QueueRoom(NoQuota))
		}
	}
}

func TestDiskRest_Lag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewFixed(0, 0)
		w.NoteLag()
		if got := w.DiskRest(); got != lagRest {
			t.Errorf("got %v", got)
		}
		<-time.After(time.Second)
		if got := w.DiskRest(); got != 0 {
			t.Errorf("a second later: %v", got)
		}
	})
}

// TestShortDisk_Alarm: tenants can be refused on a disk that is half empty, which must not go unnoticed.
func TestShortDisk_Alarm(t *testing.T) {
	const gb = 1 << 30
	w, quotas := NewFixed(0, 0), Quotas{}
	w.alarms = new(alarm.List)
	w.Reserve(MinDiskReserve)
	w.SetQuotas(func() Quotas { return quotas })
	for i, step := range []struct {
		quotas Quotas
		free   int64
		raised bool
	}{
		{Quotas{}, 101 * gb, false},
		{Quotas{}, gb + 1, false},
		{Quotas{2, 2, 0}, gb * 3 / 2, true},
		{Quotas{2, 2, 0}, 2 * gb, true},
		{Quotas{2, 2, 0}, gb * 9 / 4, false},
		{Quotas{2, 2, 0}, 2 * gb, false},
		{Quotas{2, 2, 0}, 2*gb - 1, true},
		{Quotas{2, 1, 40 * gb}, 42 * gb, true},
		{Quotas{2, 0, 40 * gb}, 42 * gb, false},
	} {
		quotas = step.quotas
		w.SetDisk(step.free, gb)
		if raised := w.alarms.Len() > 0; raised != step.raised {
			t.Errorf("step %d: raised = %v", i, raised)
		}
	}
}
