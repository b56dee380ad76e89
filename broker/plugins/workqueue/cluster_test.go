package workqueue

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/spool"
)

// link implements core.Peers for two brokers. While it is cut, calls hang.
type link struct {
	to  *core.Broker
	cut *atomic.Bool
}

func (l link) Others() []string { return []string{l.to.Node.Name()} }

func (link) Forward(context.Context, *spool.Spool, string, string) error {
	return errors.ErrUnsupported
}

func (l link) Call(ctx context.Context, _, service string, request []byte) (answer []byte, served bool, err error) {
	if timetest.Sleep(time.Millisecond); !l.cut.Load() {
		answer, served, err = l.to.Control().Serve(ctx, "", service, request)
	}
	if l.cut.Load() {
		<-ctx.Done()
		return nil, false, ctx.Err()
	}
	return answer, served, err
}

func simulatePair(t *testing.T, f func(a, b *rig, cut *atomic.Bool)) {
	synctest.Test(t, func(t *testing.T) {
		a, b := start(t, brokertest.Options{Set: []string{"nodename=a@127.0.0.1"}}), start(t, brokertest.Options{Set: []string{"nodename=b@127.0.0.1"}})
		cut := new(atomic.Bool)
		a.Control().Connect(link{b.Broker.Broker, cut})
		b.Control().Connect(link{a.Broker.Broker, cut})
		f(a, b, cut)
	})
}

func TestCluster_IdleSubscribersComeFirst(t *testing.T) {
	simulatePair(t, func(a, b *rig, _ *atomic.Bool) {
		near, far := a.worker(named("near"), 1), b.worker(named("far"), 1)
		timetest.Sleep(time.Second)
		a.publish("1 2")
		a.receive(near, "1")
		ack(far, 0, b.receive(far, "2")...)
		a.counts(counts{Subscribers: 1, InProgress: 1, Completed: 1})
	})
}

func TestCluster_ACutLinkReturnsItsJobs(t *testing.T) {
	simulatePair(t, func(a, b *rig, cut *atomic.Bool) {
		a.publish("1 2")
		far := b.worker(named("far"), 1)
		held := b.receive(far, "1 2")
		near := a.worker(named("near"), 1)
		near.Silent(time.Minute) // heartbeats keep the leases

		cut.Store(true)
		ack(far, 0, held[0])
		b.publish("local")
		ack(far, 0, b.receive(far, "local")...)
		<-time.After(leaseTime)
		ack(near, 0, a.receive(near, "1 2")[1])
		cut.Store(false)
		<-time.After(2 * longPoll)
		a.counts(counts{Subscribers: 1, Completed: 2}) // the result of job 1 has arrived late

		near.Close()
		synctest.Wait()
		a.publish("3")
		b.receive(far, "3")
	})
}

func TestCluster_OtherDefinitionsGetNoJobs(t *testing.T) {
	simulatePair(t, func(a, b *rig, _ *atomic.Bool) {
		b.Set("queue.q.topic=jobs/public")
		a.publish("1")
		far := b.worker(named("far"), 1)
		far.Silent(2*compareInterval + time.Second)
		b.says("alarm show", "on a@127.0.0.1 the queue has the topics")
		b.Set("queue.q.topic=jobs/+")
		b.receive(far, "1")
		if got := b.Admin("alarm show"); strings.Contains(got, "queue_differs") {
			t.Error(got)
		}
	})
}
