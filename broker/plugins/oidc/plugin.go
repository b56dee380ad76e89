package oidc

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// Plugin returns the plugin oidc.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host     *broker.Host
	provider atomic.Pointer[provider] // nil while single sign-on is off
	failures logs.Limit               // anyone can cause them
}

func (*plugin) Name() string    { return "oidc" }
func (*plugin) Settings() []any { return []any{&Config{}} }

// Start does not contact the provider, so the broker starts without it.
func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
	return p.Reload(ctx)
}

func (p *plugin) Stop(context.Context) error {
	p.provider.Store(nil)
	p.failures.Flush()
	return nil
}

// Reload also suspends the logins that the new settings would not grant.
func (p *plugin) Reload(context.Context) error {
	c := conf.Section[Config](p.host.Config())
	p.host.APIKeys().AcceptLogins(c.policies())
	next, err := newProvider(c)
	p.provider.Store(next)
	return err
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) (err error) {
	if c, old := conf.Section[Config](next), conf.Section[Config](p.host.Config()); c.CAFile != old.CAFile || c.Issuer != old.Issuer {
		_, err = newProvider(c)
	}
	return err
}

// Check implements broker.Checker.
func (*plugin) Check(cfg *conf.Result) []error {
	if _, err := newProvider(conf.Section[Config](cfg)); err != nil {
		return []error{err}
	}
	return nil
}

// Routes serves logins only on the listeners whose dashboard asks for a key.
func (p *plugin) Routes(l broker.HTTPListener) []web.Route {
	if l.Server.Modules["mgmt"] != web.APIKey {
		return nil
	}
	public := func(serve func(http.ResponseWriter, *http.Request, *provider)) http.Handler {
		return l.Server.Public(func(w http.ResponseWriter, r *http.Request) {
			if at := p.provider.Load(); at != nil {
				serve(w, r, at)
				return
			}
			refuse(w, http.StatusNotFound, "Single sign-on is not configured on this node.")
		})
	}
	return []web.Route{
		{Pattern: "/sso/info", Handler: public(info)},
		{Pattern: "/sso/start", Handler: public(p.start)},
		{Pattern: "/sso/finish", Handler: public(p.finish)},
		{Pattern: "/sso/logout", Handler: http.HandlerFunc(p.logOut), Module: "mgmt", Confined: true},
	}
}

// answer is the body of all responses.
type answer struct {
	URL     string `json:"url,omitempty"`
	Secret  secret `json:"secret,omitempty"`
	Key     string `json:"key,omitempty"`
	Problem string `json:"problem,omitempty"` // for the person
}

func refuse(w http.ResponseWriter, status int, problem string) {
	web.WriteJSON(w, status, answer{Problem: problem})
}

// fail logs the cause of a failure. The caller has no key, and does not learn it.
func (p *plugin) fail(w http.ResponseWriter, r *http.Request, status int, problem string, err error) {
	from := r.RemoteAddr
	p.failures.Log(5, time.Minute, func(more int64) {
		p.host.Log.Warn("single sign-on failed", "from", from, "err", fmt.Sprintf("%.500s", err), "not_logged", more)
	})
	refuse(w, status, problem+" The broker's log has the reason. You can still log in with an API key.")
}

func info(w http.ResponseWriter, _ *http.Request, at *provider) {
	web.WriteJSON(w, http.StatusOK, answer{URL: at.config.DashboardURL})
}

func (p *plugin) start(w http.ResponseWriter, r *http.Request, at *provider) {
	s := secret(rand.Text())
	address, err := at.loginURL(r.Context(), s)
	if err != nil {
		p.fail(w, r, http.StatusBadGateway, "The identity provider is unavailable.", err)
		return
	}
	web.WriteJSON(w, http.StatusOK, answer{URL: address, Secret: s})
}

// maxForm limits the body of /sso/finish, in bytes.
const maxForm = 16 << 10

// finish takes a form with the secret and the parameters of the provider's redirect.
func (p *plugin) finish(w http.ResponseWriter, r *http.Request, at *provider) {
	r.Body = http.MaxBytesReader(w, r.Body, maxForm)
	err := r.ParseForm()
	form := r.PostForm
	s := secret(form.Get("secret"))
	switch {
	case err != nil || len(s) < secretLength || form.Get("state") != s.state():
		refuse(w, http.StatusBadRequest, "This login was not started in this browser tab. Try again.")
	case form.Has("iss") && form.Get("iss") != at.config.Issuer:
		refuse(w, http.StatusBadRequest, "The response is from another identity provider.")
	case form.Has("error") || form.Get("code") == "":
		refuse(w, http.StatusForbidden, fmt.Sprintf("The identity provider refused the login: %.64q.", form.Get("error")))
	default:
		who, err := at.authenticate(r.Context(), s, form.Get("code"))
		if err != nil {
			p.fail(w, r, http.StatusForbidden, "The login could not be verified.", err)
			return
		}
		p.grant(w, r, at.config, who)
	}
}

// grant answers an authenticated person with the key of their role.
func (p *plugin) grant(w http.ResponseWriter, r *http.Request, c *Config, who *person) {
	name := c.nameOf(who)
	roleName, policy := c.roleOf(who)
	if err := p.host.AwaitAudit(r.Context(), c.Roles[roleName].Mountpoint); err != nil {
		p.fail(w, r, http.StatusServiceUnavailable, "The login could not be stored.", err)
		return
	}
	role, now := c.Roles[roleName], time.Now()
	action := web.Action{At: now, Caller: admin.LoginPrefix + name, From: r.RemoteAddr, Command: fmt.Sprintf("log in sub=%q", who.subject),
		Changes: true, Principal: principal(role.Mountpoint, who.subject)}
	if roleName == "" {
		action.Result, action.Failed, action.Denied = "no oidc.role matches the claims", true, true
		p.host.Audit(action)
		refuse(w, http.StatusForbidden, name+" has no role on this broker. Ask an administrator to add you to a group that a setting oidc.role.NAME lists.")
		return
	}
	name = cmp.Or(p.activeName(c, who), name)
	key, err := p.host.APIKeys().LogIn(r.Context(), now,
		admin.Grant{Scopes: []string{role.Scope}, Mountpoint: role.Mountpoint, Name: name, Expires: now.Add(c.Lifetime)},
		admin.Login{Subject: who.subject, Policy: policy})
	if err != nil {
		p.fail(w, r, http.StatusServiceUnavailable, "The login could not be stored.", err)
		return
	}
	action.Caller, action.Command, action.Result = "key "+p.host.APIKeys().Label(key), action.Command+" role="+roleName, "ok"
	p.host.Audit(action)
	web.WriteJSON(w, http.StatusOK, answer{Key: key})
}

// activeName returns the name under which a person is logged in already, or "". A new login keeps it, so that a change of the
// name at the provider does not hide that login from api-key delete.
func (p *plugin) activeName(c *Config, who *person) string {
	now, policies := time.Now(), c.policies() // another issuer may have had the same subject
	for _, k := range p.host.APIKeys().List() {
		if k.Login != nil && k.Login.Subject == who.subject && now.Before(k.Expires) && slices.Contains(policies, k.Login.Policy) {
			return strings.TrimPrefix(k.Name, admin.LoginPrefix)
		}
	}
	return ""
}

// logOut ends the login of the key in X-Api-Key, a header that a foreign page cannot make a browser add.
func (p *plugin) logOut(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost {
		refuse(w, http.StatusMethodNotAllowed, "Only POST is allowed.")
		return
	}
	key, receipt, err := p.host.APIKeys().LogOut(context.WithoutCancel(r.Context()), r.Header.Get("X-Api-Key")) // the tab may close
	if err != nil {
		p.fail(w, r, http.StatusServiceUnavailable, "The login could not be ended.", err)
		return
	}
	if key != nil {
		p.host.Audit(web.Action{At: time.Now(), Caller: "key " + key.Label(), From: r.RemoteAddr, Command: "log out", Result: receipt.Text("ok"),
			Changes: true, Principal: principal(key.Mountpoint, key.Login.Subject)})
	}
	web.WriteJSON(w, http.StatusOK, answer{})
}

// principal is the same for all logins of a person, so that many of them do not displace the audit entries of others.
func principal(mountpoint, subject string) mqtt.Principal {
	return mqtt.Identity{Mountpoint: mountpoint, Source: "oidc", Name: subject}.Principal()
}
