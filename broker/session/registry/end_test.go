package registry

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// TestEnd_VeryManySubscriptions: who has a message for a client does not wait until its very many
// subscriptions are removed, whether it has left, its session has expired or the broker has ended it.
func TestEnd_VeryManySubscriptions(t *testing.T) {
	for _, expiry := range []time.Duration{0, time.Minute, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			r, e := newTest()
			defer r.Close()
			c, d, _ := attach(r, e, expiry, nil)
			for i := range manySubscriptions + 1 {
				filter := fmt.Sprint(i)
				c.st.Subscribed(filter, mqtt.Subscription{Filter: filter})
			}
			removed := map[string]bool{}
			r.Unsubscribe = func(c *Client, sub mqtt.Subscription) {
				removed[sub.Filter] = true
				if !c.mu.TryLock() {
					t.Fatal("the client's lock is held")
				}
				c.mu.Unlock()
			}
			if expiry == time.Hour {
				r.Disconnect(time.Now(), c.key, mqtt.AdministrativeAction, true)
			} else {
				r.Detach(time.Now(), c, d, true)
				elapse(expiry + time.Second)
			}
			synctest.Wait()
			if r.Get(c.key) != nil || len(removed) != manySubscriptions+1 {
				t.Errorf("%d are removed", len(removed))
			}
		})
	}
}

// TestEnd_DelayedWill: what a delayed will becomes is added to the batch that removes it from the session's
// record.
func TestEnd_DelayedWill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		var removes *store.Session
		r.Publish = func(_ time.Time, _ *hook.Client, _ *mqtt.Will, b *store.Batch) func() {
			if len(b.Ops) == 1 {
				removes = b.Ops[0].Session
			}
			return func() {}
		}
		c, d, _ := attach(r, e, time.Hour, will(time.Minute))
		r.Detach(time.Now(), c, d, true)
		elapse(2 * time.Minute)
		synctest.Wait()
		if removes == nil || removes.Key != c.key || removes.Will != nil {
			t.Errorf("with the will is committed %+v", removes)
		}
	})
}

// TestEnd_ReconnectBeforeDeletion: the deletion of a session does not delete the next one, however late it is submitted.
func TestEnd_ReconnectBeforeDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, _, _ := attach(r, e, time.Hour, will(0))
		r.Publish = func(time.Time, *hook.Client, *mqtt.Will, *store.Batch) func() { // before the commit
			go attach(r, e, time.Hour, nil)
			synctest.Wait()
			return func() {}
		}
		r.Disconnect(time.Now(), c.key, mqtt.AdministrativeAction, true)
		synctest.Wait()
		if rec, err := r.Store.Session(c.key); rec == nil || r.Get(c.key) == nil {
			t.Errorf("the new session has no record (%v)", err)
		}
	})
}

// TestWill_ReconnectBeforeDeletion: the deletion of a will does not delete that of the next connection.
func TestWill_ReconnectBeforeDeletion(t *testing.T) {
	for _, expiry := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			r, e := newTest()
			defer r.Close()
			c, d, _ := attach(r, e, expiry, will(0))
			r.Publish = func(time.Time, *hook.Client, *mqtt.Will, *store.Batch) func() { // before the commit
				go attach(r, e, expiry, will(0))
				synctest.Wait()
				return func() {}
			}
			r.Detach(time.Now(), c, d, true)
			synctest.Wait()
			if stored, err := ReadLost(r.Store); len(stored) != 1 {
				t.Errorf("expiry %v: %d wills are stored (%v)", expiry, len(stored), err)
			}
		})
	}
}

// TestRefuseWill: a refusal applies although the will has got another permit meanwhile, but not to the will of the next connection.
func TestRefuseWill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		first, second := will(0), will(0)
		attach(r, e, time.Hour, first)
		c, _, _ := attach(r, e, time.Hour, second)
		c.RegrantWill(second, &mqtt.Permit{})
		for _, w := range []*mqtt.Will{first, second} {
			c.RefuseWill(w)
			if info, _ := c.Info(false); (info.Will == nil) != (w == second) {
				t.Errorf("refused the present will: %t; it is now %v", w == second, info.Will)
			}
		}
	})
}

// TestWill_StoredUntilPublished: a connection ends just after its will was submitted. Only the commit that publishes the will deletes it.
func TestWill_StoredUntilPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		stored := func(want int) {
			t.Helper()
			synctest.Wait()
			if wills, err := ReadLost(r.Store); len(wills) != want {
				t.Errorf("%d wills are stored (%v), want %d", len(wills), err, want)
			}
		}
		d := &fakeConn{e: e}
		var b store.Batch
		c, _, submitted := r.Attach(time.Now(), Connection{Attachment: d, Info: &hook.Client{Key: mqtt.SessionKey{ClientID: "c"}}, Will: will(0)}, &b)
		b.Submit(r.Store, func(error) {})
		r.Publish = func(time.Time, *hook.Client, *mqtt.Will, *store.Batch) func() { // before the commit
			submitted()
			stored(1)
			return func() {}
		}
		r.Detach(time.Now(), c, d, true)
		stored(0)
	})
}
