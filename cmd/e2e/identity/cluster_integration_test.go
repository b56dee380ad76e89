//go:build integration

package identity

import (
	"net"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"
	"github.com/xdg-go/scram"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// Tokens, LDAP and SCRAM are set up while one of three nodes is away. They work on the others, and on that node from its
// first client on.
func TestAcceptance_LoginsInCluster(t *testing.T) {
	t.Parallel()
	p, ca := startProvider(t), certtest.NewCA(t, "CA")
	directory := startSlapd(t, ca.Issue(t, "slapd", nil))
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, closed(t)
	x.Start(1, 2, 3)
	x.AwaitReplicated()
	d := x.Nodes[1]
	addRole(t, d, "operator", "old")
	d.Admin(t, "user", "add", "username=ann", "password=old", "roles=operator")

	x.Kill(3)
	x.Until("the password is changed", func() bool {
		out, err := x.Admin(1, "user", "passwd", "username=ann", "password=new")
		return err == nil && strings.Contains(out, x.Name(3))
	})
	d.Admin(t, "role", "allow", "role=operator", "topic=new")
	d.Admin(t, "role", "remove", "role=operator", "topic=old")
	out, _ := x.Admin(1, "set", "--all", "--persist", // it fails for the node that is away
		"plugins.jwt=on", "jwt.idp.issuer="+p.issuer, "jwt.idp.audience=mqtt", "jwt.idp.timeout=30s", "jwt.idp.roles_claim=roles",
		"plugins.ldap=on", "ldap.url="+directory.ldaps, "ldap.cafile="+ca.CertFile, "ldap.timeout=30s", "ldap.bind_dn=cn=reader,dc=example",
		"ldap.bind_password=reads-all", "ldap.base_dn=ou=people,dc=example", "ldap.group_base_dn=ou=groups,dc=example")
	t.Log(out)

	token := p.token("RS256", `,"roles":["operator"]`)
	check := func(node int) {
		address := x.Nodes[node].Ready["tcp.default"]
		var accepted, answered bool
		x.Until("a CONNACK", func() bool {
			accepted, answered = loginSCRAM(t, address, "ann", "old")
			return answered
		})
		if accepted {
			t.Errorf("node %d accepts the old password", node)
		}
		x.Until("the new password is accepted", func() bool {
			accepted, answered = loginSCRAM(t, address, "ann", "new")
			if answered && !accepted {
				t.Fatalf("node %d refuses the new password", node)
			}
			return accepted
		})
		for user, password := range map[string]string{"door": token, "alice": "wonder"} {
			publish(t, address, published, "new", "-u", user, "-P", password)
			publish(t, address, denied, "old", "-u", user, "-P", password)
		}
	}
	check(2)
	x.Start(3)
	check(3)
}

// scramAuther is the paho.Auther of SCRAM.
type scramAuther struct{ talk *scram.ClientConversation }

func (a scramAuther) Authenticate(challenge *paho.Auth) *paho.Auth {
	proof, _ := a.talk.Step(string(challenge.Properties.AuthData))
	return &paho.Auth{ReasonCode: 0x18, Properties: &paho.AuthProperties{AuthMethod: "SCRAM-SHA-256", AuthData: []byte(proof)}}
}

func (scramAuther) Authenticated() {}

// loginSCRAM connects with paho.golang. answered reports whether there was a CONNACK.
func loginSCRAM(t *testing.T, address, user, password string) (accepted, answered bool) {
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	client, _ := scram.SHA256.NewClient(user, password, "")
	auther := scramAuther{client.NewConversation()}
	first, _ := auther.talk.Step("")
	ack, err := paho.NewClient(paho.ClientConfig{Conn: nc, AuthHandler: auther}).Connect(t.Context(), &paho.Connect{CleanStart: true,
		Properties: &paho.ConnectProperties{AuthMethod: "SCRAM-SHA-256", AuthData: []byte(first), RequestProblemInfo: true}})
	return err == nil, ack != nil
}
