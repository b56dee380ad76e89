package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/conf/value"
)

// Action is an executed command, for the audit log.
type Action struct {
	At      time.Time
	Caller  string // "key ID", "key ID (NAME)", "uid N" on the admin socket, or "anonymous" if no key is required
	From    string // address
	Command string // without secrets
	Result  string // first line of a text or an alert
	Failed  bool
	Denied  bool // it has failed because the API key is invalid, or does not permit it
	Changes bool // the command changes state
	// Principal is charged for the entry. It is zero on the admin socket, and without a valid key.
	Principal mqtt.Principal
}

// callerKey is the context key for the caller of a request.
type callerKey struct{}

// viewKey is the context key of requests that must not change state.
type viewKey struct{}

func readOnly(r *http.Request) bool { return r.Context().Value(viewKey{}) != nil }

// apiKeyPrefix is the prefix of callers with an API key.
const apiKeyPrefix = "key "

// hasKey reports whether the request has a valid API key.
func hasKey(r *http.Request) bool { return strings.HasPrefix(callerOf(r), apiKeyPrefix) }

// withCaller returns the request with its caller.
func withCaller(r *http.Request, caller string) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), callerKey{}, caller))
}

func callerOf(r *http.Request) string {
	if s, ok := r.Context().Value(callerKey{}).(string); ok {
		return s
	}
	return "anonymous"
}

// Run runs a command and records it in the audit log. It confines the call to the mountpoint of the request's API key,
// or returns an error that wraps admin.ErrForbidden.
func (o Options) Run(r *http.Request, call *admin.Call) (result admin.Result, err error) {
	late := o.Registry.InTurn(r.Context(), Mountpoint(r), func() { result, err = o.run(r, call) })
	return result, cmp.Or(late, err)
}

func (o Options) run(r *http.Request, call *admin.Call) (result admin.Result, err error) {
	if o.AwaitAudit != nil {
		if err := o.AwaitAudit(r.Context(), Mountpoint(r)); err != nil {
			return nil, err
		}
	}
	if revoked := o.checkAgain(r); revoked != nil { // the request may have waited for long
		err = fmt.Errorf("%w: %w", admin.ErrForbidden, revoked)
	} else if mountpoint := Mountpoint(r); mountpoint != "" {
		err = call.Confine(mountpoint)
	}
	if readOnly(r) && call.Command != nil {
		call.Options = append(call.Options, call.Command.ViewOptions...)
	}
	audited := o.Audit != nil && call.Command != nil
	var a Action
	if audited { // first, because Command.Redact may describe what the command deletes
		a = Action{Command: call.String(), Changes: call.Changes()}
	}
	if err == nil {
		result, err = o.Registry.Execute(r.Context(), call)
	}
	if !audited {
		return result, err
	}
	switch x := result.(type) {
	case admin.Text:
		a.Result = string(x)
		if call.Command.Secret {
			a.Result = "(secret)"
		}
	case admin.Alert:
		a.Result, a.Failed = strings.Join(x, "; "), true
	}
	if err != nil {
		a.Result, a.Failed, a.Denied = err.Error(), true, errors.Is(err, admin.ErrForbidden)
	}
	o.record(r, a)
	return result, err
}

func (o Options) record(r *http.Request, a Action) {
	a.At, a.Caller, a.From, a.Principal = o.Now(), callerOf(r), r.RemoteAddr, principalOf(r)
	a.Command, a.Result = value.HideURLSecrets(a.Command), value.HideURLSecrets(a.Result)
	a.Result, _, _ = strings.Cut(a.Result, "\n")
	if len(a.Result) > 200 {
		a.Result = strings.ToValidUTF8(a.Result[:200], "") + "..."
	}
	a.Result = strings.Clone(a.Result) // without the other lines, which it would keep in memory
	o.Audit(a)
}
