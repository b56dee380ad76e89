package listener

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/netip"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/gobwas/ws"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/portguard"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

type fixedMemory struct{ pool *ledger.Pool }

func (fixedMemory) Admit() (*ledger.Hold, bool) { return nil, false }
func (m fixedMemory) HandshakeHold(netip.Addr) *ledger.Hold {
	return m.pool.Hold(ledger.Mountpoint(""))
}

func TestMemory_LimitsHandshakes(t *testing.T) {
	pool := new(ledger.Ledger).Pool(ledger.Budget{Limit: func() int64 { return 100 << 10 }})
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Memory, s.TLS.HandshakeTimeout = fixedMemory{pool}, time.Hour })
	record := append([]byte{recordHandshake, 3, 1, 0x40, 0, 1, 0, 0xff, 0}, make([]byte, maxRecord-4)...) // begins a long ClientHello
	start := func(input []byte) net.Conn {
		c, err := net.Dial("tcp", x.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		_, _ = c.Write(input)
		return c
	}
	first := start(record)
	until(t, func() bool { return pool.Used() > 0 })
	_, _ = first.Write(bytes.Repeat(record, 2))
	until(t, func() bool { return x.Active() == 0 && pool.Used() == 0 })
}

func TestMemory_WhichHandshakeIsCancelled(t *testing.T) {
	began := time.Now()
	from := func(host int, after time.Duration) *handshake {
		return &handshake{since: began.Add(after), peer: Peer{Remote: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(host)}), 1)}}
	}
	const none, theNew = -1, -2
	flood, storm := []int{1, 1, 1, 1, 1, 1, 1, 1, 2}, []int{1, 2, 3, 4, 5, 6, 7, 8, 9}
	for name, x := range map[string]struct {
		pending []int // hosts, oldest first
		next    *handshake
		fits    bool
		want    int // index in pending
	}{
		"they are few":               {flood[1:], from(1, time.Hour), false, none},
		"there is room":              {flood, from(1, time.Hour), true, none},
		"a storm of many networks":   {storm, from(10, handshakeGrace/2), false, theNew},
		"a slow one":                 {storm, from(10, handshakeGrace), false, 0},
		"a flood does not renew":     {flood, from(1, handshakeGrace/2), false, theNew},
		"a flood keeps nobody out":   {flood, from(3, handshakeGrace/2), false, 0},
		"a flood replaces no others": {append([]int{3}, flood...), from(1, time.Hour), false, 1},
	} {
		l := &Listener{max: 1000}
		var all []*handshake
		for i, host := range x.pending {
			all = append(all, from(host, time.Duration(i)))
			l.pending.add(all[i], all[i].peer.Remote.Addr())
		}
		e := l.excessHandshakeLocked(x.next, x.fits)
		got := slices.Index(all, e)
		if e == x.next {
			got = theNew
		}
		if got != x.want {
			t.Errorf("%s: got %d, want %d", name, got, x.want)
		}
		for _, e := range all {
			l.pending.remove(e)
		}
		if len(l.pending.count) > 0 {
			t.Errorf("%s: %v are still counted", name, l.pending.count)
		}
	}
}

func TestGate_LeavesAProcessor(t *testing.T) {
	if slots, processors := cap(NewGate().slots), runtime.GOMAXPROCS(0); slots < 1 || slots >= max(2, processors) {
		t.Errorf("%d handshakes at a time on %d processors", slots, processors)
	}
}

func TestGate_ListenersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := newGate(1)
		shake := func(g *Gate) time.Duration {
			waited, _ := g.acquire(time.Hour, nil)
			<-time.After(time.Second)
			g.release()
			return waited
		}
		busy := gate.lane()
		for range 50 {
			go shake(busy)
		}
		synctest.Wait()
		if waited := shake(gate.lane()); waited > time.Second {
			t.Errorf("the other listener has waited for %v", waited)
		}
		<-time.After(time.Minute)
	})
}

// TestGate_KnownAddressHasOwnLane: a tenant completes its HTTPS handshake while strangers fill their lane.
func TestGate_KnownAddressHasOwnLane(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.Gate, s.Guard = newGate(1), new(portguard.DefaultLimits()) })
	for round := range 2 {
		c, err := tls.Dial("tcp", x.Addr().String(), &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		a := <-x.arrivals
		portguard.Of(a.Conn).ProtectFor("acme")
		_, _ = c.Close(), a.Close()
		if round == 0 {
			x.spec.Gate.slots <- struct{}{}
		}
	}
}

func TestGate_ListenerCannotHoldAllCertificateChecks(t *testing.T) {
	gate := newGate(2)
	busy := gate.lane().forChains()
	for err := error(nil); err == nil; {
		_, err = busy.acquire(0, nil)
	}
	if _, err := gate.lane().forChains().acquire(0, nil); err != nil || busy.Active() != 2 {
		t.Errorf("with %d checks of another listener: %v", busy.Active(), err)
	}
}

func TestFrames_LimitsThoseWithoutData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := frames{max: 10, control: func(ws.OpCode, []byte) error { return nil }}
		const ping, message = "\x89\x80mask", "\x02\x81maskx\x80\x80mask"
		send := func(frame string, n int) error {
			<-time.After(time.Second)
			_, err := f.decode(bytes.Repeat([]byte(frame), n))
			return err
		}
		if err := errors.Join(send(ping, maxEmpty), send(ping, maxEmpty), send(message, 3*maxEmpty)); err != nil {
			t.Error(err)
		}
		if send(ping+"\x82\x81maskx", maxEmpty+1) == nil {
			t.Error("a flood of pings is accepted")
		}
	})
}

// TestTLS_LimitsInputWithoutData: application data of any length passes. Other input ends the connection after a few kB.
func TestTLS_LimitsInputWithoutData(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.CAFile = "" })
	data := make([]byte, 1<<20)
	client := tls.Client(dial(t, x.Listener), x.ca.Client())
	go func() { _, _ = client.Write(data) }()
	a := next(t, x.arrivals)
	defer a.Close()
	if !readFull(t, a.Conn, make([]byte, len(data)), string(data)) {
		t.Error("the data has not arrived")
	}

	near, far := net.Pipe()
	defer near.Close()
	go func() { _, _ = far.Write(bytes.Repeat(append([]byte{23, 3, 3, 4, 0}, data[:1024]...), 100)) }()
	if n, err := io.Copy(io.Discard, &handshakeConn{Conn: near}); !errors.Is(err, errNoData) || n > 2*maxWithoutData {
		t.Errorf("%v after %d bytes", err, n)
	}

	var in input
	padded := append([]byte{23, 3, 3, 64, 0}, data[:maxRecord]...)
	if in.count(padded); in.check() != nil {
		t.Error("one padded record is refused")
	}
	if in.count(padded); !errors.Is(in.check(), errNoData) {
		t.Error("a second one is accepted")
	}
}

// TestTLS_ReadsNoPartOfALaterRecord: crypto/tls would enlarge its buffer for a record that begins far from its start.
func TestTLS_ReadsNoPartOfALaterRecord(t *testing.T) {
	var stream []byte
	var ends []int
	for _, size := range []int{16000, 16400, 1, readAhead - 13, 16400, 0, 3000} {
		stream = append(append(stream, 23, 3, 3, byte(size>>8), byte(size)), make([]byte, size)...)
		ends = append(ends, len(stream))
	}
	var in input
	for at, emptyAt := 0, 0; at < len(stream); { // emptyAt is where the buffer was last empty
		n := min(in.readLimit(), len(stream)-at)
		for _, end := range ends {
			if at < end && end < at+n && end-emptyAt > readAhead {
				t.Fatalf("a record begins %d bytes into the buffer", end-emptyAt)
			}
		}
		in.count(stream[at : at+n])
		if at += n; slices.Contains(ends, at) {
			emptyAt = at
		}
	}
}

// TestTLS_TinyRecordsTakeTurns: their work adds up across reads, and ordinary records cause none.
func TestTLS_TinyRecordsTakeTurns(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.CAFile = "" })
	for size, paced := range map[int]bool{1: true, 100: false, maxRecord: false} {
		const records = 100
		client := tls.Client(dial(t, x.Listener), x.ca.Client())
		go func() { _ = client.Handshake() }()
		a := next(t, x.arrivals) // first, because records that are read with the handshake count only in part
		go func() {
			for range records {
				_, _ = client.Write(make([]byte, size))
			}
		}()
		readFull(t, a.Conn, make([]byte, records*size), string(make([]byte, records*size)))
		if f := a.Conn.(*tlsConn).below.framing; f.turns == nil || f.work >= records*recordCost != paced {
			t.Errorf("records of %d bytes: %+v", size, f)
		}
		_ = a.Close()
	}
}

// TestTLS_LimitsRecordsWithoutData: any number of small records with data passes, however they are cut. Those between them are limited.
func TestTLS_LimitsRecordsWithoutData(t *testing.T) {
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.CAFile = "" })
	data := make([]byte, 5000)
	client := tls.Client(dial(t, x.Listener), x.ca.Client())
	go func() {
		for i := range data {
			_, _ = client.Write(data[i : i+1])
		}
	}()
	a := next(t, x.arrivals)
	defer a.Close()
	if !readFull(t, a.Conn, make([]byte, len(data)), string(data)) {
		t.Error("the data has not arrived")
	}

	synctest.Test(t, func(t *testing.T) {
		var in input
		send := func(others int) error {
			for range others {
				for piece := range slices.Chunk(bytes.Repeat([]byte{23, 3, 3, 0, 2, 0, 0}, 2), 3) {
					in.count(piece)
				}
				in.delivered()
			}
			return in.check()
		}
		for range 3 {
			if time.Sleep(time.Second); send(maxOtherRecords) != nil {
				t.Fatal("input within the limit is refused")
			}
		}
		if err := send(1); !errors.Is(err, errOtherRecords) {
			t.Errorf("above the limit: %v", err)
		}
	})
}

func TestPeer_HandshakeBytes(t *testing.T) {
	x := newSecured(t, func(*Spec, *certtest.CA) {})
	if p := x.admitted(x.ca.Client()); p.HandshakeBytes != 0 {
		t.Errorf("an ordinary handshake keeps %d bytes", p.HandshakeBytes)
	}
	c := x.ca.Client()
	c.ServerName, c.InsecureSkipVerify = strings.Repeat("x", 20_000), true
	if p := x.admitted(c); p.HandshakeBytes < 2*len(c.ServerName) {
		t.Errorf("a long server name: %d bytes", p.HandshakeBytes)
	}

	x = newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.Require = true })
	other := x.ca.Issue(t, "other", func(c *x509.Certificate) { c.URIs = slices.Repeat([]*url.URL{{Path: "x"}}, 200) })
	chain := x.ca.Issue(t, "device", nil).TLS()
	chain.Certificate = append(chain.Certificate, other.TLS().Certificate...)
	c = x.ca.Client()
	c.Certificates = []tls.Certificate{chain}
	if p := x.admitted(c); p.HandshakeBytes < 200*int(unsafe.Sizeof(url.URL{})) {
		t.Errorf("a further certificate with many names: %d bytes", p.HandshakeBytes)
	}
}

// TestPeer_CertBytes: a certificate shares its memory with the others that the client has sent.
func TestPeer_CertBytes(t *testing.T) {
	const padding = 20_000
	x := newSecured(t, func(s *Spec, _ *certtest.CA) { s.TLS.Require = true })
	other := x.ca.Issue(t, strings.Repeat("x", padding), func(c *x509.Certificate) { c.DNSNames = nil })
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		chain, c := x.ca.Issue(t, "device", nil).TLS(), x.ca.Client()
		chain.Certificate = append(chain.Certificate, other.TLS().Certificate...)
		c.Certificates, c.MaxVersion = []tls.Certificate{chain}, version
		if p := x.admitted(c); p.CertBytes() < padding {
			t.Errorf("%s: %d bytes", tls.VersionName(version), p.CertBytes())
		}
	}
}

// TestTenant_MoreListenersGiveNoMore covers the slots for certificate checks, and the connections that are not logged in.
func TestTenant_MoreListenersGiveNoMore(t *testing.T) {
	gate, limits := newGate(2), NewLimits(3600, 0)
	open := func(mountpoint string) *Listener {
		l, _ := opened(t, "127.0.0.1:0", func(s *Spec) {
			s.Gate, s.Limits, s.Mountpoint, s.MaxConnections, s.OfTenant = gate, limits, mountpoint, 0, func() bool { return true }
		})
		return l
	}
	first, second, other := open("acme"), open("acme"), open("beta")
	for _, l := range []*Listener{first, second} {
		for err := error(nil); err == nil; {
			_, err = l.spec.Gate.forChains().acquire(0, nil)
		}
	}
	if _, err := other.spec.Gate.forChains().acquire(0, nil); err != nil {
		t.Errorf("the other tenant: %v", err)
	}
	free := func(l *Listener) int {
		n, _ := l.FreeForLogins()
		return n
	}
	if free(first)+free(second) != free(other) {
		t.Errorf("two listeners have room for %d logins each, and a single one for %d", free(first), free(other))
	}
	second.Close()
	second.Close()
	if free(first) != free(other) {
		t.Errorf("after one is closed, the other has room for %d", free(first))
	}
}
