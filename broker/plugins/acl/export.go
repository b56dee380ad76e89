package acl

import (
	"cmp"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// Line is a rule of an ACL file.
type Line struct {
	acl.Rule
	Number  int
	Pattern bool // placeholders are replaced
	// Everyone is set if the rule is for all clients. Otherwise it is for User, or for anonymous clients if that
	// is "".
	Everyone bool
	User     string
}

// Lines returns the rules of an ACL file in their order. mosquitto selects acl.format = mosquitto. The error joins a
// *watched.LineError for each invalid line.
func Lines(path, text string, mosquitto bool) (lines []Line, err error) {
	add := func(list []rule, to Line, deny bool) {
		for _, r := range list {
			to.Rule = acl.Rule{Filter: r.filter, Read: r.access&read != 0, Write: r.access&write != 0, Deny: deny}
			to.Number, to.Pattern = int(r.line), r.pattern || mosquitto && to.Everyone
			lines = append(lines, to)
		}
	}
	var common []rule
	var allow, deny map[string][]rule
	if mosquitto {
		var m mosquittoPatterns
		m, allow, deny, err = readMosquitto(path, text)
		common = m.allow
		add(m.deny, Line{Everyone: true}, true)
	} else {
		common, allow, err = readRules(path, text)
	}
	add(common, Line{Everyone: true}, false)
	for user, list := range allow {
		add(list, Line{User: user}, false)
	}
	for user, list := range deny {
		add(list, Line{User: user}, true)
	}
	slices.SortFunc(lines, func(a, b Line) int { return cmp.Compare(a.Number, b.Number) })
	return lines, err
}
