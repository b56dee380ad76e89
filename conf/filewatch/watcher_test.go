package filewatch

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestPoll_Schedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var checks atomic.Int32
		w := Poll(t.Context(), time.Second, func() { checks.Add(1) })
		expect := func(what string, d time.Duration, want int32) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := checks.Swap(0); got != want {
				t.Errorf("%s: %d checks, want %d", what, got, want)
			}
		}
		expect("polling", 3*time.Second, 3)
		w.SetInterval(0)
		expect("without an interval", time.Hour, 0)
		w.CheckAfter(time.Minute)
		expect("before a request is due", time.Minute-1, 0)
		expect("when it is due", 1, 1)

		const step = debounce / 2
		for range maxDebounce/step - 1 {
			w.CheckAfter(debounce)
			expect("while requests keep arriving", step, 0)
		}
		w.CheckAfter(debounce)
		expect("after maxDebounce", step, 1)

		w.SetInterval(time.Second)
		w.Close()
		expect("closed", time.Hour, 0)
	})
}

// TestNotify_FollowsLinks: a change of a link's target in another directory is noticed.
func TestNotify_FollowsLinks(t *testing.T) {
	link, target := filepath.Join(t.TempDir(), "link"), filepath.Join(t.TempDir(), "target")
	seen := make(chan string, 100)
	w, err := Notify(t.Context(), slog.New(slog.DiscardHandler), func() {
		text, _ := os.ReadFile(link)
		seen <- string(text)
	})
	if err := errors.Join(err, os.Symlink(target, link)); err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	w.Follow([]string{link}, func(dir string, err error) { t.Errorf("%s: %v", dir, err) })
	for _, want := range []string{"one", "two", "three"} {
		if err := os.WriteFile(target, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
		for got := ""; got != want; {
			select {
			case got = <-seen:
			case <-time.After(time.Minute):
				t.Fatalf("%q was not noticed", want)
			}
		}
	}
}

func TestNotify_Permissions(t *testing.T) {
	path, checked := filepath.Join(t.TempDir(), "file"), make(chan struct{}, 100)
	w, err := Notify(t.Context(), slog.New(slog.DiscardHandler), func() { checked <- struct{}{} })
	if err := errors.Join(err, os.WriteFile(path, nil, 0)); err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	w.Follow([]string{path}, func(dir string, err error) { t.Errorf("%s: %v", dir, err) })
	for _, mode := range []os.FileMode{0o400, 0o600} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		select {
		case <-checked:
		case <-time.After(time.Minute):
			t.Fatalf("%v was not noticed", mode)
		}
	}
}
