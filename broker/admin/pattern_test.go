package admin

import (
	"context"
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
	if _, err := CompilePattern(`(abc){500}`); err == nil {
		t.Error("a large repetition is accepted")
	}
}
