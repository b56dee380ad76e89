package session

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// TestSubscriptions_Model compares the subscriptions of a session with a map,
// while there are few of them, many, and more than a page.
func TestSubscriptions_Model(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	st, twin := &State{}, map[string]mqtt.Subscription{}
	phase := longtest.Pick(1500, 5000)
	for step := range 4 * phase {
		n := []int{12, 200, 900, 20}[step/phase]
		sub := mqtt.Subscription{Filter: fmt.Sprint("a/", r.IntN(n)), ID: r.Uint32N(3), QoS: mqtt.QoS(r.IntN(3)), NoLocal: r.IntN(2) == 0,
			RetainAsPublished: r.IntN(2) == 0, UpgradeQoS: r.IntN(2) == 0, RetainHandling: mqtt.RetainHandling(r.IntN(3))}
		if r.IntN(3) == 0 {
			sub.ShareName = "g"
		}
		sent := topic.Join(sub.ShareName, sub.Filter)
		want, had := twin[sent]
		if got, ok := st.Subscription(sent); ok != had || got != want {
			t.Fatalf("step %d: %q is %v, %v, want %v", step, sent, got, ok, want)
		}
		if r.IntN(2) == 0 {
			if isNew := st.Subscribed(sent, sub); isNew == had {
				t.Fatalf("step %d: %q is new: %v", step, sent, isNew)
			}
			twin[sent] = sub
		} else {
			if got, ok := st.Unsubscribed(sent); ok != had || got != want {
				t.Fatalf("step %d: removed %v, %v, want %v", step, got, ok, want)
			}
			delete(twin, sent)
		}
		seen := 0
		for sent, sub := range st.Subscriptions() {
			if seen++; twin[sent] != sub {
				t.Fatalf("step %d: %q is %v, want %v", step, sent, sub, twin[sent])
			}
		}
		if seen != len(twin) || st.subscriptions.len() != seen {
			t.Fatalf("step %d: %d subscriptions, want %d", step, seen, len(twin))
		}
	}
	for sent := range twin {
		st.Unsubscribed(sent)
		delete(twin, sent)
		for left := range twin { // one of them, whichever
			if _, had := st.Subscription(left); !had {
				t.Fatalf("%q has gone with %q", left, sent)
			}
			break
		}
	}
	if !reflect.DeepEqual(st, &State{}) {
		t.Errorf("%+v is left of a session without subscriptions", st)
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // for pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestSubscriptions_Shrink: the last of many subscriptions keeps no memory of the others.
func TestSubscriptions_Shrink(t *testing.T) {
	const count = 50_000
	var l subscriptions
	before := liveHeap()
	for i := range count {
		l.put(fmt.Sprint(i), options{})
		l.setCursor(fmt.Sprint(i), &RetainedCursor{})
		l.setRequest(fmt.Sprint(i), &mqtt.Request{})
	}
	for i := 1; i < count; i++ {
		l.remove(fmt.Sprint(i))
	}
	if kept := liveHeap() - before; kept > 200<<10 {
		t.Errorf("%d bytes are kept", kept)
	}
	if sub, had := l.get("0"); !had || sub.Requested == nil || l.cursor("0") == nil {
		t.Errorf("got %+v, %v", sub, had)
	}
}
