package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/remote"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/packaging/manual"
	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/shipped"
)

var regenerate = flag.Bool("rewrite", false, "update the generated files")

// startBroker starts a broker with all plugins of the program, and returns it with its admin socket.
func startBroker(t *testing.T) (b *broker.Broker, socket string) {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "lunemq.conf")
	if err := os.WriteFile(file, []byte("plugins.passwd = off\nplugins.acl = off\ndata_dir = "+dir+"/data\nadmin.socket = "+dir+"/s\npersistence.engine = memory\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := program()
	res, err := p.Load(conf.Sources{File: file})
	if err != nil {
		t.Fatal(err)
	}
	b, err = p.New(res, broker.Options{Stderr: io.Discard})
	if err == nil {
		err = b.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return b, dir + "/s"
}

// get returns the response to a request over the admin socket.
func get(t *testing.T, socket, path string) string {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(_ context.Context, _, _ string) (net.Conn, error) { return net.Dial("unix", socket) }}}
	req, err := http.NewRequest(http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Accept", "text/plain")
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v: %s", path, resp.Status, err, body)
	}
	return string(body)
}

// subcommands returns the commands of lunemq below a path. It finds them as shell completion does.
func subcommands(t *testing.T, path ...string) (list []manual.Subcommand) {
	run := func(args ...string) string {
		var out strings.Builder
		cmd.Run(t.Context(), program(), cmd.Invocation{Args: args, Stdout: &out, Stderr: &out})
		return out.String()
	}
	for line := range strings.Lines(run(slices.Concat([]string{"__complete"}, path, []string{""})...)) {
		word, _, described := strings.Cut(line, "\t")
		if !described || word == "help" || word == "completion" || word[0] == '-' {
			continue
		}
		words := append(slices.Clone(path), word)
		below := subcommands(t, words...)
		if below == nil {
			below = []manual.Subcommand{{Path: strings.Join(words, " "), Help: run(append(words, "--help")...)}}
		}
		list = append(list, below...)
	}
	return list
}

// facts returns the catalogues of the program.
func facts(t *testing.T) manual.Facts {
	t.Helper()
	var example, adminHelp strings.Builder
	schema, err1 := program().Schema()
	metrics, err2 := program().Metrics()
	alarms, err3 := program().Alarms()
	if err := errors.Join(err1, err2, err3, conf.WriteExample(&example, program().Sections()...)); err != nil {
		t.Fatal(err)
	}
	b, socket := startBroker(t)
	remote.Run("", []string{"--socket", socket, "--help"}, nil, &adminHelp, &adminHelp)
	return manual.Facts{
		Usage: cmd.Usage(program()), Subcommands: subcommands(t), AdminUsage: adminHelp.String(), Commands: b.Commands().Commands(),
		Conf: example.String(), Keys: schema.Settings(), Metrics: metrics.Entries, Alarms: alarms,
		MIB: get(t, socket, "/api/v1/mib"), OpenAPI: []byte(get(t, socket, "/api/openapi.json")),
	}
}

// TestManual: the reference pages, manual pages and word lists agree with the catalogues and with docs/. go test
// ./cmd/lunemq -run Manual -rewrite updates them.
func TestManual(t *testing.T) {
	f := facts(t)
	files := func() []shipped.File {
		files, err := manual.Files(f, os.DirFS("../../docs"))
		if err != nil {
			t.Fatal(err)
		}
		return files
	}
	if *regenerate {
		if err := shipped.Write("../..", files()); err != nil {
			t.Fatal(err)
		}
	}
	if stale := shipped.Stale("../..", files()); stale != nil {
		t.Fatalf("stale: %v; run make generate and review the difference", stale)
	}
	// An addition to a catalogue makes the files that show it stale, and no others.
	f.Usage += "  planted [--fault]\n"
	f.Conf += "\n## Planted.\n# planted_key = 1\n"
	f.Commands = append(f.Commands, &admin.Command{Path: "planted", Doc: "Planted"})
	f.Metrics = append(f.Metrics, metric.Entry{Name: "planted"})
	want := []string{
		"packaging/completions/words/lunemq", "packaging/completions/words/lunemq-admin",
		"docs/reference/http-api.md", "docs/reference/lunemq-admin.md", "docs/reference/lunemq.md", "docs/reference/metrics.md", "docs/reference/settings.md",
		"packaging/man/lunemq.8", "packaging/man/lunemq-admin.8", "packaging/man/lunemq.conf.5", "packaging/man/lunemq-monitoring.7",
	}
	if stale := shipped.Stale("../..", files()); !slices.Equal(stale, want) {
		t.Errorf("with planted entries these are stale: %q, want %q", stale, want)
	}
}
