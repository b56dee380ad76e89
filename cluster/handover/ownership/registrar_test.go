package ownership

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cluster/gossip"
)

var epoch = time.Unix(1e9, 0)

// start returns a registrar that knows no ownership record and reaches nodes 1 to 3, by revision 1.
func start(self gossip.Node) *Registrar {
	r := New(Config{Self: self, Known: func(string) (gossip.Stamp, bool) { return gossip.Stamp{}, false }})
	r.View(epoch, 1, []gossip.Node{1, 2, 3})
	return r
}

// sent demands that the only effect is a message of a type to a node, and returns the message.
func sent(t *testing.T, got []Effect, want Type, to gossip.Node) *Message {
	t.Helper()
	if len(got) != 1 || got[0].Send == nil || got[0].Send.To != to || got[0].Send.Message.Type != want {
		t.Fatalf("got %+v, want %v for node %d", got, want, to)
	}
	return &got[0].Send.Message
}

// TestHome_Replaced: the next coordinator is asked if the first is silent or its link ends. A late grant is given back.
func TestHome_Replaced(t *testing.T) {
	coordinators := Order("c", []gossip.Node{1, 2, 3})
	r := start(coordinators[2])
	ask := sent(t, r.Connect(epoch, "c", "token"), Ask, coordinators[0])
	now := epoch.Add(time.Second)
	sent(t, r.Tick(now), Ask, coordinators[1])
	sent(t, r.Receive(now, coordinators[0], &Message{Type: Grant, Client: "c", ID: ask.ID}), Release, coordinators[0])
	if got := r.Severed(now, coordinators[1]); len(got) != 1 || got[0].Admit == nil {
		t.Errorf("got %+v, want Admit", got)
	}
}

// TestHome_Stale: a node with an old membership gets no turn, and asks again once it has the new one.
func TestHome_Stale(t *testing.T) {
	coordinators := Order("c", []gossip.Node{1, 2, 3})
	coordinator, r := start(coordinators[0]), start(coordinators[1])
	coordinator.View(epoch, 2, coordinators)
	ask := sent(t, r.Connect(epoch, "c", "token"), Ask, coordinators[0])
	r.Receive(epoch, coordinators[0], sent(t, coordinator.Receive(epoch, coordinators[1], ask), Stale, coordinators[1]))
	ask = sent(t, r.View(epoch, 2, coordinators), Ask, coordinators[0])
	sent(t, coordinator.Receive(epoch, coordinators[1], ask), Grant, coordinators[1])
}

// TestLock_Ends: a turn ends with its link, even one to a node that the coordinator could not reach yet, or after
// LockTimeout.
func TestLock_Ends(t *testing.T) {
	coordinator, ask := start(1), &Message{Type: Ask, Client: "c", ID: 7, Revision: 1}
	sent(t, coordinator.Receive(epoch, 4, ask), Grant, 4)
	sent(t, coordinator.Receive(epoch, 2, ask), Queued, 2)
	sent(t, coordinator.Receive(epoch, 3, ask), Queued, 3)
	sent(t, coordinator.Severed(epoch, 4), Grant, 2)
	if got := sent(t, coordinator.Tick(epoch.Add(5*time.Second)), Grant, 3); got.Epoch != 3 {
		t.Errorf("the third turn has epoch %d", got.Epoch)
	}
}

// TestGrant_CoordinatorLacksRecord: a coordinator that has not heard of a session does not hide it from a node that has.
func TestGrant_CoordinatorLacksRecord(t *testing.T) {
	now, nodes := time.Now(), Order("c", []gossip.Node{1, 2})
	r := New(Config{Self: nodes[1], Known: func(string) (gossip.Stamp, bool) { return gossip.Stamp{Epoch: 3, Clock: 1, Node: 3}, true }})
	r.View(now, 1, nodes)
	ask := r.Connect(now, "c", "token")[0].Send
	grant := &Message{Type: Grant, Client: "c", ID: ask.Message.ID, Epoch: 8, Stamp: gossip.Stamp{Epoch: 7}}
	if a := r.Receive(now, ask.To, grant)[0].Admit; a.Owner != 3 || a.Epoch != 8 {
		t.Errorf("got %+v", a)
	}
}

// TestGrant_OnlyCoordinatorKnows: no node has the record of the last turn yet, and all have forgotten a deletion with a greater epoch.
func TestGrant_OnlyCoordinatorKnows(t *testing.T) {
	now := time.Now()
	r := New(Config{Self: 1, LockTimeout: time.Second, Known: func(string) (gossip.Stamp, bool) { return gossip.Stamp{Epoch: 9}, false }})
	r.View(now, 1, []gossip.Node{1})
	r.Receive(now, 2, &Message{Type: Ask, Client: "c", ID: 1, Revision: 1})
	r.Receive(now, 2, &Message{Type: Release, Client: "c", ID: 1, Stamp: gossip.Stamp{Epoch: 5, Clock: 1, Node: 2}})
	if a := r.Connect(now, "c", "token")[0].Admit; a.Owner != 2 || a.Epoch <= 9 {
		t.Errorf("got %+v", a)
	}
}

// TestLock_LongName: the lock orders the connections of such a client, and does not keep its name afterwards.
func TestLock_LongName(t *testing.T) {
	name := strings.Repeat("c", 2000)
	coordinator, ask := start(1), &Message{Type: Ask, Client: name, ID: 7, Revision: 1}
	sent(t, coordinator.Receive(epoch, 2, ask), Grant, 2)
	sent(t, coordinator.Receive(epoch, 3, ask), Queued, 3)
	if got := sent(t, coordinator.Receive(epoch, 2, &Message{Type: Release, Client: name, ID: 7}), Grant, 3); got.Client != name {
		t.Errorf("the grant is for %q", got.Client)
	}
	coordinator.Severed(epoch, 3)
	for key, l := range coordinator.locks {
		if strings.Contains(fmt.Sprint(key, l.holder, l.queue[:cap(l.queue)], coordinator.ends), name) {
			t.Error("an idle lock has the name")
		}
	}
	if coordinator.Tick(epoch.Add(time.Minute)); coordinator.Busy() {
		t.Error("the lock stays")
	}
}
