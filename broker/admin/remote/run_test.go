package remote

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/shared"
)

// release ends the command endless.
var release = make(chan struct{}, 1)

// start serves a command registry on a socket and on loopback. It returns the socket's path, the
// URL and a valid API key.
func start(t *testing.T) (socket, url, key string) {
	t.Helper()
	dir := t.TempDir()
	now := func() time.Time { return time.Unix(1000, 0) }
	keys := admin.NewKeys(shared.New(), admin.KeysConfig{}, rand.Reader)
	reg := admin.NewRegistry()
	err := reg.Add(append(admin.KeyCommands(keys, now),
		admin.Command{Path: "cluster show", Doc: "Show the nodes", Run: func(context.Context, *admin.Call) (admin.Result, error) {
			return admin.Table{Columns: []string{"Node", "Running"}, Rows: [][]any{{"a", true}}}, nil
		}},
		admin.Command{Path: "tls check", Doc: "Check", Run: func(context.Context, *admin.Call) (admin.Result, error) {
			return admin.Table{Columns: []string{"Verdict"}, Rows: [][]any{{"has ended"}}, Failed: true, Note: "n2: down\nn3: down"}, nil
		}},
		admin.Command{Path: "endless", Doc: "Endless", Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			c.Progress("2 left")
			select {
			case <-release:
			case <-ctx.Done():
			}
			return admin.Done, nil
		}},
		admin.Command{Path: "fail", Doc: "Fail", Run: func(context.Context, *admin.Call) (admin.Result, error) {
			return nil, errors.New("it failed")
		}},
		admin.Command{Path: "slow", Doc: "Slow", Words: "WORD", Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			if c.Progress != nil {
				return nil, errors.New("progress was requested without a terminal")
			}
			if len(c.Words) > 0 {
				return nil, errors.New("1 stays")
			}
			return admin.Done, nil
		}},
		admin.Command{Path: "echo", Doc: "Echo", Words: "WORD", FreeArgs: true, Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			return admin.Text(strings.Join(c.Words, ",") + " " + c.Arg("k")), nil
		}},
		admin.Command{Path: "save", Doc: "Save", Words: "FILE", Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			return admin.Stream{File: strings.TrimPrefix(c.Words[0], "not:"), Run: func(_ context.Context, w io.Writer) error {
				if _, err := w.Write([]byte{0, 1, 2}); err != nil {
					return err
				}
				return errors.New("that was\nall")
			}}, nil
		}})...)
	if err == nil {
		key, _, err = keys.Create(t.Context(), now(), admin.Grant{Scopes: []string{"mgmt"}})
	}
	if err != nil {
		t.Fatal(err)
	}
	o := web.Options{Registry: reg, Keys: keys, Modules: web.DefaultModules(), Now: now,
		Routes: func(o web.Options) []web.Route { return []web.Route{o.CommandRoute()} }}
	socket = filepath.Join(dir, "admin.sock")
	local, err := web.ListenUnix(socket, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 2)
	go func() { done <- web.Serve(ctx, local, web.NewLocal(o), slog.Default()) }()
	go func() { done <- web.Serve(ctx, tcp, web.New(o), slog.Default()) }()
	t.Cleanup(func() {
		cancel()
		if err := errors.Join(<-done, <-done); err != nil {
			t.Error(err)
		}
	})
	return socket, "http://" + tcp.Addr().String(), key
}

func TestRun(t *testing.T) {
	socket, url, key := start(t)
	t.Setenv("LUNEMQ_ADMIN_API_KEY", "")
	t.Setenv("LUNEMQ_ADMIN_SOCKET", socket)
	f := func(status int, stdout, stderr, stdin string, args ...string) {
		t.Helper()
		var out, errs bytes.Buffer
		got := Run("1.0", args, strings.NewReader(stdin), &out, &errs)
		if got != status || !strings.Contains(out.String(), stdout) || !strings.Contains(errs.String(), stderr) ||
			(stdout == "" && out.Len() > 0) || (stderr == "" && errs.Len() > 0) {
			t.Errorf("%v: got %d\nout: %s\nerr: %s\nwant %d, %q, %q", args, got, &out, &errs, status, stdout, stderr)
		}
	}
	f(0, "+------+---------+\n| Node | Running |\n", "", "", "cluster", "show")
	f(exitFailed, "has ended", "", "", "tls", "check")
	f(0, `{"type":"table","table":[{"Node":"a","Running":true}]}`, "", "", "cluster", "show", "--format=json")
	f(0, `[{"node":"a","running":true}]`+"\n", "", "", "cluster", "show", "--json")
	f(0, `[{"node":"a","running":true}]`, "", "", "--json", "--socket", socket, "cluster", "show")
	f(1, `[{"verdict":"has ended"}]`, "lunemq-admin: n2: down\nlunemq-admin: n3: down\n", "", "tls", "check", "--json")
	f(0, `{"text":"Done"}`, "", "", "slow", "--json")
	f(1, "", "it failed\n", "", "fail", "--json")
	f(0, "Usage: lunemq-admin echo", "", "", "help", "echo") // only this broker has it
	f(0, "../x,%2F\u00e4 a&b=c d\n", "", "", "echo", "../x", "%2F\u00e4", "k=a&b=c d")
	f(0, "Usage: lunemq-admin cluster show", "", "", "cluster", "show", "--help")
	f(0, "--socket PATH", "", "", "--help")
	f(0, "lunemq-admin 1.0\n", "", "", "--version")
	secure := httptest.NewTLSServer(nil)
	defer secure.Close()
	f(exitFailed, "", "SSL_CERT_FILE=PATH", "", "--url", secure.URL, "cluster", "show")
	f(0, "Show the nodes", "", "", "--help")
	f(2, "", "Show the nodes", "")
	f(2, "", `did you mean "cluster"?`, "", "clutser", "show")
	f(1, "", "it failed\n", "", "fail")
	f(1, "", "it failed", "", "fail", "--format=json")
	f(0, "Done\n", "", "", "slow")
	f(0, `{"type":"text","text":"Done"}`, "", "", "slow", "--format=json")
	f(1, "", "1 stays\n", "", "slow", "fail")

	f(0, "Running", "", "", "--url", url, "--api-key", key, "cluster", "show")
	f(0, "Running", "", key+"\n", "--url="+url+"/", "--api_key=-", "cluster", "show")
	f(1, "", "an API key with scope mgmt is required", "", "--url", url, "cluster", "show")
	t.Setenv("LUNEMQ_ADMIN_API_KEY", key)
	f(0, "Running", "", "", "--url", url, "cluster", "show")

	f(2, "", "no key on standard input", "", "--url", url, "--api-key", "-", "cluster", "show")
	f(2, "", "are mutually exclusive", "", "--url", url, "--socket", socket, "cluster", "show")
	f(2, "", "--socket needs a value", "", "--socket")
	f(1, "", "is not of the form", "", "--url", "localhost:8888", "cluster", "show")
	f(1, "", "check that it is running", "", "--socket", socket+".none", "cluster", "show")

	file := filepath.Join(t.TempDir(), "f")
	f(0, "", "press Ctrl-C to stop\nlunemq-admin: that was all\n", "", "save", file)
	if b, err := os.ReadFile(file); err != nil || string(b) != "\x00\x01\x02" {
		t.Errorf("saved %q, %v", b, err)
	}
	f(0, "\x00\x01\x02", "that was all", "", "save", "not:-")
	f(1, "", "which the command did not request", "", "save", "not:"+file) // a broker that chooses the file itself
}

func TestRun_CreatedKeyWorks(t *testing.T) {
	socket, url, _ := start(t)
	var out, errs bytes.Buffer
	if got := Run("1.0", []string{"--socket", socket, "api-key", "create", "--format=json"}, nil, &out, &errs); got != 0 {
		t.Fatalf("got %d: %s", got, &errs)
	}
	var answer struct{ Text string }
	if err := json.Unmarshal(out.Bytes(), &answer); err != nil {
		t.Fatal(err)
	}
	out.Reset()
	if got := Run("1.0", []string{"--url", url, "--api-key", answer.Text, "api-key", "show"}, nil, &out, &errs); got != 0 || !strings.Contains(out.String(), "never") {
		t.Errorf("got %d: %s%s", got, &out, &errs)
	}
}

// TestRun_HelpWithoutBroker: the help is built in.
func TestRun_HelpWithoutBroker(t *testing.T) {
	_, url, _ := start(t)
	t.Setenv("LUNEMQ_ADMIN_API_KEY", "")
	t.Setenv("LUNEMQ_ADMIN_SOCKET", filepath.Join(t.TempDir(), "none"))
	for _, x := range []struct {
		line   string
		status int
		want   string
	}{
		{"help", exitOK, "\nNodes, cluster and store:\n  cluster join "},
		{"--help", exitOK, "--socket PATH"},
		{"-h", exitOK, "\nTroubleshooting:\n"},
		{"", exitUsage, "\nMessages:\n"},
		{"help session", exitOK, "\n  disconnect "},
		{"help store backup", exitOK, "Usage: lunemq-admin store backup"},
		{"store backup /tmp/x --help", exitOK, "Usage: lunemq-admin store backup"},
		{"script deploy source=@missing --help", exitOK, "--all"},
		{"cluster leave -h", exitOK, "--kill_sessions"},
		{"--url " + url + " help doctor", exitOK, "Usage: lunemq-admin doctor"}, // without an API key
		{"help sesion", exitUsage, `did you mean "session"?`},
		{"plugin enable -h on_publish", exitFailed, "cannot reach the broker"},
	} {
		var out bytes.Buffer
		if got := Run("1.0", strings.Fields(x.line), nil, &out, &out); got != x.status || !strings.Contains(out.String(), x.want) {
			t.Errorf("%q: got %d, want %d and %q:\n%s", x.line, got, x.status, x.want, &out)
		}
	}
}

// TestWords_AllForms: parameters that the client handles itself have the same forms as all others.
func TestWords_AllForms(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a.lua")
	if err := os.WriteFile(file, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, form := range []string{"%s=%s", "--%s=%s", "--%s %s"} {
		got, err := attach(strings.Fields("script deploy " + fmt.Sprintf(form, "source", "@"+file) + " --all"))
		if line := strings.Join(got, " "); err != nil || line != "script deploy source=text --all" {
			t.Errorf("%s: got %q, %v", form, line, err)
		}
		named := strings.Fields("debug bundle " + fmt.Sprintf(form, "file", "x"))
		if got := withDefaultFile(named, time.Now()); !slices.Equal(got, named) {
			t.Errorf("%s: got %q", form, got)
		}
	}
	if every, rest, err := cutWatch([]string{"doctor", "watch=5"}); every != 5*time.Second || len(rest) != 1 || err != nil {
		t.Errorf("watch=5: got %v, %q, %v", every, rest, err)
	}
}
