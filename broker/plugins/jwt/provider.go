package jwt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
)

// provider checks the tokens of one jwt.NAME. Immutable.
type provider struct {
	Provider
	name  string
	hmac  *keySet   // nil with public keys
	cache *keyCache // nil with a secret

	listeners func() []string // see subject.listeners
}

// login is what a valid token says about its client. Immutable.
type login struct {
	provider *provider
	key      mqtt.SessionKey
	username string
	grants   *acl.Grants
	expires  time.Time // zero = never
}

// refusal is why a token is not accepted.
type refusal struct {
	rule  string // the provider or its setting: "jwt.NAME.audience"
	err   error
	class class
}

// class is a kind of refusal. If several providers refuse a token, the highest one is reported.
type class uint8

const (
	unverified class = iota // the provider has not signed the token
	undecided               // a dry run would have to load the keys
	outage                  // the keys cannot be loaded
	invalid                 // the provider has signed it, but its claims are not acceptable
	expired
)

func (p *provider) rule(setting string) string {
	return strings.TrimSuffix("jwt."+p.name+"."+setting, ".")
}

func (p *provider) refuse(setting string, err error) *refusal {
	return &refusal{p.rule(setting), err, invalid}
}

// issued reports whether the token claims to be of this provider.
func (p *provider) issued(t *token) bool { return p.Issuer == "" || t.issuer == p.Issuer }

// checkHeader refuses a token that no key of the provider could verify.
//
// Spec: RFC 7515 §4.1.11; RFC 8725 §3.1, §3.2.
func (p *provider) checkHeader(t *token) *refusal {
	possible := []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}
	if p.hmac != nil {
		possible = p.hmac.keys[0].algorithms
	}
	if len(p.Algorithms) > 0 {
		possible = p.Algorithms
	}
	switch {
	case !slices.Contains(possible, t.algorithm):
		return &refusal{rule: p.rule("algorithms"), err: fmt.Errorf("the token has the algorithm %.20q; want %s", t.algorithm, strings.Join(possible, ", "))}
	case t.critical:
		return &refusal{rule: p.rule(""), err: errors.New("the token has critical header parameters, which are not supported")}
	}
	return nil
}

// verifyCached checks the signature with the keys at hand. named reports whether they have the token's key identifier.
func (p *provider) verifyCached(t *token) (valid, named bool) {
	if p.hmac != nil {
		return t.verify(p.hmac, false)
	}
	return t.verify(p.cache.keys.Load(), p.ofTenant() && p.KeyFile == "") // a tenant may choose these keys
}

// verifyFresh checks a signature that no cached key verifies, after loading the keys again. A dry run loads nothing.
// Others get the turn while the keys are loaded.
func (p *provider) verifyFresh(ctx context.Context, t *token, dry bool, work *turn) *refusal {
	var err error
	if p.cache != nil && !dry {
		loading, cancel := context.WithTimeout(ctx, loadPause+p.Timeout)
		defer cancel()
		work.end()
		err = p.cache.update(loading)
		if work.take(ctx) != nil {
			return &refusal{rule: p.rule(""), class: undecided, err: errGone}
		}
	}
	valid, named := p.verifyCached(t)
	r := &refusal{rule: p.rule("")}
	switch {
	case valid:
		return nil
	case named || p.cache == nil:
		r.err = errors.New("the token's signature is invalid")
	case dry && p.KeyFile == "":
		r.class, r.err = undecided, errors.New("no cached key verifies the token; --live loads the provider's keys again")
	case err != nil:
		r.class, r.err = outage, fmt.Errorf("no cached key verifies the token, and the keys of %s cannot be loaded: %w", r.rule, err)
	case t.keyID != "":
		r.err = fmt.Errorf("no key of the provider verifies the token, which names the key %.80q", t.keyID)
	default:
		r.err = errors.New("no key of the provider verifies the token")
	}
	return r
}

// accept checks the claims of a token whose signature is valid.
func (p *provider) accept(now time.Time, t *token, c *hook.Client) (*login, *refusal) {
	if err := jsonpath.CheckDepth(decodeMember(t.payload)); err != nil {
		return nil, p.refuse("", fmt.Errorf("the claims of the token: %w", err))
	}
	l, verified := &login{provider: p, key: c.Key}, t.claims()
	var r *refusal
	if l.expires, r = p.checkDates(now, verified); r != nil {
		return nil, r
	}
	if r = p.checkConditions(verified); r != nil {
		return nil, r
	}
	for _, name := range []struct {
		setting, template string
		to                *string
	}{{"username", p.Username, &l.username}, {"client_id", p.ClientID, &l.key.ClientID}, {"mountpoint", p.Mountpoint, &l.key.Mountpoint}} {
		if name.template == "" {
			continue
		}
		var err error
		if *name.to, err = expandName(name.template, verified); err != nil {
			return nil, p.refuse(name.setting, err)
		}
	}
	if p.ClientID == "" && c.Through().UsernameAsID && l.username != c.Username { // the identifier is a name that nothing has checked
		l.key.ClientID = l.username
	}
	if p.Mountpoint == "off" { // as for a listener
		l.key.Mountpoint = ""
	}
	id := acl.Identity{Mountpoint: l.key.Mountpoint, Username: l.username, ClientID: l.key.ClientID}
	if l.grants, r = p.grants(&subject{id: id, client: c, claims: verified, listeners: sync.OnceValue(p.listeners)}); r != nil {
		return nil, r
	}
	return l, nil
}

// checkDates returns the time at which a token that is valid now expires.
//
// Spec: RFC 7519 §4.1.4, §4.1.5.
func (p *provider) checkDates(now time.Time, c claims) (expires time.Time, _ *refusal) {
	end, err := c.date("exp")
	start, err2 := c.date("nbf")
	switch {
	case err != nil || err2 != nil:
		return expires, p.refuse("", cmp.Or(err, err2))
	case now.Add(p.Skew).Before(start):
		return expires, p.refuse("clock_skew", fmt.Errorf("the token is not valid before %s", start.UTC().Format(time.RFC3339)))
	case end.IsZero() && p.RequireExpiry:
		return expires, p.refuse("require_expiry", errors.New("the token has no claim exp"))
	case end.IsZero():
		return expires, nil
	}
	if expires = end.Add(p.Skew); !now.Before(expires) {
		return expires, &refusal{p.rule(""), fmt.Errorf("the token expired at %s", end.UTC().Format(time.RFC3339)), expired}
	}
	return expires, nil
}

// checkConditions checks audience and require_claims.
//
// Spec: RFC 7519 §4.1.3.
func (p *provider) checkConditions(c claims) *refusal {
	audience, _ := c.texts("aud") // an invalid claim has no values
	if len(p.Audience) > 0 && !slices.ContainsFunc(audience, func(a string) bool { return slices.Contains(p.Audience, a) }) {
		return p.refuse("audience", fmt.Errorf("the token is for the audience %.200q; want %s", strings.Join(audience, ","), strings.Join(p.Audience, " or ")))
	}
	for _, condition := range p.Require {
		name, want, _ := strings.Cut(condition, "=")
		if got, _ := c.texts(name); !slices.Contains(got, want) {
			return p.refuse("require_claims", fmt.Errorf("the token does not have %s", condition))
		}
	}
	return nil
}
