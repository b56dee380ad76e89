package engine

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Limits of the errors that are kept for a script: their number, and the bytes of each text.
const (
	maxRecentErrors = 10
	maxErrorText    = 1000
)

// failure is a failed call, or several with the same error in the same hook.
type failure struct {
	time   time.Time       // of the last call
	client mqtt.SessionKey // of the last call; zero for a call without a client
	hook   string
	at     sandbox.Position // Line 0 = not known
	text   string
	count  int64
}

// recentErrors has the last errors of a script, also those of its earlier versions. Safe for concurrent use.
type recentErrors struct {
	mu   sync.Mutex // no other lock is taken while it is held
	list []failure  // the latest first
}

// add adds a failed call. One that repeats an error replaces it, so that a frequent error does not hide the others.
func (r *recentErrors) add(f failure) {
	if len(f.text) > maxErrorText {
		f.text = f.text[:maxErrorText] + "..."
	}
	f.text, f.count = strings.Clone(strings.ToValidUTF8(f.text, "\uFFFD")), 1 // it may be part of a payload
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.IndexFunc(r.list, func(o failure) bool { return o.hook == f.hook && o.at == f.at && o.text == f.text }); i >= 0 {
		f.count += r.list[i].count
		r.list = slices.Delete(r.list, i, i+1)
	}
	r.list = slices.Insert(r.list[:min(len(r.list), maxRecentErrors-1)], 0, f)
}

// all returns the errors, the latest first.
func (r *recentErrors) all() []failure {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.list)
}

// keepError adds the error of a call to those of its script. It must be called before the instance is reset.
func (c *call) keepError() {
	f := failure{time: c.began, client: c.client, hook: c.slot.name(), at: sandbox.Position{File: c.script.name}, text: c.err.Error()}
	var limit *sandbox.LimitError
	var inScript *sandbox.ScriptError
	if c.in != nil && (errors.As(c.err, &limit) || errors.As(c.err, &inScript)) {
		if at := c.in.Position(int(c.slot), c.err); at.Line > 0 {
			f.at = at
		}
	}
	c.script.recent.add(f)
}

// lastError describes the latest error of a script for the column last_error, "" = there was none.
func (s *Script) lastError() string {
	list := s.recent.all()
	if len(list) == 0 {
		return ""
	}
	f := list[0]
	text := f.time.Format(time.RFC3339) + " " + f.hook
	if f.client.ClientID != "" {
		text += " for client " + f.client.ClientID
	}
	if at := f.at.File + ":" + strconv.Itoa(f.at.Line); f.at.Line > 0 && !strings.Contains(f.text, at) {
		text += " at " + at
	}
	return text + ": " + f.text
}

// LastFailure returns the position and the text of the latest error of a script. The line is 0 if it is not known.
func (e *Engine) LastFailure(name string) (at sandbox.Position, text string) {
	if s := e.script(name); s != nil {
		if list := s.recent.all(); len(list) > 0 {
			return list[0].at, list[0].text
		}
	}
	return at, ""
}

// errorColumns has the columns of "script show --errors".
var errorColumns = []string{"path", "time", "hook", "mountpoint", "client_id", "file", "line", "count", "error"}

// showErrors returns a table with a row for each recent error of each script.
func (e *Engine) showErrors() admin.Table {
	t := admin.Table{Columns: errorColumns}
	for _, s := range *e.scripts.Load() {
		for _, f := range s.recent.all() {
			var line any
			if f.at.Line > 0 {
				line = f.at.Line
			}
			t.Rows = append(t.Rows, []any{s.name, f.time.Format(time.RFC3339), f.hook, f.client.Mountpoint, f.client.ClientID,
				f.at.File, line, f.count, f.text})
		}
	}
	return t
}
