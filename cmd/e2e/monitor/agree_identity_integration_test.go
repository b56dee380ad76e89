//go:build integration

package monitor

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

func login(user, password string) packet.Connect {
	return packet.Connect{Username: user, HasUsername: true, Password: []byte(password), HasPassword: true}
}

// users stores a user, who then sends a valid and an invalid command of the dynamic security protocol.
func (x *agreeing) users() {
	x.admin(x.t, "set", "users.dynamic_security=on")
	x.admin(x.t, "role", "add", "role=security")
	x.admin(x.t, "role", "allow", "role=security", "topic=$CONTROL/dynamic-security/#")
	x.admin(x.t, "user", "add", "username=root", "password=secret", "roles=security")
	x.client(login("root", "secret")).Publish(packet.Publish{Topic: "$CONTROL/dynamic-security/v1", QoS: 1,
		Payload: []byte(`{"commands": [{"command": "listClients"}, {"command": "getRole", "rolename": "unknown"}]}`)})
}

// tokens logs in with tokens that are valid, for another audience, expired, and from a provider that is down.
func (x *agreeing) tokens() {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		x.t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		x.t.Fatal(err)
	}
	file := certtest.Write(x.t, x.Dir, "signer.pub", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	x.admin(x.t, "set", "plugins.jwt=on", "jwt.main.issuer=main", "jwt.main.audience=mqtt", "jwt.main.key_file="+file,
		"jwt.away.issuer=away", "jwt.away.audience=mqtt", "jwt.away.jwks_url=https://127.0.0.1:1/")
	token := func(issuer, audience string, valid time.Duration) packet.Connect {
		encode := base64.RawURLEncoding.EncodeToString
		text := encode([]byte(`{"alg":"EdDSA"}`)) + "." +
			encode(fmt.Appendf(nil, `{"iss":%q,"aud":%q,"sub":"door","exp":%d}`, issuer, audience, time.Now().Add(valid).Unix()))
		return login("door", text+"."+encode(ed25519.Sign(private, []byte(text))))
	}
	x.client(token("main", "mqtt", time.Hour))
	x.refused("tcp.default", token("main", "billing", time.Hour), mqtt.BadUserNameOrPassword)
	x.refused("tcp.default", token("main", "mqtt", -time.Hour), mqtt.BadUserNameOrPassword)
	x.unanswered(token("away", "mqtt", time.Hour))
	x.client(packet.Connect{Username: "expiring", HasUsername: true})
	x.expect("counter.client_credential_expired")
}

// slapdConf has the directory of the database as its argument.
const slapdConf = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix dc=example
directory %s
`

const slapdEntries = `dn: dc=example
objectClass: domain

dn: uid=alice,dc=example
objectClass: account
objectClass: simpleSecurityObject
userPassword: wonder
`

// directory logs in against OpenLDAP, and then during its outage.
func (x *agreeing) directory() {
	dir, addr := x.t.TempDir(), "127.0.0.1:"+e2etest.FreePort(x.t)
	conf := certtest.Write(x.t, dir, "slapd.conf", fmt.Appendf(nil, slapdConf, dir))
	add := exec.Command(e2etest.Tool(x.t, "/usr/sbin/slapadd"), "-f", conf)
	add.Stdin = strings.NewReader(slapdEntries)
	if out, err := add.CombinedOutput(); err != nil {
		x.t.Fatalf("slapadd: %v\n%s", err, out)
	}
	slapd := exec.Command(e2etest.Tool(x.t, "/usr/sbin/slapd"), "-f", conf, "-h", "ldap://"+addr, "-d", "0")
	e2etest.StartOutput(x.t, slapd)
	brokertest.Eventually(x.t, func() bool {
		c, err := net.Dial("tcp", addr)
		return err == nil && c.Close() == nil
	})
	x.admin(x.t, "set", "plugins.ldap=on", "ldap.url=ldap://"+addr, "ldap.base_dn=dc=example", "ldap.timeout=30s")
	x.client(login("alice", "wonder"))
	x.refused("tcp.default", login("alice", "guess"), mqtt.BadUserNameOrPassword)
	x.dial("tcp.default", login("stranger", "guess")) // the next plugin decides
	e2etest.Kill(slapd)
	x.unanswered(login("alice", "wonder"))
}

// flap connects a client until it is banned for flapping.
func (x *traffic) flap(id string) {
	x.Admin(x.t, "set", "ban.flapping.max_connects=2", "ban.flapping.window=600", "ban.flapping.duration=3600")
	x.client(packet.Connect{ClientID: id})
	x.client(packet.Connect{ClientID: id})
	x.refused("tcp.default", packet.Connect{ClientID: id}, mqtt.Banned)
	x.Admin(x.t, "config", "reset", "ban.flapping.max_connects")
}

// bans bans a connected client and a flapping one, and exceeds a listener's connection rate.
func (x *agreeing) bans() {
	c := x.client(packet.Connect{ClientID: "stolen"})
	x.admin(x.t, "ban", "add", "client-id=stolen")
	c.Ended()
	x.flap("nervous")
	x.admin(x.t, "set", "listener.tcp.old.max_connection_rate=1")
	for range 4 {
		nc, err := net.Dial("tcp", x.Ready["tcp.old"])
		if err != nil {
			x.t.Fatal(err)
		}
		nc.Close()
	}
	x.expect("counter.max_connection_rate_reached")
}

// tenants exceeds each limit of a tenant.
func (x *agreeing) tenants() {
	x.admin(x.t, "tenant", "add", "mountpoint=acme", "max_message_rate=20", "max_queued_bytes=1kB", "max_retained_bytes=1kB")
	away, _, _ := x.dial("tcp.acme", packet.Connect{ClientID: "away", HasSessionExpiry: true, SessionExpiry: 1000})
	away.Subscribe(1, "open/away")
	away.Send(&packet.Disconnect{})
	away.Ended()
	from, _, _ := x.dial("tcp.acme", packet.Connect{})
	from.Publish(packet.Publish{Topic: "open/small", QoS: 1, Retain: true, Payload: []byte("x")})
	from.Publish(packet.Publish{Topic: "open/large", QoS: 1, Retain: true, Payload: make([]byte, 2000)})
	for range 8 {
		from.Publish(packet.Publish{Topic: "open/away", QoS: 1, Payload: make([]byte, 300)})
	}
	from.Send(slices.Repeat([]packet.Packet{&packet.Publish{Topic: "open/nobody"}}, 40)...)
	x.admin(x.t, "tenant", "set", "mountpoint=acme", "max_connections=1")
	x.refused("tcp.acme", packet.Connect{}, mqtt.QuotaExceeded)
	for _, name := range []string{"gauge.tenant_queued_bytes", "gauge.tenant_retained_bytes", "gauge.tenant_memory_bytes", "counter.tenant_throttled"} {
		x.expect(name + "{mountpoint=acme}")
	}
}
