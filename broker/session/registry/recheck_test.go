package registry

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// busyTransit is the Transit of a session that another node has asked for.
type busyTransit struct{ Transit }

func (busyTransit) Busy() bool                                        { return true }
func (busyTransit) AcceptsDelivery(*mqtt.Message, mqtt.Delivery) bool { return true }
func (busyTransit) Queued(mqtt.Queued)                                {}

// TestRecheck: a message of a share group does not stay with a session that is offline or has left the group, while another member is
// connected, whatever the order of its delivery and these events.
func TestRecheck(t *testing.T) {
	for _, steps := range []string{
		"join detach share submit", // the router has chosen the client before it disconnected
		"join ending share detach submit",
		"join ending share detach wait submit",
		"detach share wait join submit",
		"detach plain share wait join submit", // in the backlog
		"detach share submit wait migrate join wait abort",
		"route detach share submit wait return", // the member's short absence has not changed its route
		"join ending share unsubscribe wait submit",
		"join unsubscribe ending share submit detach",
	} {
		t.Run(steps, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { recheckAfter(t, steps) }) })
	}
}

func recheckAfter(t *testing.T, steps string) {
	r, e := newTest()
	defer r.Close()
	c, conn, _ := attach(r, e, time.Hour, nil)
	share, sub := mqtt.Share{Name: "g", Filter: "t"}, mqtt.Subscription{ShareName: "g", Filter: "t"}
	c.st.Subscribed("$share/g/t", sub)

	var connected, routed atomic.Bool // the other member
	passed := make(chan mqtt.Queued, 10)
	r.HasConnected = func(string, mqtt.Share) bool { return routed.Load() }
	r.RemoteTakers = func(string, mqtt.Share, bool) (bool, bool) { return connected.Load(), connected.Load() }
	r.Redistribute = func(_ time.Time, _ *Client, _ postponeFunc, items []mqtt.Queued, _ *store.Batch) ([]mqtt.Queued, func()) {
		if !connected.Load() {
			return items, func() {}
		}
		for _, it := range items {
			passed <- it
		}
		return nil, func() {}
	}
	var b store.Batch
	for step := range strings.FieldsSeq(steps) {
		switch step {
		case "join":
			connected.Store(true)
			routed.Store(true)
			c.GiveToConnected(time.Now(), share)
		case "route":
			routed.Store(true)
		case "return":
			connected.Store(true)
		case "ending":
			conn.ending = true
		case "detach":
			r.Detach(time.Now(), c, conn, false)
		case "unsubscribe":
			c.Lock()
			c.st.Unsubscribed("$share/g/t")
			c.st.NoteLeftGroup(time.Now())
			c.Unlock()
			c.PassOn(share, true)
		case "share", "plain":
			d := mqtt.Delivery{QoS: mqtt.AtLeastOnce, Share: map[string]*mqtt.Share{"share": &share}[step]}
			c.Deliver(time.Now(), packet.Single(&mqtt.Message{Topic: "t", QoS: d.QoS}), d, mqtt.Offline, &b)
		case "submit":
			r.commit(&b, nil)
			c.Flush(time.Now())
		case "migrate":
			r.Migrations().SetTransit(c.key, busyTransit{})
		case "abort":
			r.Migrations().SetTransit(c.key, nil)
		case "wait":
			elapse(time.Minute)
		}
		synctest.Wait()
	}
	elapse(time.Minute)
	synctest.Wait()
	if len(passed) != 1 || len(r.passes.rechecks) != 0 {
		t.Errorf("the other member got %d messages; %d rechecks are left", len(passed), len(r.passes.rechecks))
	}
}

// TestFlush_Heirs: the member that gets the message of an ended session is flushed after the batch with that message is submitted.
func TestFlush_Heirs(t *testing.T) {
	r, e := newTest()
	defer r.Close()
	c, conn, _ := attach(r, e, 0, nil)
	r.Detach(time.Now(), c, conn, false)
	flushed := map[*mqtt.Ticket]bool{}
	r.Redistribute = func(_ time.Time, _ *Client, _ postponeFunc, _ []mqtt.Queued, b *store.Batch) ([]mqtt.Queued, func()) {
		b.AddSession(&store.Session{Key: mqtt.SessionKey{ClientID: "heir"}})
		ticket := b.Ticket()
		return nil, func() { flushed[ticket] = !ticket.Held() }
	}
	var batches [2]store.Batch
	for i := range batches {
		d := mqtt.Delivery{QoS: mqtt.AtLeastOnce, Share: &mqtt.Share{Name: "g", Filter: "t"}}
		c.Deliver(time.Now(), packet.Single(&mqtt.Message{Topic: "t", QoS: d.QoS}), d, mqtt.Offline, &batches[i])
	}
	for i := range batches {
		ticket := batches[i].Ticket()
		r.commit(&batches[i], nil)
		if c.Flush(time.Now()); !flushed[ticket] {
			t.Errorf("batch %d: the heir was not flushed", i)
		}
	}
}

// TestRecheck_ManyGroups: the memory for rechecks, which the ledger does not count, does not grow with a session's groups.
func TestRecheck_ManyGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, conn, _ := attach(r, e, time.Hour, nil)
		r.Detach(time.Now(), c, conn, false)
		var b store.Batch
		for _, name := range []string{"g", "h", "i"} {
			d := mqtt.Delivery{QoS: mqtt.AtLeastOnce, Share: &mqtt.Share{Name: name, Filter: "t"}}
			c.Deliver(time.Now(), packet.Single(&mqtt.Message{Topic: "t", QoS: d.QoS}), d, mqtt.Offline, &b)
		}
		r.commit(&b, nil)
		if n := len(r.passes.rechecks); n != 1 {
			t.Errorf("%d rechecks", n)
		}
	})
}
