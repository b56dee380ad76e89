package registry

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// reserve commits the reservation of a connection.
func reserve(t *testing.T, r *Registry, e *events, expiry time.Duration) (Connection, *fakeConn) {
	t.Helper()
	d := &fakeConn{e: e}
	n := Connection{Attachment: d, Info: &hook.Client{Key: mqtt.SessionKey{ClientID: "c"}}, Expiry: expiry}
	var b store.Batch
	if err := r.Reserve(&n, &b); err != nil {
		t.Fatal(err)
	}
	b.Submit(r.Store, func(error) {})
	return n, d
}

// stored is the session expiry interval in the store.
func stored(t *testing.T, r *Registry) time.Duration {
	t.Helper()
	rec, err := r.Store.Session(mqtt.SessionKey{ClientID: "c"})
	if err != nil || rec == nil {
		t.Fatal(rec, err)
	}
	return rec.Expiry
}

// attachPersistent attaches a client whose session is known to be stored.
func attachPersistent(r *Registry, e *events) (*Client, *fakeConn) {
	c, d, _ := attach(r, e, time.Hour, nil)
	c.Lock()
	c.Session().Keep()
	c.Unlock()
	return c, d
}

// TestReserve: a reservation changes nothing but the record, Attach needs no other one, and without Attach
// the record is what it was before.
func TestReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, old := attachPersistent(r, e)
		n, _ := reserve(t, r, e, 2*time.Hour)
		if got := stored(t, r); got != 2*time.Hour || old.evicted != 0 || !c.Attached(old) {
			t.Errorf("stored %v, old connection ended with %v", got, old.evicted)
		}
		r.Cancel(&n)
		if got := stored(t, r); got != time.Hour {
			t.Errorf("stored %v after all", got)
		}
		n, d := reserve(t, r, e, 3*time.Hour)
		var b store.Batch
		_, present, _ := r.Attach(time.Now(), n, &b)
		if !present || !b.Empty() || old.evicted != mqtt.SessionTakenOver || !c.Attached(d) {
			t.Errorf("present %v, %d changes, old connection ended with %v", present, len(b.Ops), old.evicted)
		}
	})
}

// TestReserve_Changed: where the record has changed since the reservation, Attach puts it again.
func TestReserve_Changed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, old := attachPersistent(r, e)
		n, _ := reserve(t, r, e, 2*time.Hour)
		r.Detach(time.Now(), c, old, false)
		var b store.Batch
		if r.Attach(time.Now(), n, &b); len(b.Ops) != 1 || !b.Sync {
			t.Errorf("%d changes", len(b.Ops))
		}
	})
}

// TestReserve_Order: of two reservations the later one stays, whoever comes first.
func TestReserve_Order(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, _ := attachPersistent(r, e)
		first, a := reserve(t, r, e, time.Hour)
		second, b := reserve(t, r, e, 2*time.Hour)
		var batch store.Batch
		r.Attach(time.Now(), second, &batch)
		if got, _, _ := r.Attach(time.Now(), first, &batch); got != nil || !batch.Empty() {
			t.Errorf("the earlier claim was attached to %v", got)
		}
		if !c.Attached(b) || a.evicted != 0 || stored(t, r) != 2*time.Hour {
			t.Error("the later claim has lost the client")
		}
	})
}

// TestReserve_Refused: where the store is known to take nothing, there is no reservation.
func TestReserve_Refused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		attachPersistent(r, e)
		r.Store = refusing{r.Store}
		n := Connection{Attachment: &fakeConn{e: e}, Info: &hook.Client{Key: mqtt.SessionKey{ClientID: "c"}}, Expiry: time.Hour}
		var b store.Batch
		if err := r.Reserve(&n, &b); err == nil || !b.Empty() {
			t.Errorf("%v, %d changes", err, len(b.Ops))
		}
	})
}

type refusing struct{ store.Store }

func (refusing) Refuses(bool) error { return errors.New("store: full") }

// TestReserve_Owner: where a session of another user has begun since the connection was let in, it changes
// nothing, and does not get the session.
func TestReserve_Owner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		connection := func(user string) (Connection, *fakeConn) {
			d := &fakeConn{e: e}
			info := &hook.Client{Key: mqtt.SessionKey{ClientID: "c"}, Username: user}
			info.Authenticated(hook.Login{Source: "passwd"})
			return Connection{Attachment: d, Info: info, Expiry: time.Hour, Owns: true}, d
		}
		ann, her := connection("ann")
		var b store.Batch
		c, _, _ := r.Attach(time.Now(), ann, &b)
		b.Submit(r.Store, func(error) {})
		bob, _ := connection("bob")
		b.Reset()
		if err := r.Reserve(&bob, &b); err != nil || !b.Empty() {
			t.Errorf("the claim makes %d changes, %v", len(b.Ops), err)
		}
		if got, _, _ := r.Attach(time.Now(), bob, &b); got != nil || !c.Attached(her) || her.evicted != 0 {
			t.Errorf("the session goes to %v, its connection ends with %v", got, her.evicted)
		}
		if got := c.Owner(); got != ann.Owner() {
			t.Errorf("it belongs to %+v", got)
		}
	})
}
