package ldap

import (
	"net"
	"testing"
	"time"

	ldaplib "github.com/go-ldap/ldap/v3"
)

func TestPool_ReusesAndClosesConnections(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	p := &pool{config: &Config{Timeout: time.Minute}, endpoint: endpoint{address: server.Addr().String()}, slots: make(chan struct{}, 1)}
	var used []*ldaplib.Conn
	request := func(failing *ldaplib.Conn) *ldaplib.Conn {
		t.Helper()
		err := p.do(t.Context(), func(c *ldaplib.Conn) error {
			if used = append(used, c); c == failing {
				return net.ErrClosed
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return used[len(used)-1]
	}
	first := request(nil)
	if request(nil) != first {
		t.Error("the idle connection is not reused")
	}
	second := request(first) // is repeated on a new connection
	p.idle[0].opened = time.Now().Add(-maxAge)
	if request(nil) != second || request(nil) == second {
		t.Error("an old connection should serve one last request")
	}
	p.idle[0].used = time.Now().Add(-maxIdle)
	if stale := p.idle[0].Conn; request(nil) == stale {
		t.Error("a connection is reused after a long pause")
	}
	p.close()
	for i, c := range used {
		if !c.IsClosing() {
			t.Errorf("the connection of request %d stays open", i)
		}
	}
}

func TestDirectory_FailedServerMustAcceptANewConnection(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	d := newDirectory(&Config{URLs: []string{"ldap://" + listener.Addr().String()}, MaxConnections: 1, Timeout: time.Minute}, nil)
	defer d.close()
	s := d.servers[0]
	search := func(meanwhile func()) (used *ldaplib.Conn) {
		t.Helper()
		err := s.searches.do(t.Context(), func(c *ldaplib.Conn) error {
			used = c
			meanwhile()
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return used
	}
	bindFails := func() { _ = d.ask(func(*server) error { return net.ErrClosed }) }
	idle := search(func() {})
	bindFails()
	busy := search(bindFails)
	if busy == idle {
		t.Error("a connection that was idle during the failure is reused")
	}
	if search(func() {}) == busy {
		t.Error("a connection that was in use during the failure is reused")
	}
}
