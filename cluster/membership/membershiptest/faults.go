package membershiptest

import (
	"context"

	"github.com/lunemq/lunemq/cluster/membership"
)

// refused expects ErrUnreachable of a call.
func (x *bench) refused(f func(ctx context.Context) error) {
	x.Helper()
	x.want(within(short, f), membership.ErrUnreachable)
}

// unreachable: a node that is cut off keeps its view, loses its lease in time, and
// is back without a call.
func unreachable(x *bench) {
	a, ida := x.up("a")
	b, idb := x.up("b")
	x.sees(a, idb, true)
	x.until(a, "its lease", func(v *membership.View) bool { return v.Lease })
	x.w.Cut("a", true)
	v := x.until(a, "being cut off", func(v *membership.View) bool { return !v.Reachable })
	if len(v.Members) != 2 || v.Since.IsZero() {
		x.Fatalf("got %+v", *v)
	}
	x.refused(func(ctx context.Context) error { return a.Leave(ctx, idb) })
	x.refused(func(ctx context.Context) error {
		return a.Join(ctx, membership.Member{ID: membership.NewNode(), Name: "n"})
	})
	x.until(a, "the end of its lease", func(v *membership.View) bool { return !v.Lease })
	x.sees(b, ida, false)
	c, idc := x.up("c")
	x.sees(b, idc, true)
	if got := a.View(); len(got.Members) != 2 || got.Since != v.Since || !x.member(got, idb) {
		x.Fatalf("the view of a node that is cut off has become %+v", *got)
	}
	x.w.Cut("a", false)
	x.until(a, "everything", func(v *membership.View) bool { return v.Reachable && v.Lease && x.member(v, idc) })
	if m := x.sees(c, ida, true); m.Incarnation != 1 {
		x.Fatalf("got %+v", m)
	}
	x.quiet(a)
}

func (x *bench) member(v *membership.View, id membership.Node) bool {
	_, ok := v.Member(id)
	return ok
}

// startUnreachable: a known member starts without the directory and is announced
// when that answers.
func startUnreachable(x *bench) {
	a, ida := x.up("a")
	b, idb := x.up("b")
	x.sees(a, idb, true)
	revision := a.View().Revision
	x.want(a.Close(), nil)
	x.w.Cut("a", true)
	a = x.start("a")
	id, n := a.Self()
	if v := a.View(); id != ida || n != 2 || v.Reachable || v.Lease || v.Since.IsZero() || v.Revision != revision || !x.member(v, ida) || !x.member(v, idb) {
		x.Fatalf("%s starts as %s with incarnation %d and view %+v", ida, id, n, *v)
	}
	if m, _ := a.View().Member(idb); m.Alive || m.Address != "b:1" {
		x.Fatalf("before it has reached the directory a node knows %+v", m)
	}
	x.refused(func(ctx context.Context) error { return a.Announce(ctx, as(id, n, "a")) })
	x.w.Cut("a", false)
	if m := x.sees(b, ida, true); m.Incarnation != 2 {
		x.Fatalf("got %+v", m)
	}
	x.until(a, "its lease", func(v *membership.View) bool { return v.Lease && v.Reachable && v.Since.IsZero() })
}

// renamedWhileCut: a node that starts under a taken name is refused as soon as the directory answers.
func renamedWhileCut(x *bench) {
	a, ida := x.up("a")
	x.up("b")
	x.want(a.Close(), nil)
	x.w.Cut("a", true)
	a = x.start("a")
	x.refused(func(ctx context.Context) error { return a.Announce(ctx, as(ida, 2, "b")) })
	x.w.Cut("a", false)
	x.lost(a, membership.ErrNameTaken)
}

func removedWhileCut(x *bench) {
	a, ida := x.up("a")
	b, _ := x.up("b")
	x.w.Cut("a", true)
	x.want(leave(b, ida), nil)
	x.until(a, "being cut off", func(v *membership.View) bool { return !v.Reachable })
	x.quiet(a)
	x.w.Cut("a", false)
	x.lost(a, membership.ErrRemoved)
	x.until(a, "the others", func(v *membership.View) bool { return len(v.Members) == 1 && !v.Lease })
}

func fencedWhileCut(x *bench) {
	a, ida := x.up("a")
	x.w.Cut("a", true)
	c := x.start("copy")
	x.want(announce(c, as(ida, 2, "copy")), nil)
	x.w.Cut("a", false)
	x.lost(a, membership.ErrFenced)
	if m := x.sees(a, ida, true); m.Address != "copy:2" {
		x.Fatalf("got %+v", m)
	}
	x.quiet(c)
}

// mergeWhileCut: a machine learns of a join from the export of another, and does not go back to an older one.
func mergeWhileCut(x *bench) {
	a, _ := x.up("a")
	old := a.Export()
	x.w.Cut("a", true)
	b, idb := x.up("b")
	for _, exported := range [][]byte{b.Export(), old} {
		x.want(a.Merge(exported), nil)
		if _, is := a.View().Member(idb); !is || a.View().Revision != b.View().Revision {
			x.Fatalf("got %+v", a.View())
		}
	}
	x.w.Cut("a", false)
	x.sees(a, idb, true)
}
