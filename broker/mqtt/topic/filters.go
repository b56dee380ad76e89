package topic

import (
	"fmt"
	"slices"
	"strings"
)

// Filters is a short list of topic filters that selects messages. An empty list selects all of them.
type Filters []string

// Validate returns an error for the first filter that is invalid or names a shared subscription.
func (f Filters) Validate() error {
	for _, filter := range f {
		if strings.HasPrefix(filter, "$share/") {
			return fmt.Errorf("%.80q is a shared subscription, want a plain topic filter", filter)
		}
		if err := ValidateFilter(filter, 0); err != nil {
			return fmt.Errorf("%.80q: %w", filter, err)
		}
	}
	return nil
}

// Match reports whether the list selects a topic name. It does not allocate.
func (f Filters) Match(name string) bool {
	for _, filter := range f {
		if Overlap(filter, name) {
			return true
		}
	}
	return len(f) == 0
}

// Matcher returns Match, or nil if the list selects all messages.
func (f Filters) Matcher() func(name string) bool {
	if len(f) == 0 {
		return nil
	}
	return f.Match
}

// Union returns a sorted list that selects the messages of all lists, of which there must be at least one.
func Union(lists ...Filters) Filters {
	if slices.ContainsFunc(lists, func(f Filters) bool { return len(f) == 0 }) {
		return nil
	}
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}
