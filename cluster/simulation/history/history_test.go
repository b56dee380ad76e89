package history

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestHistory: each check passes what is allowed and catches a planted fault.
func TestHistory(t *testing.T) {
	sub := func(client, group string) Event {
		return Event{Kind: Subscribed, Client: client, Topic: "t", Group: group}
	}
	sent := func(n int, q mqtt.QoS) Event {
		return Event{Kind: Sent, Client: "p", Message: n, Topic: "t", QoS: q}
	}
	from := func(node int, e Event) Event {
		e.Node = node
		return e
	}
	acked := func(n int) Event { return Event{Kind: Acked, Client: "p", Message: n} }
	got := func(client string, n int, q mqtt.QoS) Event {
		return Event{Kind: Got, Client: client, Message: n, QoS: q}
	}
	asked, healed := Event{Kind: Asked, Client: "c"}, Event{Kind: Healed}
	opened := func(present bool) Event { return Event{Kind: Opened, Client: "c", Present: present} }
	migrated := Event{Kind: Migrated, Client: "c", Node: 3}
	begin := []Event{asked, opened(false), sub("c", "")}
	for _, x := range []struct {
		name   string
		check  func([]Event) []Finding
		events []Event
		bad    int
	}{
		{"missing", Missing, []Event{sent(1, 1), acked(1), sent(2, 2), acked(2), got("c", 1, 1)}, 1},
		{"not acknowledged", Missing, []Event{sent(1, 1)}, 0},
		{"QoS 0", Missing, []Event{sent(1, 0), acked(1)}, 0},
		{"another member has it", Missing, []Event{sub("a", "g"), sub("b", "g"), sent(1, 1), acked(1), got("a", 1, 1), got("c", 1, 1)}, 0},
		{"no member has it", Missing, []Event{sub("a", "g"), sub("b", "g"), sent(1, 1), acked(1), got("c", 1, 1)}, 1},
		{"refused and delivered", Unrefused, []Event{sent(1, 2), {Kind: Rejected, Message: 1}, got("c", 1, 2)}, 1},
		{"its repeat was refused", Unrefused, []Event{sent(1, 1), {Kind: Repeated, Message: 1}, {Kind: Rejected, Message: 1}, got("c", 1, 1)}, 0},
		{"another topic", Stray, []Event{sent(1, 1), {Kind: Got, Client: "c", Message: 1, Topic: "acme:t"}}, 1},
		{"never sent", Stray, []Event{{Kind: Got, Client: "c", Message: 1}}, 1},
		{"early", Stray, []Event{{Kind: Sent, Message: 1, Wait: 2}, {Kind: Got, Message: 1, At: 1}}, 1},
		{"due", Stray, []Event{{Kind: Sent, Message: 1, Wait: 2}, {Kind: Got, Message: 1, At: 2}}, 0},
		{"twice after a clean start", Twice, []Event{{Kind: Ended, Client: "c"}, asked, opened(false), sent(1, 2), got("c", 1, 2), got("c", 1, 2)}, 1},
		{"twice", Twice, []Event{sent(1, 2), got("c", 1, 2), got("c", 1, 2)}, 1},
		{"twice with QoS 1", Twice, []Event{sent(1, 1), got("c", 1, 1), got("c", 1, 1)}, 0},
		{"twice in a group", Twice, []Event{sub("a", "g"), sub("b", "g"), sent(1, 2), got("a", 1, 2), got("b", 1, 2)}, 1},
		{"twice after a takeover", Twice, []Event{sent(1, 2), got("c", 1, 2), asked, opened(true), got("c", 1, 2)}, 1},
		{"twice after a refused CONNECT", Twice, []Event{sent(1, 2), got("c", 1, 2), asked, asked, opened(true), got("c", 1, 2)}, 1},
		{"twice from its publisher", Twice, []Event{sent(1, 2), {Kind: Repeated, Client: "p", Message: 1}, got("c", 1, 2), got("c", 1, 2)}, 1},
		{"inverted", Inverted, []Event{sent(1, 1), sent(2, 1), got("c", 2, 1), got("c", 1, 1)}, 1},
		{"inverted, after a repeat", Inverted, []Event{sent(1, 1), sent(2, 1), got("c", 1, 1), got("c", 2, 1), got("c", 1, 1), got("c", 2, 1)}, 0},
		{"another QoS", Inverted, []Event{sent(1, 1), sent(2, 2), got("c", 2, 2), got("c", 1, 1)}, 0},
		{"sent to two nodes", Inverted, []Event{sent(1, 1), sent(2, 1), {Kind: Repeated, Message: 1, Node: 2}, got("c", 2, 1), got("c", 1, 1)}, 0},
		{"sent to one node twice", Inverted, []Event{sent(1, 1), sent(2, 1), {Kind: Repeated, Message: 1}, got("c", 2, 1), got("c", 1, 1)}, 1},
		{"subscribed before the repeat", Inverted, []Event{sent(1, 1), sent(2, 1), got("late", 2, 1), {Kind: Repeated, Message: 1}, got("late", 1, 1)}, 0},
		{"repeated after a crash", Inverted, []Event{sent(1, 1), sent(2, 1), {Kind: Killed}, {Kind: Repeated, Message: 1}, got("c", 2, 1), got("c", 1, 1)}, 0},
		{"repeated after an unread refusal", Inverted, []Event{{Kind: NoSpace}, sent(1, 1), sent(2, 1), {Kind: Repeated, Message: 1}, got("c", 2, 1), got("c", 1, 1)}, 0},
		{"there was space again", Inverted, []Event{{Kind: NoSpace}, healed, sent(1, 1), sent(2, 1), {Kind: Repeated, Message: 1}, got("c", 2, 1), got("c", 1, 1)}, 1},
		{"another node had no space", Inverted, []Event{{Kind: NoSpace, Node: 2}, sent(1, 1), sent(2, 1), {Kind: Repeated, Message: 1}, got("c", 2, 1), got("c", 1, 1)}, 1},
		{"the publisher changes nodes", Inverted, []Event{from(1, sent(1, 1)), from(2, sent(2, 1)), got("c", 2, 1), got("c", 1, 1)}, 0},
		{"the publisher returns", Inverted, []Event{from(1, sent(1, 1)), from(2, sent(2, 1)), from(1, sent(3, 1)), got("c", 3, 1), got("c", 1, 1)}, 1},
		{"the subscriber changes nodes", Inverted, []Event{{Kind: Broken, Node: 1, Other: 2}, sent(1, 1), sent(2, 1), migrated, got("c", 2, 1), healed, got("c", 1, 1)}, 1},
		{"a publisher's is absent", Absent, []Event{{Kind: Known, Client: "p"}, {Kind: Opened, Client: "p"}}, 1},
		{"not known yet", Absent, []Event{{Kind: Opened, Client: "p"}, {Kind: Opened, Client: "p"}}, 0},
		{"present", Absent, []Event{asked, opened(true)}, 0},
		{"absent", Absent, []Event{asked, opened(false)}, 1},
		{"discarded by its client", Absent, []Event{{Kind: Ended, Client: "c"}, asked, opened(false)}, 0},
		{"mixed up", Mixed, []Event{{Kind: Confused, Client: "c", Message: 1}}, 1},
	} {
		if bad := x.check(slices.Concat(begin, x.events)); len(bad) != x.bad {
			t.Errorf("%s: got %q, want %d", x.name, bad, x.bad)
		}
	}
}

// TestHistory_Retained: what is retained at last is allowed, or a fault.
func TestHistory_Retained(t *testing.T) {
	sent := func(client string, n int) Event {
		return Event{Kind: Sent, Client: client, Message: n, Topic: "r", QoS: 1, Retain: true}
	}
	deletes := func(client string, n int) Event {
		e := sent(client, n)
		e.Empty = true
		return e
	}
	acked := func(client string, n int) Event { return Event{Kind: Acked, Client: client, Message: n} }
	again := func(n int) Event { return Event{Kind: Repeated, Client: "p", Message: n} }
	twice := func(e Event) Event {
		e.QoS = 2
		return e
	}
	kept := func(node, n int) Event { return Event{Kind: Kept, Node: node, Topic: "r", Message: n} }
	for _, x := range []struct {
		name   string
		check  func([]Event) []Finding
		events []Event
		bad    int
	}{
		{"the last", Stale, []Event{sent("p", 1), acked("p", 1), sent("p", 2), acked("p", 2), kept(1, 2)}, 0},
		{"replaced", Stale, []Event{sent("p", 1), acked("p", 1), sent("p", 2), acked("p", 2), kept(1, 1)}, 1},
		{"replaced before it was acknowledged", Stale, []Event{sent("p", 1), sent("p", 2), acked("p", 1), acked("p", 2), kept(1, 1)}, 1},
		{"repeated behind one of QoS 2", Stale, []Event{sent("p", 1), twice(sent("p", 2)), again(1), again(2), acked("p", 1), acked("p", 2), kept(1, 1)}, 0},
		{"repeated behind one of QoS 1", Stale, []Event{sent("p", 1), sent("p", 2), again(1), again(2), acked("p", 1), acked("p", 2), kept(1, 1)}, 1},
		{"perhaps replaced", Stale, []Event{sent("p", 1), acked("p", 1), sent("p", 2), kept(1, 1), kept(2, 2)}, 0},
		{"two at once", Stale, []Event{sent("p", 1), sent("q", 2), acked("p", 1), acked("q", 2), kept(1, 1), kept(1, 2)}, 0},
		{"replaced by another client", Stale, []Event{sent("p", 1), acked("p", 1), sent("q", 2), acked("q", 2), kept(1, 1)}, 1},
		{"lost", Stale, []Event{sent("p", 1), acked("p", 1), kept(1, 0)}, 1},
		{"never acknowledged", Stale, []Event{sent("p", 1), kept(1, 0)}, 0},
		{"deleted", Stale, []Event{sent("p", 1), acked("p", 1), deletes("p", 2), acked("p", 2), kept(1, 0)}, 0},
		{"deleted, and back", Stale, []Event{sent("p", 1), acked("p", 1), deletes("p", 2), acked("p", 2), kept(1, 1)}, 1},
		{"perhaps deleted", Stale, []Event{sent("p", 1), acked("p", 1), deletes("p", 2), kept(1, 1), kept(2, 0)}, 0},
		{"deleted before", Stale, []Event{deletes("p", 1), acked("p", 1), sent("p", 2), acked("p", 2), kept(1, 0)}, 1},
		{"equal", Unequal, []Event{kept(1, 1), kept(2, 1)}, 0},
		{"unequal", Unequal, []Event{kept(1, 1), kept(2, 1), kept(3, 0)}, 1},
	} {
		if bad := x.check(x.events); len(bad) != x.bad {
			t.Errorf("%s: got %q, want %d", x.name, bad, x.bad)
		}
	}
}

// TestHistory_Wills: a will is published as it has to be, or that is a fault.
func TestHistory_Wills(t *testing.T) {
	will := func(delay bool) Event {
		return Event{Kind: Willed, Client: "w", Message: 1, Topic: "t", QoS: 2, Node: 1, Delay: delay}
	}
	is := func(k Kind) Event { return Event{Kind: k, Client: "w"} }
	now, later, clean := will(false), will(true), will(false)
	clean.Clean = true
	asked, opened, left, closed := is(Asked), is(Opened), is(Left), is(Closed)
	killed, healed, mourned := Event{Kind: Killed, Node: 1}, Event{Kind: Healed}, Event{Kind: Mourned}
	started := Event{Kind: Started, Node: 1}
	broken := func(node int) Event { return Event{Kind: Broken, Node: node, At: time.Minute} }
	const never, always, perhaps = 1, 2, 3
	for _, x := range []struct {
		name   string
		events []Event
		want   int
	}{
		{"no answer", []Event{now, closed}, perhaps},
		{"connected", []Event{now, opened, healed, mourned}, perhaps},
		{"goodbye", []Event{now, opened, left, mourned}, never},
		{"no goodbye", []Event{now, opened, closed}, always},
		{"taken over", []Event{now, opened, asked}, always},
		{"refused elsewhere", []Event{now, opened, {Kind: Broken, Node: 1, Other: 2}, {Kind: Asked, Client: "w", Node: 2}, is(Refused), closed}, always},
		{"delayed, back", []Event{later, opened, closed, asked, opened, mourned}, never},
		{"delayed, taken over", []Event{later, opened, asked, opened}, never},
		{"delayed, gone", []Event{later, opened, closed, mourned}, always},
		{"delayed, not for long", []Event{later, opened, closed}, perhaps},
		{"delayed, gone, and the node dies", []Event{later, opened, closed, healed, killed, mourned, healed}, always},
		{"the node is back soon", []Event{now, opened, killed, closed, healed, mourned}, always},
		{"the node is back at once", []Event{now, opened, killed, started, mourned}, always},
		{"the node is back at once, and the client, too", []Event{now, opened, killed, started, closed, asked, opened, mourned}, always},
		{"the node dies", []Event{now, opened, killed, mourned, healed}, always},
		{"another node dies", []Event{now, opened, left, {Kind: Killed, Node: 2}, mourned}, never},
		{"the node dies, and the client goes elsewhere", []Event{now, opened, killed, closed, asked, opened, mourned}, always},
		{"the node dies behind the connection", []Event{now, opened, closed, killed, mourned}, always},
		{"migrated across a cut", []Event{now, opened, {Kind: Broken, Node: 1}, asked, is(Migrated), {Kind: Opened, Client: "w", Present: true}}, always},
		{"a new session across a cut", []Event{now, opened, healed, broken(1), asked, opened}, always},
		{"the cut is older than the connection", []Event{now, opened, {Kind: Broken, Node: 1}, asked, opened}, perhaps},
		{"two nodes are cut off", []Event{now, opened, healed, broken(1), broken(2), asked, opened}, perhaps},
		{"the node crashes twice", []Event{now, opened, healed, broken(1), killed, asked, opened, killed}, perhaps},
		{"clean, one other node is down", []Event{broken(2), clean, opened, closed}, always},
		{"clean, without a quorum", []Event{broken(2), broken(3), clean, opened, closed}, perhaps},
		{"no replicas", []Event{{Kind: Unreplicated}, now, opened, healed, broken(1), asked, opened}, perhaps},
		{"the node dies behind a goodbye", []Event{now, opened, left, killed, mourned}, perhaps},
		{"the node dies before a goodbye", []Event{now, opened, killed, left, mourned}, perhaps},
		{"the node dies after a goodbye", []Event{now, opened, left, healed, killed, mourned}, never},
	} {
		begin := []Event{{Kind: Subscribed, Client: "c", Topic: "t"}, asked}
		without := slices.Concat(begin, x.events)
		with := append(without, Event{Kind: Got, Client: "c", Message: 1, QoS: 2})
		if bad := Wills(without); (len(bad) == 0) != (x.want != always) {
			t.Errorf("%s, not published: got %q", x.name, bad)
		}
		if bad := Wills(with); (len(bad) == 0) != (x.want != never) {
			t.Errorf("%s, published: got %q", x.name, bad)
		}
	}
	if bad := Twice([]Event{now, {Kind: Got, Client: "c", Message: 1, QoS: 2}, {Kind: Got, Client: "c", Message: 1, QoS: 2}}); len(bad) != 1 {
		t.Errorf("published twice: got %q", bad)
	}
}

// TestTimeline: a timeline has the message, its reader and the faults of its round, and nothing else.
func TestTimeline(t *testing.T) {
	events := []Event{
		{Kind: Subscribed, Client: "c", Topic: "t"},
		{Kind: Fault, Text: "of an earlier round"},
		{Kind: Healed},
		{Kind: Sent, Client: "p", Node: 1, Message: 1, Topic: "t", QoS: 1},
		{Kind: Sent, Client: "p", Node: 1, Message: 2, Topic: "t", QoS: 1},
		{Kind: Acked, Client: "p", Node: 1, Message: 1},
		{Kind: Fault, Text: "kill begins at node 1"},
		{Kind: Asked, Client: "other", Node: 2},
		{Kind: Migrated, Client: "c", Node: 2},
		{Kind: Healed},
		{Kind: Fault, Text: "of a later round"},
	}
	for i := range events {
		events[i].At = time.Duration(i) * 5 * time.Second
	}
	const want = `
     2   10.000000 healthy
     3   15.000000 publish      p node=1 message=1 topic=t qos=1
     5   25.000000 acknowledged p node=1 message=1
     6   30.000000 fault        kill begins at node 1
     8   40.000000 migrated     c node=2
     9   45.000000 healthy`
	if got := "\n" + strings.Join(Timeline(events, Missing(events)[0]), "\n"); got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}
