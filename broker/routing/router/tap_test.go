package router

import (
	"strings"
	"testing"
)

func TestMaxMatches(t *testing.T) {
	for filters, want := range map[string]int{
		"": 0, "a a a": 3, "a/1 a/2 b/#": 1, "# a/1 a/2 a/3": 2, "a a/#": 2, "+/b a/+ c/+": 2, "+/1 +/2": 1,
	} {
		if got := maxMatches(strings.Fields(filters)); got != want {
			t.Errorf("%q: got %d, want %d", filters, got, want)
		}
	}
}
