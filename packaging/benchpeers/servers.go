package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// peer is a broker that takes part in the comparison.
type peer struct {
	name, column string
	foreign      bool // not LuneMQ: it may fail a row that it does not support or is too slow for
	// command writes the files that the peer needs below dir, and returns the command that starts
	// it. The first of three free addresses is for MQTT.
	command func(c *comparison, r row, dir string, free []string) ([]string, error)
}

// allPeers returns all peers that can be compared.
func allPeers() []peer {
	return []peer{
		{"lunemq", "LuneMQ", false, func(c *comparison, r row, dir string, free []string) ([]string, error) {
			return c.startLuneMQ(c.lunemq, r, dir, free)
		}},
		{"before", "LuneMQ before", false, func(c *comparison, r row, dir string, free []string) ([]string, error) {
			return c.startLuneMQ(c.before, r, dir, free)
		}},
		{"lunemq-memory", "LuneMQ, memory", false, func(c *comparison, r row, dir string, free []string) ([]string, error) {
			words, err := c.startLuneMQ(c.lunemq, r, dir, free)
			return append(words, "--set", "persistence.engine=memory"), err
		}},
		{"mosquitto", "Mosquitto", false, startMosquitto},
		{"mochi", "mochi", true, func(c *comparison, _ row, _ string, free []string) ([]string, error) {
			return []string{c.built("mochi"), "-tcp", free[0], "-ws", free[1], "-info", free[2]}, nil
		}},
		{"nats", "NATS", true, startNATS},
		{"relay", "relay", false, func(c *comparison, _ row, _ string, free []string) ([]string, error) {
			return []string{c.bench, "relay", free[0]}, nil
		}},
	}
}

// modules are the peers that are built from Go modules: the package with its version, and the name
// of the binary that go install makes. Each is built outside of this module.
var modules = map[string]struct{ path, binary string }{
	"mochi": {"github.com/mochi-mqtt/server/v2/cmd@v2.7.9", "cmd"},
	"nats":  {"github.com/nats-io/nats-server/v2@v2.15.2", "nats-server"},
}

// build installs the peers that are modules.
func (c *comparison) build(ctx context.Context) error {
	for _, p := range c.peers {
		m, is := modules[p.name]
		if !is {
			continue
		}
		fmt.Fprintf(c.progress, "building %s\n", m.path)
		cmd := exec.CommandContext(ctx, "go", "install", m.path)
		cmd.Dir = c.folder
		cmd.Env = append(os.Environ(), "GOBIN="+filepath.Join(c.folder, p.name), "GOFLAGS=-trimpath", "CGO_ENABLED=0")
		if output, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("bench: go install %s: %w\n%s", m.path, err, output)
		}
	}
	return nil
}

// built returns the path of the binary of a peer from modules.
func (c *comparison) built(name string) string {
	return filepath.Join(c.folder, name, modules[name].binary)
}

func (c *comparison) startLuneMQ(binary string, r row, dir string, free []string) ([]string, error) {
	scripts := filepath.Join(dir, "lua")
	if r.script != "" {
		err := errors.Join(os.Mkdir(scripts, 0o750), os.WriteFile(filepath.Join(scripts, "bench.lua"), []byte(r.script), 0o640))
		if err != nil {
			return nil, err
		}
	}
	words := []string{binary, "serve", "--conf", c.conf}
	listeners := []string{"listener.tcp.default=" + free[0]}
	if r.tls != "" {
		cert, key, err := writeCertificate(dir)
		if err != nil {
			return nil, err
		}
		listeners = []string{"listener.tcp.default=127.0.0.1:0", "listener.ssl.default=" + free[0],
			"listener.ssl.default.certfile=" + cert, "listener.ssl.default.keyfile=" + key}
	}
	for _, kv := range slices.Concat(listeners, []string{"listener.ws.default=127.0.0.1:0", "listener.http.default=" + free[1],
		"data_dir=" + filepath.Join(dir, "data"), "script.script_dir=" + scripts,
		"plugins.lua=on", "plugins.lua.priority=1", // not the defaults of earlier builds
		"admin.socket=" + filepath.Join(dir, "admin.sock")}, r.lunemq) {
		words = append(words, "--set", kv)
	}
	return words, nil
}

// startMosquitto configures Mosquitto without the limits that would make it drop messages which
// LuneMQ keeps.
func startMosquitto(c *comparison, r row, dir string, free []string) ([]string, error) {
	_, port, _ := net.SplitHostPort(free[0])
	lines := []string{"listener " + port + " 127.0.0.1", "allow_anonymous true", "max_queued_messages 0", r.mosquitto}
	if r.tls != "" {
		cert, key, err := writeCertificate(dir)
		if err != nil {
			return nil, err
		}
		lines = append(lines, "certfile "+cert, "keyfile "+key, "user root") // its own user may not read the key
	}
	conf, err := configure(dir, lines...)
	return []string{c.mosquitto, "-c", conf}, err
}

// startNATS configures NATS to store sessions and messages in files.
func startNATS(c *comparison, r row, dir string, free []string) ([]string, error) {
	_, port, _ := net.SplitHostPort(free[0])
	secure := ""
	if r.tls != "" {
		cert, key, err := writeCertificate(dir)
		if err != nil {
			return nil, err
		}
		secure = fmt.Sprintf(", tls { cert_file: %q, key_file: %q }", cert, key)
	}
	conf, err := configure(dir, "server_name: bench", `listen: "`+free[1]+`"`,
		`jetstream { store_dir: "`+filepath.Join(dir, "jetstream")+`" }`, "mqtt { host: 127.0.0.1, port: "+port+", max_ack_pending: 65535"+secure+" }")
	return []string{c.built("nats"), "-c", conf}, err
}

// configure writes a configuration file.
func configure(dir string, lines ...string) (string, error) {
	name := filepath.Join(dir, "broker.conf")
	return name, os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// writeCertificate writes a certificate for a broker, with a key on the curve P-256.
func writeCertificate(dir string) (certFile, keyFile string, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", err
	}
	now := time.Now()
	c := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"localhost"},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(24 * time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		return "", "", err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	certFile, keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	return certFile, keyFile, errors.Join(err,
		os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o644),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o644))
}
