package broker

import (
	"context"
	"slices"
	"sync"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
)

// maxActions limits the changes that the command audit show lists, and maxRefusals the requests
// with a wrong API key. Refusals have a separate limit, so that many of them do not replace the
// changes.
const (
	maxActions  = 1000
	maxRefusals = 100
)

// audit keeps and logs the actions of operators. Safe for concurrent use. No other lock is taken
// while its lock is held.
type audit struct {
	log *logging

	mu      sync.Mutex
	last    []web.Action // the oldest first
	refused []web.Action // requests that were refused, the oldest first
}

// note records an action. Changes and refusals are kept in memory and logged; other actions are logged at
// level debug.
func (a *audit) note(x web.Action) {
	line := []any{"who", x.Caller, "from", x.From, "command", x.Command, "result", x.Result}
	if !x.Changes && !(x.Denied && x.Caller != "anonymous") {
		a.log.Debug("admin command", line...)
		return
	}
	if x.Failed {
		a.log.Warn("admin action failed", line...)
	} else {
		a.log.Info("admin action", line...)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if x.Changes {
		a.last = keep(a.last, x, maxActions)
	} else {
		a.refused = keep(a.refused, x, maxRefusals)
	}
}

// keep appends an action to a list, and removes the oldest quarter when the list has most actions.
func keep(list []web.Action, x web.Action, most int) []web.Action {
	if len(list) == most {
		list = append(list[:0], list[most/4:]...)
	}
	return append(list, x)
}

// command returns the command audit show.
func (a *audit) command() admin.Command {
	columns := []string{"time", "who", "from", "command", "result", "failed"}
	return admin.Command{
		Path: "audit show", Columns: columns, Timeline: "time", Scope: admin.ScopeAll,
		Doc: "Show the audit log of changes, newest last\n\nLists commands received on the admin socket, with the user ID, and over HTTP, with the ID and\nname of the API key. Secrets are redacted. Each node lists what it has received since it\nstarted. The broker's log has the same entries and goes back further.",
		Flags: []admin.Flag{{Name: "limit", Kind: admin.FlagValue, Doc: "number of rows (default 100); 0 = all, up to 1000 changes and 100 refused requests"},
			admin.SearchFlag("caller, address, command or result")},
		Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			limit, err := c.Int("limit", 100, 0)
			if err != nil {
				return nil, err
			}
			a.mu.Lock()
			defer a.mu.Unlock()
			list := slices.Concat(a.last, a.refused)
			search := c.Search()
			list = slices.DeleteFunc(list, func(x web.Action) bool { return !search.Matches(x.Caller, x.From, x.Command, x.Result) })
			slices.SortStableFunc(list, func(x, y web.Action) int { return x.At.Compare(y.At) })
			if limit > 0 && len(list) > limit {
				list = list[len(list)-limit:]
			}
			t := admin.Table{Columns: columns}
			for _, x := range list {
				t.Rows = append(t.Rows, []any{x.At, x.Caller, x.From, x.Command, x.Result, x.Failed})
			}
			return t, nil
		},
	}
}

// Audit adds an action to the audit log, for a plugin that takes commands in another way than as admin commands.
// x.Command must not contain secrets.
func (h *Host) Audit(x web.Action) { h.broker.audit.note(x) }
