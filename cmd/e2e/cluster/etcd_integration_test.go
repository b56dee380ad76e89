//go:build integration

package cluster

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// etcdEnv holds the folder and the host of a process that is an etcd; see TestEtcdProcess.
const etcdEnv = "LUNEMQ_TEST_ETCD"

// TestEtcdProcess is not a test. startEtcd runs it as a separate process with etcd inside.
func TestEtcdProcess(t *testing.T) {
	dir, host, ok := strings.Cut(os.Getenv(etcdEnv), ",")
	if !ok {
		return
	}
	at := func(port int) []url.URL { return []url.URL{{Scheme: "http", Host: fmt.Sprint(host, ":", port)}} }
	c := embed.NewConfig()
	c.Dir, c.LogLevel = dir, "error"
	c.ListenPeerUrls, c.AdvertisePeerUrls, c.ListenClientUrls, c.AdvertiseClientUrls = at(2380), at(2380), at(2379), at(2379)
	c.InitialCluster = c.InitialClusterFromName(c.Name)
	e, err := embed.StartEtcd(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Fatal(<-e.Err())
}

// startEtcd starts an etcd of one member. end ends it as a power cut would.
func startEtcd(t *testing.T, dir, host string) (end func()) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^TestEtcdProcess$", "-test.timeout=10m")
	cmd.Env, cmd.Stderr = append(os.Environ(), etcdEnv+"="+dir+","+host), t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	end = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	t.Cleanup(end)
	return end
}

// TestAcceptance_ClusterEtcd: the members are stored in an external etcd. It is killed while
// clients publish and change nodes. Meanwhile a node is killed and starts again, and then etcd
// returns with an empty disk. Messages are delivered all the time, without an operator.
func TestAcceptance_ClusterEtcd(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	host, dir := strings.TrimSuffix(x.Hosts[1], ".1")+".9", filepath.Join(x.Dir, "etcd")
	end := startEtcd(t, dir, host)
	x.Set = []string{"cluster.etcd.mode=external", "cluster.etcd.peers=", "cluster.etcd.endpoints=http://" + host + ":2379"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	subs := x.Subscribers(3, 3)
	x.AwaitConverged()
	l := x.Publish(mqtt.ExactlyOnce, 1, 2)
	l.More(200)
	alarmed := func(want bool) {
		t.Helper()
		x.Until(fmt.Sprint("alarm ", want), func() bool {
			out, err := x.Admin(1, "alarm", "show")
			return err == nil && strings.Contains(out, "etcd_unreachable") == want
		})
	}
	end()
	alarmed(true)
	subs[0].Connect(1)
	subs[1].Connect(2)
	l.More(200)
	x.Kill(3)
	began := time.Now()
	x.Start(3)
	t.Logf("without etcd a node that was killed was ready after %v", time.Since(began))
	subs[2].Connect(3)
	l.More(200)
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	startEtcd(t, dir, host)
	alarmed(false)
	x.AwaitConverged()
	subs[0].Connect(3)
	l.More(200)
	longest := l.EndPromptly()
	took := x.CheckHistory()
	t.Logf("%d messages of QoS 2 acknowledged; the longest wait of a publisher %v; all had arrived %v after the last message", x.Seen.Acked.Load(), longest, took)
	x.CheckOneSession(subs)
}

// TestAcceptance_Tiebreaker: two nodes with an external etcd run in turn. The one that has missed a new session does not create
// it again, and can continue alone once the two have met. A backup of etcd from before a session does not change that.
func TestAcceptance_Tiebreaker(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	host := strings.TrimSuffix(x.Hosts[1], ".1") + ".9"
	dir, backup := filepath.Join(x.Dir, "etcd"), filepath.Join(x.Dir, "backup")
	end := startEtcd(t, dir, host)
	x.Set = []string{"cluster.etcd.mode=external", "cluster.etcd.peers=", "cluster.etcd.endpoints=http://" + host + ":2379"}
	expect := func(node int, id string, code mqtt.ReasonCode, present bool) {
		t.Helper()
		c := brokertest.NewClient(t, x.Dial(node), mqtt.V5)
		defer c.Close()
		c.Send(&packet.Connect{Version: mqtt.V5, ClientID: id, HasSessionExpiry: true, SessionExpiry: 3600})
		if ack := brokertest.Next[*packet.Connack](c); ack.Code != code || ack.SessionPresent != present {
			t.Fatalf("%s at node %d: got %v, session present %t", id, node, ack.Code, ack.SessionPresent)
		}
	}
	etcd, err := clientv3.NewFromURL(host + ":2379")
	if err != nil {
		t.Fatal(err)
	}
	defer etcd.Close()
	released := func() bool {
		r, err := etcd.Get(t.Context(), "/lunemq/lunemq/tiebreaker")
		var value struct{ Released map[string]int64 }
		if err != nil || len(r.Kvs) == 0 || json.Unmarshal(r.Kvs[0].Value, &value) != nil {
			return false
		}
		revisions := slices.Collect(maps.Values(value.Released))
		return len(revisions) == 2 && revisions[0] == revisions[1]
	}
	x.Start(1, 2)
	x.Until("no node holds the tiebreaker", released)
	x.Kill(1)
	expect(2, "c", mqtt.Success, false)
	x.Kill(2)
	x.Start(1)
	expect(1, "c", mqtt.ServerUnavailable, false)
	x.Start(2)
	x.Until("node 2 has released the tiebreaker", released)
	expect(1, "c", mqtt.Success, true)
	x.Kill(2)
	if err := os.CopyFS(backup, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	expect(1, "other", mqtt.Success, false)

	x.Kill(1)
	end()
	startEtcd(t, backup, host)
	x.Start(1)
	x.Kill(1)
	x.Start(2)
	expect(2, "other", mqtt.ServerUnavailable, false)
	x.Start(1)
	x.AwaitConverged()
	expect(2, "other", mqtt.Success, true)
}

// TestAcceptance_ClusterCertificates: nodes authenticate each other by certificates, and read new
// certificates of another CA from their files without a command.
func TestAcceptance_ClusterCertificates(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	file := func(i int, name string) string { return filepath.Join(x.Data(i), name+".pem") }
	issue := func(authority string) {
		ca := certtest.NewCA(t, authority)
		for i := 1; i <= 3; i++ {
			if err := e2etest.Mkdir(x.Data(i)); err != nil {
				t.Fatal(err)
			}
			p := ca.Issue(t, fmt.Sprint(authority, i), func(c *x509.Certificate) {
				c.IPAddresses, c.ExtKeyUsage = []net.IP{net.ParseIP(x.Hosts[i])}, nil
			})
			for name, text := range map[string][]byte{"ca": ca.CertPEM, "cert": p.CertPEM, "key": p.KeyPEM} {
				certtest.Write(t, x.Data(i), name+".pem", text)
			}
		}
	}
	x.Prepare = func(i int, cmd *exec.Cmd) {
		const key = "listener.linktls.default"
		cmd.Args = append(cmd.Args, "--set", key+"="+x.Hosts[i]+":0", "--set", key+".cafile="+file(i, "ca"), "--set", key+".certfile="+file(i, "cert"), "--set", key+".keyfile="+file(i, "key"))
	}
	issue("first")
	x.Start(1, 2, 3)
	x.AwaitConverged()
	issue("second")
	x.Kill(3)
	x.Start(3)
	x.AwaitConverged()
	sub, _ := x.Connect(3, packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(mqtt.AtLeastOnce, "a")
	x.AwaitConverged()
	pub, _ := x.Connect(1, packet.Connect{ClientID: "pub", CleanStart: true})
	if code := pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce}); code != mqtt.Success {
		t.Error(code)
	}
	sub.Take()
}
