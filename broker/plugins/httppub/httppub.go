package httppub

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
)

// Config configures publishing over HTTP.
type Config struct {
	_          struct{}            `doc:"Publishing over HTTP: POST /restmqtt/api/v1/publish"`
	Mode       string              `key:"http_pub.mqtt_auth.mode" default:"on-behalf-of" enum:"on-behalf-of,predefined" reload:"live" doc:"Identity under which POST /restmqtt/api/v1/publish publishes, see lunemq(8). on-behalf-of: each request contains user, password and client_id, and plugins decide as if that client connected and published. predefined: all requests use the identity below."`
	Plugin     string              `key:"http_pub.mqtt_auth.auth_plugin" default:"mqtt" enum:"mqtt" hidden:"true" reload:"live" doc:"How callers are authenticated: by the same plugins as MQTT clients."`
	User       string              `key:"http_pub.mqtt_auth.user" reload:"live" doc:"User name for the mode predefined."`
	Password   value.Secret        `key:"http_pub.mqtt_auth.password" login:"true" protects:"webhooks.,ldap." reload:"live" doc:"Password for the mode predefined."`
	ClientID   string              `key:"http_pub.mqtt_auth.client_id" reload:"live" doc:"Client identifier for the mode predefined."`
	Check      bool                `key:"http_pub.check_anonymous" default:"on" vernemq:"off" risk:"where anonymous clients are accepted, messages published over HTTP may have any topic" when:"allow_anonymous" reload:"live" doc:"Authorize messages published over HTTP even if allow_anonymous = on. off: plugins are skipped, and client_id may be omitted."`
	MaxTimeout time.Duration       `key:"http_pub.max_request_timeout" default:"off" words:"off=0" unit:"s" range:"0..120" reload:"live" doc:"Longest time that POST /restmqtt/api/v1/request waits for the response to its message. off = that endpoint is disabled, so callers cannot receive messages."`
	Mountpoint listener.Mountpoint `key:"http_pub.mountpoint" default:"off" reload:"live" doc:"Mountpoint of the messages."`
}

// refusal is an HTTP response with an error status.
type refusal struct {
	status int
	text   string
}

// Error implements error.
func (r *refusal) Error() string { return r.text }

func refuse(status int, text string) error { return &refusal{status, text} }

// withOverrides returns the configuration with the values that a listener has set itself.
func (c Config) withOverrides(own listener.Publish) Config {
	for _, x := range []struct{ dst, own *string }{{&c.Mode, &own.Mode}, {&c.User, &own.User},
		{&c.ClientID, &own.ClientID}} {
		if *x.own != "" {
			*x.dst = *x.own
		}
	}
	if own.Password.Reveal() != "" {
		c.Password = own.Password
	}
	if own.Mountpoint != "" {
		_ = c.Mountpoint.UnmarshalText([]byte(own.Mountpoint)) // it accepts any text
	}
	return c
}

// statusOf has the HTTP status for each cause of a refusal.
var statusOf = map[conn.Cause]int{
	conn.Invalid: http.StatusBadRequest, conn.TooLarge: http.StatusRequestEntityTooLarge,
	conn.Unauthenticated: http.StatusUnauthorized, conn.Forbidden: http.StatusForbidden,
	conn.TooFast: http.StatusTooManyRequests, conn.Unavailable: http.StatusServiceUnavailable,
}

// handler returns the handler of /restmqtt/api/v1/publish. The fields of own override
// http_pub.* for one listener. The response follows once an acknowledgement could be sent: 200 with
// the number of deliveries, 400 for an invalid request, 401 or 403 if the client or the message is
// refused, 413 for a message that is too large, 429 above max_message_rate or a tenant's share of memory, 503 if the broker cannot
// accept the message at present. With awaits, it is the handler of /restmqtt/api/v1/request.
func (p *plugin) handler(own listener.Publish, awaits bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := &requestBody{r: r, turns: &p.turns}
		defer body.close() // after the response, whose memory it counts too
		answer, err := p.publish(w, body, own, awaits)
		status := http.StatusOK
		if err != nil {
			no := &refusal{http.StatusServiceUnavailable, err.Error()}
			if refused := (*conn.Refusal)(nil); errors.As(err, &refused) {
				no.status = statusOf[refused.Cause]
				if refused.RetryAfter > 0 {
					w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(refused.RetryAfter.Seconds()))))
				}
			}
			errors.As(err, &no)
			status, answer = no.status, map[string]any{"error": no.text}
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(answer)
	})
}

// publish publishes the message of a request. It only translates: the in-process client decides.
func (p *plugin) publish(w http.ResponseWriter, body *requestBody, own listener.Publish, awaits bool) (answer map[string]any, err error) {
	host, r := p.host, body.r
	if r.Method != http.MethodPost && r.Method != http.MethodPut {
		w.Header().Set("Allow", "POST, PUT")
		return nil, refuse(http.StatusMethodNotAllowed, "use POST or PUT")
	}
	active := host.ActiveConfig()
	cfg := conf.Section[Config](active).withOverrides(own)
	if awaits && cfg.MaxTimeout == 0 {
		return nil, refuse(http.StatusForbidden, "this endpoint is disabled; set http_pub.max_request_timeout")
	}
	checked := cfg.Check || !broker.Core(active).Access.AllowAnonymous
	bound := web.Mountpoint(r)
	peer := broker.RequestOptions{Kind: "http", Mountpoint: cmp.Or(bound, string(cfg.Mountpoint))}
	// The owner of another mountpoint could test guesses of the predefined password with users of its own.
	peer.Proven = cfg.Mode == "predefined" && peer.Mountpoint == string(cfg.Mountpoint)
	peer.From, _ = netip.ParseAddrPort(r.RemoteAddr)
	if !checked {
		peer.Hooks = func(plugins *hook.Chain) any { return unchecked{plugins} }
	}
	client, err := host.NewRequest(r.Context(), peer)
	if err != nil {
		return nil, err
	}
	body.client = client
	identity := func(as conn.Credentials) conn.Credentials {
		if peer.Proven {
			as = conn.Credentials{ClientID: cfg.ClientID, Username: cfg.User, Password: cfg.Password.Reveal()}
		}
		if !checked { // no plugin checks the user
			as.Username, as.Password = "", ""
		}
		return as
	}

	charge := func(mountpoint string) error {
		body.memory = host.RequestMemory().Hold(ledger.Mountpoint(mountpoint))
		return body.reserve(requestBytes + cap(body.data))
	}
	if bound != "" {
		if err := charge(bound); err != nil {
			return nil, err
		}
	}
	first, err := body.credentials(!peer.Proven)
	if err != nil {
		return nil, err
	}
	as := identity(first)
	if as.ClientID == "" && checked {
		return nil, body.withHint(refuse(http.StatusBadRequest, "client_id is missing"))
	}
	if err := client.Login(r.Context(), as); err != nil {
		return nil, body.withHint(err)
	}
	if bound != "" && client.Mountpoint() != bound {
		return nil, refuse(http.StatusForbidden, "the client belongs to another mountpoint than the API key")
	}
	if bound == "" && host.Tenants().Of(client.Mountpoint()) != nil { // only now, or a stranger could use up the tenant's share
		if err := charge(client.Mountpoint()); err != nil {
			return nil, err
		}
	}
	q, err := body.parse()
	if err != nil {
		return nil, err
	}
	if identity(q.Credentials) != as {
		return nil, refuse(http.StatusBadRequest, "the client in the body differs from the one that was authenticated; "+credentialsFirst)
	}
	if awaits {
		response, err := p.request(r.Context(), body, q, cfg.MaxTimeout)
		if revoked := web.CheckKey(r); revoked != nil {
			return nil, refuse(http.StatusUnauthorized, revoked.Error())
		}
		return response, err
	}
	deliveries, err := client.Publish(r.Context(), q.message)
	return map[string]any{"result": "ok", "copies": deliveries}, err
}

// unchecked has the hooks for http_pub.check_anonymous = off. They permit messages without asking the plugins, which
// still observe them.
type unchecked struct{ plugins *hook.Chain }

// AuthOnPublish implements hook.AuthOnPublish. It permits all topics that are not reserved.
func (unchecked) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if strings.HasPrefix(p.Message.Topic, "$") {
		return hook.Verdict{}, nil
	}
	return hook.Accept, nil
}

// OnPublish implements hook.OnPublish.
func (u unchecked) OnPublish(p *hook.Publish) { u.plugins.OnPublish(p) }
