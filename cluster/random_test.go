package cluster_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/delayed"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/plugins/users"
	"github.com/lunemq/lunemq/broker/plugins/workqueue"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

var firstSeed, seeds = flag.Int("first", 0, "first seed of TestRandomClients"), flag.Int("seeds", 0, "their number")

// TestRandomClients: clients of two mountpoints, with the same few identifiers and topics, send random valid packets to random nodes. In
// some runs links are severed, nodes are killed, restart or leave, or permissions are revoked. No message crosses the mountpoints or arrives
// without permission, out of order, or twice with QoS 2. No acknowledged one is lost or stays with an offline member of its share group, no
// error is logged, and afterwards the ledger is empty. A seed fixes the options, but not the order of goroutines.
//
//	go test ./cluster -run RandomClients -args -seeds 500
func TestRandomClients(t *testing.T) {
	for i := range max(*seeds, longtest.Pick(2, 200)) {
		seed := uint64(*firstSeed + i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { randomClients(t, seed) }) })
	}
}

// failOnError fails the test for each error that a broker logs, except about the faults that the test causes. It discards other lines.
type failOnError struct {
	testing.TB
	lowDisk *atomic.Bool // once it is set, a queue may have counted a retained message, or one of QoS 0, that the store has refused
}

func (t failOnError) Log(line ...any) {
	text := fmt.Sprint(line...)
	if strings.Contains(text, "level=ERROR") && !expectedError.MatchString(text) && !(t.lowDisk.Load() && strings.Contains(text, "counted in the queue")) {
		t.Error(text)
	}
}

var expectedError = regexp.MustCompile(`alarm=node_down|min_free_disk|the node was killed|use of closed network connection`)

// trails records what happens to each message, for the report of a loss.
type trails struct {
	mu     sync.Mutex
	events map[string][]string // by nameOf
}

func nameOf(topic string, payload []byte) string { return fmt.Sprintf("%s %.30s", topic, payload) }

func (x *trails) add(topic string, payload []byte, event ...any) {
	if strings.HasPrefix(topic, "a") {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	name := nameOf(topic, payload)
	x.events[name] = append(x.events[name], time.Now().Format("04:05.000 ")+fmt.Sprintln(event...))
}

func (x *trails) OnMessageDrop(d *hook.Drop) {
	x.add(d.Message.Topic, d.Message.Payload, "dropped for", d.Key.ClientID, d.Reason)
}

func (x *trails) OnOfflineMessage(key mqtt.SessionKey, _ mqtt.Delivery, m *mqtt.Message) {
	x.add(m.Topic, m.Payload, "queued for", key.ClientID)
}

// mountByUser admits each client to the mountpoint that its user name gives, with the role r, or after the prefix guest with that role.
type mountByUser struct{}

func (mountByUser) AuthOnRegister(_ context.Context, q *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	role := "r"
	mountpoint, is := strings.CutPrefix(q.Client.Username, guest)
	if is {
		role = guest
	}
	return hook.Accept, &hook.RegisterResult{Key: &mqtt.SessionKey{Mountpoint: mountpoint, ClientID: q.Client.Key.ClientID},
		Grants: &acl.Grants{Roles: []string{role}}}
}

// permitAll makes the role irrelevant.
type permitAll struct{}

func (permitAll) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	return hook.Accept, nil
}

func (permitAll) AuthOnPublish(context.Context, *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return hook.Accept, nil
}

// slowHooks is a plugin whose hooks take some time, and decide nothing.
type slowHooks struct{ broker.Plugin }

func (x slowHooks) Hooks() hook.Plugin {
	return hook.Plugin{Hooks: x, Blocks: func(string) bool { return true }}
}

func (slowHooks) pause() hook.Verdict {
	scenario.Sleep(time.Duration(rand.IntN(3)) * time.Millisecond)
	return hook.Verdict{Decision: hook.Next}
}

func (x slowHooks) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	return x.pause(), nil
}

func (x slowHooks) AuthOnPublish(context.Context, *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return x.pause(), nil
}

func (x slowHooks) OnDeliver(context.Context, *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	return x.pause(), nil
}

const randomIDs = 6

// guest is the role of clients that take over the sessions of others, and may never read a/#.
const guest = "guest"

var (
	randomTopics  = []string{"a", "a/b", "a/stream", "a/queue"}
	randomFilters = []string{"a", "a/b", "a/#", "a/+", "$share/g/a/#", "$share/g/a/b", "$share/h/a/#", "$share/j/job", "$share/j/job"}
)

// crowd has the clients of one mountpoint.
type crowd struct {
	t          *testing.T
	nodes      *clustertest.Nodes
	size       int
	mountpoint string
	limited    bool   // queues may drop messages
	revocation string // the command that takes a/# away; "" = none does
	trails     *trails
	running    chan struct{} // is full while a node restarts, or a command runs
	restarted  chan struct{} // is closed after the last restart; nil = there is none
	end        time.Time
	inbox      seriesReader

	mu       sync.Mutex
	promised map[string]bool // by topic and payload: a message of publish, whose publisher has its acknowledgement
	received map[string]bool // and one that a subscriber has acknowledged
	history  []string        // of connections, subscriptions, revocations and received messages on a/#
	revoked  time.Time       // from when no message on a/# may arrive; zero = they may
}

// seriesReader is the keeper's state for the messages of publishSeries. The goroutine that fills reader owns it.
type seriesReader struct {
	fifo       bool
	reader     chan struct{}
	unreleased map[uint16]bool // packet identifiers of QoS 2
	last       map[string]int  // by series
	seen       map[string]bool // by payload
}

// take returns what is wrong with the next packet, or "".
func (x *seriesReader) take(p packet.Packet) (problem string) {
	if release, is := p.(*packet.Pubrel); is {
		delete(x.unreleased, release.PacketID)
	}
	m, is := p.(*packet.Publish)
	if !is || !strings.HasPrefix(m.Topic, "o/") {
		return ""
	}
	series, text, _ := strings.Cut(string(m.Payload), " ")
	number, _ := strconv.Atoi(text)
	switch seen := x.seen[string(m.Payload)]; {
	case m.QoS == mqtt.ExactlyOnce && x.unreleased[m.PacketID]:
		if !seen {
			return "has the packet identifier of an unreleased one"
		}
	case seen && m.Topic == "o/2":
		problem = "arrives twice"
	case !seen && x.fifo && number < x.last[series]:
		problem = fmt.Sprint("arrives after number ", x.last[series])
	}
	x.seen[string(m.Payload)], x.last[series] = true, max(number, x.last[series])
	if m.QoS == mqtt.ExactlyOnce {
		x.unreleased[m.PacketID] = true
	}
	return problem
}

func randomClients(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	revocation := oneOf(r, "", "", "role deny", "role remove")
	size, trail := []int{3, 1, 3, 4}[seed%4], &trails{events: map[string][]string{}}
	queueType := oneOf(r, "fifo", "fifo", "lifo")
	o := clustertest.Options{Seed: seed, Latency: oneOf(r, 0, time.Millisecond, 10*time.Millisecond), DiskLatency: oneOf(r, 0, 5*time.Millisecond),
		QueuePage: oneOf(r, 0, 1<<10), StormSize: oneOf(r, 0, 2), Standalone: size == 1 && r.IntN(4) > 0,
		Set: []string{"log.console.level=error", "allow_anonymous=off", "plugins.mount=on", "plugins.acl=off",
			"plugins.all=" + map[bool]string{true: "on", false: "off"}[revocation == ""],
			"plugins.trails=" + oneOf(r, "on", "off"), // a hook for drops makes the broker read backlogs that it would only count
			"queue_type=" + queueType,
			"shared_subscription_policy=" + oneOf(r, "prefer_local", "random", "prefer_online_before_local"),
			"shared_subscription_strategy=" + oneOf(r, "round_robin", "round_robin", "hash_clientid", "hash_topic", "sticky"),
			"overlapping_subscriptions=" + oneOf(r, "merge", "each"), "upgrade_outgoing_qos=" + oneOf(r, "off", "off", "on"),
			"plugins.slow=" + oneOf(r, "off", "off", "on"), "max_inflight_messages=" + oneOf(r, "1000", "2"), "retry_interval=" + oneOf(r, "0", "1"),
			"max_output_bytes=" + oneOf(r, "1MB", "1024"), "output_when_full=" + oneOf(r, "drop", "queue"),
			"override_max_online_messages=" + oneOf(r, "on", "off"), "max_delivery_rate=" + oneOf(r, "0", "0", "0", "300"),
			"session_owner=any", "stream.r.topic=r", "stream.r.mountpoint=acme", "queue.w.topic=w", "queue.w.mountpoint=acme", "queue.w.max_attempts=1000",
			"stream.s.topic=a/stream", "stream.s.mountpoint=acme", "queue.q.topic=a/queue", "queue.q.mountpoint=acme"},
		Plugins: func() []broker.Plugin {
			return []broker.Plugin{slowHooks{brokertest.Hooks("slow", nil)},
				brokertest.Hooks("mount", mountByUser{}), brokertest.Hooks("all", permitAll{}), brokertest.Hooks("trails", trail),
				users.Plugin(), tenant.Plugin(), stream.Plugin(), workqueue.Plugin(), delayed.Plugin()}
		}}
	if size > 1 && r.IntN(2) == 0 {
		o.Failover, o.FailoverAfter = 3*scenario.FailoverAfter, scenario.FailoverAfter
	}
	limited, quota, whenFull := r.IntN(3) == 0, "unlimited", oneOf(r, "drop_new", "drop_oldest", "refuse", "refuse")
	if limited {
		quota = oneOf(r, "unlimited", "20kB")
		o.Set = append(o.Set, "max_offline_messages="+oneOf(r, "5", "5", "-1"), "max_online_messages="+oneOf(r, "5", "5", "-1"),
			"max_queue_bytes="+oneOf(r, "auto", "8kB"))
	}
	o.Set = append(o.Set, "queue_when_full="+whenFull)
	t.Logf("%d nodes, quota %s, revocation %q, %+v", size, quota, revocation, o)
	var lowDisk atomic.Bool
	x := clustertest.Open(failOnError{t, &lowDisk}, size, o)
	if got := x.Node(1).Broker.Admin("tenant add mountpoint=acme max_queued_bytes=" + quota + oneOf(r, "", "", " max_message_rate=300")); !strings.HasPrefix(got, "Done") {
		t.Fatal(got)
	}
	if revocation != "" {
		addRoles(t, x.Node(1), revocation)
	}
	scenario.Sleep(o.FailoverAfter)

	var all sync.WaitGroup
	if size > 1 && r.IntN(2) == 0 {
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		all.Go(func() { breakLinks(t, x, size, own) })
	}
	var restarted chan struct{}
	running := make(chan struct{}, 1)
	if r.IntN(3) > 0 || size > 3 {
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		restarted = make(chan struct{})
		go func() {
			defer close(restarted)
			restartNodes(t, x, size, own, running, &lowDisk)
		}()
	}
	for _, mountpoint := range []string{"acme", "beta"} {
		c := &crowd{t: t, nodes: x, size: size, mountpoint: mountpoint, limited: limited && whenFull != "refuse", revocation: revocation, trails: trail,
			running: running, restarted: restarted, promised: map[string]bool{}, received: map[string]bool{},
			inbox: seriesReader{fifo: queueType == "fifo", reader: make(chan struct{}, 1), unreleased: map[uint16]bool{}, last: map[string]int{}, seen: map[string]bool{}}}
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		all.Go(func() { c.run(own) })
	}
	all.Wait()
	scenario.Sleep(time.Minute)
	scenario.ExpectAtRest(t, x, size)
	if retained := scenario.Retained(members(x, size)...); len(slices.Compact(retained)) > 1 {
		t.Errorf("the retained messages differ: %.200q", retained)
	}
	for _, n := range members(x, size) {
		for _, pool := range n.Ledger.Pools() {
			name := pool.Budget().Name
			used := pool.UsedIn("acme") + pool.UsedIn("beta")
			orphans := name == "migrations" && used < 1<<10 // they stay for cluster.forget_after if their node has missed the end of a session
			if used != 0 && !outlastsClients(name) && !orphans {
				t.Errorf("%s: the pool %s still has %d\n%s", n.Name, name, used, sessionsOf(n))
			}
		}
	}
}

// members returns the nodes that have not left. None may restart meanwhile.
func members(x *clustertest.Nodes, size int) (all []*clustertest.Node) {
	for i := range size {
		if n := x.Node(i + 1); n.Broker != nil {
			all = append(all, n)
		}
	}
	return all
}

// addRoles permits all that the clients do, except that guests have the revocation from the start.
func addRoles(t *testing.T, n *clustertest.Node, revocation string) {
	lines := []string{"role add", "role allow topic=a/# access=write", "role allow topic=a/# access=read"}
	for topic := range strings.FieldsSeq("t job m r w o/# $stream/r $stream/s $queue/q $queue/w") {
		lines = append(lines, "role allow topic="+topic)
	}
	for _, mountpoint := range []string{"acme", "beta"} {
		for role, lines := range map[string][]string{"r": lines, guest: slices.Concat(lines, []string{revocation + " topic=a/# access=read"})} {
			for _, line := range lines {
				if got := n.Broker.Admin(line + " role=" + role + " mountpoint=" + mountpoint); !strings.HasPrefix(got, "Done") {
					t.Fatal(got)
				}
			}
		}
	}
}

// sessionsOf describes the sessions of a node.
func sessionsOf(n *clustertest.Node) (text string) {
	n.Registry.Each(func(c *registry.Client) bool {
		info, _ := c.Info(true)
		text += fmt.Sprintf("%+v\n", info)
		return true
	})
	return text
}

// breakLinks severs, cuts or slows links while the clients are active.
func breakLinks(t *testing.T, x *clustertest.Nodes, size int, r *rand.Rand) {
	scenario.Sleep(time.Second) // the keepers subscribe
	for end := time.Now().Add(4 * time.Second); time.Now().Before(end); x.Heal() {
		scenario.Sleep(time.Duration(r.IntN(700)) * time.Millisecond)
		nodes, fault := r.Perm(size), oneOf(r, "sever", "sever", "sever", "cut", "cut", "slow")
		a, b, lasts := 1+nodes[0], 1+nodes[1], oneOf(r, 50*time.Millisecond, 700*time.Millisecond, 700*time.Millisecond, 7*time.Second)
		t.Logf("%s %s %d and %d for %v", time.Now().Format("04:05.000"), fault, a, b, lasts)
		switch fault {
		case "sever":
			x.Sever(a, b)
			continue
		case "cut":
			x.Cut(a, b)
			x.Cut(b, a)
		case "slow":
			x.Slow(100 * time.Millisecond)
		}
		scenario.Sleep(lasts)
	}
}

// restartNodes kills or stops nodes, one at a time, while the clients are active. Of four nodes, one leaves.
func restartNodes(t *testing.T, x *clustertest.Nodes, size int, r *rand.Rand, running chan struct{}, lowDisk *atomic.Bool) {
	scenario.Sleep(time.Second) // the keepers subscribe
	steps := 1 + r.IntN(3)
	for i := range steps {
		scenario.Sleep(time.Duration(r.IntN(1200)) * time.Millisecond)
		all := members(x, size)
		n, kill := oneOf(r, all...), r.IntN(4) > 0
		if len(all) > 3 && r.IntN(steps-i) == 0 {
			takeOut(t, n, running)
			continue
		}
		if r.IntN(5) == 0 {
			t.Logf("%s %s has a low disk", time.Now().Format("04:05.000"), n.Name)
			lowDisk.Store(true)
			n.LowDisk(true)
			scenario.Sleep(oneOf(r, 50*time.Millisecond, time.Second))
			n.LowDisk(false)
			continue
		}
		running <- struct{}{}
		t.Logf("%s %s ends, kill=%t", time.Now().Format("04:05.000"), n.Name, kill)
		if kill {
			n.Kill()
		} else {
			n.Shutdown()
		}
		scenario.Sleep(oneOf(r, 0, 10*time.Millisecond, 300*time.Millisecond))
		n.Start()
		<-running
	}
}

func takeOut(t *testing.T, n *clustertest.Node, running chan struct{}) {
	for attempt := 1; ; attempt++ {
		t.Logf("%s %s leaves", time.Now().Format("04:05.000"), n.Name)
		err := n.Admin("cluster", "leave", "node="+n.Name, "--kill_sessions", "--timeout=20")
		if err == nil {
			break
		} else if attempt == 10 {
			t.Error(err)
			return
		}
		t.Log(err)
		scenario.Sleep(time.Second)
	}
	t.Logf("%s %s has left", time.Now().Format("04:05.000"), n.Name)
	running <- struct{}{}
	n.Shutdown()
	<-running
}

// outlastsClients reports whether a pool may have charges when all sessions have ended.
func outlastsClients(pool string) bool {
	for _, prefix := range []string{"stream.", "queue.", "workqueue_leases", "retained", "cluster_", "tenant_memory", "tenant_replicated", "audit_", "users"} {
		if strings.HasPrefix(pool, prefix) {
			return true
		}
	}
	return false
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func (c *crowd) run(r *rand.Rand) {
	login := scenario.Persistent("keeper")
	login.Version, login.ReceiveMaximum = oneOf(r, mqtt.V5, mqtt.V5, mqtt.V311), oneOf[uint16](r, 0, 3)
	keeper := c.insist(r, login, 1)
	_ = keeper.Send(&packet.Subscribe{PacketID: 3, Topics: []packet.TopicFilter{{Filter: oneOf(r, "a", "a/#"), QoS: mqtt.QoS(r.IntN(3))}}})
	_ = keeper.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "t", QoS: 1}, {Filter: "$share/j/job", QoS: 1}, {Filter: "o/#", QoS: 2}}})
	if c.mountpoint == "acme" {
		_ = keeper.Send(&packet.Subscribe{PacketID: 2, Topics: []packet.TopicFilter{{Filter: "$stream/r", QoS: 1}, {Filter: "$queue/w", QoS: 1}}})
	}
	source := c.insist(r, scenario.Persistent("source"), 1)
	_ = source.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "m", QoS: 1}}})
	scenario.Sleep(time.Second / 2)
	source.Close()
	scenario.Sleep(time.Second / 2)
	c.end = time.Now().Add(3 * time.Second)

	var all sync.WaitGroup
	repeat := func(f func(*rand.Rand)) {
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		all.Go(func() {
			for time.Now().Before(c.end) {
				f(own)
				scenario.Sleep(oneOf(own, 0, time.Millisecond, 20*time.Millisecond))
			}
		})
	}
	for range 5 {
		repeat(c.misbehave)
	}
	repeat(c.publish)
	repeat(c.publishSeries)
	repeat(c.publishOnce)
	repeat(c.die)
	repeat(c.move)
	if r.IntN(2) == 0 {
		repeat(c.administer)
	}
	if c.revocation != "" {
		repeat(c.revoke)
	}
	repeat(func(r *rand.Rand) {
		keeper.Close()
		scenario.Sleep(oneOf(r, 0, 200*time.Millisecond))
		keeper = c.insist(r, login, 1)
		scenario.Sleep(oneOf(r, time.Millisecond, 100*time.Millisecond))
	})
	all.Wait()

	if c.restarted != nil {
		<-c.restarted
		c.insist(r, login, 1)
	}
	if r.IntN(2) == 0 { // otherwise sessions end while their messages are being passed on
		c.expectPassedOn()
	}
	for i := range randomIDs {
		c.insist(r, packet.Connect{ClientID: fmt.Sprint("c", i), CleanStart: true}, 1).Close()
	}
	for range 30 { // each may fill the keeper's queue
		scenario.Sleep(time.Second)
		c.move(r)
	}
	scenario.Sleep(30 * time.Second)
	c.mu.Lock()
	for m := range c.promised {
		if !c.received[m] && !c.limited {
			c.report(m, "is lost")
		}
	}
	c.mu.Unlock()
	for _, id := range []string{"keeper", "source", "once"} {
		c.insist(r, packet.Connect{ClientID: id, CleanStart: true}, 1).Close()
	}
}

// expectPassedOn checks that soon no client has unsent messages for the keeper's share group. A short queue on another node takes
// only a few at each recheck.
func (c *crowd) expectPassedOn() {
	for range 5 {
		scenario.Sleep(time.Minute)
		if name, _ := c.waitingJob(); name == "" {
			return
		}
	}
	c.report(c.waitingJob())
}

// waitingJob returns one of these messages and where it is, or "".
func (c *crowd) waitingJob() (name, where string) {
	for _, n := range members(c.nodes, c.size) {
		n.Registry.Each(func(cl *registry.Client) bool {
			_ = cl.Messages(c.t.Context(), func(m registry.QueuedMessage) bool {
				if name == "" && !m.Inflight && m.Message.Topic == "job" && cl.Key().Mountpoint == c.mountpoint {
					name, where = nameOf("job", m.Message.Payload), fmt.Sprintf("waits for %s at %s\n%s", cl.Key().ClientID, n.Name, sessionsOf(n))
				}
				return name == ""
			})
			return name == ""
		})
	}
	return name, where
}

func (c *crowd) report(name, problem string) {
	c.trails.mu.Lock()
	defer c.trails.mu.Unlock()
	c.t.Errorf("%s %s:\n%s", name, problem, strings.Join(c.trails.events[name], ""))
}

// connect connects to a random node, and returns nil if that fails. The client then answers so great a part of the packets.
func (c *crowd) connect(r *rand.Rand, p packet.Connect, answered float64) *client.Conn {
	p.Version, p.Username, p.HasUsername = cmp.Or(p.Version, mqtt.V5), p.Username+c.mountpoint, true
	if answered < 1 && r.IntN(3) == 0 {
		p.Version = mqtt.V311
	}
	socket, err := c.nodes.Node(1 + r.IntN(c.size)).TryDial()
	if err != nil {
		return nil
	}
	c.t.Cleanup(func() { _ = socket.Close() })
	conn := client.New(socket, p.Version)
	if ack, err := conn.Connect(&p); err != nil || ack.Code.IsError() {
		conn.Close()
		return nil
	}
	go c.answer(conn, &p, rand.New(rand.NewPCG(r.Uint64(), 0)), answered)
	return client.New(conn.Conn, p.Version) // for writing; that goroutine owns conn
}

func (c *crowd) insist(r *rand.Rand, p packet.Connect, answered float64) *client.Conn {
	for range 100 {
		if conn := c.connect(r, p, answered); conn != nil {
			return conn
		}
		scenario.Sleep(100 * time.Millisecond)
	}
	panic(p.ClientID + " cannot connect")
}

func (c *crowd) answer(conn *client.Conn, login *packet.Connect, r *rand.Rand, answered float64) {
	id := login.ClientID
	if id == "keeper" { // after its previous connection
		c.inbox.reader <- struct{}{}
		defer func() { <-c.inbox.reader }()
	}
	for {
		p, err := conn.Receive()
		if err != nil {
			return
		}
		m, is := p.(*packet.Publish)
		if is && len(m.Payload) > 0 && !strings.HasPrefix(string(m.Payload), c.mountpoint) {
			c.t.Errorf("a client of %s got %.20s", c.mountpoint, m.Payload)
		}
		if is {
			c.expectPermitted(id, strings.HasPrefix(login.Username, guest), m)
			c.trails.add(m.Topic, m.Payload, "sent to", id, conn.RemoteAddr(), conn.Version, "as", m.PacketID, "DUP", m.Dup)
		}
		if id == "keeper" {
			if problem := c.inbox.take(p); problem != "" {
				c.report(nameOf(m.Topic, m.Payload), problem)
			}
		}
		if ack := client.Answer(p); ack != nil && r.Float64() < answered {
			if is {
				c.note(c.received, m)
			}
			_, _ = conn.Write(ack.Append(nil, conn.Version))
		}
	}
}

func (c *crowd) note(in map[string]bool, m *packet.Publish) {
	c.mu.Lock()
	defer c.mu.Unlock()
	in[nameOf(m.Topic, m.Payload)] = true
}

// publisher connects a client to a random node. The caller reads its packets.
func (c *crowd) publisher(r *rand.Rand, p packet.Connect) (*client.Conn, error) {
	socket, err := c.nodes.Node(1 + r.IntN(c.size)).TryDial()
	if err != nil {
		return nil, err
	}
	conn := client.New(socket, mqtt.V5)
	p.Version, p.Username, p.HasUsername = mqtt.V5, c.mountpoint, true
	ack, err := conn.Connect(&p)
	if err == nil && ack.Code.IsError() {
		err = errors.New(ack.Code.String())
	}
	if err != nil {
		conn.Close()
	}
	return conn, err
}

// single returns a message of QoS 2 that is a series of its own.
func (c *crowd) single(r *rand.Rand, kind string) *packet.Publish {
	return &packet.Publish{Topic: "o/2", QoS: 2, PacketID: 1, Payload: fmt.Append(nil, c.mountpoint, kind, r.Uint32(), " 0")}
}

// die connects a new client with a will, and closes its socket.
func (c *crowd) die(r *rand.Rand) {
	m := c.single(r, "will")
	conn, err := c.publisher(r, packet.Connect{ClientID: string(m.Payload), SessionExpiry: oneOf[uint32](r, 0, 2), HasSessionExpiry: true,
		Will: &packet.Will{Topic: m.Topic, QoS: m.QoS, Payload: m.Payload, Delay: oneOf[uint32](r, 0, 1)}})
	if err == nil {
		c.promise(conn, m)
		scenario.Sleep(oneOf(r, 0, 50*time.Millisecond))
		conn.Close()
	}
}

// publishOnce completes the exchange for a message of QoS 2, on as many connections as that takes. It loses some of them on purpose.
func (c *crowd) publishOnce(r *rand.Rand) {
	m := c.single(r, "once")
	for next := packet.Packet(m); next != nil; scenario.Sleep(10 * time.Millisecond) {
		conn, err := c.publisher(r, scenario.Persistent("once"))
		for err == nil && next != nil {
			_ = conn.Send(next)
			m.Dup = true
			if r.IntN(3) == 0 {
				break
			}
			var p packet.Packet
			if p, err = conn.Receive(); err != nil || p.Type() == packet.TypeDisconnect {
				break
			}
			if next = client.Answer(p); next != nil {
				c.promise(conn, m)
			}
		}
		if conn != nil {
			conn.Close()
		}
	}
}

// publishSeries sends numbered messages of one QoS. It does not wait for each acknowledgement.
func (c *crowd) publishSeries(r *rand.Rand) {
	conn, err := c.publisher(r, packet.Connect{ClientID: "series", CleanStart: true})
	if err != nil {
		return
	}
	defer conn.Close()
	series, q, sent := fmt.Sprint(c.mountpoint, r.Uint32()), mqtt.QoS(1+r.IntN(2)), map[uint16]*packet.Publish{}
	for i := range uint16(20) {
		sent[i+1] = &packet.Publish{Topic: fmt.Sprint("o/", int(q)), QoS: q, PacketID: i + 1, Payload: fmt.Append(nil, series, " ", i)}
		_ = conn.Send(sent[i+1])
		scenario.Sleep(oneOf(r, 0, time.Millisecond, 10*time.Millisecond))
	}
	for range sent {
		p, _ := conn.Receive()
		var ack packet.Ack
		switch p := p.(type) {
		case *packet.Puback:
			ack = p.Ack
		case *packet.Pubrec:
			ack = p.Ack
		default:
			return
		}
		if !ack.Code.IsError() {
			c.promise(conn, sent[ack.PacketID])
		}
	}
}

func (c *crowd) promise(conn *client.Conn, m *packet.Publish) {
	c.trails.add(m.Topic, m.Payload, "acknowledged by", conn.RemoteAddr())
	c.note(c.promised, m)
}

// publish sends some messages that must not be lost.
func (c *crowd) publish(r *rand.Rand) {
	conn, err := c.publisher(r, packet.Connect{ClientID: "publisher", CleanStart: true})
	if err != nil {
		return
	}
	defer conn.Close()
	topics := []string{"job", "job", "t", "m", "$delayed/1/t", "$delayed/1/job"}
	if c.mountpoint == "acme" {
		topics = append(topics, "r", "w")
	}
	for i := 0; i < 20 && err == nil; i++ {
		m := &packet.Publish{Topic: oneOf(r, topics...), QoS: 1, PacketID: 1, Payload: fmt.Append(nil, c.mountpoint, r.Uint64())}
		_ = conn.Send(m)
		m.Topic = strings.TrimPrefix(m.Topic, "$delayed/1/")
		var p packet.Packet
		if p, err = conn.Receive(); err == nil && p.Type() == packet.TypePuback && !p.(*packet.Puback).Code.IsError() {
			c.promise(conn, m)
		}
		scenario.Sleep(oneOf(r, 0, time.Millisecond))
	}
}

// admin runs a command at a random node.
func (c *crowd) admin(r *rand.Rand, line string) string {
	c.running <- struct{}{}
	defer func() { <-c.running }()
	return oneOf(r, members(c.nodes, c.size)...).Broker.Admin(line)
}

// move gives the messages of the offline client source to the keeper.
func (c *crowd) move(*rand.Rand) {
	c.running <- struct{}{}
	for _, n := range members(c.nodes, c.size) { // it is at one of them
		n.Broker.Admin("queue move --yes client-id=source to=keeper --mountpoint=" + c.mountpoint)
	}
	<-c.running
	scenario.Sleep(10 * time.Millisecond)
}

// administer runs a command that leaves the messages of publish alone.
func (c *crowd) administer(r *rand.Rand) {
	id := func() string { return fmt.Sprint("c", r.IntN(randomIDs)) }
	filter := oneOf(r, randomFilters[:7]...)
	commands := []string{"queue drop --yes topic=a/#", "queue peek", "session disconnect", "session disconnect --cleanup",
		"session unsubscribe topic=" + filter, "session reauthorize username=" + c.mountpoint}
	if c.revocation != "role remove" { // what an operator grants needs no rule
		commands = append(commands, "queue move --yes topic=a/# to="+id(), "session subscribe topic="+filter)
	}
	command, target := oneOf(r, commands...), id()
	c.record(target, "%s", command)
	c.admin(r, command+" client-id="+target+" --mountpoint="+c.mountpoint)
	scenario.Sleep(10 * time.Millisecond)
}

// revoke takes the permission to read a/# away for a while.
func (c *crowd) revoke(r *rand.Rand) {
	const transit = 30 * time.Millisecond // of a packet that was sent before
	rule := " role=r topic=a/# access=read mountpoint=" + c.mountpoint
	setRevoked := func(from time.Time) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.revoked = from
	}
	scenario.Sleep(oneOf(r, 50*time.Millisecond, 400*time.Millisecond))
	if got := c.admin(r, c.revocation+rule); strings.HasPrefix(got, "Done") && !strings.Contains(got, "not reached") {
		c.record("", "revoked")
		setRevoked(time.Now().Add(transit))
	}
	scenario.Sleep(oneOf(r, 100*time.Millisecond, 500*time.Millisecond))
	setRevoked(time.Time{})
	c.admin(r, "role allow"+rule)
	c.record("", "allowed")
}

// record adds an event of a client, or with "" of all, to the history.
func (c *crowd) record(id, format string, args ...any) {
	if c.revocation != "" {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.history = append(c.history, id+" "+time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
	}
}

func (c *crowd) expectPermitted(id string, isGuest bool, m *packet.Publish) {
	if !strings.HasPrefix(m.Topic, "a") {
		return
	}
	c.record(id, "got %s, QoS %d, ID %d, DUP %t, RETAIN %t", m.Topic, m.QoS, m.PacketID, m.Dup, m.Retain)
	c.mu.Lock()
	defer c.mu.Unlock()
	if isGuest || !c.revoked.IsZero() && time.Now().After(c.revoked) {
		own := slices.DeleteFunc(slices.Clone(c.history), func(line string) bool { return line[0] != ' ' && !strings.HasPrefix(line, id) })
		c.t.Errorf("%s of %s got a message without permission:\n%s", id, c.mountpoint, strings.Join(own[max(0, len(own)-100):], "\n"))
		c.history, c.revoked = nil, time.Time{}
	}
}

// misbehave makes one connection.
func (c *crowd) misbehave(r *rand.Rand) {
	p := packet.Connect{ClientID: fmt.Sprint("c", r.IntN(randomIDs)), CleanStart: r.IntN(5) == 0,
		SessionExpiry: oneOf[uint32](r, 0, 1, 600, 600), HasSessionExpiry: true, ReceiveMaximum: oneOf[uint16](r, 0, 1)}
	if r.IntN(3) == 0 {
		p.Will = &packet.Will{Topic: oneOf(r, "a", "a/queue", "$delayed/1/a/b"), Payload: []byte(c.mountpoint), QoS: mqtt.QoS(r.IntN(3)),
			Retain: r.IntN(2) == 0, Delay: oneOf[uint32](r, 0, 1)}
	}
	if c.revocation != "" {
		p.Username = oneOf(r, "", "", "", guest)
	}
	conn := c.connect(r, p, oneOf(r, 0, 0.7, 0.999))
	if conn == nil {
		return
	}
	defer conn.Close()
	c.record(p.ClientID, "connected to %v as %q, clean start %t, expiry %d", conn.RemoteAddr(), p.Username, p.CleanStart, p.SessionExpiry)
	defer c.record(p.ClientID, "closed")
	filters := randomFilters
	if c.mountpoint == "acme" {
		filters = append([]string{"$stream/s", "$queue/q", "$queue/w"}, filters...)
	}
	for id := range uint16(r.IntN(20)) {
		var next packet.Packet
		switch filter, q := oneOf(r, filters...), mqtt.QoS(r.IntN(3)); r.IntN(6) {
		case 0, 1:
			if strings.HasSuffix(filter, "job") || filter == "$queue/w" {
				q = 1
			}
			next = &packet.Subscribe{PacketID: 100 + id, Topics: []packet.TopicFilter{{Filter: filter, QoS: q}}}
			c.record(p.ClientID, "subscribes to %s", filter)
		case 2:
			next = &packet.Unsubscribe{PacketID: 100 + id, Filters: []string{filter}}
			c.record(p.ClientID, "unsubscribes from %s", filter)
		default:
			next = &packet.Publish{Topic: oneOf(r, "", "", "", "$delayed/1/") + oneOf(r, randomTopics...), QoS: q, PacketID: uint16(min(q, 1)) * (1 + id),
				Retain: r.IntN(4) == 0, MessageExpiry: 1, HasMessageExpiry: r.IntN(4) == 0, Payload: []byte(strings.Repeat(c.mountpoint, oneOf(r, 0, 1, 500)))}
		}
		if _, err := conn.Write(next.Append(nil, conn.Version)); err != nil {
			return
		}
		scenario.Sleep(oneOf(r, 0, 0, time.Millisecond, 20*time.Millisecond))
	}
	if r.IntN(2) == 0 {
		_, _ = conn.Write((&packet.Disconnect{HasSessionExpiry: r.IntN(4) == 0}).Append(nil, conn.Version))
	}
}
