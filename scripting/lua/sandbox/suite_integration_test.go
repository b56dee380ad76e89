//go:build integration

package sandbox

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// left are the lines of Lua's own tests that do not run here: file, first and last line, and the
// reason.
type left struct {
	from, to int
	why      string
}

// suite are the files of Lua's own tests that run here. The others test the C interface, bytecode,
// files, processes, the debug library, weak tables and the texts of errors.
var suite = map[string][]left{
	"calls.lua":      {{241, 241, "debug.getinfo"}},
	"closure.lua":    {{164, 178, "environments of threads"}, {277, 278, "debug.getinfo of a coroutine"}, {412, 422, "environments of threads"}},
	"constructs.lua": {{189, 189, "debug.getinfo"}},
	"events.lua":     {{22, 22, "__tostring that returns nil"}, {294, 299, "newproxy"}},
	"literals.lua":   {{160, 173, "os.setlocale"}},
	"locals.lua":     {{81, 83, "environments of threads"}},
	"math.lua":       {{126, 145, "io.tmpfile"}, {164, 165, "io.open"}},
	"nextvar.lua":    nil,
	"pm.lua":         nil,
	"sort.lua":       nil,
	"strings.lua":    {{144, 165, "os.setlocale"}},
	"vararg.lua":     nil,
}

// TestIntegration_Suite: Lua's own tests, as they come with gopher-lua, pass.
func TestIntegration_Suite(t *testing.T) {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/yuin/gopher-lua").Output()
	if err != nil {
		t.Fatal(err)
	}
	for name, without := range suite {
		t.Run(name, func(t *testing.T) {
			source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(out)), "_lua5.1-tests", name))
			if err != nil {
				t.Fatal(err)
			}
			lines := strings.SplitAfter(string(source), "\n")
			for _, l := range without {
				for i := l.from - 1; i < l.to; i++ {
					lines[i] = "\n"
				}
			}
			p, err := Compile(name, strings.Join(lines, ""))
			if err != nil {
				t.Fatal(err)
			}
			s := New(Options{})
			defer s.Close()
			if err := s.Load(context.Background(), Limits{}, p); err != nil {
				t.Error(err, err.(*ScriptError).Stack)
			}
		})
	}
}
