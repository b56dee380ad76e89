package admin

import (
	"context"
	"runtime"
	"strings"
	"testing"
)

func TestPattern(t *testing.T) {
	p, err := CompilePattern(`^a.*[0-9a-f]{64}$`)
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, n := range []int{100, 2 * shortText} {
		text := strings.Repeat("a", n)
		if !p.Matches(t.Context(), text) || p.Matches(t.Context(), text+"z") || p.Matches(ended, text) {
			t.Errorf("wrong result for %d bytes", n)
		}
	}
	if _, err := CompilePattern(strings.Repeat("(a)", maxGroups+1)); err == nil {
		t.Error("too many groups are accepted")
	}
	if _, err := CompilePattern(`*a`); err == nil {
		t.Error("a repetition of nothing is accepted")
	}
	if _, err := CompilePattern(`(abc){500}`); err == nil {
		t.Error("a large repetition is accepted")
	}
}

// TestPattern_Memory: compiling allocates no more than the call is charged.
func TestPattern_Memory(t *testing.T) {
	for _, expr := range []string{`^(\pL){40}$`, `^\pL\d+$`, `(?i)^[a-z]{100}$`, `^(a|b|\pN)+$`} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		const runs = 20
		for range runs {
			if _, err := CompilePattern(expr); err != nil {
				t.Fatal(err)
			}
		}
		runtime.ReadMemStats(&after)
		charged := (&Call{Words: []string{expr}}).parsedBytes()
		if got := int64(after.TotalAlloc-before.TotalAlloc) / runs; got > 2*charged { // it is parsed twice
			t.Errorf("%s takes %d bytes, and is charged %d", expr, got, charged)
		}
	}
}
