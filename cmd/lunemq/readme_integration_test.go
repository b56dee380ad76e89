//go:build integration

package main

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
)

// TestIntegration_README runs every command of README.md and of the guides among the manual pages, in
// order, in a copy of the tree: those in blocks marked sh. Blocks marked lua are saved as the first
// hook, the one marked go as an endpoint of webhooks. `make run` and subscribers go on in the
// background. While `script record` runs, a client publishes. The output of a block must contain what
// the text behind it says that it prints.
func TestIntegration_README(t *testing.T) {
	tool(t, "mosquitto_sub")
	dir := copyTree(t)
	guides, err := filepath.Glob(filepath.Join(dir, "packaging/manual/guides/*.7.md"))
	if err != nil || len(guides) < 4 {
		t.Fatal(guides, err)
	}
	for _, file := range append([]string{filepath.Join(dir, "README.md")}, guides...) {
		if strings.Contains(file, "lunemq-container") || strings.Contains(file, "lunemq-kubernetes") {
			continue // packaging/image/test and packaging/helm follow them
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			if err := os.RemoveAll(filepath.Join(dir, "data")); err != nil {
				t.Fatal(err)
			}
			r := &reader{t: t, dir: dir, said: &brokertest.Output{}}
			if !strings.HasSuffix(file, "README.md") {
				r.run("make run")
			}
			r.read(file)
		})
	}
}

var blocks = regexp.MustCompile("(?ms)^```(sh|lua|go)\n(.*?)^```\n(?:\nprints `([^`]+)`)?")

// read does what a file says.
func (r *reader) read(file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, b := range blocks.FindAllStringSubmatch(string(text), -1) {
		if b[1] == "lua" {
			r.save(b[2])
			continue
		}
		if b[1] == "go" {
			if err := os.WriteFile(filepath.Join(r.dir, "data/endpoint.go"), []byte(b[2]), 0o644); err != nil {
				r.t.Fatal(err)
			}
			continue
		}
		out := ""
		for line := range strings.SplitSeq(strings.TrimSpace(strings.ReplaceAll(b[2], "\\\n", "")), "\n") {
			out += r.run(line)
		}
		if !strings.Contains(out, b[3]) {
			r.t.Errorf("%s\nprinted\n%s\nnot %q", b[2], out, b[3])
		}
	}
	if r.ran < 4 {
		r.t.Errorf("%s has %d commands", file, r.ran)
	}
}

// reader does what README.md or a guide says.
type reader struct {
	t          *testing.T
	dir        string
	said       *brokertest.Output // by what runs in the background
	behind     bool               // a subscriber waits for its message
	ran, saved int
	nodes      []*brokertest.Output // by the nodes of the cluster
	env        []string             // by the lines that begin with export
}

// run runs one command and returns what it printed.
func (r *reader) run(line string) string {
	r.t.Helper()
	if variable, ok := strings.CutPrefix(line, "export "); ok {
		r.env = append(r.env, variable)
		return ""
	}
	cmd := exec.Command("bash", "-c", "exec "+line)
	if strings.Contains(line, "|") || line == "make run" {
		cmd = exec.Command("bash", "-c", line)
	}
	cmd.Dir, cmd.Env = r.dir, append(os.Environ(), r.env...)
	if strings.HasPrefix(line, "snmp") {
		cmd.Env = append(cmd.Env, "SNMP_PERSISTENT_DIR="+r.t.TempDir())
	}
	r.ran++
	if !strings.HasPrefix(line, "dist/lunemq serve") {
		for _, n := range r.nodes {
			until(r.t, n, "ready tcp.default=127.0.0.1")
		}
	}
	switch {
	case line == "make run":
		background(r.t, cmd, r.said)
		until(r.t, r.said, "ready tcp.default=127.0.0.1:1883")
		return ""
	case strings.HasPrefix(line, "mosquitto_sub") && !strings.Contains(line, "$SYS") && !strings.Contains(line, "sales/") && !strings.HasSuffix(line, " -E"): // those end by themselves
		r.behind = true
		background(r.t, cmd, r.said)
		if strings.Contains(line, "-h 127.0.0.13") {
			subscribed(r.t, r.dir, "data/n3/admin.sock", "news/#")
			r.agree()
			return ""
		}
		subscribed(r.t, r.dir, "data/admin.sock", "greetings/#")
		return ""
	case strings.HasPrefix(line, "go run "), strings.HasPrefix(line, "mosquitto -c"):
		background(r.t, cmd, r.said)
		address := "127.0.0.1:8090"
		if line[0] == 'm' {
			address = "127.0.0.1:1884"
		}
		brokertest.Eventually(r.t, func() bool {
			nc, err := net.Dial("tcp", address)
			if err == nil {
				_ = nc.Close()
			}
			return err == nil
		})
		return ""
	case strings.HasPrefix(line, "dist/lunemq serve"):
		r.nodes = append(r.nodes, &brokertest.Output{})
		background(r.t, cmd, r.nodes[len(r.nodes)-1])
		return ""
	}
	if strings.Contains(line, " script record ") {
		defer r.publishes()()
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.t.Errorf("%s: %v\n%s", line, err, out)
	}
	if m := regexp.MustCompile(`^kill -9 \$\(cat (\S+)\)$`).FindStringSubmatch(line); m != nil {
		awaitUnlocked(r.t, filepath.Join(r.dir, m[1]))
	}
	if m := regexp.MustCompile(`^mosquitto_pub -h \S+ -t (\S+) -m '(.*)' -q 1`).FindStringSubmatch(line); m != nil {
		until(r.t, r.said, m[1]+" "+m[2])
		return ""
	}
	if r.behind && strings.HasPrefix(line, "mosquitto_pub") {
		until(r.t, r.said, "greetings/first hello")
		r.behind = false
	}
	return string(out)
}

// awaitUnlocked waits until a killed broker has released its lock file. That takes long if it was writing to a busy disk.
func awaitUnlocked(t *testing.T, path string) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err == nil {
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // a child that is being started may share the descriptor
	}
	if err != nil {
		t.Fatal(err)
	}
}

// publishes has a client publish until stop is called.
func (r *reader) publishes() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			if out, err := exec.CommandContext(ctx, "mosquitto_pub", "-t", "some/topic", "-m", "x", "-q", "1").CombinedOutput(); err != nil && ctx.Err() == nil {
				r.t.Errorf("mosquitto_pub: %v\n%s", err, out)
				return
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// save saves the first hook and waits until the broker has looked at it.
func (r *reader) save(text string) {
	r.t.Helper()
	r.saved++
	if err := os.WriteFile(filepath.Join(r.dir, "data/lua/first.lua"), []byte(text), 0o644); err != nil {
		r.t.Fatal(err)
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(10 * time.Second); strings.Count(r.said.String(), "msg=\"script loaded\"")+strings.Count(r.said.String(), "msg=\"the script was not") < r.saved; <-tick.C {
		if time.Now().After(deadline) {
			r.t.Fatalf("the script was not looked at:\n%s", r.said)
		}
	}
}

// agree waits until the cluster's first node knows what the third one does.
func (r *reader) agree() {
	r.t.Helper()
	hash := func(node string) string {
		cmd := exec.Command("dist/lunemq-admin", "--socket", "data/"+node+"/admin.sock", "metrics", "show")
		cmd.Dir = r.dir
		out, _ := cmd.CombinedOutput()
		return string(hashLine.Find(out))
	}
	brokertest.Eventually(r.t, func() bool { h := hash("n1"); return h != "" && h == hash("n3") })
}

// subscribed waits until the broker with an admin socket in dir shows a subscription.
func subscribed(t *testing.T, dir, socket, filter string) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for range 500 {
		cmd := exec.Command("dist/lunemq-admin", "--socket", socket, "session", "show", "--topic")
		cmd.Dir = dir
		if out, _ := cmd.CombinedOutput(); bytes.Contains(out, []byte(filter)) {
			return
		}
		<-tick.C
	}
	t.Fatal("no subscription in 10 s")
}

// copyTree copies what git knows of the tree, and what it does not ignore.
func copyTree(t *testing.T) string {
	t.Helper()
	for _, port := range []string{"127.0.0.1:1883", "127.0.0.1:8888"} {
		ln, err := net.Listen("tcp", port)
		if err != nil {
			t.Fatalf("README's broker needs %s: %v", port, err)
		}
		_ = ln.Close()
	}
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // root's Mosquitto runs as another user
		t.Fatal(err)
	}
	out, err := exec.Command("bash", "-c", "cd ../.. && git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents -t "+dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}

// background starts a command whose whole process group the test's end stops.
func background(t *testing.T, cmd *exec.Cmd, to io.Writer) {
	t.Helper()
	cmd.Stdout, cmd.Stderr = to, to
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
		_ = cmd.Wait()
	})
}

// until waits until a text was printed.
func until(t *testing.T, b *brokertest.Output, want string) {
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
