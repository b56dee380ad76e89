package topic

import (
	"encoding/binary"
	"strings"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// MaxLength is the longest topic name or filter in bytes.
//
// Spec: MQTT 5.0 §1.5.4.
const MaxLength = 65535

// ValidateName checks a topic name of a PUBLISH: not empty, no wildcards, no
// U+0000, valid UTF-8, at most maxDepth levels (0 = no limit). The error is a
// *mqtt.Error with TopicNameInvalid.
//
// Spec: MQTT 5.0 §3.3.2.1, §4.7.
func ValidateName(name string, maxDepth int) error {
	const op = "topic: name"
	if name == "" {
		return mqtt.Errorf(op, mqtt.TopicNameInvalid, "is empty")
	}
	if len(name) > MaxLength {
		return mqtt.Errorf(op, mqtt.TopicNameInvalid, "has %d bytes, the limit is %d", len(name), MaxLength)
	}
	if !isOrdinary(name) {
		switch i := strings.IndexAny(name, "+#\x00"); {
		case i >= 0 && name[i] == 0:
			return mqtt.Errorf(op, mqtt.TopicNameInvalid, "%q contains U+0000", name)
		case i >= 0:
			return mqtt.Errorf(op, mqtt.TopicNameInvalid, "%q contains the wildcard %q", name, name[i])
		case !utf8.ValidString(name):
			return mqtt.Errorf(op, mqtt.TopicNameInvalid, "%q is not UTF-8", name)
		}
	}
	if depth := 1 + strings.Count(name, "/"); maxDepth > 0 && depth > maxDepth {
		return mqtt.Errorf(op, mqtt.TopicNameInvalid, "%q has %d levels, topic_max_depth is %d", name, depth, maxDepth)
	}
	return nil
}

// isOrdinary reports whether s has only the bytes 1 to 127, and no wildcard. It tests eight bytes at a time.
func isOrdinary(s string) bool {
	const ones = 0x0101010101010101
	// special has the high bit of some byte set if one is 0, above 127, or "#" or "+", which differ only in the bit 8.
	special := func(w uint64) uint64 { return w | (w - ones) | ((w | ones*8) ^ ones*'+' - ones) }
	var all uint64
	if len(s) < 8 {
		w := uint64(ones)
		for i := range len(s) {
			w = w<<8 | uint64(s[i])
		}
		all = special(w)
	} else {
		for i := 0; i < len(s)-8; i += 8 {
			all |= special(binary.LittleEndian.Uint64([]byte(s[i : i+8])))
		}
		all |= special(binary.LittleEndian.Uint64([]byte(s[len(s)-8:])))
	}
	return all&(ones<<7) == 0
}

// ValidateFilter checks a topic filter: "#" only as the whole last level, "+"
// only as a whole level, otherwise as ValidateName. filter must not carry a
// share prefix (Split removes it). The error is a *mqtt.Error with
// TopicFilterInvalid.
//
// Spec: MQTT 5.0 §4.7.1.
func ValidateFilter(filter string, maxDepth int) error {
	const op = "topic: filter"
	if filter == "" {
		return mqtt.Errorf(op, mqtt.TopicFilterInvalid, "is empty")
	}
	if len(filter) > MaxLength {
		return mqtt.Errorf(op, mqtt.TopicFilterInvalid, "has %d bytes, the limit is %d", len(filter), MaxLength)
	}
	if strings.IndexByte(filter, 0) >= 0 || !utf8.ValidString(filter) {
		return mqtt.Errorf(op, mqtt.TopicFilterInvalid, "%q is not UTF-8 without U+0000", filter)
	}
	depth := 0
	for rest, more := filter, true; more; {
		var level string
		level, rest, more = strings.Cut(rest, "/")
		depth++
		if len(level) > 1 && HasWildcard(level) {
			return mqtt.Errorf(op, mqtt.TopicFilterInvalid, "%q has a wildcard that is not a whole level", filter)
		}
		if level == "#" && more {
			return mqtt.Errorf(op, mqtt.TopicFilterInvalid, "%q has a level after #", filter)
		}
	}
	if maxDepth > 0 && depth > maxDepth {
		return mqtt.Errorf(op, mqtt.TopicFilterInvalid, "%q has %d levels, topic_max_depth is %d", filter, depth, maxDepth)
	}
	return nil
}

// Match is the reference matcher: it reports whether the valid filter matches
// the valid topic name. Wildcards in the first level do not match names that
// begin with "$". Simple and slow on purpose; subtrie is tested against it.
//
// Spec: MQTT 5.0 §4.7.2, §4.7.3.
func Match(filter, name string) bool {
	if name != "" && name[0] == '$' && filter != "" && (filter[0] == '+' || filter[0] == '#') {
		return false
	}
	for moreFilter, moreName := true, true; ; {
		var want, level string
		want, filter, moreFilter = strings.Cut(filter, "/")
		if want == "#" || !moreName {
			return want == "#" // also the parent level itself: a/# matches a
		}
		level, name, moreName = strings.Cut(name, "/")
		if want != "+" && want != level {
			return false
		}
		if !moreFilter {
			return !moreName
		}
	}
}

// Overlap reports whether a topic name exists that matches both valid filters. A topic name is a
// filter too, which only that name matches.
func Overlap(a, b string) bool {
	wild := func(s string) bool { return strings.HasPrefix(s, "+") || strings.HasPrefix(s, "#") }
	if wild(a) && strings.HasPrefix(b, "$") || wild(b) && strings.HasPrefix(a, "$") {
		return false
	}
	for moreA, moreB := true, true; moreA && moreB; {
		var x, y string
		x, a, moreA = strings.Cut(a, "/")
		y, b, moreB = strings.Cut(b, "/")
		switch {
		case x == "#" || y == "#":
			return true
		case x != y && x != "+" && y != "+":
			return false
		case moreA != moreB:
			return a == "#" || b == "#" // a/# matches a
		}
	}
	return true
}

// HasWildcard reports whether a filter contains "+" or "#".
func HasWildcard(filter string) bool {
	return strings.IndexByte(filter, '+') >= 0 || strings.IndexByte(filter, '#') >= 0
}
