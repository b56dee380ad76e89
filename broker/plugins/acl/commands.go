package acl

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
)

var showColumns = []string{"file", "listener", "line", "applies_to", "rule"}

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(*broker.Host) []admin.Command {
	return []admin.Command{{
		Path: "acl show", Columns: showColumns, Scope: admin.ScopeSelected, Run: p.show,
		Doc: "Show the active rules of the ACL files\n\n" +
			"These are the rules that were last loaded; a file with errors may differ. To change them, edit\n" +
			"the file. role show has the rules that are managed with commands.",
		Flags: []admin.Flag{{Name: "limit", Kind: admin.FlagValue, Doc: "number of rules (default 100); 0 = all"},
			admin.SearchFlag("user or rule")},
	}}
}

func (p *plugin) show(_ context.Context, c *admin.Call) (admin.Result, error) {
	limit, err := c.Int("limit", 100, 0)
	if err != nil {
		return nil, err
	}
	a := p.active.Load()
	if a == nil {
		return nil, errors.New("the plugin acl is off, so no ACL file applies; plugins.acl = on enables it")
	}
	files := map[string]*watched.File[rules]{"": a.file} // by listener
	maps.Copy(files, a.listeners.All())
	t, search := admin.Table{Columns: showColumns}, c.Search()
	for _, listener := range slices.Sorted(maps.Keys(files)) {
		r := files[listener].Current.Load()
		for line := range r.listed() {
			if !search.Matches(line.appliesTo, line.text) {
				continue
			}
			if limit > 0 && len(t.Rows) == limit {
				t.Note = fmt.Sprintf("there are more than %d rules; use --search, or --limit=0", limit)
				return t, nil
			}
			t.Rows = append(t.Rows, []any{r.path, listener, line.number, line.appliesTo, line.text})
		}
	}
	return t, nil
}

// listedRule is a line of an ACL file that has a rule.
type listedRule struct {
	number          int
	appliesTo, text string
}

const allClients = "all clients"

// listed yields the active rules in the order of the file. Unlike Lines it needs no memory for each rule.
func (r *rules) listed() iter.Seq[listedRule] {
	return func(yield func(listedRule) bool) {
		if r.everything {
			yield(listedRule{0, allClients, "topic readwrite #"})
			return
		}
		section := allClients // "" after an invalid line that may have begun the rules of a user, see readRules
		if r.mosquitto != nil {
			section = "anonymous clients"
		}
		for n, line := range watched.Lines(r.source) {
			word, rest := cutWord(line)
			appliesTo := section
			switch {
			case word == "user" && rest != "":
				section = "user " + rest
				continue
			case word == "pattern":
				appliesTo = allClients
			case word != "topic":
				section = ""
				continue
			}
			if r.mosquitto == nil { // only then may invalid lines have been skipped
				if _, invalid := parseRule(rest, word == "pattern"); invalid != nil {
					continue
				}
			}
			if appliesTo != "" && !yield(listedRule{n, appliesTo, strings.TrimSpace(line)}) {
				return
			}
		}
	}
}
