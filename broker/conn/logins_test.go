package conn

import (
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
)

// TestLogins_Crowd: among connections of one network that do not log in, a client that has sent
// CONNECT and waits for the answer is no likelier to go than any other one.
func TestLogins_Crowd(t *testing.T) {
	s := new(Server)
	gone := 0
	for range 200 {
		var l logins
		for range 15 {
			l.enter(idle(s), nil, 100)
		}
		client := idle(s)
		l.enter(client, nil, 100)
		l.addInput(client, 60)
		if l.enter(idle(s), nil, 0) == client {
			gone++
		}
	}
	if gone > 60 {
		t.Errorf("it went in %d of 200 cases, want about 12", gone)
	}
}

// idle returns a connection that has sent nothing.
func idle(s *Server) *Conn {
	c := new(Conn)
	c.srv, c.info = s, new(hook.Client)
	return c
}
