package core

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf/value"
)

// listenerStartFlags returns the flags of listener start.
func listenerStartFlags() []admin.Flag {
	val := func(name, doc string) admin.Flag { return admin.Flag{Name: name, Kind: admin.FlagValue, Doc: doc} }
	on := func(name, doc string) admin.Flag { return admin.Flag{Name: name, Kind: admin.FlagBool, Doc: doc} }
	return []admin.Flag{
		{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "mountpoint of the listener's clients"},
		val("max_connections", "maximum number of connections (default 10000; 0 or infinity = unlimited)"),
		val("max_connection_rate", "maximum number of new connections per second (default 0 = unlimited)"),
		val("nr_of_acceptors", "accepted for compatibility; has no effect"),
		val("allowed_protocol_versions", "protocol levels, separated by commas (default 3,4,5,131,132)"),
		on("allow_anonymous_override", "accept anonymous clients"),
		val("auth_plugins", "authentication plugins, in order"),
		val("authz_plugins", "authorization plugins, in order"),
		on("forward_connection_opts", "pass the listener and the certificate to plugins"),
		on("ipv6_only", "with the address ::, do not accept IPv4"),
		on("proxy_protocol", "require a PROXY header, version 1 or 2"),
		on("proxy_protocol_use_cn_as_username", "use the name in the PROXY header as user name (default true; a tenant needs the flag)"),
		on("http", "serve HTTP instead of MQTT"),
		on("https", "same as --http --ssl"),
		val("http_modules", "HTTP modules to serve, separated by commas (default: those of http_modules)"),
		val("config_mod", "accepted as vmq_http_config; use --http_modules instead"),
		val("config_fun", "accepted as config; use --http_modules instead"),
		{Name: "websocket", Short: "ws", Kind: admin.FlagBool, Doc: "MQTT over WebSocket"},
		val("websocket_paths", "URL paths for WebSocket, separated by commas, or any (default /mqtt,/)"),
		val("allowed_origins", "browser origins that may connect, separated by commas"),
		on("proxy_xff_support", "take the client's address from X-Forwarded-For"),
		val("proxy_xff_trusted_intermediate", "trusted proxies, separated by semicolons"),
		on("proxy_xff_use_cn_as_username", "take the username from a header of the proxy"),
		val("proxy_xff_cn_header", "header with the user name (default x-ssl-client-cn)"),
		on("ssl", "use TLS"),
		val("cafile", "CA certificates used to verify client certificates"),
		val("certfile", "server certificate"),
		val("keyfile", "private key of certfile"),
		{Name: "keypasswd", Kind: admin.FlagValue, Doc: "password of keyfile", Secret: true},
		val("depth", "maximum number of intermediate certificates between client and cafile (default 100)"),
		val("ciphers", "cipher suites (OpenSSL names), separated by colons"),
		val("eccs", "curves, separated by commas"),
		val("crlfile", "revocation lists"),
		val("tls_version", "TLS versions, separated by commas (default tlsv1.2,tlsv1.3)"),
		val("tls_handshake_timeout", "milliseconds (default 5000)"),
		val("tls_record_size", "maximum bytes of data in a TLS record (default 16384)"),
		on("require_certificate", "accept only clients with a certificate"),
		on("use_identity_as_username", "use the certificate's common name as user name"),
		on("accept_certificate_identity", "accept a client by that name alone, without authentication plugins"),
		on("psk_support", "not supported: Go's TLS has no pre-shared keys"),
		val("pskfile", "accepted for compatibility; has no effect"),
	}
}

type listenersKey struct{}

// WithListeners returns a context in which listener start takes its listener from all, with the options that it inherits there.
// all must have the result of ListenerLines.
func WithListeners(ctx context.Context, all listener.Config) context.Context {
	return context.WithValue(ctx, listenersKey{}, &all)
}

// listenerStart opens the listener that the flags describe.
func (ls *Listeners) listenerStart(ctx context.Context, c *admin.Call) (admin.Result, error) {
	key, lines, err := ListenerLines(c)
	if err != nil {
		return nil, err
	}
	all, given := ctx.Value(listenersKey{}).(*listener.Config)
	if !given {
		all, err = ls.parse(lines...)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s", admin.ErrUsage, strings.NewReplacer(key+".", "--", key+": ", "").Replace(err.Error()))
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	select {
	case <-ls.stopping:
		return nil, errShutdown
	default:
	}
	running := &ls.config.Load().Listeners
	all.Refresh, all.ConnectTimeout, all.MaxFrame = running.Refresh, running.ConnectTimeout, running.MaxFrame
	declared := all.Declared()
	d := declared[slices.IndexFunc(declared, func(d listener.Declared) bool { return !given || "listener."+d.Spec.Name == key })]
	kind, _, _ := strings.Cut(d.Spec.Name, ".")
	d.Spec.Name = kind + "." + c.Arg("address") + ":" + c.Arg("port")
	var open []value.Address
	for _, l := range ls.all {
		open = append(open, l.spec.Address)
	}
	d.Spec.Address = d.Spec.Address.Beside(open)
	if d.HTTP == nil {
		_, err = ls.openLocked(d.Spec, *d.Client)
	} else {
		_, err = ls.openWebLocked(d.Spec, *d.HTTP, true)
	}
	if err != nil {
		return nil, err
	}
	return admin.Done, nil
}

// Flags of listener start that are not options of the configuration, and those of only some kinds of listeners.
var (
	notOptions = []string{"persist", "http", "https", "ssl", "websocket", "nr_of_acceptors", "config_mod", "config_fun", "psk_support", "pskfile"}
	webOnly    = []string{"http_modules", "config_mod", "config_fun"}
	clientOnly = []string{"mountpoint", "max_connection_rate", "accept_certificate_identity", "allowed_protocol_versions", "allow_anonymous_override", "auth_plugins", "authz_plugins", "forward_connection_opts",
		"ipv6_only", "websocket", "websocket_paths", "allowed_origins", "proxy_xff_support", "proxy_xff_trusted_intermediate", "proxy_xff_use_cn_as_username", "proxy_xff_cn_header",
		"proxy_protocol_use_cn_as_username", "use_identity_as_username"}
	socketOnly = []string{"websocket_paths", "allowed_origins", "proxy_xff_support", "proxy_xff_trusted_intermediate", "proxy_xff_use_cn_as_username", "proxy_xff_cn_header"}
	secureOnly = []string{"cafile", "certfile", "keyfile", "keypasswd", "depth", "ciphers", "eccs", "crlfile", "tls_version", "tls_handshake_timeout",
		"tls_record_size", "require_certificate", "use_identity_as_username"}
)

// ListenerLines returns the lines of the configuration for a call of listener start, and the name of the
// listener's setting. It refuses flags that have no effect on this kind of listener.
func ListenerLines(c *admin.Call) (key string, lines []string, err error) {
	https := c.Bool("https", false)
	web, secure := https || c.Bool("http", false), https || c.Bool("ssl", false)
	socket, kind := c.Bool("websocket", false), "tcp"
	switch {
	case web && secure:
		kind = "https"
	case web:
		kind = "http"
	case socket && secure:
		kind = "wss"
	case socket:
		kind = "ws"
	case secure:
		kind = "ssl"
	}
	useless := map[string]string{} // flags without effect, and on what
	for _, x := range []struct {
		fits  bool
		flags []string
		on    string
	}{
		{secure, secureOnly, "a listener without TLS; add --ssl"},
		{socket, socketOnly, "a listener without WebSocket; add --websocket"},
		{!web, clientOnly, "an HTTP listener"},
		{web, webOnly, "an MQTT listener; add --http or --https"},
	} {
		for _, name := range x.flags {
			if !x.fits {
				useless[name] = x.on
			}
		}
	}
	key = "listener." + kind + "." + ListenerName(c.Arg("address"), c.Arg("port"))
	lines = []string{key + "=" + net.JoinHostPort(c.Arg("address"), c.Arg("port"))}
	for _, f := range c.Command.Flags {
		text, given := c.Flag(f.Name)
		if f.Kind == admin.FlagBool {
			text = map[string]string{"true": "on", "false": "off"}[text]
		}
		switch on := useless[f.Name]; {
		case !given || on != "" && text == "off":
		case on != "":
			return "", nil, fmt.Errorf("%w: --%s has no effect on %s", admin.ErrUsage, f.Name, on)
		case !slices.Contains(notOptions, f.Name):
			lines = append(lines, key+"."+f.Name+"="+text)
		}
	}
	for flag, only := range map[string]string{"config_mod": "vmq_http_config", "config_fun": "config"} {
		if v, given := c.Flag(flag); given && v != only {
			return "", nil, fmt.Errorf("%w: --%s=%s is an Erlang function, which this broker does not support; use --http_modules", admin.ErrUsage, flag, v)
		}
	}
	if c.Bool("psk_support", false) {
		return "", nil, errors.New("--psk_support: Go's TLS has no pre-shared keys; use client certificates (--require_certificate) or passwords")
	}
	return key, lines, nil
}

// ListenerName returns the name that listener start gives to a listener in the configuration.
func ListenerName(address, port string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(address+"_"+port))
}
