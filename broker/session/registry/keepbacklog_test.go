package registry

import (
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// TestKeepBacklog: a session with a backlog above max_offline_messages takes further messages after a restart or
// migration, and while its client waits for CONNACK.
func TestKeepBacklog(t *testing.T) {
	r, e := newTest()
	key, limits := mqtt.SessionKey{ClientID: "c"}, queue.Limits{Messages: 2, KeepsBacklog: true}
	m, d := &mqtt.Message{Topic: "t", QoS: mqtt.AtLeastOnce}, mqtt.Delivery{QoS: mqtt.AtLeastOnce}
	var kept StoredQueue
	for range 5 {
		kept.Last++
		kept.Entries = append(kept.Entries, store.Entry{Number: kept.Last, Message: m, Delivery: d})
	}
	c, _ := r.locked(key)
	c.restore(time.Now(), &store.Session{Key: key, Expiry: store.Forever, Offline: time.Now()}, kept, limits)
	c.Unlock()
	if reason := c.DropReason(m, d); reason != mqtt.DropNone {
		t.Errorf("restored: a message is dropped as %v", reason)
	}

	var b store.Batch
	c, present, flush := r.Attach(time.Now(), Connection{Attachment: &fakeConn{e: e}, Info: &hook.Client{Key: key},
		Expiry: store.Forever, Offline: limits}, &b)
	if !present {
		t.Fatal("the session was not resumed")
	}
	b.Submit(r.Store, func(error) {})
	flush()
	if reason := c.DropReason(m, d); reason != mqtt.DropNone {
		t.Errorf("before CONNACK: a message is dropped as %v", reason)
	}
}
