package settings

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf"
)

// switchCommands returns the commands that switch plugins on and off at run time.
func (m *Manager) switchCommands() []admin.Command {
	flags := []admin.Flag{
		{Name: "name", Short: "n", Kind: admin.FlagValue, Doc: "the plugin, as in plugins.NAME"},
		{Name: "persist", Kind: admin.FlagBool, Doc: "keep it after a restart, in DATA_DIR/runtime.conf"},
		{Name: "path", Short: "p", Kind: admin.FlagValue, Doc: "not supported: Erlang plugins cannot be loaded"},
		{Name: "module", Short: "m", Kind: admin.FlagValue, Doc: "not supported, like --path"},
		{Name: "function", Short: "f", Kind: admin.FlagValue, Doc: "not supported, like --path"},
		{Name: "arity", Short: "a", Kind: admin.FlagValue, Doc: "not supported, like --path"},
		{Name: "hook", Short: "h", Kind: admin.FlagValue, Doc: "not supported, like --path"},
	}
	command := func(word, doc, value string) admin.Command {
		return admin.Command{Path: "plugin " + word, Doc: doc, Flags: flags, Changes: true,
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) { return m.switchPlugin(c, value) }}
	}
	return []admin.Command{
		command("enable", "Enable a plugin at run time\n\nWithout --persist the change is lost at the next restart.", "on"),
		command("disable", "Disable a plugin at run time\n\nWithout --persist the change is lost at the next restart.", "off"),
	}
}

func (m *Manager) switchPlugin(c *admin.Call, value string) (admin.Result, error) {
	for _, f := range []string{"path", "module", "function", "arity", "hook"} {
		if _, given := c.Flag(f); given {
			return nil, fmt.Errorf("%w: --%s: plugins written in Erlang cannot be loaded; replace the plugin with a Lua script", admin.ErrUsage, f)
		}
	}
	name, _ := c.Flag("name")
	if name == "" {
		return nil, fmt.Errorf("%w: --name is missing", admin.ErrUsage)
	}
	schema, err := m.Program.Schema()
	if err != nil {
		return nil, err
	}
	now, given := m.Active().Get("plugins." + name)
	if !given {
		now.Value = "off"
	}
	switch {
	case schema.Class("plugins."+name, value) != conf.Works:
		return nil, fmt.Errorf("plugin_not_found: unknown plugin %q; plugin show and lunemq config list them", name)
	case now.Value == value && c.Bool("persist", false) && m.afterRestart("plugins."+name) != value: // lost at a restart
	case now.Value == value && value == "on":
		return nil, errors.New("already_enabled: the plugin " + strings.TrimPrefix(name, "vmq_") + " is on")
	case now.Value == value:
		return nil, errors.New("already_disabled: the plugin " + strings.TrimPrefix(name, "vmq_") + " is off")
	}
	set := *c
	set.Args = map[string]string{"plugins." + name: value}
	return m.set(&set)
}
