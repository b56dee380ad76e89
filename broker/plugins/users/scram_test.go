package users

import (
	"strings"
	"testing"

	"github.com/xdg-go/scram"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// scramClient performs exchanges, always with the same nonce, as MQTT.js does when it reconnects.
type scramClient struct {
	*brokertest.Client
	challenge, proof string // of the last exchange
	replay           bool   // send proof again
}

// exchange returns the reason code of the broker's last packet. first makes the packet that begins it.
func (c *scramClient) exchange(t *testing.T, name, password string, first func(data []byte) packet.Packet) mqtt.ReasonCode {
	t.Helper()
	client, err := scram.SHA256.NewClient(name, password, "")
	if err != nil {
		t.Fatal(err)
	}
	talk := client.WithNonceGenerator(func() string { return "always-the-same" }).NewConversation()
	data, _ := talk.Step("")
	c.Send(first([]byte(data)))
	c.challenge = string(brokertest.Await[*packet.Auth](c.Client).Data)
	if data, err = talk.Step(c.challenge); err != nil {
		t.Fatal(err)
	}
	if !c.replay {
		c.proof = data
	}
	c.Send(&packet.Auth{Code: mqtt.ContinueAuthentication, Method: scramMethod, HasMethod: true, Data: []byte(c.proof)})
	var code mqtt.ReasonCode
	var final []byte
	switch p, err := c.Receive(); p := p.(type) {
	case *packet.Connack:
		code, final = p.Code, p.AuthData
	case *packet.Auth:
		code, final = p.Code, p.Data
	case *packet.Disconnect:
		code = p.Code
	default:
		t.Fatalf("got %v, %v", p, err)
	}
	if _, err := talk.Step(string(final)); !code.IsError() && (err != nil || !talk.Valid()) {
		t.Errorf("the broker's proof %q is wrong: %v", final, err)
	}
	return code
}

func TestSCRAM(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"allow_anonymous=on"}}, "role add role=r", "role allow role=r topic=%u",
		"user add username=a,=b password=pw roles=r", "user add username=bob password=pw", "user add username=off password=pw",
		"user disable username=off", "user add username=hashed hash="+argon2Hash)
	c := new(scramClient)
	connect := func(name, password, claimed string, want mqtt.ReasonCode) {
		t.Helper()
		c.Client = brokertest.NewClient(t, r.Dial(), mqtt.V5)
		got := c.exchange(t, name, password, func(data []byte) packet.Packet {
			return &packet.Connect{Version: mqtt.V5, ClientID: name, Username: claimed, HasUsername: claimed != "", AuthMethod: scramMethod, AuthData: data}
		})
		if got != want {
			t.Errorf("%s with %s: got %v, want %v", name, password, got, want)
		}
	}
	again := func(name string) mqtt.ReasonCode {
		return c.exchange(t, name, "pw", func(data []byte) packet.Packet {
			return &packet.Auth{Code: mqtt.Reauthenticate, Method: scramMethod, HasMethod: true, Data: data}
		})
	}
	connect("a,=b", "pw", "", mqtt.Success)
	r.may(c.Client, "pub a,=b", "!pub bob")
	if first, second, other := again("a,=b"), again("a,=b"), again("bob"); first != mqtt.Success || second != mqtt.Success || !other.IsError() {
		t.Errorf("re-authentication: got %v and %v, and %v as another user", first, second, other)
	}
	connect("bob", "pw", "bob", mqtt.Success)
	kept := c.Client
	c.replay = true
	connect("bob", "pw", "", mqtt.BadUserNameOrPassword)
	c.replay = false
	connect("bob", "wrong", "", mqtt.BadUserNameOrPassword)
	connect("bob", "pw", "a,=b", mqtt.BadUserNameOrPassword)
	connect("off", "pw", "", mqtt.NotAuthorized)
	connect("hashed", "secret", "", mqtt.BadUserNameOrPassword)
	salts := map[string]bool{}
	for _, name := range []string{"nobody", "nobody", "noone"} {
		connect(name, "pw", "", mqtt.BadUserNameOrPassword)
		_, salt, _ := strings.Cut(c.challenge, ",")
		salts[salt] = true
	}
	if len(salts) != 2 {
		t.Errorf("two unknown users have the salts %v", salts)
	}
	r.connack(packet.Connect{Version: mqtt.V5, AuthMethod: scramMethod, AuthData: []byte("nonsense")}, mqtt.NotAuthorized)
	r.connack(packet.Connect{Version: mqtt.V5, AuthMethod: "SCRAM-SHA-1"}, mqtt.BadAuthenticationMethod)
	r.says("explain connect client-id=x username=bob --auth-method=SCRAM-SHA-256", "users", "user bob", "accepted")
	r.says("explain connect client-id=x username=bob --auth-method=SCRAM-SHA-256 --password=no", "wrong password")
	r.says("explain connect client-id=x username=hashed --auth-method=SCRAM-SHA-256", "has no SCRAM verifier")
	r.do("user passwd username=bob password=new")
	kept.Ended()
}
