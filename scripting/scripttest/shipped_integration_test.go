//go:build integration

package scripttest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestAcceptance_ShippedModulesGrantNothing(t *testing.T) {
	const dir = "scripts/examples/wasm"
	examples := map[string]struct{ source, build string }{
		"first":       {"first/main.go", `GOOS=wasip1 GOARCH=wasm go -C first build -buildmode=c-shared -o "$0"`},
		"no_retain.c": {"no_retain.c", `clang --target=wasm32 -O2 -nostdlib -Wl,--no-entry -I ../../wasm -o "$0" no_retain.c`},
		"commands": {"commands/src/lib.rs", `cargo build --release --target wasm32-unknown-unknown --manifest-path commands/Cargo.toml \
			--target-dir "$0.d" && cp "$0.d"/*/release/commands.wasm "$0"`},
	}
	entries, err := os.ReadDir(filepath.Join(root, dir))
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		t.Run(entry.Name(), func(t *testing.T) {
			example, known := examples[entry.Name()]
			if !known {
				t.Fatal("add the command that builds this example")
			}
			built := filepath.Join(t.TempDir(), "example.wasm")
			cmd := exec.CommandContext(t.Context(), "sh", "-c", example.build, built)
			cmd.Dir = filepath.Join(root, dir)
			cmd.Env = append(os.Environ(), "PATH=/opt/conda-forge-rust/bin:"+os.Getenv("PATH")) // .ci/run installs Rust there
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			module, err := os.ReadFile(built)
			if err != nil {
				t.Fatal(err)
			}
			g := startGuarded(t, nil)
			g.admit(knownUsers[0], realPassword)
			g.load("example.wasm", string(module))
			for _, hole := range g.attack(probesFor(readShipped(t, dir+"/"+example.source))) {
				t.Error(hole)
			}
		})
	}
}
