//go:build integration

package growth

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	storeSizes  = flag.String("growth.sizes", "100000,1000000,5000000", "numbers of sessions, subscriptions and retained messages on one node")
	before      = flag.String("growth.before", "", "another lunemq, with which TestGrowth_remote compares this one")
	remoteSizes = flag.String("growth.remote", "100000,1000000", "the same on another node of a cluster")
)

// kind is something that a broker has many of.
type kind struct {
	name   string
	metric string                      // counts them, also on other nodes
	add    func(b *store.Batch, i int) // adds number i
}

// perSession is the number of subscriptions of a session in the kind "subscriptions".
const perSession = 100

var kinds = []kind{
	{"sessions", "router_subscriptions", func(b *store.Batch, i int) { addSubscription(b, i, 1) }},
	{"subscriptions", "router_subscriptions", func(b *store.Batch, i int) { addSubscription(b, i, perSession) }},
	{"retained", "retain_messages", func(b *store.Batch, i int) {
		b.Add(store.Op{Kind: store.PutRetained, Message: &mqtt.Message{Topic: deviceTopic(i), Payload: payload(retainedSize),
			QoS: mqtt.AtLeastOnce, Retain: true, Publisher: mqtt.SessionKey{ClientID: deviceID(i)}}})
	}},
}

// addSubscription adds subscription number i, and its offline session if it is the first of so many.
func addSubscription(b *store.Batch, i, many int) {
	key := mqtt.SessionKey{ClientID: deviceID(i / many)}
	if i%many == 0 {
		b.AddSession(&store.Session{Key: key, Username: store.Owner(key.ClientID, true), Expiry: 7 * 24 * time.Hour, Offline: time.Now()})
	}
	b.Add(store.Op{Kind: store.PutSubscription, Key: key, Subscription: &mqtt.Subscription{Filter: deviceTopic(i), QoS: mqtt.AtLeastOnce}})
}

func storeOf(dir string) string { return filepath.Join(dir, "data", datadir.Store) }

// fill writes the numbers from first to end to the store of a broker that does not run.
func (k kind) fill(t *testing.T, dir string, first, end int) {
	t.Helper()
	st, err := pebblestore.Open(storeOf(dir), pebblestore.Options{MemTableBytes: 32 << 20})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	for i := first; i < end && err == nil; {
		var b store.Batch
		for last := min(end, i+5000); i < last; i++ {
			k.add(&b, i)
		}
		b.Submit(st, func(err error) { done <- err })
		err = <-done
	}
	if closed := st.Close(); err != nil || closed != nil {
		t.Fatal(err, closed)
	}
}

// diskUsage returns the bytes of the files of a store.
func diskUsage(t *testing.T, dir string) (sum float64) {
	t.Helper()
	files, err := os.ReadDir(storeOf(dir))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if info, err := f.Info(); err == nil {
			sum += float64(info.Size())
		}
	}
	return sum
}

// awaitRestored returns when a broker has read its whole store.
func awaitRestored(t *testing.T, d *e2etest.Process) {
	t.Helper()
	for began := time.Now(); !d.HasLogged("sessions and retained messages restored"); <-time.After(5 * time.Millisecond) {
		if time.Since(began) > 10*time.Minute {
			t.Fatalf("the broker has not read its store in ten minutes:\n%s", d.Log)
		}
	}
}

// TestGrowth_store measures the start and the memory of a standalone broker, whose store is filled directly.
func TestGrowth_store(t *testing.T) {
	table := &strings.Builder{}
	fmt.Fprint(table, "| Stored | Count | Start, s | CPU of the start, s | Peak resident, MB | Live heap, MB "+
		"| Heap for each, bytes | Disk, MB |\n|---|--:|--:|--:|--:|--:|--:|--:|\n")
	empty := e2etest.StartProcess(t, t.TempDir())
	awaitRestored(t, empty)
	base := liveHeap(t, empty)
	empty.Kill()
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			dir, have := t.TempDir(), 0
			for _, n := range slices.Sorted(slices.Values(numbers(t, *storeSizes))) {
				k.fill(t, dir, have, n)
				have = n
				began := time.Now()
				d := e2etest.StartProcess(t, dir)
				awaitRestored(t, d)
				restored, cpu := time.Since(began), cpuTime(t, d.Cmd.Process.Pid)
				heap, peak := liveHeap(t, d), peakResident(t, d)
				if got := scrape(t, d)(k.metric); got < float64(n) {
					t.Fatalf("%s is %.0f, want %d", k.metric, got, n)
				}
				d.Stop()
				fmt.Fprintf(table, "| %s | %d | %.2f | %.2f | %.0f | %.0f | %.0f | %.0f |\n", k.name, n, restored.Seconds(),
					cpu.Seconds(), peak/1e6, heap/1e6, (heap-base)/float64(n), diskUsage(t, dir)/1e6)
			}
		})
	}
	fmt.Print(table)
}

// TestGrowth_remote measures what the sessions, subscriptions and retained messages of one node cost another one. The
// cluster has three nodes and no replicas; the first node joins it with a store that is filled directly.
func TestGrowth_remote(t *testing.T) {
	table := &strings.Builder{}
	fmt.Fprint(table, "| Stored on the owner | Count | Heap for each on the owner, bytes | On another node | Disk for each on another node, bytes "+
		"| CPU added to its restart, s |\n|---|--:|--:|--:|--:|--:|\n")
	for label, build := range map[string]string{"": e2etest.Binary(t, "lunemq"), " (before)": *before} {
		if build == "" {
			continue
		}
		var base remoteCost
		t.Run("empty", func(t *testing.T) { base = kinds[0].replicate(t, build, 0) })
		for _, k := range kinds {
			for _, n := range numbers(t, *remoteSizes) {
				t.Run(fmt.Sprint(k.name, "-", n), func(t *testing.T) {
					c, count := k.replicate(t, build, n), float64(n)
					fmt.Fprintf(table, "| %s | %d | %.0f | %.0f | %.0f | %.2f |\n", k.name+label, n, (c.owner-base.owner)/count,
						(c.other-base.other)/count, (c.disk-base.disk)/count, (c.restart - base.restart).Seconds())
				})
			}
		}
	}
	fmt.Print(table)
}

// remoteCost has the live heap of the owner, and the live heap, the disk usage and the CPU time for a restart of another node.
type remoteCost struct {
	owner, other, disk float64
	restart            time.Duration
}

func (k kind) replicate(t *testing.T, build string, n int) (c remoteCost) {
	x := e2etest.NewCluster(t)
	x.Prepare = func(_ int, cmd *exec.Cmd) { cmd.Path = build }
	k.fill(t, x.Data(1), 0, n)
	startCluster(x, 3)
	converge := func() {
		for range 600 {
			<-time.After(snapshotAge)
			owner, other := scrape(t, x.Nodes[1]), scrape(t, x.Nodes[2])
			if other(k.metric) >= float64(n) && owner("cluster_table_hash") == other("cluster_table_hash") {
				return
			}
		}
		t.Fatalf("node 2 lacks records of node 1 after ten minutes:\n%s", x.Nodes[2].Log)
	}
	converge()
	<-time.After(3 * time.Second) // for the commits of the records
	c.owner, c.other = liveHeap(t, x.Nodes[1]), liveHeap(t, x.Nodes[2])
	x.Nodes[2].Stop()
	c.disk = diskUsage(t, x.Data(2))
	x.Start(2)
	awaitRestored(t, x.Nodes[2])
	converge()
	c.restart = cpuTime(t, x.Nodes[2].Cmd.Process.Pid)
	return c
}
