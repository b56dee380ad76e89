package topic

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// placeholder matches ${NAME}, also without its closing brace, and $1 to $9.
var placeholder = regexp.MustCompile(`\$\{[^}]*\}?|\$[1-9]`)

// Expand replaces each ${NAME} in a template of a topic name or filter with values[NAME]. If groups is not nil, it replaces $1
// to $9 with these submatches of a regular expression, as they are. The caller validates the result.
//
// A value cannot change the structure of the topic: it is an error if it is empty, contains /, + or #, or would make the topic
// or the filter of a share group begin with $. An unknown name or group is an error too.
func Expand(template string, values map[string]string, groups []string) (string, error) {
	var out strings.Builder
	end := 0
	for _, at := range placeholder.FindAllStringIndex(template, -1) {
		out.WriteString(template[end:at[0]])
		end = at[1]
		found := template[at[0]:end]
		if found[1] != '{' {
			switch n := int(found[1] - '0'); {
			case groups == nil:
				out.WriteString(found)
			case n < len(groups):
				out.WriteString(groups[n])
			default:
				return "", fmt.Errorf("the regular expression has no group for %s", found)
			}
			continue
		}
		name, closed := strings.CutSuffix(found[2:], "}")
		value, known := values[name]
		switch {
		case !closed || !known:
			return "", fmt.Errorf("unknown placeholder %s; accepted: ${%s}", found, strings.Join(slices.Sorted(maps.Keys(values)), "}, ${"))
		case value == "" || strings.ContainsAny(value, "/+#") || value[0] == '$' && beginsTopic(out.String()):
			return "", fmt.Errorf("the value %.100q of %s is empty, contains /, + or #, or begins with $", value, found)
		}
		out.WriteString(value)
	}
	return out.String() + template[end:], nil
}

// beginsTopic reports whether the first level of a topic follows a prefix.
func beginsTopic(prefix string) bool {
	return prefix == "" || strings.HasPrefix(prefix, "$share/") && strings.Count(prefix, "/") == 2 && strings.HasSuffix(prefix, "/")
}
