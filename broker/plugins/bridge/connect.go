package bridge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/socket"
	"github.com/lunemq/lunemq/conf/tlsconfig"
	"github.com/lunemq/lunemq/conf/value"
)

// neverExpires is the session expiry interval of sessions that never expire.
const neverExpires = 0xFFFFFFFF

// defaultWindow limits the messages in flight to a broker that announces no limit. It is Mosquitto's default.
const defaultWindow = 20

// relayOnce connects to the remote broker, and relays until the connection or ctx ends.
func (r *runner) relayOnce(ctx context.Context, out *outbox, subs *subscriptions) error {
	remote, ack, private, err := r.connectRemote(ctx)
	if err != nil {
		return err
	}
	remote.hasWill, remote.maxQueued = r.spec.notifiesRemote(), r.pageBytes()/2
	if err := r.adoptAddress(out); err != nil {
		remote.disconnect()
		return err
	}
	r.sessionLost = r.sessionLost || r.spec.CleanSession || !ack.SessionPresent && r.spec.Version != int(mqtt.V31)
	r.resubscribe = r.resubscribe || !ack.SessionPresent
	x := &relay{b: r.bridge, notify: r.notify, remote: remote, out: out, subs: subs, keepAlive: r.spec.KeepAlive,
		acks:    ackQueue{send: remote.send, drained: make(chan struct{}, 1)},
		link:    link{send: remote.send, room: remote.room, limits: limitsOf(ack), window: r.window(ack), noEcho: private},
		answers: make(chan answer, 3*maxInFlight), stop: make(chan struct{}), released: map[uint16]struct{}{}}
	if ack.HasServerKeepAlive { // [MQTT-3.1.2-21]
		x.keepAlive = time.Duration(ack.ServerKeepAlive) * time.Second
	}
	if own, limit := int(r.spec.MaxPacketSize), &x.link.limits.packet; own > 0 && (*limit == 0 || own < *limit) {
		*limit = own
	}
	if r.hasIncoming() {
		var own *packet.Connack
		if x.local, own, err = r.connectLocal(r.sessionKey(r.node), false); err != nil {
			remote.disconnect()
			return err
		}
		x.localLimits, x.rejects = limitsOf(own), newRejectQueue(r, &x.acks)
		x.localLimits.depth, x.localLimits.message = r.set.host.TopicDepth(), r.set.host.MaxMessageSize()
		remote.maxPacket = 0
		if x.localLimits.packet > 0 { // the local topic name may be shorter
			remote.maxPacket = x.localLimits.packet + maxHeader
		}
	}
	subs.connected(!r.resubscribe, private)
	out.connected(&x.link, !r.sessionLost)
	r.sessionLost, r.resubscribe = false, false
	ctx, stop := r.watchFirst(ctx)
	defer stop()
	return x.run(ctx)
}

// window returns the number of messages that may be in flight to the remote broker.
//
// Spec: MQTT 5.0 §4.9.
func (b *bridge) window(ack *packet.Connack) int {
	n := b.spec.MaxInFlight
	if n == 0 && b.spec.Version == int(mqtt.V5) {
		n = maxInFlight
	} else if n == 0 {
		n = defaultWindow
	}
	if ack.ReceiveMaximum > 0 {
		n = min(n, int(ack.ReceiveMaximum))
	}
	return n
}

// connectRemote connects to the remote broker. private reports that it does not return messages of
// this connection.
func (r *runner) connectRemote(ctx context.Context) (w *wire, ack *packet.Connack, private bool, err error) {
	for _, as := range r.bridgeFlags() {
		if w, err = r.dialRemote(ctx); err != nil {
			return nil, nil, false, err
		}
		p := r.connectPacket()
		p.Bridge = as
		cut := context.AfterFunc(ctx, func() { _ = w.nc.Close() })
		ack, err = w.connect(p)
		cut()
		if err == nil {
			r.noBridgeFlag = r.noBridgeFlag || !as && r.spec.TryPrivate && p.Version < mqtt.V5
			return w, ack, as || p.Version == mqtt.V5, nil
		}
		_ = w.nc.Close()
		refused, answered := errors.AsType[*refusal](err)
		r.resubscribe = r.resubscribe || !answered // the missing CONNACK may have reported a new session
		if answered && refused.code != mqtt.UnsupportedProtocolVersion || ctx.Err() != nil {
			break // another flag would not help
		}
	}
	return nil, nil, false, err
}

// bridgeFlags returns the values of CONNECT's bridge flag in the order in which they are tried.
func (r *runner) bridgeFlags() []bool {
	if r.spec.Version == int(mqtt.V5) || !r.spec.TryPrivate || r.noBridgeFlag {
		return []bool{false}
	}
	return []bool{true, false}
}

func (b *bridge) connectPacket() *packet.Connect {
	s := &b.spec
	p := &packet.Connect{Version: mqtt.Version(s.Version), CleanStart: s.CleanSession,
		KeepAlive: uint16(s.KeepAlive / time.Second), ClientID: *b.clientID.Load(),
		HasUsername: s.Username != "", Username: s.Username}
	if secret := s.Password.Reveal(); secret != "" {
		p.HasPassword, p.Password = true, []byte(secret)
	}
	if s.notifiesRemote() {
		p.Will = &packet.Will{Topic: b.stateTopic(), Payload: []byte(stateDisconnected), QoS: mqtt.AtLeastOnce, Retain: true}
	}
	if p.Version == mqtt.V5 {
		p.ReceiveMaximum = maxInFlight
		if !s.CleanSession {
			p.HasSessionExpiry, p.SessionExpiry = true, neverExpires
		}
	}
	return p
}

// openSocket is Host.Dial for a connection that is read in the time slice of the bridge's mountpoint.
func (r *runner) openSocket(ctx context.Context, network, address string) (net.Conn, error) {
	nc, err := r.set.host.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	slice := r.set.host.TimeSlice(r.spec.mountpoint())
	if slice != nil {
		socket.Control(nc, socket.LimitTenant)
	}
	return slice.Conn(nc), nil
}

// dialRemote opens the bridge's connection to its present address.
func (r *runner) dialRemote(ctx context.Context) (*wire, error) {
	nc, err := r.spec.dial(ctx, r.address(), func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := r.openSocket(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if a, ok := nc.LocalAddr().(*net.TCPAddr); ok {
			r.localAddr.Store(new(netip.AddrPortFrom(a.AddrPort().Addr().Unmap(), uint16(a.Port))))
		}
		return nc, nil
	})
	if err != nil {
		return nil, err
	}
	w := r.newWire(nc, mqtt.Version(r.spec.Version))
	w.maxPacket = maxHeader // until there is a place for messages
	return w, nil
}

// dial opens a network connection to an address of the remote broker, with TLS and WebSocket if they are configured.
func (s *Spec) dial(ctx context.Context, to value.Address, open func(ctx context.Context, network, address string) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	network := to.Network()
	if n := map[string]string{"inet": "tcp4", "inet6": "tcp6"}[s.INet]; n != "" && network == "tcp" {
		network = n
	}
	nc, err := open(ctx, network, to.HostPort())
	if err != nil {
		return nil, fmt.Errorf("bridge: %w", err)
	}
	if s.TLS != nil {
		cfg, err := s.TLS.config(to.Host)
		if err != nil {
			_ = nc.Close()
			return nil, err
		}
		if nc, err = tlsconfig.Handshake(ctx, nc, to.HostPort(), cfg); err != nil {
			return nil, fmt.Errorf("bridge: TLS: %w%s", withoutSource(err), remedy(err))
		}
	}
	if s.WebSocket != "" {
		framed, err := upgrade(ctx, nc, to, s.WebSocket)
		if err != nil {
			_ = nc.Close()
			return nil, fmt.Errorf("bridge: WebSocket: %w; check the port and websocket_path", err)
		}
		nc = framed
	}
	return nc, nil
}

// newWire returns a wire for one of the bridge's connections.
func (b *bridge) newWire(nc net.Conn, v mqtt.Version) *wire {
	w := newWire(nc, v)
	if b.ofTenant() {
		w.kept = maxTenantBuffer
	}
	return w
}

// connectLocal connects to a persistent session of the local broker.
func (r *runner) connectLocal(key mqtt.SessionKey, cleanStart bool) (*wire, *packet.Connack, error) {
	var hooks any = localHooks{r.bridge}
	if r.inbox != nil {
		hooks = struct {
			localHooks
			broker.Fallback
		}{localHooks{r.bridge}, r.inbox}
	}
	nc, err := r.node.Dial("bridge", key.Mountpoint, hooks)
	if err != nil {
		return nil, nil, err
	}
	w := r.newWire(nc, mqtt.V5)
	ack, err := w.connect(&packet.Connect{Version: mqtt.V5, ClientID: key.ClientID, CleanStart: cleanStart, ReceiveMaximum: maxInFlight,
		HasSessionExpiry: true, SessionExpiry: neverExpires})
	if err != nil {
		_ = nc.Close()
		return nil, nil, fmt.Errorf("bridge: the local broker: %w", err)
	}
	return w, ack, nil
}

// hasOutgoing reports whether a pattern sends messages to the remote broker.
func (b *bridge) hasOutgoing() bool {
	return slices.ContainsFunc(b.topics, func(t Topic) bool { return t.Out })
}

// hasIncoming reports whether a pattern receives messages from the remote broker.
func (b *bridge) hasIncoming() bool {
	return slices.ContainsFunc(b.topics, func(t Topic) bool { return t.In })
}
