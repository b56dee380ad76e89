package graphite

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
)

func TestLines(t *testing.T) {
	const at = " 1700000000\n"
	for _, tt := range []struct{ settings, topic, payload, want string }{
		{"", "/a b/c.d/ü", "21.5", "_.a_b.c_d.ü 21.5" + at},
		{"", "a", "true", "a 1" + at},
		{"metric=p.{topic.2} field.t=payload.t field.h=payload.h field.x=payload.x", "a/b;c", `{"t": "1e3", "h": 2}`, "p.b_c.h 2" + at + "p.b_c.t 1000" + at},
		{"tag.site=topic tag.none=topic.9", "~a/b c;", "1", "_a.b_c_;site=_a/b_c_ 1" + at},
		{"field.v=payload.v time=payload.at", "a", `{"v": 1, "at": 1699999999999}`, "a.v 1 1699999999\n"},
		{"field.v=payload.v time=payload.at", "a", `{"v": 1, "at": 1700086400}`, "!max_ahead"},
		{"field.v=payload.v time=payload.at", "a", `{"v": 1, "at": "1970-01-01T03:25:45Z"}`, "!outside the years"},
		{"max_age=1d", "a", "1", "!max_age"},
		{"", "a", "1\nb 2 3", "!not a finite number"},
		{"", "a", "Inf", "!not a finite number"},
		{"", strings.Repeat("a", 252), "1", "!longer than 251"},
		{"", strings.Repeat("a/", 1024), "1", "!longer than 2 kB"},
		{"metric={topic.2}", "a", "1", "!the message has no topic.2"},
		{"field.v=payload.v", "a", "{}", "!none of the sink's fields"},
	} {
		e, err := newEncoder(targettest.Config(t, append(strings.Fields(tt.settings), "url=graphite://a")...))
		if err != nil {
			t.Fatal(err)
		}
		r := targettest.Record(tt.topic, tt.payload)
		r.Arrival = time.Unix(1700000000, 0)
		got, err := e.append(nil, r)
		if reason, refused := strings.CutPrefix(tt.want, "!"); refused && !strings.Contains(fmt.Sprint(err), reason) || !refused && string(got) != tt.want {
			t.Errorf("%+v: got %q, %v", tt, got, err)
		}
	}
	for setting, value := range map[string]string{"tag.name": "topic", "metric": "a..{topic}", "url": "graphite://a/prefix"} {
		targettest.Invalid(t, Driver(), "sink.test."+setting+": ", "url=graphite://a", setting+"="+value)
	}
}

// TestReconnect: what a server may have lost with its connection is sent again, also if no new message follows.
func TestReconnect(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	firstLine := func() string {
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		line, _ := bufio.NewReader(conn).ReadString('\n')
		return line
	}
	x := targettest.Open(t, Driver(), "url=graphite://"+l.Addr().String())
	s := x.Target.(*server)
	x.Accepts(targettest.Record("old", "1"))
	s.recent[0].sent = time.Now().Add(-2 * replayWindow)
	x.Accepts(targettest.Record("new", "2"))
	firstLine()
	<-s.closed
	if err := x.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := firstLine(); !strings.HasPrefix(got, "new 2 ") {
		t.Errorf("got %q", got)
	}
}

func TestRowsInOneSecondAreRefused(t *testing.T) {
	settings := []string{"url=graphite://127.0.0.1:1", "rows=payload", "time=row as time(ms)"}
	e, err := newEncoder(targettest.Config(t, settings...))
	if err != nil {
		t.Fatal(err)
	}
	for payload, want := range map[string]int{"[1700000000100, 1700000000900]": 0, "[1700000000900, 1700000001100]": 2} {
		if got, valid := target.Encode(nil, targettest.Open(t, Driver(), settings...).Rows("t", payload), e.append); valid != want {
			t.Errorf("%s: got %q, want %d lines", payload, got, want)
		}
	}
}

func TestRowsAreCharged(t *testing.T) {
	targettest.ExpectCharged(t, "graphite://127.0.0.1:1", func(c *target.Config) target.Encoder {
		e, err := newEncoder(c)
		if err != nil {
			t.Fatal(err)
		}
		return e.append
	})
}

func TestReplayIsCharged(t *testing.T) {
	pool := new(ledger.Ledger).Pool(ledger.Budget{Name: "replay", Resource: ledger.Memory, Limit: func() int64 { return 10_000 }})
	var s server
	s.SetMemory(pool.Hold(ledger.Mountpoint("")))
	for _, size := range []int{1000, 1000, 20_000, 1000, 9500, 1000, 1000} {
		s.keep(make([]byte, size))
		if pool.Used() != int64(s.recentBytes) || s.recentBytes < size || s.recentBytes > max(size, 10_000) {
			t.Errorf("after %d bytes, %d are kept and %d charged", size, s.recentBytes, pool.Used())
		}
	}
	if len(s.recent) != 2 {
		t.Errorf("%d batches are kept", len(s.recent))
	}
}
