package listener

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"github.com/lunemq/lunemq/broker/limits/ledger"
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

func TestMemory_NewHandshakeReplacesOnlySlowOne(t *testing.T) {
	x := newSecured(t, func(*Spec, *certtest.CA) {})
	x.mu.Lock()
	defer x.mu.Unlock()
	defer clear(x.pending)
	began := time.Now()
	excess := func(after time.Duration, fits bool) (e *handshake, isNew bool) {
		next := &handshake{since: began.Add(after)}
		e = x.excessHandshakeLocked(next, fits)
		return e, e == next
	}
	for range 9 {
		if e, _ := excess(0, false); e != nil {
			t.Fatalf("%d handshakes are too many", len(x.pending))
		}
		x.pending[&handshake{since: began}] = struct{}{}
	}
	if e, _ := excess(handshakeGrace, true); e != nil {
		t.Error("one is cancelled although there is room")
	}
	if _, isNew := excess(handshakeGrace/2, false); !isNew {
		t.Error("the new one is not cancelled")
	}
	if e, isNew := excess(handshakeGrace, false); e == nil || isNew {
		t.Error("no slow one is cancelled")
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
		if send(ping, maxEmpty+1) == nil {
			t.Error("a flood of pings is accepted")
		}
	})
}
