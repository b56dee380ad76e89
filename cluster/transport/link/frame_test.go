package link

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/cluster/membership"
)

// sample is a batch of all kinds and what should be read of it.
func sample(r *rand.Rand, n int) (*Batch, []Frame) {
	b, list := &Batch{}, []Frame{}
	var last [4]membership.Seq
	for range n {
		f := Frame{Kind: Kind(1 + r.IntN(int(kinds)-1)), Body: make([]byte, r.IntN(300))}
		if r.IntN(20) == 0 {
			f.Body = make([]byte, r.IntN(3*readSize))
		}
		for i := range f.Body {
			f.Body[i] = byte(r.Uint32())
		}
		cut := r.IntN(len(f.Body) + 1)
		if _, ok := f.Kind.numbered(); ok {
			l := lastOf(&last, f.Kind)
			if *l == 0 {
				*l = membership.FirstSeq(7)
			}
			*l += membership.Seq(1 + r.IntN(3))
			f.Seq = *l
			b.AddNumbered(f.Kind, f.Seq, f.Body[:cut], f.Body[cut:])
		} else {
			b.Add(f.Kind, f.Body[:cut], f.Body[cut:])
		}
		list = append(list, f)
	}
	return b, list
}

func TestFrames_RoundTrip(t *testing.T) {
	for seed := range uint64(longtest.Pick(6, 50)) {
		r := rand.New(rand.NewPCG(seed, 1))
		b, want := sample(r, 1+r.IntN(200))
		var wire bytes.Buffer
		if err := b.flush(&wire); err != nil {
			t.Fatal(err)
		}
		from := io.Reader(&wire)
		if seed%2 == 1 {
			from = iotest.OneByteReader(from)
		}
		in := newReader(from, largest)
		for i, w := range want {
			f, err := in.next()
			if err != nil || f.Kind != w.Kind || f.Seq != w.Seq || !bytes.Equal(f.Body, w.Body) {
				t.Fatalf("seed %d, frame %d: %v %v of %d bytes, %v; want %v %v of %d bytes", seed, i, f.Kind, f.Seq, len(f.Body), err, w.Kind, w.Seq, len(w.Body))
			}
		}
		if _, err := in.next(); err != io.EOF || in.waits() {
			t.Fatalf("after the last frame: %v", err)
		}
	}
}

// A message costs at most 12 bytes beside its body, the usual one no more than 6.
func TestFrames_Overhead(t *testing.T) {
	b := &Batch{}
	body := make([]byte, 150)
	s := membership.FirstSeq(200_000)
	size := 0
	for i := range 1000 {
		s++
		b.AddNumbered(Publish1, s, body, nil)
		over := b.size - size - len(body)
		if size = b.size; over > 12 || i > 0 && over > 6 {
			t.Fatalf("message %d costs %d bytes", i, over)
		}
	}
}

func TestFrames_Refused(t *testing.T) {
	for name, c := range map[string]struct {
		wire  []byte
		limit int
	}{
		"kind 0":               {[]byte{0, 0}, 100},
		"a kind of the future": {[]byte{byte(kinds), 0}, 100},
		"too long":             {[]byte{byte(Gossip), 101}, 100},
		"endless length":       {[]byte{byte(Gossip), 0x80, 0x80, 0x80, 0x80, 0x80, 0x80}, largest},
		"no number":            {[]byte{byte(Publish1), 0}, 100},
		"the same number":      {[]byte{byte(Publish1), 1, 0}, 100},
		"a number that wraps":  {[]byte{byte(Ack1), 1, 1, byte(Ack1), 10, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1}, 100},
	} {
		in := newReader(bytes.NewReader(c.wire), c.limit)
		var err error
		for err == nil {
			_, err = in.next()
		}
		if !errors.Is(err, errFrame) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A length alone takes no memory.
func TestFrames_Promise(t *testing.T) {
	in := newReader(io.MultiReader(bytes.NewReader([]byte{byte(Gossip), 0x80, 0x80, 0x80, 0x80, 0x04}), bytes.NewReader(make([]byte, 1<<20))), largest)
	if _, err := in.next(); err != io.EOF {
		t.Fatal(err)
	}
	if c := cap(in.buf); c > 4<<20 {
		t.Errorf("%d bytes for a megabyte of a frame that says a gigabyte", c)
	}
}

func FuzzFrames(f *testing.F) {
	b, _ := sample(rand.New(rand.NewPCG(1, 1)), 20)
	var wire bytes.Buffer
	_ = b.flush(&wire)
	f.Add(wire.Bytes())
	f.Fuzz(func(t *testing.T, p []byte) {
		in := newReader(iotest.HalfReader(bytes.NewReader(p)), 1<<16)
		for {
			frame, err := in.next()
			if err != nil {
				return
			}
			again := &Batch{}
			if _, ok := frame.Kind.numbered(); ok {
				again.AddNumbered(frame.Kind, frame.Seq, frame.Body, nil)
			} else {
				again.Add(frame.Kind, frame.Body, nil)
			}
			var w bytes.Buffer
			_ = again.flush(&w)
			back, err := newReader(&w, largest).next()
			if err != nil || back.Kind != frame.Kind || back.Seq != frame.Seq || !bytes.Equal(back.Body, frame.Body) {
				t.Fatalf("%v became %v, %v", frame, back, err)
			}
		}
	})
}

func FuzzHello(f *testing.F) {
	h := Hello{Oldest: 1, Newest: 4, Cluster: "lunemq", Node: 7, Name: "lunemq@10.0.0.1", Build: "1.0", Incarnation: 3, Revision: 12, Replicas: 3}
	f.Add(h.append(nil))
	f.Fuzz(func(t *testing.T, p []byte) {
		h, err := parseHello(p)
		if err != nil {
			return
		}
		back, err := parseHello(h.append(nil))
		if err != nil || !h.Clock.Equal(back.Clock) {
			t.Fatalf("%+v became %+v, %v", h, back, err)
		}
		h.Clock = back.Clock
		if h != back {
			t.Fatalf("%+v became %+v", h, back)
		}
	})
}

// What a later version says besides is passed over; what is missing is noticed.
func TestHello_Fields(t *testing.T) {
	h := Hello{Oldest: 1, Newest: 1, Node: 7, Cluster: "c", Name: "n"}
	p := h.append(nil)
	if _, err := parseHello(append(slices.Clone(p), 200, 3, 'n', 'e', 'w')); err != nil {
		t.Error(err)
	}
	for cut := range p {
		if _, err := parseHello(p[:cut]); !errors.Is(err, errHello) {
			t.Errorf("%d of %d bytes: %v", cut, len(p), err)
		}
	}
}
