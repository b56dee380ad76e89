package spool

import (
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"
	"weak"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestRemove_InAnyOrder(t *testing.T) {
	d := newDisk()
	_, s := open(t, d, Config{})
	fill(s, 6, 1)
	e := all(s)
	if n := must(remove(s, []Entry{e[5], e[1]}, []rejection{{e[3], "bad"}})); n != 1 || payloads(all(s)) != "0 2 4" || payloads(all(s.DeadLetters())) != "3" {
		t.Fatalf("%d rejected; left: %s", n, payloads(all(s)))
	}
	exact(t, s)
	_, s = open(t, d, Config{})
	exact(t, s)
	must(remove(s, e[:1], nil))
	if removed, _ := s.Span(); removed != e[2].Number-1 || payloads(all(s)) != "2 4" {
		t.Errorf("removed through %d; left: %s", removed, payloads(all(s)))
	}
	exact(t, s)
	must(s.Purge(t.Context()))
	fill(s, 1, 2)
	if n := must(remove(s, e[2:3], []rejection{{e[4], "purged"}})); n != 0 || payloads(all(s)) != "00" {
		t.Errorf("%d rejected; left: %s", n, payloads(all(s)))
	}
	exact(t, s)
}

func TestNote_StaysWithItsEntryAndCounts(t *testing.T) {
	set, s := open(t, newDisk(), Config{Note: func(m *mqtt.Message) ([]byte, *ledger.Hold) { return append([]byte("on "), m.Payload...), nil }})
	check(set.commit(record(s, time.Now(), "x", true)))
	e := all(s)[0]
	check(trim(s, e.Number, rejection{e, "bad"}))
	must(s.Retry(t.Context()))
	moved := must(ParseEntries(AppendEntries(nil, all(s))))[0]
	if string(moved.Note) != "on x" || moved.ID != e.ID || !moved.Due.IsZero() || s.Stats().Bytes != int64(e.Message.Size()+4) {
		t.Errorf("got %+v with %+v", moved, s.Stats())
	}
}

// TestParseEntries_EntryKeepsNoOther: a worker that holds a small job is charged for that one only.
func TestParseEntries_EntryKeepsNoOther(t *testing.T) {
	var page []Entry
	for i, size := range []int{1 << 20, 1 << 20, 1 << 20, 1} {
		page = append(page, Entry{Number: uint64(i + 1), Message: &mqtt.Message{Mountpoint: "acme", Topic: "t", Payload: make([]byte, size)}})
	}
	encoded := AppendEntries(nil, page)
	page = must(ParseEntries(encoded))
	others := []weak.Pointer[byte]{weak.Make(&encoded[0])}
	for _, e := range page[:3] {
		others = append(others, weak.Make(&e.Message.Payload[0]))
	}
	small := page[3]
	runtime.GC()
	for i, p := range others {
		if p.Value() != nil {
			t.Errorf("the small entry keeps buffer %d in memory", i)
		}
	}
	runtime.KeepAlive(small)
}

// TestParseEntries_TopicKeepsNoLongName: the output of a client refers to a long topic, and is charged for that alone.
func TestParseEntries_TopicKeepsNoLongName(t *testing.T) {
	m := &mqtt.Message{Topic: strings.Repeat("t", 256), Publisher: mqtt.SessionKey{ClientID: strings.Repeat("c", 2048)}}
	m = must(ParseEntries(AppendEntries(nil, []Entry{{Number: 1, Message: m}})))[0].Message
	topic, publisher := m.Topic, weak.Make(unsafe.StringData(m.Publisher.ClientID))
	runtime.GC()
	if publisher.Value() != nil {
		t.Error("the topic keeps the client identifier in memory")
	}
	runtime.KeepAlive(topic)
}

func TestDeadLetters_OneAtATime(t *testing.T) {
	d := newDisk()
	_, s := open(t, d, Config{})
	fill(s, 4, 1)
	e := all(s)
	check(trim(s, e[3].Number, rejection{e[0], "bad"}, rejection{e[1], "bad"}, rejection{e[2], "bad"}, rejection{e[3], "bad"}))
	if n := must(s.RetryOne(t.Context(), e[1].ID)) + must(s.DeleteDeadLetter(t.Context(), e[3].ID)); n != 2 {
		t.Errorf("%d were found", n)
	}
	if n := must(s.RetryOne(t.Context(), e[1].ID)) + must(s.DeleteDeadLetter(t.Context(), e[3].ID)); n != 0 {
		t.Errorf("%d were found again", n)
	}
	_, s = open(t, d, Config{})
	if got := all(s); payloads(got) != "1" || got[0].ID != e[1].ID || got[0].Reason != "" || payloads(all(s.DeadLetters())) != "0 2" {
		t.Errorf("got %+v; dead letters: %s", got, payloads(all(s.DeadLetters())))
	}
	exact(t, s.DeadLetters())
	if n := must(s.Retry(t.Context())); n != 2 || payloads(all(s)) != "1 0 2" {
		t.Errorf("%d retried: %s", n, payloads(all(s)))
	}
	exact(t, s)
	exact(t, s.DeadLetters())
}
