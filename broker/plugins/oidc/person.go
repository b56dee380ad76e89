package oidc

import (
	"maps"
	"slices"
	"strings"
	"unicode"
)

// person is whom the provider has authenticated.
type person struct {
	subject string
	sources []map[string]any // the claims of the ID token, then those of UserInfo
}

// claim returns the texts of a claim from the first source that has it.
func (p *person) claim(name string) (texts []string) {
	for _, claims := range p.sources {
		if verified := claims["email_verified"]; name == "email" && verified != true && verified != "true" {
			continue // many providers let users enter any address
		}
		found := lookup(claims, name)
		if found == nil {
			continue
		}
		list, isList := found.([]any)
		if !isList {
			list = []any{found}
		}
		for _, v := range list {
			if text, _ := v.(string); text != "" {
				texts = append(texts, text)
			}
		}
		break
	}
	return texts
}

// lookup returns a claim, or nil. A name may contain dots itself, as a URL does.
func lookup(claims map[string]any, name string) any {
	if v, found := claims[name]; found {
		return v
	}
	head, rest, _ := strings.Cut(name, ".")
	if inner, isObject := claims[head].(map[string]any); isObject {
		return lookup(inner, rest)
	}
	return nil
}

// maxName is the length in bytes at which the name of a person is cut off.
const maxName = 128

// nameOf returns a printable name for the audit log.
func (c *Config) nameOf(p *person) string {
	name := p.subject
	if i := slices.IndexFunc(c.NameClaims, func(claim string) bool { return p.claim(claim) != nil }); i >= 0 {
		name = p.claim(c.NameClaims[i])[0]
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, name[:min(len(name), maxName)])
}

// roleOf returns the name of a person's role and the policy of the login, or "". Roles are never combined: one for the whole
// broker goes before that of a tenant, then mgmt before view, and then the first name.
func (c *Config) roleOf(p *person) (name, policy string) {
	for _, candidate := range slices.Sorted(maps.Keys(c.Roles)) {
		r := c.Roles[candidate]
		for _, v := range p.claim(r.Claim) {
			if slices.Contains(r.Values, v) && (name == "" || r.rank() > c.Roles[name].rank()) {
				name, policy = candidate, c.policy(r, v)
			}
		}
	}
	return name, policy
}

func (r Role) rank() (n int) {
	if r.Mountpoint == "" {
		n = 2
	}
	if r.Scope == "mgmt" {
		n++
	}
	return n
}
