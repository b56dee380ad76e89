package probe

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
)

func value(b *brokertest.Broker, metric string) int64 {
	return b.Catalogue.Snapshot(time.Now()).Get(metric).Value
}

// want checks the states of a node's targets after some time, and that exactly the failing ones have an alarm.
func want(t *testing.T, after time.Duration, b *brokertest.Broker, states string) {
	t.Helper()
	timetest.Sleep(after + 10*time.Millisecond)
	var got []string
	for _, x := range b.Catalogue.Snapshot(time.Now()).Tables {
		for _, r := range x.Rows {
			if x.Table == &table {
				got = append(got, r.Facts[0].(string))
			}
		}
	}
	alarms := 0
	for _, a := range b.Alarms.Active() {
		if a.Name == AlarmFailing {
			alarms++
		}
	}
	if strings.Join(got, " ") != states || alarms != len(got)-strings.Count(states, "ok")-strings.Count(states, "off") {
		t.Fatalf("states %q with %d alarms, want %q", got, alarms, states)
	}
}

func TestOneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{Plugin()}, ACL: "topic #\ntopic $cluster/#"})
		if want(t, 10*time.Second, b, ""); b.Registry.Len() != 0 {
			t.Error("the probe runs by default")
		}
		c, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "all", CleanStart: true})
		c.Subscribe(1, "#")
		b.Set("probe.enabled=on")
		want(t, 21*time.Second, b, "ok")
		for _, metric := range []string{"probe_sent", "probe_received", "probe_latency_microseconds"} {
			if got := value(b, metric); got != 10 {
				t.Errorf("%s = %d", metric, got)
			}
		}
		c.Quiet()
		id := idOf(b.NodeName())
		if !c.Publish(packet.Publish{Topic: topicPrefix + id, QoS: 1}).IsError() {
			t.Error("a client can forge messages")
		}
		if _, ack := b.TryConnect(packet.Connect{Version: mqtt.V5, ClientID: clientPrefix + ":" + id}); !ack.Code.IsError() {
			t.Error("a client can take over the session")
		}
		b.Set("probe.enabled=off")
		if want(t, 5*time.Second, b, ""); b.Registry.Len() != 1 {
			t.Error("the session stays")
		}
	})
}

func TestAlarm_NamesTheSetting(t *testing.T) {
	for _, setting := range []string{"max_qos=0", "max_message_size=50"} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{Plugin()}, Set: []string{"probe.enabled=on", setting}})
			want(t, 30*time.Second, b, "stalled")
			if key, _, _ := strings.Cut(setting, "="); !strings.Contains(b.Alarms.Active()[0].Summary(), key) {
				t.Errorf("%s: %s", setting, b.Alarms.Active()[0].Summary())
			}
		})
	}
}

func startCluster(t *testing.T, disk func(*store.Batch)) *clustertest.Nodes {
	x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"probe.enabled=on", "allow_anonymous=off"}, Disk: disk, Latency: time.Millisecond,
		Plugins: func() []broker.Plugin { return []broker.Plugin{Plugin()} }})
	for i := 1; i <= 3; i++ {
		want(t, 3*time.Second, x.Node(i).Broker, "ok ok ok")
	}
	return x
}

func TestCluster_OutagesAreNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startCluster(t, nil)
		b := x.Node(1).Broker
		x.Node(3).Kill()
		want(t, 15*time.Second, b, "ok ok ok")
		want(t, time.Minute, b, "ok ok stalled")
		if waiting := value(b, "cluster_waiting"); waiting > 15 {
			t.Errorf("%d messages wait for a dead node", waiting)
		}
		x.Node(3).Start()
		want(t, 40*time.Second, b, "ok ok ok")
		x.Node(2).Set("probe.enabled=off")
		want(t, 30*time.Second, b, "ok off ok")
		x.Node(2).Set("probe.enabled=on")
		want(t, 30*time.Second, b, "ok ok ok")
		if err := x.Node(3).Admin("cluster", "leave", "node="+x.Node(3).Name); err != nil { // without --kill_sessions
			t.Fatal(err)
		}
		x.Node(3).Shutdown()
		want(t, 2*time.Minute, b, "ok ok")
		if n := b.Registry.Len() + x.Node(2).Registry.Len(); n != 2 {
			t.Errorf("%d sessions are left", n)
		}
		if n := value(b, "cluster_session_migrations") + value(x.Node(2).Broker, "cluster_session_migrations"); n != 1 {
			t.Errorf("%d session migrations", n)
		}
	})
}

// The planted fault: the store of a node acknowledges messages and forgets them.
func TestCluster_LossIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startCluster(t, func(b *store.Batch) {
			for i := range b.Ops {
				if op := &b.Ops[i]; op.Kind == store.Append && op.Key.Mountpoint == "" {
					op.Entry.Message = &mqtt.Message{Topic: op.Entry.Message.Topic, QoS: mqtt.AtLeastOnce}
				}
			}
		})
		b, victim := x.Node(1).Broker, x.Node(2)
		timetest.Sleep(time.Until(time.Now().Truncate(2 * time.Second).Add(3500 * time.Millisecond)))
		victim.Registry.Disconnect(time.Now(), sessionOf(victim.NodeName()), mqtt.AdministrativeAction, false)
		timetest.Sleep(800 * time.Millisecond) // one request waits in the session
		victim.Kill()
		victim.Start()
		if want(t, 40*time.Second, b, "ok losing ok"); value(b, "probe_lost") == 0 {
			t.Error("no loss is counted")
		}
		want(t, alarmMemory, b, "ok ok ok")
	})
}

func TestLedger(t *testing.T) {
	for name, c := range map[string]struct {
		replies      func(n uint64) []uint64 // that arrive after request n
		refused      uint64
		stalledStore bool
		want         string // state, lost, duplicates
	}{
		"in order":        {replies: func(n uint64) []uint64 { return []uint64{n} }, want: "ok 0 0"},
		"reordered":       {replies: except(5, nil, 8, []uint64{8, 5}), want: "ok 0 0"},
		"lost":            {replies: except(5, nil, 8, nil), want: "losing 2 0"},
		"unacknowledged":  {replies: except(5, nil, 0, nil), refused: 5, want: "ok 0 0"},
		"much too late":   {replies: except(5, nil, 30, []uint64{5, 30}), want: "losing 1 0"},
		"repeated once":   {replies: except(9, []uint64{2, 3, 4, 5, 6, 7, 8, 9}, 0, nil), want: "ok 0 7"},
		"always repeated": {replies: func(n uint64) []uint64 { return []uint64{n, n} }, want: "duplicating 0 40"},
		"no commits":      {replies: except(0, nil, 0, nil), stalledStore: true, want: "stalled 0 0"},
		"no replies":      {replies: func(uint64) []uint64 { return nil }, want: "stalled 0 0"},
	} {
		l, now := newLedger("n"), time.Unix(1e9, 0)
		for range 40 {
			now = now.Add(time.Second)
			l.observe(1)
			if n := l.send(now, 10*time.Second, true); n != 0 {
				if n != c.refused && !c.stalledStore {
					l.acknowledge(now, n)
				}
				for _, number := range c.replies(n) {
					l.receive(now, number)
				}
			}
			l.judge(now, 10*time.Second)
		}
		if got := fmt.Sprint(l.row.State, " ", l.row.Lost, l.row.Duplicates); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// except returns replies that follow their requests at once, except after a and b.
func except(a uint64, afterA []uint64, b uint64, afterB []uint64) func(uint64) []uint64 {
	return func(n uint64) []uint64 {
		switch n {
		case a:
			return afterA
		case b:
			return afterB
		}
		return []uint64{n}
	}
}
