package logging

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/core"
)

// TestLog_Journal: lines for the journal begin with their severity. Others do not, even if the
// environment has JOURNAL_STREAM, which systemd sets for all processes of a service.
func TestLog_Journal(t *testing.T) {
	path := filepath.Join(t.TempDir(), "stderr")
	say := func() string {
		t.Helper()
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		i, err := f.Stat()
		if err != nil {
			t.Fatal(err)
		}
		if s := i.Sys().(*syscall.Stat_t); os.Getenv("JOURNAL_STREAM") == "" {
			t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", s.Dev, s.Ino))
		} else {
			t.Setenv("JOURNAL_STREAM", "1:2")
		}
		l, err := Open(core.LogConfig{Console: "console", Format: "text", Level: "info"}, f)
		if err != nil {
			t.Fatal(err)
		}
		l.Warn("careful")
		l.Close()
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	t.Setenv("JOURNAL_STREAM", "")
	if got := say(); !strings.HasPrefix(got, "<4>time=") {
		t.Errorf("got %q", got)
	}
	if got := say(); !strings.HasPrefix(got, "time=") {
		t.Errorf("got %q", got)
	}
}

// TestLogFile_Moved: after logrotate has renamed the file, lines go to a new file without a reload.
// A reload could activate an unfinished configuration.
func TestLogFile_Moved(t *testing.T) {
	l := &logFile{path: filepath.Join(t.TempDir(), "log")}
	if err := l.reopen(); err != nil {
		t.Fatal(err)
	}
	defer l.close()
	write := func(line string) {
		t.Helper()
		l.checked = time.Time{} // a second has passed
		if _, err := l.Write([]byte(line)); err != nil {
			t.Fatal(err)
		}
	}
	write("one ")
	write("two ")
	if err := os.Rename(l.path, l.path+".1"); err != nil {
		t.Fatal(err)
	}
	write("three ")
	write("four ")
	for path, want := range map[string]string{l.path + ".1": "one two ", l.path: "three four "} {
		if text, err := os.ReadFile(path); err != nil || string(text) != want {
			t.Errorf("%s: got %q, %v", path, text, err)
		}
	}
}
