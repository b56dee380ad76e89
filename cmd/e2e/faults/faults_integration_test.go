//go:build integration && linux

package faults

import (
	"bytes"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// fault is one occurrence of a kind.
type fault struct {
	*run
	victim *node
	length time.Duration
	rand   *rand.Rand // its own, so that what it draws does not change later faults
}

// kind is a kind of fault. inject returns when the cause is gone; recovery is up to the cluster.
type kind struct {
	name   string
	brief  time.Duration // length in the short test
	inject func(*fault)
}

// readyMargin is added to cluster.failover_after before a cut-off node must have noticed, for a loaded machine.
const readyMargin = 3 * time.Second

var kinds = []kind{
	{"kill", 3 * time.Second, func(f *fault) { f.restart(syscall.SIGKILL) }},
	{"stop", 2 * time.Second, func(f *fault) { f.restart(syscall.SIGTERM) }},
	{"freeze", 8 * time.Second, (*fault).freeze},
	{"isolate", 9 * time.Second, (*fault).isolate},
	{"one-way", 9 * time.Second, (*fault).oneWay},
	{"link", 7 * time.Second, (*fault).link},
	{"split", 3 * time.Second, (*fault).split},
	{"flap", 8 * time.Second, (*fault).flap},
	{"lose-disk", 2 * time.Second, (*fault).loseDisk},
	{"low-disk", 6 * time.Second, func(f *fault) { f.shrink([]int64{700 << 20, 300 << 20}[f.rand.IntN(2)]) }},
	{"full-disk", 4 * time.Second, func(f *fault) { f.victim.setMayFail(true); f.shrink(0) }},
	{"damage", time.Second, (*fault).damage},
	{"rollback", 3 * time.Second, (*fault).rollback},
}

func (f *fault) restart(s syscall.Signal) {
	f.victim.stop(s)
	f.logf("%v has exited", f.victim)
	pause(f.length)
	f.victim.start()
}

func (f *fault) freeze() {
	f.victim.signal(syscall.SIGSTOP)
	pause(f.length)
	f.victim.signal(syscall.SIGCONT)
}

func (f *fault) touchesVictim(from, to *node) bool { return from == f.victim || to == f.victim }

// isolate cuts the victim off from all other nodes.
func (f *fault) isolate() { f.cutOff(f.touchesVictim) }

// oneWay drops either all that the victim sends to other nodes, or all that they send to it.
func (f *fault) oneWay() {
	if f.rand.IntN(2) == 0 {
		f.logf("packets from %v are dropped", f.victim)
		f.cutOff(func(from, _ *node) bool { return from == f.victim })
	} else {
		f.logf("packets to %v are dropped", f.victim)
		f.cutOff(func(_, to *node) bool { return to == f.victim })
	}
}

// cutOff applies a partition that leaves the victim without a quorum. It must stop reporting ready, and close the
// connections of persistent sessions.
func (f *fault) cutOff(cut func(from, to *node) bool) {
	f.partition(cut)
	defer f.partition(nil)
	start := time.Now()
	defer func() { pause(f.length - time.Since(start)) }()
	for pause(min(f.length, failoverAfter+readyMargin)); time.Since(start) < f.length; pause(500 * time.Millisecond) {
		elapsed := time.Since(start).Round(time.Millisecond)
		if f.victim.ready() == nil {
			f.findf("ready", "%v reports ready %v after it was cut off", f.victim, elapsed)
			return
		}
		if held := f.load.connectedTo(f.victim); len(held) > 0 {
			f.findf("held", "%v still holds %v, %v after it was cut off", f.victim, held, elapsed)
			return
		}
	}
}

func (f *fault) otherNode() *node { return f.others(f.victim)[f.rand.IntN(len(f.nodes)-1)] }

// oneLink returns a partition that cuts only the link between the victim and one other node.
func (f *fault) oneLink() func(from, to *node) bool {
	other := f.otherNode()
	f.logf("the link is that between %v and %v", f.victim, other)
	return func(from, to *node) bool { return f.touchesVictim(from, to) && (from == other || to == other) }
}

func (f *fault) link() {
	f.partition(f.oneLink())
	pause(f.length)
	f.partition(nil)
}

// split separates the victim and one other node from the rest. Of five nodes, both sides may have the quorum of some
// stores.
func (f *fault) split() {
	side := []*node{f.victim, f.otherNode()}
	f.logf("%v are on one side", side)
	f.partition(func(from, to *node) bool { return slices.Contains(side, from) != slices.Contains(side, to) })
	pause(f.length)
	f.partition(nil)
}

// flap cuts and restores one link of the victim, or all, several times.
func (f *fault) flap() {
	cut := f.touchesVictim
	if f.rand.IntN(3) == 0 {
		cut = f.oneLink()
	}
	for left := f.length; left > 0; {
		down, up := min(left, between(f.rand, 300*time.Millisecond, failoverAfter+time.Second)), between(f.rand, 200*time.Millisecond, 2*time.Second)
		f.logf("down for %v, then up for %v", down, up)
		f.partition(cut)
		pause(down)
		f.partition(nil)
		pause(up)
		left -= down + up
	}
}

func (f *fault) loseDisk() {
	f.victim.stop(syscall.SIGKILL)
	f.must(os.RemoveAll(f.victim.data()))
	pause(f.length)
	f.victim.start()
}

// shrink leaves so many bytes free on the victim's disk. min_free_disk is 1 GB.
func (f *fault) shrink(free int64) {
	var err error
	shrunk := poll(patience, func() bool { // fails if the node has just written more than is to be free
		var s syscall.Statfs_t
		f.must(syscall.Statfs(f.victim.disk(), &s))
		err = f.victim.resize(int64(s.Blocks-s.Bfree)*int64(s.Bsize) + free)
		return err == nil
	})
	if !shrunk {
		f.must(err)
	}
	f.logf("%d MB are free", free>>20)
	pause(f.length)
	f.must(f.victim.resize(diskSize))
}

// tables returns the sorted tables of all replicas on the victim's disk.
func (f *fault) tables() (paths []string) {
	for _, dir := range []string{"store", "copies"} {
		_ = filepath.WalkDir(filepath.Join(f.victim.data(), dir), func(path string, _ fs.DirEntry, _ error) error {
			if filepath.Ext(path) == ".sst" && filepath.Ext(filepath.Dir(path)) == "" { // not in a folder that was set aside
				paths = append(paths, path)
			}
			return nil
		})
	}
	return paths
}

// damage overwrites 64 bytes in a table of one of the victim's replicas, while the victim is down. It returns when the
// victim has discarded the table. Until the damage is found the cluster looks healthy, and the next fault would hit it
// during the refill, when it tolerates none.
func (f *fault) damage() {
	f.victim.stop(syscall.SIGKILL)
	if len(f.tables()) == 0 { // a start writes the write-ahead log to a table
		f.victim.start()
		f.awaitRecovery()
		f.victim.stop(syscall.SIGKILL)
	}
	tables := f.tables()
	if len(tables) == 0 {
		f.t.Fatalf("%s has no table to damage", f.victim.data())
	}
	path := tables[f.rand.IntN(len(tables))]
	content, err := os.ReadFile(path)
	f.must(err)
	const size = 64
	offset := f.rand.IntN(len(content) - size)
	for i := range size {
		content[offset+i] ^= byte(1 + f.rand.IntN(255))
	}
	f.must(os.WriteFile(path, content, 0o600))
	f.logf("damaged %s at byte %d of %d", strings.TrimPrefix(path, f.victim.data()+"/"), offset, len(content))
	pause(f.length)
	f.victim.setMayFail(true)
	f.victim.start()
	discarded := func() bool {
		now, _ := os.ReadFile(path) // the new replica may have a table of the same name
		return !bytes.Equal(now, content)
	}
	if !poll(patience, discarded) {
		f.findf("not healed", "%v still has the damaged table after %v", f.victim, patience)
	}
}

// rollback returns the victim's data folder to an earlier state, as a snapshot of a virtual machine's disk does.
func (f *fault) rollback() {
	snapshot := filepath.Join(f.victim.disk(), "snapshot")
	f.victim.signal(syscall.SIGSTOP)
	if !poll(patience, f.victim.frozen) {
		f.t.Fatalf("%v does not stop on SIGSTOP", f.victim)
	}
	if out, err := exec.Command("cp", "-a", f.victim.data(), snapshot).CombinedOutput(); err != nil {
		f.t.Fatalf("cp: %v: %s", err, out)
	}
	f.victim.signal(syscall.SIGCONT)
	f.logf("took a snapshot of %v", f.victim)
	pause(f.length)
	f.victim.stop(syscall.SIGKILL)
	f.must(os.RemoveAll(f.victim.data()))
	f.must(os.Rename(snapshot, f.victim.data()))
	down := between(f.rand, 0, 3*time.Second)
	f.logf("killed %v, which starts from the snapshot in %v", f.victim, down)
	pause(down)
	f.victim.setMayFail(true)
	f.victim.start()
}
