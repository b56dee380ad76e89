package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// retain has a client of a node retain messages, "" deletes.
func retain(n *clustertest.Node, messages ...[2]string) {
	c, _ := n.Connect(packet.Connect{ClientID: "retains", CleanStart: true})
	for _, m := range messages {
		c.Publish(packet.Publish{Topic: m[0], QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte(m[1])})
	}
	c.Close()
}

// TestLeave_Retained: what was retained at a node stays when it leaves, or is taken out when it
// has died. When it comes back with its old disk, the others know better.
func TestLeave_Retained(t *testing.T) {
	for _, dead := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 3)
			retain(x.Node(3), [2]string{"stays", "1"}, [2]string{"changes", "1"}, [2]string{"ends", "1"}, [2]string{"over", "1"}, [2]string{"over", ""})
			scenario.Converge(x)
			if dead {
				x.Node(3).Kill()
				if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
					t.Fatal(err)
				}
			} else if err := x.Node(3).Leave(); err != nil {
				t.Fatal(err)
			}
			scenario.Converge(x)
			if got := scenario.Retained(x.Node(1), x.Node(2)); got[0] != "changes=1 ends=1 stays=1" || got[1] != got[0] {
				t.Errorf("dead %v: the others have %q", dead, got)
			}
			retain(x.Node(1), [2]string{"changes", "2"}, [2]string{"ends", ""}, [2]string{"new", "2"})
			scenario.Converge(x)
			x.Node(3).Start()
			scenario.Converge(x)
			if got := scenario.Retained(x.Node(1), x.Node(2), x.Node(3)); got[0] != "changes=2 new=2 stays=1" || got[1] != got[0] || got[2] != got[0] {
				t.Errorf("dead %v: when it is back: %q", dead, got)
			}
		})
	}
}

// TestLeave_ManyRetained: the others copy them in small commits, also across a restart. No deletion is undone meanwhile, and a
// node that joins serves no client without them.
func TestLeave_ManyRetained(t *testing.T) {
	const count = 5000
	for _, event := range []string{"none", "restart", "join"} {
		synctest.Test(t, func(t *testing.T) {
			var watched atomic.Bool
			x := clustertest.Open(t, 3, clustertest.Options{DiskLatency: 300 * time.Millisecond, Disk: func(b *store.Batch) {
				if watched.Load() && (len(b.Ops) > count/2 || b.Size() > 4<<20) {
					t.Errorf("%s: a commit has %d changes of %d bytes", event, len(b.Ops), b.Size())
				}
			}})
			for i := range count {
				size := 1
				if i < 100 && event == "none" {
					size = 100 << 10
				}
				x.Node(3).Inject(&mqtt.Message{Topic: fmt.Sprint("t/", i), Payload: make([]byte, size), Retain: true})
			}
			scenario.Converge(x)
			x.Node(3).Kill()
			nodes := []*clustertest.Node{x.Node(1), x.Node(2)}
			watched.Store(event == "none")
			if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
				t.Fatal(err)
			}
			x.Node(1).Inject(&mqtt.Message{Topic: fmt.Sprint("t/", count-1), Retain: true})
			scenario.Sleep(time.Second)
			if !x.Node(2).Cluster.Inheriting() {
				t.Fatal("the copy has ended too soon for the test")
			}
			switch event {
			case "restart":
				x.Node(2).Kill()
				x.Node(2).Start()
			case "join":
				n := x.Node(3)
				n.Start()
				n.Connect(packet.Connect{ClientID: "first", CleanStart: true})
				if got := n.Router.Retained().Len(); got != count-1 {
					t.Errorf("the new node serves with %d messages", got)
				}
				nodes = append(nodes, n)
			}
			scenario.Sleep(time.Minute)
			scenario.Converge(x)
			for _, n := range nodes {
				if got := n.Router.Retained().Len(); got != count-1 || n.Cluster.Inheriting() {
					t.Errorf("%s: %d messages, inheriting %v", event, got, n.Cluster.Inheriting())
				}
			}
		})
	}
}

// TestLeave_Back: a node that has left and is back gets all that is sent to it, though its disk
// still knows up to which number it had what the others sent.
func TestLeave_Back(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		for range 2 {
			sub, _ := x.Node(2).Connect(scenario.Persistent("sub"))
			sub.Subscribe(mqtt.ExactlyOnce, "a")
			scenario.Converge(x)
			for i := range 20 {
				pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: []byte{byte(i)}})
			}
			for i := range 20 {
				if m := sub.Take(); m.Payload[0] != byte(i) {
					t.Fatalf("got %d, want %d", m.Payload[0], i)
				}
			}
			scenario.Converge(x) // they are acknowledged
			if err := x.Node(2).Leave(); err != nil {
				t.Fatal(err)
			}
			x.Node(2).Start()
			scenario.Converge(x)
		}
	})
}

// TestLeave_BackWithHandoffQueue: a node that was removed delivers its handoff queues when it joins again, and accounts for
// the messages that no persistent session wants.
func TestLeave_BackWithHandoffQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		gone, _ := x.Node(2).Connect(packet.Connect{ClientID: "gone", CleanStart: true})
		gone.Subscribe(mqtt.ExactlyOnce, "a")
		c, pub := scenario.ConnectPair(x, 1, 3)
		scenario.Isolate(x, 3)
		scenario.PublishEach(t, pub, "x")
		x.Node(3).Kill()
		x.Heal()
		if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
			t.Fatal(err)
		}
		x.Node(3).Start()
		scenario.Expect(t, c, "x")
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestLeave_Undecided: a node that may have left accepts no client, and completes the leave when etcd answers. One that has
// not asked etcd stays.
func TestLeave_Undecided(t *testing.T) {
	scenario.ThreeNodes(t, "no answer", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		n := x.Node(3)
		n.LeaveUnanswered.Store(true)
		if err := n.Leave(); err == nil || !strings.Contains(err.Error(), "etcd has not answered") {
			t.Fatalf("got %v", err)
		}
		scenario.Sleep(time.Minute)
		if n.Cluster.Permits(packet.TypeConnect) == nil || n.Cluster.Permits(packet.TypePublish) == nil {
			t.Error("the node is open again")
		}
		n.LeaveUnanswered.Store(false)
		scenario.Sleep(5 * time.Second)
		if got := len(x.Node(1).Cluster.Members()); got != 2 {
			t.Errorf("%d members", got)
		}
	})
	scenario.ThreeNodes(t, "not asked", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		x.Node(3).Blind(true)
		if err := x.Node(3).Leave(); err == nil || !strings.Contains(err.Error(), "etcd is unreachable") {
			t.Fatalf("got %v", err)
		}
		x.Node(3).Blind(false)
		scenario.Sleep(time.Minute)
		scenario.ExpectNewSession(t, x.Node(3))
	})
}

// TestLeave_Waits: a node with messages for one that cannot be reached does not leave, says so,
// and serves its clients again.
func TestLeave_Waits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		sub, _ := x.Node(2).Connect(scenario.Persistent("sub"))
		sub.Subscribe(mqtt.AtLeastOnce, "a")
		scenario.Converge(x)
		x.Node(2).Kill()
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: []byte("1")})
		if err := x.Node(1).Leave(); err == nil || !strings.Contains(err.Error(), "1 messages are queued here for node2@127.0.0.1") {
			t.Fatalf("it leaves: %v", err)
		}
		if _, ack := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true}); ack.Code != mqtt.Success {
			t.Errorf("a client is answered %v", ack.Code)
		}
		x.Node(2).Start()
		scenario.Converge(x)
		if err := x.Node(1).Leave(); err != nil {
			t.Fatal(err)
		}
		sub, _ = x.Node(3).Connect(scenario.Persistent("sub"))
		if m := sub.Take(); string(m.Payload) != "1" {
			t.Errorf("got %q", m.Payload)
		}
	})
}

// leave has a node leave as its operator does who may go away, and returns what he reads meanwhile.
func leave(ctx context.Context, n *clustertest.Node, flags ...string) (lines []string, err error) {
	reg := admin.NewRegistry()
	if err := reg.Add(n.Cluster.Commands(func() {})...); err != nil {
		return nil, err
	}
	call, err := reg.Parse(append([]string{"cluster", "leave", "node=" + n.Name, "--kill_sessions"}, flags...))
	if err != nil {
		return nil, err
	}
	call.Progress = func(line string) { lines = append(lines, line) }
	_, err = reg.Execute(ctx, call)
	return lines, err
}

// TestLeave_Progress: while a node leaves, its log says what is left to do, and so does the
// command, as often as it is told to.
func TestLeave_Progress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		_, pub := scenario.ConnectPair(x, 2, 1)
		x.Node(2).Kill()
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		lines, err := leave(t.Context(), x.Node(1), "--timeout=10", "--summary-interval=4")
		if err == nil {
			t.Fatal("it leaves with a message for a node that is away")
		}
		if len(lines) != 2 || !strings.HasPrefix(lines[0], "0 sessions and 1 messages remain on this node: 1 messages are queued here for node2@127.0.0.1") {
			t.Errorf("the operator reads %q", lines)
		}
		if lines, err = leave(t.Context(), x.Node(3)); err != nil || len(lines) > 0 {
			t.Errorf("a node that leaves at once: %q, %v", lines, err)
		}
		x.Node(3).Shutdown()
		x.Node(1).Stop()
		synctest.Wait()
		const want = "sessions_left=0 messages_left=1"
		if n := strings.Count(log.String(), want); n < 5 || n > 15 {
			t.Errorf("within ten seconds the log says %d times %s", n, want)
		}
	})
}

// TestLeave_BrokenOff: who has a node leave goes away before it has. It takes clients again, unless
// somebody else has told it to leave meanwhile.
func TestLeave_BrokenOff(t *testing.T) {
	for _, again := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 3)
			_, pub := scenario.ConnectPair(x, 2, 1)
			x.Node(2).Kill()
			scenario.Publish(t, pub, mqtt.AtLeastOnce)
			ctx, cancel := context.WithCancel(t.Context())
			var first, second error
			var calls sync.WaitGroup
			calls.Go(func() { _, first = leave(ctx, x.Node(1)) })
			scenario.Sleep(3 * time.Second)
			if again {
				calls.Go(func() { _, second = leave(t.Context(), x.Node(1)) })
				synctest.Wait()
			}
			cancel()
			scenario.Sleep(time.Second)
			c, ack := x.Node(1).TryConnect(scenario.Persistent("new"))
			if accepted := ack != nil; accepted == again {
				t.Errorf("told again %v: a client is answered %+v", again, ack)
			}
			c.Close()
			x.Node(2).Start()
			calls.Wait()
			if first == nil || second != nil {
				t.Errorf("told again %v: %v, then %v", again, first, second)
			}
			if again {
				x.Node(1).Shutdown()
			}
		})
	}
}

// TestLeave_Together: two nodes leave at the same time. Neither gives the other one its sessions.
func TestLeave_Together(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		const clients = 20
		for i := range clients {
			c, _ := x.Node(2 + i%2).Connect(scenario.Persistent(fmt.Sprint("c", i)))
			c.Subscribe(mqtt.AtLeastOnce, "a")
		}
		scenario.Converge(x)
		var calls sync.WaitGroup
		for _, n := range []int{2, 3} {
			calls.Go(func() {
				if _, err := leave(t.Context(), x.Node(n), "--timeout=10"); err != nil {
					t.Errorf("node %d: %v", n, err)
				}
			})
		}
		calls.Wait()
		x.Node(2).Shutdown()
		x.Node(3).Shutdown()
		if n := x.Node(1).Registry.Len(); n != clients {
			t.Errorf("%d sessions are at the one that stays, want %d", n, clients)
		}
	})
}

// TestLeave_BothSides: a client was on both sides of a partition, and its session's node leaves afterwards. The client
// still gets session present 0, once.
func TestLeave_BothSides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		scenario.Isolate(x, 2)
		scenario.ExpectNewSession(t, x.Node(1), "a").Close()
		scenario.Quiesce()
		scenario.Fork(t, x, 2, "a")
		for range 2 { // so this record has the greater epoch
			scenario.ExpectResumed(t, x.Node(2)).Close()
		}
		scenario.Sleep(time.Second)
		scenario.ExpectResumed(t, x.Node(1)).Close()
		x.Heal()
		scenario.Converge(x)
		if err := x.Node(2).Leave(); err != nil {
			t.Fatal(err)
		}
		for _, present := range []bool{false, true} {
			c, ack := x.Node(3).Connect(scenario.Persistent("c"))
			if ack.SessionPresent != present {
				t.Errorf("the session is present: %v, want %v", ack.SessionPresent, present)
			}
			c.Close()
		}
	})
}

// TestLeave_Silent: of a node that was killed just now nobody can say that it runs.
func TestLeave_Silent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		check := func(want string) {
			t.Helper()
			if err := x.Node(1).Admin("cluster", "leave", "node="+x.Node(2).Name); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		}
		check("is running: run cluster leave on that node")
		scenario.CutLink(x, 1, 2)
		scenario.Quiesce()
		check("if it is down, try again in half a minute")
		_ = x.Node(1).Cluster.Parts().Directory.Close() // it does not answer any longer
		check("start its other members")
	})
}

// TestLeave_Coordinator: a client's coordinator is taken out during a migration, and the client connects to the old owner
// meanwhile. The session keeps the message that was in flight there.
func TestLeave_Coordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 4, clustertest.Options{Disk: at.Disk})
		id := scenario.CoordinatedBy(x.Node(4))
		client := scenario.Persistent(id)
		c, _ := x.Node(2).Connect(client)
		c.Subscribe(mqtt.ExactlyOnce, "a")
		scenario.Converge(x)
		c.Close()
		at.OnPrepare(id, func() {
			x.Node(4).Kill()
			if err := x.Node(1).TakeOut(x.Node(4)); err != nil {
				t.Error(err)
			}
			c, ack := x.Node(2).Connect(client)
			if !ack.SessionPresent {
				t.Error("the session is not at its old node any longer")
			}
			x.Node(2).Inject(&mqtt.Message{Topic: "a", QoS: mqtt.ExactlyOnce, Payload: []byte("x")})
			brokertest.Next[*packet.Publish](c)
			c.Close()
		})
		scenario.SendConnect(t, x.Node(3), client)
		scenario.Converge(x)
		scenario.Sleep(3 * time.Second)
		c, ack := x.Node(3).Connect(client)
		if !ack.SessionPresent {
			t.Error("the session was not found")
		}
		scenario.Expect(t, c, "x")
		scenario.ExpectAtRest(t, x, 4)
	})
}

// TestLeave_MemberDown: a node cannot finish leaving while a member is down that may have messages for its sessions.
// They follow the sessions when the member is back.
func TestLeave_MemberDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 4)
		c, pub := scenario.ConnectPair(x, 3, 1)
		c.Close()
		scenario.CutLink(x, 1, 3)
		scenario.Quiesce()
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		scenario.Publish(t, pub, mqtt.ExactlyOnce)
		x.Node(1).Kill()
		x.Heal()
		scenario.Converge(x)
		if err := x.Node(3).Leave(); err == nil || !strings.Contains(err.Error(), "may be queued on node1@127.0.0.1") {
			t.Fatalf("got %v, want an error that names node 1", err)
		}
		x.Node(1).Start()
		if err := x.Node(3).Leave(); err != nil {
			t.Fatal(err)
		}
		scenario.Converge(x)
		c = scenario.ExpectResumed(t, x.Node(2))
		for range 2 {
			brokertest.Next[*packet.Publish](c)
		}
		c.Quiet()
	})
}

// TestLeave_Routes: once a node that has died is taken out, nothing is sent to it any longer.
func TestLeave_Routes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		c, _ := x.Node(3).Connect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 30})
		pub, _ := x.Node(1).Connect(packet.Connect{Version: mqtt.V5, ClientID: "other", CleanStart: true})
		c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.Converge(x)
		x.Node(3).Kill()
		if code := pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce}); code != mqtt.Success {
			t.Errorf("while it may come back: %v", code)
		}
		if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
			t.Fatal(err)
		}
		scenario.Converge(x)
		scenario.Sleep(70 * time.Second) // its session has ended
		if code := pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce}); code != mqtt.NoMatchingSubscribers {
			t.Errorf("afterwards: %v", code)
		}
	})
}

// TestLeave_Shared: a message for a share group waits for a node that has died. Once that is taken
// out, another member gets the message.
func TestLeave_Shared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		gone, _ := x.Node(3).Connect(scenario.Persistent("gone"))
		gone.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		x.Node(3).Kill()
		synctest.Wait()
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		member, _ := x.Node(2).Connect(scenario.Persistent("member"))
		member.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.Converge(x)
		member.Quiet()
		if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
			t.Fatal(err)
		}
		member.Take()
	})
}

// TestLeave_Sought: a node has got a message for a share group whose last member has gone, and looks
// for another one. It leaves once that has the message, which nobody gives to a second one then.
func TestLeave_Sought(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		last, _ := x.Node(2).Connect(packet.Connect{ClientID: "last", CleanStart: true})
		last.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		pub, _ := x.Node(3).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		x.Cut(2, 3) // which does not hear that
		last.Close()
		synctest.Wait()
		scenario.Publish(t, pub, mqtt.ExactlyOnce)
		x.Heal()
		synctest.Wait()
		left := make(chan error, 1)
		go func() { left <- x.Node(2).Leave() }()
		scenario.Sleep(300 * time.Millisecond)
		if len(left) > 0 {
			t.Error("the node has left with a message in its hands")
		}
		next, _ := x.Node(1).Connect(packet.Connect{ClientID: "next", CleanStart: true})
		next.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		next.Take()
		if err := <-left; err != nil {
			t.Error(err)
		}
		scenario.Sleep(5 * time.Second)
		next.Quiet()
	})
}

// TestLeave_Dead: a node that has died is taken out, or restarts with an empty disk. Its sessions end, and its wills are
// lost with its store.
func TestLeave_Dead(t *testing.T) {
	for _, wiped := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 3)
			watcher := scenario.WillSubscriber(x)
			c, _ := x.Node(3).Connect(scenario.WithWill(60))
			c.Subscribe(mqtt.ExactlyOnce, "a")
			short, _ := x.Node(3).Connect(packet.Connect{ClientID: "short", HasSessionExpiry: true, SessionExpiry: 30})
			short.Subscribe(mqtt.ExactlyOnce, "a")
			brief := scenario.WithWill(0)
			brief.ClientID, brief.HasSessionExpiry, brief.SessionExpiry = "brief", false, 0
			x.Node(3).Connect(brief)
			pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			scenario.Converge(x)
			id, _ := x.Node(3).Cluster.Parts().Directory.Self()
			x.Node(3).Kill()
			synctest.Wait()
			scenario.Publish(t, pub, mqtt.AtLeastOnce)
			var err error
			if wiped {
				err = x.Node(1).Cluster.Parts().Directory.Leave(t.Context(), id) // as the new one does
			} else {
				err = x.Node(1).TakeOut(x.Node(3))
			}
			if err != nil {
				t.Fatal(err)
			}
			scenario.Sleep(time.Minute)
			watcher.Quiet()
			scenario.Expect(t, scenario.ExpectNewSession(t, x.Node(2)))
			scenario.Converge(x)
			if n := x.Node(1).Metrics.Dropped(int(mqtt.DropLinkDown)).Count(); n != 0 {
				t.Errorf("wiped %v: %d messages count as dropped for a link", wiped, n)
			}
			if n := x.Node(1).Registry.Len() + x.Node(2).Registry.Len(); n != 3 {
				t.Errorf("wiped %v: %d sessions are left, want those of watcher, pub and c", wiped, n)
			}
		})
	}
}

// TestLeave_Log: the log of each node says who joins the cluster, and who leaves it.
func TestLeave_Log(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		scenario.Converge(x)
		if err := x.Node(2).Leave(); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(time.Second)
		x.Node(2).Start()
		scenario.Converge(x)
		text := regexp.MustCompile(` self=\S+`).ReplaceAllString(log.String(), "")
		for _, want := range []string{`node left or was removed" node=node2@127.0.0.1 members=1`, `node joined" node=node2@127.0.0.1 members=2`} {
			if !strings.Contains(text, want) {
				t.Errorf("the log lacks %s", want)
			}
		}
		if strings.Contains(text, `node joined" node=node1@127.0.0.1`) {
			t.Error("of a node that was there before this one the log says that it has joined")
		}
	})
}

// TestShow_Outside: a node that is no member has a table that says so, not an empty one.
func TestShow_Outside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, 1).Node(1).Cluster
		id, _ := c.Parts().Directory.Self()
		if err := c.Parts().Directory.Leave(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		shown, err := c.Commands(nil)[0].Run(t.Context(), new(admin.Call))
		if text := fmt.Sprint(shown); err != nil || !strings.Contains(text, "node1@127.0.0.1") || !strings.Contains(text, "not a member yet") {
			t.Errorf("got %s, %v", text, err)
		}
	})
}

// TestLeave_Accepted: a node that leaves gives a session to another one while its client is connected
// to a third, which neither of them can reach, and publishes there. What the client repeats is
// known for a repeat, and a packet identifier that it has released there is free.
func TestLeave_Accepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		send := func(dup bool, id uint16, text string) {
			c.Send(&packet.Publish{Topic: "a", Dup: dup, QoS: mqtt.ExactlyOnce, PacketID: id, Payload: []byte(text)})
			brokertest.Next[*packet.Pubrec](c)
		}
		send(false, 6, "1")
		c.Close()
		sub, _ := x.Node(3).Connect(scenario.Persistent("sub"))
		sub.Subscribe(mqtt.ExactlyOnce, "a")
		scenario.Converge(x)
		scenario.CutLink(x, 1, 2)
		scenario.CutLink(x, 3, 2)
		synctest.Wait()
		clean := scenario.Persistent("c")
		clean.CleanStart = true
		scenario.AsSurvivor(x, 2, func() { c, _ = x.Node(2).Connect(clean) })
		send(false, 7, "2")
		left := make(chan error)
		go func() { left <- x.Node(1).Leave() }()
		scenario.Sleep(time.Second)
		x.Heal()
		if err := <-left; err != nil {
			t.Fatal(err)
		}
		scenario.Converge(x)
		c = scenario.ExpectResumed(t, x.Node(2))
		send(true, 7, "2")
		send(false, 6, "3")
		for _, want := range []string{"2", "3"} {
			if got := string(sub.Take().Payload); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	})
}

// TestLeave_Needed: a node that the others need for etcd does not leave before somebody has been
// told, and has not sent its clients away.
func TestLeave_Needed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		x.Node(1).Cluster.Parts().Parting = func(allTheSame bool) string {
			if allTheSame {
				return ""
			}
			return "start lunemq@c"
		}
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		if err := x.Node(1).Leave(); err == nil || err.Error() != "start lunemq@c. Use --yes to leave anyway" {
			t.Errorf("got %v", err)
		}
		c.Quiet()
		if err := x.Node(1).Admin("cluster", "leave", "node="+x.Node(1).Name, "--kill_sessions", "--yes"); err != nil {
			t.Error(err)
		}
		x.Node(1).Shutdown()
	})
}

// TestLeave_Unanswered: a node that runs on another's machine leaves when another node asks it to. That node says so, too,
// if its link ends before the answer is there, and the directory removes the member later.
func TestLeave_Unanswered(t *testing.T) {
	for _, leaves := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 2, clustertest.Options{Machine: "lunemq@127.0.0.9"})
			guest := x.Node(2).Cluster
			scenario.Converge(x)
			guest.Serve(func(context.Context, []string) (admin.Result, error) {
				x.Sever(1, 2)
				if leaves {
					time.AfterFunc(time.Second, func() {
						id, _ := guest.Parts().Directory.Self()
						if err := x.Node(1).Cluster.Parts().Directory.Leave(context.Background(), id); err != nil {
							t.Error(err)
						}
					})
				}
				return nil, errors.New("not heard")
			})
			if err := x.Node(1).Admin("cluster", "leave", "node="+x.Node(2).Name); (err == nil) != leaves {
				t.Errorf("leaves %t: %v", leaves, err)
			}
		})
	}
}

// TestLeave_KilledMeanwhile: the sessions of a node that fails while it leaves are not replaced, but wait for its failover.
func TestLeave_KilledMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Failover: 15 * time.Second})
		n := x.Node(1)
		c, _ := n.Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "a")
		c.Close()
		scenario.Converge(x)
		x.Cut(2, 1) // its request arrives, but no node can ask for the session
		x.Cut(3, 1)
		go func() { _ = n.Admin("cluster", "leave", "node="+n.Name, "--timeout=1") }()
		scenario.Sleep(1500 * time.Millisecond)
		n.Kill()
		x.Heal()
		scenario.Sleep(5 * time.Second)
		n.Start()
		scenario.Converge(x)
		if _, ack := x.Node(2).Connect(scenario.Persistent("c")); !ack.SessionPresent {
			t.Error("the session was replaced")
		}
	})
}
