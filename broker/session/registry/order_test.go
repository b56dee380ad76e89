package registry

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unique"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// cleanStart attaches a connection of the client c with a new session. The returned function submits its batch.
func cleanStart(r *Registry, expiry time.Duration) (c *Client, d *fakeConn, submit func()) {
	var b store.Batch
	d = &fakeConn{}
	c, _, flush := r.Attach(time.Now(), Connection{Attachment: d, Info: &hook.Client{Key: mqtt.SessionKey{ClientID: "c"}},
		CleanStart: true, Expiry: expiry, Offline: queue.Limits{Messages: 10}}, &b)
	return c, d, func() {
		b.Submit(r.Store, func(error) {})
		flush()
	}
}

// TestAttach_LateDeletion: a clean start whose own session ends before it has submitted its batch does not delete the
// session of the next connection.
func TestAttach_LateDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		attach(r, e, time.Hour, nil)
		c, d, submit := cleanStart(r, 0)
		r.Detach(time.Now(), c, d, false)
		go attach(r, e, time.Hour, nil)
		synctest.Wait()
		submit()
		synctest.Wait()
		if rec, err := r.Store.Session(c.key); rec == nil {
			t.Errorf("the store has no session: %v", err)
		}
	})
}

// TestEnd_LateAppend: a message whose publisher submits its batch after the session has ended does not stay in the stored
// queue of the next session, from which a restart would deliver it.
func TestEnd_LateAppend(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r, e := newTest()
			defer r.Close()
			c, d, _ := attach(r, e, time.Hour, nil)
			r.Detach(time.Now(), c, d, false)
			var late, next store.Batch
			deliver := func(topic string, b *store.Batch) {
				m := &mqtt.Message{Topic: topic, QoS: mqtt.AtLeastOnce}
				c.Deliver(time.Now(), packet.Single(m), mqtt.Delivery{QoS: m.QoS}, mqtt.Offline, b)
			}
			deliver("old", &late)
			if deliver("old too", &late); deleted {
				r.Disconnect(time.Now(), c.key, mqtt.UseAnotherServer, true)
			}
			c, d, submit := cleanStart(r, time.Hour)
			submit()
			c.Lock()
			c.st.Subscribed("new", mqtt.Subscription{Filter: "new", QoS: mqtt.AtLeastOnce})
			c.Unlock()
			r.Detach(time.Now(), c, d, false)
			deliver("new", &next)
			next.Submit(r.Store, func(error) {})
			<-time.After(10 * time.Millisecond)
			late.Submit(r.Store, func(error) {})
			<-time.After(time.Second)
			var topics string
			_, err := r.Store.Queue(c.key, 0, func(e store.Entry) bool { topics += e.Message.Topic; return true })
			if err != nil || topics != "new" {
				t.Errorf("deleted before the clean start: %v; the store has %q, %v", deleted, topics, err)
			}
		})
	}
}

// TestAttach_LateMessage: a message that was matched before a clean start does not reach the new session, however many other
// subscriptions that has by then.
func TestAttach_LateMessage(t *testing.T) {
	for _, subscriptions := range []int{1, 1000} {
		synctest.Test(t, func(t *testing.T) {
			r, e := newTest()
			defer r.Close()
			r.Subscribes = func(_ *Client, m *mqtt.Message) bool { return m.Topic == "0/new" }
			attach(r, e, time.Hour, nil)
			matched := time.Now()
			c, d, submit := cleanStart(r, time.Hour)
			submit()
			c.Lock()
			for i := range subscriptions {
				filter := fmt.Sprint(i, "/+")
				c.st.Subscribed(filter, mqtt.Subscription{Filter: filter, QoS: mqtt.AtLeastOnce})
			}
			c.Unlock()
			r.Detach(time.Now(), c, d, false)
			var b store.Batch
			for _, topic := range []string{"old", "0/new"} {
				m := &mqtt.Message{Topic: topic, QoS: mqtt.AtLeastOnce}
				c.Deliver(matched, packet.Single(m), mqtt.Delivery{QoS: m.QoS}, mqtt.Offline, &b)
			}
			b.Submit(r.Store, func(error) {})
			synctest.Wait()
			var topics string
			_, err := r.Store.Queue(c.key, 0, func(e store.Entry) bool { topics += e.Message.Topic; return true })
			if err != nil || topics != "0/new" {
				t.Errorf("with %d subscriptions, the store has %q, %v", subscriptions, topics, err)
			}
		})
	}
}

// TestEnd_SecondDeletion: the end of a new session does not delete the stored queue of the one before, whose messages for share groups
// have not left it yet.
func TestEnd_SecondDeletion(t *testing.T) {
	const messages = 2*session.LoadPage + 10
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		var taken atomic.Int32
		r.Redistribute = func(_ time.Time, _ *Client, _ postponeFunc, items []mqtt.Queued, _ *store.Batch) ([]mqtt.Queued, func()) {
			taken.Add(int32(len(items)))
			return nil, func() {}
		}
		c, d, _ := attach(r, e, time.Hour, nil)
		r.Detach(time.Now(), c, d, false)
		c.offline = unique.Make(queue.Limits{Messages: -1})
		var b store.Batch
		for range messages {
			m := &mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce}
			c.Deliver(time.Now(), packet.Single(m), mqtt.Delivery{QoS: m.QoS, Share: &mqtt.Share{Name: "g"}}, mqtt.Offline, &b)
		}
		b.Submit(r.Store, func(error) {})
		_, _, submit := cleanStart(r, time.Hour)
		go r.Disconnect(time.Now(), c.key, mqtt.UseAnotherServer, true)
		synctest.Wait()
		submit()
		<-time.After(time.Minute)
		if taken.Load() != messages {
			t.Errorf("other members have taken %d of %d messages", taken.Load(), messages)
		}
	})
}

// TestHandOver_SessionEndsMeanwhile: a message that no connected member takes, and whose session has ended before it
// returns there, goes to an offline member.
func TestHandOver_SessionEndsMeanwhile(t *testing.T) {
	r, e := newTest()
	defer r.Close()
	c, _, _ := attach(r, e, time.Hour, nil)
	taken := 0
	r.Redistribute = func(now time.Time, _ *Client, postpone postponeFunc, items []mqtt.Queued, _ *store.Batch) ([]mqtt.Queued, func()) {
		if postpone != nil {
			taken += len(items)
			return nil, func() {}
		}
		r.Disconnect(now, c.key, mqtt.UseAnotherServer, true)
		return items, func() {}
	}
	it := mqtt.Queued{Number: 1, Message: &mqtt.Message{Topic: "t"}, Delivery: mqtt.Delivery{QoS: mqtt.AtLeastOnce, Share: &mqtt.Share{Name: "g"}}}
	if r.HandOver(time.Now(), c, false, []mqtt.Queued{it}, new(store.Batch))(); taken != 1 {
		t.Errorf("other members have taken %d messages, want 1", taken)
	}
}

// TestMove_DuringCleanStart: a clean start whose batch is submitted late does not delete messages that an operator has moved to the new session.
func TestMove_DuringCleanStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		attach(r, e, time.Hour, nil)
		c, conn, submit := cleanStart(r, time.Hour)
		r.Detach(time.Now(), c, conn, false)
		d, topics := mqtt.Delivery{QoS: mqtt.AtLeastOnce, Moved: true}, []string{"1", "2", "3"}
		var b store.Batch
		if c.deliverMoved(time.Now(), &mqtt.Message{Topic: "local", QoS: d.QoS}, d, false, &b) {
			t.Error("a move on this node is not refused")
		}
		for _, topic := range topics {
			r.Migrations().DeliverForwarded(time.Now(), c.key, &mqtt.Message{Topic: topic, QoS: d.QoS}, d, &b,
				func(bool) (bool, func()) { return true, nil })
		}
		acknowledged := make(chan error, 1)
		r.commit(&b, func(err error) { acknowledged <- err })
		if elapse(time.Second); len(acknowledged) > 0 {
			t.Fatal("the other node has its acknowledgement before the messages are safe")
		}
		submit()
		var stored []string
		err := <-acknowledged
		if err == nil {
			_, err = r.Store.Queue(c.key, 0, func(e store.Entry) bool { stored = append(stored, e.Message.Topic); return true })
		}
		if err != nil || !slices.Equal(stored, topics) {
			t.Errorf("the store has %v: %v", stored, err)
		}
	})
}

// TestAttach_OtherUser: the commit that gives a session to another user also ends what hooks have granted to the previous one. The
// connection may end before it is accepted, and the next one would continue as that user.
func TestAttach_OtherUser(t *testing.T) {
	r, e := newTest()
	defer r.Close()
	c, conn, _ := attach(r, e, time.Hour, nil)
	c.st.Subscribed("t", mqtt.Subscription{Filter: "t", ByHook: true})
	r.Detach(time.Now(), c, conn, false)

	var b store.Batch
	bob := &hook.Client{Key: c.key, Username: "bob", Principal: mqtt.Identity{Source: "users", Name: "bob"}.Principal()}
	_, _, flush := r.Attach(time.Now(), Connection{Attachment: &fakeConn{}, Info: bob, Expiry: time.Hour, Checked: map[string]bool{"t": true}}, &b)
	r.commit(&b, nil)
	flush()
	rec, err := r.Store.Session(c.key)
	if err != nil {
		t.Fatal(err)
	}
	var restored session.State
	restored.RestoreUser(rec)
	if len(rec.Subscriptions) != 1 || rec.Subscriptions[0].ByHook || !restored.Restricted() {
		t.Errorf("the store has %+v", rec)
	}
}
