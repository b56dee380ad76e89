package session

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// EventKind says what a packet asks of the broker.
type EventKind uint8

// Kinds of Event, with the packet each carries.
const (
	None            EventKind = iota // the machine has dealt with it
	WantConnect                      // *packet.Connect: authenticate, register, then Accept or Refuse
	WantAuth                         // *packet.Auth: one step of enhanced authentication
	WantPublish                      // *packet.Publish: authorize and route; QoS > 0: then Respond to Slot
	WantSubscribe                    // *packet.Subscribe: then RespondSubscribe
	WantUnsubscribe                  // *packet.Unsubscribe: then RespondUnsubscribe
	WantCommit                       // Respond to Slot when the batch is committed
	WantDisconnect                   // *packet.Disconnect: the client leaves; its will counts if its code says so
)

// Event is what one packet asks of the broker. Packet is valid until the next
// packet is decoded.
type Event struct {
	Kind   EventKind
	Repeat bool // the packet is a QoS 2 PUBLISH whose packet identifier is in use; it is not routed
	Slot   Slot
	Packet packet.Packet
	Topic  string // WantPublish and Repeat: topic name, alias resolved; valid as long as Packet
}

// Params are the limits of one connection: the configuration as modified by
// hooks and by what the client announced.
type Params struct {
	MaxInflight    int // QoS 1 and 2 messages in flight to the client
	ReceiveMaximum int // 5.0: unacknowledged messages from the client
	MaxMessageSize int // bytes of a PUBLISH packet, 0 = no own limit
	DeliveryRate   int // messages per second to the client, 0 = unlimited
	Online         queue.Limits
	UpgradeQoS     bool
	KeepsQueue     bool // the queue of a resumed session is not cut to Online
	RetryInterval  time.Duration
	Lifetime       time.Duration // the connection is closed after it, 0 = never
}

// Machine is the protocol state of one connection. It encodes packets for the client (encoder.go),
// receives its messages and responds in order (publish.go, response.go), and sends it messages and
// processes their acknowledgements (deliver.go, acknowledge.go).
//
// Guarded by the client's lock. The zero value is not usable; use NewMachine.
type Machine struct {
	cfg    *Config
	params *Params // read-only: shared between machines
	extra  *extra  // nil until one of its fields is needed
	out    *Output // nil while there is nothing to send
	tally  *Tally  // nil if nothing was counted since the last TakeTally

	maxPacket uint32 // the client's maximum packet size in bytes, 0 = no limit
	aliasMax  uint16 // number of topic aliases that the client accepts
	version   mqtt.Version
	phase     Phase

	st *State // nil until Accept

	// Packets from the client.
	responses      *responses // nil while no response is pending
	slots          uint32     // number of slots used before responses, modulo 2^32
	awaiting       int32      // unacknowledged QoS 1 and 2 messages, counted against the receive maximum
	sessionPresent bool       // the client has resumed an existing session
	noProblemInfo  bool       // the client wants no reason strings and user properties

	// Messages to the client.
	onWire        uint16 // QoS 1 and 2 messages sent on this connection and not completed
	assigning     uint16 // those of onWire whose packet identifier is not committed yet
	assigns       bool   // packet identifiers were added to a batch since the last Flow
	resume        bool   // messages in flight from an earlier connection must be retransmitted
	needsVerdicts bool   // see RequireVerdicts
	batchLimit    uint16 // see LimitBatches

	bridge      bool          // all subscriptions get No Local and Retain As Published
	keepAlive   uint16        // seconds, 0 = off
	opened      time.Time     // when the connection was opened
	lastReceive time.Duration // arrival of the last packet, relative to opened

	counts [Counters]uint16 // see Count
}

// NewMachine returns the machine of a connection opened at now.
func NewMachine(cfg *Config, now time.Time) *Machine {
	m := &Machine{opened: now}
	m.cfg, m.params = cfg, initialParams
	return m
}

// KeepAlive returns the effective keep alive, 0 = off.
func (m *Machine) KeepAlive() time.Duration { return time.Duration(m.keepAlive) * time.Second }

// Receive takes one decoded packet. What must be stored because of it goes
// into b; if an event names a Slot, the broker answers it after b is
// committed. An error is a *mqtt.Error after which the connection must end,
// see Fail.
func (m *Machine) Receive(now time.Time, p packet.Packet, b *store.Batch) (Event, error) {
	m.lastReceive = m.Since(now)
	t := p.Type()
	if !mayArrive(m.phase, t) {
		return Event{}, mqtt.Errorf("session: receive", mqtt.ProtocolError, "%s while %s", t, m.phase)
	}
	switch p := p.(type) {
	case *packet.Publish:
		return m.publish(p, b)
	case *packet.Puback:
		return Event{}, m.puback(p, b)
	case *packet.Pubrec:
		return m.pubrec(p, b)
	case *packet.Pubrel:
		return m.pubrel(p, b)
	case *packet.Pubcomp:
		return Event{}, m.pubcomp(p, b)
	case *packet.Pingreq:
		m.send(&packet.Pingresp{})
		return Event{}, nil
	case *packet.Subscribe:
		return m.subscribe(p)
	case *packet.Unsubscribe:
		return m.unsubscribe(p)
	case *packet.Connect:
		return m.connect(p)
	case *packet.Auth:
		return m.auth(p)
	case *packet.Disconnect:
		return m.disconnect(p)
	}
	return Event{}, mqtt.Errorf("session: receive", mqtt.ProtocolError, "%s from a client", t)
}

// Fail ends the connection because of err. It sends CONNACK before the connection was accepted,
// DISCONNECT afterwards, and nothing where the version has no such packet.
//
// Spec: MQTT 5.0 §4.13.
func (m *Machine) Fail(err *mqtt.Error) {
	switch m.phase {
	case Connected, Reauthing:
		m.Disconnect(err.Code, "")
	case AwaitConnect:
		// Only a CONNECT is answered, also one of an unknown version [MQTT-3.1.2-2].
		if err.Code == mqtt.UnsupportedProtocolVersion || m.version != 0 && m.hasCode(err.Code) {
			m.Refuse(err.Code, "")
		}
	default:
		if m.hasCode(err.Code) {
			m.Refuse(err.Code, "")
		}
	}
	m.phase = Ended
}

// hasCode reports whether a CONNACK of the client's version can carry the reason. 3.x has no return
// code for a malformed packet or an invalid will, and closes without CONNACK.
//
// Spec: MQTT 3.1.1 §3.1.4 [MQTT-3.1.4-1], §3.2.2.3 [MQTT-3.2.2-6].
func (m *Machine) hasCode(c mqtt.ReasonCode) bool {
	return m.version == mqtt.V5 || c == mqtt.NotAuthorized ||
		packet.ReturnCode(c) != packet.ReturnCode(mqtt.NotAuthorized)
}

// Disconnect ends the connection. 5.0 clients get a DISCONNECT.
//
// Spec: MQTT 5.0 §3.14.
func (m *Machine) Disconnect(code mqtt.ReasonCode, reason string) {
	if m.version == mqtt.V5 && (m.phase == Connected || m.phase == Reauthing) {
		code = validCode(packet.TypeDisconnect, code)
		d := packet.Disconnect{Code: code}
		if !m.noProblemInfo {
			d.ReasonString = reason
		}
		if m.send(&d) {
			m.ensureTally().code(packet.TypeDisconnect, code)
		}
	}
	m.phase = Ended
}

// NextDeadline returns the earliest moment at which Deadline must be called,
// zero for none.
func (m *Machine) NextDeadline() time.Time {
	var d time.Time
	add := func(t time.Time) {
		if d.IsZero() || t.Before(d) {
			d = t
		}
	}
	if m.phase < Connected || m.phase == Ended {
		return d
	}
	if m.keepAlive > 0 {
		add(m.opened.Add(m.lastReceive + m.keepAliveLimit()))
	}
	if m.params.Lifetime > 0 {
		add(m.opened.Add(m.params.Lifetime))
	}
	if m.extra != nil && m.extra.expires != 0 {
		add(m.opened.Add(m.extra.expires))
	}
	if m.extra != nil && !m.extra.nextRetry.IsZero() {
		add(m.extra.nextRetry)
	}
	if m.hasTimedPause() {
		add(m.opened.Add(m.extra.rate.pausedUntil))
	}
	return d
}

// maxExpiry keeps deadlines within the range of a time.Duration.
const maxExpiry = 100 * 365 * 24 * time.Hour

// SetExpiry sets the time at which the client's credential expires; zero = never. The time that is left at now is
// what counts, so a later step of the wall clock has no effect.
func (m *Machine) SetExpiry(now, expires time.Time) {
	if !expires.IsZero() {
		m.ensureExtra().expires = max(1, m.Since(now)+min(expires.Sub(now), maxExpiry))
	} else if m.extra != nil {
		m.extra.expires = 0
	}
}

// CredentialExpired reports whether the time of SetExpiry has come. Deadline then ends the connection.
func (m *Machine) CredentialExpired(now time.Time) bool {
	return m.extra != nil && m.extra.expires != 0 && m.Since(now) >= m.extra.expires
}

// Since returns t relative to the opening of the connection.
func (m *Machine) Since(t time.Time) time.Duration { return t.Sub(m.opened) }

// RestartKeepAlive counts the keep alive from now on, for a client whose packets are incomplete or were left unread.
func (m *Machine) RestartKeepAlive(now time.Time) { m.lastReceive = m.Since(now) }

// keepAliveLimit returns how long the client may send nothing, 0 = forever.
func (m *Machine) keepAliveLimit() time.Duration { return m.KeepAlive() * 3 / 2 }

// Deadline does what is due at now. An error ends the connection: KeepAliveTimeout, MaximumConnectTime when the
// credential has expired (MQTT 5.0 §3.14.2.1), or AdministrativeAction at the end of max_connection_lifetime.
//
// Spec: MQTT 5.0 §3.1.2.10 [MQTT-3.1.2-22].
func (m *Machine) Deadline(now time.Time) error {
	if m.phase < Connected || m.phase == Ended {
		return nil
	}
	if m.CredentialExpired(now) {
		return mqtt.Errorf("session: authentication", mqtt.MaximumConnectTime, "the client's credential has expired")
	}
	if ka := m.keepAliveLimit(); ka > 0 && m.Since(now)-m.lastReceive >= ka {
		return mqtt.Errorf("session: keep alive", mqtt.KeepAliveTimeout, "nothing received for %s", ka)
	}
	if m.params.Lifetime > 0 && now.Sub(m.opened) >= m.params.Lifetime {
		return mqtt.Errorf("session: lifetime", mqtt.AdministrativeAction, "max_connection_lifetime of %s has elapsed", m.params.Lifetime)
	}
	if m.hasTimedPause() && m.Since(now) >= m.extra.rate.pausedUntil {
		m.endPause(now)
	}
	if x := m.extra; x != nil && !x.nextRetry.IsZero() && !now.Before(x.nextRetry) {
		m.retry(now)
	}
	return nil
}

// disconnect takes a DISCONNECT from the client. Its session expiry interval replaces that of
// CONNECT, unless that was 0.
//
// Spec: MQTT 5.0 §3.14, §3.14.2.2.2.
func (m *Machine) disconnect(p *packet.Disconnect) (Event, error) {
	if !p.FromClient() {
		return Event{}, mqtt.Errorf("session: disconnect", mqtt.ProtocolError, "reason code %s, server reference %q: only servers may send that", p.Code, p.ServerReference)
	}
	if m.st != nil && p.HasSessionExpiry {
		if m.st.Expiry == 0 && p.SessionExpiry != 0 {
			return Event{}, mqtt.Errorf("session: disconnect", mqtt.ProtocolError, "session expiry interval %d after 0 in CONNECT", p.SessionExpiry)
		}
	}
	return Event{Kind: WantDisconnect, Packet: p}, nil
}
