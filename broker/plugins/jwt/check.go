package jwt

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/conf"
)

// Check reads the key files and CA files.
func (*plugin) Check(cfg *conf.Result) (errs []error) {
	c := conf.Section[Config](cfg)
	for _, name := range c.names() {
		if p := c.Providers[name]; p.Secret.IsZero() {
			if err := p.source().checkFiles(name); err != nil {
				errs = append(errs, err)
			}
		}
	}
	return errs
}

// warnUnused warns of settings that have no effect because a plugin is off.
func warnUnused(cfg *conf.Result, report func(key, text, remedy string)) {
	var keys []string
	for name, p := range conf.Section[Config](cfg).Providers {
		_, setting := p.location()
		if p.KeyFile != "" {
			setting = "key_file"
		} else if !p.Secret.IsZero() {
			setting = "secret"
		}
		keys = append(keys, "jwt."+name+"."+setting)
	}
	broker.WarnDisabled(cfg, "jwt", keys, report)
	switch {
	case !broker.Enabled(cfg, "jwt"):
	case len(keys) == 0:
		report("plugins.jwt", "the plugin jwt has no provider, so it accepts no token", "set jwt.NAME.issuer")
	case !broker.Enabled(cfg, "users"):
		report("plugins.jwt", "the plugin users is off, so the roles and ACL rules of tokens have no effect, including those that deny", "set plugins.users = on")
	}
}

// Examine loads the keys of each provider.
func (*plugin) Examine(ctx context.Context, cfg *conf.Result) []diagnose.Finding {
	c := conf.Section[Config](cfg)
	names := c.names()
	found := make([]diagnose.Finding, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() { found[i] = examine(ctx, name, c.Providers[name]) })
	}
	all.Wait()
	for _, name := range names {
		c.checkSharing(name, func(_, text, remedy string) {
			found = append(found, diagnose.Finding{Check: "tenants", What: "jwt." + name, State: diagnose.Warning, Text: text, Remedy: remedy})
		})
	}
	return found
}

func examine(ctx context.Context, name string, p Provider) diagnose.Finding {
	f := diagnose.Finding{Check: "servers", What: "jwt." + name, Text: "uses a shared secret"}
	if !p.Secret.IsZero() {
		return f
	}
	set, err := p.source().load(ctx)
	if err == nil {
		err = set.unusable()
	}
	switch {
	case err != nil:
		f.State, f.Text, f.Remedy = diagnose.Bad, err.Error(), "repair the provider, or correct the settings jwt."+name+".*: tokens without a cached key cannot be checked"
	case len(set.skipped) > 0:
		f.State, f.Text, f.Remedy = diagnose.Warning, "unusable: "+strings.Join(set.skipped, "; "), "have the provider sign with its other keys"
	default:
		f.Text = fmt.Sprintf("usable keys at %s: %d", p.source(), len(set.keys))
	}
	return f
}
