//go:build integration

package etcd

import (
	"context"
	"crypto/x509"
	"log/slog"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/conf/value"
)

// open starts a node that uses all of etcd's members.
func (s *servers) open(dir, name string, change func(*Config)) *Directory {
	s.Helper()
	c := &Config{Mode: External, Endpoints: s.endpoints(), Prefix: "/lunemq"}
	if change != nil {
		change(c)
	}
	d, err := Open(Options{Config: c, Cluster: "test", Name: name, Dir: dir, Lease: 4 * time.Second, Log: slog.New(slog.NewTextHandler(s.Output(), nil)).With("node", name)})
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = d.Close() })
	return d
}

// run lets a node join and run.
func (s *servers) run(d *Directory) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 30*time.Second)
	defer cancel()
	id, n := d.Self()
	if err := d.Join(ctx, membership.Member{ID: id, Name: d.options.Name}); err != nil {
		s.Fatal(err)
	}
	if err := d.Announce(ctx, membership.Member{ID: id, Incarnation: n, Name: d.options.Name, Address: d.options.Name}); err != nil {
		s.Fatal(err)
	}
}

// renewed waits until each node's lease holds for longer than it would if it had
// not been renewed from now on, and demands that none is lost meanwhile.
func (s *servers) renewed(what string, dirs []*Directory) {
	s.Helper()
	start := time.Now()
	s.until(what, func() bool {
		all := true
		for _, d := range dirs {
			d.mu.Lock()
			until := d.own.until
			d.mu.Unlock()
			if !until.After(time.Now()) {
				s.Fatalf("%s: %s has lost its lease after %s", what, d.options.Name, time.Since(start))
			}
			all = all && until.After(start.Add(2*d.options.Lease))
		}
		return all
	})
	s.Logf("%s: leases renewed for %s", what, time.Since(start).Round(time.Millisecond))
}

// TestAcceptance_Outages: whatever happens to an etcd of three, its members stay
// members, and nobody has to do anything.
func TestAcceptance_Outages(t *testing.T) {
	s := startServers(t, 3, "http", nil)
	w := &world{TB: t}
	var dirs []*Directory
	for _, name := range []string{"a", "b", "c"} {
		d := s.open(t.TempDir(), name, nil)
		s.run(d)
		dirs = append(dirs, d)
	}
	w.sees(3, 3, dirs...)

	for i := range 3 {
		s.kill(i)
		s.renewed("killed one", dirs)
		s.start(i)
		s.leader()
	}
	frozen := s.leader()
	s.signal(frozen, syscall.SIGSTOP)
	s.renewed("froze the leader", dirs)
	s.signal(frozen, syscall.SIGCONT)
	w.sees(3, 3, dirs...)

	before := dirs[0].View().Revision
	s.kill(0)
	s.kill(1)
	for _, d := range dirs {
		s.until("no quorum", func() bool { v := d.View(); return !v.Reachable && !v.Lease })
		if v := d.View(); len(v.Members) != 3 || v.Revision != before || v.Since.IsZero() {
			t.Errorf("without a quorum %s sees %+v", d.options.Name, *v)
		}
	}
	s.start(0)
	s.start(1)
	w.sees(3, 3, dirs...)

	for i := range 3 {
		s.kill(i)
		s.wipe(i)
	}
	for _, d := range dirs {
		s.until("no etcd", func() bool { return !d.View().Reachable })
	}
	for i := range 3 {
		s.start(i)
	}
	w.sees(3, 3, dirs...)
	if now := dirs[0].View().Revision; now <= before {
		t.Errorf("revision %d after all was wiped, %d before", now, before)
	}
}

// at makes a certificate good for a server at an address.
func at(host string) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.ParseIP(host)} }
}

// TestIntegration_Access: mutual TLS, users with rights to the prefix alone, and an
// endpoint that is not there.
func TestIntegration_Access(t *testing.T) {
	ca := certtest.NewCA(t, "ca")
	s := startServers(t, 1, "https", func(hosts []string) []string {
		server := ca.Issue(t, "server", at(hosts[0]))
		return []string{"--cert-file", server.CertFile, "--key-file", server.KeyFile, "--client-cert-auth", "--trusted-ca-file", ca.CertFile,
			"--bcrypt-cost", "4"} // on a busy machine the default takes longer than a request may
	})
	mine := ca.Issue(t, "node", nil)
	access := func(c *Config) { c.CAFile, c.CertFile, c.KeyFile = ca.CertFile, mine.CertFile, mine.KeyFile }
	ctl := func(args ...string) {
		t.Helper()
		cmd := exec.Command("etcdctl", append([]string{"--endpoints", s.endpoints()[0], "--cacert", ca.CertFile, "--cert", mine.CertFile, "--key", mine.KeyFile}, args...)...)
		cmd.Env = append(cmd.Environ(), "ETCDCTL_API=3")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("etcdctl %s: %v: %s", strings.Join(args, " "), err, out)
		}
	}
	ctl("user", "add", "root:r00t")
	ctl("user", "grant-role", "root", "root")
	ctl("role", "add", "broker")
	ctl("role", "grant-permission", "broker", "--prefix=true", "readwrite", "/lunemq/")
	ctl("user", "add", "lunemq:s3cret")
	ctl("user", "grant-role", "lunemq", "broker")
	ctl("auth", "enable")

	user := func(name, password string) func(*Config) {
		return func(c *Config) {
			access(c)
			c.User, c.Password = name, value.NewSecret(password)
			c.Endpoints = append(c.Endpoints, "https://"+strings.TrimSuffix(s.hosts[0], ".1")+".9:2379")
		}
	}
	a := s.open(t.TempDir(), "a", user("lunemq", "s3cret"))
	s.run(a)
	(&world{TB: t}).sees(1, 1, a)
	s.kill(0)
	s.until("away", func() bool { return !a.View().Reachable })
	s.start(0) // which has forgotten all tokens
	(&world{TB: t}).sees(1, 1, a)

	for name, c := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"wrong password":    {user("lunemq", "wrong"), "cluster.etcd.password"},
		"other prefix":      {func(c *Config) { user("lunemq", "s3cret")(c); c.Prefix = "/other" }, "/other/test/"},
		"no user":           {access, "cluster.etcd.user"},
		"no certificate":    {func(c *Config) { c.CAFile = ca.CertFile }, "certificate"},
		"unknown authority": {func(c *Config) { access(c); c.CAFile = certtest.NewCA(t, "other").CertFile }, "certificate"},
	} {
		d := s.open(t.TempDir(), "b", c.change)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		id, _ := d.Self()
		err := d.Join(ctx, membership.Member{ID: id, Name: "b"})
		cancel()
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// TestAcceptance_Compaction: news that etcd has thrown away is not missed.
func TestAcceptance_Compaction(t *testing.T) {
	s := startServers(t, 1, "http", nil)
	s.leader()
	w := newWorld(t, s.hosts[0]+":2379", "test")
	a, _ := w.up("a")
	b, _ := w.up("b")
	w.sees(2, 2, a, b)
	w.Cut("b", true)
	c, _ := w.up("c")
	w.raw(func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Get(ctx, "x")
		if err == nil {
			_, err = c.Compact(ctx, r.Header.Revision, clientv3.WithCompactPhysical())
		}
		return err
	})
	w.Cut("b", false)
	w.sees(3, 3, a, b, c)
}
