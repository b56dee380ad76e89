package pebblestore

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// TestPace_OtherNodes: there are no pauses between syncs for messages from other nodes, which wait
// for the disk.
func TestPace_OtherNodes(t *testing.T) {
	var p Pacer
	now := time.Now()
	for i := range 2000 {
		p.Note([]store.Op{{Kind: store.Append, Key: mqtt.SessionKey{Mountpoint: store.InternalMountpoint, ClientID: "m"}}})
		if p.changes.Add(5); p.Next(now.Add(time.Duration(i)*400*time.Microsecond)) > 0 {
			t.Fatalf("a pause after sync %d", i)
		}
	}
}

// TestPace: there are pauses between syncs while messages arrive independently of acknowledgements,
// as from sensors, and none while publishers wait for each acknowledgement.
func TestPace(t *testing.T) {
	const disk = 400 * time.Microsecond // takes a sync
	for _, x := range []struct {
		name       string
		open       int // messages per second that wait for nobody
		publishers int // who send the next message once the last is acknowledged
		least      float64
		most       float64
	}{
		{"sensors", 5000, 0, 0.9, 1},
		{"publishers that wait", 0, 5, 0, 0.08},
		{"both", 3000, 5, 0, 0.2},
		{"few sensors", 100, 0, 0, 0},
		{"very many", 100_000, 0, 0, 0},
	} {
		var p Pacer
		now := time.Unix(0, 0)
		end, paused, came := now.Add(30*time.Second), time.Duration(0), 0.0
		for now.Before(end) {
			wait := p.Next(now)
			paused += wait
			step := wait + disk
			came += float64(x.open) * step.Seconds()
			p.changes.Add(int64(came) + int64(x.publishers))
			came -= float64(int64(came))
			now = now.Add(step)
		}
		if share := paused.Seconds() / 30; share < x.least || share > x.most {
			t.Errorf("%s: the disk pauses for %.2f of the time, want %v to %v", x.name, share, x.least, x.most)
		}
	}
}

// TestPace_Groups: batches that arrive during a pause form one group. None is confirmed before it is taken, and Close
// commits them.
func TestPace_Groups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := open(t, "store", Options{Sync: true, FS: fs})
		do(t, s, put(key(0)))
		var confirmed atomic.Int64
		sent := 0
		for ; waiting(s) < 20; sent++ {
			if sent == 5000 {
				t.Fatal("the committer takes each batch at once")
			}
			<-time.After(200 * time.Microsecond)
			s.Commit(&store.Batch{Ops: []store.Op{add(key(0), uint64(sent+1), message(1))}, Sync: true}, func(err error) {
				if err == nil {
					confirmed.Add(1)
				}
			})
			synctest.Wait()
		}
		if got := int(confirmed.Load()); got != sent-20 {
			t.Errorf("%d of %d batches are confirmed, while 20 wait", got, sent)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if n := length(t, open(t, "store", Options{FS: fs}), key(0)); n != sent || int(confirmed.Load()) != sent {
			t.Errorf("of %d batches, %d are confirmed and %d stored", sent, confirmed.Load(), n)
		}
	})
}
