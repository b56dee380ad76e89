package membershiptest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// cases are the parts of the suite.
var cases = []part{
	{"Join", joining},
	{"NameTaken", nameTaken},
	{"Announce", announcing},
	{"Renamed", renamed},
	{"Revisions", revisions},
	{"Changed", changes},
	{"Restart", restart},
	{"Killed", killed},
	{"OldIncarnation", oldIncarnation},
	{"TwoRuns", twoRuns},
	{"Leave", leaving},
	{"LeaveDead", leaveDead},
	{"LeaveOther", leaveOther},
	{"Rejoin", rejoin},
	{"Become", becoming},
	{"SetMachine", settingMachine},
	{"Failover", failover},
	{"Unreachable", unreachable},
	{"StartUnreachable", startUnreachable},
	{"RenamedWhileCut", renamedWhileCut},
	{"RemovedWhileCut", removedWhileCut},
	{"FencedWhileCut", fencedWhileCut},
	{"MergeWhileCut", mergeWhileCut},
	{"Registers", swapping},
}

func joining(x *bench) {
	a, b := x.start("a"), x.start("b")
	ida, n := a.Self()
	idb, _ := b.Self()
	if ida == 0 || ida == idb || n != 1 {
		x.Fatalf("numbers %s and %s, incarnation %d", ida, idb, n)
	}
	x.want(join(a, "a"), nil)
	x.want(join(b, "b"), nil)
	x.want(join(a, "a"), nil) // again
	for _, d := range []membership.Directory{a, b} {
		v := x.until(d, "both", func(v *membership.View) bool { return len(v.Members) == 2 })
		ids := []membership.Node{ida, idb}
		slices.Sort(ids)
		m, ok := v.Named("b")
		if v.Members[0].ID != ids[0] || v.Members[1].ID != ids[1] || !ok || !v.Reachable || v.Lease || m != (membership.Member{ID: idb, Name: "b", Version: "1.0"}) {
			x.Fatalf("got %+v", *v)
		}
	}
}

// becoming: another directory continues as a member that was killed.
func becoming(x *bench) {
	a, ida := x.up("a")
	x.w.Kill(a)
	b := x.start("b")
	x.want(b.(membership.MachineDirectory).Become(ida, 7), nil)
	if id, n := b.Self(); id != ida || n != 7 {
		x.Fatalf("it is run %d of %s, want run 7 of %s", n, id, ida)
	}
	x.want(announce(b, as(ida, 7, "a")), nil)
	x.until(b, "the new run", func(v *membership.View) bool {
		m, _ := v.Member(ida)
		return m.Alive && m.Incarnation == 7
	})
}

func settingMachine(x *bench) {
	a, ida := x.up("a")
	b := x.start("b")
	set := func(d membership.Directory, address string) error {
		return within(patience, func(ctx context.Context) error {
			return d.(membership.MachineDirectory).SetMachine(ctx, address)
		})
	}
	x.want(set(a, "machine:1"), nil)
	x.until(b, "where the machine is", func(v *membership.View) bool {
		m, _ := v.Member(ida)
		return m.Machine == "machine:1" && m.Alive
	})
	x.want(announce(a, as(ida, 2, "a")), nil)
	x.until(b, "the next run on the same machine", func(v *membership.View) bool {
		m, _ := v.Member(ida)
		return m.Incarnation == 2 && m.Machine == "machine:1"
	})
	x.want(set(b, "machine:2"), membership.ErrUnknown)
}

func nameTaken(x *bench) {
	x.up("a")
	b := x.start("b")
	err := join(b, "a")
	x.want(err, membership.ErrNameTaken)
	if !strings.Contains(err.Error(), "a") {
		x.Fatalf("%q does not say which", err)
	}
	x.want(join(b, "b"), nil)
}

func announcing(x *bench) {
	a, ida := x.up("a")
	b := x.start("b")
	want := as(ida, 1, "a")
	want.Alive = true
	for _, d := range []membership.Directory{a, b} {
		if got := x.sees(d, ida, true); got != want {
			x.Fatalf("got %+v, want %+v", got, want)
		}
	}
	x.until(a, "its lease", func(v *membership.View) bool { return v.Lease })
	if b.View().Lease {
		x.Fatalf("a lease without being a member")
	}
}

// renamed: a member may come back under another name that is free.
func renamed(x *bench) {
	a, ida := x.up("a")
	b, _ := x.up("b")
	x.want(announce(a, as(ida, 2, "b")), membership.ErrNameTaken)
	x.want(announce(a, as(ida, 3, "c")), nil)
	for _, d := range []membership.Directory{a, b} {
		x.until(d, "the new name", func(v *membership.View) bool {
			m, found := v.Named("c")
			_, old := v.Named("a")
			return found && m.ID == ida && !old
		})
	}
}

// revisions: they grow with joins and leaves, on all nodes alike, and not with incarnations.
func revisions(x *bench) {
	a, ida := x.up("a")
	b, idb := x.up("b")
	last := int64(0)
	step := func(members int) {
		x.Helper()
		full := func(v *membership.View) bool { return len(v.Members) == members && v.Revision > last }
		va, vb := x.until(a, "a member more or less", full), x.until(b, "a member more or less", full)
		if va.Revision != vb.Revision {
			x.Fatalf("revisions %d and %d for the same members", va.Revision, vb.Revision)
		}
		last = va.Revision
	}
	step(2)
	x.want(announce(b, as(idb, 7, "b")), nil)
	x.until(a, "the new run", func(v *membership.View) bool { m, _ := v.Member(idb); return m.Incarnation == 7 })
	if r := a.View().Revision; r != last {
		x.Fatalf("an announcement takes the revision from %d to %d", last, r)
	}
	c := x.start("c")
	x.want(join(c, "c"), nil)
	step(3)
	idc, _ := c.Self()
	x.want(leave(a, idc), nil)
	step(2)
	if late := x.start("d"); x.until(late, "the book", func(v *membership.View) bool { return v.Reachable }).Revision != last {
		x.Fatalf("a node that comes later has revision %d, the others %d", late.View().Revision, last)
	}
	x.sees(a, ida, true)
}

// changes: a view is immutable, and its successor is announced.
func changes(x *bench) {
	a, _ := x.up("a")
	x.until(a, "its lease", func(v *membership.View) bool { return v.Lease })
	v, changed := a.View(), a.Changed()
	before := fmt.Sprintf("%+v", *v)
	x.up("b")
	select {
	case <-changed:
	case <-time.After(patience):
		x.Fatalf("a node has joined and Changed says nothing")
	}
	x.until(a, "b", func(v *membership.View) bool { return len(v.Members) == 2 })
	if after := fmt.Sprintf("%+v", *v); after != before {
		x.Fatalf("a view has changed from %s to %s", before, after)
	}
}

// restart: a node keeps its number, its incarnation grows, Close gives up the lease.
func restart(x *bench) {
	a, ida := x.up("a")
	b, _ := x.up("b")
	c, idc := x.up("c")
	x.sees(b, ida, true)
	x.sees(b, idc, true)
	x.w.Kill(c) // its lease runs out, that of a is gone before
	x.quiet(b)
	x.want(a.Close(), nil)
	x.want(a.Close(), nil)
	x.sees(b, ida, false)
	if m, _ := b.View().Member(idc); !m.Alive {
		x.Fatalf("a lease that is given up lasts as long as one that is not")
	}
	a, again := x.up("a")
	if _, n := a.Self(); again != ida || n != 2 {
		x.Fatalf("%s starts again as %s with incarnation %d", ida, again, n)
	}
	if m := x.sees(b, ida, true); m.Incarnation != 2 || m.Address != "a:2" {
		x.Fatalf("got %+v", m)
	}
}

// killed: a lease runs out, the member stays; a new incarnation need not wait for that.
func killed(x *bench) {
	a, ida := x.up("a")
	b, _ := x.up("b")
	x.sees(b, ida, true)
	x.w.Kill(a)
	a, _ = x.up("a")
	x.until(b, "run 2", func(v *membership.View) bool { m, _ := v.Member(ida); return m.Alive && m.Incarnation == 2 })
	x.w.Kill(a)
	if m := x.sees(b, ida, false); m.Incarnation != 2 {
		x.Fatalf("got %+v", m)
	}
}

func oldIncarnation(x *bench) {
	a, ida := x.up("a")
	x.want(announce(a, as(ida, 5, "a")), nil)
	x.want(a.Close(), nil)
	old := x.start("old") // a copy of a's disk from earlier
	for _, n := range []uint32{4, 5} {
		err := announce(old, as(ida, n, "a"))
		x.want(err, membership.ErrFenced)
		if !strings.Contains(err.Error(), "5") || !strings.Contains(err.Error(), "a:5") {
			x.Fatalf("%q does not say which run and where", err)
		}
	}
	x.quiet(old)
	x.want(announce(old, as(ida, 6, "a")), nil)
}

// twoRuns: of two processes with one number the later one stays.
func twoRuns(x *bench) {
	a, ida := x.up("a")
	b, _ := x.up("b")
	c := x.start("copy")
	x.want(announce(c, as(ida, 1, "a")), membership.ErrFenced)
	x.quiet(a)
	x.want(announce(c, as(ida, 2, "copy")), nil)
	x.lost(a, membership.ErrFenced)
	if m := x.sees(b, ida, true); m.Address != "copy:2" {
		x.Fatalf("got %+v", m)
	}
	x.quiet(c)
	x.until(a, "its lease gone", func(v *membership.View) bool { return !v.Lease })
}

func leaving(x *bench) {
	a, ida := x.up("a")
	b, _ := x.up("b")
	x.sees(b, ida, true)
	x.want(leave(a, ida), nil)
	x.until(b, "a gone", func(v *membership.View) bool { return len(v.Members) == 1 })
	x.quiet(a)
	x.want(leave(b, ida), membership.ErrUnknown)
	x.want(a.Close(), nil)
	if _, again := x.up("a"); again == ida {
		x.Fatalf("a node that left starts with the number it had")
	}
}

func leaveDead(x *bench) {
	a, ida := x.up("a")
	b, _ := x.up("b")
	x.w.Kill(a)
	x.want(leave(b, ida), nil)
	x.until(b, "a gone", func(v *membership.View) bool { return len(v.Members) == 1 })
	a = x.start("a")
	if id, n := a.Self(); id != ida || n != 2 {
		x.Fatalf("%s starts again as %s with incarnation %d", ida, id, n)
	}
	x.want(announce(a, as(ida, 2, "a")), membership.ErrRemoved)
	x.want(join(a, "a"), membership.ErrRemoved)
	x.quiet(a)
}

func leaveOther(x *bench) {
	a, ida := x.up("a")
	b, _ := x.up("b")
	x.want(leave(b, ida), nil)
	x.lost(a, membership.ErrRemoved)
	x.until(a, "its lease gone", func(v *membership.View) bool { return !v.Lease && len(v.Members) == 1 })
}

// rejoin: a removed node comes back under another number.
func rejoin(x *bench) {
	a, ida := x.up("a")
	b, _ := x.up("b")
	x.want(leave(b, ida), nil)
	x.want(a.Close(), nil)
	a = x.start("a")
	next := membership.NewNode()
	x.want(within(patience, func(ctx context.Context) error {
		return a.Join(ctx, membership.Member{ID: next, Name: "a"})
	}), nil)
	if id, n := a.Self(); id != next || n != 1 {
		x.Fatalf("after joining as %s the node is %s with incarnation %d", next, id, n)
	}
	x.want(announce(a, as(next, 1, "a")), nil)
	x.sees(b, next, true)
	x.want(a.Close(), nil)
	a = x.start("a")
	if id, n := a.Self(); id != next || n != 2 {
		x.Fatalf("%s starts again as %s with incarnation %d", next, id, n)
	}
}

// failover: a node that fails over fences its former incarnation, and does not lead from another machine.
func failover(x *bench) {
	a, ida := x.up("a")
	x.want(within(patience, func(ctx context.Context) error { return a.(membership.MachineDirectory).SetMachine(ctx, "a:1") }), nil)
	b, _ := x.up("b")
	host := b.(membership.MachineDirectory)
	moved, err := host.OpenFailover(ida, "a", 5)
	x.want(err, nil)
	x.open = append(x.open, moved)
	if id, n := moved.Self(); id != ida || n != 5 {
		x.Fatalf("it is incarnation %d of %s, want 5 of %s", n, id, ida)
	}
	x.want(announce(moved, as(ida, 5, "a")), nil)
	x.lost(a, membership.ErrFenced)
	x.want(leave(a, ida), membership.ErrFenced)
	x.until(b, "the node on its new machine, whose own node leads", func(v *membership.View) bool {
		m, _ := v.Member(ida)
		return m.Alive && m.Incarnation == 5 && m.Machine == "a:1" && host.Leader()
	})
	if a.(membership.MachineDirectory).Leader() {
		x.Fatalf("the fenced incarnation leads too")
	}
	x.want(moved.Close(), nil)
	x.sees(b, ida, false)
}

func swapping(x *bench) {
	a, _ := x.up("a")
	b, idb := x.up("b")
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, r := range []membership.Register{membership.Records, membership.Tiebreaker} {
		for _, step := range [][3]string{{"0", "1", ""}, {"", "1", "1"}, {"", "2", "1"}, {"1", "2", "2"}, {"1", "3", "2"}} {
			swapped, err := b.Swap(ctx, r, step[0], step[1])
			x.want(err, nil)
			read, err := a.Read(ctx, r)
			x.want(err, nil)
			if _, known := a.View().Member(idb); swapped != step[2] || read != step[2] || !known {
				x.Fatalf("swap %q: it returns %q, another node reads %q and knows the writer: %v", step, swapped, read, known)
			}
		}
	}
	x.w.Cut("a", true)
	x.want(within(short, func(ctx context.Context) error {
		_, err := a.Read(ctx, membership.Records)
		return err
	}), membership.ErrUnreachable)
	x.w.Cut("a", false)
}
