package webhook

import (
	"context"
	"maps"
	"slices"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf"
)

// pairedHooks are the deciding hooks that exist twice: under this name for MQTT 3.1 and 3.1.1, and with the
// suffix _m5 for MQTT 5.0.
var pairedHooks = []string{"auth_on_register", "auth_on_publish", "auth_on_subscribe", "on_unsubscribe", "on_deliver"}

// versionGap is a pair of hooks of which only one has an endpoint, although a listener accepts clients of the
// other. These clients bypass the endpoint.
type versionGap struct {
	has, lacks string // names of the hooks
	versions   string // the protocol versions of lacks
}

func (g versionGap) text() string {
	return "no webhook checks " + g.versions + " clients: " + g.has + " has an endpoint, but " + g.lacks + " has none"
}

func (g versionGap) remedy() string {
	return "add a webhook for " + g.lacks + ", or exclude these clients with allowed_protocol_versions"
}

// versionGaps returns the gaps for the listeners of cfg. hasEndpoint reports whether a hook has a webhook.
func versionGaps(cfg *conf.Result, hasEndpoint func(hook string) bool) (gaps []versionGap) {
	var v3, v5 bool
	for _, d := range broker.Core(cfg).Listeners.Declared() {
		if d.Client != nil {
			v5 = v5 || slices.Contains(d.Client.Versions, 5)
			v3 = v3 || slices.ContainsFunc(d.Client.Versions, func(level int) bool { return level != 5 })
		}
		v3 = v3 || d.HTTP != nil && slices.Contains(broker.Core(cfg).Listeners.ModulesOf(d.HTTP), "http_pub") // a request counts as 3.1.1
	}
	for _, name := range pairedHooks {
		switch m5 := name + "_m5"; {
		case v5 && hasEndpoint(name) && !hasEndpoint(m5):
			gaps = append(gaps, versionGap{has: name, lacks: m5, versions: "MQTT 5.0"})
		case v3 && hasEndpoint(m5) && !hasEndpoint(name):
			gaps = append(gaps, versionGap{has: m5, lacks: name, versions: "MQTT 3.1 and 3.1.1"})
		}
	}
	return gaps
}

// warnUncheckedVersions reports the gaps among the webhooks of a configuration.
func warnUncheckedVersions(cfg *conf.Result, report func(key, text, remedy string)) {
	if !broker.Enabled(cfg, "webhooks") {
		return
	}
	hooks, keys := conf.Section[Config](cfg).Hooks, map[string]string{} // by hook
	for _, name := range slices.Sorted(maps.Keys(hooks)) {
		keys[hooks[name].Hook] = "webhooks." + name + ".hook"
	}
	for _, g := range versionGaps(cfg, func(hook string) bool { return keys[hook] != "" }) {
		report(keys[g.has], g.text(), g.remedy())
	}
}

// activeGaps returns the gaps among the webhooks in use, including those that commands have registered. It
// returns nil while the plugin is off.
func (p *plugin) activeGaps(cfg *conf.Result) []versionGap {
	e := p.engine.Load()
	if e == nil {
		return nil
	}
	inUse := *e.targets.Load()
	return versionGaps(cfg, func(hook string) bool { return len(inUse[hook]) > 0 })
}

// warnAfter wraps a command that adds or removes a webhook. If the command leaves a gap at its hook, the
// response and the log get a warning.
func (p *plugin) warnAfter(host *broker.Host, run admin.RunFunc) admin.RunFunc {
	return func(ctx context.Context, c *admin.Call) (admin.Result, error) {
		res, err := run(ctx, c)
		text, ok := res.(admin.Text)
		if err != nil || !ok {
			return res, err
		}
		for _, g := range p.activeGaps(host.ActiveConfig()) {
			if hook := c.Arg("hook"); hook == g.has || hook == g.lacks {
				host.Log.Warn("webhook handles only some MQTT versions", "has", g.has, "lacks", g.lacks, "remedy", g.remedy())
				text += admin.Text("\nwarning: " + g.text() + "; " + g.remedy())
			}
		}
		return text, nil
	}
}
