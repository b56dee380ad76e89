package session

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// twin is a machine that is given a stream packet by packet, or, with bursts, as much at once as it takes.
type twin struct {
	*Machine
	bursts bool
	took   int // packets taken together
	owed   []Slot
	batch  store.Batch
}

// feed gives the twin what p holds and answers it. The error ends a connection.
func (w *twin) feed(p []byte) error {
	d := packet.Decoder{Version: w.version}
	for len(p) > 0 {
		if w.bursts {
			acks := packet.FindAcks(p)
			if n := w.Acknowledge(t0, acks, &w.batch); n > 0 {
				w.took += n
				p = p[len(acks)/acks.Len()*n:]
				continue
			}
		}
		pkt, n, err := d.Decode(p)
		if err != nil {
			return err
		}
		input := p
		p = p[n:]
		ev, err := w.Receive(t0, pkt, &w.batch)
		if err != nil {
			return err
		}
		if ev.Kind == None {
			continue
		}
		pub, publishes := ev.Packet.(*packet.Publish)
		if !publishes || pub.QoS > 0 {
			w.owed = append(w.owed, ev.Slot)
		}
		if w.bursts && publishes {
			p = w.follow(input, n, pub, ev.Slot)
		}
	}
	for len(w.owed) > 0 {
		n := 1
		for w.bursts && n < len(w.owed) && w.owed[n] == w.owed[0]+Slot(n) {
			n++
		}
		w.RespondBurst(w.owed[0], n, mqtt.Success)
		w.owed = w.owed[n:]
	}
	return nil
}

// follow takes the packets of p that are like the first, which has n bytes, and returns the rest.
func (w *twin) follow(p []byte, n int, pub *packet.Publish, first Slot) []byte {
	var burst packet.Burst
	burst.Begin(&mqtt.Message{Topic: pub.Topic}, pub, p[:n], w.version)
	burst.Extend(p, len(p), func(id uint16, size int) bool { return w.ReceiveAlike(pub.QoS, id, size) })
	w.took += burst.Count - 1
	for i := 1; pub.QoS > 0 && i < burst.Count; i++ {
		w.owed = append(w.owed, first+Slot(i))
	}
	return p[len(burst.Packets):]
}

// anything is some packets of a client that mostly keeps to the protocol.
func anything(rnd *rand.Rand, v mqtt.Version) (p []byte) {
	q := mqtt.QoS(rnd.IntN(3))
	for range rnd.IntN(12) {
		id := packet.Ack{PacketID: uint16(1 + rnd.IntN(8))}
		switch rnd.IntN(12) {
		case 0:
			q = mqtt.QoS(rnd.IntN(3))
		case 1, 2:
			p = (&packet.Puback{Ack: id}).Append(p, v)
		case 3, 4:
			p = (&packet.Pubrec{Ack: id}).Append(p, v)
		case 5, 6:
			p = (&packet.Pubcomp{Ack: id}).Append(p, v)
		case 7:
			p = (&packet.Pubrel{Ack: id}).Append(p, v)
		default:
			p = (&packet.Publish{QoS: q, Topic: "t", PacketID: id.PacketID, Payload: make([]byte, rnd.IntN(3))}).Append(p, v)
		}
	}
	return p
}

// accepted shows the identifiers of QoS 2 messages that were accepted.
func accepted(s *State) string {
	var list []uint16
	for id := range uint16(16) {
		if s.inbound.has(id) {
			list = append(list, id)
		}
	}
	return fmt.Sprint(list)
}

// TestBurst_Model: what is taken together has the effect of one packet after the other.
func TestBurst_Model(t *testing.T) {
	took := 0
	for seed := range uint64(3000) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		v := []mqtt.Version{mqtt.V311, mqtt.V5}[rnd.IntN(2)]
		limit, persistent := func(p *Params) { p.ReceiveMaximum = 1 + rnd.IntN(20) }, rnd.IntN(4) == 0
		twins := [2]*twin{{}, {bursts: true}}
		for i, w := range twins {
			w.Machine, _ = connected(t, v, limit)
			w.st.stored, w.params.ReceiveMaximum = persistent, twins[0].params.ReceiveMaximum
			twins[i] = w
		}
		for range 8 {
			p, q := anything(rnd, v), mqtt.QoS(rnd.IntN(3))
			var errs [2]error
			for i, w := range twins {
				w.Deliver(t0, message(w.st.NextNumber(q), q), &w.batch)
				errs[i] = w.feed(p)
				w.Flow(t0, &w.batch)
			}
			one, all := twins[0], twins[1]
			if fmt.Sprint(errs[0]) != fmt.Sprint(errs[1]) {
				t.Fatalf("seed %d: % x: %v, together %v", seed, p, errs[0], errs[1])
			}
			if !bytes.Equal(one.Output(), all.Output()) || one.awaiting != all.awaiting || one.st.Inflight() != all.st.Inflight() ||
				accepted(one.st) != accepted(all.st) || len(one.batch.Ops) != len(all.batch.Ops) {
				t.Fatalf("seed %d: % x: output\n% x, together\n% x; %d and %d awaited, %d and %d in flight, %s and %s accepted, %d and %d changes", seed, p,
					one.Output(), all.Output(), one.awaiting, all.awaiting, one.st.Inflight(), all.st.Inflight(), accepted(one.st), accepted(all.st),
					len(one.batch.Ops), len(all.batch.Ops))
			}
			if a, b := takeTally(one.Machine), takeTally(all.Machine); a.Sent != b.Sent || a.Completed != b.Completed || a.Unknown != b.Unknown {
				t.Fatalf("seed %d: % x: %+v, together %+v", seed, p, a, b)
			}
			if errs[0] != nil {
				break
			}
		}
		took += twins[1].took
	}
	if took < 1000 {
		t.Errorf("only %d packets were taken together", took)
	}
}

// TestAcknowledge_ZeroAlloc: what a client acknowledges costs no memory.
func TestAcknowledge_ZeroAlloc(t *testing.T) {
	m, _ := connected(t, mqtt.V311, nil)
	var b store.Batch
	buf, ack := NewOutput(1024), make([]byte, 0, 64)
	it := message(1, mqtt.ExactlyOnce)
	n := testing.AllocsPerRun(100, func() {
		m.Lend(buf)
		m.Deliver(t0, it, &b)
		id := packet.Ack{PacketID: numberID(it.Number)}
		it.Number++
		rec, comp, rel := packet.Pubrec{Ack: id}, packet.Pubcomp{Ack: id}, packet.Pubrel{Ack: id}
		m.st.accept(id.PacketID)
		took := m.Acknowledge(t0, packet.FindAcks(rec.Append(ack, m.version)), &b)
		took += m.Acknowledge(t0, packet.FindAcks(comp.Append(ack, m.version)), &b)
		if took += m.Acknowledge(t0, packet.FindAcks(rel.Append(ack, m.version)), &b); took != 3 {
			t.Fatalf("%d of 3 were expected", took)
		}
		m.Taken(len(m.Output()))
	})
	if n != 0 {
		t.Errorf("%v allocations per message", n)
	}
}
