package topic

import (
	"slices"
	"testing"
)

func TestFilters_AgreesWithMatch(t *testing.T) {
	for _, filter := range []string{"#", "+", "a", "a/#", "a/+", "+/b", "a/+/#", "/#", "+/+", "$SYS/#", "a/"} {
		for _, name := range []string{"a", "ab", "a/", "a/b", "a/b/c", "/", "/a", "b/b", "$SYS", "$SYS/b"} {
			if got := (Filters{"x/y", filter}).Match(name); got != Match(filter, name) {
				t.Errorf("%s on %s: got %t", filter, name, got)
			}
		}
	}
}

func TestFilters_EmptySelectsAll(t *testing.T) {
	if !Filters(nil).Match("$SYS/a") || Filters(nil).Matcher() != nil || Union(Filters{"a"}, nil) != nil {
		t.Error("an empty list does not select all messages")
	}
	if got := Union(Filters{"b", "a"}, Filters{"a"}); !slices.Equal(got, Filters{"a", "b"}) {
		t.Errorf("got the union %q", got)
	}
}

func TestFilters_Validate(t *testing.T) {
	for _, bad := range []string{"", "a/#/b", "a+", "$share/g/a"} {
		if (Filters{"a/#", bad}).Validate() == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
