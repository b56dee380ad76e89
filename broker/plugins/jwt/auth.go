package jwt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// settings are the active providers and methods. Immutable.
type settings struct {
	providers []*provider // by name
	methods   []string
}

// authenticator has the hooks of the plugin.
type authenticator struct {
	settings *atomic.Pointer[settings]
	metrics  *metrics
	turns    *fair.Slots
	isTenant func(mountpoint string) bool
	dry      bool // it contacts no provider
}

// AuthOnRegister decides about a client whose password is a token, and passes on all others.
func (a authenticator) AuthOnRegister(ctx context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	l, checked := r.AuthState.(*login)
	switch {
	case checked:
	case r.Properties.AuthMethod != "": // re-authentication by that method would replace the expiry of the token
		return hook.Verdict{Reason: "the client uses another method of enhanced authentication"}, nil
	default:
		var v hook.Verdict
		l, v = a.check(ctx, r.Password, r.Client, false)
		if l == nil {
			return v, nil
		}
	}
	r.Vouch(hook.Login{Source: l.provider.rule(""), Bound: l.provider.Mountpoint != "", HasClientID: l.provider.ClientID != ""})
	result := &hook.RegisterResult{Username: &l.username, Grants: l.grants, Expires: l.expires}
	if l.key != r.Client.Key {
		result.Key = &l.key
	}
	return l.verdict(), result
}

// OnAuth checks a token that is the data of enhanced authentication, in one step.
//
// Spec: MQTT 5.0 §4.12, §4.12.1.
func (a authenticator) OnAuth(ctx context.Context, q *hook.Auth) (hook.Verdict, *hook.AuthResult) {
	if !slices.Contains(a.settings.Load().methods, q.Method) {
		return hook.Verdict{}, nil
	}
	l, v := a.check(ctx, q.Data, q.Client, q.Again)
	switch {
	case l != nil:
		return l.verdict(), &hook.AuthResult{State: l, Grants: l.grants, Expires: l.expires}
	case v.Outage != 0 && q.Again:
		v.Code = mqtt.ServerBusy // the client should connect again
	case v.Decision == hook.Next:
		v.Decision = hook.Deny
	}
	return v, nil
}

var (
	noToken = hook.Verdict{Reason: "the client sent no JSON Web Token"}
	errGone = errors.New("the client disconnected before its token was checked")
)

// check returns the login for a token, or nil and the verdict. again is set if the client is connected already.
func (a authenticator) check(ctx context.Context, text []byte, c *hook.Client, again bool) (*login, hook.Verdict) {
	if bytes.Count(text, []byte(".")) != 2 { // an ordinary password needs no turn
		return nil, noToken
	}
	work := &turn{slots: a.turns, mountpoint: c.Key.Mountpoint}
	ctx = c.WaitContext(ctx)
	if work.take(ctx) != nil {
		return nil, hook.Verdict{Decision: hook.Deny, Undecided: true, Reason: errGone.Error()}
	}
	defer work.end()
	t := parseToken(text)
	if t == nil {
		return nil, noToken
	}
	providers := slices.DeleteFunc(slices.Clone(a.settings.Load().providers), func(p *provider) bool { return !p.issued(t) })
	if len(providers) == 0 {
		return nil, hook.Verdict{InvalidCredentials: true, Reason: fmt.Sprintf("no jwt.NAME.issuer is %.200q, the issuer of the token", t.issuer)}
	}
	if a.isTenant(c.Key.Mountpoint) { // the keys and claims of another tenant must not use up its turns
		first := providers[0]
		providers = slices.DeleteFunc(providers, func(p *provider) bool {
			mountpoint, fixed := p.fixedMountpoint()
			return fixed && mountpoint != c.Key.Mountpoint
		})
		if len(providers) == 0 {
			return nil, hook.Verdict{InvalidCredentials: true,
				Reason: fmt.Sprintf("the connection belongs to the tenant %s, and %s is another one", c.Key.Mountpoint, first.rule("mountpoint"))}
		}
	}
	l, r := a.try(ctx, work, providers, t, c)
	switch {
	case l == nil:
	case (again || c.Proven) && l.username != c.Username:
		r = l.provider.refuse("username", fmt.Errorf("the token is for the user %q, but the client is %q", l.username, c.Username))
	case again && l.provider.rule("") != c.Principal.Identity().Source:
		r = l.provider.refuse("", fmt.Errorf("the token is of another login source than the connection, which is of %s", c.Principal))
	case again && l.key != c.Key:
		r = l.provider.refuse("client_id", fmt.Errorf("the token is for the client %q in the mountpoint %q", l.key.ClientID, l.key.Mountpoint))
	default:
		a.metrics.accepted.Inc(1)
		return l, hook.Accept
	}
	a.metrics.count(r.class)
	v := hook.Verdict{Decision: hook.Deny, File: r.rule, Reason: r.err.Error()}
	switch r.class {
	case outage:
		v.Outage = hook.PluginOutage
	case undecided:
		v.Undecided = true
	case expired:
		v.InvalidCredentials, v.ReasonString = true, "the token has expired"
	default:
		v.InvalidCredentials = true
	}
	return nil, v
}

// try returns the login from the first provider that accepts a token, or the most telling refusal. It waits for no
// provider if the cached keys of another one verify the token.
func (a authenticator) try(ctx context.Context, work *turn, providers []*provider, t *token, c *hook.Client) (l *login, worst *refusal) {
	passed := func(r *refusal) bool {
		if r != nil && (worst == nil || r.class >= worst.class) {
			worst = r
		}
		return r == nil
	}
	accepts := func(p *provider) bool {
		var r *refusal
		l, r = p.accept(time.Now(), t, c)
		return passed(r)
	}
	var unknown []*provider
	for _, p := range providers {
		if !passed(p.checkHeader(t)) {
			continue
		}
		if valid, _ := p.verifyCached(t); !valid {
			unknown = append(unknown, p)
		} else if accepts(p) {
			return l, nil
		}
	}
	if worst != nil && worst.class >= invalid {
		return nil, worst
	}
	for _, p := range unknown {
		if passed(p.verifyFresh(ctx, t, a.dry, work)) && accepts(p) {
			return l, nil
		}
	}
	return nil, worst
}

// turn is the right to compute for a login. The default mountpoint gets all processors, and another one half of them. One turn covers all
// steps, so that logins do not wait with their decoded tokens.
type turn struct {
	slots      *fair.Slots
	mountpoint string
	release    func() // nil = it is not held
}

// take waits for the turn. The error is that of ctx.
func (t *turn) take(ctx context.Context) (err error) {
	processors := runtime.GOMAXPROCS(0)
	if t.mountpoint != "" {
		processors = max(1, processors/2)
	}
	t.release, err = t.slots.Take(ctx, t.mountpoint, processors)
	return err
}

func (t *turn) end() {
	if t.release != nil {
		t.release()
		t.release = nil
	}
}

// verdict accepts the client, and tells the operator what the token has given it.
func (l *login) verdict() hook.Verdict {
	reason := fmt.Sprintf("valid token: user %q, client %q", l.username, l.key.ClientID)
	if len(l.grants.Roles) > 0 {
		reason += ", roles " + strings.Join(l.grants.Roles, ",")
	}
	if n := len(l.grants.Rules); n > 0 {
		reason += fmt.Sprintf(", ACL rules: %d", n)
	}
	if !l.expires.IsZero() {
		reason += ", until " + l.expires.UTC().Format(time.RFC3339)
	}
	return hook.Verdict{Decision: hook.OK, File: l.provider.rule(""), Reason: reason}
}
