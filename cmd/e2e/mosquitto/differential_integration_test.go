//go:build integration

package mosquitto

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	firstSeed = flag.Uint64("mosquitto.seed", 1, "seed of the first configuration")
	count     = flag.Int("mosquitto.count", 1000, "number of configurations that TestAcceptance_Differential compares")
)

// TestIntegration_Differential: with the same files, the same clients may do the same in Mosquitto and in LuneMQ.
func TestIntegration_Differential(t *testing.T) { compareMany(t, 40) }

// TestAcceptance_Differential is the long form, for make mosquitto-differential.
func TestAcceptance_Differential(t *testing.T) { compareMany(t, *count) }

// compareMany compares n scenarios. A tenth more have an option that LuneMQ does not honour, and must report.
func compareMany(t *testing.T, n int) {
	shared := newFixtures(t)
	var observations atomic.Int64
	t.Cleanup(func() { t.Logf("%d configurations, %d observations of clients", n, observations.Load()) })
	for i := range n + n/10 {
		seed := *firstSeed + uint64(i)
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			s := generate(seed, i >= n)
			if s.differing != "" {
				checkReported(t, s, shared)
				return
			}
			theirs := runMosquitto(t, s, shared)
			for _, list := range theirs {
				observations.Add(int64(len(list)))
			}
			if d := differences(theirs, runLuneMQ(t, s, shared, theirs, 5*time.Second)); d != "" {
				t.Errorf("%s\n%s", d, s)
			}
		})
	}
}

// TestAcceptance_DifferentialFindsFaults: the comparison notices a broker that misreads one kind of line.
func TestAcceptance_DifferentialFindsFaults(t *testing.T) {
	shared := newFixtures(t)
	for name, misread := range map[string][2]string{
		"deny is ignored":          {`(?m)^\w+ deny .*$`, ""},
		"write permits reading":    {` write `, " readwrite "},
		"a comment hides a value":  {`allow_anonymous +(false|0) #`, "allow_anonymous true #"},
		"patterns are topic lines": {`(?m)^pattern `, "topic "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(200) {
				s, faulty, changed := generate(seed, false), generate(seed, false), false
				for path, text := range s.files {
					faulty.files[path] = regexp.MustCompile(misread[0]).ReplaceAllString(text, misread[1])
					changed = changed || faulty.files[path] != text
				}
				if !changed {
					continue
				}
				theirs := runMosquitto(t, s, shared)
				if differences(theirs, runLuneMQ(t, faulty, shared, theirs, 100*time.Millisecond)) != "" {
					return
				}
			}
			t.Error("no scenario shows the fault")
		})
	}
}

// differences describes the first step in which two transcripts differ, or returns "".
func differences(theirs, ours transcript) string {
	steps := maps.Clone(theirs)
	maps.Copy(steps, ours)
	for _, step := range slices.Sorted(maps.Keys(steps)) {
		if !slices.Equal(theirs[step], ours[step]) {
			return fmt.Sprintf("step %s\nMosquitto: %q\nLuneMQ:    %q", step, theirs[step], ours[step])
		}
	}
	return ""
}

// String returns the files and the clients.
func (s *scenario) String() string {
	var b strings.Builder
	for _, path := range slices.Sorted(maps.Keys(s.files)) {
		fmt.Fprintf(&b, "--- %s\n%s", path, s.files[path])
	}
	for path, text := range s.reloaded {
		fmt.Fprintf(&b, "--- %s after the reload\n%s", path, text)
	}
	for i, v := range s.clients {
		fmt.Fprintf(&b, "client %d: %.20q %v %+v, again %+v, will %q, filters %q, then %q\n", i, v.id, v.version, v.first, v.again, v.will, v.filters, v.late)
	}
	return b.String()
}

// checkReported checks that lunemq check names the line that LuneMQ does not honour.
func checkReported(t *testing.T, s *scenario, shared *fixtures) {
	at := install(t, s, shared)
	before, _, _ := strings.Cut(s.files["mosquitto.conf"], s.differing)
	option, _, _ := strings.Cut(s.differing, " ")
	out, _ := e2etest.Command("check", "--conf", at.file, "--set", "data_dir="+at.dir)
	want := fmt.Sprintf(`%s:%d: (warning|error): "?%s`, regexp.QuoteMeta(at.file), 1+strings.Count(before, "\n"), option)
	if !regexp.MustCompile(want).MatchString(out) {
		t.Errorf("%q is not reported:\n%s", s.differing, out)
	}
}

func runLuneMQ(t *testing.T, s *scenario, shared *fixtures, expected transcript, wait time.Duration) transcript {
	at := install(t, s, shared)
	server := e2etest.Serve(t, at.file)
	defer server.End(0)
	p := player{t: t, scenario: s, shared: shared, ports: at.ports, expected: expected, wait: wait, reload: func() {
		at.write(s.reloaded)
		server.Reload()
	}}
	return p.play()
}

func runMosquitto(t *testing.T, s *scenario, shared *fixtures) transcript {
	at := install(t, s, shared)
	cmd := exec.Command(e2etest.Tool(t, "mosquitto"), "-c", at.file)
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer e2etest.Kill(cmd)
	log := bufio.NewScanner(stderr) // a scenario logs less than the pipe holds
	await := func(suffix string) {
		var lines []string
		for log.Scan() {
			if lines = append(lines, log.Text()); strings.HasSuffix(log.Text(), suffix) {
				return
			}
		}
		t.Fatalf("Mosquitto has exited:\n%s\n%s", strings.Join(lines, "\n"), s)
	}
	await(" running")
	p := player{t: t, scenario: s, shared: shared, ports: at.ports, reload: func() {
		at.write(s.reloaded)
		_ = cmd.Process.Signal(syscall.SIGHUP)
		await("Reloading config.") // it reads no packet until it has finished
	}}
	return p.play()
}

// installation is the files of a scenario for one broker.
type installation struct {
	t         *testing.T
	dir, file string
	ports     []string
	fill      *strings.Replacer
}

func install(t *testing.T, s *scenario, shared *fixtures) *installation {
	at := &installation{t: t, dir: t.TempDir()}
	at.file = filepath.Join(at.dir, "mosquitto.conf")
	names := []string{"@DIR", at.dir, "@SHARED", shared.dir}
	for i := range s.listeners {
		at.ports = append(at.ports, freePort())
		names = append(names, "@"+strconv.Itoa(i), at.ports[i])
	}
	at.fill = strings.NewReplacer(names...)
	if err := os.Mkdir(filepath.Join(at.dir, "conf.d"), 0o700); err != nil {
		t.Fatal(err)
	}
	at.write(s.files)
	return at
}

func (at *installation) write(files map[string]string) {
	for path, text := range files {
		certtest.Write(at.t, at.dir, path, []byte(at.fill.Replace(text)))
	}
}

var portsTried atomic.Int64

// freePort returns a port below those that the system assigns, so that no other test gets it meanwhile.
func freePort() string {
	for {
		port := strconv.Itoa(24000 + (os.Getpid()*997+int(portsTried.Add(1)))%8000)
		if l, err := net.Listen("tcp", "127.0.0.1:"+port); err == nil {
			_ = l.Close()
			return port
		}
	}
}

// fixtures are the certificates and password files that all scenarios share.
type fixtures struct {
	dir     string
	roots   *x509.CertPool
	clients map[string]tls.Certificate // by common name
}

func newFixtures(t *testing.T) *fixtures {
	f := &fixtures{dir: t.TempDir(), roots: x509.NewCertPool(), clients: map[string]tls.Certificate{}}
	ca := certtest.NewCA(t, "ca")
	f.roots.AddCert(ca.Cert)
	server := ca.Issue(t, "localhost", func(c *x509.Certificate) { c.DNSNames = []string{"localhost"} })
	certtest.Write(t, f.dir, "ca.crt", ca.CertPEM)
	certtest.Write(t, f.dir, "server.crt", server.CertPEM)
	certtest.Write(t, f.dir, "server.key", server.KeyPEM)
	for _, name := range users {
		f.clients[name] = ca.Issue(t, name, nil).TLS()
	}
	for file, names := range map[string][]string{"all users": users, "some": users[:2]} {
		path := certtest.Write(t, f.dir, file, nil)
		for _, name := range names {
			if out, err := exec.Command(e2etest.Tool(t, "mosquitto_passwd"), "-b", path, name, "secret-"+name).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		}
	}
	return f
}

func (f *fixtures) clientTLS(name string) *tls.Config {
	c := &tls.Config{RootCAs: f.roots, ServerName: "localhost"}
	if name != "" {
		c.Certificates = []tls.Certificate{f.clients[name]}
	}
	return c
}
