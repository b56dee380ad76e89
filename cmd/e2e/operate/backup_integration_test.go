//go:build integration

package operate

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// deployment is a broker or a cluster. Clients use its first node.
type deployment struct {
	t       *testing.T
	dirs    []string // of the nodes; each has data_dir as "data"
	start   func(set []string)
	stop    func()
	admin   func(node int, words ...string) string
	connect func(packet.Connect) *brokertest.Client
}

func (s *deployment) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *deployment) publish(p packet.Publish) {
	s.t.Helper()
	c := s.connect(packet.Connect{CleanStart: true})
	defer c.Close()
	p.QoS = mqtt.AtLeastOnce
	if code := c.Publish(p); code.IsError() {
		s.t.Fatalf("%s: %s", p.Topic, code)
	}
}

func (s *deployment) subscribe(filter string) *brokertest.Client {
	c := s.connect(packet.Connect{CleanStart: true})
	c.Subscribe(1, filter)
	return c
}

func (s *deployment) resume(id string) *brokertest.Client {
	return s.connect(packet.Connect{ClientID: id, HasSessionExpiry: true, SessionExpiry: 3600})
}

func (s *deployment) expect(c *brokertest.Client, payloads ...string) {
	s.t.Helper()
	for _, want := range payloads {
		if got := c.Take(); string(got.Payload) != want {
			s.t.Errorf("%s: got %q, want %q", got.Topic, got.Payload, want)
		}
	}
}

// shown returns the output of a kind's command.
func (s *deployment) shown(k kind) (out string) {
	if k.show != "" && !timetest.Until(20*time.Second, func() bool {
		out = s.admin(0, e2etest.Split(k.show)...)
		return strings.Contains(out, k.want)
	}) {
		s.t.Errorf("%s: %s lacks %q:\n%s", k.name, k.show, k.want, out)
	}
	return out
}

// restoresEverything fills every kind of stored data, takes backups, loses all disks, and compares after the restore.
func (s *deployment) restoresEverything() {
	t, acl := s.t, filepath.Join(s.t.TempDir(), "acl")
	s.must(os.WriteFile(acl, []byte("topic #\ntopic read $stream/#\ntopic read $queue/#\n"), 0o600))
	set := []string{"acl.acl_file=" + acl, "plugins.lua=on", "plugins.lua.priority=1", "plugins.webhooks=on"}
	s.start(set)
	before := map[string]string{}
	for _, k := range kinds {
		for _, line := range k.setup {
			t.Log(k.name, ": ", s.admin(0, e2etest.Split(line)...))
		}
		if k.fill != nil {
			k.fill(s)
		}
	}
	for _, k := range kinds {
		before[k.name] = s.shown(k)
	}
	backups := make([]string, len(s.dirs))
	for i, dir := range s.dirs {
		if !timetest.Until(20*time.Second, func() bool { // the tables of scripts are saved once a second
			backups[i] = filepath.Join(t.TempDir(), "backup")
			s.admin(i, "store", "backup", backups[i])
			return i > 0 || slices.ContainsFunc(s.contents(backups[i]), func(x string) bool { return strings.HasPrefix(x, `record "`+store.PluginRecordPrefix) })
		}) {
			t.Fatal("the backup lacks the table of the script")
		}
		s.checkFiles(filepath.Join(dir, "data"), backups[i])
	}
	s.stop()
	for i, dir := range s.dirs {
		s.must(os.RemoveAll(dir))
		data := filepath.Join(dir, "data")
		if out, status := e2etest.Command("restore", backups[i], "--conf", os.DevNull, "--set", "data_dir="+data); status != 0 {
			t.Fatal(out)
		}
		s.checkFiles(backups[i], data)
		s.compareStores(backups[i], data)
	}
	s.start(set)
	for _, k := range kinds {
		if after := s.shown(k); after != before[k.name] {
			t.Errorf("%s before the backup:\n%s\nafter the restore:\n%s", k.name, before[k.name], after)
		}
		if k.check != nil {
			k.check(s)
		}
	}
}

// filesNotRestored are the membership, the replicas of other nodes, and what a start creates again.
var filesNotRestored = []string{datadir.Cluster, datadir.Replicas, datadir.LockFile, datadir.BackupFile, datadir.Store + ".snapshots",
	"scripts" + datadir.AppliedSuffix, "webhooks" + datadir.AppliedSuffix}

// checkFiles checks that a copy has all files of a directory.
func (s *deployment) checkFiles(from, to string) {
	list, err := os.ReadDir(from)
	s.must(err)
	for _, f := range list {
		if _, err := os.Stat(filepath.Join(to, f.Name())); err != nil && !slices.Contains(filesNotRestored, f.Name()) {
			s.t.Errorf("%v: add the file to backup and restore, or to filesNotRestored", err)
		}
	}
}

// recordsNotRestored matches the records about other members (see package format), of replication, and of Node.SaveState.
// A restored node also begins a new partition of each stream, and renames its wills, which their kind checks.
var recordsNotRestored = regexp.MustCompile(`^record "(i"|[cgGhHjlmMpW]|replica/mark"|N(bridge\.|probe|\\x00log ))`)

// compareStores checks that a restored store has all that the backup has.
func (s *deployment) compareStores(backup, data string) {
	restored := s.contents(data)
	for _, x := range s.contents(backup) {
		if !slices.Contains(restored, x) && !recordsNotRestored.MatchString(x) {
			s.t.Errorf("the restore has lost %.100s: add it to store.IsRestored, or to recordsNotRestored", x)
		}
	}
}

// contents describes the sessions, messages and records of the store in a directory.
func (s *deployment) contents(dir string) (list []string) {
	scratch := filepath.Join(s.t.TempDir(), "store")
	s.must(datadir.CopyStore(filepath.Join(dir, datadir.Store), scratch))
	_, err := datadir.VerifyStore(s.t.Context(), scratch, func(st *pebblestore.Store) error {
		var keys []mqtt.SessionKey
		err := st.Sessions(func(x *store.Session) bool {
			if keys = append(keys, x.Key); !store.IsHandoffQueue(x.Key) {
				list = append(list, fmt.Sprintf("session %q with %d subscriptions", x.Key, len(x.Subscriptions)))
			}
			return true
		})
		for _, key := range slices.DeleteFunc(keys, store.IsHandoffQueue) {
			_, failed := st.Queue(key, 0, func(e store.Entry) bool {
				list = append(list, fmt.Sprintf("message %q %d %q", key, e.Number, e.Message.Payload))
				return true
			})
			err = errors.Join(err, failed)
		}
		return errors.Join(err, st.Retained(func(m *mqtt.Message) bool {
			list = append(list, fmt.Sprintf("retained message %s %q %q", m.Mountpoint, m.Topic, m.Payload))
			return true
		}), st.Records("", func(name string, value []byte) bool {
			list = append(list, fmt.Sprintf("record %q %q", name, value))
			return true
		}))
	})
	s.must(err)
	return list
}

// TestIntegration_BackupRestoresEverything: a standalone broker has every kind of stored data again after a restore.
func TestIntegration_BackupRestoresEverything(t *testing.T) {
	var d *e2etest.Process
	dir := t.TempDir()
	s := deployment{t: t, dirs: []string{dir},
		start: func(set []string) { d = e2etest.StartProcess(t, dir, set...) },
		stop:  func() { d.Kill() },
		admin: func(_ int, words ...string) string { return strings.Join(d.Admin(t, words...), "\n") },
		connect: func(p packet.Connect) *brokertest.Client {
			p.Version = mqtt.V5
			c, _ := brokertest.Connect(t, d.Ready["tcp.default"], p)
			return c
		},
	}
	s.restoresEverything()
}

// TestAcceptance_BackupRestoresEverything: a cluster that has lost all its disks has every kind of stored data again
// after a restore.
func TestAcceptance_BackupRestoresEverything(t *testing.T) {
	x := e2etest.NewCluster(t)
	s := deployment{t: t, dirs: []string{x.Data(1), x.Data(2), x.Data(3)},
		start: func(set []string) {
			x.Replicas, x.Set = 0, set
			x.Start(1, 2, 3)
			x.AwaitConverged()
			x.AwaitReplicated()
		},
		stop: func() {
			for i := 1; i <= 3; i++ {
				x.Kill(i)
			}
		},
		admin: func(node int, words ...string) string {
			out, _ := x.Admin(node+1, words...) // the output has the error
			return out
		},
		connect: func(p packet.Connect) *brokertest.Client {
			c, ack := x.Connect(1, p)
			if ack.Code.IsError() {
				t.Fatalf("%s: %s", p.ClientID, ack.Code)
			}
			return c
		},
	}
	s.restoresEverything()
}

// TestAcceptance_BackupWithHandoffQueue: a message that waited for an unreachable node reaches its session after the restore of the cluster.
func TestAcceptance_BackupWithHandoffQueue(t *testing.T) {
	x := e2etest.NewCluster(t)
	x.Replicas = 1 // so that node 3 does not fail over
	x.Start(1, 2, 3)
	login := packet.Connect{Version: mqtt.V5, ClientID: "c", CleanStart: true, HasSessionExpiry: true, SessionExpiry: 3600}
	x.AwaitConverged()
	c, _ := x.Connect(3, login)
	c.Subscribe(mqtt.AtLeastOnce, "devices/c")
	pub, _ := x.Connect(1, packet.Connect{Version: mqtt.V5, ClientID: "pub", CleanStart: true})
	x.AwaitConverged()
	for _, node := range []int{3, 2, 1} {
		dir := filepath.Join(t.TempDir(), "backup")
		if out, err := x.Admin(node, "store", "backup", dir); err != nil {
			t.Fatal(out)
		}
		x.Kill(node)
		if node == 3 && pub.Publish(packet.Publish{Topic: "devices/c", QoS: 1, Payload: []byte("kept")}).IsError() {
			t.Fatal("the message is refused")
		}
		if err := os.RemoveAll(x.Data(node)); err != nil {
			t.Fatal(err)
		}
		if out, status := e2etest.Command("restore", dir, "--conf", os.DevNull, "--set", "data_dir="+filepath.Join(x.Data(node), "data")); status != 0 {
			t.Fatal(out)
		}
	}
	x.Replicas = 0
	x.Start(1, 2, 3)
	x.AwaitConverged()
	login.CleanStart = false
	c, _ = x.Connect(2, login)
	if got := string(c.Take().Payload); got != "kept" {
		t.Errorf("got %q", got)
	}
}

// TestAcceptance_BackupOfFailedOverNode: the machine that runs a node also backs it up, and that backup restores its session.
func TestAcceptance_BackupOfFailedOverNode(t *testing.T) {
	x := e2etest.NewCluster(t)
	x.Replicas = 0
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	login := packet.Connect{Version: mqtt.V5, ClientID: "c", HasSessionExpiry: true, SessionExpiry: 3600}
	c, _ := x.Connect(3, login)
	c.Subscribe(mqtt.AtLeastOnce, "a")
	c.Publish(packet.Publish{Topic: "a", QoS: 1, Payload: []byte("kept")})
	x.Kill(3)
	var found []string
	x.Until("a backup of node 3", func() bool {
		for node := 1; node <= 2 && len(found) == 0; node++ {
			dir := filepath.Join(t.TempDir(), "backup")
			if _, err := x.Admin(node, "store", "backup", dir); err == nil {
				found, _ = filepath.Glob(filepath.Join(dir, "node-*"))
			}
		}
		return len(found) > 0
	})
	dir := t.TempDir()
	if out, status := e2etest.Command("restore", found[0], "--conf", os.DevNull, "--set", "data_dir="+filepath.Join(dir, "data")); status != 0 {
		t.Fatal(out)
	}
	c, _ = brokertest.Connect(t, e2etest.StartProcess(t, dir).Ready["tcp.default"], login)
	if got := string(c.Take().Payload); got != "kept" {
		t.Errorf("got %q", got)
	}
}
