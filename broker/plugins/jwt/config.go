package jwt

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/conf/value"
)

// Config has the settings of the plugin jwt. Immutable.
type Config struct {
	_ struct{} `doc:"JSON Web Tokens (plugins.jwt = on)"`

	Providers map[string]Provider `key:"jwt.NAME" reload:"live" doc:"Providers whose tokens are accepted."`
	Methods   []string            `key:"jwt.auth_methods" default:"JWT,OAUTH2-JWT" reload:"live" doc:"Methods of MQTT 5.0 enhanced authentication whose data is a token. A client that uses one can re-authenticate with a new token. Other clients send the token as their password."`
}

// Provider has the settings of one jwt.NAME.
type Provider struct {
	Issuer   string   `key:"issuer" doc:"Required value of the claim iss. Without jwks_url, key_file and secret, it is also the URL from which the keys are found by OpenID Connect discovery."`
	Audience []string `key:"audience" doc:"Accepted values of the claim aud. If unset, tokens for any audience are accepted."`

	URL          string        `key:"jwks_url" doc:"URL of the provider's public keys, a JSON Web Key Set."`
	KeyFile      string        `key:"key_file" doc:"File with the provider's public keys: keys or certificates in PEM, or a JSON Web Key Set."`
	Secret       value.Secret  `key:"secret" doc:"Shared secret for tokens signed with HMAC."`
	SecretBase64 bool          `key:"secret_base64" default:"off" doc:"Whether secret is encoded in base64."`
	CAFile       string        `key:"cafile" doc:"CA certificates (PEM) used to verify the provider. If empty, the system CAs are used."`
	Refresh      time.Duration `key:"refresh_interval" default:"300" unit:"s" range:"1..1d" doc:"How often the keys are loaded again. A token that no cached key verifies also causes that, at most once a second."`
	Timeout      time.Duration `key:"timeout" default:"5000" unit:"ms" range:"1..1min" doc:"Timeout for loading the keys."`

	Algorithms    []string      `key:"algorithms" enum:"RS256,RS384,RS512,PS256,PS384,PS512,ES256,ES384,ES512,EdDSA,HS256,HS384,HS512" doc:"Accepted signature algorithms. If unset, all that fit the keys."`
	Skew          time.Duration `key:"clock_skew" default:"5" unit:"s" range:"0..1h" doc:"Tolerated difference between the clocks of the provider and the broker. A token is valid, and its connection stays open, from this long before nbf until this long after exp."`
	RequireExpiry bool          `key:"require_expiry" default:"on" doc:"Refuse tokens without the claim exp."`
	Require       []string      `key:"require_claims" doc:"Further conditions, each CLAIM=VALUE. A claim that is an array must contain the value; so must scope and scp, which are lists separated by spaces."`

	Username   string   `key:"username" default:"${sub}" doc:"Template for the user name; ${CLAIM} stands for a claim. It replaces the user name that the client has sent."`
	ClientID   string   `key:"client_id" doc:"Template for the client identifier. If unset, the client keeps its own."`
	Mountpoint string   `key:"mountpoint" doc:"Template for the mountpoint. If unset, that of the listener applies."`
	RolesClaim string   `key:"roles_claim" doc:"Claim with the names of the client's roles, such as realm_access.roles. If unset, the client has no roles."`
	ACLClaim   string   `key:"acl_claim" default:"acl" doc:"Claim with ACL rules in one of EMQX's two formats. off = ignore it."`
	Publish    []string `key:"publish" doc:"Templates for topic filters that the client may publish to, such as devices/${sub}/state."`
	Subscribe  []string `key:"subscribe" doc:"Templates for topic filters that the client may subscribe to."`
}

func (c *Config) names() []string { return slices.Sorted(maps.Keys(c.Providers)) }

// fixedMountpoint returns the mountpoint of all clients of the provider, unless that depends on the listener or the token.
func (p *Provider) fixedMountpoint() (mountpoint string, fixed bool) {
	if !p.ofTenant() || strings.Contains(p.Mountpoint, "${") {
		return "", p.Mountpoint == "off"
	}
	return p.Mountpoint, true
}

// ofTenant reports whether the provider is bound to a mountpoint that may be a tenant.
func (p *Provider) ofTenant() bool { return p.Mountpoint != "" && p.Mountpoint != "off" }

// discovers reports whether the keys come from OpenID Connect discovery.
func (p *Provider) discovers() bool { return p.URL == "" && p.KeyFile == "" && p.Secret.IsZero() }

// location returns the URL from which loading the keys starts, and its setting; "" for local keys.
func (p *Provider) location() (address, setting string) {
	if p.discovers() {
		return p.Issuer, "issuer"
	}
	return p.URL, "jwks_url"
}

func (p *Provider) secret() ([]byte, error) {
	text := p.Secret.Reveal()
	if !p.SecretBase64 {
		return []byte(text), nil
	}
	return base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(text))
}

func parseURL(text string) (*url.URL, bool) {
	u, err := url.Parse(text)
	return u, err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.User == nil
}

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, name := range c.names() {
		p := c.Providers[name]
		p.check(func(setting, text, remedy string) {
			key := "jwt." + name + "." + setting
			report(key, key+" "+text, remedy)
		})
		if p.URL != "" && p.ofTenant() {
			c.checkIssuer(name, "jwks_url", report)
		}
	}
}

// checkIssuer reports a provider that would accept the tokens of another mountpoint if it had a copy of their public key: those of
// another provider, or those that a script or webhook checks. setting is the source of its keys.
//
// Spec: RFC 8725 §3.8.
func (c *Config) checkIssuer(name, setting string, report func(key, text, remedy string)) {
	p, prefix := c.Providers[name], "jwt."+name+"."
	for _, otherName := range c.names() {
		other := c.Providers[otherName]
		sameKeys := p.URL == other.URL && p.KeyFile == other.KeyFile
		if other.Secret.IsZero() && !sameKeys && other.Mountpoint != p.Mountpoint && (p.ofTenant() || other.ofTenant()) &&
			(p.Issuer == "" || p.Issuer == other.Issuer) {
			report(prefix+setting, fmt.Sprintf("whoever provides the keys of %s can move the clients of jwt.%s into its mountpoint", prefix+setting, otherName),
				"set "+prefix+"issuer to a value that no other provider has, or give both the same "+setting+" and different require_claims")
			return
		}
	}
	if _, fixed := p.fixedMountpoint(); fixed && p.ofTenant() && p.Issuer == "" {
		report(prefix+setting, "whoever provides the keys of "+prefix+setting+" can move clients with tokens of any issuer into its mountpoint",
			"set "+prefix+"issuer to the claim iss of its tokens")
	}
}

// accepts reports whether p accepts all or some of the tokens that are meant for another provider with the same keys.
func (p *Provider) accepts(other *Provider) bool {
	sameKeys := p.URL == other.URL && p.KeyFile == other.KeyFile && p.Secret.Reveal() == other.Secret.Reveal()
	audience := len(p.Audience) == 0 || slices.ContainsFunc(p.Audience, func(a string) bool { return slices.Contains(other.Audience, a) })
	ownCondition := slices.ContainsFunc(p.Require, func(c string) bool { return !slices.Contains(other.Require, c) })
	return sameKeys && (p.Issuer == "" || p.Issuer == other.Issuer) && audience && !ownCondition
}

// checkSharing reports a provider of one mountpoint that also admits the clients of another.
func (c *Config) checkSharing(name string, report func(key, text, remedy string)) {
	p, prefix := c.Providers[name], "jwt."+name+"."
	if _, fixed := p.fixedMountpoint(); !fixed || !p.ofTenant() {
		return
	}
	for _, otherName := range c.names() {
		if other := c.Providers[otherName]; other.Mountpoint != p.Mountpoint && p.accepts(&other) {
			report(prefix+"mountpoint", fmt.Sprintf("jwt.%s accepts the tokens of jwt.%s: its clients can log in to the mountpoint %s", name, otherName, p.Mountpoint),
				"unless that is intended, give each provider its own keys, audience or require_claims")
			return
		}
	}
}

func (p *Provider) check(report func(setting, text, remedy string)) {
	const oneSource = "set only one of jwks_url, key_file and secret, or add another provider"
	address, setting := p.location()
	_, valid := parseURL(address)
	switch {
	case p.URL != "" && p.KeyFile != "":
		report("key_file", "cannot be combined with jwks_url", oneSource)
	case !p.Secret.IsZero() && p.URL+p.KeyFile != "":
		report("secret", "cannot be combined with public keys", oneSource)
	case p.discovers() && !valid:
		report(setting, "is not a URL for OpenID Connect discovery", "set it to https://HOST/PATH, or set jwks_url, key_file or secret")
	case p.URL != "" && !valid:
		report(setting, "is not a URL", "set it to https://HOST/PATH, without a user name")
	}
	if secret, err := p.secret(); !p.Secret.IsZero() && (err != nil || len(secret) == 0) {
		report("secret", "is not base64", "correct it, or set secret_base64 = off")
	}
	for _, alg := range p.Algorithms {
		if strings.HasPrefix(alg, "HS") == p.Secret.IsZero() {
			report("algorithms", "has "+alg+", which does not fit the keys", "use HS algorithms with secret, and the others with public keys")
		}
	}
	for _, condition := range p.Require {
		if name, _, found := strings.Cut(condition, "="); !found || name == "" {
			report("require_claims", fmt.Sprintf("has the invalid condition %q", condition), "write CLAIM=VALUE")
		}
	}
	if p.Username == "" {
		report("username", "is empty", "set it to a template such as ${sub}, or to a fixed name")
	}
	p.checkTemplates(report)
}

func (p *Provider) checkTemplates(report func(setting, text, remedy string)) {
	check := func(setting string, validate func(string) error, templates ...string) {
		for _, t := range templates {
			if err := validate(t); err != nil {
				report(setting, "is invalid: "+err.Error(), "write ${CLAIM} for a claim")
			}
		}
	}
	check("username", checkTemplate, p.Username)
	check("client_id", checkTemplate, p.ClientID)
	check("mountpoint", checkTemplate, p.Mountpoint)
	check("publish", checkFilterTemplate, p.Publish...)
	check("subscribe", checkFilterTemplate, p.Subscribe...)
}

// minSecret is the size of a secret for HS256, in bytes.
//
// Spec: RFC 7518 §3.2.
const minSecret = 32

// ConfigWarnings implements conf.ConfigWarner.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	for _, name := range c.names() {
		p, prefix := c.Providers[name], "jwt."+name+"."
		address, setting := p.location()
		if u, valid := parseURL(address); valid {
			if ip, _ := netip.ParseAddr(u.Hostname()); u.Scheme == "http" && !ip.IsLoopback() && u.Hostname() != "localhost" {
				report(prefix+setting, prefix+setting+" uses http: whoever can change that traffic can forge tokens", "use https")
			}
			if len(p.Audience) == 0 {
				report(prefix+setting, prefix+"audience is not set: tokens that the provider issued for other applications are accepted", "set it to the audience of this broker")
			}
		}
		if p.KeyFile != "" && p.ofTenant() { // only a warning, because the operator can check the file
			c.checkIssuer(name, "key_file", report)
		} else if p.URL != "" && !p.ofTenant() { // it is probably the operator's
			c.checkIssuer(name, "jwks_url", report)
		}
		c.checkSharing(name, report)
		if secret, _ := p.secret(); !p.Secret.IsZero() && len(secret) < minSecret {
			report(prefix+"secret", prefix+"secret is short: whoever has one token can guess it offline", "use at least 32 random bytes")
		}
	}
}
