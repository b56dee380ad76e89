package stream

import (
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

func TestOutbox_Bounds(t *testing.T) {
	now := time.Unix(1e9, 0)
	o := NewOutbox[string](Config{SpillLimit: 100, QueueLimit: 65}, 1, nil)
	push := func(qos byte, size int, want Verdict) membership.Seq {
		t.Helper()
		s, got := o.Push(now, "m", qos, size)
		if got != want {
			t.Errorf("QoS %d of %d bytes: got %d, want %d", qos, size, got, want)
		}
		return s
	}
	push(0, 1, DropDown)
	a := push(1, 70, Log)
	push(2, 60, DropFull)
	o.Up(now, [2]membership.Seq{})
	push(0, 60, Queued)
	push(0, 60, DropFull)
	push(1, 60, DropFull) // behind much that is in the log
	o.Logged(QoS1, a)
	if got := o.Next(1000); len(got) != 2 {
		t.Errorf("got %v", got)
	}
	if _, trimmed := o.Acknowledged(now, QoS1, a); len(trimmed) != 1 {
		t.Errorf("got %v", trimmed)
	}
	push(1, 60, Await)
	push(1, 60, Await)
	log, dropped, _ := o.Tick(now.Add(time.Second))
	if len(log) != 1 || len(dropped) != 1 {
		t.Errorf("got %v, %v: one fits into the log", log, dropped)
	}
}

// TestOutbox_Busy: publishers wait for a peer as long as it goes on acknowledging, unless that takes very long. When
// it stops, they wait for the log, until the peer acknowledges messages again.
func TestOutbox_Busy(t *testing.T) {
	now := time.Unix(1e9, 0)
	o := NewOutbox[string](Config{SpillAfter: time.Second, QueueLimit: 400}, 1, nil)
	o.Up(now, [2]membership.Seq{})
	push := func(want Verdict) (s membership.Seq) {
		t.Helper()
		s, got := o.Push(now, "m", 1, 10)
		if got != want {
			t.Errorf("got %d, want %d", got, want)
		}
		return s
	}
	tick := func(after time.Duration, want int) {
		t.Helper()
		now = now.Add(after)
		if log, _, _ := o.Tick(now); len(log) != want {
			t.Errorf("%d messages go to the log, want %d", len(log), want)
		}
	}
	first := push(Await)
	if o.Crowded() {
		t.Error("one message crowds the link")
	}
	for range 12 {
		push(Await)
	}
	if !o.Crowded() {
		t.Error("a third of what may wait does not crowd the link")
	}
	for i := range membership.Seq(9) {
		tick(time.Second-1, 0)
		o.Acknowledged(now, QoS1, first+i)
	}
	tick(time.Second-1, 0)
	tick(10, 4) // ten seconds are over
	push(Log)
	o.Acknowledged(now, QoS1, first+9)
	push(Await)
	tick(time.Second-1, 0)
	tick(1, 1) // nothing was acknowledged for a second
	push(Log)
}

// TestOutbox_PushLogged: a message that goes into the log at once is sent in the order of its class, and publishers that
// wait for the peer wait no longer because of it.
func TestOutbox_PushLogged(t *testing.T) {
	now := time.Unix(1e9, 0)
	o := NewOutbox[string](Config{SpillAfter: time.Second}, 1, nil)
	o.Up(now, [2]membership.Seq{})
	o.Push(now, "first", 1, 10)
	now = now.Add(time.Second / 2)
	if _, v := o.PushLogged(now, "logged", QoS1, 10); v != Log {
		t.Errorf("got %d, want %d", v, Log)
	}
	o.Push(now, "last", 1, 10)
	var sent []string
	for _, x := range o.Next(1000) {
		sent = append(sent, x.Message)
	}
	if want := []string{"first", "logged", "last"}; !slices.Equal(sent, want) {
		t.Errorf("sent %q, want %q", sent, want)
	}
	if log, _, next := o.Tick(now); len(log) > 0 || next != now.Add(time.Second/2) {
		t.Errorf("%d messages go to the log, the next ones at %v", len(log), next)
	}
	if log, _, _ := o.Tick(now.Add(time.Second / 2)); len(log) != 2 {
		t.Errorf("%d messages go to the log, want 2", len(log))
	}
}

func TestInbox_Malformed(t *testing.T) {
	b := NewInbox([2]membership.Seq{})
	for _, x := range []struct {
		k Class
		s membership.Seq
	}{{2, 1}, {QoS1, 0}} {
		if _, err := b.Received(x.k, x.s); err == nil {
			t.Errorf("%v: no error", x)
		}
	}
}

func BenchmarkOutbox(b *testing.B) {
	o := NewOutbox[int](Config{}, 1, nil)
	o.Up(time.Time{}, [2]membership.Seq{})
	b.ReportAllocs()
	for i := range b.N {
		o.Push(time.Time{}, i, 1, 128)
		if i%64 == 63 {
			out := o.Next(1 << 20)
			o.Acknowledged(time.Time{}, QoS1, out[len(out)-1].Seq)
		}
	}
}

// TestInbox_Lacks: what an earlier incarnation did not store is new, and what lies behind it is not.
func TestInbox_Lacks(t *testing.T) {
	b := NewInbox([2]membership.Seq{20, 9})
	b.Lacks(QoS1, []membership.Seq{15, 18})
	if m := b.Marks(); m != [2]membership.Seq{14, 9} {
		t.Fatalf("the peer is told %v", m)
	}
	var fresh []membership.Seq
	for s := membership.Seq(15); s <= 21; s++ {
		if is, err := b.Received(QoS1, s); err != nil {
			t.Fatal(err)
		} else if is {
			fresh = append(fresh, s)
		}
	}
	if !slices.Equal(fresh, []membership.Seq{15, 18, 21}) {
		t.Errorf("%v are new", fresh)
	}
	for _, x := range []struct{ settled, upTo membership.Seq }{{18, 14}, {15, 20}, {21, 21}} {
		b.Done(QoS1, x.settled)
		if got, _ := b.Acknowledge(QoS1); got != x.upTo {
			t.Errorf("with %d everything is settled up to %d, want %d", x.settled, got, x.upTo)
		}
	}
}
