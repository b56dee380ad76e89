package prometheus

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// withoutDirectories returns a snapshot in which the labels that name files of this machine have only the last element
// of their paths. Different paths stay different: a later one gets a number, as in "auth.lua (2)". It returns s itself
// if there is no such label.
func withoutDirectories(s *metric.Snapshot) *metric.Snapshot {
	result, short, taken := s, map[string]string{}, map[string]bool{}
	for _, row := range s.Rows {
		for _, l := range row.Labels {
			if namesFile(l) {
				taken[l.Value] = true
			}
		}
	}
	for i, row := range s.Rows {
		j := slices.IndexFunc(row.Labels, func(l metric.Label) bool { return namesFile(l) && strings.HasPrefix(l.Value, "/") })
		if j < 0 {
			continue
		}
		if result == s {
			result = &metric.Snapshot{Number: s.Number, Rows: slices.Clone(s.Rows), Custom: s.Custom}
		}
		full := row.Labels[j].Value
		if short[full] == "" {
			name := path.Base(full)
			for n := 2; taken[name]; n++ {
				name = fmt.Sprintf("%s (%d)", path.Base(full), n)
			}
			short[full], taken[name] = name, true
		}
		result.Rows[i].Labels = slices.Clone(row.Labels)
		result.Rows[i].Labels[j].Value = short[full]
	}
	return result
}

// namesFile reports whether the value of a label may be a path.
func namesFile(l metric.Label) bool { return l.Name == "subject" || l.Name == "script" }
