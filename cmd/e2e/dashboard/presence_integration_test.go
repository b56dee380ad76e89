//go:build integration

package dashboard

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func init() {
	settings := func(*testing.T) []string { return []string{"presence.lifts.clients=lift-*"} }
	tasks = append(tasks, task{name: "presence", settings: settings, run: findAbsentClient})
}

// findAbsentClient: the operator sees that a client has left, when and why.
func findAbsentClient(t *testing.T, s *site) {
	c, _ := s.connect(t, packet.Connect{ClientID: "lift-3", CleanStart: true})
	s.logIn("view")
	s.Click(`#nav a[href="#/presence"]`)
	s.Sees("tbody", "lift-3", "online")
	c.Close()
	s.Click(`.tabs a[href="#/presence?state=offline"]`)
	s.Sees("tbody", "lift-3", "offline", "ago", "without DISCONNECT")
	s.inspect("presence")
}
