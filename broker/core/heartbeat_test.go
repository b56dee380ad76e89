package core

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/transport/engine"
)

// loops is an engine whose loops have begun so many turns.
type loops struct {
	engine.Engine
	turns []uint64
}

func (l *loops) Pulse() []uint64 { return append([]uint64(nil), l.turns...) }

func TestHeartbeat_Missing(t *testing.T) {
	e := &loops{turns: []uint64{7, 7}}
	b := &Broker{pendingCommits: new(pendingCommits)}
	disk := &refusingStore{}
	b.Engine, b.Store = e, disk
	var h Heartbeat
	f := func(want string) {
		t.Helper()
		if got := h.Missing(b); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("") // nothing to compare with
	e.turns = []uint64{8, 7}
	f("event loop 2 of 2")
	e.turns = []uint64{9, 8}
	f("")
	e.turns = []uint64{10, 9}
	b.pendingCommits.begin(time.Now().Add(-storeTimeout / 2)) // a slow disk is not the end
	f("")
	e.turns = []uint64{11, 10}
	b.pendingCommits.since.Add(-int64(2 * storeTimeout))
	f("the store has not completed a commit")
	disk.err, e.turns = store.ErrFull, []uint64{20, 20} // it waits for space
	f("")
	disk.err = nil
	b.pendingCommits.end()
	e.turns = []uint64{12, 11}
	f("")
	for err, want := range map[error]string{store.ErrFull: "", store.ErrFenced: "", errors.New("fsync: I/O error"): "the store has failed"} {
		disk.err, e.turns = err, []uint64{e.turns[0] + 1, e.turns[1] + 1}
		f(want)
		if got := b.Live(); (got == nil) != (want == "") {
			t.Errorf("%v: Live returns %q", err, got)
		}
	}
}

// refusingStore is a store that refuses commits with err.
type refusingStore struct {
	store.Store
	err error
}

func (s *refusingStore) Refuses(bool) error { return s.err }
