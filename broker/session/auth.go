package session

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// auth takes one step of enhanced authentication: the answer to our challenge, or a connected client's
// request to re-authenticate.
//
// Spec: MQTT 5.0 §3.15, §4.12 [MQTT-4.12.0-5], [MQTT-4.12.1-1].
func (m *Machine) auth(p *packet.Auth) (Event, error) {
	const op = "session: auth"
	method := m.AuthMethod()
	if method == "" {
		return Event{}, mqtt.Errorf(op, mqtt.ProtocolError, "AUTH without an authentication method in CONNECT")
	}
	if p.Method != method {
		return Event{}, mqtt.Errorf(op, mqtt.ProtocolError, "authentication method %q differs from %q in CONNECT", p.Method, method)
	}
	switch {
	case m.phase == Connected && p.Code == mqtt.Reauthenticate:
		m.phase = Reauthing
	case m.phase != Connected && p.Code == mqtt.ContinueAuthentication:
	default:
		return Event{}, mqtt.Errorf(op, mqtt.ProtocolError, "reason code %s while %s", p.Code, m.phase)
	}
	return Event{Kind: WantAuth, Packet: p}, nil
}

// AuthMethod returns the authentication method of CONNECT, "" = none.
func (m *Machine) AuthMethod() string {
	if m.extra == nil {
		return ""
	}
	return m.extra.authMethod
}

// Step is what the broker sends with an AUTH packet.
type Step struct {
	Data           []byte
	ReasonString   string // left out when the client asked for no problem information
	UserProperties []mqtt.UserProperty
}

// Challenge asks the client for another step of enhanced authentication. It returns PacketTooLarge
// if the client does not accept the AUTH packet.
func (m *Machine) Challenge(s Step) error { return m.sendAuth(mqtt.ContinueAuthentication, s) }

// Authenticated ends enhanced authentication. A connected client gets an AUTH packet; otherwise the
// caller then registers the client. For the error see Challenge.
func (m *Machine) Authenticated(s Step) error {
	if m.phase == Reauthing {
		m.phase = Connected
		return m.sendAuth(mqtt.Success, s)
	}
	m.phase = Connecting
	return nil
}

// sendAuth sends an AUTH packet. Reason string and user properties are omitted if the client asked for no
// problem information.
//
// Spec: MQTT 5.0 §3.15.2.2, §3.1.2.11.7 [MQTT-3.1.2-29].
func (m *Machine) sendAuth(code mqtt.ReasonCode, s Step) error {
	p := packet.Auth{Code: code, HasMethod: true, Method: m.AuthMethod(), Data: s.Data}
	if !m.noProblemInfo {
		p.ReasonString, p.UserProperties = s.ReasonString, s.UserProperties
	}
	if !m.send(&p) {
		return mqtt.Errorf("session: auth", mqtt.PacketTooLarge, "AUTH has %d bytes, the client's maximum packet size is %d", packet.Size(&p, m.version), m.maxPacket)
	}
	m.ensureTally().code(packet.TypeAuth, code)
	return nil
}
