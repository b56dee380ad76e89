package settings

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf"
)

// protectedSetting implements admin.Command.SocketOnly for a call that changes these settings. It refuses
// those that could send a stored secret elsewhere, see conf.Result.ProtectedBy.
func (m *Manager) protectedSetting(c *admin.Call, keys []string) string {
	elsewhere := len(otherTargets(c)) > 0 || c.Bool("all", false) && m.Records.Clustered() // also nodes that join later
	all := m.configurations()
	for _, key := range keys {
		for _, res := range all {
			if secret := res.ProtectedBy(key); secret != "" {
				return key + " can change where the secret " + secret + " is sent"
			}
		}
		if secret := all[0].MayBeProtectedBy(key); elsewhere && secret != "" {
			return key + " can change where another node sends a secret " + secret
		}
	}
	return ""
}

// otherTargets returns the other nodes that --node or --all select.
func otherTargets(c *admin.Call) []string {
	node, _ := c.Flag("node")
	return slices.DeleteFunc(slices.Clone(c.Others()), func(other string) bool { return other != node && !c.Bool("all", false) })
}

// configurations returns the active configuration, that of the start, and the one that a reload or
// restart would load. Each may have secrets that the others lack.
func (m *Manager) configurations() []*conf.Result {
	next, _ := m.NextStart() // one with errors counts, too
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc([]*conf.Result{m.Active(), m.initial, next}, func(r *conf.Result) bool { return r == nil })
}

// protectedReset implements admin.Command.SocketOnly for config reset. Without names it resets secrets
// together with their addresses, which is safe.
func (m *Manager) protectedReset(c *admin.Call) string {
	return m.protectedSetting(c, resetKeys(m.Active(), c))
}

// GuardLoginHook implements broker.Host.GuardLoginHook.
func (m *Manager) GuardLoginHook(c *admin.Call) string {
	if hook, given := c.Args["hook"]; given && !strings.HasPrefix(hook, "auth_on_register") {
		return ""
	}
	all := m.configurations()
	for _, res := range all {
		for _, v := range res.Values() {
			if v.Value != "" && res.IsLoginSecret(v.Key) {
				return "the hook auth_on_register would receive the secret " + v.Key
			}
		}
	}
	return loginSecretElsewhere(c, all[0])
}

// loginSecretElsewhere asks the other nodes of a call whether they have a secret that clients log in with.
// Nodes without a link are left out: they check for themselves when they receive the shared record.
func loginSecretElsewhere(c *admin.Call, own *conf.Result) string {
	if len(otherTargets(c)) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	replies, err := c.On(ctx, otherTargets(c), "config", "show", "--changed")
	for _, r := range replies {
		t, ok := r.Result.(admin.Table)
		if !ok && (!r.NoAnswer || ctx.Err() != nil) {
			return "the node " + r.Node + " has not reported whether it has a secret that the hook auth_on_register would receive"
		}
		for _, row := range t.Rows {
			if key, _ := row[0].(string); own.IsLoginSecret(key) {
				return "the hook auth_on_register would receive the secret " + key + " of the node " + r.Node
			}
		}
	}
	if err != nil {
		return err.Error()
	}
	return ""
}
