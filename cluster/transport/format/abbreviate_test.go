package format

import (
	"strings"
	"testing"
)

func FuzzAbbreviate(f *testing.F) {
	for _, s := range []string{"", "id", "a/id/id/#", "other", "\x01id", "\x02", "\x80", strings.Repeat("x", 126) + "id", strings.Repeat("x", 300) + "id/+"} {
		f.Add(s, "id")
		f.Add(s, "")
	}
	f.Fuzz(func(t *testing.T, s, id string) {
		short := Abbreviate(s, id)
		if got := Expand(short, id); got != s || strings.Count(short, "\x00") > strings.Count(s, "\x00") {
			t.Errorf("%q of %q is abbreviated to %q, and expanded to %q", s, id, short, got)
		}
		if strings.Contains(s, id) && len(short) > len(s)-len(id)+3 {
			t.Errorf("%q still has the identifier %q", short, id)
		}
		Expand(s, id) // does not panic
	})
}
