package retain

import "strings"

// compare orders topic names by levels, each name before those below it. "/" sorts before all other
// bytes.
func compare(a, b string) int {
	n := min(len(a), len(b))
	i := 0
	for i+8 <= n && a[i:i+8] == b[i:i+8] {
		i += 8
	}
	for ; i < n; i++ {
		switch x, y := a[i], b[i]; {
		case x == y:
		case x == '/':
			return -1
		case y == '/' || x > y:
			return 1
		default:
			return -1
		}
	}
	return len(a) - len(b)
}

func firstLevel(s string) string {
	if before, _, ok := strings.Cut(s, "/"); ok {
		return before
	}
	return s
}

// literal returns the levels of filter before its first wildcard.
func literal(filter string) string {
	i := strings.IndexAny(filter, "+#")
	if i < 0 {
		return filter
	}
	return filter[:max(i-1, 0)]
}

// A position between topic names is the smallest string that may follow. "/" sorts first, so after returns
// the position that follows a name, and below the one that also follows all names under it.
func after(name string) string { return name + "/" }
func below(name string) string { return name + "\x00" }

// step is the result of matching a name.
type step uint8

const (
	matches step = iota
	next         // does not match; the next name may
	jump         // no match before the position
	done         // no match from here on
)

// matchStep matches a name and returns the position of the next possible match.
//
// It compares the levels up to the first difference. If the name's level is smaller, the next match
// begins with the filter's level. If it is larger, no more names match below the level of the last
// "+", or none at all without a "+".
//
// Spec: MQTT 5.0 §4.7.1.2, §4.7.1.3, §4.7.2 [MQTT-4.7.2-1].
func matchStep(filter, name string) (step, string) {
	if strings.HasPrefix(name, "$") && (filter[0] == '+' || filter[0] == '#') {
		return jump, "%" // the byte behind "$"
	}
	plus := -1 // end of the last "+" level in name
	f, n := 0, 0
	for f <= len(filter) {
		want := firstLevel(filter[f:])
		if want == "#" {
			return matches, ""
		}
		if n > len(name) {
			return next, ""
		}
		have := firstLevel(name[n:])
		if want == "+" {
			plus = n + len(have)
		} else if c := strings.Compare(have, want); c < 0 {
			return jump, name[:n] + literal(filter[f:])
		} else if c > 0 {
			return skipLevel(name, plus)
		}
		f += len(want) + 1
		n += len(have) + 1
	}
	if n > len(name) {
		return matches, ""
	}
	return skipLevel(name, plus)
}

func skipLevel(name string, plus int) (step, string) {
	if plus < 0 {
		return done, ""
	}
	return jump, below(name[:plus])
}
