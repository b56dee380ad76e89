package history

import (
	"io"
	"slices"
	"time"
)

// fate is what has to become of a will.
type fate byte

// Fates. Nobody can say whether a will of unknown fate is published.
const (
	unknown fate = iota
	published
	forgotten
)

// life is what has happened to a client since it sent a will.
type life struct {
	stopping bool // its node has begun to stop, and may close the connection before it reads DISCONNECT
	began    bool // CONNACK came
	ended    bool // the connection has ended
	left     bool // with DISCONNECT
	killed   bool // its node has crashed or failed over
	back     bool // the client has another connection
}

// fate follows a client from the place where it sent a will.
//
// Spec: MQTT 5.0 §3.1.2.5, §3.1.3.2.2.
func (f *facts) fate(at int) fate {
	w, l := &f.events[at], life{}
	l.stopping = f.cut(w.Node, w.Node, at)
	for i := range f.events[at+1:] {
		switch e := &f.events[at+1+i]; {
		case e.Kind == Healed:
			if l.left {
				return forgotten
			}
		case (e.Kind == Killed || e.Kind == FailedOver) && e.Node == w.Node:
			if l.killed = true; l.left {
				return unknown // DISCONNECT has no acknowledgement, and may not have been committed
			}
		case e.Kind == Mourned && (l.ended || l.killed):
			return l.fate(w.Delay, !l.back)
		case e.Kind == Broken && e.Node == w.Node && e.Other == 0:
			l.stopping = true
		case e.Client != w.Client, l.back, e.Kind == Asked && l.began && f.refused(at+1+i):
		case e.Kind == Migrated && w.Delay && f.abandoned(w.Client, e.Node, at):
			return unknown // that node accepts the connection only now, which discards a delayed will
		case e.Kind == Opened && !l.began && w.Clean && f.mayLackQuorum(w.Node, at+1+i):
			return unknown // the node may have accepted the will without a commit
		case e.Kind == Opened:
			l.began, l.back = true, l.ended
		case !l.ended && (e.Kind == Left || e.Kind == Closed || e.Kind == Asked):
			l.ended, l.left = true, e.Kind == Left
			if !l.began || l.left && (l.killed || l.stopping) {
				return unknown
			}
		}
	}
	return l.fate(w.Delay, false)
}

// superseded reports whether the client of the will at a place may have got a session without the consent of the will's node.
// A second fault can then end the will. A session that has migrated from there has its consent. A clean start can take effect
// although its connection is closed without CONNACK.
func (f *facts) superseded(at int) bool {
	w, apart, ends, connections := &f.events[at], false, false, 0
	for i, e := range f.events[at:] {
		if e.Client == w.Client && e.Kind == Opened {
			connections++
		}
		switch {
		case e.Client != w.Client:
		case e.Kind == Migrated:
			apart = apart && connections > 1 // that is a later session
		case e.Kind == Ended:
			ends = true
		case e.Node == w.Node || !f.cut(w.Node, e.Node, at+i):
		case e.Kind == Opened && !e.Present:
			return true
		case e.Kind == Asked && (!f.refused(at+i) || ends && f.answer(at+i).Text == io.EOF.Error()):
			apart = true
		}
	}
	return apart
}

// spread is the time in which the other nodes learn of a connection.
const spread = 500 * time.Millisecond

// singleFault reports whether only the node of the will at a place, or links of it, failed until the client's next connection had
// published. That node must have replicas, have failed after the others had learned of the connection, and have crashed at most once.
func (f *facts) singleFault(at int) bool {
	w, opened, asked := &f.events[at], -1, -1
	end := slices.IndexFunc(f.events[at+1:], func(e Event) bool { return e.Client == w.Client && e.Kind == Opened })
	if end < 0 || slices.ContainsFunc(f.events[:at], func(e Event) bool { return e.Kind == Unreplicated || e.Kind == Skewed }) {
		return false
	}
	opened, end = at+1+end, len(f.events)
	for i, e := range f.events[opened:] {
		if e.Client == w.Client && e.Kind == Asked && asked < 0 {
			asked = opened + i
		} else if e.Client == w.Client && e.Kind == Acked && asked >= 0 {
			end = opened + i
			break
		}
	}
	crashes := 0
	for i, e := range slices.Backward(f.events[:end]) {
		switch {
		case e.Kind == Healed && i < asked:
			return true
		case e.Kind == Skewed, e.Kind == NoSpace && e.Node != w.Node:
			return false
		case e.Kind == Broken && (e.Node != w.Node && e.Other != w.Node || e.At < f.events[opened].At+spread):
			return false
		case e.Kind == Killed:
			if crashes++; crashes > 1 || e.Node != w.Node {
				return false
			}
		}
	}
	return asked >= 0
}

// refused reports whether the CONNECT at a place in the history was refused.
func (f *facts) refused(at int) bool { return f.answer(at).Kind == Refused }

// answer returns the Opened or Refused for the CONNECT at a place in the history, or the client's next CONNECT, or the zero Event.
func (f *facts) answer(at int) Event {
	for _, e := range f.events[at+1:] {
		if e.Client == f.events[at].Client && (e.Kind == Refused || e.Kind == Opened || e.Kind == Asked) {
			return e
		}
	}
	return Event{}
}

// abandoned reports whether a client has sent CONNECT to a node before a place in the history, and gave up before the answer.
func (f *facts) abandoned(client string, node, at int) bool {
	waiting := false
	for _, e := range f.events[:at] {
		switch {
		case e.Client != client:
		case e.Kind == Asked && waiting:
			return true
		case e.Kind == Asked, e.Kind == Opened, e.Kind == Refused:
			waiting = e.Kind == Asked && e.Node == node
		}
	}
	return false
}

// mayLackQuorum reports whether a node, or two others, have had a fault between the last healthy state and a place in the history.
func (f *facts) mayLackQuorum(node, at int) bool {
	other := 0
	for _, e := range slices.Backward(f.events[:at]) {
		switch {
		case e.Kind == Healed:
			return false
		case e.Kind != Broken:
		case e.Node == node || e.Other == node || other != 0 && e.Node != other:
			return true
		default:
			other = e.Node
		}
	}
	return false
}

// cut reports whether two nodes may have been unable to reach each other at a place in the history.
func (f *facts) cut(a, b, at int) bool { return Apart(f.events[:at], a, b) }

// Apart reports whether two nodes may have been unable to reach each other since the cluster was last healthy.
func Apart(events []Event, a, b int) bool {
	for _, e := range slices.Backward(events) {
		switch {
		case e.Kind == Healed:
			return false
		case e.Kind == Broken && (e.Node == a || e.Node == b) && (e.Other == 0 || e.Other == a || e.Other == b):
			return true
		}
	}
	return false
}

// fate is what has to become of a will that is delayed or not. gone: the client has been away
// for longer than that.
func (l *life) fate(delayed, gone bool) fate {
	switch {
	case !l.began:
	case l.left, l.back && delayed:
		return forgotten
	case gone, l.ended && !delayed:
		return published
	}
	return unknown
}

// Fates counts the wills that must be "published", those of them that may have been "requested" after a clean start, and those that
// must be "forgotten".
func Fates(events []Event) map[string]int {
	f, n, requested := read(events), [forgotten + 1]int{}, 0
	for i := range events {
		if events[i].Kind != Willed {
			continue
		}
		fate := f.fate(i)
		if n[fate]++; fate == published && f.superseded(i) && f.singleFault(i) {
			requested++
		}
	}
	return map[string]int{"published": n[published], "requested": requested, "forgotten": n[forgotten]}
}

// Wills returns the wills that a subscriber lacks, and those that one has got though their clients had sent DISCONNECT
// or reconnected in time.
func Wills(events []Event) (bad []Finding) {
	f := read(events)
	got, readers := map[string]map[int]int{}, map[string][]string{} // places by message; by topic
	for i, e := range events {
		who := f.reader(e.Client)
		switch {
		case e.Kind == Subscribed && !slices.Contains(readers[e.Topic], who):
			readers[e.Topic] = append(readers[e.Topic], who)
			if got[who] == nil {
				got[who] = map[int]int{}
			}
		case e.Kind == Got && got[who] != nil:
			got[who][e.Message] = i
		}
	}
	for i, w := range events {
		if w.Kind != Willed {
			continue
		}
		fate := f.fate(i)
		for _, who := range readers[w.Topic] {
			switch at, had := got[who][w.Message]; {
			case fate == published && !had && (!f.superseded(i) || f.singleFault(i)):
				bad = append(bad, found(WillLost, w.Client, w.Message, "%s lacks the will %d of %s, sent at %d", who, w.Message, w.Client, i))
			case fate == forgotten && had:
				bad = append(bad, found(WillUndue, w.Client, w.Message, "%s got the will %d of %s at %d, which was sent at %d and not to be published", who, w.Message, w.Client, at, i))
			}
		}
	}
	return bad
}
