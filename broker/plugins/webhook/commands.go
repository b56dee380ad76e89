package webhook

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
)

var (
	showColumns = []string{"hook", "endpoint", "base64payload", "response_timeout", "no_payload", "state", "requests", "errors", "dropped", "average_us", "error", "topic_filters",
		"waiting", "last_error", "last_error_at"}
	cacheColumns = []string{"stat", "endpoint", "hook", "value"}
)

var errOff = errors.New("the plugin webhooks is disabled; enable it with plugin enable --name=webhooks")

// Commands returns the commands for webhooks. running returns the engine, or nil while the plugin
// is off.
func Commands(running func() *Engine) []admin.Command {
	type run = func(context.Context, *admin.Call) (admin.Result, error)
	with := func(f func(*Engine, *admin.Call) (admin.Result, error)) run {
		return func(_ context.Context, c *admin.Call) (admin.Result, error) {
			if e := running(); e != nil {
				return f(e, c)
			}
			return nil, errOff
		}
	}
	which := []admin.Arg{
		{Name: "hook", Doc: "name of the hook, such as auth_on_register; with _m5 for MQTT 5.0 clients", Required: true},
		{Name: "endpoint", Doc: "URL of the endpoint", Required: true, Secret: true}, // it may contain a password
	}
	shown := func(_, endpoint string) string {
		var u URL
		_ = u.UnmarshalText([]byte(endpoint)) // an invalid URL becomes ""
		return u.String()
	}
	change := func(f func(*Engine, Webhook) error) run {
		return with(func(e *Engine, c *admin.Call) (admin.Result, error) {
			w, err := fromCall(c)
			if err == nil {
				err = f(e, w)
			}
			if err != nil {
				return nil, err
			}
			return admin.Done, nil
		})
	}
	return []admin.Command{
		{Path: "webhooks show", Doc: "Show the webhooks in calling order, with their state and statistics\n\nresponse_timeout is in milliseconds. waiting counts the notifications that have not been sent.\nerror says why the last request failed; last_error stays after a recovery.", Columns: showColumns, Scope: admin.ScopeSelected, Settings: true,
			Run: with(func(e *Engine, _ *admin.Call) (admin.Result, error) { return e.show(), nil })},
		{Path: "webhooks register", Doc: "Add an HTTP endpoint to a hook, after the existing ones", Args: which, Redact: shown, Changes: true, Scope: admin.ScopeSelected, Run: change((*Engine).Register),
			Flags: []admin.Flag{
				{Name: "base64payload", Kind: admin.FlagOptional, Doc: "encode payloads in base64 (default true)"},
				{Name: "no_payload", Kind: admin.FlagOptional, Doc: "omit the payload from requests of auth hooks"},
				{Name: "response_timeout", Kind: admin.FlagValue, Doc: "timeout of a request in ms (default 5000)"},
				{Name: "topic_filters", Kind: admin.FlagValue, Doc: "call the endpoint only for messages that match one of these filters, separated by commas"},
			}},
		{Path: "webhooks deregister", Doc: "Remove an endpoint from a hook", Args: which, Redact: shown, Changes: true, Scope: admin.ScopeSelected,
			Run: change((*Engine).Deregister)},
		{Path: "webhooks cache show", Doc: "Show hits, misses and entries of the webhook response cache", Columns: cacheColumns, Scope: admin.ScopeSelected, Settings: true,
			Flags: []admin.Flag{{Name: "reset", Kind: admin.FlagBool, Changes: true, Doc: "reset the counters after showing them"}},
			Run: with(func(e *Engine, c *admin.Call) (admin.Result, error) {
				return e.showCache(c.Bool("reset", false)),
					nil
			})},
		{Path: "webhooks cache clear", Doc: "Clear the webhook response cache", Changes: true, Scope: admin.ScopeSelected,
			Run: with(func(e *Engine, _ *admin.Call) (admin.Result, error) {
				e.cache.clear()
				return admin.Done,
					nil
			})},
	}
}

// fromCall returns the webhook that the arguments of a command describe.
func fromCall(c *admin.Call) (Webhook, error) {
	w := Webhook{Hook: c.Arg("hook"), Base64: true}
	if list, given := c.Flag("topic_filters"); given {
		for filter := range strings.SplitSeq(list, ",") {
			w.Topics = append(w.Topics, strings.TrimSpace(filter))
		}
	}
	err := w.Endpoint.UnmarshalText([]byte(c.Arg("endpoint")))
	if err == nil {
		err = w.check()
	}
	flag := func(name string, into *bool) {
		if v, given := c.Flag(name); given {
			switch v {
			case "", "true", "on":
				*into = true
			case "false", "off":
				*into = false
			default:
				err = fmt.Errorf("--%s=%s: want true or false", name, v)
			}
		}
	}
	flag("base64payload", &w.Base64)
	flag("no_payload", &w.NoPayload)
	ms, bad := c.Int("response_timeout", 5000, 1)
	if bad != nil {
		return w, bad
	}
	w.Timeout = time.Duration(ms) * time.Millisecond
	if err != nil {
		return w, fmt.Errorf("%w: %w", admin.ErrUsage, err)
	}
	return w, nil
}

// Options returns the configuration options of the webhook that a command describes, as OPTION=VALUE.
func Options(c *admin.Call) ([]string, error) {
	w, err := fromCall(c)
	onOff := map[bool]string{true: "on", false: "off"}
	options := []string{"hook=" + w.Hook, "endpoint=" + w.Endpoint.text, "base64encode=" + onOff[w.Base64], "no_payload=" + onOff[w.NoPayload],
		"response_timeout=" + strconv.FormatInt(w.Timeout.Milliseconds(), 10)}
	if len(w.Topics) > 0 {
		options = append(options, "topic_filters="+strings.Join(w.Topics, ","))
	}
	return options, err
}

func (e *Engine) show() admin.Table {
	t := admin.Table{Columns: showColumns}
	for _, x := range e.inUse() {
		r := x.stats.row()
		lastError, lastErrorAt := x.stats.last.Cells()
		t.Rows = append(t.Rows, []any{x.Hook, x.Endpoint.String(), x.Base64, x.Timeout.Milliseconds(), x.NoPayload,
			r.State, r.Requests, r.Errors, r.Dropped, r.Elapsed / max(1, r.Requests), r.Error, strings.Join(x.Topics, ","),
			r.Waiting, lastError, lastErrorAt})
	}
	return t
}

func (e *Engine) showCache(reset bool) admin.Table {
	t := admin.Table{Columns: cacheColumns}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range e.stats {
		if !strings.HasPrefix(s.hook, "auth_") || !e.find(Webhook{Hook: s.hook, Endpoint: s.endpoint.url}) {
			continue
		}
		at := s.endpoint.url.String()
		t.Rows = append(t.Rows, []any{"hits", at, s.hook, s.hits.Load() - s.shownHits},
			[]any{"misses", at, s.hook, s.misses.Load() - s.shownMisses},
			[]any{"entries", at, s.hook, s.cached.Load()})
		if reset {
			s.shownHits, s.shownMisses = s.hits.Load(), s.misses.Load()
		}
	}
	return t
}
