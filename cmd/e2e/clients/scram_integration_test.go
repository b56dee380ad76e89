//go:build integration

package clients

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	paho5 "github.com/eclipse/paho.golang/paho"
	"github.com/xdg-go/scram"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const scramMethod = "SCRAM-SHA-256"

func startWithSCRAMUser(t *testing.T) *e2etest.Process {
	d := e2etest.StartProcess(t, t.TempDir(), "allow_anonymous=off", "plugins.acl=off")
	d.Admin(t, "role", "add", "role=device")
	d.Admin(t, "role", "allow", "role=device", "topic=devices/%u")
	d.Admin(t, "user", "add", "username=ann", "password=pässword", "roles=device")
	return d
}

func TestIntegration_SCRAM_MQTTJS(t *testing.T) {
	t.Parallel()
	node, d := mqttJS(t), startWithSCRAMUser(t)
	for password, want := range map[string]string{"pässword": "done", "wrong": "134"} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		out, err := node(ctx, "mqttjs-scram.js", "mqtt://"+d.Ready["tcp.default"], "ann", password).CombinedOutput()
		if cancel(); err != nil || strings.TrimSpace(string(out)) != want {
			t.Errorf("%s: %v\n%s", password, err, out)
		}
	}
}

// pahoSCRAM is a paho.Auther.
type pahoSCRAM struct{ talk *scram.ClientConversation }

func (a *pahoSCRAM) begin(password string) []byte {
	client, _ := scram.SHA256.NewClient("ann", password, "")
	a.talk = client.NewConversation()
	first, _ := a.talk.Step("")
	return []byte(first)
}

func (a *pahoSCRAM) Authenticate(challenge *paho5.Auth) *paho5.Auth {
	proof, _ := a.talk.Step(string(challenge.Properties.AuthData))
	return &paho5.Auth{ReasonCode: 0x18, Properties: &paho5.AuthProperties{AuthMethod: scramMethod, AuthData: []byte(proof)}}
}

func (*pahoSCRAM) Authenticated() {}

func TestIntegration_SCRAM_Paho(t *testing.T) {
	t.Parallel()
	d := startWithSCRAMUser(t)
	nc, err := net.Dial("tcp", d.Ready["tcp.default"])
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	auther := new(pahoSCRAM)
	c := paho5.NewClient(paho5.ClientConfig{Conn: nc, AuthHandler: auther})
	ack, err := c.Connect(ctx, &paho5.Connect{ClientID: "paho", CleanStart: true,
		Properties: &paho5.ConnectProperties{AuthMethod: scramMethod, AuthData: auther.begin("pässword"), RequestProblemInfo: true}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := auther.talk.Step(string(ack.Properties.AuthData)); err != nil || !auther.talk.Valid() {
		t.Errorf("the broker's proof is wrong: %v", err)
	}
	again := func(password string) bool {
		r, err := c.Authenticate(ctx, &paho5.Auth{ReasonCode: 0x19, Properties: &paho5.AuthProperties{AuthMethod: scramMethod, AuthData: auther.begin(password)}})
		return err == nil && r.Success
	}
	if !again("pässword") {
		t.Error("re-authentication has failed")
	}
	if _, err := c.Publish(ctx, &paho5.Publish{Topic: "devices/ann", QoS: 1}); err != nil {
		t.Error(err)
	}
	if again("wrong") {
		t.Error("re-authentication with a wrong password has succeeded")
	}
}
