package link

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// TestPort: the meshes of two nodes and a machine share one listener. Each dialler reaches the one that it wants, and
// learns when that is not there.
func TestPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, nodes: map[string]*member{}}
		port := NewPort()
		var door *Mesh // has the listener
		open := func(n membership.Node, machine bool, p *Port) *member {
			m := &member{world: w, id: n, run: 1, address: address(n), ups: map[*Link]bool{}}
			mesh, err := New(Config{
				Local: &Local{Trust: &Trust{Secret: "s", Plain: true}, Hello: func() Hello {
					return Hello{Cluster: "c", Node: n, Name: m.address, Incarnation: 1, Clock: time.Now()}
				}},
				Handler: m, Log: slog.New(slog.NewTextHandler(io.Discard, nil)), Port: p, Machine: machine,
				Dial: func(context.Context, string) (net.Conn, error) {
					x, y := net.Pipe()
					door.Accept(y)
					return x, nil
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			m.mesh = mesh
			return m
		}
		machine, home, guest := open(2, true, port), open(2, false, port), open(3, false, port)
		door = machine.mesh
		other, otherMachine := open(1, false, nil), open(1, true, nil)
		for _, m := range []*member{machine, home} { // the guest does not run yet
			m.mesh.Peers([]Peer{{Node: 1}})
		}
		other.mesh.Peers([]Peer{{Node: 2, Address: "port:1"}, {Node: 3, Address: "port:1"}})
		otherMachine.mesh.Peers([]Peer{{Node: 2, Address: "port:1"}})
		pass(2 * time.Second)
		up := func(m *member, n int) {
			t.Helper()
			w.mu.Lock()
			defer w.mu.Unlock()
			if len(m.ups) != n {
				t.Errorf("%s, machine %v, has %d links, want %d", m.address, m.mesh.config.Machine, len(m.ups), n)
			}
		}
		up(machine, 1)
		up(home, 1)
		up(other, 1)
		up(otherMachine, 1)
		if s := other.mesh.States()[1]; !errors.Is(s.Err, Elsewhere) {
			t.Errorf("a node that does not run: %v", s.Err)
		}
		guest.mesh.Peers([]Peer{{Node: 1}})
		pass(time.Second)
		up(guest, 1)
		up(other, 2)
		home.mesh.Close()
		pass(time.Second)
		up(home, 0)
		up(guest, 1)
		for _, m := range []*member{machine, guest, other, otherMachine} {
			m.mesh.Close()
		}
	})
}

// closedAfterHandshake is a connection that is closed when its handshake has just ended.
type closedAfterHandshake struct{ net.Conn }

func (c closedAfterHandshake) SetDeadline(t time.Time) error {
	if t.IsZero() {
		return net.ErrClosed
	}
	return c.Conn.SetDeadline(t)
}

// TestPort_ClosedAfterHandshake: such a connection does not keep Mesh.Close from returning.
func TestPort_ClosedAfterHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, nodes: map[string]*member{}}
		dialler, accepter := w.start(1, 1), w.start(2, 1)
		c := accepter.mesh.config
		c.Port, c.Local.Judge = NewPort(), nil
		mesh, err := New(c)
		if err != nil {
			t.Fatal(err)
		}
		mesh.Peers([]Peer{{Node: 1}})
		dialler.mesh.Peers([]Peer{{Node: 2}})
		defer dialler.mesh.Close()
		x, y := net.Pipe()
		mesh.Accept(closedAfterHandshake{y})
		if s, err := dialler.mesh.config.Local.dialled(t.Context(), x, "node2", Target{Node: 2}); err == nil {
			_ = s.Close()
		}
		mesh.Close() // synctest reports a deadlock
	})
}

// TestPort_EarlierIncarnation: a node that is still stopping does not take the port from its successor.
func TestPort_EarlierIncarnation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, nodes: map[string]*member{}}
		c := w.start(2, 1).mesh.config
		c.Port, c.Local.Judge = NewPort(), nil
		start := func() *Mesh {
			mesh, err := New(c)
			if err != nil {
				t.Fatal(err)
			}
			mesh.Peers(nil)
			return mesh
		}
		earlier, later := start(), start()
		defer later.Close()
		earlier.Peers(nil)
		earlier.Close()
		if c.Port.meshes[later.target()] != later {
			t.Error("the port does not lead to the later incarnation")
		}
	})
}
