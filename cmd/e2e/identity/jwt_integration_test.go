//go:build integration

package identity

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// provider is npm's oauth2-mock-server.
type provider struct {
	t      *testing.T
	cmd    *exec.Cmd
	in     io.Writer
	out    *bufio.Reader
	issuer string
}

func startProvider(t *testing.T) *provider {
	dir := t.TempDir()
	install := exec.Command(e2etest.Tool(t, "npm"), "install", "--no-package-lock", "--no-save", "--no-audit", "--no-fund", "--prefer-offline", "oauth2-mock-server@9.4.0")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm: %v\n%s", err, out)
	}
	script, err := os.ReadFile("testdata/provider.mjs")
	if err != nil {
		t.Fatal(err)
	}
	p := &provider{t: t, cmd: exec.Command(e2etest.Tool(t, "node"), certtest.Write(t, dir, "provider.mjs", script))}
	p.cmd.Stderr = os.Stderr
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	p.out = bufio.NewReader(e2etest.StartOutput(t, p.cmd))
	p.issuer = p.line()
	return p
}

func (p *provider) line() string {
	line, err := p.out.ReadString('\n')
	if err != nil {
		p.t.Fatalf("oauth2-mock-server: %v", err)
	}
	return strings.TrimSpace(line)
}

// token returns a token for the user door. more are further claims, each after a comma.
func (p *provider) token(algorithm, more string) string {
	fmt.Fprintf(p.in, `{"algorithm":%q,"claims":{"sub":"door","aud":"mqtt"%s}}`+"\n", algorithm, more)
	return p.line()
}

func TestIntegration_JWT(t *testing.T) {
	t.Parallel()
	p, ca := startProvider(t), certtest.NewCA(t, "CA")
	server, window := ca.Issue(t, "server", nil), ca.Issue(t, "window", nil)
	const tls = "listener.ssl.default"
	set := closed(t, "plugins.jwt=on", "jwt.idp.issuer="+p.issuer, "jwt.idp.audience=mqtt", "jwt.idp.clock_skew=0", "jwt.idp.timeout=30s",
		"jwt.idp.publish=devices/${sub}/#", "jwt.idp.roles_claim=realm_access.roles",
		tls+"=127.0.0.1:0", tls+".cafile="+ca.CertFile, tls+".certfile="+server.CertFile, tls+".keyfile="+server.KeyFile,
		tls+".use_identity_as_username=on", tls+".accept_certificate_identity=on")
	dir := t.TempDir()
	d := e2etest.StartProcess(t, dir, set...)
	try := func(want, topic, token string) {
		t.Helper()
		publish(t, d.Ready["tcp.default"], want, topic, "-u", "door", "-P", token)
	}

	for _, algorithm := range []string{"RS256", "PS384", "ES256", "ES512", "EdDSA"} { // all but the first are new keys
		try(published, "devices/door/state", p.token(algorithm, ""))
	}
	good := p.token("RS256", "")
	try(denied, "devices/safe/state", good)
	try(badLogin, "devices/door/state", p.token("RS256", `,"aud":"other"`))
	addRole(t, d, "operator", "commands/#")
	try(denied, "commands/open", good)
	try(published, "commands/open", p.token("RS256", `,"realm_access":{"roles":["operator"]}`))
	await(t, d, true, "jwt auth_on_register | accepted | jwt.idp", "explain", "connect", "client-id=c", "--password="+good)
	await(t, d, true, "usable keys at", "doctor")

	secure := d.Ready["ssl.default"]
	publish(t, secure, published, "devices/door/state", "--cafile", ca.CertFile, "-u", "door", "-P", good)
	publish(t, secure, denied, "devices/door/state", "--cafile", ca.CertFile, "--cert", window.CertFile, "--key", window.KeyFile)
	publish(t, secure, badLogin, "devices/door/state", "--cafile", ca.CertFile, "-u", "door")

	checkExpiry(t, d, p)

	unknown := p.token("ES384", "") // its key is never loaded
	e2etest.Kill(p.cmd)
	for range 2 {
		try(published, "devices/door/state", good)
		try(unanswered, "devices/door/state", unknown)
		await(t, d, true, "jwt_keys_unavailable", "alarm", "show")
		if d.Stop(); d.HasLogged(good[strings.LastIndex(good, "."):]) {
			t.Error("the log has a token")
		}
		d = e2etest.StartProcess(t, dir, set...)
	}
}

// noChallenge is the paho.Auther of a method with one step.
type noChallenge struct{}

func (noChallenge) Authenticate(*paho.Auth) *paho.Auth { return nil }
func (noChallenge) Authenticated()                     {}

// checkExpiry connects two clients of paho.golang with a token that expires soon. One re-authenticates.
func checkExpiry(t *testing.T, d *e2etest.Process, p *provider) {
	later, end := p.token("RS256", ""), time.Now().Add(6*time.Second).Unix()
	soon := p.token("RS256", fmt.Sprint(`,"exp":`, end))
	ended := make(chan *paho.Disconnect, 2)
	connect := func(id string) *paho.Client {
		nc, err := net.Dial("tcp", d.Ready["tcp.default"])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nc.Close() })
		c := paho.NewClient(paho.ClientConfig{Conn: nc, AuthHandler: noChallenge{}, OnServerDisconnect: func(p *paho.Disconnect) { ended <- p }})
		if _, err := c.Connect(t.Context(), &paho.Connect{ClientID: id, CleanStart: true,
			Properties: &paho.ConnectProperties{AuthMethod: "JWT", AuthData: []byte(soon)}}); err != nil {
			t.Fatal(err)
		}
		return c
	}
	renewed := connect("renewed")
	connect("lapsed")
	if r, err := renewed.Authenticate(t.Context(), &paho.Auth{ReasonCode: byte(mqtt.Reauthenticate),
		Properties: &paho.AuthProperties{AuthMethod: "JWT", AuthData: []byte(later)}}); err != nil || !r.Success {
		t.Fatalf("re-authentication: %+v, %v", r, err)
	}
	select {
	case p := <-ended:
		if mqtt.ReasonCode(p.ReasonCode) != mqtt.MaximumConnectTime || time.Now().Unix() < end {
			t.Errorf("got %+v, %d s before the token expires", p, end-time.Now().Unix())
		}
	case <-time.After(time.Minute):
		t.Fatal("the connection outlives its token")
	}
	if _, err := renewed.Publish(t.Context(), &paho.Publish{Topic: "devices/door/state", QoS: 1}); err != nil {
		t.Errorf("after re-authentication: %v", err)
	}
}
