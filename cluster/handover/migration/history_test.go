package migration

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// play repeats a history as far as its events are possible, and then has all happen that is due.
func play(b budget, history []string) *world {
	w := newWorld(b)
	for range 5000 {
		all := w.events()
		if w.check(); w.wrong != "" {
			return w
		}
		next := -1
		for len(history) > 0 && next < 0 {
			next = slices.IndexFunc(all, func(e event) bool { return e.what == history[0] })
			history = history[1:]
		}
		if next < 0 {
			next = slices.IndexFunc(all, func(e event) bool { return e.kind != chance })
		}
		if next < 0 {
			return w
		}
		w.happen(all[next])
	}
	w.fail("the history does not end")
	return w
}

// shorten leaves out of a history in which something is wrong what it does not need.
func shorten(b budget, history []string) *trace {
	w := play(b, history)
	for size, n := len(history)/2, len(history); size > 0; {
		history = w.trace.names()
		for i := 0; i+size <= len(history); {
			if x := play(b, slices.Concat(history[:i], history[i+size:])); x.wrong != "" && len(x.trace.names()) < len(history) {
				w, history = x, x.trace.names()
			} else {
				i++
			}
		}
		if size > 1 || len(history) == n {
			size /= 2
		}
		n = len(history)
	}
	return w.trace
}

// TestHistories repeats the histories in testdata, in each of which something was wrong once. TestSimulation prints such
// a history when it fails; # begins a comment.
func TestHistories(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no histories: %v", err)
	}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		var history []string
		for line := range strings.Lines(string(text)) {
			if what, _, _ := strings.Cut(line, "#"); strings.TrimSpace(what) != "" {
				history = append(history, strings.TrimSpace(what))
			}
		}
		for nodes := int8(3); nodes <= 4; nodes++ {
			for _, split := range []int8{0, 9} {
				if w := play(budget{nodes, 9, 9, 9, 9, 9, 9, 9, 9, 9, split}, history); w.wrong != "" {
					t.Errorf("%s, %d nodes: %s\n%s", f, nodes, w.wrong, w.trace)
				}
			}
		}
	}
}
