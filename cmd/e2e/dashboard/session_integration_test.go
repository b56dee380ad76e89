//go:build integration

package dashboard

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

func init() {
	var ca *certtest.CA
	settings := func(t *testing.T) []string {
		const l = "listener.ssl.devices"
		ca = certtest.NewCA(t, "Device CA")
		server := ca.Issue(t, "broker", nil)
		return []string{l + "=127.0.0.1:0", l + ".cafile=" + ca.CertFile, l + ".certfile=" + server.CertFile, l + ".keyfile=" + server.KeyFile,
			l + ".require_certificate=on"}
	}
	tasks = append(tasks, task{name: "session", settings: settings, run: func(t *testing.T, s *site) { inspectSession(t, s, ca) }})
}

func fact(name string) string { return fmt.Sprintf("[data-fact=%q] dd", name) }

// inspectSession: the operator reads the facts of a client while it is connected and offline, disconnects it and bans it.
func inspectSession(t *testing.T, s *site, ca *certtest.CA) {
	pair := ca.Issue(t, "pump-17", nil)
	fingerprint := fmt.Sprintf("%x", sha256.Sum256(pair.Cert.Raw))
	connect := func() (*brokertest.Client, mqtt.ReasonCode) {
		nc, err := tls.Dial("tcp", s.other.Ready["ssl.devices"], ca.Client(pair))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nc.Close() })
		c := brokertest.NewClient(t, nc, mqtt.V5)
		return c, c.Connect(packet.Connect{Version: mqtt.V5, ClientID: "pump-17", KeepAlive: 600, SessionExpiry: 7200, HasSessionExpiry: true,
			Will: &packet.Will{Topic: "pumps/17/status", Payload: []byte("lost"), QoS: mqtt.AtLeastOnce, Delay: 900}}).Code
	}
	defer s.admin(t, "session", "disconnect", "client-id=pump-17", "--cleanup")
	pump, _ := connect()
	pump.Subscribe(mqtt.AtLeastOnce, "pumps/17/set")
	operator, _ := s.connect(t, packet.Connect{ClientID: "pump-operator", CleanStart: true})
	command := packet.Publish{Topic: "pumps/17/set", QoS: mqtt.AtLeastOnce, Payload: []byte("on")}
	operator.Publish(command)
	pump.Take()
	for range 3 {
		pump.Publish(packet.Publish{Topic: "pumps/17/flow", QoS: mqtt.AtLeastOnce, Payload: []byte("12")})
	}

	s.Visit("#/session?client=pump-17")
	for name, want := range map[string]string{"State": "connected", "Keep alive": "600 s", "Session expiry": "2 h", "Topic": "pumps/17/status",
		"Payload": "lost", "Delay": "900 s", "Subject": "CN=pump-17", "Issuer": "Device CA", "SHA-256 fingerprint": fingerprint,
		"Messages from the client": "3", "Messages to the client": "1"} {
		s.Sees(fact(name), want)
	}
	s.Until("the time to acknowledge is shown", func() bool { return strings.HasSuffix(s.Text(fact("Time to acknowledge")), "s") })

	s.Button("Disconnect")
	s.Submit()
	if d := pump.Ended(); d == nil || d.Code != mqtt.AdministrativeAction {
		t.Errorf("the client got %+v", d)
	}
	operator.Publish(command)
	for name, want := range map[string]string{"State": "offline", "Keep alive": "600 s", "Reason": "An operator", "Expires": "in ",
		"Will be published": "in 1", "Subject": "CN=pump-17", "Queued": "1 message", "Age of the oldest message": " s"} {
		s.Sees(fact(name), want)
	}
	s.inspect("session")

	pump, _ = connect()
	pump.Take()
	s.Sees(fact("State"), "connected")
	s.Button("Ban")
	s.Choose("dialog [name=target]", "certificate")
	s.Fill("dialog [name=duration]", "soon")
	s.Fill("dialog [name=reason]", "stolen")
	s.Submit()
	s.Sees("dialog .problem", "soon")
	s.inspect("session-ban")
	s.Fill("dialog [name=duration]", "10min")
	s.Submit()
	defer s.admin(t, "ban", "delete", "certificate="+fingerprint)
	s.Sees(".outcome", "Banned")
	pump.Ended()
	if _, code := connect(); code != mqtt.Banned {
		t.Errorf("the banned client got %v", code)
	}
	if got := s.admin(t, "ban", "show"); !strings.Contains(got, "stolen") {
		t.Error(got)
	}
	s.Sees(fact("Reason"), "banned")

	operator.Close()
	s.logIn("view")
	s.Click(`#nav a[href="#/disconnects"]`)
	s.Sees("tbody", "pump-17", "pump-operator")
	s.inspect("disconnects")
	s.Click(`tbody a[href*="pump-operator"]`)
	s.Sees(fact("Reason"), "without DISCONNECT")
	s.Counts("main button", 0)
}
