package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/lunemq/lunemq/cluster/simulation/sched/overlay"
)

const (
	simulationPackage = "./cluster/simulation"
	tags              = "grpcnotrace"
)

// build builds the program of a seed. It reports whether that has the deterministic runtime.
func build(o options) (replays bool, err error) {
	work, err := os.MkdirTemp("", "lunemq-simulate")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(work)
	b := builder{work: work, tags: tags, files: map[string][]byte{}}
	unfit := errors.New("-stock was given")
	if !o.stock {
		unfit = b.changeRuntime()
	}
	if unfit != nil {
		b = builder{work: work, tags: tags, files: map[string][]byte{}}
		fmt.Printf("Seeds cannot be replayed, and there are no freezes, clock offsets or waiting disks, because the Go runtime is unchanged: %v\n", unfit)
	}
	if o.patch != "" {
		if err := b.applyPatch(o.patch); err != nil {
			return false, err
		}
	}
	return unfit == nil, b.goCommand("test", "-c", "-vet=off", "-ldflags=-w", "-o", o.binary, simulationPackage)
}

// builder runs the go command with an overlay.
type builder struct {
	work  string // a temporary directory
	tags  string
	env   []string
	files map[string][]byte // by absolute path
}

// changeRuntime adds the deterministic runtime, and fails if that does not fit the toolchain.
func (b *builder) changeRuntime() error {
	installed, err := output(exec.Command("go", "env", "GOROOT"))
	if err != nil {
		return err
	}
	// The go command refuses overlays in the module cache, where it keeps the toolchains that it downloads.
	root := filepath.Join(b.work, "go")
	if err := os.Symlink(strings.TrimSpace(installed), root); err != nil {
		return err
	}
	files, err := overlay.Files(root)
	if err != nil {
		return err
	}
	maps.Copy(b.files, files)
	b.tags, b.env = tags+","+overlay.Tag, []string{"GOROOT=" + root, "GOTOOLCHAIN=local"}
	return b.goCommand("build", simulationPackage+"/sched")
}

// applyPatch adds the files of the source tree as a patch changes them.
func (b *builder) applyPatch(patch string) error {
	text, err := os.ReadFile(patch)
	if err != nil {
		return err
	}
	var names []string
	for line := range strings.Lines(string(text)) {
		if name, is := strings.CutPrefix(strings.TrimSpace(line), "+++ b/"); is {
			names = append(names, name)
			source, err := os.ReadFile(name)
			to := filepath.Join(b.work, name)
			if err := errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o700), os.WriteFile(to, source, 0o600)); err != nil {
				return err
			}
		}
	}
	apply := exec.Command("git", "apply")
	apply.Dir, apply.Stdin = b.work, strings.NewReader(string(text))
	apply.Env = append(os.Environ(), "GIT_CEILING_DIRECTORIES="+filepath.Dir(b.work))
	if _, err := output(apply); err != nil {
		return fmt.Errorf("%s does not fit the source; update or delete it: %w", patch, err)
	}
	for _, name := range names {
		path, err := filepath.Abs(name)
		if err == nil {
			b.files[path], err = os.ReadFile(filepath.Join(b.work, name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) goCommand(verb string, args ...string) error {
	replace := map[string]string{}
	for path, text := range b.files {
		name := filepath.Join(b.work, fmt.Sprint(len(replace), "-", filepath.Base(path)))
		replace[path] = name
		if err := os.WriteFile(name, text, 0o600); err != nil {
			return err
		}
	}
	index := filepath.Join(b.work, "overlay.json")
	text, _ := json.Marshal(map[string]any{"Replace": replace}) // strings always encode
	if err := os.WriteFile(index, text, 0o600); err != nil {
		return err
	}
	cmd := exec.Command("go", append([]string{verb, "-trimpath", "-overlay", index, "-tags", b.tags}, args...)...)
	cmd.Env = append(os.Environ(), b.env...)
	_, err := output(cmd)
	return err
}

// output returns the standard output of a command. Its error has the standard error, which also goes to cmd.Stderr if that is set.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = io.MultiWriter(&stderr, cmp.Or(cmd.Stderr, io.Discard))
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", filepath.Base(cmd.Path), err, stderr.String())
	}
	return string(out), err
}
