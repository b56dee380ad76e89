//go:build integration

package e2etest

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
)

// Admin runs lunemq-admin.
func (d *Process) Admin(t *testing.T, words ...string) []string {
	t.Helper()
	out, err := exec.Command(Binary(t, "lunemq-admin"), append([]string{"--socket", d.Dir + "/admin.sock"}, words...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("lunemq-admin %v: %v: %s\n%s", words, err, out, d.Log)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

// Mkdir creates a private directory and its parents.
func Mkdir(path string) error { return os.MkdirAll(path, 0o700) }

// givenPorts has the results of FreePort. A test may not have bound its port yet.
var givenPorts sync.Map

// FreePort returns a port below those that the system gives to clients.
func FreePort(t *testing.T, not ...string) string {
	t.Helper()
	for range 1000 { // at random, since other tests choose ports at the same time
		name := fmt.Sprint(20000 + rand.IntN(12000))
		ln, err := net.Listen("tcp", "127.0.0.1:"+name)
		if err != nil {
			continue
		}
		ln.Close()
		udp, err := net.ListenPacket("udp", "127.0.0.1:"+name)
		if err != nil {
			continue
		}
		udp.Close()
		if _, given := givenPorts.LoadOrStore(name, true); !given && !slices.Contains(not, name) {
			return name
		}
	}
	t.Fatal("no free port")
	return ""
}

// WaitToken waits up to ten seconds for an operation of a Paho client to succeed.
func WaitToken(t *testing.T, tok paho.Token) {
	t.Helper()
	if !tok.WaitTimeout(10 * time.Second) {
		t.Fatal("no answer in 10 s")
	}
	if err := tok.Error(); err != nil {
		t.Fatal(err)
	}
}

// Process is a running lunemq process.
type Process struct {
	t     *testing.T
	Cmd   *exec.Cmd
	Dir   string
	out   *bufio.Reader // its standard output
	Ready map[string]string
	Log   *brokertest.Output
}

// Binary returns the path of a program that make build has built.
func Binary(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(Path("dist", name))
	if err == nil {
		_, err = os.Stat(path)
	}
	if err != nil {
		t.Fatalf("%v: run make build", err)
	}
	return path
}

// StartProcess starts dist/lunemq on free ports and waits for its ready line.
func StartProcess(t *testing.T, dir string, set ...string) *Process {
	t.Helper()
	return StartPrepared(t, dir, nil, set...)
}

// StartPrepared is StartProcess; prepare, unless nil, may change the command.
func StartPrepared(t *testing.T, dir string, prepare func(*exec.Cmd), set ...string) *Process {
	t.Helper()
	acl := filepath.Join(dir, "acl")
	if err := os.WriteFile(acl, []byte("topic #\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"serve", "--conf", Quickstart}
	for _, s := range append([]string{"listener.tcp.default=127.0.0.1:0", "listener.ws.default=127.0.0.1:0", "listener.http.default=127.0.0.1:0", "acl.acl_file=" + acl,
		"systree_mosquitto_names=off", "data_dir=" + filepath.Join(dir, "data"), "script.script_dir=" + filepath.Join(dir, "lua"), "admin.socket=" + filepath.Join(dir, "admin.sock")}, set...) {
		args = append(args, "--set", s)
	}
	return StartWith(t, dir, prepare, args[1:]...)
}

// StartWith starts lunemq serve with arguments; prepare, unless nil, may change the command.
func StartWith(t *testing.T, dir string, prepare func(*exec.Cmd), args ...string) *Process {
	t.Helper()
	args = append([]string{"serve"}, args...)
	d := &Process{t: t, Cmd: exec.Command(Binary(t, "lunemq"), args...), Dir: dir, Ready: map[string]string{}, Log: &brokertest.Output{}}
	d.Cmd.Stderr = d.Log
	out, err := d.Cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if prepare != nil {
		prepare(d.Cmd)
	}
	if err := d.Cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Kill() })
	d.out = bufio.NewReader(out)
	d.AwaitReady()
	return d
}

// longestStart is when AwaitReady gives up, so that the test fails with the log instead of hanging.
const longestStart = 5 * time.Minute

// AwaitReady waits for the next ready line: that of the start, or that of a process that has restarted itself.
func (d *Process) AwaitReady() {
	d.t.Helper()
	defer time.AfterFunc(longestStart, func() { _ = d.Cmd.Process.Kill() }).Stop()
	line, err := d.out.ReadString('\n')
	if err != nil {
		d.t.Fatalf("no ready line: %v\n%s", err, d.Log)
	}
	for _, part := range strings.Fields(line)[1:] {
		name, addr, _ := strings.Cut(part, "=")
		d.Ready[name] = addr
	}
}

// Port returns the port of a listener.
func (d *Process) Port(name string) string {
	_, port, _ := strings.Cut(d.Ready[name], ":")
	return port
}

// Kill kills the process with SIGKILL.
func (d *Process) Kill() {
	if d.Cmd.ProcessState == nil {
		_ = d.Cmd.Process.Kill()
		_ = d.Cmd.Wait()
	}
}

// Hangup makes the process read its configuration and files again.
func (d *Process) Hangup() {
	d.t.Helper()
	if err := d.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
		d.t.Fatal(err)
	}
}

// Stop stops the process as systemd does, and checks its exit status.
func (d *Process) Stop() {
	d.t.Helper()
	if err := d.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		d.t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- d.Cmd.Wait() }()
	select {
	case err := <-done:
		if err != nil {
			d.t.Errorf("after SIGTERM: %v\n%s", err, d.Log)
		}
	case <-time.After(20 * time.Second):
		d.t.Error("still there 20 s after SIGTERM")
		d.Kill()
	}
}

// Tool returns the path of an installed program; a missing one is a failure.
func Tool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%v: .ci/packages names the package that has it", err)
	}
	return path
}

// HasLogged reports whether the log contains a text. A running process buffers its log, see Logs.
func (d *Process) HasLogged(text string) bool { return strings.Contains(d.Log.String(), text) }

// Logs is HasLogged for a running process. It waits up to brokertest.Patience for the text.
func (d *Process) Logs(text string) bool {
	return timetest.Until(brokertest.Patience, func() bool { return d.HasLogged(text) })
}

// Background starts a command whose whole process group the test's end stops.
func Background(t *testing.T, cmd *exec.Cmd, to io.Writer) {
	t.Helper()
	cmd.Stdout, cmd.Stderr = to, to
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Minute // for children that keep the output open
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
		defer timetest.KillLater(cmd.Process)()
		_ = cmd.Wait()
	})
}

// AwaitOutput waits until a text was printed.
func AwaitOutput(t *testing.T, b *brokertest.Output, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !bytes.Contains([]byte(b.String()), []byte(want)) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("%q was not printed:\n%s", want, b)
		}
	}
}
