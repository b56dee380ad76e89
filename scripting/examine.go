package scripting

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/scripting/engine"
)

func scriptWarning(script, text, remedy string) diagnose.Finding {
	return diagnose.Finding{Check: "scripts", What: script, State: diagnose.Warning, Text: text, Remedy: remedy}
}

// ExamineDisabled names the scripts that are not loaded because the plugin is off.
func (*plugin) ExamineDisabled(cfg *conf.Result) (found []diagnose.Finding) {
	for _, name := range engine.Names(engineConfig(cfg)) {
		found = append(found, scriptWarning(name, "is never reached: the plugin lua is off", "set plugins.lua = on, or remove the script"))
	}
	return found
}

// examineScripts names the scripts that have granted requests on this node, and those that requests do not reach. Without a
// running broker it knows only the order of the plugins.
func (p *plugin) examineScripts(cfg *conf.Result) (found []diagnose.Finding) {
	e := p.engine.Load()
	if e == nil {
		if order := broker.Core(cfg).PluginOrder(); slices.Contains(order[:slices.Index(order, p.Name())], "acl") {
			for _, name := range engine.Mentioning(engineConfig(cfg), "auth_on_publish", "auth_on_subscribe") {
				found = append(found, scriptWarning(name, "is never reached by requests that the ACL allows", priorityRemedy))
			}
		}
		return found
	}
	hooks, unregistered := e.Usage()
	for _, name := range unregistered {
		found = append(found, scriptWarning(name, "is never reached: it registers no hook",
			"set the global table hooks, such as hooks = { auth_on_publish = check }, and check the spelling of the names"))
	}
	for _, u := range hooks {
		found = slices.Concat(found, examineGrants(u), examineReach(u, p.host.ActiveHooks()), examineListeners(u, cfg))
		switch {
		case len(p.host.Tenants().All()) == 0:
		case u.SharedHeap:
			found = append(found, scriptWarning(u.Script, u.Point+" keeps the data of all tenants in the same memory, so what it keeps for one can slow down the calls for others or make them fail",
				"remove lunemq_instances, or limit in the module what it keeps for each mountpoint"))
		case u.Exclusive:
			found = append(found, scriptWarning(u.Script, u.Point+" may block and has one state, so a slow call for one tenant holds up all others",
				"remove keep_state and use the kv library, or raise num_states or script.max_states"))
		}
	}
	return found
}

const priorityRemedy = "set plugins.lua.priority = 1, and give the other plugins higher numbers or none"

// skippedChecks has what a grant skips, by hook point.
var skippedChecks = map[string]string{"auth_on_register": "password check", "auth_on_publish": "ACL", "auth_on_subscribe": "ACL"}

func examineGrants(u engine.HookUsage) []diagnose.Finding {
	check := skippedChecks[u.Point]
	if u.Grants == 0 || check == "" {
		return nil
	}
	f := scriptWarning(u.Script, fmt.Sprintf("%s has granted %d of %d requests past the %s since the script was loaded", u.Point, u.Grants, u.Calls, check),
		"unless that is its purpose, return nothing or only the modifiers instead of true")
	switch {
	case u.Bundled:
		f.State, f.Remedy = diagnose.Good, ""
	case u.VerneMQ:
		f.Remedy += `, and give the script the line compatibility = "lunemq"`
	}
	return []diagnose.Finding{f}
}

// examineReach reports what keeps requests from a hook: an earlier script or plugin, or the version of MQTT.
func examineReach(u engine.HookUsage, chain []hook.Plugin) (found []diagnose.Finding) {
	if u.Calls == 0 && u.ShadowedBy != "" && !u.Bundled {
		found = append(found, scriptWarning(u.Script, u.Point+" is never reached: "+u.ShadowedBy+" has decided on every request before it",
			"let "+u.ShadowedBy+" return nothing to pass a request on, or rename the scripts: they run in the order of their names"))
	}
	if u.Lacks != "" {
		clients := "MQTT 3.1 and 3.1.1"
		if strings.HasSuffix(u.Lacks, "_m5") {
			clients = "MQTT 5.0"
		}
		found = append(found, scriptWarning(u.Script, u.Point+" is never reached by "+clients+" clients", "give "+u.Lacks+" a function too"))
	}
	// A script for VerneMQ is expected to come after the ACL, as long as some requests reach it.
	if before := askedBefore(u, chain); len(before) > 0 && !u.Bundled && (!u.VerneMQ || u.Calls == 0) {
		found = append(found, scriptWarning(u.Script, u.Point+" is never reached by requests that an earlier plugin decides: "+strings.Join(before, ", "),
			priorityRemedy))
	}
	return found
}

// askedBefore returns the names of the plugins that may decide before a hook is called.
func askedBefore(u engine.HookUsage, chain []hook.Plugin) (names []string) {
	for _, x := range chain {
		switch {
		case x.Name == "lua" && (!u.Late || x.Late == nil):
			return names
		case x.Name != "lua" && !x.OwnTopics && !x.Prepares && slices.Contains(x.Points(), u.Point):
			names = append(names, x.Name)
		}
	}
	return names
}

// examineListeners reports the clients that settings keep from a hook.
func examineListeners(u engine.HookUsage, cfg *conf.Result) (found []diagnose.Finding) {
	if skippedChecks[u.Point] == "" || u.Bundled {
		return nil
	}
	login := u.Point == "auth_on_register"
	if login && broker.Core(cfg).Access.AllowAnonymous {
		found = append(found, scriptWarning(u.Script, u.Point+" is never reached by anonymous clients", "set allow_anonymous = off"))
	}
	for _, d := range broker.Core(cfg).Listeners.Declared() {
		if d.Client == nil {
			continue
		}
		setting, list := "listener."+d.Spec.Name+".authz_plugins", d.Client.AuthzPlugins
		if login {
			setting, list = "listener."+d.Spec.Name+".auth_plugins", d.Client.AuthPlugins
		}
		if login && d.Client.Anonymous {
			found = append(found, scriptWarning(u.Script, u.Point+" is never reached by anonymous clients of the listener "+d.Spec.Name,
				"set listener."+d.Spec.Name+".allow_anonymous_override = off"))
		}
		text := u.Point + " is never reached on the listener " + d.Spec.Name
		switch at := slices.Index(list, "lua"); {
		case len(list) == 0 || at == 0:
			continue
		case at > 0:
			text += " by requests that an earlier plugin decides: " + strings.Join(list[:at], ", ")
		}
		found = append(found, scriptWarning(u.Script, text, "put lua first in "+setting))
	}
	return found
}
