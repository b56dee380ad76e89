//go:build integration

package soak

import (
	"fmt"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

const identityConfig = `
passwd.password_file = passwd
passwd.user.bob = secret
plugins.jwt = on
jwt.main.issuer = <web>
jwt.main.audience = soak
jwt.main.refresh_interval = 5
jwt.main.mountpoint = '${sub}'
jwt.main.publish = 'jwt/#'
jwt.main.subscribe = 'jwt/#'
plugins.ldap = on
ldap.url = <ldap>
ldap.base_dn = o=soak
ldap.group_base_dn = o=soak
ldap.user_filter = '(cn=${username})'
ldap.username_attribute = cn
ldap.timeout = 30s
ban.flapping.max_connects = 3
ban.flapping.window = 5
ban.flapping.duration = 5
`

func login(id, user, password string) packet.Connect {
	return packet.Connect{ClientID: id, CleanStart: true, HasUsername: true, Username: user, HasPassword: true, Password: []byte(password)}
}

// echo connects a client that receives its own message below prefix. The caller closes it.
func (p *process) echo(t *testing.T, c packet.Connect, prefix string) *brokertest.Client {
	t.Helper()
	topic := prefix + "/" + c.ClientID
	client := p.subscriber(t, c, topic)
	send(t, client, topic, "x")
	receive(t, client, topic)
	return client
}

// attempt connects, disconnects, and returns the code of the CONNACK.
func (p *process) attempt(t *testing.T, c packet.Connect) mqtt.ReasonCode {
	t.Helper()
	c.Version = mqtt.V5
	client := brokertest.NewClient(t, p.dial(t, false), c.Version)
	defer client.Close()
	client.Send(&c)
	return brokertest.Next[*packet.Connack](client).Code
}

// logins logs clients in with a configured password and at the directory.
func logins(t *testing.T, p *process) func(int) {
	p.command(t, "role/add?role=staff")
	p.command(t, "role/allow?role=staff&topic=ldap/%%23")
	return func(n int) {
		p.echo(t, login(fmt.Sprint("passwd-", n), "bob", "secret"), "passwd").Close()
		p.echo(t, login(fmt.Sprint("ldap-", n), "alice", "secret"), "ldap").Close()
	}
}

// users creates a user with a role, and deletes both while the user is connected.
func users(t *testing.T, p *process) func(int) {
	return func(n int) {
		name := fmt.Sprint("user-", n)
		p.command(t, "role/add?role=%s", name)
		p.command(t, "role/allow?role=%s&topic=users/%[1]s", name)
		p.command(t, "user/add?username=%s&password=secret&roles=%[1]s", name)
		client := p.echo(t, login(name, name, "secret"), "users")
		defer client.Close()
		p.command(t, "user/delete?username=%s", name)
		client.Ended()
		p.command(t, "role/delete?role=%s", name)
	}
}

// tenants logs clients in with tokens: into a tenant that stays, and into a new one that is then deleted.
func tenants(t *testing.T, p *process) func(int) {
	p.command(t, "tenant/add?mountpoint=permanent&max_connections=50&max_message_rate=100&max_queued_bytes=1MB")
	return func(n int) {
		name := fmt.Sprint("tenant-", n)
		p.echo(t, login(name, "token", p.servers.token("permanent")), "jwt").Close()
		p.command(t, "tenant/add?mountpoint=%s&max_connections=1&max_message_rate=100", name)
		defer p.echo(t, login(name, "token", p.servers.token(name)), "jwt").Close()
		if code := p.attempt(t, login("second", "token", p.servers.token(name))); code != mqtt.QuotaExceeded {
			t.Fatalf("a connection above the limit of %s got %v", name, code)
		}
		p.command(t, "tenant/delete?mountpoint=%s&--release", name)
	}
}

// bans adds and lifts a ban, and lets a flapping client earn one that expires.
func bans(t *testing.T, p *process) func(int) {
	return func(n int) {
		client := p.connect(t, false, clean("banned-", n))
		defer client.Close()
		p.command(t, "ban/add?client-id=banned-%d", n)
		client.Ended()
		p.command(t, "ban/delete?client-id=banned-%d", n)
		await(t, "a ban for flapping", func() bool { return p.attempt(t, clean("flapping-", n)) == mqtt.Banned })
	}
}
