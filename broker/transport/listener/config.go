package listener

import (
	"crypto/x509"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

// Config is the configuration of all listeners. A listener exists if its address is set.
type Config struct {
	_ struct{} `doc:"Listeners"`

	// ConnectTimeout is how long a connection may take to send a whole CONNECT.
	ConnectTimeout time.Duration `key:"mqtt_connect_timeout" default:"5000" mosquitto:"90000" risk:"connections that never log in are kept for a long time" unit:"ms" range:"1.." reload:"live" doc:"Time allowed from accepting a connection until its CONNECT packet is complete."`
	// MaxTotal and MaxPerIP are for NewLimits.
	MaxTotal int `key:"global_max_connections" default:"0" range:"0.." words:"infinity=0" reload:"live" doc:"Maximum number of client connections across all listeners. Further connections are closed immediately. 0 = unlimited."`
	MaxPerIP int `key:"max_connections_per_ip" default:"0" range:"0.." words:"infinity=0" reload:"live" doc:"Maximum number of client connections from one IP address to the listeners of one mountpoint. Further connections are closed immediately. 0 = unlimited."`
	// Share reserves the last connections for users and networks that have few.
	Share bool `key:"share_connections" default:"on" vernemq:"off" mosquitto:"off" risk:"a single user can take all connections, and then no other one can connect" reload:"live" doc:"Reserve the last tenth of max_connections, global_max_connections and the file descriptors for users with few connections. Set it to off if devices that share one user name, or anonymous devices behind one address, need more than nine tenths of the connections."`

	// MaxFrame limits each WebSocket frame.
	MaxFrame value.ByteSize `key:"max_ws_frame_size" default:"268435456" range:"1.." reload:"live" doc:"Maximum payload size of a WebSocket frame. A packet may span several frames."`
	// Refresh is the interval for checking TLS files, CRLs included.
	Refresh time.Duration `key:"crl_refresh_interval" default:"60000" unit:"ms" range:"0.." reload:"live" doc:"How often certificates, keys and certificate revocation lists (CRLs) are checked for changes. 0 = only when the configuration is reloaded."`

	TCP map[string]TCP `key:"listener.tcp.NAME" inherit:"true" port:"1883" reload:"restart" doc:"MQTT over TCP or a Unix socket." example:"default=127.0.0.1:1883"`
	SSL map[string]SSL `key:"listener.ssl.NAME" inherit:"true" port:"8883" reload:"restart" doc:"MQTT over TLS."`
	WS  map[string]WS  `key:"listener.ws.NAME" inherit:"true" port:"8080" reload:"restart" doc:"MQTT over WebSocket."`
	WSS map[string]WSS `key:"listener.wss.NAME" inherit:"true" port:"8443" reload:"restart" doc:"MQTT over WebSocket over TLS."`

	HTTP  map[string]HTTP  `key:"listener.http.NAME" inherit:"true" port:"8888" reload:"restart" doc:"Administration, health and metrics over HTTP." example:"default=127.0.0.1:8888"`
	HTTPS map[string]HTTPS `key:"listener.https.NAME" inherit:"true" port:"8889" reload:"restart" doc:"Administration, health and metrics over HTTPS."`
	// HTTPModules and HTTPAuth are the defaults of HTTP listeners.
	HTTPModules []string              `key:"http_modules" native:"true" default:"metrics_http,http_mgmt_api,status_http,health_http,http_v2_api" enum:"metrics_http,http_mgmt_api,status_http,health_http,http_v2_api,http_pub,web_ui" reload:"restart" doc:"Modules that HTTP listeners serve. http_pub lets holders of API keys publish messages; web_ui is the dashboard at / together with the API that it uses, http_mgmt_api."`
	HTTPAuth    map[string]HTTPModule `key:"http_module.MODULE" native:"true" names:"metrics_http,http_mgmt_api,mgmt_api,status_http,health_http,http_v2_api,v2_api,http_pub,pub,web_ui" reload:"restart"`
}

// TCP is one listener.tcp.NAME.
type TCP struct {
	Address value.Address `key:"" doc:"HOST:PORT, or local:/PATH:0 for a Unix socket. Port 0 lets the system choose."`
	Client
	Proxy
}

// SSL is one listener.ssl.NAME.
type SSL struct {
	Address value.Address `key:"" doc:"HOST:PORT, or local:/PATH:0 for a Unix socket. Port 0 lets the system choose."`
	Client
	Proxy
	TLS
	Identity bool `key:"use_identity_as_username" default:"off" reload:"live" doc:"Use the common name of the client certificate, or the field that identity_field selects, as the user name, instead of the one in CONNECT. Plugins still authenticate the client, unless accept_certificate_identity is on."`
	CertificateFields
}

// WS is one listener.ws.NAME.
type WS struct {
	Address value.Address `key:"" doc:"HOST:PORT, or local:/PATH:0 for a Unix socket. Port 0 lets the system choose."`
	Client
	Proxy
	WebSocket
}

// WSS is one listener.wss.NAME.
type WSS struct {
	Address value.Address `key:"" doc:"HOST:PORT, or local:/PATH:0 for a Unix socket. Port 0 lets the system choose."`
	Client
	Proxy
	TLS
	Identity bool `key:"use_identity_as_username" default:"off" reload:"live" doc:"Use the common name of the client certificate, or the field that identity_field selects, as the user name, instead of the one in CONNECT. Plugins still authenticate the client, unless accept_certificate_identity is on."`
	CertificateFields
	WebSocket
}

// Client holds the settings that all MQTT listeners share.
type Client struct {
	// MaxConnections of 0 is unlimited.
	MaxConnections int           `key:"max_connections" default:"10000" mosquitto:"infinity" range:"0.." words:"infinity=0" reload:"live" doc:"Maximum number of concurrent connections. Further connections wait in the accept queue. A single user can use nine tenths of them; the rest is reserved for others, see share_connections."`
	MaxRate        int           `key:"max_connection_rate" default:"0" range:"0..1000000" unit:"connections" words:"infinity=0" reload:"live" doc:"Maximum number of new connections per second. Further connections wait in the accept queue, before any TLS handshake or login. 0 = unlimited."`
	Lifetime       time.Duration `key:"max_connection_lifetime" default:"0" unit:"s" range:"0.." doc:"Close connections that have been open for longer than this. 0 = unlimited."`
	Mountpoint     Mountpoint    `key:"mountpoint" default:"off" doc:"Topic namespace of the listener. Clients on different mountpoints are isolated from each other."`
	// Versions are protocol levels; 131 and 132 are 3 and 4 with the flag of bridges.
	Versions  []int `key:"allowed_protocol_versions" default:"3,4,5,131,132" enum:"3,4,5,131,132" doc:"3 is MQTT 3.1, 4 is 3.1.1, 5 is 5.0; 131 and 132 are bridges that speak 3.1 and 3.1.1. Without these two, messages can loop forever between brokers that bridge to each other."`
	Anonymous bool  `key:"allow_anonymous_override" default:"off" reload:"live" doc:"Accept anonymous clients on this listener, as allow_anonymous does on all listeners."`
	// AcceptIdentity skips authentication for clients with a Peer.Identity.
	AcceptIdentity bool `key:"accept_certificate_identity" default:"off" reload:"live" doc:"Accept a client without asking authentication plugins if its user name comes from its certificate, through use_identity_as_username or a trusted proxy. Other clients are authenticated as usual, for example with a password or a token."`

	EmptyClientID  bool   `key:"allow_zero_length_clientid" default:"on" doc:"Accept clients without a client identifier, and assign them one."`
	ClientIDPrefix string `key:"clientid_prefix" doc:"Accept only clients whose client identifier begins with this text."`
	UsernameAsID   bool   `key:"use_username_as_clientid" default:"off" doc:"Replace the client identifier with the user name, so that each user has one session. Clients without a user name are refused."`

	// AuthPlugins and AuthzPlugins are nil if the global order applies.
	AuthPlugins  []string `key:"auth_plugins" native:"true" doc:"Plugins that authenticate clients, in this order. If unset, all plugins. The listener of a tenant admits only the tenant's own users and tokens, unless it sets this option itself instead of inheriting it."`
	AuthzPlugins []string `key:"authz_plugins" native:"true" doc:"Plugins that authorize publish and subscribe, in this order. If unset, all plugins."`
	IPv6Only     bool     `key:"ipv6_only" default:"off" doc:"A listener at [::] accepts only IPv6. off: it accepts IPv4 too, unless another listener has an IPv4 address with the same port. 0.0.0.0 is always IPv4 only, and :PORT is both."`
	Forward      bool     `key:"forward_connection_opts" default:"off" doc:"Pass the listener and the client certificate to plugins."`
	Buffers      Buffers  `key:"buffer_sizes" doc:"Socket buffer sizes in bytes: SEND,RECEIVE,USER. USER has no effect. If unset, the system defaults apply."`

	ownAuthPlugins bool // they are not inherited
}

// spec returns the part of a Spec that all listeners for clients share.
func (c *Client) spec(name, kind string, a value.Address) Spec {
	a.IPv6Only = c.IPv6Only
	return Spec{Name: name, Type: kind, Address: a, MaxConnections: c.MaxConnections, MaxRate: c.MaxRate, Buffers: c.Buffers}
}

// HTTP is one listener.http.NAME. Package broker/admin/web serves it.
type HTTP struct {
	Address value.Address `key:"" doc:"HOST:PORT, or local:/PATH:0 for a Unix socket."`
	// MaxConnections of 0 is unlimited.
	MaxConnections int `key:"max_connections" default:"10000" range:"0.." words:"infinity=0" reload:"live" doc:"Maximum number of concurrent connections. At the limit, a new connection replaces one that is idle or has not presented an API key. The open file limit may lower this number; see lunemq(8)."`
	Proxy
	RequestLimits
	// Modules is nil if the global list applies.
	Modules []string `key:"http_modules" native:"true" enum:"metrics_http,http_mgmt_api,status_http,health_http,http_v2_api,http_pub,web_ui" doc:"Modules that this listener serves. If unset, the global http_modules applies."`
	// Auth maps module names; a module without entry has the global mode.
	Auth map[string]HTTPModule `key:"http_module.MODULE" native:"true" names:"metrics_http,http_mgmt_api,mgmt_api,status_http,health_http,http_v2_api,v2_api,http_pub,pub,web_ui"`
	// Publish has at most one entry, http_pub.
	Publish map[string]Publish `key:"http_modules.MODULE" native:"true" names:"http_pub"`
}

// Publish sets the identity of messages that are published over HTTP. Empty fields take the setting
// for all listeners.
type Publish struct {
	Mode       string       `key:"mqtt_auth.mode" enum:"on-behalf-of,predefined" doc:"Identity used for messages published over HTTP; see http_pub.mqtt_auth.mode. MODULE is http_pub. If unset, the global setting applies."`
	Plugin     string       `key:"mqtt_auth.auth_plugin" enum:"mqtt" hidden:"true" doc:"How callers are authenticated: by the same plugins as MQTT clients."`
	User       string       `key:"mqtt_auth.user" doc:"User name for the mode predefined. If unset, the global setting applies."`
	Password   value.Secret `key:"mqtt_auth.password" login:"true" protects:"webhooks.,ldap." doc:"Password for the mode predefined. If unset, the global setting applies."`
	ClientID   string       `key:"mqtt_auth.client_id" doc:"Client identifier for the mode predefined. If unset, the global setting applies."`
	Mountpoint string       `key:"mountpoint" doc:"Mountpoint that messages are published in, off for none. If unset, the global setting applies."`
}

// HTTPModule holds the settings of one HTTP module on one listener.
type HTTPModule struct {
	// Auth is "" if the global mode applies.
	Auth string `key:"auth.mode" enum:"noauth,apikey" doc:"Authentication of callers. If unset, the global setting applies."`
}

// spec returns the part of a Spec that HTTP and HTTPS share.
func (h *HTTP) spec(name, kind string) Spec {
	return Spec{Name: name, Type: kind, Address: h.Address, MaxConnections: h.MaxConnections, Proxy: h.Proxy}
}

// HTTPS is one listener.https.NAME.
type HTTPS struct {
	HTTP
	TLS
}

// CertificateFields selects the fields of a client certificate that name the client, see tlsconfig.Identity.
type CertificateFields struct {
	UsernameField string `key:"identity_field" default:"cn" enum:"cn,subject,san_dns,san_email,san_uri,san_ip" reload:"live" doc:"Field of the client certificate for use_identity_as_username: the common name, the whole subject in the form of RFC 2253, or the first alternative name of a type. A certificate without it is refused."`
	ClientIDField string `key:"clientid_field" default:"off" enum:"off,cn,subject,san_dns,san_email,san_uri,san_ip" reload:"live" doc:"Field of the client certificate that replaces the client identifier in CONNECT. A certificate without it is refused. It needs require_certificate."`
}

func (f CertificateFields) setsClientID() bool {
	return f.ClientIDField != "" && f.ClientIDField != "off"
}

// Identify returns the names that a certificate gives its client, "" for those that the client chooses. asUsername is
// use_identity_as_username. It returns an error if the certificate lacks a field.
func (t *TLS) Identify(cert *x509.Certificate, asUsername bool) (username, clientID string, err error) {
	if asUsername {
		if username, err = tlsconfig.Identity(cert, t.fields.UsernameField); err != nil {
			return "", "", fmt.Errorf("tls: %w for use_identity_as_username", err)
		}
	}
	if t.fields.setsClientID() {
		if clientID, err = tlsconfig.Identity(cert, t.fields.ClientIDField); err != nil {
			return "", "", fmt.Errorf("tls: %w for clientid_field", err)
		}
	}
	return username, clientID, nil
}

// Mountpoint is a prefix of topics. Empty means none and is written "off".
type Mountpoint string

// UnmarshalText parses the written form. Empty text means no mountpoint.
func (m *Mountpoint) UnmarshalText(text []byte) error {
	*m = Mountpoint(text)
	if *m == "off" {
		*m = ""
	}
	return nil
}

// MarshalText returns the written form.
func (m Mountpoint) MarshalText() ([]byte, error) {
	if m == "" {
		return []byte("off"), nil
	}
	return []byte(m), nil
}

// Buffers are the sizes of a socket's buffers in bytes. 0 leaves the size to the system. The
// written form is SEND,RECEIVE,USER, where USER has no effect.
type Buffers struct{ Send, Receive, User int }

// UnmarshalText parses the written form; empty text is the zero value.
func (b *Buffers) UnmarshalText(text []byte) error {
	s := strings.TrimSuffix(strings.TrimPrefix(string(text), "["), "]")
	if s == "" {
		*b = Buffers{}
		return nil
	}
	parts := strings.Split(s, ",")
	var n [3]int
	for i, part := range parts {
		v, err := strconv.ParseUint(strings.TrimSpace(part), 10, 31)
		if err != nil || len(parts) != len(n) {
			return fmt.Errorf("listener: %q is not a list of three buffer sizes; accepted: SEND,RECEIVE,USER in bytes", text)
		}
		n[i] = int(v)
	}
	*b = Buffers{Send: n[0], Receive: n[1], User: n[2]}
	return nil
}

// MarshalText returns the written form.
func (b Buffers) MarshalText() ([]byte, error) {
	if b == (Buffers{}) {
		return nil, nil
	}
	return fmt.Appendf(nil, "%d,%d,%d", b.Send, b.Receive, b.User), nil
}
