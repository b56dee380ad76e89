package mosquittodb

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	sessions "github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

const now = 1_800_000_000

func options() Options {
	return Options{Now: time.Unix(now, 0), Sessions: &sessions.Config{Owner: "user", MaxClientIDSize: 100, MaxOffline: 1000}}
}

// result is the content of a store after an import.
type result struct {
	report   *Report
	sessions map[string]*store.Session
	queues   map[string][]string // "TOPIC PACKET_ID RELEASED"
	inbound  map[string][]uint16
	retained []string // "MOUNTPOINT:TOPIC"
}

func imported(t *testing.T, data []byte, o Options) result {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f, err := Parse(data)
	must(err)
	st := memstore.New()
	defer st.Close()
	x := result{sessions: map[string]*store.Session{}, queues: map[string][]string{}, inbound: map[string][]uint16{}}
	x.report, err = f.Import(t.Context(), st, o)
	must(err)
	must(st.Sessions(func(s *store.Session) bool { x.sessions[s.Key.ClientID] = s; return true }))
	must(st.Retained(func(m *mqtt.Message) bool { x.retained = append(x.retained, m.Mountpoint+":"+m.Topic); return true }))
	slices.Sort(x.retained)
	queued := 0
	for id, s := range x.sessions {
		x.inbound[id], err = st.Queue(s.Key, 0, func(e store.Entry) bool {
			x.queues[id] = append(x.queues[id], fmt.Sprint(e.Message.Topic, " ", e.PacketID, " ", e.Released))
			queued++
			return true
		})
		must(err)
	}
	if r := x.report; r.Sessions != len(x.sessions) || r.Queued != queued || r.Retained != len(x.retained) {
		t.Fatalf("got %+v for the report\n%s", x, r)
	}
	return x
}

func equal[T comparable](t *testing.T, got []T, want ...T) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestImport_SessionExpiry(t *testing.T) {
	x := imported(t, fileOf(6, sessionRecord("offline", "", 100, now+40), sessionRecord("connected", "", 100, 0),
		sessionRecord("forever", "", neverExpires, 0), sessionRecord("limited", "", neverExpires, now+70),
		sessionRecord("expired", "", 100, now), sessionRecord("transient", "", 0, 0)), options())
	for id, left := range map[string]time.Duration{"offline": 40, "connected": 100, "limited": 70} {
		if s := x.sessions[id]; !s.Offline.Add(s.Expiry).Equal(time.Unix(now, 0).Add(left * time.Second)) {
			t.Errorf("got %+v, want an expiry in %d s", s, left)
		}
	}
	if s := x.sessions["forever"]; s.Expiry != store.Forever {
		t.Errorf("got %+v, want no expiry", s)
	}
	equal(t, x.report.Notes[ExpiredSession].Examples, "expired", "transient")
}

func TestImport_Owner(t *testing.T) {
	data := fileOf(6, sessionRecord("a", "", 9, 0), sessionRecord("b", "alice", 9, 0), sessionRecord("c", "alice\x00\xff\xff", 9, 0),
		sessionRecord("d", "alice", 9, 0), sessionRecord("e", "bob", 9, 0))
	owners := func(o Options) (list []string) {
		x := imported(t, data, o)
		for id := range strings.SplitSeq("abcde", "") {
			list = append(list, x.sessions[id].Username)
		}
		return list
	}
	o, alice, bob := options(), store.Owner("alice", true), store.Owner("bob", true)
	equal(t, owners(o), "", alice, "", alice, bob)
	o.Anonymous = true
	equal(t, owners(o), "", alice, "", "alice", bob)
	o.Sessions.Owner = "any"
	equal(t, owners(o), "", "alice", "", "alice", "bob")
}

// TestImport_InFlight: a message that the client may have received keeps its packet identifier, also after Mosquitto has
// reset its state, and also if it has expired.
func TestImport_InFlight(t *testing.T) {
	const statePublish = 4
	x := imported(t, fileOf(6, messageRecord(1, 0, "a", "x", false, ""), messageRecord(2, now, "expired", "x", false, ""),
		sessionRecord("c", "", 9, 0), entryRecord("c", 1, 65535, stateResendPubrel, true, true), entryRecord("c", 2, 1, statePublish, true, true),
		entryRecord("c", 1, 2, statePublish, false, true), entryRecord("c", 2, 3, stateLast, false, true)), options())
	equal(t, x.queues["c"], "a 65535 true", "expired 1 false", "a 0 false")
	equal(t, x.report.Notes[ExpiredMessage].Examples, "expired")
}

// TestImport_Inbound: a message that waits for PUBREL is published as any other, and its packet identifier stays in use.
func TestImport_Inbound(t *testing.T) {
	const stateAwaitPubrel, noLocal = 7, 4
	x := imported(t, fileOf(6, messageRecord(1, 0, "a", "old", true, ""), messageRecord(2, 0, "a", "", true, ""),
		sessionRecord("pub", "", 9, 0), entryRecord("pub", 2, 5, stateAwaitPubrel, false, false), entryRecord("pub", 3, 6, stateAwaitPubrel, false, false),
		sessionRecord("twice", "", 9, 0), sessionRecord("one", "", 9, 0), sessionRecord("other", "", 9, 0),
		subscriptionRecord("pub", "a", noLocal), subscriptionRecord("twice", "a", 0), subscriptionRecord("twice", "#", 0),
		subscriptionRecord("one", "$share/g/a", 0), subscriptionRecord("other", "$share/g/a", 0), record(recordRetained, int64(1))), options())
	equal(t, slices.Sorted(slices.Values(x.inbound["pub"])), 5, 6)
	equal(t, x.queues["pub"])
	equal(t, x.queues["twice"], "a 0 false")
	equal(t, append(x.queues["one"], x.queues["other"]...), "a 0 false")
	equal(t, x.retained)
}

func TestImport_Retained(t *testing.T) {
	var records [][]byte
	add := func(expires int64, topic, properties string) {
		number := int64(len(records) + 1)
		records = append(records, messageRecord(number, expires, topic, "x", true, properties), record(recordRetained, number))
	}
	add(0, "$SYS/broker/uptime", "")
	add(now, "expired", "")
	add(now+1, "site/a", "")
	add(0, "site/b/c", "")
	add(0, "wildcard", "\x04\x08\x00\x01#")
	o := options()
	o.Mountpoints = map[string]string{"": "rest", "site/": "one", "site/b/": "two"}
	x := imported(t, fileOf(6, records...), o)
	equal(t, x.retained, "one:a", "rest:wildcard", "two:c")
	for _, reason := range []Reason{SystemTopic, ExpiredMessage, InvalidProperties} {
		if x.report.Notes[reason].Count != 1 {
			t.Errorf("want one of %q in\n%s", texts[reason][0], x.report)
		}
	}
}

func TestImport_SeveralBatches(t *testing.T) {
	records := [][]byte{messageRecord(1, 0, "a", "x", false, ""), sessionRecord("c", "", 9, 0)}
	records = append(records, slices.Repeat(entryRecord("c", 1, 1, stateLast, false, true), batchOps+1))
	if x := imported(t, fileOf(6, records...), options()); x.report.Queued != batchOps+1 || x.report.Notes[LongQueue].Count != 1 {
		t.Errorf("got\n%s", x.report)
	}
}
