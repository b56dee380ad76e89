package core

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/transport/engine"
	"github.com/lunemq/lunemq/broker/transport/listener"
)

// ErrNotServing is the error of an in-process connection while the broker is not ready.
var ErrNotServing = errors.New("broker: starting or stopping")

// DialTrusted opens an in-process MQTT 5.0 connection. name is shown as its listener. hooks decide what
// the client may do, in place of all plugins. They implement interfaces of package hook and must not block.
// They may also implement conn.Fallback.
func (b *Broker) DialTrusted(name, mountpoint string, hooks any) (net.Conn, error) {
	if !b.ready.Load() {
		return nil, ErrNotServing
	}
	chain := b.newChain([]hook.Plugin{{Name: name, Hooks: hooks}})
	settings := &conn.Listener{Info: hook.ListenerInfo{Name: name, Type: name}, Mountpoint: mountpoint,
		Versions: []int{int(mqtt.V5)}, InProcess: true, Chain: func() *hook.Chain { return chain }}
	settings.Fallback, _ = hooks.(conn.Fallback)
	return b.pipe(settings, &hook.Client{}), nil
}

// DialDirect opens an in-process MQTT 5.0 connection that all plugins check, as on a listener with default
// settings. name is shown as its listener.
func (b *Broker) DialDirect(name, mountpoint string, from netip.AddrPort) (net.Conn, error) {
	if !b.ready.Load() {
		return nil, ErrNotServing
	}
	settings := &conn.Listener{Info: hook.ListenerInfo{Name: name, Type: name, Chain: &b.chain}, Mountpoint: mountpoint,
		Versions: []int{int(mqtt.V5)}, Chain: b.chain.Load}
	return b.pipe(settings, &hook.Client{Peer: from}), nil
}

// pipe returns the client's end of a connection that the engine serves like a socket.
func (b *Broker) pipe(settings *conn.Listener, peer *hook.Client) net.Conn {
	client, server := net.Pipe()
	b.Engine.Add(server, func(ec engine.Conn) engine.Handler { return conn.New(b.Server, settings, ec, peer, time.Now()) })
	return client
}

// Dial opens an in-process connection that a listener treats like one from an address. Without a
// name it chooses the first running listener that needs no client certificate. The client must use the
// returned version.
func (ls *Listeners) Dial(name string, from netip.AddrPort) (net.Conn, mqtt.Version, error) {
	if !lockUnless(ls.mu, ls.stopping) { // a stop holds the lock while it waits for plugins
		return nil, 0, ErrNotServing
	}
	defer ls.mu.Unlock()
	for _, d := range ls.all {
		certificate := d.spec.TLS != nil && d.spec.TLS.Require
		switch {
		case d.settings == nil || name != "" && name != d.name:
		case name == "" && (certificate || d.listener.State() != listener.Running):
		case certificate:
			return nil, 0, fmt.Errorf("%s accepts only clients with a certificate", name)
		default:
			nc, err := d.listener.Connect(listener.Peer{Remote: from, Since: time.Now()})
			return nc, newestOf(d.settings.Versions), err
		}
	}
	if name == "" {
		return nil, 0, errors.New("no running MQTT listener accepts clients without a certificate")
	}
	return nil, 0, fmt.Errorf("%w: no MQTT listener %q; listener show lists all", admin.ErrUsage, name)
}

// newestOf returns the newest MQTT version among level bytes.
func newestOf(levels []int) (v mqtt.Version) {
	for _, level := range levels {
		v = max(v, mqtt.Version(level&^mqtt.BridgeBit))
	}
	return v
}
