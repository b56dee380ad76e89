package core_test

import (
	"context"
	"crypto/tls"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

// countingBackend accepts the password "right", fails for "outage", and counts its calls.
type countingBackend struct{ calls atomic.Int64 }

func (b *countingBackend) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	b.calls.Add(1)
	switch string(r.Password) {
	case "right":
		return hook.Accept, &hook.RegisterResult{Username: new(strings.ToLower(r.Client.Username))}
	case "outage":
		return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage}, nil
	}
	return hook.Verdict{Decision: hook.Deny, InvalidCredentials: true}, nil
}

func startWithBackend(t *testing.T, set ...string) (*brokertest.Broker, *countingBackend) {
	backend := new(countingBackend)
	return brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{brokertest.Hooks("backend", backend)},
		Set: append([]string{"allow_anonymous=off", "plugins.backend=on"}, set...)}), backend
}

func loginWith(user, password string) packet.Connect {
	return packet.Connect{CleanStart: true, HasUsername: true, Username: user, HasPassword: true, Password: []byte(password)}
}

func TestRefusalMemory(t *testing.T) {
	b, backend := startWithBackend(t, "login_refusal_memory=1h")
	calls := func(what string, want int64, try func()) {
		t.Helper()
		before := backend.calls.Load()
		for range 5 {
			try()
		}
		if got := backend.calls.Load() - before; got != want {
			t.Errorf("%s: the backend saw %d of 5 logins, want %d", what, got, want)
		}
	}
	wrong := func() {
		if _, ack := b.Connect(loginWith("ann", "wrong")); ack.Code != mqtt.BadUserNameOrPassword {
			t.Errorf("got %s", ack.Code)
		}
	}
	calls("a wrong password", 3, wrong)
	calls("the right one", 5, func() { b.Connect(loginWith("ann", "right")) })
	calls("an outage", 5, func() { b.TryConnect(loginWith("ann", "outage")) })
	calls("HTTP", 3, func() {
		if code := b.Post("/?topic=t&client_id=c&user=bob&password=wrong", "x").Code; code != http.StatusUnauthorized {
			t.Errorf("got %d", code)
		}
	})
	if n := b.Metrics.ConnectRefusedFromMemory.Count(); n != 4 {
		t.Errorf("%d refusals from memory are counted, want 4", n)
	}
	b.Set("max_inflight_messages=7")
	calls("after a reload", 3, wrong)
}

// With use_username_as_clientid, a user has one session however it spells its name.
func TestUsernameAsClientID_Renamed(t *testing.T) {
	b, _ := startWithBackend(t, "listener.tcp.default.use_username_as_clientid=on")
	first, _ := b.Connect(loginWith("ann", "right"))
	b.Connect(loginWith("ANN", "right"))
	if d := first.Ended(); d == nil || d.Code != mqtt.SessionTakenOver {
		t.Errorf("got %+v", d)
	}
}

func TestAcceptCertificateIdentity(t *testing.T) {
	ca := certtest.NewCA(t, "CA")
	server, door := ca.Issue(t, "server", nil), ca.Issue(t, "door", nil)
	const key = "listener.ssl.both"
	b, backend := startWithBackend(t, key+"=127.0.0.1:0", key+".use_identity_as_username=on", key+".accept_certificate_identity=on",
		key+".cafile="+ca.CertFile, key+".certfile="+server.CertFile,
		key+".keyfile="+server.KeyFile)
	try := func(p packet.Connect, pairs ...*certtest.Pair) mqtt.ReasonCode {
		nc, err := tls.Dial("tcp", b.Addrs["ssl.both"], ca.Client(pairs...))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		p.Version = mqtt.V5
		return brokertest.NewClient(t, nc, mqtt.V5).Connect(p).Code
	}
	if code := try(packet.Connect{CleanStart: true}, door); code != mqtt.Success || backend.calls.Load() != 0 {
		t.Errorf("a certificate: got %s after %d calls of the plugin", code, backend.calls.Load())
	}
	if code := try(loginWith("ann", "right")); code != mqtt.Success {
		t.Errorf("a password: got %s", code)
	}
	for _, p := range []packet.Connect{{CleanStart: true}, {CleanStart: true, HasUsername: true, Username: "door"}, loginWith("door", "wrong")} {
		if code := try(p); code == mqtt.Success {
			t.Errorf("%+v is accepted without a certificate", p)
		}
	}
	if got := b.Admin("explain connect client-id=c username=door --password=wrong --listener=ssl.both"); strings.Contains(got, "accepted") {
		t.Errorf("explain accepts a wrong password:\n%s", got)
	}
	if got := b.Admin("explain connect client-id=c username=door --listener=ssl.both"); !strings.Contains(got, "accept_certificate_identity") {
		t.Errorf("explain does not name the setting:\n%s", got)
	}
	b.Set(key + ".accept_certificate_identity=off")
	if code := try(packet.Connect{CleanStart: true}, door); code == mqtt.Success {
		t.Error("a certificate is enough although the setting is off")
	}
}
