package ldap

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
)

// Limits. Servers close the connection after a larger request, which would look like an outage.
const (
	maxUsername = 1024 // bytes
	maxPassword = 4096
	maxGroups   = 1000
)

// skip returns why the directory is not asked about a client, or "".
func skip(r *hook.Register) string {
	switch {
	case strings.TrimSpace(r.Client.Username) == "":
		return "the client sent no user name"
	case len(r.Password) == 0: // the bind would be anonymous, and succeed (RFC 4513 §5.1.2)
		return "the client sent no password"
	case len(r.Client.Username) > maxUsername || len(r.Password) > maxPassword:
		return "the user name or the password is too long for LDAP"
	}
	return ""
}

// AuthOnRegister decides about the users of the directory, and passes on all others.
func (p *plugin) AuthOnRegister(ctx context.Context, r *hook.Register) (v hook.Verdict, result *hook.RegisterResult) {
	d := p.directory.Load()
	if why := skip(r); why != "" {
		return hook.Verdict{Reason: why}, nil
	}
	if len(d.servers) == 0 {
		return hook.Verdict{Reason: "ldap.url is not set"}, nil
	}
	release, err := d.awaitTurn(ctx, r)
	if err == nil {
		defer release()
		ctx = context.WithoutCancel(ctx) // a client that leaves must not look like a server that fails
		err = d.ask(func(s *server) (err error) {
			v, result, err = s.login(ctx, d.config, r.Client.Username, string(r.Password))
			return err
		})
	}
	switch {
	case err != nil:
		p.metrics.unchecked.Inc(1)
		return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage, File: "ldap.url", Reason: err.Error()}, nil
	case v.Decision == hook.OK:
		p.metrics.accepted.Inc(1)
	case v.Decision == hook.Deny:
		p.metrics.refused.Inc(1)
	default:
		p.metrics.unknown.Inc(1)
	}
	return v, result
}

// login asks one server about a user. An error is a failure of the server.
func (s *server) login(ctx context.Context, c *Config, sent, password string) (hook.Verdict, *hook.RegisterResult, error) {
	refuse := func(rule, reason string) (hook.Verdict, *hook.RegisterResult, error) {
		return hook.Verdict{Decision: hook.Deny, InvalidCredentials: true, File: rule, Reason: reason}, nil, nil
	}
	entries, partial, err := s.search(ctx, c.BaseDN, fill(c.UserFilter, sent, ""), c.NameAttribute, 1)
	switch {
	case err != nil:
		return hook.Verdict{}, nil, err
	case partial:
		return refuse("ldap.user_filter", "several entries match the user name")
	case len(entries) == 0:
		return hook.Verdict{InvalidCredentials: true, File: "ldap.user_filter", Reason: "no entry below " + c.BaseDN + " matches the user name"}, nil, nil
	}
	dn, name := entries[0].DN, chooseName(entries[0].GetEqualFoldAttributeValues(c.NameAttribute), sent)
	if name == "" || dn == "" {
		return refuse("ldap.username_attribute", fmt.Sprintf("%s has no valid %s, or the search may not read it", dn, c.NameAttribute))
	}
	refusal, err := s.bind(ctx, dn, password)
	if err != nil {
		return hook.Verdict{}, nil, err
	}
	if refusal != "" {
		return refuse(dn, refusal)
	}
	var groups []string
	if c.GroupBaseDN != "" {
		entries, partial, err := s.search(ctx, c.GroupBaseDN, fill(c.GroupFilter, name, dn), c.GroupAttribute, maxGroups)
		if err != nil {
			return hook.Verdict{}, nil, err
		}
		if partial { // a missing group might stand for a role that denies
			return refuse("ldap.group_filter", fmt.Sprintf("the user has more groups than %d or the size limit of the server", maxGroups))
		}
		for _, e := range entries {
			groups = append(groups, e.GetEqualFoldAttributeValues(c.GroupAttribute)...)
		}
	}
	grants := &acl.Grants{Roles: c.rolesOf(groups)}
	reason := fmt.Sprintf("%s accepts the user %q", s.url, name)
	if len(grants.Roles) > 0 {
		reason += ", roles " + strings.Join(grants.Roles, ",")
	}
	return hook.Verdict{Decision: hook.OK, File: dn, Reason: reason}, &hook.RegisterResult{Username: &name, Grants: grants}, nil
}

// chooseName returns the user name among the values of an entry's attribute: the one that the client has meant, or else
// the first in sorted order. It returns "" if there is no valid one.
func chooseName(values []string, sent string) string {
	values = slices.DeleteFunc(slices.Sorted(slices.Values(values)), func(v string) bool {
		return v == "" || !utf8.ValidString(v) || strings.ContainsFunc(v, unicode.IsControl)
	})
	if len(values) == 0 {
		return ""
	}
	return values[max(0, slices.IndexFunc(values, func(v string) bool { return strings.EqualFold(v, strings.TrimSpace(sent)) }))]
}

// dryRun has the hooks for explain, which must not contact the directory: a wrong password there may lock the account.
type dryRun struct{}

// AuthOnRegister implements hook.AuthOnRegister.
func (dryRun) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	if why := skip(r); why != "" {
		return hook.Verdict{Reason: why}, nil
	}
	return hook.Verdict{Decision: hook.Deny, Undecided: true, File: "ldap.url", Reason: "the directory decides; --live asks it"}, nil
}
