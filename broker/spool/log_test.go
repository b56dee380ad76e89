package spool

import (
	"errors"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/store"
)

func openLog(t *testing.T, st store.Store, node string) (*Set, *Spool, *Log) {
	set := must(Open(st, new(ledger.Ledger), node, func() {}))
	t.Cleanup(set.Close)
	return set, must(set.ConfigureLog(&LogConfig{Name: "log"})), set.Log("log")
}

func scanAll(p *Partition, after uint64) (list []Entry, x Scanned) {
	x = must(p.Scan(after, func(e Entry) bool {
		list = append(list, e)
		return true
	}))
	return list, x
}

func TestLog_HidesEntriesBehindAPendingOne(t *testing.T) {
	set, s, log := openLog(t, newDisk(), "a")
	first, second := record(s, time.Now(), "1", true), record(s, time.Now(), "2", true)
	check(set.commit(second))
	if list, x := scanAll(log.own, 0); len(list) > 0 || x.Through > 0 {
		t.Errorf("got %q, %+v", payloads(list), x)
	}
	changed := log.Changed()
	check(set.commit(first))
	<-changed
	list, _ := scanAll(log.own, 0)
	check(log.Expire(t.Context(), list[0].Time()))
	if rest, x := scanAll(log.own, 0); payloads(list) != "1 2" || payloads(rest) != "2" || x.Removed != list[0].Number {
		t.Errorf("got %q, then %q, %+v", payloads(list), payloads(rest), x)
	}
}

func TestLog_CopyOfAStoreWritesAnotherPartition(t *testing.T) {
	st := newDisk()
	_, s, log := openLog(t, st, "a")
	fill(s, 1, 1)
	if _, _, again := openLog(t, st, "a"); again.own.ID != log.own.ID || len(again.Partitions()) != 1 {
		t.Error("a restart has begun a new partition")
	}
	if _, _, clone := openLog(t, st, "b"); clone.own.ID == log.own.ID || clone.Stats().Entries != 1 {
		t.Error("two nodes write one partition")
	}
	check(RenewPartitions(st))
	if _, _, renewed := openLog(t, st, "a"); renewed.own.ID == log.own.ID || renewed.Stats().Entries != 1 {
		t.Error("a node that rejoins continues its partition")
	}
}

func TestLog_IsCopiedAgainAfterAFailedCommit(t *testing.T) {
	from, s, log := openLog(t, newDisk(), "a")
	fill(s, 3, 1)
	st := newDisk()
	to, _, copied := openLog(t, st, "b")
	p := must(from.Export(Address{To: 2}))
	var lost store.Batch
	must(to.openTarget(p.Target)).adopt(entriesOf(p.Entries), &lost)
	lost.Discard(store.ErrFenced)
	check(errors.Join(receive(to, p), from.Delivered(p)))
	want, _ := scanAll(log.own, 0)
	if got, x := scanAll(copied.Partitions()[1], 0); payloads(got) != "0 1 2" || x.Through != want[2].Number || got[0].ID != want[0].ID {
		t.Errorf("got %+v", got)
	}
	if entries, _ := from.Backlog(); entries != 0 {
		t.Errorf("%d entries remain", entries)
	}
	from.Seal(false) // the node stays, and next time another one takes its partition
	if p, err := from.Export(Address{To: 3}); err != nil || receive(to, p) != nil || len(p.Entries) != 3 || copied.Stats().Entries != 3 {
		t.Errorf("%v, %+v", err, copied.Stats())
	}
}
