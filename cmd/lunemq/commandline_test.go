package main

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
)

// TestPublished_Help: the help that is built into lunemq-admin is that of the broker.
func TestPublished_Help(t *testing.T) {
	const file = "../../broker/admin/remote/commands.jsonl"
	b, _ := startBroker(t)
	registry := b.Commands()
	if *regenerate {
		if err := os.WriteFile(file, registry.Manifest(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if manifest, err := os.ReadFile(file); err != nil || !bytes.Equal(manifest, registry.Manifest()) {
		t.Errorf("%s is stale: run make generate (%v)", file, err)
	}
	builtIn, err := admin.ReadManifest(registry.Manifest())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range registry.Commands() {
		if got, err := builtIn.Help(strings.Fields(c.Path)); err != nil || got != c.Help() {
			t.Errorf("%s: got %v\n%s", c.Path, err, got)
		}
	}
}

// TestCommands_AllSpellings: each argument and flag of each command may be written with either separator, and with or
// without dashes.
func TestCommands_AllSpellings(t *testing.T) {
	b, _ := startBroker(t)
	registry := b.Commands()
	for _, c := range registry.Commands() {
		check := func(name string, isArg bool) {
			words := strings.Fields(c.Path)
			for _, a := range c.Args {
				if a.Required && a.Name != name {
					words = append(words, a.Name+"=x")
				}
			}
			for _, spelling := range []string{strings.ReplaceAll(name, "_", "-"), strings.ReplaceAll(name, "-", "_")} {
				forms := []string{"%s=true", "--%s=true"}
				if c.Path == "query" { // its other words are the query
					forms = forms[1:]
				}
				if isArg {
					forms = append(forms, "--%s true")
				}
				for _, form := range forms {
					line := slices.Concat(words, strings.Fields(fmt.Sprintf(form, spelling)))
					call, err := registry.Parse(line)
					if err != nil {
						t.Errorf("%q: %v", line, err)
						continue
					}
					flag, _ := call.Flag(name)
					hasBoth := slices.ContainsFunc(c.Args, func(a admin.Arg) bool { return a.Name == name }) &&
						slices.ContainsFunc(c.Flags, func(f admin.Flag) bool { return f.Name == name })
					want := map[bool][2]string{true: {"true", ""}, false: {"", "true"}}[isArg && !hasBoth || hasBoth && form[0] != '-']
					if got := [2]string{call.Arg(name), flag}; got != want {
						t.Errorf("%q: got the argument and flag %q, want %q", line, got, want)
					}
				}
			}
		}
		for _, a := range c.Args {
			check(a.Name, true)
		}
		for _, f := range c.Flags {
			check(f.Name, false)
		}
	}
}

// TestSet_NoSettingIsAFlag: set could not change a setting that has the name of one of its flags.
func TestSet_NoSettingIsAFlag(t *testing.T) {
	b, _ := startBroker(t)
	registry := b.Commands()
	schema, err := program().Schema()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range schema.Settings() {
		for _, key := range append([]string{s.Pattern}, s.Aliases...) {
			if call, err := registry.Parse([]string{"set", key + "=x"}); err != nil || call.Arg(key) != "x" {
				t.Errorf("set %s=x: %v", key, err)
			}
		}
	}
}
