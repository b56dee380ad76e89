package simulation

import (
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// importUser returns the command that adds a user. Mosquitto's SHA-512 hash is much cheaper than Argon2.
func importUser(name string) []string {
	const salt = "twelve bytes"
	sum, encode := sha512.Sum512([]byte(password+salt)), base64.StdEncoding.EncodeToString
	return []string{"user", "import", fmt.Sprintf("source=%s:$6$%s$%s\n", name, encode([]byte(salt)), encode(sum[:]))}
}

// configure runs a command before the first fault.
func (w *world) configure(m *machine, words ...string) {
	w.await(NoService, func() error {
		_, err := m.admin(words...)
		return err
	})
}

// addDeviceUser adds the user of the clients, with a role that permits only their topics.
func (w *world) addDeviceUser(m *machine, mountpoint string) {
	commands := [][]string{importUser(username), {"role", "add", "role=device"}, {"user", "grant", "username=" + username, "role=device"}}
	for _, topic := range []string{"t/#", "$stream/log", "$queue/jobs"} {
		commands = append(commands, []string{"role", "allow", "role=device", "topic=" + topic})
	}
	for _, words := range commands {
		if mountpoint != "" {
			words = append(words, "mountpoint="+mountpoint)
		}
		w.configure(m, words...)
	}
}

// changeUsers adds and deletes users at any node. In the end all nodes must agree on who can log in, and a change that
// was confirmed must be in effect.
func (w *world) changeUsers() {
	exists := map[string]*bool{} // nil = unknown
	w.clients.Go(func() {
		for r, i := w.rand("users"), 0; w.awaitBurst(r, 3); i++ {
			name := fmt.Sprint("user", r.IntN(i+1))
			words, adds := []string{"user", "delete", "username=" + name}, exists[name] == nil || !*exists[name]
			if adds {
				name = fmt.Sprint("user", i)
				words = importUser(name)
			}
			m := pick(r, w.members()...)
			res, err := m.admin(words...)
			answer, _ := res.(admin.Text)
			w.history.Add(history.Event{Kind: history.Command, Client: name, Node: m.number, Text: fmt.Sprintf("user %s: %q %v", words[1], answer, err)})
			exists[name] = nil
			if err == nil {
				exists[name] = &adds
				w.report.cover("users changed")
			}
		}
	})
	w.checks = append(w.checks, func() {
		for _, name := range slices.Sorted(maps.Keys(exists)) {
			want := exists[name]
			for _, m := range w.members() {
				c := w.newClient(fmt.Sprint(name, "-", m.number))
				c.user, c.expiry, c.at = name, 0, m
				_, err := c.connect(packet.Connect{}, patience)
				c.close()
				if want == nil {
					want = new(err == nil)
				} else if *want != (err == nil) {
					w.report.addFindings(history.Finding{Rule: UserChange, Client: name,
						Text: fmt.Sprintf("%s should exist: %t, but its login at node %d gives the error %v", name, *want, m.number, err)})
				}
			}
		}
	})
}

// maxConnections is the tenant's limit on each node.
const maxConnections = 2

// tenant runs clients of a tenant on the topic of the others, and more of them than it may have. In the end the tenant
// must have exactly its limits available.
func (w *world) tenant() {
	first := w.members()[0]
	w.configure(first, strings.Fields(fmt.Sprintf("tenant add mountpoint=%s max_connections=%d max_message_rate=20 max_queued_bytes=10MB", tenantName, maxConnections))...)
	w.addDeviceUser(first, tenantName)
	s, p := w.newClient("tenant-subscriber"), w.newClient("tenant-publisher")
	s.tenant, p.tenant = true, true
	s.subscribe(plain("t/all")...)
	p.publish(to("t/all"))
	w.spawn("tenant-visitor", 3, func(c *client) {
		c.tenant, c.expiry = true, 0
		if _, err := c.connect(packet.Connect{}, patience); err == nil {
			c.receive(w.burst(c.rand, 8), ignore)
			c.close()
		}
	})
	w.checks = append(w.checks, func() {
		admitted, members := 2, w.members() // s and p are still connected
		for i := range len(members) * (maxConnections + 1) {
			c := w.newClient(fmt.Sprint("tenant-probe", i))
			c.tenant, c.expiry, c.at = true, 0, members[i%len(members)]
			if _, err := c.connect(packet.Connect{}, patience); err == nil {
				admitted++
			}
		}
		if want := len(members) * maxConnections; admitted != want {
			w.report.add(TenantLimit, "the tenant can have %d connections, not %d", admitted, want)
		}
		w.awaitWithin(5*time.Second, TenantLimit, func() error {
			return w.each(func(_ *machine, b *broker.Broker, _ *cluster.Cluster) error {
				for _, p := range b.Core().Ledger.Pools() {
					name := p.Budget().Name
					if n := p.UsedIn(tenantName); n < 0 || n > 0 && strings.HasPrefix(name, "queues") {
						return fmt.Errorf("the tenant is charged %d in the pool %s, and its queues are empty", n, name)
					}
				}
				return nil
			})
		})
	})
}
