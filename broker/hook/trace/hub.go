package trace

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Hub passes events of connections to the running traces. The zero value is ready. Safe for
// concurrent use.
type Hub struct {
	list atomic.Pointer[[]*tracer] // nil = no trace runs; the list is immutable
	mu   sync.Mutex                // held during changes of list
}

// On reports whether a trace is running. Connections check it before they report an event.
func (h *Hub) On() bool { return h.list.Load() != nil }

// all returns the traces.
func (h *Hub) all() []*tracer {
	if l := h.list.Load(); l != nil {
		return *l
	}
	return nil
}

// Received reports a packet from a client. raw has its bytes, topic the name for a PUBLISH with an
// alias. Nothing is retained.
func (h *Hub) Received(now time.Time, c *hook.Client, mountpoint string, v mqtt.Version, p packet.Packet,
	raw []byte, topic string) {
	key := c.Key
	if x, ok := p.(*packet.Connect); ok { // c has no key yet
		key = mqtt.SessionKey{Mountpoint: mountpoint, ClientID: x.ClientID}
	}
	for _, w := range h.all() {
		w.received(now, c, key, v, p, raw, topic)
	}
}

// Output is a part of the bytes sent to a client.
type Output struct {
	Version mqtt.Version
	Bytes   [][]byte
	Begins  bool                      // the first byte begins a packet
	Alias   func(alias uint16) string // topic name of an alias
}

// Sent reports bytes that were written to a client's socket. Nothing is retained.
func (h *Hub) Sent(now time.Time, c *hook.Client, o *Output) {
	for _, w := range h.all() {
		w.sent(now, c, o)
	}
}

// Closed reports the end of a client's connection. err may be nil.
func (h *Hub) Closed(now time.Time, c *hook.Client, err error) {
	for _, w := range h.all() {
		w.closed(now, c, err)
	}
}

// Dropped reports that a message for a client was dropped.
func (h *Hub) Dropped(now time.Time, key mqtt.SessionKey, m *mqtt.Message, r mqtt.DropReason) {
	for _, w := range h.all() {
		w.dropped(now, key, m, r)
	}
}

// Refused reports that a client was refused an action.
func (h *Hub) Refused(c *hook.Client, r *Refusal) {
	for _, w := range h.all() {
		w.refused(c, r)
	}
}

// Recorder returns a function that records calls of hooks about a client and topics. It is nil if
// no trace matches them.
func (h *Hub) Recorder(c *hook.Client, topics ...string) hook.Recorder {
	var to []*tracer
	for _, w := range h.all() {
		if w.matchesClient(c, c.Key) && w.matchesTopic(topics...) {
			to = append(to, w)
		}
	}
	if to == nil {
		return nil
	}
	return func(call hook.Call) {
		for _, w := range to {
			w.called(c, call)
		}
	}
}

// run writes the events of w to out until ctx ends, out fails, or w reaches its limit. It writes
// first when w receives events.
func (h *Hub) run(ctx context.Context, w *tracer, first []byte, out io.Writer) error {
	h.change(func(l []*tracer) []*tracer { return append(l, w) })
	defer h.change(func(l []*tracer) []*tracer {
		return slices.DeleteFunc(l, func(x *tracer) bool { return x == w })
	})
	if _, err := out.Write(first); err != nil {
		return err
	}
	for {
		select {
		case <-ctx.Done():
			select {
			case <-w.done: // report its reason even if ctx has ended too
				return w.drain(out)
			default:
				return nil
			}
		case p := <-w.out:
			if _, err := out.Write(p); err != nil {
				return err
			}
		case <-w.done:
			return w.drain(out)
		}
	}
}

// drain writes the events before the end of a trace and returns the reason for the end.
func (t *tracer) drain(out io.Writer) error {
	for len(t.out) > 0 {
		if _, err := out.Write(<-t.out); err != nil {
			return err
		}
	}
	return t.reason
}

func (h *Hub) change(f func([]*tracer) []*tracer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	next := f(slices.Clone(h.all()))
	if len(next) == 0 {
		h.list.Store(nil)
		return
	}
	h.list.Store(&next)
}

var errStopped = errors.New("trace stopped by trace stop_all")

// StopAll ends all traces and returns their number.
func (h *Hub) StopAll() int {
	l := h.all()
	for _, w := range l {
		w.stop(errStopped)
	}
	return len(l)
}
