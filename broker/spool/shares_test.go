package spool

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// messageOf returns a message of a user whose size is 1000.
func messageOf(user string) *mqtt.Message {
	m := message("")
	m.Payload, m.Owner = make([]byte, 1000-m.Size()), mqtt.Identity{Source: "test", Name: user}.Principal()
	return m
}

func TestFair_ShareSurvivesARestart(t *testing.T) {
	st, config := newDisk(), Config{MaxBytes: 100_000, Fair: true}
	_, s := open(t, st, config)
	greedy, modest := messageOf("greedy"), messageOf("modest")
	check(s.Append(modest, modest))
	for s.Refuses(greedy) == nil {
		check(s.Append(greedy))
	}
	check(s.Trim(all(s)[0].Number)) // stores a checkpoint
	check(s.Append(greedy))
	_, s = open(t, st, config)
	if !errors.Is(s.Refuses(greedy), ErrFull) || s.Refuses(modest) != nil || !s.Full() || s.pool.UsedBy(greedy.Owner) != 89_000 {
		t.Errorf("charges: %v", s.pool.Charges())
	}
	check(s.Trim(all(s)[10].Number))
	if exact(t, s); s.Full() || len(s.pool.Charges()) != 1 {
		t.Errorf("charges: %v", s.pool.Charges())
	}
}

func TestLog_FloodLeavesTheEntriesOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, modest := newDisk(), messageOf("modest")
		for restarts := range 3 {
			set, s, log := openLog(t, st, "a")
			must(set.ConfigureLog(&LogConfig{Name: "log", MaxBytes: 100_000}))
			check(s.Append(messageOf("greedy"), modest))
			for range 300 {
				check(s.Append(messageOf("greedy")))
				synctest.Wait()
			}
			list, x := scanAll(log.own, 0)
			kept := len(slices.DeleteFunc(list, func(e Entry) bool { return e.Message.Owner != modest.Owner }))
			if exact(t, s); kept != restarts+1 || x.Thinned == 0 || s.Stats().Bytes > 100_000 {
				t.Fatalf("kept %d; %+v, %+v", kept, x, s.Stats())
			}
		}
	})
}
