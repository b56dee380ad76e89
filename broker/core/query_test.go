package core_test

import (
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// ask runs the command query and returns its rows without frame.
func ask(t *testing.T, b *brokertest.Broker, question string) string {
	t.Helper()
	return answerWords(t, b, []string{"query", question}, func(w io.Writer, r admin.Result) error {
		t := r.(admin.Table)
		for _, row := range t.Rows {
			fmt.Fprint(w, strings.Trim(fmt.Sprint(row), "[]"), "\n")
		}
		fmt.Fprint(w, t.Note)
		return nil
	})
}

// offline returns when a client's connection has ended.
func offline(t testing.TB, b *brokertest.Broker, key mqtt.SessionKey) {
	t.Helper()
	brokertest.Eventually(t, func() bool {
		info, ok := b.Registry.Get(key).Info(false)
		return !ok || !info.Online
	})
}

// TestQuery_Messages: messages are shown wherever they are, also when only the
// store has them.
func TestQuery_Messages(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	sub, _ := b.Connect(packet.Connect{ClientID: "away", CleanStart: true, HasSessionExpiry: true, SessionExpiry: 1000})
	sub.Subscribe(mqtt.AtLeastOnce, "a/#", "b")
	sub.Close()
	key := mqtt.SessionKey{ClientID: "away"}
	offline(t, b, key)
	empty, _ := b.Connect(packet.Connect{ClientID: "empty", CleanStart: true})
	empty.Subscribe(mqtt.AtMostOnce, "none")
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	for i := range 300 {
		pub.Publish(packet.Publish{QoS: 1, Topic: fmt.Sprint("a/", i%3), Payload: []byte(fmt.Sprint(i))})
	}
	for _, where := range []string{"memory", "store"} {
		for question, want := range map[string]string{
			"SELECT client_id, routing_key, COUNT(*) FROM messages GROUP BY client_id, routing_key":      "away a/0 100\naway a/1 100\naway a/2 100\n",
			"SELECT payload FROM messages WHERE msg_qos=1 ORDER BY msg_ref LIMIT 2":                      "0\n1\n298 more rows; a limit of 0 shows all",
			"SELECT client_id, topic FROM subscriptions WHERE topic != none":                             "away a/#\naway b\n",
			"SELECT client_id, topic FROM sessions WHERE is_online = true":                               "empty none\npub <nil>\n",
			"SELECT COUNT(*) FROM messages WHERE client_id = \"away\" AND mountpoint = \"\" AND qos = 1": "600\n",
			"SELECT queue_size FROM queues WHERE client_id=away AND mountpoint=\"\"":                     "300\n",
		} {
			if got := ask(t, b, question); got != want {
				t.Errorf("in %s: %s:\n got %q\nwant %q", where, question, got, want)
			}
		}
		b.Registry.SpillAll()
		if n := b.Registry.Get(key).InMemory(); n != 0 {
			t.Fatalf("%d messages are still in memory", n)
		}
	}
}

// used is the CPU time of the process: other work on the machine does not count.
func used() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkQuery asks a broker with 100 thousand sessions. An answer is to take
// less than 100 ms.
func BenchmarkQuery(b *testing.B) {
	const sessions = 100_000
	kept := memstore.New()
	var batch store.Batch
	for i := range sessions {
		batch.AddSession(&store.Session{Key: mqtt.SessionKey{ClientID: fmt.Sprint("client-", i)}, Username: fmt.Sprint("user-", i%100), Expiry: 24 * time.Hour, Offline: time.Now(),
			Subscriptions: []mqtt.Subscription{{Filter: fmt.Sprintf("site/%d/device/%d/#", i%100, i), QoS: mqtt.AtLeastOnce}}})
	}
	kept.Commit(&batch, func(error) {})
	x := brokertest.Start(b, brokertest.Options{Store: kept, Log: quiet})
	reg := admin.NewRegistry()
	if err := reg.Add(x.Commands()...); err != nil {
		b.Fatal(err)
	}
	for name, line := range map[string][]string{
		"show":        {"session", "show"},
		"one":         {"session", "show", "--client_id=client-77", "--mountpoint="},
		"identifier":  {"session", "show", "--client_id=client-77"},
		"order":       {"session", "show", "--order_by=user"},
		"filter":      {"session", "show", "--is_online=false", "--user=user-7"},
		"regexp":      {"session", "show", "--client_id=~9999$"},
		"topic":       {"query", "SELECT client_id, topic FROM subscriptions WHERE topic MATCH \"/99999/\""},
		"greatest":    {"query", "SELECT client_id, queue_size FROM sessions ORDER BY queue_size DESC LIMIT 10"},
		"group":       {"query", "SELECT user, COUNT(*) FROM sessions GROUP BY user ORDER BY COUNT(*) DESC"},
		"no messages": {"query", "SELECT COUNT(*) FROM messages"},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			before := used()
			defer func() { b.ReportMetric(float64((used()-before).Microseconds())/1000/float64(b.N), "cpu-ms/op") }()
			for b.Loop() {
				c, err := reg.Parse(line)
				if err != nil {
					b.Fatal(err)
				}
				res, err := reg.Execute(b.Context(), c)
				if err == nil {
					err = admin.WriteText(io.Discard, res, admin.Screen{})
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// TestStart_Show: while the store is being read, what is shown says that it is
// not all.
func TestStart_Show(t *testing.T) {
	x := start(t, "", "a", "b")
	const want = "the broker is starting"
	if got := x.Broker.Admin("session show"); !strings.Contains(got, want) {
		t.Error(got)
	}
	x.finish()
	if got := x.Broker.Admin("session show"); strings.Contains(got, want) || !strings.Contains(got, "| b ") {
		t.Error(got)
	}
}
