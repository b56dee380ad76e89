package registry

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// offlineClients has a user with n offline sessions.
func offlineClients(r *Registry, user string, n int) (list []*Client) {
	now := time.Now()
	for i := range n {
		key := mqtt.SessionKey{ClientID: fmt.Sprint(user, i)}
		list = append(list, r.Restore(now, &store.Session{Key: key, Username: user, Expiry: store.Forever, Offline: now}, StoredQueue{},
			queue.Limits{Messages: math.MaxInt}))
	}
	return list
}

// TestRoom_Queues: while little room is left for queued messages, the user that has the most gets no
// more, and another one does.
func TestRoom_Queues(t *testing.T) {
	r, _ := newTest()
	room := int64(-1)
	r.QueueRoom = func(string) int64 { return room }
	much, little := offlineClients(r, "much", 10), offlineClients(r, "little", 1)
	m := &mqtt.Message{Payload: make([]byte, 1000), QoS: mqtt.AtLeastOnce}
	deliver := func(c *Client) bool {
		before := c.queued()
		c.Lock()
		after := c.DeliverLocked(time.Now(), m, mqtt.Delivery{QoS: mqtt.AtLeastOnce}, &store.Batch{})
		c.Unlock()
		if after != nil {
			after()
		}
		return c.queued() > before
	}
	for i := range 200 {
		r.CountUsers(false)
		if !deliver(much[i%10]) {
			t.Fatal("a message was dropped although there is plenty of room")
		}
	}
	room = int64(30 * m.Size())
	r.CountUsers(false)
	n := 0
	for ; n < 100 && deliver(much[n%10]); n++ {
		room -= int64(m.Size())
	}
	if n == 0 || n > 10 {
		t.Errorf("with 200 messages and room for 30, the user got %d more", n)
	}
	if got := r.Metrics.Dropped(int(mqtt.DropUserFull)).Count(); got != 1 {
		t.Errorf("%d messages are counted as user_full", got)
	}
	if got := much[0].DropReason(m, mqtt.Delivery{QoS: mqtt.AtLeastOnce}); got != mqtt.DropUserFull {
		t.Errorf("the next one would be dropped for %v", got)
	}
	if !deliver(little[0]) {
		t.Error("the other user got nothing")
	}
	room = -1
	if r.CountUsers(false); !deliver(much[0]) {
		t.Error("with plenty of room again, the message was dropped")
	}
}

// TestRoom_QueuesLIFO: a queue that keeps the newest messages still takes one in place of its oldest.
func TestRoom_QueuesLIFO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newTest()
		now, m := time.Now(), &mqtt.Message{Payload: make([]byte, 1000), QoS: mqtt.AtLeastOnce}
		d := mqtt.Delivery{QoS: mqtt.AtLeastOnce}
		c := r.Restore(now, &store.Session{Key: mqtt.SessionKey{ClientID: "c"}, Username: "u", Expiry: store.Forever, Offline: now}, StoredQueue{},
			queue.Limits{Messages: 100, LIFO: true})
		deliver := func() {
			var b store.Batch
			c.Deliver(now, packet.Single(m), d, mqtt.Offline, &b)
			r.commit(&b, nil)
			synctest.Wait()
		}
		for range 50 {
			deliver()
		}
		r.QueueRoom = func(string) int64 { return int64(3 * m.Size()) }
		r.CountUsers(false)
		if got := c.DropReason(m, d); got != mqtt.DropNone {
			t.Errorf("the next message would be dropped: %v", got)
		}
		deliver()
		if n := r.Metrics.Dropped(int(mqtt.DropUserFull)).Count(); n != 1 || c.InMemory() != 50 {
			t.Errorf("%d messages made room, and %d are queued", n, c.InMemory())
		}
	})
}

// TestRoom_Sessions: while memory is short, the user with the most sessions begins no further persistent
// ones. It can resume those it has, and others can begin some.
func TestRoom_Sessions(t *testing.T) {
	r, _ := newTest()
	r.SessionRoom = func() int64 { return 20 * sessionBytes }
	offlineClients(r, "much", 200)
	r.CountUsers(false)
	reserve := func(id, user string, expiry time.Duration) error {
		return r.Reserve(&Connection{Info: &hook.Client{Key: mqtt.SessionKey{ClientID: id}, Username: user,
			Principal: mqtt.Identity{Name: user}.Principal()}, Expiry: expiry}, &store.Batch{})
	}
	if err := reserve("new", "much", time.Hour); !errors.Is(err, ErrRoom) {
		t.Errorf("a further session: %v", err)
	}
	for _, err := range []error{reserve("much0", "much", time.Hour), reserve("new", "much", 0), reserve("new", "little", time.Hour)} {
		if err != nil {
			t.Error(err)
		}
	}
}

// TestRoom_ConcurrentLogins: logins that wait for their commits cannot all take the same room, and each returns it however it ends.
func TestRoom_ConcurrentLogins(t *testing.T) {
	r, e := newTest()
	r.Memory = func() (int64, int64) { return 100 << 10, 0 }
	var waiting []*Connection
	for {
		n := &Connection{Attachment: &fakeConn{e: e}, Info: &hook.Client{Key: mqtt.SessionKey{ClientID: fmt.Sprint(len(waiting))},
			Principal: mqtt.Identity{Name: "u"}.Principal()}, Will: &mqtt.Will{Message: &mqtt.Message{Payload: make([]byte, 10<<10)}}}
		if err := r.Reserve(n, &store.Batch{}); errors.Is(err, ErrRoom) {
			break
		}
		waiting = append(waiting, n)
		if len(waiting) > 10 {
			t.Fatal("the wills exceed max_session_memory")
		}
	}
	c, _, flush := r.Attach(time.Now(), *waiting[0], &store.Batch{})
	flush()
	r.Cancel(waiting[1])
	for _, n := range waiting[2:] {
		r.Unreserve(n)
	}
	if sessions, wills := r.pools.sessions.Used(), r.pools.wills.Used(); sessions != c.charged || wills != c.messages.wills {
		t.Errorf("%d and %d bytes are charged, want those of one client: %d and %d", sessions, wills, c.charged, c.messages.wills)
	}
}

// TestRoom_LongQueues: while little room is left, a long queue stops, and the short ones of the same user go on.
func TestRoom_LongQueues(t *testing.T) {
	r, _ := newTest()
	room := int64(-1)
	r.QueueRoom = func(string) int64 { return room }
	clients := offlineClients(r, "fleet", 2)
	m, d := &mqtt.Message{QoS: mqtt.AtLeastOnce}, mqtt.Delivery{QoS: mqtt.AtLeastOnce}
	for range 10 * shortQueue {
		clients[0].DeliverLocked(time.Now(), m, d, &store.Batch{})
	}
	for _, messages := range []int{5 * shortQueue, shortQueue / 2} {
		room = int64(messages * m.Size())
		r.CountUsers(false)
		if long, short := clients[0].DropReason(m, d), clients[1].DropReason(m, d); long != mqtt.DropUserFull || short != mqtt.DropNone {
			t.Errorf("with room for %d messages: the long queue drops for %v, the short one for %v", messages, long, short)
		}
	}
}

// TestForwarded_DoesNotWaitForItsOwnGap: the client cannot make room before the gap is closed, and that follows the message.
func TestForwarded_DoesNotWaitForItsOwnGap(t *testing.T) {
	r, _ := newTest()
	r.Tenants = new(tenancy.Accounts)
	r.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	r.QueueRoom = func(string) int64 { return 0 }
	now, key := time.Now(), mqtt.SessionKey{Mountpoint: "acme", ClientID: "c"}
	c := r.Restore(now, &store.Session{Key: key, Expiry: store.Forever, Offline: now}, StoredQueue{}, queue.Limits{Messages: math.MaxInt})
	m := &mqtt.Message{Mountpoint: "acme", Topic: "a", QoS: mqtt.AtLeastOnce}
	if !c.PostponesForwarded(m) {
		t.Error("without a gap the message does not wait")
	}
	c.st.SetGap(&session.Gap{After: 1, UpTo: 5, Last: 5}, 0, 0)
	if c.PostponesForwarded(m) {
		t.Error("with a gap the message waits")
	}
	c.Lock()
	defer c.Unlock()
	if why := c.admitLate(now, m, mqtt.Delivery{QoS: m.QoS}); why != mqtt.DropNone {
		t.Errorf("it is dropped: %v", why)
	}
}
