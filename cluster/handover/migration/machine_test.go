package migration

import "testing"

func find(effects []Effect, a Action, t Type) *Effect {
	for i, e := range effects {
		if e.Do == a && e.Message.Type == t {
			return &effects[i]
		}
	}
	return nil
}

// start returns the machine of a node that has links with nodes 1 to 3, and this record of the client "c".
func start(self Node, has bool, r Record) *Machine {
	m := New(self, 100, func(string) bool { return has }, map[string]Record{"c": r})
	m.Members([]Node{1, 2, 3})
	for n := Node(1); n <= 3; n++ {
		m.Linked(n)
	}
	return m
}

// TestStale: messages of an earlier attempt or move decide nothing.
func TestStale(t *testing.T) {
	m := start(1, true, Record{})
	m.Receive(2, &Message{Type: Ask, Client: "c", ID: 5})
	got := m.Receive(2, &Message{Type: Release, Client: "c", ID: 4})
	if find(got, Leave, Released) != nil || find(got, Send, Retry) == nil {
		t.Errorf("Release: got %+v, want Retry", got)
	}
	m = start(2, true, Record{ID: 7, Paths: Paths{3: {By: Former{1, 7}}}, Former: []Former{{1, 7}}})
	for _, x := range []Message{{ID: 6, Run: 100}, {ID: 7, Run: 99}} {
		x.Type, x.Client, x.Member, x.Number = Mark, "c", 3, 9
		if got := m.Receive(1, &x); len(got) != 0 {
			t.Errorf("%+v: got %+v", x, got)
		}
	}
	m = start(1, false, Record{ID: 7, Next: 2})
	if got := m.Receive(2, &Message{Type: Forget, Client: "c", ID: 5}); len(got) != 0 {
		t.Errorf("Forget: got %+v", got)
	}
	if e := find(m.Receive(2, &Message{Type: Ready, Client: "c", ID: 5}), Send, Cancel); e == nil || e.To != 2 || e.Message.ID != 5 {
		t.Errorf("Ready: got %+v, want Cancel", e)
	}
}

// TestAsk_Undecided: a node that does not know yet whether it gets the session has other nodes wait. The latest of them
// counts.
func TestAsk_Undecided(t *testing.T) {
	m := start(2, false, Record{Arrival: &Arrival{ID: 7, From: 1}})
	if got := m.Receive(3, &Message{Type: Ask, Client: "c", ID: 8}); len(got) != 1 || find(got, Send, Pinned) == nil {
		t.Errorf("got %+v, want only Pinned", got)
	}
	got := m.Receive(1, &Message{Type: Ask, Client: "c", ID: 9})
	if e := find(got, Send, Refused); e == nil || e.To != 3 || e.Message.ID != 8 {
		t.Errorf("got %+v, want Refused for node 3", got)
	}
	got = m.Receive(1, &Message{Type: Released, Client: "c", ID: 7})
	if e := find(got, Send, Ready); find(got, Own, 0) == nil || e == nil || e.To != 1 || !m.State("c").Wanted {
		t.Errorf("got %+v, want Own, and Ready for node 1", got)
	}
}

// TestSubscribed: subscriptions that are made later are sent to earlier owners. A migration that is being prepared
// begins anew, since the next owner has the old ones.
func TestSubscribed(t *testing.T) {
	m := start(2, true, Record{ID: 7, Paths: Paths{3: {}}, Former: []Former{{1, 7}}})
	m.Receive(3, &Message{Type: Ask, Client: "c", ID: 9})
	got := m.Subscribed("c")
	if e := find(got, Send, Moved); e == nil || e.To != 3 || e.Message.Node != 2 || m.State("c").Wanted {
		t.Errorf("got %+v, want Moved to this node", got)
	}
	e := find(got, Send, Subscribed)
	if e == nil || e.To != 1 {
		t.Fatalf("got %+v, want Subscribed for node 1", got)
	}
	if got := start(1, false, Record{ID: 7, Next: 2}).Receive(2, &e.Message); find(got, Resubscribe, Subscribed) == nil {
		t.Errorf("the earlier owner: got %+v, want Resubscribe", got)
	}
	if got := start(1, false, Record{ID: 8, Next: 2}).Receive(2, &e.Message); len(got) != 0 {
		t.Errorf("the owner before a later move: got %+v", got)
	}
}

// TestEnd: what earlier owners pass on is not for a session that has begun anew.
func TestEnd(t *testing.T) {
	m := start(2, true, Record{ID: 7, Paths: Paths{3: {By: Former{1, 7}}}, Former: []Former{{1, 7}}})
	if m.Take("c", &Delivery{Origin: 3, Number: 4, By: Former{1, 7}}) != 2 || m.Take("c", &Delivery{Origin: 3, Number: 4}) != 0 {
		t.Error("the copy of the earlier owner does not count before")
	}
	m.End("c")
	if m.Take("c", &Delivery{Origin: 3, Number: 4, By: Former{1, 7}}) != 0 || m.Take("c", &Delivery{Origin: 3, Number: 4}) != 2 {
		t.Error("the copy of the earlier owner counts")
	}
}

// TestMembers: the messages of a member that leaves the cluster count until a Mark in its name has followed them.
func TestMembers(t *testing.T) {
	r := Record{ID: 7, Paths: Paths{3: {By: Former{1, 7}}}, Former: []Former{{1, 7}, {3, 5}}}
	m := New(2, 100, func(string) bool { return true }, map[string]Record{"c": r})
	m.Members([]Node{1, 2, 3})
	if e := find(m.Linked(1), Send, Forget); e != nil {
		t.Fatalf("got %+v before node 3 has confirmed", e)
	}
	mark := find(m.Members([]Node{1, 2}), Send, Mark)
	if mark == nil || mark.To != 1 || m.Take("c", &Delivery{3, 9, Former{1, 7}}) != 2 {
		t.Fatalf("got %+v, want a Mark by way of node 1, and its messages to count", mark)
	}
	got := m.Receive(1, &mark.Message)
	if e := find(got, Send, Forget); e == nil || e.To != 1 || e.Message.ID != 7 {
		t.Fatalf("got %+v, want Forget for node 1", got)
	}
	if e := find(got, Save, 0); e == nil || !e.Record.Idle() {
		t.Errorf("got %+v, want an idle record", got)
	}
}

// TestMembers_OwnerGone: the old owner has left the cluster while this node could not reach it. The session may be at
// another node.
func TestMembers_OwnerGone(t *testing.T) {
	m := start(2, false, Record{Arrival: &Arrival{ID: 7, From: 1}})
	got := m.Members([]Node{2, 3})
	if e := find(got, Absent, 0); find(got, Drop, 0) == nil || e == nil || e.To != 1 {
		t.Errorf("got %+v, want Drop and Absent", got)
	}
}

// TestMembers_FormerGone: an earlier owner that has left the cluster is not waited for, but what members recover is.
func TestMembers_FormerGone(t *testing.T) {
	r := Record{ID: 9, Paths: Paths{2: {By: Former{1, 7}}}, Former: []Former{{1, 7}}, Loop: 1}
	m := start(2, true, r)
	m.Members([]Node{2, 3})
	mark := &Message{Type: Mark, Client: "c", ID: 9, Run: 100, Member: 2, Number: 5}
	m.Receive(2, mark) // from before the removal
	m.Take("c", &Delivery{Origin: 2, Number: 5})
	for number, want := range map[uint64]Node{4: 2, 5: 0} {
		if to := m.Take("c", &Delivery{2, number, Recovered(1)}); to != want {
			t.Errorf("recovered message %d: got node %d, want %d", number, to, want)
		}
	}
	mark.Recover = true
	got := m.Receive(2, mark)
	if e := find(got, Save, 0); e == nil || !e.Record.Idle() {
		t.Errorf("the owner: got %+v, want an idle record", got)
	}
	m = start(1, false, Record{ID: 7, Next: 2})
	got = m.Members([]Node{1, 3})
	if e := find(got, Save, 0); e == nil || !e.Record.Idle() || find(got, Withdraw, 0) == nil {
		t.Errorf("an earlier owner: got %+v, want an idle record and Withdraw", got)
	}
}

// TestReturn: a session that has returned is pinned until the messages are back that its owner had forwarded. A restart repeats
// the Return, which is not in the commit that makes the node the owner.
func TestReturn(t *testing.T) {
	m := start(1, true, Record{ID: 7, Paths: Paths{3: {By: Former{1, 5}}}, Former: []Former{{2, 7}}, Loop: 2})
	back := find(m.Members([]Node{1, 2, 3}), Send, Return)
	if back == nil || back.To != 2 {
		t.Fatalf("got %+v, want a Return for node 2", back)
	}
	if got := m.Receive(3, &Message{Type: Ask, Client: "c", ID: 9}); len(got) != 1 || find(got, Send, Pinned) == nil {
		t.Fatalf("Ask: got %+v, want Pinned", got)
	}
	if got := m.Receive(2, &back.Message); find(got, Send, Ready) == nil {
		t.Errorf("the messages are back: got %+v, want Ready", got)
	}
}

// TestMark: a member switches with one Mark if no newer message has come, and otherwise with two.
func TestMark(t *testing.T) {
	by := Former{1, 7}
	m := start(2, true, Record{ID: 7, Paths: Paths{1: {By: by}, 3: {By: by}}, Former: []Former{by}})
	mark := func(member Node, number uint64) []Effect {
		return m.Receive(1, &Message{Type: Mark, Client: "c", ID: 7, Run: 100, Member: member, Number: number})
	}
	if e := find(mark(1, 5), Switch, 0); e == nil || e.Reserve || m.Take("c", &Delivery{Origin: 1, Number: 6}) != 2 {
		t.Errorf("an idle member: got %+v", e)
	}
	if e := find(m.Expired("c"), Send, Forget); e == nil || len(e.Message.Except) != 1 || len(m.Expired("c")) != 0 {
		t.Errorf("got %+v, want one Forget except for node 3", e)
	}
	m.Take("c", &Delivery{Origin: 3, Number: 6})
	if e := find(mark(3, 5), Switch, 0); e == nil || !e.Reserve || len(mark(3, 5)) != 0 {
		t.Fatalf("a busy member: got %+v", e)
	}
	if c := (Delivery{3, 6, by}); m.Take("c", &c) != 2 || !m.Late("c", 1, c) || m.Take("c", &Delivery{Origin: 3, Number: 7}) != 2 {
		t.Error("the messages up to the Line are not late, or the next one does not count")
	}
	if got := mark(3, 7); find(got, Send, Forget) == nil || m.State("c").Known {
		t.Errorf("the second Mark: got %+v", got)
	}
}

// TestTake_Single: a message without other deliveries, as for a share group, gets to the session by any way.
func TestTake_Single(t *testing.T) {
	owner := start(2, true, Record{ID: 7, Paths: Paths{3: {}}})
	former := start(1, false, Record{ID: 7, Next: 2})
	c := Delivery{Origin: 3}
	if to := former.Take("c", &c); to != 2 {
		t.Errorf("the earlier owner passes it on to %d, want 2", to)
	}
	if to := owner.Take("c", &c); to != 2 {
		t.Errorf("sent to the owner: %d, want 2", to)
	}
	if c.By = (Former{1, 7}); former.Take("c", &c) != 2 {
		t.Error("the earlier owner does not pass on what has come back")
	}
	if owner.Take("c", &c) != 2 {
		t.Error("the owner does not keep what was passed on")
	}
	if c.Number = 5; owner.Take("c", &c) != 0 {
		t.Error("the owner keeps a second copy")
	}
	if c = (Delivery{Origin: 3, By: Former{1, 7}}); New(2, 100, func(string) bool { return true }, nil).Take("c", &c) != 2 {
		t.Error("an owner for a long time does not keep what was passed on")
	}
}

// TestAbandon: nodes that want a replaced session are refused. A migration to this node continues.
func TestAbandon(t *testing.T) {
	m := start(1, true, Record{ID: 7, Paths: Paths{3: {}}})
	m.Receive(2, &Message{Type: Ask, Client: "c", ID: 9})
	got := m.Abandon("c")
	if e := find(got, Save, 0); e == nil || !e.Record.Idle() || find(got, Send, Refused) == nil || m.State("c").Known {
		t.Errorf("got %+v, want Refused and an idle record", got)
	}
	m = start(1, false, Record{ID: 7, Next: 2, Arrival: &Arrival{ID: 9, From: 2}})
	if m.Abandon("c"); m.State("c").Left || find(m.Receive(2, &Message{Type: Released, Client: "c", ID: 9}), Own, 0) == nil {
		t.Error("the session counts as left, or does not arrive")
	}
}

// TestAbandon_AfterLeave: the prepared session is the only copy after Leave. So the answer to a repeated Release must
// not overtake Released, even if the old owner has forgotten the migration.
func TestAbandon_AfterLeave(t *testing.T) {
	old, next := start(1, true, Record{}), start(2, false, Record{Arrival: &Arrival{ID: 9, From: 1}})
	old.Receive(2, &Message{Type: Ask, Client: "c", ID: 9})
	log := old.Receive(2, &Message{Type: Release, Client: "c", ID: 9})
	old.Abandon("c")
	next.Severed(1)
	var got []Effect
	for _, e := range old.Receive(2, &find(next.Linked(1), Send, Release).Message) {
		if e.Message.Type.Logged() {
			log = append(log, e)
		} else {
			got = append(got, next.Receive(1, &e.Message)...)
		}
	}
	for _, e := range log {
		got = append(got, next.Receive(1, &e.Message)...)
	}
	if find(got, Drop, 0) != nil || find(got, Own, 0) == nil || !next.Owns("c") {
		t.Errorf("got %+v, want Own without Drop", got)
	}
}

// TestRetry: the new owner drops its prepared session and asks again.
func TestRetry(t *testing.T) {
	got := start(2, false, Record{Arrival: &Arrival{ID: 9, From: 1}}).Receive(1, &Message{Type: Retry, Client: "c", ID: 9, Node: 1})
	if e := find(got, Send, Ask); find(got, Drop, 0) == nil || e == nil || e.To != 1 {
		t.Errorf("got %+v, want Drop, and Ask for node 1", got)
	}
}

// TestReplace: the migration to this node ends. A prepared session is neither dropped nor owned later.
func TestReplace(t *testing.T) {
	m := start(2, false, Record{})
	m.Connect("c", 1)
	if got := m.Discard("c"); find(got, Send, Cancel) == nil || m.State("c").Known {
		t.Errorf("got %+v, want Cancel", got)
	}
	m = start(2, false, Record{Arrival: &Arrival{ID: 9, From: 1}})
	if got := m.Discard("c"); len(got) != 1 || got[0].Do != Save || !got[0].Record.Idle() {
		t.Errorf("prepared: got %+v, want only an idle record", got)
	}
	if got := m.Receive(1, &Message{Type: Released, Client: "c", ID: 9}); len(got) != 0 {
		t.Errorf("Released: got %+v", got)
	}
}

// TestQueueAfterLinkEnds: the caller reports the Queue itself, so that may follow the end of the link. The session has
// been withdrawn by then, and the old owner must not be told to release it.
func TestQueueAfterLinkEnds(t *testing.T) {
	m := start(2, false, Record{})
	id := m.Connect("c", 1)[0].Message.ID
	if got := m.Receive(1, &Message{Type: Ready, Client: "c", ID: id}); find(got, Send, Fetch) == nil {
		t.Fatalf("got %+v, want Fetch", got)
	}
	m.Severed(1)
	if got := m.Receive(1, &Message{Type: Queue, Client: "c", ID: id}); len(got) != 0 {
		t.Errorf("got %+v", got)
	}
	if got := m.Linked(1); find(got, Send, Ask) == nil {
		t.Errorf("got %+v, want Ask", got)
	}
}
