package mosquitto

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// allowAll is the value of a setting for an ACL file or password file that stands for no restriction.
const allowAll = "allow_all"

// plugin is a plugin of Mosquitto.
type plugin struct {
	loaded line
	kind   string // a value of knownPlugins, "" = unsupported
	file   line   // its ACL file, password file or dynamic-security.json
}

// dynamicSecurity is the kind of the dynamic security plugin, and the name of its option.
const dynamicSecurity = "config_file"

// knownPlugins has the plugins of Mosquitto that LuneMQ replaces, with the option whose work they do.
var knownPlugins = map[string]string{
	"mosquitto_dynamic_security": dynamicSecurity,
	"mosquitto_acl_file":         "acl_file",
	"mosquitto_password_file":    "password_file",
	"mosquitto_persist_sqlite":   "persistence",
}

const otherPlugin = "LuneMQ cannot load Mosquitto's plugins, except that it replaces the dynamic security, acl-file, password-file and " +
	"persist-sqlite plugins; use a Lua script, a WebAssembly module or a webhook"

// takePlugin handles an option about plugins. to is the section that security options apply to.
func (c *converter) takePlugin(l line, to *section, at *position) {
	switch l.name {
	case "global_plugin":
		at.plugin = c.loadPlugin(l, l.value)
		c.general.plugins = append(c.general.plugins, at.plugin)
	case "plugin", "auth_plugin":
		at.plugin = c.loadPlugin(l, l.value)
		to.plugins = append(to.plugins, at.plugin)
	case "plugin_load":
		name, path := cutOption(l.value)
		at.plugin = c.loadPlugin(l, path)
		c.named[name] = at.plugin
	case "plugin_use":
		at.plugin = c.named[l.value]
		if at.plugin == nil {
			c.refuse(at.listener, l, "no earlier plugin_load line has this name")
			return
		}
		at.listener.plugins = append(at.listener.plugins, at.plugin)
	default:
		c.takePluginOption(l, at.plugin)
	}
}

func (c *converter) loadPlugin(l line, path string) *plugin {
	name, _, _ := strings.Cut(filepath.Base(path), ".")
	p := &plugin{loaded: l, kind: knownPlugins[name]}
	switch p.kind {
	case "":
		c.remark(l, Remark{Text: otherPlugin, Refused: true})
	case "persistence":
		c.warn(l, "LuneMQ uses its own store in data_dir, and does not read the SQLite database")
		c.general.lines = append(c.general.lines, line{file: l.file, number: l.number, name: "persistence", value: "true"})
	}
	return p
}

func (c *converter) takePluginOption(l line, p *plugin) {
	switch {
	case p == nil:
		c.refuse(&c.general, l, "a plugin line must precede it in the same file")
	case p.kind == "": // the plugin has been reported
	case l.name == "plugin_opt_"+p.kind || l.name == "auth_opt_"+p.kind:
		p.file = l
	default:
		c.ignore(l, "LuneMQ replaces the plugin, and has no such option")
	}
}

// security has the options that decide which clients of a listener may connect, and what they may do.
type security struct {
	anonymous      line // its value is "true" if clients without a user name may connect
	acl, passwords line
	dynamic        line // names dynamic-security.json
}

// securityOf returns the security options of a listener.
func (c *converter) securityOf(s *section) security {
	return security{
		anonymous: cmp.Or(s.last("allow_anonymous", "listener_allow_anonymous"), c.general.last("allow_anonymous")),
		acl:       c.fileOf(s, "acl_file"),
		passwords: c.fileOf(s, "password_file"),
		dynamic:   c.fileOf(s, dynamicSecurity),
	}
}

// fileOf returns the line with the ACL file or password file of a listener, from the option or from a plugin.
func (c *converter) fileOf(s *section, option string) line {
	file := cmp.Or(s.last(option), c.general.last(option))
	for _, p := range slices.Concat(c.general.plugins, s.plugins) {
		switch {
		case p.kind == "":
			s.refused = true
		case p.kind != option:
		case !p.file.present():
			c.refuse(s, p.loaded, "plugin_opt_"+option+" must follow it")
		case file.present() && file.value != p.file.value:
			c.refuse(s, p.file, "a listener can have only one such file; merge "+p.file.value+" and "+file.value)
		default:
			file = p.file
		}
	}
	if file.value == allowAll {
		file.value = "./" + allowAll
	}
	return file
}

// warnOfSecurity reports the permissive defaults that a listener gets, as it does in Mosquitto.
func (c *converter) warnOfSecurity(x security, listener line) {
	at := func(option string) line {
		if l := listener; c.ownSecurity() && l.present() {
			l.name = option
			return l
		}
		return c.absent(option)
	}
	switch {
	case x.dynamic.present():
	case !x.acl.present():
		c.warn(at("acl_file"), "it is not set, so every client that can connect may read and write all topics and read $SYS, as in Mosquitto; add an ACL file to restrict them")
	case x.anonymous.value == "true" && !x.passwords.present():
		c.warn(at("password_file"), "it is not set and anonymous clients are accepted, so a client has the permissions of any user name that it sends, as in Mosquitto; add a password file")
	}
}

// ownSecurity reports whether listeners can have different security options.
func (c *converter) ownSecurity() bool {
	return c.perListener || slices.ContainsFunc(append(slices.Clone(c.listeners), &c.implicit), func(s *section) bool {
		return len(s.plugins) > 0 || s.last("listener_allow_anonymous").present()
	})
}

// setSharedSecurity adds the settings for security options that all listeners have.
func (c *converter) setSharedSecurity(x security) {
	if x.anonymous.value == "true" && x.anonymous.present() {
		c.set(x.anonymous, "allow_anonymous", "on")
	}
	if x.passwords.present() {
		c.set(x.passwords, "passwd.password_file", x.passwords.value)
	} else {
		c.set(line{}, "plugins.passwd", "off")
		if !x.dynamic.present() {
			c.set(line{}, "check_usernames", "off")
		}
	}
	if x.dynamic.present() && !x.acl.present() {
		c.set(line{}, "plugins.acl", "off")
		return
	}
	c.set(x.acl, "acl.acl_file", cmp.Or(x.acl.value, allowAll))
}

// setDynamicSecurity adds the settings for the dynamic security plugin, if a listener has it.
func (c *converter) setDynamicSecurity(s *section, x security) {
	switch file := x.dynamic; {
	case !file.present():
		return
	case !c.dynamic.present():
		c.dynamic = file
		c.set(file, "users.dynamic_security", "on")
		c.set(file, "users.dynamic_security_file", file.value)
		c.warn(file, "LuneMQ imports this file at its first start, and then keeps users and roles in data_dir; it never writes the file")
	case file.value != c.dynamic.value:
		c.refuse(s, file, "LuneMQ imports only one such file; give the listener a mountpoint, and use lunemq-admin user import mountpoint=NAME")
	}
	if l := s.last("mount_point"); l.present() {
		c.warn(l, "each mountpoint has its own users; import "+x.dynamic.value+" for this one with lunemq-admin user import mountpoint=NAME")
	}
}

// choosePlugins restricts a listener to the plugins that do the work of its own, so that the users of dynamic security
// do not apply to other listeners, and no file permits what their roles do not.
func (c *converter) choosePlugins(name string, x security) {
	auth, authz := "passwd", "acl"
	if x.dynamic.present() {
		auth, authz = "users", "users"
		if x.passwords.present() {
			auth += ",passwd"
		}
		if x.acl.present() {
			authz += ",acl"
		}
	}
	c.set(x.dynamic, "listener."+name+".auth_plugins", auth)
	c.set(x.dynamic, "listener."+name+".authz_plugins", authz)
}

// usesDynamicSecurity reports whether any listener has the plugin.
func (c *converter) usesDynamicSecurity() bool {
	return slices.ContainsFunc(append(slices.Clone(c.listeners), &c.implicit, &c.general), func(s *section) bool {
		return slices.ContainsFunc(s.plugins, func(p *plugin) bool { return p.kind == dynamicSecurity })
	})
}

// setOwnSecurity adds the settings for the security options of one listener, whose name is like "tcp.default".
func (c *converter) setOwnSecurity(name string, x security) {
	passwords := x.passwords.value
	switch {
	case x.passwords.present():
	case x.anonymous.value == "true":
		passwords = allowAll
	default:
		passwords = os.DevNull // no users
	}
	c.set(x.passwords, "passwd.listener."+name, passwords)
	c.set(x.acl, "acl.listener."+name, cmp.Or(x.acl.value, allowAll))
	if c.usesDynamicSecurity() {
		c.choosePlugins(name, x)
	}
}
