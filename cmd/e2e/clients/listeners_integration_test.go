//go:build integration

package clients

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"
	paho5 "github.com/eclipse/paho.golang/paho"
	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// listeners is a broker with a listener of each kind, ssl and wss with client
// certificates that name the user.
type listeners struct {
	*e2etest.Process
	ca            *certtest.CA
	alice, server *certtest.Pair
}

func startListeners(t *testing.T) *listeners {
	t.Helper()
	ca := certtest.NewCA(t, "authority")
	x := &listeners{ca: ca, alice: ca.Issue(t, "alice", nil), server: ca.Issue(t, "broker", nil)}
	x.Process = e2etest.StartProcess(t, t.TempDir(), "listener.cafile="+ca.CertFile, "listener.certfile="+x.server.CertFile, "listener.keyfile="+x.server.KeyFile,
		"listener.ssl.t=127.0.0.1:0", "listener.ssl.t.require_certificate=on", "listener.ssl.t.use_identity_as_username=on",
		"listener.ssl.open=127.0.0.1:0", "listener.ws.t=127.0.0.1:0", "listener.wss.t=127.0.0.1:0")
	return x
}

func TestIntegration_MosquittoTLS(t *testing.T) {
	d := startListeners(t)
	port := d.Port("ssl.t")
	for _, version := range []string{"tlsv1.2", "tlsv1.3"} {
		for _, v := range []string{"mqttv311", "mqttv5"} {
			secure := []string{"-V", v, "--cafile", d.ca.CertFile, "--cert", d.alice.CertFile, "--key", d.alice.KeyFile, "--tls-version", version}
			topic := version + "/" + v
			lines := e2etest.MosquittoSub(t, port, append(secure, "-q", "2", "-t", topic)...)
			for q := range 3 {
				e2etest.MosquittoPub(t, port, append(secure, "-q", fmt.Sprint(q), "-t", topic, "-m", fmt.Sprint("hello ", q))...)
				if got, want := e2etest.NextLine(t, lines), fmt.Sprint("hello ", q); got != want {
					t.Errorf("%s: got %q, want %q", topic, got, want)
				}
			}
		}
	}
	if !d.Logs("user=alice") {
		t.Error("the certificate's name is not the username")
	}
	without := exec.Command(e2etest.Tool(t, "mosquitto_pub"), "-h", "127.0.0.1", "-p", port, "--cafile", d.ca.CertFile, "-t", "a", "-m", "x")
	if err := without.Run(); err == nil {
		t.Error("a client without a certificate got in")
	}
	d.Stop()
}

func TestIntegration_Paho311Listeners(t *testing.T) {
	d := startListeners(t)
	urls := map[string]string{"ws": "ws://" + d.Ready["ws.t"] + "/mqtt", "wss": "wss://" + d.Ready["wss.t"] + "/mqtt", "ssl": "ssl://" + d.Ready["ssl.t"]}
	connect := func(kind, id string) paho.Client {
		t.Helper()
		c := paho.NewClient(paho.NewClientOptions().AddBroker(urls[kind]).SetClientID(kind + id).SetProtocolVersion(4).SetAutoReconnect(false).
			SetTLSConfig(d.ca.Client(d.alice)))
		e2etest.WaitToken(t, c.Connect())
		t.Cleanup(func() { c.Disconnect(100) })
		return c
	}
	for kind := range urls {
		t.Run(kind, func(t *testing.T) {
			got := make(chan paho.Message, 1000)
			sub, pub := connect(kind, "sub"), connect(kind, "pub")
			e2etest.WaitToken(t, sub.Subscribe(kind+"/#", 2, func(_ paho.Client, m paho.Message) { got <- m }))
			sent := map[byte]int{}
			for i := range 300 {
				payload := strings.Repeat("x", i*i)
				sent[byte(i%3)] += len(payload)
				e2etest.WaitToken(t, pub.Publish(kind+"/a", byte(i%3), false, payload))
			}
			for range 300 {
				m := receive(t, got)
				sent[m.Qos()] -= len(m.Payload())
			}
			if sent[0] != 0 || sent[1] != 0 || sent[2] != 0 {
				t.Errorf("bytes missing by QoS: %v", sent)
			}
		})
	}
}

func TestIntegration_Paho5TLS(t *testing.T) {
	d := startListeners(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	got := make(chan *paho5.Publish, 100)
	nc, err := tls.Dial("tcp", d.Ready["ssl.t"], d.ca.Client(d.alice))
	if err != nil {
		t.Fatal(err)
	}
	// Paho writes a packet in several pieces and from several goroutines.
	c := paho5.NewClient(paho5.ClientConfig{Conn: packets.NewThreadSafeConn(nc), OnPublishReceived: []func(paho5.PublishReceived) (bool, error){
		func(p paho5.PublishReceived) (bool, error) {
			got <- p.Packet
			return true, nil
		}}})
	if _, err := c.Connect(ctx, &paho5.Connect{ClientID: "five", KeepAlive: 30, CleanStart: true, UsernameFlag: true, Username: "mallory"}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Subscribe(ctx, &paho5.Subscribe{Subscriptions: []paho5.SubscribeOptions{{Topic: "a/#", QoS: 2}}}); err != nil {
		t.Fatal(err)
	}
	for i := range 30 {
		if _, err := c.Publish(ctx, &paho5.Publish{Topic: "a/b", QoS: byte(i % 3), Payload: []byte(strings.Repeat("x", i*1000))}); err != nil {
			t.Fatal(err)
		}
	}
	for range 30 {
		receive(t, got)
	}
	if !d.Logs("user=alice") || d.HasLogged("user=mallory") {
		t.Error("the certificate's name is not the username")
	}
	d.Stop()
}

// mqttJS installs MQTT.js and returns a command that runs a script of testdata with it.
func mqttJS(t *testing.T) func(ctx context.Context, script string, args ...string) *exec.Cmd {
	t.Helper()
	dir := t.TempDir()
	install := exec.Command(e2etest.Tool(t, "npm"), "install", "--no-package-lock", "--no-save", "--no-audit", "--no-fund", "--prefer-offline", "mqtt@5.18.1")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm: %v\n%s", err, out)
	}
	scripts, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	return func(ctx context.Context, script string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, e2etest.Tool(t, "node"), append([]string{filepath.Join(scripts, script)}, args...)...)
		cmd.Dir = dir
		cmd.Env = append(cmd.Environ(), "NODE_PATH="+filepath.Join(dir, "node_modules"))
		return cmd
	}
}

// TestIntegration_MQTTJS_Outage: after a CONNACK that refuses, MQTT.js never connects again. So it
// gets none while the webhook that decides about clients does not answer, and connects afterwards.
func TestIntegration_MQTTJS_Outage(t *testing.T) {
	node := mqttJS(t)
	port := e2etest.PortOfFive(t)
	d := e2etest.StartProcess(t, t.TempDir(), "allow_anonymous=off", "plugins.webhooks=on", "webhooks.who.hook=auth_on_register", "webhooks.who.endpoint=http://127.0.0.1:"+port)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out bytes.Buffer
	cmd := node(ctx, "mqttjs-outage.js", "mqtt://"+d.Ready["tcp.default"])
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	e2etest.AwaitOutput(t, d.Log, "connection closed without CONNACK")
	l, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"result": "ok"}`) })}
	go func() { _ = server.Serve(l) }()
	defer server.Close()
	if err := cmd.Wait(); err != nil || strings.TrimSpace(out.String()) != "connected" {
		t.Errorf("%v\n%s", err, &out)
	}
	d.Stop()
}

// TestIntegration_MQTTJS is the client that web pages use.
func TestIntegration_MQTTJS(t *testing.T) {
	node := mqttJS(t)
	d := startListeners(t)
	for _, url := range []string{"ws://" + d.Ready["ws.t"] + "/mqtt", "wss://" + d.Ready["wss.t"] + "/mqtt", "mqtts://" + d.Ready["ssl.open"], "mqtt://" + d.Ready["tcp.default"]} {
		for _, version := range []string{"4", "5"} {
			kind, _, _ := strings.Cut(url, ":")
			t.Run(kind+"/"+version, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if out, err := node(ctx, "mqttjs.js", url, version, d.ca.CertFile).CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != "done" {
					t.Errorf("%v\n%s", err, out)
				}
			})
		}
	}
}

// TestIntegration_CertificateReload: after SIGHUP the broker uses the new certificate, and
// connected clients stay connected.
func TestIntegration_CertificateReload(t *testing.T) {
	d := startListeners(t)
	dial := func() *tls.Conn {
		t.Helper()
		nc, err := tls.Dial("tcp", d.Ready["ssl.open"], d.ca.Client())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nc.Close() })
		return nc
	}
	before := dial()
	renewed := d.ca.Issue(t, "renewed", nil)
	certtest.Write(t, filepath.Dir(d.server.CertFile), "cert.pem", renewed.CertPEM)
	certtest.Write(t, filepath.Dir(d.server.KeyFile), "key.pem", renewed.KeyPEM)
	d.Hangup()
	for end := time.Now().Add(10 * time.Second); dial().ConnectionState().PeerCertificates[0].Subject.CommonName != "renewed"; {
		if time.Now().After(end) {
			t.Fatal("the old certificate is shown")
		}
	}
	_ = before.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if _, err := before.Read(make([]byte, 1)); err == nil || !err.(net.Error).Timeout() {
		t.Errorf("a connection did not outlive the reload: %v", err)
	}
	d.Stop()
}
