//go:build integration

package soak

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka/kafkatest"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// servers are the far ends of the plugins.
type servers struct {
	remote                                *brokertest.Broker
	webhook, sink, spans, graphite, traps inbox
	webURL, snmpPort                      string
	signer                                ed25519.PrivateKey // of the identity provider
	placeholders                          *strings.Replacer  // puts the addresses into the configuration
}

func startServers(t *testing.T) *servers {
	remote := brokertest.Start(t, brokertest.Options{Set: []string{"allow_anonymous=on"}, Log: slog.New(slog.DiscardHandler)})
	s := &servers{remote: remote, snmpPort: e2etest.FreePort(t),
		signer: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	mux := http.NewServeMux()
	mux.HandleFunc("/", s.provideIdentity)
	mux.Handle("/sink", &s.sink)
	mux.Handle("/v1/traces", &s.spans)
	mux.Handle("/notify", &s.webhook)
	mux.HandleFunc("/authorize", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=2")
		_, _ = io.WriteString(w, `{"result":"ok"}`)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.webURL = server.URL
	s.placeholders = strings.NewReplacer("<web>", s.webURL, "<remote>", s.remote.Addr, "<ldap>", startSlapd(t), "<snmp>", s.snmpPort,
		"<kafka>", kafkatest.Start(t, 1, "soak").URL("soak"), "<graphite>", s.graphite.listenTCP(t), "<traps>", s.traps.listenUDP(t))
	return s
}

// inbox keeps what a server has received until a workload has checked it. Safe for concurrent use.
type inbox struct {
	mu   sync.Mutex
	data []byte
}

// Write implements io.Writer.
func (in *inbox) Write(p []byte) (int, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.data = append(in.data, p...)
	return len(p), nil
}

// ServeHTTP implements http.Handler.
func (in *inbox) ServeHTTP(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(in, r.Body) }

// listenTCP receives from one connection at a time, and returns the port.
func (in *inbox) listenTCP(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
			_, _ = io.CopyN(in, nc, 1<<20) // then the sender must reconnect
			_ = nc.Close()
		}
	}()
	return fmt.Sprint(ln.Addr().(*net.TCPAddr).Port)
}

// listenUDP receives datagrams, and returns the address.
func (in *inbox) listenUDP(t *testing.T) string {
	nc, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	go func() { _, _ = io.Copy(in, nc) }()
	return nc.LocalAddr().String()
}

// expect waits until a text has arrived, and empties the inbox.
func (in *inbox) expect(t *testing.T, text string) {
	t.Helper()
	await(t, text, func() bool {
		in.mu.Lock()
		defer in.mu.Unlock()
		found := bytes.Contains(in.data, []byte(text))
		if found {
			in.data = nil
		}
		return found
	})
}

type object = map[string]any

// provideIdentity is an OpenID Connect provider. The code of a login is also its nonce and subject.
func (s *servers) provideIdentity(w http.ResponseWriter, r *http.Request) {
	self, code := "http://"+r.Host, r.FormValue("code")
	switch r.URL.Path {
	case "/keys":
		key := object{"kty": "OKP", "crv": "Ed25519", "x": base64.RawURLEncoding.EncodeToString(s.signer[ed25519.SeedSize:])}
		web.WriteJSON(w, http.StatusOK, object{"keys": []object{key}})
	case "/token":
		web.WriteJSON(w, http.StatusOK, object{"access_token": code, "token_type": "Bearer", "id_token": s.token(code)})
	default:
		web.WriteJSON(w, http.StatusOK, object{"issuer": self, "authorization_endpoint": self + "/auth", "token_endpoint": self + "/token",
			"jwks_uri": self + "/keys", "id_token_signing_alg_values_supported": []string{"EdDSA"}})
	}
}

// token returns a JWT that outlives the test, so that anything kept until its expiry accumulates.
func (s *servers) token(subject string) string {
	token, _ := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{"iss": s.webURL, "aud": "soak", "sub": subject, "nonce": subject,
		"groups": "staff", "exp": time.Now().Add(2 * *duration).Unix()}).SignedString(s.signer)
	return token
}

const slapdConf = `include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix o=soak
directory %s
`

const directoryEntries = `dn: o=soak
objectClass: organization

dn: cn=alice,o=soak
objectClass: person
sn: x
userPassword: secret

dn: cn=staff,o=soak
objectClass: groupOfNames
member: cn=alice,o=soak
`

// startSlapd starts Debian's OpenLDAP and returns its URL.
func startSlapd(t *testing.T) string {
	dir, address := t.TempDir(), "127.0.0.1:"+e2etest.FreePort(t)
	conf := certtest.Write(t, dir, "slapd.conf", fmt.Appendf(nil, slapdConf, dir))
	add := exec.Command(e2etest.Tool(t, "/usr/sbin/slapadd"), "-f", conf)
	add.Stdin = strings.NewReader(directoryEntries)
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("slapadd: %v\n%s", err, out)
	}
	e2etest.Background(t, exec.Command(e2etest.Tool(t, "/usr/sbin/slapd"), "-f", conf, "-h", "ldap://"+address, "-d", "0"), io.Discard)
	await(t, "slapd", func() bool {
		nc, err := net.Dial("tcp", address)
		return err == nil && nc.Close() == nil
	})
	return "ldap://" + address
}
