//go:build integration

package helm

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/crashtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// service is the address of the Service for clients.
const service = "127.0.0.1:1883"

// release is the chart in a Kubernetes of the test.
type release struct {
	*control
	*kubelet
	t *testing.T
}

// TestKubernetes plays the life of a cluster with the real API server, scheduler and controllers of Kubernetes.
func TestKubernetes(t *testing.T) {
	if !isolated(t) {
		return
	}
	for _, line := range []string{"ip link set lo up", "ip link add pods type bridge", "ip link set pods up",
		"ip address add " + gateway + "/16 dev pods", "mkdir -p /run/netns", "mount -t tmpfs tmpfs /run/netns"} {
		if err := run(line); err != nil {
			t.Fatal(err)
		}
	}
	c := startControl(t)
	c.addNodes(3, 16)
	c.kubectl("label namespace default pod-security.kubernetes.io/enforce=restricted")
	x := &release{control: c, kubelet: startKubelet(c), t: t}
	x.forward(t, service)
	for _, step := range []struct {
		name string
		play func(*release)
	}{{"validate", (*release).validate}, {"guide", guide}, {"one", one}, {"grow", grow}, {"moved", moved}, {"wiped", wiped}, {"scaled", scaled}, {"drained", drained},
		{"paused", paused}, {"load", load}, {"uninstall", uninstall}, {"external", external}} {
		began := time.Now()
		step.play(x)
		t.Logf("%s: %.0f s", step.name, time.Since(began).Seconds())
	}
}

// guide: the manual page holds, and the release can be removed.
func guide(x *release) {
	x.follow()
	x.must(helm(x.t, "uninstall", "lunemq"))
	x.count(0)
}

// count waits until there are n pods.
func (x *release) count(n int) {
	x.t.Helper()
	eventually(x.t, func() string {
		if pods := x.kubectl("get pods -o name"); strings.Count(pods, "pod/") != n {
			return fmt.Sprintf("not %d pods:\n%s", n, pods)
		}
		return ""
	})
}

// one: a single pod is a cluster of one.
func one(x *release) {
	x.must(helm(x.t, "install", "mqtt", chart(x.t), "--set", "users.alice=secret,replicaCount=1,"+
		"config=allow_anonymous = on\nmax_offline_messages = -1\nmax_online_messages = -1"))
	x.together(1)
}

// together waits until the cluster has n pods that are ready, and each knows all others.
func (x *release) together(n int) {
	x.t.Helper()
	x.kubectl("rollout status statefulset/mqtt-lunemq --timeout=100s")
	for i := range n {
		name := fmt.Sprint("mqtt-lunemq-", i)
		eventually(x.t, func() string {
			out, err := x.exec(name, "lunemq-admin", "cluster", "show")
			if err == nil && strings.Count(out, " true ") == n && !strings.Contains(out, " false ") {
				return ""
			}
			return fmt.Sprintf("%s does not know %d nodes: %v\n%s", name, n, err, out)
		})
	}
}

// connect connects a client to a pod.
func (x *release) connect(name, client string) (*brokertest.Client, *packet.Connack) {
	x.t.Helper()
	nc, err := net.Dial("tcp", x.pod(name).address+":1883")
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(func() { _ = nc.Close() })
	c := brokertest.NewClient(x.t, nc, mqtt.V5)
	return c, c.Connect(packet.Connect{Version: mqtt.V5, ClientID: client, HasUsername: true, Username: "alice",
		HasPassword: true, Password: []byte("secret"), HasSessionExpiry: true, SessionExpiry: 3600})
}

// leave has a client subscribe at a pod and disconnect, and a message wait there for it.
func (x *release) leave(name, client string) {
	x.t.Helper()
	c, _ := x.connect(name, client)
	c.Subscribe(mqtt.AtLeastOnce, "to/"+client)
	if code := c.Publish(packet.Publish{Topic: "kept", QoS: 1, Retain: true, Payload: []byte("1")}); code.IsError() {
		x.t.Fatal(code)
	}
	c.Close()
	x.send(name, client, "waits")
}

// send publishes a message for a client at a pod.
func (x *release) send(name, client, text string) {
	x.t.Helper()
	c, _ := x.connect(name, "publisher")
	if code := c.Publish(packet.Publish{Topic: "to/" + client, QoS: 1, Payload: []byte(text)}); code.IsError() {
		x.t.Fatal(code)
	}
	c.Close()
}

// resume has a client connect to a pod, where it must get the messages of its subscriptions.
func (x *release) resume(name, client string, messages ...string) {
	x.t.Helper()
	c, _ := x.connect(name, client)
	for _, want := range messages {
		if got := string(c.Take().Payload); got != want {
			x.t.Errorf("%s got %q at %s, want %q", client, got, name, want)
		}
	}
	c.Close()
}

// grow: one pod becomes three, and the first keeps what it has.
func grow(x *release) {
	x.leave("mqtt-lunemq-0", "first")
	x.size(3)
	x.together(3)
	x.resume("mqtt-lunemq-2", "first", "waits")
	x.refuses(2)
	nodes := x.kubectl("get pods -o jsonpath={.items[*].spec.nodeName}")
	for i := range 3 {
		if !strings.Contains(nodes, fmt.Sprint("node", i)) {
			x.t.Errorf("the pods run on %s", nodes)
		}
	}
}

// size has Helm change the number of pods.
func (x *release) size(n int) {
	x.t.Helper()
	x.must(helm(x.t, "upgrade", "mqtt", chart(x.t), "--reuse-values", "--set", fmt.Sprint("replicaCount=", n)))
}

// refuses checks that Helm does not make the cluster smaller than its etcd.
func (x *release) refuses(n int) {
	x.t.Helper()
	out, err := helm(x.t, "upgrade", "mqtt", chart(x.t), "--reuse-values", "--set", fmt.Sprint("replicaCount=", n)).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "choose at least 3") {
		x.t.Errorf("%d pods of three: %v\n%s", n, err, out)
	}
}

// moved: a pod is killed and comes back on another node, with its disk and another address. It is the same member.
func moved(x *release) {
	x.leave("mqtt-lunemq-1", "moved")
	before := x.pod("mqtt-lunemq-1")
	x.lose(before)
	x.together(3)
	if after := x.pod("mqtt-lunemq-1"); after.address == before.address {
		x.t.Errorf("mqtt-lunemq-1 still has the address %s", after.address)
	}
	x.resume("mqtt-lunemq-1", "moved", "waits")
}

// wiped: a pod is lost with its disk. Its sessions continue from the replicas.
func wiped(x *release) {
	x.leave("mqtt-lunemq-2", "wiped")
	x.kubectl("delete pvc data-mqtt-lunemq-2 --wait=false")
	x.lose(x.pod("mqtt-lunemq-2"))
	x.together(3)
	x.send("mqtt-lunemq-0", "wiped", "later")
	c, _ := x.connect("mqtt-lunemq-2", "wiped")
	for string(c.Take().Payload) != "later" { // what waited on the disk comes first
	}
	c.Close()
	if out := x.admin("mqtt-lunemq-2", "retain", "show"); !strings.Contains(out, "kept") {
		x.t.Errorf("mqtt-lunemq-2 retains\n%s", out)
	}
}

// lose kills a pod and deletes its object, as after the loss of a node.
func (x *release) lose(p *pod) {
	x.t.Helper()
	p.lose()
	x.kubectl("delete pod --force --grace-period=0 " + p.Metadata.Name)
	eventually(x.t, func() string {
		x.mu.Lock()
		defer x.mu.Unlock()
		for _, other := range x.pods {
			if other.Metadata.Name == p.Metadata.Name && other != p && !other.ending {
				return ""
			}
		}
		return "there is no other " + p.Metadata.Name
	})
}

// scaled: three pods become five and three again. The last two leave the cluster, and others have what they had.
func scaled(x *release) {
	x.size(5)
	x.together(5)
	x.leave("mqtt-lunemq-3", "third")
	x.leave("mqtt-lunemq-4", "fourth")
	x.size(3)
	x.count(3)
	x.together(3)
	x.resume("mqtt-lunemq-0", "third", "waits")
	x.resume("mqtt-lunemq-1", "fourth", "waits")
}

// drained: kubectl drain moves a pod to another node. The budget permits one at a time.
func drained(x *release) {
	if n := x.kubectl("get pdb mqtt-lunemq -o jsonpath={.status.disruptionsAllowed}"); n != "1" {
		x.t.Errorf("%s pods may be stopped at a time", n)
	}
	x.leave("mqtt-lunemq-0", "drained")
	node := x.pod("mqtt-lunemq-0").Spec.NodeName
	x.kubectl("drain --delete-emptydir-data --timeout=60s " + node)
	x.together(3)
	if x.pod("mqtt-lunemq-0").Spec.NodeName == node {
		x.t.Errorf("mqtt-lunemq-0 still runs on %s", node)
	}
	x.resume("mqtt-lunemq-0", "drained", "waits")
	x.kubectl("uncordon node0 node1 node2")
}

// paused: all pods stop, and continue with what they had. They are the members of etcd that they were.
func paused(x *release) {
	x.leave("mqtt-lunemq-1", "paused")
	x.size(0)
	x.count(0)
	x.refuses(1)
	x.size(3)
	x.together(3)
	x.resume("mqtt-lunemq-1", "paused", "waits")
}

// external: with an etcd outside the pods, two become one.
func external(x *release) {
	x.must(helm(x.t, "install", "mqtt", chart(x.t), "--namespace=other", "--create-namespace", "--set",
		"users.alice=secret,replicaCount=2,cluster.etcdEndpoints={http://"+gateway+":2379}"))
	x.kubectl("config set-context --current --namespace=other")
	x.together(2)
	x.leave("mqtt-lunemq-1", "last")
	x.must(helm(x.t, "upgrade", "mqtt", chart(x.t), "--namespace=other", "--reuse-values", "--set", "replicaCount=1"))
	x.count(1)
	x.together(1)
	x.resume("mqtt-lunemq-0", "last", "waits")
}

// load: while clients publish and subscribe through the Service, pods are restarted, added and removed. No message is
// lost.
func load(x *release) {
	check, err := crashtest.Run(&rolling{release: x}, crashtest.Plan{Rounds: 1, Publishers: 2, Subscribers: 2,
		Min: time.Second, Max: time.Second, Drain: 120 * time.Second, CutOdds: 1 << 30, Steady: true})
	if err != nil {
		x.t.Fatal(err)
	}
	if n := check.Missing(); n > 0 {
		x.t.Errorf("%d acknowledged messages are lost:\n%s", n, strings.Join(check.Verdict(), "\n"))
	}
	x.t.Logf("%d messages acknowledged, each delivered to 2 subscribers", check.Acks())
}

// rolling implements crashtest.Far: in place of a crash, the cluster changes while clients go on.
type rolling struct {
	*release
	done bool
}

// Start implements crashtest.Target.
func (r *rolling) Start() (string, error) { return service, nil }

// Subscribers implements crashtest.Far.
func (r *rolling) Subscribers() string { return service }

// Kill implements crashtest.Target.
func (r *rolling) Kill() {
	if r.done {
		return
	}
	r.done = true
	r.kubectl("rollout restart statefulset/mqtt-lunemq")
	r.together(3)
	r.kubectl("scale statefulset/mqtt-lunemq --replicas=4")
	r.together(4)
	r.kubectl("scale statefulset/mqtt-lunemq --replicas=3")
	r.count(3)
	r.together(3)
}

// uninstall: the pods stop, and do not leave.
func uninstall(x *release) {
	pods := []*pod{x.pod("mqtt-lunemq-0"), x.pod("mqtt-lunemq-1"), x.pod("mqtt-lunemq-2")}
	x.must(helm(x.t, "uninstall", "mqtt"))
	x.count(0)
	for _, p := range pods {
		if log := p.log.String(); strings.Contains(log, "this node has left") || !strings.Contains(log, "lunemq stopped") {
			x.t.Errorf("%s:\n%s", p.Metadata.Name, log)
		}
	}
}
