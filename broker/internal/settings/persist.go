package settings

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/conf"
)

// WithPersistFlag adds the flag --persist to the commands listener start and listener delete. They belong to
// the core, which cannot write the configuration.
func (m *Manager) WithPersistFlag(list []admin.Command) []admin.Command {
	for i := range list {
		c := &list[i]
		switch c.Path {
		case "listener start":
			c.Doc = "Start an MQTT or HTTP listener\n\nWithout --persist, the listener is lost when the broker restarts. With it, the listener\n" +
				"also inherits the options for all listeners, such as listener.max_connections."
			c.AddPersist("keep it after a restart, in DATA_DIR/runtime.conf", m.startListener)
		case "listener delete":
			c.Doc += "\n\nWith --persist, a listener created by listener start --persist stays deleted after a\nrestart."
			c.AddPersist("remove it from DATA_DIR/runtime.conf as well", m.deleteListener)
		}
	}
	return list
}

// NextStart returns the configuration that a restart would load from the present files, or the error
// with which it would fail.
func (m *Manager) NextStart() (*conf.Result, error) {
	from := m.Active().Sources()
	from.RunTime = nil
	schema, err := m.Program.Schema()
	if err != nil {
		return nil, err
	}
	next, err := schema.Load(from)
	if err != nil {
		return nil, err
	}
	return next, next.Err()
}

// afterRestart returns the value that a setting will have after a restart, "" if the present files have
// errors.
func (m *Manager) afterRestart(key string) string {
	next, err := m.NextStart()
	if err != nil {
		return ""
	}
	if v, ok := next.Get(key); ok {
		return v.Value
	}
	return "off"
}

// startListener opens a listener and, with --persist, adds it to the runtime file.
func (m *Manager) startListener(ctx context.Context, c *admin.Call, run admin.RunFunc) (admin.Result, error) {
	if !c.Bool("persist", false) {
		if _, err := run(ctx, c); err != nil {
			return nil, err
		}
		return admin.Text("Done" + untilRestart), nil
	}
	if c.Arg("port") == "0" {
		return nil, fmt.Errorf("%w: --persist: port=0 would select a different port at each start", admin.ErrUsage)
	}
	key, lines, err := core.ListenerLines(c)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if v, taken := m.Active().Get(key); taken {
		return nil, fmt.Errorf("%s is already in the configuration: %s = %s", v.Origin, key, v.Value)
	}
	next, _, err := m.Active().Set(lines...)
	if err != nil {
		return nil, err
	}
	if _, err := run(core.WithListeners(ctx, coreOf(next).Listeners), c); err != nil { // as it will be after a restart
		return nil, err
	}
	if initial, _, err := m.initial.Set(lines...); err == nil { // so that it is not shown as waiting for a restart
		m.initial = initial
	}
	if err := conf.Persist(m.RuntimeFile(), lines...); err != nil {
		return nil, fmt.Errorf("the listener is running, but will be lost at the next restart: %w", err)
	}
	return admin.Text("Done; saved as " + key), nil
}

// deleteListener removes a listener and, with --persist, its lines in the runtime file.
func (m *Manager) deleteListener(ctx context.Context, c *admin.Call, run admin.RunFunc) (admin.Result, error) {
	res, absent := run(ctx, c)
	if absent != nil && !errors.Is(absent, admin.ErrNotFound) || !c.Bool("persist", false) {
		return res, absent
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	kept, err := m.RuntimeEntries()
	if err != nil {
		return nil, err
	}
	at := net.JoinHostPort(c.Arg("address"), c.Arg("port"))
	var forget []string
	for _, e := range kept {
		parts := strings.Split(e.Key, ".")
		if len(parts) == 3 && parts[0] == "listener" && e.Value == at {
			for _, x := range kept {
				if x.Key == e.Key || strings.HasPrefix(x.Key, e.Key+".") {
					forget = append(forget, x.Key)
				}
			}
		}
	}
	if forget == nil && absent != nil {
		return nil, absent
	}
	if forget == nil {
		return nil, fmt.Errorf("the listener is deleted until the next restart: it is not in %s; remove it from the configuration file as well", m.RuntimeFile())
	}
	if next, _, err := m.Active().Reset(forget...); err == nil { // this fails for a listener that was added after the start
		m.keepIdentityLocked(next)
		m.active.Store(next)
	}
	return admin.Done, m.Active().Forget(m.RuntimeFile(), forget...)
}

// Persist implements broker.Host.Persist.
func (m *Manager) Persist(assignments ...string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	next, _, err := m.Active().Set(assignments...)
	if err == nil {
		err = m.applyConfigLocked(next)
	}
	if err != nil {
		return err
	}
	return conf.Persist(m.RuntimeFile(), assignments...)
}

// Forget implements broker.Host.Forget.
func (m *Manager) Forget(keys ...string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.Active()
	next, _, err := before.Reset(keys...)
	if err == nil {
		err = m.applyConfigLocked(next)
	}
	if err != nil {
		return err
	}
	return before.Forget(m.RuntimeFile(), keys...)
}
