package simos

import (
	"errors"
	"io"
	"math/rand/v2"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// TestDisk: a power loss keeps synced data and may lose the rest, a stall holds an fsync, and a full disk refuses writes.
func TestDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Disk
		d.Format()
		check(must(d.mount().Create(DataDir+"/old", "")).Close())
		f := must(d.mount().ReuseForWrite(DataDir+"/old", DataDir+"/f", "")) // as with a write-ahead log
		check(must(d.mount().OpenDir(DataDir)).Sync())
		must(f.Write([]byte("synced")))

		d.Stalled.Add(1)
		began := time.Now()
		time.AfterFunc(time.Minute, func() { d.Stalled.Add(-1) })
		if check(f.Sync()); time.Since(began) < time.Minute {
			t.Error("an fsync has passed the stall")
		}

		must(f.Write([]byte(" and not")))
		d.Full.Add(1)
		if _, err := f.Write([]byte("!")); !errors.Is(err, syscall.ENOSPC) || d.free() != 0 {
			t.Errorf("a full disk has %d bytes free, and a write returns %v", d.free(), err)
		}

		seen, before, r := map[string]bool{}, d.files, rand.New(rand.NewPCG(1, 1))
		for range 100 {
			d.files = before
			d.LosePower(r)
			seen[string(must(io.ReadAll(must(d.mount().Open(DataDir+"/f")))))] = true
		}
		if len(seen) != 2 || !seen["synced"] || !seen["synced and not"] {
			t.Errorf("after power losses the file has %v", seen)
		}
	})
}
