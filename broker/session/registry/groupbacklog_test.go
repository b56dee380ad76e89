package registry

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// TestPostpone_WithoutMemory: groups share one backlog if there is no memory for more. Each message leaves it once and in order, although
// the members take few at a time, and the charges end with it.
func TestPostpone_WithoutMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newTest()
		defer r.Close()
		r.SessionRoom = func() int64 { return 0 }
		var got, want []string
		calls := 0
		r.Redistribute = func(_ time.Time, _ *Client, postpone postponeFunc, items []mqtt.Queued, b *store.Batch) ([]mqtt.Queued, func()) {
			calls++
			taken := map[mqtt.Share]int{}
			for _, it := range items {
				taken[*it.Delivery.Share]++
				if taken[*it.Delivery.Share] <= calls%3 || !postpone(it, mqtt.Principal{}, b) {
					got = append(got, it.Message.Topic)
				}
			}
			return nil, func() {}
		}
		for i := range 30 {
			want = append(want, fmt.Sprint(i))
			var b store.Batch
			d := mqtt.Delivery{QoS: mqtt.AtLeastOnce, Share: &mqtt.Share{Name: fmt.Sprint(i / 4 % 3), Filter: "#"}}
			r.Postpone(mqtt.Queued{Message: &mqtt.Message{Topic: want[i], QoS: d.QoS}, Delivery: d}, mqtt.Principal{}, &b)
			r.commit(&b, nil)
		}
		if r.EndedBacklogs() != 1 || r.Postponed() != 30 || r.pools.queues.Used() == 0 {
			t.Errorf("%d backlogs have %d messages of %d bytes", r.EndedBacklogs(), r.Postponed(), r.pools.queues.Used())
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if !slices.Equal(got, want) {
			t.Errorf("got %v", got)
		}
		if charged := r.pools.queues.Used() + r.pools.sessions.Used(); r.EndedBacklogs() != 0 || r.Postponed() != 0 || charged != 0 {
			t.Errorf("%d backlogs, %d messages and %d bytes are left", r.EndedBacklogs(), r.Postponed(), charged)
		}
	})
}

// TestPostpone_Close: messages that are postponed just before or after Close count as handed over.
func TestPostpone_Close(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newTest()
		postpone := func() {
			var b store.Batch
			d := mqtt.Delivery{QoS: mqtt.AtLeastOnce, Share: &mqtt.Share{Name: "g", Filter: "t"}}
			r.Postpone(mqtt.Queued{Message: &mqtt.Message{Topic: "t", QoS: d.QoS}, Delivery: d}, mqtt.Principal{}, &b)
			b.Submit(r.Store, func(error) {})
			synctest.Wait()
		}
		postpone()
		r.Close()
		synctest.Wait()
		postpone()
		if n := r.Metrics.DeliveriesHandedOver.Count(); n != 2 || r.Postponed() != 0 {
			t.Errorf("%d messages are handed over and %d postponed, want 2 and 0", n, r.Postponed())
		}
	})
}
