package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gosnmp/gosnmp"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/snmp/ber"
)

// receiver is a sender whose receiver fails as often as fails says.
type receiver struct {
	mu     sync.Mutex
	fails  int
	silent bool // fails after the timeout, not at once
	got    []string
	closed bool
	began  time.Time
}

func (r *receiver) send(ctx context.Context, e *event, timeout time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	what := e.OID.String()
	if e.Alarm != "" {
		what = map[bool]string{false: "+", true: "-"}[e.Cleared] + e.Alarm
	}
	r.got = append(r.got, fmt.Sprintf("%d:%s@%s", e.number, what, time.Since(r.began)))
	if r.fails == 0 {
		return nil
	}
	r.fails--
	if r.silent {
		select {
		case <-time.After(timeout):
		case <-ctx.Done():
		}
	}
	return errors.New("refused")
}

func (r *receiver) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// sent returns what was sent so far.
func (r *receiver) sent() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

// startNotifier returns a notifier with one target, which sends informs through r.
func startNotifier(t *testing.T, r *receiver, dir string, perMin int) (*Notifier, *strings.Builder) {
	t.Helper()
	var log strings.Builder
	o := Options{Dir: dir, Name: "n", Now: time.Now, Log: slog.New(slog.NewTextHandler(&log, nil)), Start: time.Now().Add(-time.Minute)}
	r.began = time.Now()
	n := newNotifier(o, &counters{})
	n.open = func(targetSpec, *Engine) sender { return r }
	c := informs("t", "192.0.2.1")
	n.perMin = perMin
	n.apply(c, nil)
	return n, &log
}

// informs returns a configuration with one target of informs.
func informs(name, host string) *Config {
	return &Config{Targets: map[string]TargetConfig{name: {Kind: "inform", Address: value.Address{Host: host, Port: 162}}}}
}

func numbered(kind uint32) Notification {
	return Notification{OID: OID{1, 3, kind}, Number: OID{1, 3, 0}}
}

func raised(alarm string) Notification { return Notification{OID: OID{1, 3, 9}, Alarm: alarm} }

func ended(alarm string) Notification {
	return Notification{OID: OID{1, 3, 9}, Alarm: alarm, Cleared: true}
}

// TestSend_Repeat: a notification is sent until it is acknowledged, with the same number, and one at a
// time; a receiver that is silent has time for a slow handler.
func TestSend_Repeat(t *testing.T) {
	for silent, want := range map[bool]string{
		false: "[1:1.3.1@0s 1:1.3.1@2s 1:1.3.1@4s 2:1.3.2@4s]",
		true:  "[1:1.3.1@0s 1:1.3.1@17s 1:1.3.1@34s 2:1.3.2@34s]",
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &receiver{fails: 2, silent: silent}
			n, log := startNotifier(t, r, "", 0)
			n.Send(numbered(1))
			n.Send(numbered(2))
			<-time.After(time.Minute)
			n.close(t.Context())
			if got := fmt.Sprint(r.sent()); got != want {
				t.Errorf("%v: %s, want %s", silent, got, want)
			}
			if s := n.counters.stats().NotificationStats; s != (NotificationStats{NotificationsAcknowledged: 2, NotificationsFailed: 2, NotificationsDropped: 2}) || !r.closed {
				t.Errorf("%+v", s)
			}
			if got := strings.Count(log.String(), "\n"); got != 2 {
				t.Errorf("%d lines: %s", got, log)
			}
		})
	}
}

// TestSend_Alarms: after the receiver was away it has exactly the alarms that are active, each once.
func TestSend_Alarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &receiver{}
		n, _ := startNotifier(t, r, "", 60)
		n.Send(raised("early"))
		n.Send(raised("stays"))
		synctest.Wait()
		n.Send(raised("stays")) // with another text
		r.fails = 3
		for i := range 40 {
			n.Send(raised(fmt.Sprint(i)))
		}
		n.Send(ended("early"))
		n.Send(ended("39"))
		if got := n.Targets()[0].Waiting; got != 40 {
			t.Errorf("%d are waiting", got)
		}
		<-time.After(30 * time.Second)
		synctest.Wait()
		active := map[string]int{}
		for _, line := range r.sent()[2+3:] {
			_, line, _ = strings.Cut(line, ":")
			line, _, _ = strings.Cut(line, "@")
			active[line]++
		}
		for i := range 39 {
			if active[fmt.Sprint("+", i)] != 1 {
				t.Errorf("alarm %d was sent %d times", i, active[fmt.Sprint("+", i)])
			}
		}
		if len(active) != 40 || active["-early"] != 1 || len(n.alarms) != 40 {
			t.Errorf("%v, %d alarms", active, len(n.alarms))
		}
		if s := n.counters.stats(); s.NotificationsDropped != 3+1 { // 39 has come and gone
			t.Errorf("%+v", s)
		}
		n.close(t.Context())
	})
}

// TestSend_Uncertain: an alarm that ends while the receiver may have taken it is cleared there.
func TestSend_Uncertain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &receiver{fails: 1}
		n, _ := startNotifier(t, r, "", 0)
		n.Send(raised("a"))
		synctest.Wait()
		n.Send(ended("a"))
		<-time.After(time.Minute)
		synctest.Wait()
		if got := fmt.Sprint(r.sent()); got != "[0:+a@0s 0:-a@2s]" || len(n.alarms) > 0 {
			t.Errorf("%s, %d alarms", got, len(n.alarms))
		}
		n.close(t.Context())
	})
}

// TestSend_Limit: an alarm that flaps is sent as it is when its turn comes, and delays no other.
func TestSend_Limit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &receiver{}
		n, _ := startNotifier(t, r, "", 60)
		for range 50 {
			n.Send(raised("flaps"))
			synctest.Wait()
			n.Send(ended("flaps"))
			synctest.Wait()
		}
		n.Send(raised("flaps"))
		n.Send(raised("other"))
		synctest.Wait()
		if got := r.sent(); len(got) != 21 || got[20] != "0:+other@0s" {
			t.Errorf("%d: %v", len(got), got)
		}
		if s := n.counters.stats(); s.NotificationsDropped == 0 {
			t.Errorf("%+v", s)
		}
		<-time.After(10 * time.Second)
		synctest.Wait()
		if got := r.sent(); len(got) != 22 || got[21] != "0:+flaps@1s" {
			t.Errorf("%d: %v", len(got), got)
		}
		n.close(t.Context())
	})
}

// TestClearOthers: what targets know outlives the process, and only that is cleared which the next run does
// not raise.
func TestClearOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		n, _ := startNotifier(t, &receiver{}, dir, 0)
		n.Send(raised("fixed"))
		n.Send(raised("lasts"))
		n.close(t.Context())
		r := &receiver{}
		n, log := startNotifier(t, r, dir, 0)
		n.Send(raised("lasts"))
		n.ClearOthers(ended)
		n.close(t.Context())
		if got := fmt.Sprint(r.sent()); got != "[0:-fixed@0s]" || log.Len() > 0 {
			t.Errorf("%s, log %s", got, log)
		}
		if known := n.load(); fmt.Sprint(known) != "map[t inform 192.0.2.1:162 n:map[lasts:true]]" {
			t.Error(known)
		}
	})
}

// TestClose: a stop sends what waits, but not for longer than it may.
func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &receiver{silent: true}
		n, _ := startNotifier(t, r, "", 0)
		n.Send(numbered(1))
		n.Send(numbered(2))
		n.close(t.Context())
		if len(r.sent()) != 2 {
			t.Errorf("%v", r.sent())
		}
		r = &receiver{fails: 1 << 30, silent: true}
		n, _ = startNotifier(t, r, "", 0)
		for i := range uint32(maxEvents + 10) {
			n.Send(numbered(i))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		n.close(ctx)
		if took := time.Since(r.began); took != 5*time.Second || n.counters.get(notifyDropped) != 10 {
			t.Errorf("closed after %v, %+v", took, n.counters.stats())
		}
		n.Send(numbered(1))
	})
	var none *Notifier
	none.Send(numbered(1))
}

// TestWire: what arrives on the wire, v2c and v3.
func TestWire(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	start := time.Now()
	a := New(Options{Dir: t.TempDir(), Start: start, Now: func() time.Time { return start.Add(12340 * time.Millisecond) }})
	cfg := config(t, "snmp.user.ops.auth=sha256:"+secretOne, "snmp.user.ops.priv=aes:"+secretTwo,
		"snmp.target.three="+conn.LocalAddr().String(), "snmp.target.three.user=ops")
	receive := func() (b []byte, from net.Addr) {
		t.Helper()
		b = make([]byte, 65536)
		_ = conn.SetReadDeadline(time.Now().Add(10 * time.Second))
		n, from, err := conn.ReadFrom(b)
		if err != nil {
			t.Fatal(err)
		}
		return b[:n], from
	}
	if err := a.Apply(*cfg); err != nil {
		t.Fatal(err)
	}
	defer a.Close(t.Context())
	x := Notification{OID: OID{1, 3, 6, 1, 4, 1, 99, 0, 1}, Objects: []VarBind{{OID{1, 3, 6, 1, 4, 1, 99, 1, 0}, OctetString("why")}}}
	want := "1.3.6.1.2.1.1.3.0=1234 1.3.6.1.6.3.1.1.4.1.0=.1.3.6.1.4.1.99.0.1 1.3.6.1.4.1.99.1.0=why"
	a.Notifier().Send(x)
	b, _ := receive()
	r := newRig(t, usual...)
	r.engine, r.now = a.engine, start
	p, err := r.ops().UnmarshalTrap(b, true)
	if err != nil || p.PDUType != gosnmp.SNMPv2Trap || r.words(p) != "SNMPv2Trap "+want || byte(p.MsgFlags) != 3 {
		t.Fatalf("%v: %s", err, r.words(p))
	}
	if u := p.SecurityParameters.(*gosnmp.UsmSecurityParameters); u.AuthoritativeEngineID != a.EngineID() || u.AuthoritativeEngineBoots != 1 {
		t.Error(u.SafeString())
	}
	cfg = config(t, "snmp.target.two="+conn.LocalAddr().String(), "snmp.target.two.community=pst", "snmp.target.two.kind=inform")
	if err := a.Apply(*cfg); err != nil {
		t.Fatal(err)
	}
	a.Notifier().Send(x)
	b, from := receive()
	p, err = v2c("pst").UnmarshalTrap(b, false)
	if err != nil || p.Community != "pst" || p.PDUType != gosnmp.InformRequest || r.words(p) != "InformRequest "+want {
		t.Fatalf("%v: %s", err, r.words(p))
	}
	m, err := ber.Peek(b)
	if err != nil {
		t.Fatal(err)
	}
	m.PDU.Tag = byte(gosnmp.GetResponse)
	answer := ber.Append(ber.AppendInt(nil, ber.Version2c), ber.TagOctetString, m.Community)
	answer = ber.Append(nil, ber.TagSequence, ber.Append(answer, m.PDU.Tag, m.PDU.Content))
	if _, err := conn.WriteTo(answer, from); err != nil {
		t.Fatal(err)
	}
	a.Close(t.Context())
	if s := a.Stats(); s.NotificationsSent != 1 || s.NotificationsAcknowledged != 1 || s.NotificationsFailed > 0 {
		t.Errorf("%+v", s)
	}
}

// TestWire_Moved: traps follow the name of their receiver, since no failure shows that its address has changed.
func TestWire_Moved(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, port, _ := net.SplitHostPort(conn.LocalAddr().String())
	now := time.Unix(1_700_000_000, 0)
	for host, follows := range map[string]bool{"localhost": true, "127.0.0.1": false} {
		cfg := config(t, "snmp.target.t="+host+":"+port, "snmp.target.t.community=pst")
		w := udpSender{spec: newTargetSpec("t", "n", cfg), now: func() time.Time { return now }}
		for i, wait := range []time.Duration{0, time.Second, time.Hour} {
			before := w.codec
			now = now.Add(wait)
			if err := w.send(t.Context(), &event{Notification: numbered(1)}, time.Second); err != nil {
				t.Fatal(err)
			}
			if i > 0 && (w.codec != before) != (follows && wait == time.Hour) {
				t.Errorf("%s after %v: resolved again %v", host, wait, w.codec != before)
			}
		}
		w.close()
	}
}

// TestWire_Families: an agent with addresses of one family reaches receivers of the other.
func TestWire_Families(t *testing.T) {
	for listen, at := range map[string]string{"127.0.0.1:0": "[::1]:0", "[::1]:0": "127.0.0.1:0", "127.0.0.1:0,[::1]:0": "[::1]:0"} {
		conn, err := net.ListenPacket("udp", at)
		if err != nil {
			t.Fatal(err)
		}
		cfg := config(t, "snmp.listen="+listen, "snmp.community.c=one", "snmp.target.t="+conn.LocalAddr().String(), "snmp.target.t.community=pst")
		w := udpSender{spec: newTargetSpec("t", "n", cfg), now: time.Now}
		if err := w.send(t.Context(), &event{Notification: numbered(1)}, time.Second); err != nil {
			t.Errorf("from %s to %s: %v", listen, at, err)
		}
		w.close()
		_ = conn.Close()
	}
}

// TestWire_Refused: a trap to a host where no program listens has failed, each time.
func TestWire_Refused(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
	cfg := config(t, "snmp.target.t="+conn.LocalAddr().String(), "snmp.target.t.community=pst")
	w := udpSender{spec: newTargetSpec("t", "n", cfg), now: time.Now}
	for range 4 {
		if err := w.send(t.Context(), &event{Notification: numbered(1)}, time.Second); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Error(err)
		}
	}
}

// TestWire_Silent: the error of an inform without an answer names what is missing.
func TestWire_Silent(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	cfg := config(t, "snmp.target.t="+conn.LocalAddr().String(), "snmp.target.t.community=pst", "snmp.target.t.kind=inform")
	w := udpSender{spec: newTargetSpec("t", "n", cfg), now: time.Now}
	err = w.send(t.Context(), &event{Notification: numbered(1)}, time.Second)
	if err == nil || err.Error() != "snmp: no acknowledgement within 1s" {
		t.Error(err)
	}
}

// TestSend_RepeatNumber: an older alarm that the rate limit held back does not come between the
// attempts to send another, which keeps its number.
func TestSend_RepeatNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &receiver{}
		n, _ := startNotifier(t, r, "", 1)
		flap, other := numbered(1), numbered(2)
		flap.Alarm, other.Alarm = "flaps", "other"
		n.Send(flap)
		synctest.Wait()
		flap.Cleared = true
		n.Send(flap)
		r.fails = 40
		n.Send(other)
		<-time.After(2 * time.Minute)
		n.close(t.Context())
		got := r.sent()
		if last := len(got) - 1; last != 42 || !strings.HasPrefix(got[41], "2:+other") || !strings.HasPrefix(got[42], "3:-flaps") {
			t.Errorf("%q", got)
		}
	})
}
