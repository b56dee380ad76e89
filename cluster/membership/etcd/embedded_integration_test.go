//go:build integration

package etcd

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd/member"
	"github.com/lunemq/lunemq/conf/value"
)

// TestAcceptance_Embedded: three nodes with one list and one secret are a cluster,
// and stay one whatever happens to their disks and processes.
func TestAcceptance_Embedded(t *testing.T) {
	x := startNodes(t, 4) // the last one runs no member of etcd
	x.see("the first start", 4, 0, 1, 2, 3)

	x.kill(2)
	x.see("killed one", 3, 0, 1, 3)
	x.start(2)
	x.see("started it again", 4, 0, 1, 2, 3)

	x.stop(0)
	x.see("stopped one", 3, 1, 2, 3)
	x.start(0)
	x.see("started that too", 4, 0, 1, 2, 3)

	x.signal(0, syscall.SIGSTOP)
	x.see("froze one", 3, 1, 2, 3)
	x.signal(0, syscall.SIGCONT)
	x.see("woke it", 4, 0, 1, 2, 3)
	x.mu.Lock()
	if x.lapses[1]+x.lapses[2]+x.lapses[3] > 0 {
		t.Errorf("while another node was away, nodes lost their leases %v times", x.lapses)
	}
	x.mu.Unlock()

	x.kill(1)
	x.wipeEtcd(1)
	x.start(1)
	x.see("wiped one", 4, 0, 1, 2, 3)
	x.until("it counts for the majority", func() bool { return x.counts(1) })
	x.kill(1)
	for _, o := range x.orders { // the others keep the old list until they start again
		o.Peers = slices.Clone(o.Peers)
		o.Peers[1].Port = 3380
	}
	x.start(1)
	x.see("moved it", 4, 0, 1, 2, 3)
	x.kill(0)
	x.see("killed another", 3, 1, 2, 3)
	x.start(0)
	x.see("started that again", 4, 0, 1, 2, 3)

	x.kill(0)
	x.kill(1)
	x.wipeEtcd(0) // the other one comes back when nobody reckons with it any more
	x.until("no majority", func() bool { return !x.views[2].Reachable && !x.views[3].Reachable })
	x.start(0)
	x.until("who was wiped knows the others", func() bool { return x.views[0] != nil && len(x.views[0].Members) == 4 })
	if _, err := x.asks[2].Write([]byte("rebuild\n")); err != nil {
		t.Fatal(err)
	}
	x.until("rebuilt", func() bool { return x.rebuilt != "" })
	if !strings.Contains(x.rebuilt, "restarts with one member, on "+x.orders[2].Name) || !strings.HasSuffix(x.rebuilt, ": <nil>") {
		t.Fatal(x.rebuilt)
	}
	x.start(1)
	x.see("all after the rebuild", 4, 0, 1, 2, 3)
	x.until("all three count", func() bool { return x.counts(0) && x.counts(1) })

	x.kill(1)
	x.spoilEtcd(1)
	x.start(1)
	x.see("spoilt the data of one", 4, 0, 1, 2, 3)
	x.until("it counts again", func() bool { return x.counts(1) })

	x.kill(2) // for good: the fourth takes its place on the list
	for _, o := range x.orders {
		o.Peers = slices.Delete(slices.Clone(o.Peers), 2, 3)
	}
	for _, i := range []int{0, 1, 3} {
		x.kill(i)
		x.start(i)
		x.see("has the new list", 3, i)
	}
	x.until("the fourth counts", func() bool { return x.counts(3) })
	x.kill(0)
	x.see("killed another again", 2, 1, 3)
}

// spoilEtcd makes a node's data unreadable.
func (x *nodes) spoilEtcd(i int) {
	x.Helper()
	logs, err := filepath.Glob(filepath.Join(x.orders[i].Dir, "etcd", "data", "member", "wal", "*.wal"))
	if err != nil || len(logs) == 0 {
		x.Fatal(logs, err)
	}
	for _, l := range logs {
		if err := os.WriteFile(l, bytes.Repeat([]byte("x"), 4096), 0o600); err != nil {
			x.Fatal(err)
		}
	}
}

// counts reports whether a node's member of etcd is no learner any more.
func (x *nodes) counts(i int) bool {
	o := *x.orders[i]
	trust, err := member.FromSecret(o.Secret, "", "test", x.TempDir())
	if err != nil {
		x.Fatal(err)
	}
	t, err := trust.Client()
	if err != nil {
		x.Fatal(err)
	}
	own := slices.IndexFunc(o.Peers, func(p member.Peer) bool { return string(p.Name) == o.Name })
	n, err := voters(x.Context(), o.Peers[own].Client(), t)
	time.AfterFunc(100*time.Millisecond, x.news.Broadcast)
	return err == nil && n == 3
}

// TestAcceptance_Strangers: without the secret nobody learns or says anything, and no
// node joins.
func TestAcceptance_Strangers(t *testing.T) {
	x := startNodes(t, 1)
	x.see("one node", 1, 0)
	own, peer := *x.orders[0], x.orders[0].Peers[0]
	client := func(secret string) *tls.Config {
		trust, err := member.FromSecret(secret, "", "test", t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		c, err := trust.Client()
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	get := func(url string, c *tls.Config) error {
		h := &http.Client{Transport: &http.Transport{TLSClientConfig: c, ForceAttemptHTTP2: true}, Timeout: 5 * time.Second}
		r, err := h.Get(url + "/version")
		if err == nil {
			err = r.Body.Close()
		}
		return err
	}
	for _, url := range []string{peer.URL(), peer.Client()} {
		if err := get(url, client(own.Secret)); err != nil {
			t.Errorf("%s with the secret: %v", url, err)
		}
		if err := get(url, &tls.Config{InsecureSkipVerify: true}); err == nil {
			t.Errorf("%s answers who has no certificate", url)
		}
		forged := &tls.Config{InsecureSkipVerify: true, GetClientCertificate: client("another secret").GetClientCertificate}
		if err := get(url, forged); err == nil {
			t.Errorf("%s answers who has another secret", url)
		}
	}
	own.Name, own.Secret, own.Dir = "lunemq@stranger", "another secret", t.TempDir()
	d, err := own.open(t.Output())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	id, _ := d.Self()
	err = within(func(ctx context.Context) error { return d.Join(ctx, membership.Member{ID: id, Name: own.Name}) })
	if err == nil || !strings.Contains(err.Error(), "the secrets differ") {
		t.Errorf("a node with another secret joins: %v", err)
	}
}

// TestAcceptance_Certificates: the embedded etcd with certificates of an authority,
// and no secret.
func TestAcceptance_Certificates(t *testing.T) {
	ca := certtest.NewCA(t, "ca")
	net := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(255))
	var peers []member.Peer
	for i := range 3 {
		host := fmt.Sprint(net, i+1)
		peers = append(peers, member.Peer{Name: value.NodeName("lunemq@" + host), Host: host, Port: 2380})
	}
	var dirs []*Directory
	for i, p := range peers {
		own := ca.Issue(t, string(p.Name), at(p.Host))
		d, err := Open(Options{Config: &Config{Mode: Embedded, Peers: peers, Members: 3, Prefix: "/lunemq", CAFile: ca.CertFile, CertFile: own.CertFile, KeyFile: own.KeyFile},
			Cluster: "test", Name: string(p.Name), Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(t.Output(), nil)).With("node", i)})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		dirs = append(dirs, d)
	}
	for _, d := range dirs {
		(&servers{TB: t}).run(d)
	}
	(&world{TB: t}).sees(3, 3, dirs...)
	if text, err := dirs[0].PlanRebuild(t.Context()); err == nil {
		t.Errorf("a cluster that works is to be rebuilt: %s", text)
	}
}
