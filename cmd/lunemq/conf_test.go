package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/conf"
)

// TestShippedConf: conf/lunemq.conf stays short and opens only local listeners. The settings that it offers exist, and
// take secrets from files. TestAcceptance_ShippedConf in cmd/e2e/operate runs them.
func TestShippedConf(t *testing.T) {
	const path = "../../conf/lunemq.conf"
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(text), "\n"); n > 120 {
		t.Fatalf("%d lines; leave the rest to the reference", n)
	}
	want := []string{"listener.tcp.default = 127.0.0.1:1883", "listener.http.default = 127.0.0.1:8888", "systree_mosquitto_names = on"}
	if got := regexp.MustCompile(`(?m)^[^#\n].*`).FindAllString(string(text), -1); !slices.Equal(got, want) {
		t.Errorf("active lines: got %q, want %q", got, want)
	}
	schema, err := program().Schema()
	if err != nil {
		t.Fatal(err)
	}
	res, err := schema.Load(conf.Sources{File: path, Set: []string{"data_dir=" + t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	entries, problems := conf.Parse(conf.Origin{}, []byte(strings.ReplaceAll(string(text), "\n# ", "\n")))
	for _, p := range append(problems, res.Problems...) {
		t.Error(p)
	}
	for _, e := range entries {
		if schema.Class(e.Key, e.Value) != conf.Works {
			t.Errorf("%s is not a setting", e.Key)
		}
		if res.LocalOnly(e.Key) && !strings.HasPrefix(strings.TrimPrefix(e.Value, "$(<"), "/etc/lunemq/") {
			t.Errorf("%s = %s: secrets and files belong in /etc/lunemq", e.Key, e.Value)
		}
	}
}
