package webhook

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/conf/value"
)

// Config is the configuration of webhooks. Immutable.
type Config struct {
	_ struct{} `doc:"Webhooks (plugins.webhooks = on)"`

	// Hooks are called in the order of their names.
	Hooks map[string]HookConfig `key:"webhooks.NAME" reload:"live" doc:"Webhooks: hooks that are called as HTTP requests."`

	MaxConnections int           `key:"webhooks.pool_max_connections" default:"100" range:"1..100000" unit:"connections" reload:"live" doc:"Maximum number of connections to one endpoint. Further requests wait for a connection, up to their response_timeout. A tenant gets three quarters; its further requests wait for half of that time, and its further notifications stay queued. With webhooks.on_deliver_error = retry, on_deliver gets two thirds and waits without a limit."`
	IdleTimeout    time.Duration `key:"webhooks.pool_timeout" default:"60000" unit:"ms" range:"0..24h" reload:"live" doc:"How long an idle connection is kept. 0 = for as long as the endpoint keeps it."`
	Security       Security

	OnDeliverError string `key:"webhooks.on_deliver_error" default:"retry" vernemq:"next" risk:"while an on_deliver webhook fails or is overloaded, clients get messages without its changes" when:"plugins.webhooks" enum:"retry,next" reload:"live" doc:"What happens to a message if an on_deliver endpoint fails: retry = it stays first in its client's queue until the endpoint answers; next = it is delivered without the endpoint's changes, as in VerneMQ."`

	MaxWaiting int `key:"webhooks.max_waiting" default:"100000" range:"1..10000000" unit:"notifications" reload:"live" doc:"Maximum number of notifications queued for one endpoint; further ones are dropped and counted."`
}

// Security has the TLS options for endpoints.
type Security struct {
	CAFile      string       `key:"webhooks.cafile" reload:"live" doc:"CA certificates (PEM) used to verify endpoints. If empty, the system CAs are used."`
	CertFile    string       `key:"webhooks.certfile" reload:"live" doc:"Client certificate (PEM) presented to endpoints. If empty, none is sent."`
	KeyFile     string       `key:"webhooks.keyfile" reload:"live" doc:"Private key (PEM) of webhooks.certfile."`
	KeyPassword value.Secret `key:"webhooks.keyfile_password" protects:"none" reload:"live" doc:"Password of an encrypted webhooks.keyfile."`
	MinVersion  string       `key:"webhooks.tls_version" default:"tlsv1.2" enum:"tlsv1,tlsv1.1,tlsv1.2,tlsv1.3" reload:"live" doc:"Minimum TLS version. tlsv1 and tlsv1.1 are insecure."`
	Verify      bool         `key:"webhooks.verify_peer" default:"on" reload:"live" doc:"Verify that the endpoint's certificate is signed by a trusted CA and matches its name. off = connect to any server, which then sees all passwords."`
	Depth       int          `key:"webhooks.depth" default:"100" range:"0..100" reload:"live" doc:"Maximum number of intermediate CAs between an endpoint's certificate and a CA in webhooks.cafile."`
	UseCRLs     bool         `key:"webhooks.use_crls" default:"on" reload:"live" doc:"Reject certificates that are on the revocation list (CRL) at their distribution point. A list that cannot be fetched revokes nothing, and a warning is logged."`
}

// HookConfig is the configuration of one webhooks.NAME.
type HookConfig struct {
	Hook      string        `key:"hook" enum:"auth_on_register,auth_on_register_m5,auth_on_publish,auth_on_publish_m5,auth_on_subscribe,auth_on_subscribe_m5,on_auth_m5,on_register,on_register_m5,on_publish,on_publish_m5,on_subscribe,on_subscribe_m5,on_unsubscribe,on_unsubscribe_m5,on_deliver,on_deliver_m5,on_topic_unsubscribed,on_offline_message,on_message_drop,on_client_wakeup,on_client_offline,on_client_gone,on_session_expired,on_config_change,on_message_acked" doc:"Name of the hook. Hooks that end in _m5 apply to MQTT 5.0 clients, the others to MQTT 3.1 and 3.1.1 clients."`
	Endpoint  URL           `key:"endpoint" protects:"webhooks.verify_peer,webhooks.tls_version,webhooks.use_crls,webhooks.depth" doc:"URL of the endpoint: http://HOST:PORT/PATH or https://..."`
	Topics    []string      `key:"topic_filters" doc:"Topic filters, separated by commas; put the value in single quotes if it has a #. The endpoint is called only for messages that match one of them; if empty, for all. For other messages the next webhook or plugin decides. Applies to auth_on_publish, on_publish, on_deliver, their _m5 variants, on_message_acked, on_offline_message and on_message_drop."`
	Base64    bool          `key:"base64encode" default:"on" doc:"Encode payloads in base64, in requests and responses. off = send them as text; a payload that is not UTF-8 is then sent as payload_base64."`
	NoPayload bool          `key:"no_payload" default:"off" doc:"Omit the payload from requests of auth hooks, such as auth_on_publish."`
	Timeout   time.Duration `key:"response_timeout" default:"5000" unit:"ms" range:"1..10min" doc:"Timeout of a request, including the time to connect."`
}

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, name := range slices.Sorted(maps.Keys(c.Hooks)) {
		h, key := c.Hooks[name], "webhooks."+name
		switch {
		case h.Hook == "":
			report(key+".endpoint", key+" has no hook", "set "+key+".hook, such as auth_on_register")
		case h.Endpoint == URL{}:
			report(key+".hook", key+" has no endpoint", "set "+key+".endpoint to http://HOST:PORT/PATH")
		default:
			if err := checkTopics(h.Hook, h.Topics); err != nil {
				report(key+".topic_filters", key+".topic_filters: "+err.Error(), "fix or remove the setting")
			} else if n := len(h.Topics); n > 0 && strings.HasSuffix(h.Topics[n-1], "/") { // the endpoint would be bypassed
				report(key+".topic_filters", key+".topic_filters ends with /, probably because # starts a comment",
					"put the value in single quotes, such as 'plant/#'; for an empty last level write +")
			}
		}
	}
	if s := c.Security; (s.CertFile == "") != (s.KeyFile == "") {
		key, other := "webhooks.certfile", "webhooks.keyfile"
		if s.CertFile == "" {
			key, other = other, key
		}
		report(key, key+" is set and "+other+" is not", "set both, or neither")
	}
}

// checkTopics checks the topic filters of a webhook.
func checkTopics(name string, filters topic.Filters) error {
	if h := hookOf(name); len(filters) > 0 && h != nil && !slices.Contains(hook.MessagePoints, h.Point) {
		return fmt.Errorf("the hook %s has no message; topic filters apply to %s", name, strings.Join(hook.MessagePoints, ", "))
	}
	return filters.Validate()
}

// Authorizes reports whether an endpoint decides about publishing or subscribing.
func (c *Config) Authorizes() bool {
	for _, h := range c.Hooks {
		if strings.HasPrefix(h.Hook, "auth_on_publish") || strings.HasPrefix(h.Hook, "auth_on_subscribe") {
			return true
		}
	}
	return false
}

// ConfigWarnings implements conf.ConfigWarner.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	if !c.Security.Verify {
		report("webhooks.verify_peer", "webhooks.verify_peer is off: a server that impersonates the endpoint sees passwords and can allow everything", "set it to on, and webhooks.cafile to the endpoint's CA")
	}
}

// URL is the address of an endpoint. Its text forms hide the password. Comparable. The zero value
// means no URL.
type URL struct{ text string }

// UnmarshalText parses http://HOST:PORT/PATH.
func (u *URL) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		*u = URL{}
		return nil
	}
	p, err := url.Parse(string(text))
	if err != nil || p.Scheme != "http" && p.Scheme != "https" || p.Hostname() == "" {
		return fmt.Errorf("%s is not a valid endpoint URL; accepted: http://HOST:PORT/PATH, https://HOST:PORT/PATH", value.QuoteURL(string(text)))
	}
	if port := p.Port(); port != "" {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return fmt.Errorf("invalid port %s in %s; accepted: 1 to 65535", port, value.QuoteURL(string(text)))
		}
	}
	u.text = string(text)
	return nil
}

// MarshalText returns the URL without its password.
func (u URL) MarshalText() ([]byte, error) { return []byte(u.String()), nil }

// String returns the URL without its password.
func (u URL) String() string {
	if p, err := url.Parse(u.text); err == nil {
		return p.Redacted()
	}
	return ""
}

// Address returns HOST:PORT.
func (u URL) Address() string {
	p, err := url.Parse(u.text)
	switch {
	case err != nil || p.Host == "":
		return ""
	case p.Port() != "":
		return p.Host
	case p.Scheme == "https":
		return p.Host + ":443"
	}
	return p.Host + ":80"
}
