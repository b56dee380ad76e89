package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/packaging/manual"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/wasm/layout"
)

// published returns what configurations, scripts, plugins and programs of users rely on, one thing in each line.
func published(f manual.Facts) (lines []string) {
	for _, k := range f.Keys {
		for _, name := range append([]string{k.Pattern}, k.Aliases...) {
			lines = append(lines, "key "+name)
		}
	}
	for _, c := range f.Commands {
		lines = append(lines, "command "+c.Path)
		for _, a := range c.Args {
			lines = append(lines, "command "+c.Path+" "+a.Name+"=")
		}
		for _, flag := range c.Flags {
			lines = append(lines, "command "+c.Path+" --"+flag.Name)
		}
	}
	for _, m := range lualib.Modules {
		for _, fn := range m.Functions {
			line := "function " + m.Name + "." + fn.Name
			for _, p := range fn.Params {
				line += " " + p.Name
			}
			lines = append(lines, line)
			for _, method := range fn.Methods {
				lines = append(lines, "method "+fn.Returns+":"+method.Name)
			}
		}
	}
	for name := range schema.Hooks {
		h := layout.Of(name)
		lines = append(lines, records(name+" argument", h.Arguments)...)
		lines = append(lines, records(name+" modifier", h.Modifiers)...)
		lines = append(lines, records(name+" refusal", h.Refusal)...)
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// records returns the fields of a record with their positions, at which modules in WebAssembly find them.
func records(of string, cells []layout.Cell) (lines []string) {
	for i, c := range cells {
		lines = append(lines, fmt.Sprintf("hook %s %d %s", of, i, c.Name))
		lines = append(lines, records(of+" "+c.Name, c.Members)...)
	}
	return lines
}

// compare returns the lines that a list lacks, and those of it that are gone.
func compare(list, lines []string) (added, gone []string) {
	for _, line := range lines {
		if _, known := slices.BinarySearch(list, line); !known {
			added = append(added, line)
		}
	}
	for _, line := range list {
		if _, present := slices.BinarySearch(lines, line); !present {
			gone = append(gone, line)
		}
	}
	return added, gone
}

// TestPublished: what testdata/published.txt lists stays until the next major version. -rewrite adds new lines. Before
// the first release, a line may be removed by hand.
func TestPublished(t *testing.T) {
	const file = "testdata/published.txt"
	text, err := os.ReadFile(file)
	if err != nil && !*regenerate {
		t.Fatal(err)
	}
	list, f := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }), facts(t)
	added, gone := compare(list, published(f))
	for _, line := range gone {
		t.Errorf("%q was published and is gone", line)
	}
	if *regenerate {
		list = append(list, added...)
		slices.Sort(list)
		if err := os.WriteFile(file, []byte(strings.Join(list, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if added != nil {
		t.Errorf("%s lacks %q; run make generate", file, added)
	}
	f.Keys[0] = conf.Setting{Pattern: "planted"}
	f.Commands = append(slices.Clone(f.Commands), &admin.Command{Path: "planted"})
	if added, gone = compare(list, published(f)); len(added) != 2 || len(gone) == 0 {
		t.Errorf("of planted changes these are found: %q, %q", added, gone)
	}
}
