package transfer

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
)

var (
	queue = mqtt.SessionKey{ClientID: "queue"}
	self  = Lane{Node: 1}
)

// open returns the transfers of a node without links. Its queue has the even numbers up to 10, and a page two entries.
func open(t *testing.T) *Transfers {
	n := new(local.Node)
	n.Self, n.Store, n.QueuePage = self.Node, memstore.New(), 2000
	var b store.Batch
	b.AddSession(&store.Session{Key: queue, Expiry: store.Forever})
	for number := uint64(2); number <= 10; number += 2 {
		m := &mqtt.Message{Topic: "t", Payload: make([]byte, 1000)}
		b.Add(store.Op{Kind: store.Append, Key: queue, Entry: store.Entry{Queued: mqtt.Queued{Number: number, Message: m}}})
	}
	if err := n.Commit(&b); err != nil {
		t.Fatal(err)
	}
	calls := call.New(call.Config{Self: n.Self, Context: t.Context(), Go: func(f func()) { go f() }})
	return New(n, calls, func(membership.Node) bool { return false })
}

func TestFetch_PagesCoverTheRange(t *testing.T) {
	x := open(t)
	x.Hold(Backlog, func(_ membership.Node, q Request) (*Page, error) { return x.Read(queue, q.After, q.UpTo) })
	var numbers, cursors []uint64
	for q := (Request{Kind: Backlog, After: 2, UpTo: 9}); q.After < q.UpTo; cursors = append(cursors, q.After) {
		if err := x.Fetch(t.Context(), self, q, func(p *Page) error {
			for _, e := range p.Entries {
				numbers = append(numbers, e.Number)
			}
			q.After = p.Through
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(numbers, []uint64{4, 6, 8}) || !slices.Equal(cursors, []uint64{7, 9}) {
		t.Errorf("got the entries %v with the cursors %v", numbers, cursors)
	}
}

func TestFetch_Errors(t *testing.T) {
	x := open(t)
	x.Hold(Backlog, func(_ membership.Node, q Request) (*Page, error) { return &Page{Through: q.ID}, nil })
	committed := errors.New("committed")
	for _, c := range []struct {
		name string
		from Lane
		q    Request
		want error
	}{
		{"a confirmation", self, Request{ID: 5, After: 5, UpTo: 5}, committed},
		{"a page without progress", self, Request{ID: 5, After: 5, UpTo: 9}, errOtherPage},
		{"a page beyond the range", self, Request{ID: 10, After: 5, UpTo: 9}, errOtherPage},
		{"a kind without a holder", self, Request{Kind: Outbox}, errKind},
		{"a kind of a later version", self, Request{Kind: kinds}, errKind},
		{"no link", Lane{Node: 2}, Request{}, call.ErrNoLink},
	} {
		if err := x.Fetch(t.Context(), c.from, c.q, func(*Page) error { return committed }); err == nil || err.Error() != c.want.Error() {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}

func TestTurns_LanesDoNotWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var turns Turns
		var running atomic.Int32
		end := turns.Await(self, 1)
		for _, l := range []Lane{self, {Node: 1, Mountpoint: "tenant"}, {Node: 2}} {
			go func() {
				turns.Await(l, 1)
				running.Add(1)
			}()
		}
		if synctest.Wait(); running.Load() != 2 {
			t.Errorf("%d turns have begun, want those of the other two lanes", running.Load())
		}
		end()
		if synctest.Wait(); running.Load() != 3 {
			t.Error("the end of a turn has not begun the next one")
		}
	})
}
