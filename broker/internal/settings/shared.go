package settings

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/conf"
)

// settingsCollection has the changes of settings that were made with --all. The key is the name of the setting. That of
// a change without --persist has temporaryPrefix, so that it does not hide a persistent one.
const (
	settingsCollection = "settings"
	temporaryPrefix    = "temporary "
)

// sharedSetting is a record of settingsCollection.
type sharedSetting struct {
	Value string `json:"value,omitempty"`
	Reset bool   `json:"reset,omitempty"`
	// Unnamed marks a reset of all settings, from which each node exempts its own webhooks and listeners.
	Unnamed bool `json:"unnamed,omitempty"`
	// At is the time of the command. It tells repetitions apart, and identifies the settings that belong together.
	At time.Time `json:"at"`
}

func (s sharedSetting) put(tx *shared.Tx, key string, persist bool) {
	text, _ := json.Marshal(s) // it always encodes
	if !persist {
		tx.Put(temporaryPrefix+key, string(text))
		return
	}
	tx.Delete(temporaryPrefix + key)
	tx.Put(key, string(text))
}

// Follow applies the changes that were made with --all, until ctx ends.
func (m *Manager) Follow(ctx context.Context) {
	m.Records.Mirror(ctx, settingsCollection, m.applySettings)
}

// shareSet implements admin.Command.Share for set.
func (m *Manager) shareSet(ctx context.Context, c *admin.Call, run func() []admin.Reply) (recorded bool, err error) {
	if !m.Records.Clustered() {
		run()
		return false, nil
	}
	values := map[string]string{}
	runAndRead := func() []admin.Reply {
		replies := run()
		if res := m.Active(); replies[0].Err == nil {
			for key := range c.Args { // the values as they were stored: passwords are hashed
				if v, ok := res.RunTimeValue(key); ok {
					values[res.Canonical(key)] = v
				}
			}
		}
		return replies
	}
	err = m.Records.Share(ctx, c, settingsCollection, runAndRead, func(tx *shared.Tx, _ []admin.Reply) error {
		now := time.Now()
		for key, value := range values {
			sharedSetting{Value: value, At: now}.put(tx, key, c.Bool("persist", false))
		}
		return nil
	})
	return len(values) > 0, err
}

// shareReset implements admin.Command.Share for config reset.
func (m *Manager) shareReset(ctx context.Context, c *admin.Call, run func() []admin.Reply) (recorded bool, err error) {
	if !m.Records.Clustered() {
		run()
		return false, nil
	}
	res := m.Active()
	keys := resetKeys(res, c)
	unnamed := len(keys) == 0
	if unnamed {
		keys = res.RunTimeSettings()
		for key := range m.Records.Collection(settingsCollection).Scan("") {
			keys = append(keys, strings.TrimPrefix(key, temporaryPrefix))
		}
		keys, _ = m.splitByOwner(res, keys)
	}
	err = m.Records.Share(ctx, c, settingsCollection, run, func(tx *shared.Tx, replies []admin.Reply) error {
		recorded = slices.ContainsFunc(replies, func(r admin.Reply) bool { return r.Err == nil })
		now := time.Now()
		for _, key := range keys {
			key = res.Canonical(key)
			// A reset that all nodes have refused is recorded only to withdraw a value that could not be applied.
			_, applied := res.RunTimeValue(key)
			if _, had := tx.Get(key); recorded || had && !applied {
				sharedSetting{Reset: true, Unnamed: unnamed, At: now}.put(tx, key, true)
			}
		}
		return nil
	})
	return recorded, err
}

// applySettings is a records.Applier. Settings may depend on each other, so it tries all together first, and then those of
// each command by themselves. Changes without --persist end with a restart, and so do not apply to a node that starts.
func (m *Manager) applySettings(records map[string]string) map[string]error {
	failed, all := map[string]error{}, map[string]sharedSetting{}
	starting := !m.Records.Started()
	for key, text := range records {
		var s sharedSetting
		if err := json.Unmarshal([]byte(text), &s); err != nil {
			failed[key] = err
		} else if !starting || !strings.HasPrefix(key, temporaryPrefix) {
			all[key] = s
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(all) == 0 || m.applySettingsLocked(all) == nil {
		return failed
	}
	commands := map[int64]map[string]sharedSetting{}
	for key, s := range all {
		at := s.At.UnixNano()
		if commands[at] == nil {
			commands[at] = map[string]sharedSetting{}
		}
		commands[at][key] = s
	}
	for _, at := range slices.Sorted(maps.Keys(commands)) {
		if err := m.applySettingsLocked(commands[at]); err != nil {
			for key := range commands[at] {
				failed[key] = err
			}
		}
	}
	return failed
}

func (m *Manager) applySettingsLocked(list map[string]sharedSetting) error {
	var reset, forget, persistent, temporary []string
	for _, key := range slices.Sorted(maps.Keys(list)) {
		s := list[key]
		switch name, isTemporary := strings.CutPrefix(key, temporaryPrefix); {
		case s.Unnamed && m.ownerOf(m.Active(), name) != "":
		case s.Reset:
			forget = append(forget, name)
			if _, set := m.Active().RunTimeValue(name); set {
				reset = append(reset, name)
			}
		case isTemporary:
			temporary = append(temporary, name+"="+s.Value)
		default:
			persistent = append(persistent, name+"="+s.Value)
		}
	}
	before := m.Active()
	next, _, err := before.Reset(reset...)
	if err == nil {
		next, _, err = next.Set(slices.Concat(persistent, temporary)...)
	}
	if err == nil {
		err = m.checkCertificatesLocked(next)
	}
	if err != nil {
		return err
	}
	if len(conf.Changes(before, next)) > 0 {
		err = m.applyConfigLocked(next)
	} else {
		m.keepIdentityLocked(next)
		m.active.Store(next)
	}
	if err == nil && len(forget) > 0 {
		err = before.Forget(m.RuntimeFile(), forget...)
	}
	if err == nil && len(persistent) > 0 {
		err = conf.Persist(m.RuntimeFile(), persistent...)
	}
	return err
}
