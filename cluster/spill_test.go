package cluster_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// TestSpill_Once: a node that stands still, or dies, holds up a publisher for
// cluster.spill_after, once, and another one not at all that has subscribers elsewhere.
func TestSpill_Once(t *testing.T) {
	for _, dead := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 3)
			c, pub := scenario.ConnectPair(x, 3, 1)
			other, _ := x.Node(2).Connect(packet.Connect{ClientID: "other", CleanStart: true})
			other.Subscribe(mqtt.AtLeastOnce, "b")
			scenario.Converge(x)
			if dead {
				x.Node(3).Kill()
			} else {
				for n := 1; n <= 2; n++ {
					x.Cut(n, 3)
					x.Cut(3, n)
				}
			}
			waits := func(topic string, limit time.Duration) {
				t.Helper()
				began := time.Now()
				if code := pub.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Payload: []byte("x")}); code != mqtt.Success {
					t.Errorf("dead %v: PUBACK %v", dead, code)
				}
				if took := time.Since(began); took > limit {
					t.Errorf("dead %v: the publisher to %s waited %v", dead, topic, took)
				}
			}
			waits("b", time.Millisecond)
			waits("a", 201*time.Millisecond)
			for range 100 {
				waits("a", time.Millisecond)
				waits("b", time.Millisecond)
			}
			if dead {
				x.Node(3).Start()
			}
			x.Heal()
			scenario.Converge(x)
			if dead {
				c = scenario.ExpectResumed(t, x.Node(3))
			}
			for range 101 {
				c.Take()
			}
			c.Quiet()
		})
	}
}

// TestSpill_Crowded: messages to clean sessions hold up their publisher only when much waits for the link, and then
// until the other node has taken them: no message goes to the disk. A node that stands still holds it up once.
func TestSpill_Crowded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		sub, _ := x.Node(2).Connect(packet.Connect{ClientID: "sub", CleanStart: true})
		sub.Subscribe(mqtt.AtLeastOnce, "a")
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		const size = 1 << 20
		send := func(n int, want time.Duration) {
			t.Helper()
			began := time.Now()
			for range n {
				if code := pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, size)}); code.IsError() {
					t.Fatal(code)
				}
			}
			if took := time.Since(began); took < want || took > want+time.Millisecond {
				t.Errorf("the publisher waited %v for %d messages, want %v", took, n, want)
			}
		}
		stand := func() {
			x.Cut(1, 2)
			x.Cut(2, 1)
		}
		stand()
		send(3, 0)
		time.AfterFunc(100*time.Millisecond, x.Heal)
		send(1, 100*time.Millisecond)
		if n := x.Node(1).Cluster.Rows()[0].LogBytes; n > 0 {
			t.Errorf("%d bytes went to the log of a link that works", n)
		}
		scenario.Converge(x)
		stand()
		send(3, 0)
		scenario.Sleep(150 * time.Millisecond)
		send(1, 50*time.Millisecond)
		send(5, 0)
		x.Heal()
		for range 13 {
			sub.Take()
		}
		sub.Quiet()
	})
}

// TestSpill_Limit: what waits for a node that is away takes no more of the disk than
// cluster.spill_limit. What comes beyond that is dropped and counted, and an alarm comes before.
func TestSpill_Limit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2, "cluster.spill_limit=1MB")
		_, pub := scenario.ConnectPair(x, 2, 1)
		x.Node(2).Kill()
		send := func(n int) {
			t.Helper()
			for range n {
				if code := pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 50_000)}); code.IsError() {
					t.Fatal(code)
				}
			}
			scenario.Quiesce()
		}
		check := func(when string, raised, drops bool) {
			t.Helper()
			got := slices.ContainsFunc(x.Node(1).Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == alarm.LinkBacklog })
			if n := x.Node(1).Metrics.Dropped(int(mqtt.DropLinkFull)).Count(); got != raised || n > 0 != drops {
				t.Errorf("%s: alarm %v, %d messages dropped", when, got, n)
			}
		}
		send(5)
		check("a quarter is taken", false, false)
		send(10)
		check("three quarters are taken", true, false)
		send(10)
		check("it is full", true, true)
		if n := x.Node(1).Cluster.Rows()[0].LogBytes; n > 1<<20 {
			t.Errorf("%d bytes are kept", n)
		}
		x.Node(1).Balanced()
		x.Node(2).Start()
		c := scenario.ExpectResumed(t, x.Node(2))
		for range 19 {
			c.Take()
		}
		scenario.Converge(x)
		check("it is back", false, true)
	})
}
