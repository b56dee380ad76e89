package agent

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/gosnmp/gosnmp"
	"github.com/lunemq/lunemq/telemetry/snmp/ber"
)

// window is the largest difference between the times of a message and of the engine, in seconds.
//
// Spec: RFC 3414 §2.2.3.
const window = 150

// reportable is the bit of msgFlags that asks for a Report.
const reportable = 4

// v3Message is a message of v3 that is being opened.
type v3Message struct {
	*datagram
	usm   ber.USM
	level level
	user  *user // nil until it is found
}

// user answers a message of v3.
//
// Spec: RFC 3412 §7.2; RFC 3414 §3.2.
func (s *server) user(d *datagram) []byte {
	if d.msg.Model != int32(gosnmp.UserSecurityModel) {
		s.counters.add(unknownSecurityModels)
		return nil
	}
	if d.msg.Flags&3 == 2 { // encrypted without being authenticated
		s.counters.add(invalidMsgs)
		return nil
	}
	params, err := ber.PeekUSM(d.msg.Security)
	if err != nil {
		s.counters.add(parseErrs)
		return nil
	}
	m := &v3Message{datagram: d, usm: params, level: level(d.msg.Flags&1 + d.msg.Flags>>1&1)}
	if string(params.EngineID) != s.engine.ID() {
		return s.report(m, unknownEngineIDs)
	}
	m.user = s.access.user(params.User, d.from)
	if m.user == nil {
		return s.report(m, unknownUserNames)
	}
	if m.level < m.user.minLevel || m.level > m.user.maxLevel {
		return s.report(m, unsupportedSecLevels)
	}
	if (m.level == authPriv) != (d.msg.Scoped.Tag == ber.TagOctetString) {
		s.counters.add(parseErrs)
		return nil
	}
	p, scoped, fault := s.open(m)
	switch fault {
	case noFault:
		return s.scoped(m, p, scoped)
	case parseErrs:
		s.counters.add(parseErrs)
		return nil
	}
	return s.report(m, fault)
}

// open verifies, decrypts and decodes the message; the counter is noFault if it is valid. gosnmp
// does all of it. It writes the plain text over the encrypted one, and from there open reads
// the numbers that gosnmp truncates (non-repeaters to 8 bits). Both must have decoded the same
// values for the fields on which the decision depends.
func (s *server) open(m *v3Message) (*gosnmp.SnmpPacket, ber.Scoped, counter) {
	b := slices.Clone(m.raw)
	p, err := s.unmarshal(m.user.decoder, b, true)
	switch {
	case err == nil:
	case m.level >= authNoPriv && !m.user.signed(m.raw):
		return nil, ber.Scoped{}, wrongDigests
	case m.level >= authNoPriv && !s.inWindow(m):
		return nil, ber.Scoped{}, notInTimeWindows
	case m.level == authPriv:
		return nil, ber.Scoped{}, decryptionErrors
	default:
		return nil, ber.Scoped{}, parseErrs
	}
	u, ok := p.SecurityParameters.(*gosnmp.UsmSecurityParameters)
	if !ok || p.Version != gosnmp.Version3 || p.SecurityModel != gosnmp.UserSecurityModel ||
		byte(p.MsgFlags) != m.msg.Flags ||
		int32(p.MsgID) != m.msg.ID || u.UserName != m.user.name || u.AuthoritativeEngineID != s.engine.ID() ||
		int32(u.AuthoritativeEngineBoots) != m.usm.Boots || int32(u.AuthoritativeEngineTime) != m.usm.Time {
		return nil, ber.Scoped{}, parseErrs
	}
	if m.level >= authNoPriv && !s.inWindow(m) {
		return nil, ber.Scoped{}, notInTimeWindows
	}
	scoped, err := ber.PeekScoped(b[m.msg.ScopedAt:])
	if err != nil || p.PDUType != gosnmp.PDUType(scoped.PDU.Tag) || p.ContextName != string(scoped.ContextName) {
		return nil, ber.Scoped{}, parseErrs
	}
	return p, scoped, noFault
}

// inWindow reports whether the message has the engine's number of starts and a time within 150
// seconds of now.
//
// Spec: RFC 3414 §3.2 (7a).
func (s *server) inWindow(m *v3Message) bool {
	boots, seconds := s.engine.At(m.now)
	d := int64(m.usm.Time) - int64(seconds)
	return boots < 1<<31-1 && m.usm.Boots == boots && d >= -window && d <= window
}

// scoped answers the PDU of an authenticated message.
//
// Spec: RFC 3412 §4.2.2.1 and §7.1; RFC 3413 §3.2.
func (s *server) scoped(m *v3Message, p *gosnmp.SnmpPacket, scoped ber.Scoped) []byte {
	head, err := ber.PeekPDU(scoped.PDU)
	if err != nil {
		s.counters.add(parseErrs)
		return nil
	}
	if p.ContextEngineID != s.engine.ID() || !isRequest(p.PDUType) {
		return s.report(m, unknownPDUHandlers)
	}
	if p.ContextName != "" {
		return s.report(m, unknownContexts)
	}
	limit := int(min(messageSize, m.msg.MaxSize))
	// All lengths but those of the variable bindings, at their longest.
	overhead := 143 + 2*len(s.engine.ID()) + len(m.user.name)
	q, err := s.request(m.datagram, p, head, m.user.view, messageSize-overhead)
	if err != nil {
		s.counters.add(parseErrs)
		return nil
	}
	q.maxBytes = min(q.maxBytes, limit-overhead)
	return s.fit(q.answer(), q, p.Variables, limit, func(out *gosnmp.SnmpPacket, _ int) ([]byte, error) {
		return s.encode(m, out, m.user.params.Copy().(*gosnmp.UsmSecurityParameters), m.level, head.RequestID)
	})
}

// encode puts a PDU into a message of v3.
//
// Spec: RFC 3414 §3.1; RFC 3826 §3.1.2.1 (the salt is not used twice).
func (s *server) encode(m *v3Message, p *gosnmp.SnmpPacket, params *gosnmp.UsmSecurityParameters, l level,
	id int32) ([]byte, error) {
	boots, seconds := s.engine.At(m.now)
	params.AuthoritativeEngineBoots, params.AuthoritativeEngineTime = uint32(boots), uint32(seconds)
	params.AuthenticationParameters, params.PrivacyParameters = "", nil
	if l == authPriv {
		s.salt++
		params.PrivacyParameters = binary.BigEndian.AppendUint64(nil, s.salt)
	}
	p.Version, p.SecurityModel, p.MsgFlags, p.SecurityParameters = gosnmp.Version3, gosnmp.UserSecurityModel,
		l.flags(), params
	p.MsgID, p.MsgMaxSize, p.ContextEngineID = uint32(m.msg.ID), messageSize, s.engine.ID()
	if id < 0 {
		return seal(p, params, l, id)
	}
	p.RequestID = uint32(id)
	return p.MarshalMsg()
}

// reportOIDs are the counters that Reports show.
//
// Spec: RFC 3414 §5 (usmStats); RFC 3412 §5 (snmpMPDStats); RFC 3413 §4.1.2.
var reportOIDs = map[counter]OID{
	unsupportedSecLevels: usmStats.Append(1, 0),
	notInTimeWindows:     usmStats.Append(2, 0),
	unknownUserNames:     usmStats.Append(3, 0),
	unknownEngineIDs:     usmStats.Append(4, 0),
	wrongDigests:         usmStats.Append(5, 0),
	decryptionErrors:     usmStats.Append(6, 0),
	unknownPDUHandlers:   mpdStats.Append(3, 0),
	unknownContexts:      targetContexts.Append(5, 0),
}

// report counts a fault and returns a Report about it, if the message asks for one. For an
// unauthenticated sender the Report is not longer than the message, so that the agent cannot be
// used to flood other hosts. The exception is discovery, with an answer that must be longer
// than its request. It is sent only to addresses of users, and few times a second.
//
// Spec: RFC 3412 §7.1 (3); RFC 3414 §3.2 and §4 (discovery).
func (s *server) report(m *v3Message, c counter) []byte {
	s.deny(m.now, m.from, c)
	proved := m.user != nil && m.level >= authNoPriv &&
		(c == notInTimeWindows || c == decryptionErrors || c == unknownPDUHandlers || c == unknownContexts)
	id, wanted := m.reportTarget()
	if !wanted {
		return nil
	}
	if !proved && (!s.access.knowsUser(m.from) || !s.reports.allow(m.now, source(m.from))) {
		s.counters.add(withheld)
		return nil
	}
	l, name := noAuthNoPriv, string(m.usm.User)
	if c == unknownEngineIDs {
		name = ""
	}
	for {
		params := usmParams(name, credentials{auth: gosnmp.NoAuth, priv: gosnmp.NoPriv})
		params.AuthoritativeEngineID = s.engine.ID()
		if proved {
			// RFC 3414 §3.2 (7a): signed, so that the manager can trust the time.
			l, params = authNoPriv, m.user.params.Copy().(*gosnmp.UsmSecurityParameters)
			if c == unknownPDUHandlers || c == unknownContexts {
				l = m.level
			}
		}
		out, err := s.encode(m, &gosnmp.SnmpPacket{PDUType: gosnmp.Report,
			Variables: []gosnmp.SnmpPDU{VarBind{reportOIDs[c], Counter32(uint32(s.counters.get(c)))}.wire()}},
			params, l, id)
		switch {
		case err != nil || len(out) > int(min(messageSize, m.msg.MaxSize)):
			s.counters.add(silentDrops)
			return nil
		case proved, len(out) <= len(m.raw), c == unknownEngineIDs && s.access.allowsDiscovery(m.from):
			return out
		case name == "":
			s.counters.add(withheld)
			return nil
		}
		name = "" // a Report need not name the user, and is shorter without
	}
}

// reportTarget returns the request identifier, 0 if it cannot be read, and whether a Report may answer
// the message.
//
// Spec: RFC 3412 §7.1 (3b), §6.4 (reportableFlag).
func (m *v3Message) reportTarget() (id int32, wanted bool) {
	if m.msg.Flags&reportable == 0 {
		return 0, false
	}
	scoped, err := ber.PeekScoped(m.raw[m.msg.ScopedAt:])
	if m.msg.Scoped.Tag != ber.TagSequence || err != nil {
		return 0, true
	}
	switch gosnmp.PDUType(scoped.PDU.Tag) {
	case gosnmp.GetResponse, gosnmp.Report, gosnmp.SNMPv2Trap, gosnmp.Trap:
		return 0, false
	}
	head, err := ber.PeekPDU(scoped.PDU)
	if err != nil {
		return 0, true
	}
	return head.RequestID, true
}

// signed reports whether the user's key has signed a message. It finds the reason after gosnmp has
// refused the message.
func (u *user) signed(raw []byte) bool {
	b := slices.Clone(raw)
	m, err := ber.Peek(b)
	params, err2 := ber.PeekUSM(m.Security)
	if err != nil || err2 != nil {
		return false
	}
	got := slices.Clone(params.Auth)
	clear(params.Auth)
	want := digest(u.params, b)
	return len(want) > 0 && bytes.Equal(got, want)
}
