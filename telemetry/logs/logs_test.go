package logs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

// TestForms: one event in each form.
func TestForms(t *testing.T) {
	f := func(form, want string) {
		t.Helper()
		var b bytes.Buffer
		log := New(slog.LevelInfo, Output{Handler: Form(form, &b)})
		log.With("area", "clients", "node", "n1").Warn("client refused", "reason", "wrong password")
		log.Debug("not shown")
		if !regexp.MustCompile(want).MatchString(b.String()) {
			t.Errorf("%s: got %q, want %s", form, &b, want)
		}
	}
	f("text", `^\d\d:\d\d:\d\d\.\d{3} WARN  client refused  node=n1 reason="wrong password"\n$`)
	f("logfmt", `^time=\S+ level=WARN msg="client refused" node=n1 reason="wrong password"\n$`)
	f("json", `^\{"time":"[^"]+","level":"WARN","msg":"client refused","node":"n1","reason":"wrong password"\}\n$`)
}

// TestLongValues: long values from clients are cut, those of the broker may be longer, and
// events without long values are not copied.
func TestLongValues(t *testing.T) {
	var b bytes.Buffer
	log := New(slog.LevelInfo, Output{Handler: Form("logfmt", &b)})
	log.Warn("client refused", "client_id", "a", "peer", "192.0.2.1:1", "user", strings.Repeat("\x01", 65_000), "stack", strings.Repeat("x", 5000))
	if got := b.String(); !strings.Contains(got, `\x01... (65000 bytes)"`) || !strings.Contains(got, strings.Repeat("x", 5000)+"\n") || len(got) > 8000 {
		t.Errorf("%d bytes: %.200q", len(got), got)
	}
	b.Reset()
	log.Error("x", "err", errors.New(strings.Repeat("é", 65_000)))
	if got := b.String(); !strings.Contains(got, "é... (130000 bytes)") || len(got) > 9000 {
		t.Errorf("%d bytes: %.200q", len(got), got)
	}
	r := slog.NewRecord(time.Now(), slog.LevelInfo, "x", 0)
	r.AddAttrs(slog.String("user", "a"), slog.Int("n", 1))
	if n := testing.AllocsPerRun(100, func() { truncateRecord(r) }); n > 0 {
		t.Errorf("%v allocations for an event without long values", n)
	}
}

// TestJournal: each line begins with its severity.
func TestJournal(t *testing.T) {
	var b bytes.Buffer
	log := New(slog.LevelDebug, Output{Handler: Journal("logfmt", &b)})
	log.Debug("a")
	log.Info("b")
	log.With("area", "clients").WithGroup("g").Warn("c", "x", 1)
	log.Error("d")
	if got := regexp.MustCompile(`time=\S+ level=\w+ `).ReplaceAllString(b.String(), ""); got != "<7>msg=a\n<6>msg=b\n<4>msg=c g.x=1\n<3>msg=d\n" {
		t.Errorf("got %q", got)
	}
}

// TestLevels: the level of an area has precedence until it is removed, and an output may have a
// higher one.
func TestLevels(t *testing.T) {
	var b, few bytes.Buffer
	log := New(slog.LevelInfo, Output{Handler: Form("logfmt", &b)}, Output{Handler: Form("logfmt", &few), Level: slog.LevelError})
	clients, store := log.With("area", "clients"), log.With("area", "store").With("x", 1)
	say := func(want string) {
		t.Helper()
		b.Reset()
		clients.Debug("clients")
		store.Debug("store")
		log.Debug("broker")
		got := ""
		for _, m := range regexp.MustCompile(`msg=(\w+)`).FindAllStringSubmatch(b.String(), -1) {
			got += m[1] + " "
		}
		if strings.TrimSpace(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	say("")
	_ = log.SetLevel("clients", slog.LevelDebug)
	say("clients")
	_ = log.SetLevel("", slog.LevelDebug)
	_ = log.SetLevel("store", slog.LevelError)
	say("clients broker")
	log.ClearLevels()
	say("clients store broker")
	if err := log.SetLevel("kitchen", 0); err == nil || !strings.Contains(err.Error(), "clients, access") {
		t.Errorf("got %v", err)
	}
	log.Error("grave")
	if n := strings.Count(few.String(), "\n"); n != 1 {
		t.Errorf("%d lines where only errors are wanted", n)
	}
	for _, name := range []string{"debug", "info", "notice", "warning", "error", "critical", "alert", "emergency"} {
		if l, err := ParseLevel(name); err != nil || LevelName(l) != name {
			t.Errorf("%s is %v, %v", name, l, err)
		}
	}
	if _, err := ParseLevel("loud"); err == nil {
		t.Error("a level that does not exist")
	}
}

// TestFolds: what one client fails at again and again is a line, and one per minute;
// others have theirs.
func TestFolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var to counted
		log := New(slog.LevelInfo, Output{Handler: Form("logfmt", &to)})
		refuse := func(id, peer string) { log.Warn("client refused", "client_id", id, "peer", peer, "reason", "no") }
		for i := range 100 {
			refuse("a", net.JoinHostPort("10.0.0.1", string(rune('0'+i%10))))
			refuse("anon-"+string(rune('a'+i%20)), "10.0.0.2:1")
			<-time.After(time.Second)
		}
		refuse("b", "10.0.0.1:1")
		for i := range 3 {
			log.Warn("admin action failed", "who", "key 1", "from", net.JoinHostPort("10.0.0.1", string(rune('0'+i))), "result", "admin: API key is unknown")
		}
		for _, peer := range []string{"10.0.0.3:1", "10.0.0.3:2", "[::1]:1"} { // before CONNECT
			log.Warn("connection refused", "peer", peer)
		}
		log.Warn("store slow") // of no client
		log.Warn("store slow")
		<-time.After(10 * time.Minute)
		text, _ := to.text()
		got := regexp.MustCompile(`repeated=(\d+)`).FindAllStringSubmatch(text, -1)
		sum := 0
		for _, m := range got {
			n := 0
			for _, c := range m[1] {
				n = 10*n + int(c-'0')
			}
			sum += n
		}
		if times := regexp.MustCompile(`time=\S+`).FindAllString(text, -1); !slices.IsSorted(times) {
			t.Errorf("lines are not in the order of their times: %q", times)
		}
		if lines := strings.Count(text, "\n"); len(got) != 6 || sum != 201 || lines != 14 {
			t.Errorf("%d lines, %d of them for %d repetitions:\n%s", lines, len(got), sum, text)
		}
	})
}

// TestFolds_Many: when all clients fail for the same cause, a thousand have their own lines and
// further ones share one. A client with another failure has its own line.
func TestFolds_Many(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var to counted
		log := New(slog.LevelInfo, Output{Handler: Form("logfmt", &to)})
		refuse := func(id int, reason string) {
			log.Warn("client refused", "client_id", strconv.Itoa(id), []string{"user", "username"}[id%2], "u"+strconv.Itoa(id), "reason", reason)
		}
		for id := range 3000 {
			refuse(id, "the database is down")
		}
		refuse(7000, "wrong password")
		<-time.After(10 * time.Minute)
		text, _ := to.text()
		if n := strings.Count(text, "\n"); n != 1003 || strings.Count(text, "client_id=7000") != 1 || !regexp.MustCompile(`msg="client refused" reason="the database is down" clients=many repeated=1999 `).MatchString(text) {
			t.Errorf("%d lines, the last ones\n%s", n, text[max(0, len(text)-400):])
		}
		for id := range 2 { // that is over
			refuse(8000+id, "the database is down")
		}
		if text, _ := to.text(); !strings.Contains(text, "client_id=8000") || !strings.Contains(text, "client_id=8001") {
			t.Error("the next ones have no lines of their own")
		}
		for id := range 30_000 {
			refuse(id, strconv.Itoa(id))
		}
		if again, _ := to.text(); strings.Count(again, "\n") > 1005+maxFoldBytes/foldOverhead/2 {
			t.Errorf("%d lines for failures that all differ", strings.Count(again, "\n")-1005)
		}
		log.Close()
	})
}

// TestFolds_Close: what is held back when the broker stops is written, once.
func TestFolds_Close(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var to counted
		log := New(slog.LevelInfo, Output{Handler: Form("logfmt", &to)})
		refuse := func() { log.Warn("client refused", "client_id", "a") }
		for range 5 {
			refuse()
		}
		log.Warn("client refused", "client_id", "b") // no more than that
		log.Close()
		refuse()
		<-time.After(10 * time.Minute)
		if text, _ := to.text(); strings.Count(text, "\n") != 4 || strings.Count(text, "repeated=4") != 1 {
			t.Errorf("got %s", text)
		}
	})
}

func TestSyslog(t *testing.T) {
	send := func(s Syslog, host, port string) {
		t.Helper()
		s.Host, s.App, s.Facility = host, "lunemq", "daemon"
		for _, c := range port {
			s.Port = 10*s.Port + int(c-'0')
		}
		x, err := NewSender(s)
		if err != nil {
			t.Fatal(err)
		}
		log := New(slog.LevelInfo, Output{Handler: x})
		log.Warn("client refused", "client_id", "a\nb")
		log.Error("second")
		x.Close()
	}
	check := func(got, want string) {
		t.Helper()
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	host, port, _ := net.SplitHostPort(udp.LocalAddr().String())
	send(Syslog{Protocol: "udp"}, host, port)
	buf := make([]byte, 1000)
	n, _, _ := udp.ReadFrom(buf)
	check(string(buf[:n]), `^<28>\w{3} [ \d]\d \d\d:\d\d:\d\d \S+ lunemq\[\d+\]: client refused client_id="a\\nb"$`)

	ca := certtest.NewCA(t, "ca")
	for _, secure := range []bool{false, true} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := Syslog{Protocol: "tcp", RFC5424: true}
		if secure {
			ln = tlsListener(ln, ca.Issue(t, "127.0.0.1", nil))
			s.Protocol, s.CAFile = "tls", ca.CertFile
		}
		got := make(chan string)
		go func() {
			c, err := ln.Accept()
			if err != nil {
				got <- err.Error()
				return
			}
			all, _ := io.ReadAll(c)
			got <- string(all)
		}()
		host, port, _ = net.SplitHostPort(ln.Addr().String())
		send(s, host, port)
		check(<-got, `^\d+ <28>1 \d{4}-\S+Z \S+ lunemq \d+ - - client refused client_id="a\\nb"\d+ <27>1 \S+ \S+ lunemq \d+ - - second$`)
		ln.Close()
	}
	if _, err := NewSender(Syslog{Protocol: "tls", CAFile: "/none"}); err == nil {
		t.Error("a missing CA file: no error")
	}
}

// TestSyslog_Away: a server that cannot be reached delays no caller, and Close at most a second.
// Other outputs get a line about it.
func TestSyslog_Away(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, err := NewSender(Syslog{Host: "127.0.0.1", Port: 1, Protocol: "tcp", App: "lunemq"})
		if err != nil {
			t.Fatal(err)
		}
		var to counted
		log := New(slog.LevelInfo, Output{Handler: x}, Output{Handler: Form("logfmt", &to)})
		x.ReportTo(log.Logger)
		for range 2 * syslogQueueSize {
			log.Info("line")
		}
		if n := x.lost.Load(); n < syslogQueueSize-10 {
			t.Errorf("%d lines lost", n)
		}
		began := time.Now()
		if x.Close(); time.Since(began) > time.Second {
			t.Errorf("the end took %s", time.Since(began))
		}
		if text, _ := to.text(); strings.Count(text, "cannot send to the syslog server") != 1 {
			t.Errorf("the other output has %.500s", text)
		}
	})
}

func tlsListener(ln net.Listener, p *certtest.Pair) net.Listener {
	return tls.NewListener(ln, &tls.Config{Certificates: []tls.Certificate{p.TLS()}})
}
