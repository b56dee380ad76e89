package ledger

import (
	"errors"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestMargin_NodesShareADisk: each of three nodes has its own ledger, and all of them store on one disk.
func TestMargin_NodesShareADisk(t *testing.T) {
	const minFree, step = 64_000, 10
	for mountpoint, want := range map[string]struct{ least, most int64 }{
		"acme":  {minFree * 5 / 4, minFree * 3 / 2},
		"plain": {minFree, minFree + 1000},
	} {
		free := int64(2 * minFree)
		var p *Pool
		for range 3 {
			p = newPool(0, -1)
			l, who := p.ledger, user(mountpoint, 0)
			l.DiskRoom = func(string) int64 { return free - minFree }
			l.ShortDisk = func(string) (int64, int64) { return free, minFree }
			for l.CountOnDisk(p); l.CheckDisk(mountpoint, who, step) == nil; free -= step {
				p.Charge(who, step)
			}
		}
		if free < want.least || free > want.most {
			t.Errorf("%s leaves %d bytes free, want %+v", mountpoint, free, want)
		}
		if err := p.ledger.CheckDisk("beta", user("beta", 0), 500); err != nil && mountpoint == "acme" {
			t.Errorf("another tenant: %v", err)
		}
	}
}

func TestDisk_OwnerlessBytesElsewhereAreNotTheTenants(t *testing.T) {
	p := newPool(0, -1)
	l := p.ledger
	l.DiskRoom = func(string) int64 { return 1000 }
	l.CountOnDiskFor("", p)
	l.CountOnDiskElsewhere("acme", p)
	p.Charge(mqtt.Principal{}, 1_000_000)
	if err := l.CheckDisk("acme", mqtt.Principal{}, 100); err != nil {
		t.Error(err)
	}
}

func TestMargin_Zones(t *testing.T) {
	const minFree = 64_000
	for _, x := range []struct {
		name, mountpoint string
		free, has        int64
		stored, moved    error
	}{
		{"above the margin", "acme", 120_000, 50_000, nil, nil},
		{"upper half", "acme", 90_000, 50_000, ErrDiskMargin, nil},
		{"lower half", "acme", 70_000, 50_000, ErrDiskMargin, ErrDiskMargin},
		{"small tenant", "acme", 70_000, 900, nil, nil},
		{"modest tenant", "acme", 80_000, 3000, nil, nil},
		{"no tenant", "plain", 70_000, 50_000, nil, nil},
	} {
		p := newPool(0, -1)
		p.ledger.ShortDisk = func(string) (int64, int64) { return x.free, minFree }
		p.Charge(user(x.mountpoint, 0), x.has)
		stored, moved := p.CheckMargin(x.mountpoint, 100), p.ledger.CheckMove(x.mountpoint, x.has, 100)
		if !errors.Is(stored, x.stored) || !errors.Is(moved, x.moved) || p.CheckMargin(x.mountpoint, 0) != nil {
			t.Errorf("%s: got %v and %v", x.name, stored, moved)
		}
	}
}
