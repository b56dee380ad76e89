//go:build integration

package cluster

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// transcript is what a command writes while it runs. Safe for concurrent use.
type transcript struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *transcript) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *transcript) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// followCommand starts a command of a node that runs until the test ends.
func followCommand(x *e2etest.Cluster, i int, words ...string) *transcript {
	x.T.Helper()
	out := &transcript{}
	cmd := exec.Command(e2etest.Binary(x.T, "lunemq-admin"), append([]string{"--socket", filepath.Join(x.Data(i), "admin.sock")}, words...)...)
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		x.T.Fatal(err)
	}
	x.T.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return out
}

// TestAcceptance_ClusterTrace: a trace on any node shows a client on all nodes, and each line
// names the node. A node that stops answering is reported, and its lines continue when it is back.
func TestAcceptance_ClusterTrace(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	out := followCommand(x, 1, "trace", "client", "client-id=roamer", "--rate-max=1000")
	says := func(want string) {
		t.Helper()
		re := regexp.MustCompile(want)
		x.Until(want, func() bool { return re.MatchString(out.String()) })
	}
	for i := 1; i <= 3; i++ {
		says(regexp.QuoteMeta(x.Name(i)) + " tracing")
	}
	for i := 1; i <= 3; i++ {
		c, _ := x.Connect(i, packet.Connect{ClientID: "roamer", CleanStart: true})
		c.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce})
		says(regexp.QuoteMeta(x.Name(i)) + ` \S+ "roamer" \S+ RECV PUBLISH qos=1 topic="a"`)
		c.Close()
	}
	x.Kill(3)
	says(`(?m)^` + regexp.QuoteMeta(x.Name(3)) + ": no answer")
	x.Start(3)
	x.Until("node 3 is watched again", func() bool { return strings.Count(out.String(), x.Name(3)+" tracing") == 2 })
	if out, err := x.Admin(2, "trace", "stop_all"); err != nil || strings.Count(out, "1 traces stopped") != 3 {
		t.Errorf("%v\n%s", err, out)
	}
	says(regexp.QuoteMeta(x.Name(2)) + ": trace stopped by trace stop_all")
}

// TestAcceptance_ClusterExplain: the node that a client is connected to answers questions about
// it. The explanation of a message lists its receivers on all nodes, and recent refusals of all
// nodes are listed.
func TestAcceptance_ClusterExplain(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	for i := 1; i <= 3; i++ {
		c, _ := x.Connect(i, packet.Connect{ClientID: fmt.Sprint("sub", i), CleanStart: true})
		c.Subscribe(mqtt.AtLeastOnce, "a/#", "$share/g/b")
	}
	off, _ := x.Connect(2, packet.Connect{ClientID: "off", HasSessionExpiry: true, SessionExpiry: 3600})
	off.Subscribe(mqtt.AtLeastOnce, "a/#")
	off.Send(&packet.Disconnect{})
	off.Close()
	me, _ := x.Connect(3, packet.Connect{ClientID: "me", CleanStart: true})
	if code := me.Publish(packet.Publish{Topic: "$x", QoS: mqtt.AtLeastOnce}); code != mqtt.TopicNameInvalid {
		t.Error(code)
	}
	x.AwaitConverged()
	f := func(line string, want ...string) {
		t.Helper()
		got, err := x.Admin(1, strings.Fields(line)...)
		for _, w := range want {
			node, rest, _ := strings.Cut(w, " ")
			re := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(x.Name(int(node[0]-'0'))) + ` +\| .*` + rest)
			if err != nil || !re.MatchString(got) {
				t.Errorf("%s: %q lacks, %v\n%s", line, w, err, got)
			}
		}
	}
	f("explain connect client-id=me", "3 connect +.*the client is connected")
	f("explain publish client-id=me topic=a/1 --qos=1", "3 publish +. accepted", "1 to sub1 +. receives it with QoS 1", "2 to sub2 +. receives it with QoS 1", "3 to sub3 +. receives it with QoS 1", "2 to off +. receives it after connecting")
	f("explain publish client-id=me topic=a/1", "2 to off +. does not receive it .*dropped: offline")
	f("explain publish client-id=me topic=b", "3 to sub3 +. receives it with QoS 0", "1 to its clients +. does not receive it .*is next", "2 to its clients +. does not receive it")
	f("explain publish client-id=new topic=b", "1 publish +. accepted", "1 to sub1 +. receives it")
	f("explain subscribe client-id=me topic=a/#", "3 subscribe +. accepted")
	f("explain last --details", `3 .*me .*publish +. \$x .*topic_name_invalid`)
	x.Kill(2)
	f("explain connect client-id=new", "2 client +. unknown .*if the client is connected there", "1 connect +. accepted")
	f("explain publish client-id=me topic=a/1 --qos=1", "2 to its clients +. unknown .*no answer", "1 to sub1 +. receives it")
}

// TestAcceptance_ClusterQuery: queries return the rows of all nodes, and an API key works on a
// node that was not running when the key was created.
func TestAcceptance_ClusterQuery(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	x.Set = []string{"check_usernames=off"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	for i := range 9 {
		x.Connect(1+i%3, packet.Connect{ClientID: fmt.Sprint("c", i), HasUsername: true, Username: fmt.Sprint("user", i%2), CleanStart: true})
	}
	x.AwaitConverged()
	f := func(want string, words ...string) {
		t.Helper()
		got, err := x.Admin(2, append(words, "--format=csv")...)
		if got = strings.Join(strings.Fields(got), " "); err != nil || got != want {
			t.Errorf("%q: %v\n got %s\nwant %s", words, err, got, want)
		}
	}
	f("count 9", "query", "SELECT COUNT(*) FROM sessions")
	f("user,count user0,5 user1,4", "query", "SELECT user, COUNT(*) FROM sessions GROUP BY user ORDER BY COUNT(*) DESC")
	f(fmt.Sprintf("node,client_id %s,c4 %s,c5", x.Name(2), x.Name(3)), "query", "SELECT node, client_id FROM sessions ORDER BY client_id LIMIT 2 OFFSET 4")
	f(fmt.Sprintf("node,client_id %s,c8 %s,c7", x.Name(3), x.Name(2)), "session", "show", "--node", "--client_id", "--order_by=client_id:desc", "--limit=2")

	x.Kill(3)
	key, err := x.Admin(1, "api-key", "create")
	if key, _, _ = strings.Cut(key, "\n"); err != nil {
		t.Fatal(err)
	}
	x.Start(3)
	x.Until("node 3 knows the key", func() bool {
		out, err := x.Admin(3, "api-key", "show")
		return err == nil && strings.Contains(out, admin.KeyID(key))
	})
}

// TestAcceptance_ClusterQueueMove: the waiting messages of a client are moved to a client on
// another node, each once and in order, also while that node is not running.
func TestAcceptance_ClusterQueueMove(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	for i, id := range []string{"from", "to"} {
		c, _ := x.Connect(i+1, packet.Connect{ClientID: id, HasSessionExpiry: true, SessionExpiry: 3600})
		c.Subscribe(mqtt.ExactlyOnce, id)
		c.Send(&packet.Disconnect{})
		c.Close()
	}
	x.AwaitConverged()
	pub, _ := x.Connect(3, packet.Connect{ClientID: "pub", CleanStart: true})
	const n = 300
	for i := range n {
		pub.Publish(packet.Publish{Topic: "from", QoS: mqtt.AtLeastOnce, Payload: fmt.Append(nil, i)})
	}
	waiting := func(i int, id string, n int) {
		t.Helper()
		x.Until(fmt.Sprint(id, " has ", n, " messages"), func() bool {
			out, _ := x.Admin(i, "query", "SELECT queue_size FROM queues WHERE client_id = \""+id+"\"", "--format=csv")
			return strings.Contains(out, fmt.Sprint(",", n, "\n")) || strings.Contains(out, fmt.Sprint(",", n, "\r\n"))
		})
	}
	waiting(1, "from", n)
	if out, err := x.Admin(3, "queue", "move", "client-id=from", "to=nobody", "--yes"); err == nil || !strings.Contains(out, "not found") {
		t.Errorf("%v %s", err, out)
	}
	if out, err := x.Admin(3, "queue", "move", "client-id=from", "to=to"); err != nil || !strings.Contains(out, "300 messages with") {
		t.Errorf("%v %s", err, out)
	}
	x.Kill(2)
	if out, err := x.Admin(3, "queue", "move", "client-id=from", "to=to", "--yes"); err != nil || !strings.Contains(out, "300 messages moved") {
		t.Errorf("%v %s", err, out)
	}
	x.Start(2)
	waiting(3, "to", n)
	waiting(3, "from", 0)
	c, _ := x.Connect(2, packet.Connect{ClientID: "to", HasSessionExpiry: true, SessionExpiry: 3600})
	for i := range n {
		p := c.Take()
		if string(p.Payload) != fmt.Sprint(i) {
			t.Fatalf("got %s, want %d", p.Payload, i)
		}
		c.Send(&packet.Puback{PacketID: p.PacketID})
	}
	c.Quiet()
}

// TestAcceptance_ClusterSecret changes the secret of a cluster node by node, as the manual
// describes. No node loses its connections to all others.
func TestAcceptance_ClusterSecret(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	for _, set := range [][]string{
		{"cluster.accepted_secret=another secret"},
		{"cluster.secret=another secret", "cluster.accepted_secret=a secret of the tests"},
		{"cluster.secret=another secret"},
	} {
		x.Set = set
		for i := 1; i <= 3; i++ {
			x.Nodes[i].Stop()
			x.Start(i)
			x.AwaitConverged()
			x.Until("etcd", func() bool { return x.Nodes[i].HasLogged("etcd is available") })
		}
	}
}
