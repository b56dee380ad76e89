package adminserver

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"golang.org/x/time/rate"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// maxActions limits the changes that the command audit show lists, and maxRefusals the requests that an API key did not
// permit. Refusals have a separate limit, so that many of them do not replace the changes.
const (
	maxActions  = 1000
	maxRefusals = 100
)

// Lengths in bytes at which the texts of an action are cut off.
const (
	maxAuditCommand = 2048
	maxAuditText    = 256
)

// Refused requests without a valid key are in nobody's quota of the log, so only refusalLines are logged in a second, after a burst.
const (
	refusalLines = 5
	refusalBurst = 200
)

// Audit keeps and logs the actions of operators. Safe for concurrent use.
type Audit struct {
	log *logs.Log

	mu                sync.Mutex
	changes, refusals auditList
	refusalLog        *rate.Limiter // nil until it is needed
	notLogged         int64         // refusals since the last line about one
}

// auditList has the latest actions of each caller.
type auditList struct {
	slots   *ledger.Pool
	actions []web.Action // the oldest first
}

// Open charges the lists to a ledger. A node that waits for its replicas takes commands before it has one.
func (a *Audit) Open(l *ledger.Ledger) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.openLocked(l)
}

func (a *Audit) openLocked(l *ledger.Ledger) {
	a.changes.open(l, "audit_changes", maxActions)
	a.refusals.open(l, "audit_refusals", maxRefusals)
}

func (l *auditList) open(in *ledger.Ledger, name string, limit int64) {
	l.slots = in.Pool(ledger.Budget{Name: name, Resource: ledger.Slots, Limit: func() int64 { return limit }})
	for _, x := range l.actions {
		l.slots.Charge(x.Principal, 1)
	}
}

// Record records an action. Changes and refusals are kept in memory and logged; other actions are logged at
// level debug.
func (a *Audit) Record(x web.Action) {
	x.Command, x.Caller, x.Result = logs.Shorten(x.Command, maxAuditCommand), logs.Shorten(x.Caller, maxAuditText), logs.Shorten(x.Result, maxAuditText)
	line := []any{"who", x.Caller, "from", x.From, "command", x.Command, "result", x.Result}
	if !x.Changes && !(x.Denied && x.Caller != "anonymous") {
		a.log.Debug("admin command", line...)
		return
	}
	logged, skipped := a.mayLog(x)
	if skipped > 0 {
		line = append(line, "not_logged", skipped)
	}
	a.log.Charge(x.Principal.Identity().Mountpoint, x.Caller, x.From, x.Command, x.Result)
	switch {
	case !logged:
	case x.Failed:
		a.log.Warn("admin action failed", line...)
	default:
		a.log.Info("admin action", line...)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.changes.slots == nil {
		a.openLocked(new(ledger.Ledger))
	}
	if x.Denied {
		a.refusals.add(x)
	} else {
		a.changes.add(x)
	}
}

// mayLog reports whether an action is logged, and how many refusals before it were not.
func (a *Audit) mayLog(x web.Action) (logged bool, skipped int64) {
	if !x.Denied || !x.Principal.IsZero() {
		return true, 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.refusalLog == nil {
		a.refusalLog = rate.NewLimiter(refusalLines, refusalBurst)
	}
	if !a.refusalLog.Allow() {
		a.notLogged++
		return false, 0
	}
	skipped, a.notLogged = a.notLogged, 0
	return true, skipped
}

// add appends an action. A full list loses the oldest one of the caller that has the most, in the mountpoint that has the most.
func (l *auditList) add(x web.Action) {
	l.actions = append(l.actions, x)
	l.slots.Charge(x.Principal, 1)
	if l.slots.Used() <= l.slots.Capacity() {
		return
	}
	callers := l.slots.Charges()
	mountpoints, at := byMountpoint(callers), 0
	for i := range l.actions {
		a, b := l.actions[i].Principal, l.actions[at].Principal
		if a != b && cmp.Or(mountpoints[a.Identity().Mountpoint]-mountpoints[b.Identity().Mountpoint], callers[a]-callers[b]) > 0 {
			at = i
		}
	}
	l.slots.Release(l.actions[at].Principal, 1)
	l.actions = slices.Delete(l.actions, at, at+1)
}

// Command returns the command audit show.
func (a *Audit) Command() admin.Command {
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
			list := slices.Concat(a.changes.actions, a.refusals.actions)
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
