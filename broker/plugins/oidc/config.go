package oidc

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf/value"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_ struct{} `doc:"Single sign-on for the dashboard (OpenID Connect)"`

	Issuer       string          `key:"oidc.issuer" reload:"live" doc:"Issuer URL of the OpenID Connect provider. If empty, single sign-on is off."`
	ClientID     string          `key:"oidc.client_id" reload:"live" doc:"Client ID of the dashboard at the provider."`
	ClientSecret value.Secret    `key:"oidc.client_secret" reload:"live" doc:"Client secret. If empty, the dashboard is a public client."`
	DashboardURL string          `key:"oidc.dashboard_url" reload:"live" doc:"Address at which browsers open the dashboard, such as https://mqtt.example.com/. Register it as the redirect URI at the provider."`
	CAFile       string          `key:"oidc.cafile" reload:"live" doc:"CA certificates (PEM) used to verify the provider. If empty, the system CAs are used."`
	Scopes       []string        `key:"oidc.scopes" default:"profile,email" reload:"live" doc:"OAuth scopes to request besides openid. Some providers need the scope groups."`
	NameClaims   []string        `key:"oidc.name_claims" default:"email,preferred_username" reload:"live" doc:"Claims that name a person in the audit log. The first that is present applies, or else sub."`
	Lifetime     time.Duration   `key:"oidc.login_lifetime" default:"8h" unit:"s" range:"1s..24h" reload:"live" doc:"Time after which a new login expires. The provider is not asked again before."`
	Roles        map[string]Role `key:"oidc.role.NAME" reload:"live"`
}

// Role maps the values of a claim to permissions.
type Role struct {
	Values     []string `key:"" sep:";" doc:"Values of the claim that give a person this role, separated by semicolons. They must match exactly. A person without a role is refused."`
	Claim      string   `key:"claim" default:"groups" doc:"Claim with a text or a list of texts. Dots lead into objects, as in realm_access.roles. email counts only if email_verified is true."`
	Scope      string   `key:"scope" default:"view" enum:"view,mgmt" doc:"Scope of the login, as for an API key. view is read-only."`
	Mountpoint string   `key:"mountpoint" doc:"Tenant to which the login is bound, as for an API key. If empty, it has access to the whole broker."`
}

// secure reports whether a URL uses TLS, or stays on one machine.
func secure(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil || u.Fragment != "" {
		return false
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" || u.Scheme == "http" && (ip.IsLoopback() || u.Hostname() == "localhost")
}

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, name := range slices.Sorted(maps.Keys(c.Roles)) {
		if mountpoint := c.Roles[name].Mountpoint; mountpoint != "" && admin.ValidateMountpoint(mountpoint) != nil {
			key := "oidc.role." + name + ".mountpoint"
			report(key, key+" cannot be the mountpoint of a tenant", "write it as tenant show prints it")
		}
	}
	if c.Issuer == "" {
		return
	}
	if !secure(c.Issuer) {
		report("oidc.issuer", "oidc.issuer is not an https URL", "use https; http is accepted only for this machine")
	}
	if u, _ := url.Parse(c.DashboardURL); !secure(c.DashboardURL) || u.RequestURI() != "/" {
		report("oidc.dashboard_url", "oidc.dashboard_url is not an https URL without a path", "write it like https://mqtt.example.com/; http is accepted only for this machine")
	}
	if c.ClientID == "" {
		report("oidc.issuer", "oidc.client_id is not set", "register the dashboard at the provider, and set its client ID")
	}
}

// policy returns the admin.Login.Policy for a value of a role. Adding another value or role does not change it.
func (c *Config) policy(r Role, matched string) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", []string{c.Issuer, c.ClientID, r.Claim, matched, r.Scope, r.Mountpoint})))
}

// policies returns those of all logins that the settings can grant.
func (c *Config) policies() (list []string) {
	for _, r := range c.Roles {
		for _, v := range r.Values {
			list = append(list, c.policy(r, v))
		}
	}
	return list
}
