//go:build integration

package soak

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

// memoryLimit is the broker's memory_limit. It also bounds the store's caches.
const memoryLimit = 256 << 20

// maxOffline is the broker's max_offline_messages.
const maxOffline = 20

var config = fmt.Sprintf(`
listener.tcp.default = 127.0.0.1:0
listener.ssl.default = 127.0.0.1:0
listener.ssl.default.certfile = cert.pem
listener.ssl.default.keyfile = key.pem
data_dir = data
admin.socket = admin.sock
memory_limit = %dMB
min_free_disk = 256MB
max_offline_messages = %d
topic_alias_max_broker = 8
prometheus_namespace = soak_
allow_anonymous = on
acl.acl_file = acl
plugins.lua = on
plugins.lua.priority = 1
script.script_dir = lua
`, memoryLimit>>20, maxOffline) + identityConfig + messagingConfig + operationsConfig

// aclRules is the part of the ACL file that never changes.
const aclRules = `topic soak/#
topic spBv1.0/#
topic read $SYS/#
topic read $sparkplug/#
topic read $stream/log
topic read $queue/jobs
pattern passwd/%c
`

// process is the broker under test. Safe for concurrent use.
type process struct {
	cmd       *exec.Cmd
	dir       string            // has its configuration, data and log
	listeners map[string]string // addresses by name: "tcp.default"
	tls       *tls.Config
	admin     *http.Client
	servers   *servers
}

// start starts a lunemq binary and waits until it is ready. The end of the test stops it, and removes
// its directory unless the test has failed.
func start(t *testing.T, binary string) *process {
	dir, err := os.MkdirTemp("", "lunemq-soak-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the broker's log and data are in %s", dir)
		} else {
			_ = os.RemoveAll(dir)
		}
	})
	ca := certtest.NewCA(t, "soak")
	began := time.Now()
	pair := ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = began.AddDate(1, 0, 0) })
	p := &process{dir: dir, listeners: map[string]string{}, tls: ca.Client(), admin: &http.Client{Timeout: time.Minute,
		Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true,
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(dir, "admin.sock"))
			}}}}
	p.tls.Time = func() time.Time { return began } // the test CA expires after an hour
	p.servers = startServers(t)
	files := map[string]string{"lunemq.conf": p.servers.placeholders.Replace(config), "acl": aclRules, "passwd": "",
		"lua/soak.lua": script(0), "lua/alarm.lua": alarmScript, "lua/soak.wasm": module(0),
		"cert.pem": string(pair.CertPEM), "key.pem": string(pair.KeyPEM)}
	for name, text := range files {
		p.write(t, name, text)
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	p.cmd = exec.Command(binary, "serve", "--conf", "lunemq.conf")
	// Frequent collections keep the heap close to the live heap, which the broker has no metric for.
	p.cmd.Dir, p.cmd.Stderr, p.cmd.Env = dir, log, []string{"GOGC=20"}
	out, err := p.cmd.StdoutPipe()
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = p.cmd.Process.Signal(syscall.SIGTERM)
		defer time.AfterFunc(time.Minute, func() { _ = p.cmd.Process.Kill() }).Stop()
		if err := p.cmd.Wait(); err != nil {
			t.Errorf("the broker did not stop cleanly: %v", err)
		}
	})
	ready, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the broker did not start: %v", err)
	}
	for part := range strings.FieldsSeq(ready) {
		name, address, _ := strings.Cut(part, "=")
		p.listeners[name] = address
	}
	return p
}

// write replaces a file in the broker's directory atomically.
func (p *process) write(t *testing.T, name, text string) {
	t.Helper()
	path, temporary := filepath.Join(p.dir, name), filepath.Join(p.dir, filepath.Base(name)+"~")
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(temporary, []byte(text), 0o600)
	}
	if err == nil {
		err = os.Rename(temporary, path)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// request returns the body of a successful response from the admin socket.
func (p *process) request(method, target string) (string, error) {
	req, err := http.NewRequest(method, "http://localhost"+target, nil)
	if err != nil {
		return "", err
	}
	resp, err := p.admin.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || resp.Header.Get("X-LuneMQ-Result") == "alert") {
		err = fmt.Errorf("%s: %s: %s", target, resp.Status, body)
	}
	return string(body), err
}

// metrics returns the broker's metrics by name, summed over their labels.
func (p *process) metrics() (map[string]int64, error) {
	text, err := p.request(http.MethodGet, "/metrics")
	values := map[string]int64{}
	for line := range strings.Lines(text) {
		if end := strings.IndexAny(line, "{ "); end > 0 && line[0] != '#' {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			values[strings.TrimPrefix(line[:end], "soak_")] += int64(value)
		}
	}
	return values, err
}

// descriptors returns the number of the broker's open descriptors. It leaves out the store's tables
// unless they are deleted: they rise for many minutes between compactions, and the store limits them.
func (p *process) descriptors() (n int64, err error) {
	dir := fmt.Sprintf("/proc/%d/fd", p.cmd.Process.Pid)
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if target, err := os.Readlink(filepath.Join(dir, e.Name())); err == nil && !strings.HasSuffix(target, ".sst") {
			n++
		}
	}
	return n, err
}

// dial opens a connection to the TCP or TLS listener.
func (p *process) dial(t *testing.T, secure bool) (nc net.Conn) {
	t.Helper()
	dialer := &net.Dialer{Timeout: brokertest.Patience}
	var err error
	if secure {
		nc, err = tls.DialWithDialer(dialer, "tcp", p.listeners["ssl.default"], p.tls)
	} else {
		nc, err = dialer.Dial("tcp", p.listeners["tcp.default"])
	}
	if err != nil {
		t.Fatal(err)
	}
	return nc
}
