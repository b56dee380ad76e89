package admin

import (
	"slices"
	"strings"
)

// SearchFlag returns the flag --search of a list. what names the values that are searched, such as "name or reason".
func SearchFlag(what string) Flag {
	return Flag{Name: "search", Kind: FlagValue, Doc: "only entries whose " + what + " contains this text, ignoring case"}
}

// Search is the text of the flag --search, in lower case. "" matches everything.
type Search string

// Search returns the value of the flag --search.
func (c *Call) Search() Search {
	text, _ := c.Flag("search")
	return Search(strings.ToLower(text))
}

// Matches reports whether one of the values contains the text, ignoring case.
func (s Search) Matches(values ...string) bool {
	return s == "" || slices.ContainsFunc(values, func(v string) bool { return strings.Contains(strings.ToLower(v), string(s)) })
}
