package logs

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
)

func TestTail_RoutineEventsDoNotDisplaceWarnings(t *testing.T) {
	l := New(slog.LevelInfo, Output{Handler: Form("json", io.Discard)})
	defer l.Close()
	l.With("area", "store", "dir", "a b").Warn("slow", "seconds", 3)
	l.Debug("below the level")
	for i := range 3 * TailEvents {
		l.Info("step", "n", i)
	}
	l.Error("long", "text", strings.Repeat("é", maxTailText))
	list := l.Tail()
	if len(list) != TailEvents+2 {
		t.Fatalf("got %d events", len(list))
	}
	if e := list[0]; e.Area != "store" || e.Message != "slow" || e.Details != `dir="a b" seconds=3` || e.Time.IsZero() {
		t.Errorf("got %+v", e)
	}
	for i, e := range list[1 : TailEvents+1] {
		if want := fmt.Sprint("n=", 2*TailEvents+i); e.Details != want || e.Area != "broker" {
			t.Fatalf("got %+v, want %s", e, want)
		}
	}
	if n := len(list[TailEvents+1].Details); n > maxTailText+3 {
		t.Errorf("kept %d bytes", n)
	}
}
