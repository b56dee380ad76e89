package acl

import (
	"fmt"
	"slices"
	"testing"
)

// TestListed: the list has the rules that apply, and none that was skipped.
func TestListed(t *testing.T) {
	for _, x := range []struct{ format, text, want string }{
		{"", "# all\ntopic a\nuser ann\ntopic read b\ntopic #/bad\npattern %u/c\nusr bob\ntopic d\n",
			"[{2 all clients topic a} {4 user ann topic read b} {6 all clients pattern %u/c}]"},
		{formatMosquitto, "topic a\nuser ann\ntopic deny b\n", "[{1 anonymous clients topic a} {3 user ann topic deny b}]"},
	} {
		r, _ := Config{Format: x.format}.parse("acl", x.text)
		if got := fmt.Sprint(slices.Collect(r.listed())); got != x.want {
			t.Errorf("got %s, want %s", got, x.want)
		}
	}
}
