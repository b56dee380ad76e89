//go:build integration

package sandbox

import (
	"bytes"
	"context"
	_ "embed"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	programs  = flag.Int("lua.programs", 3000, "random programs that TestAcceptance_Differences runs")
	firstSeed = flag.Uint64("lua.seed", 1, "the seed of the first")
)

//go:embed testdata/prelude.lua
var prelude string

//go:embed testdata/reference.lua
var reference string

// TestAcceptance_Differences: random programs print the same here and in Lua 5.1.
func TestAcceptance_Differences(t *testing.T) {
	const batch = 500
	slow, found := 0, 0
	for from := 0; from < *programs && found < 5; from += batch {
		var sources []string
		for i := from; i < min(from+batch, *programs); i++ {
			sources = append(sources, program(*firstSeed+uint64(i)))
		}
		for i, want := range inLua(t, sources) {
			if want == "slow" {
				slow++
				continue
			}
			if got := inSandbox(sources[i]); got != want {
				found++
				small := shrink(t, sources[i])
				t.Errorf("-lua.seed %d -lua.programs 1\n%s--- Lua 5.1\n%s\n--- here\n%s", *firstSeed+uint64(from+i), small, inLua(t, []string{small})[0], inSandbox(small))
			}
		}
	}
	t.Logf("%d programs from seed %d, %d too slow to compare, %d differ", *programs, *firstSeed, slow, found)
	if slow > *programs/20 {
		t.Errorf("too many are too slow")
	}
}

// TestIntegration_Documented: intended differences are as the manual page describes them, and the
// functions that it calls missing are all that are missing.
func TestIntegration_Documented(t *testing.T) {
	for _, d := range Differences {
		if !strings.HasPrefix(d.Program, "print") {
			continue
		}
		if got := strings.TrimSpace(inLua(t, []string{d.Program})[0]); got != d.Lua {
			t.Errorf("%s: Lua 5.1 prints %s, the page says %s", d.Program, got, d.Lua)
		}
		if got := strings.TrimSpace(inSandbox(d.Program)); got != d.Here {
			t.Errorf("%s: got %s, the page says %s", d.Program, got, d.Here)
		}
	}
	const names = `local real = getmetatable(_G).__index for _, lib in ipairs{"_G", "string", "table", "math", "os", "io", "coroutine", "debug", "package"} do
		for k, v in pairs(real[lib]) do if type(v) == "function" then print((lib .. "." .. k):gsub("^_G%.", "") .. "") end end end`
	lacks := map[string]bool{}
	for name := range strings.Lines(inLua(t, []string{names})[0]) {
		lacks[strings.TrimSpace(name)] = true
	}
	for name := range lacks {
		got := strings.TrimSpace(inSandbox(`local f, _, e = ` + name + ` if f then _, e = pcall(f) else e = "is not available" end print(e)`))
		if is := strings.Contains(got, "is not available"); is != (Missing[name] != "") {
			t.Errorf("%s: got %s, missing: %q", name, got, Missing[name])
		}
	}
	for name := range Missing {
		if !lacks[name] {
			t.Errorf("Lua 5.1 has no %s", name)
		}
	}
}

// inLua returns the output of Debian's lua5.1 for each program.
func inLua(t *testing.T, sources []string) []string {
	t.Helper()
	var in bytes.Buffer
	for _, s := range append([]string{prelude}, sources...) {
		fmt.Fprintf(&in, "%d\n%s", len(s), s)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c := exec.CommandContext(ctx, "lua5.1", "-e", reference)
	c.Stdin = &in
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("lua5.1: %v\n%.2000s", err, out)
	}
	results := strings.Split(string(out), "\x00\n")
	if len(results) != len(sources)+1 {
		t.Fatalf("lua5.1 answers %d of %d programs: %.2000s", len(results)-1, len(sources), results[len(results)-1])
	}
	return results[:len(sources)]
}

var compiledPrelude = sync.OnceValues(func() (*Program, error) { return Compile("prelude", prelude) })

// inSandbox returns the output of a program in a State.
func inSandbox(source string) string {
	var out strings.Builder
	s := New(Options{Print: func(line string) { out.WriteString(line + "\n") }})
	defer s.Close()
	common, err := compiledPrelude()
	if err != nil {
		return err.Error()
	}
	if err := s.Load(context.Background(), Limits{}, common); err != nil {
		return err.Error()
	}
	p, err := Compile("p", source)
	if err != nil {
		return "syntax: " + err.Error()
	}
	if err := s.Load(context.Background(), Limits{Instructions: 50e6, Memory: 1 << 30}, p); err != nil {
		out.WriteString("failed\n")
	}
	return out.String()
}

// shrink removes lines from a program as long as its outputs still differ.
func shrink(t *testing.T, source string) string {
	lines := strings.SplitAfter(source, "\n")
	for size := len(lines) / 2; size > 0; {
		var shorter []string
		for i := 0; i+size <= len(lines); i++ {
			shorter = append(shorter, strings.Join(lines[:i], "")+strings.Join(lines[i+size:], ""))
		}
		i := slices.IndexFunc(inLua(t, shorter), func(want string) bool {
			source, shorter = shorter[0], shorter[1:]
			return want != "slow" && !strings.HasPrefix(want, "syntax: ") && want != inSandbox(source)
		})
		if i < 0 {
			size /= 2
			continue
		}
		lines = slices.Delete(lines, i, i+size)
		size = min(size, len(lines))
	}
	return strings.Join(lines, "")
}
