package settings

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
)

// keepIdentityLocked copies the node name and the data folder into next, since they cannot change
// before a restart.
func (m *Manager) keepIdentityLocked(next *conf.Result) {
	initial, cfg := coreOf(m.initial), coreOf(next)
	cfg.NodeName, cfg.DataDir = initial.NodeName, initial.DataDir
}

// pendingRestartLocked returns the changed settings that take effect only after a restart.
func (m *Manager) pendingRestartLocked() map[string]conf.Change {
	list := map[string]conf.Change{}
	for _, c := range conf.Changes(m.initial, m.Active()) {
		if c.Reload == "restart" {
			list[c.Key] = c
		}
	}
	return list
}

// changedByRestartLocked returns the values of next, the configuration of the next start, for the settings
// whose active value differs.
func (m *Manager) changedByRestartLocked(next *conf.Result) map[string]string {
	waiting, list := m.pendingRestartLocked(), map[string]string{}
	add := func(now *conf.Result, waits bool) {
		for _, c := range conf.Changes(now, next) {
			if (waiting[c.Key].Key != "") == waits {
				for _, x := range conf.Summarize([]conf.Change{c}) {
					list[x.Key] = cmp.Or(x.New, "none")
				}
			}
		}
	}
	add(m.Active(), false)
	add(m.initial, true)
	return list
}

// currentValueLocked returns the value of a setting that stays active until a restart.
func (m *Manager) currentValueLocked(v conf.Value) conf.Value {
	if now, ok := m.initial.Get(v.Key); ok {
		return now
	}
	v.Value = "none"
	return v
}

// answerChangeLocked returns the answer to a change of settings. It names those that need a restart,
// followed by the text more.
func (m *Manager) answerChangeLocked(changes []conf.Change, keys []string, more string) admin.Result {
	waiting := m.pendingRestartLocked()
	var pending []string
	for _, c := range conf.Summarize(changes) {
		if waiting[c.Key].Key != "" {
			pending = append(pending, c.Key)
		}
	}
	for _, key := range keys { // a setting that was set to its old value is not in changes
		if v, ok := m.Active().Get(key); ok && waiting[v.Key].Key != "" && !slices.Contains(pending, v.Key) {
			pending = append(pending, v.Key)
		}
	}
	text := string(admin.Done)
	if len(pending) > 0 {
		text += "; takes effect after a restart: " + strings.Join(pending, ", ")
	}
	return admin.Text(text + more)
}

// untilRestart is the line about changes that are not persistent.
const untilRestart = "\nthis change is lost at the next restart; add --persist to keep it"

// scopeOfChange returns a line for the connected clients that a change leaves as they are.
func scopeOfChange(changes []conf.Change) (lines string) {
	var later []string
	for _, c := range conf.Summarize(changes) {
		if c.Reload == "new sessions" {
			later = append(later, c.Key)
		}
	}
	if len(later) > 0 {
		lines = "\nexisting sessions keep the old value until their clients reconnect: " + strings.Join(later, ", ")
	}
	return lines
}

// newWarningsLocked returns the warnings that a change of settings has caused, each on a separate line.
// They are part of the answer, since the sender of the command may not see the log.
func (m *Manager) newWarningsLocked(before *conf.Result) string {
	var out strings.Builder
	for _, p := range m.Active().NewWarnings(before) {
		out.WriteString("\n" + p.String())
	}
	for _, text := range m.Plugins.ChangeWarnings(before, m.Active()) {
		out.WriteString("\nwarning: " + text)
	}
	if m.partial != nil {
		out.WriteString("\nwarning: " + m.partial.Error())
	}
	return out.String()
}

// configCheck implements the command config check. It shows what a configuration file would change
// in this broker.
func (m *Manager) configCheck(c *admin.Call) (admin.Result, error) {
	if len(c.Words) != 1 {
		return nil, fmt.Errorf("%w: config check needs the path of one file", admin.ErrUsage)
	}
	schema, err := m.Program.Schema()
	if err != nil {
		return nil, err
	}
	now := m.Active()
	from := now.Sources()
	if from.File, err = filepath.Abs(c.Words[0]); err != nil { // absolute, so that problems name the file that was read
		return nil, err
	}
	next, err := schema.Load(from)
	if err != nil {
		return nil, err
	}
	if next.Failed() {
		t := admin.Table{Columns: []string{"problem"}, Failed: true, Note: "nothing would change: the broker would refuse this file"}
		for _, p := range next.Problems {
			t.Rows = append(t.Rows, []any{p.String()})
		}
		return t, nil
	}
	t := admin.Table{Columns: checkColumns}
	var notes []string
	for _, err := range m.Program.CheckFiles(next) {
		notes = append(notes, Explain(next, err)...)
		t.Failed = true
	}
	for _, x := range conf.Summarize(conf.Changes(now, next)) {
		t.Rows = append(t.Rows, []any{x.Key, x.Old, x.New, takesEffect[x.Reload]})
	}
	for _, p := range next.NewWarnings(now) {
		notes = append(notes, p.String())
	}
	if len(t.Rows) == 0 {
		notes = append(notes, "nothing would change")
	}
	t.Note = strings.Join(notes, "\n")
	return t, nil
}

var checkColumns = []string{"key", "now", "new", "takes effect"}

// takesEffect says when a change takes effect, by its tag reload.
var takesEffect = map[string]string{"live": "immediately", "new sessions": "for new sessions", "restart": "after a restart"}

// configReload implements config reload.
func (m *Manager) configReload() (admin.Result, error) {
	changed, err := m.Reload()
	if errors.Is(err, ErrPartlyApplied) {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("the previous configuration stays active: %w", err)
	}
	t := admin.Table{Columns: reloadColumns}
	for _, x := range changed {
		old, now := value.HideURLSecrets(x.Old), value.HideURLSecrets(x.New)
		t.Rows = append(t.Rows, []any{x.Key, old, now, takesEffect[x.Reload]})
	}
	var notes []string
	for _, a := range m.Alarms.Active() { // a bad file does not prevent the other changes
		if strings.HasSuffix(a.Name.String(), "_reload_failed") {
			t.Failed, notes = true, append(notes, a.Subject+" was not reloaded; "+a.Text)
		}
	}
	if !t.Failed {
		notes = []string{"the ACL and password files were reloaded too"}
	}
	if len(changed) == 0 {
		notes = []string{"no setting has changed; " + notes[0]}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range m.Active().Overridden() {
		notes = append(notes, "a value set at run time overrides the file: config reset "+key+" removes it")
	}
	t.Note = strings.Join(notes, "\n")
	return t, nil
}

var reloadColumns = []string{"key", "old", "new", "takes effect"}

// RuntimeEntries returns the entries of the runtime file.
func (m *Manager) RuntimeEntries() ([]conf.Entry, error) {
	list, problems, err := conf.ReadPersisted(m.RuntimeFile())
	if err == nil && len(problems) > 0 {
		err = errors.New(problems[0].String())
	}
	return list, err
}
