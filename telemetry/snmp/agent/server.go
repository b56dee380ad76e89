package agent

import (
	"log/slog"
	"net/netip"
	"runtime/debug"
	"time"

	"github.com/gosnmp/gosnmp"
	"github.com/lunemq/lunemq/telemetry/snmp/ber"
)

// server answers datagrams; it has no socket. Guarded by Agent.mu.
type server struct {
	engine    *Engine // nil when there is no user
	access    *access
	identity  identity
	sources   *limiter[netip.Addr] // messages
	reports   *limiter[netip.Addr] // Reports to senders that are not authenticated
	plain     *gosnmp.GoSNMP       // decodes v1 and v2c
	unmarshal codec
	salt      uint64 // of the last encrypted message
	view      func(now time.Time) Tree
	counters  *counters
	log       *slog.Logger
	denied    time.Time // when a refused request was logged last
}

// codec decodes a message with the keys of g: (*gosnmp.GoSNMP).UnmarshalTrap.
type codec func(g *gosnmp.GoSNMP, message []byte, useResponseSecurityParameters bool) (*gosnmp.SnmpPacket, error)

// sourceTable is the number of sources with their own bucket.
const sourceTable = 4096

// datagram is one message that the server is processing.
type datagram struct {
	now  time.Time
	from netip.Addr
	raw  []byte
	msg  ber.Message
}

// handle returns the answer to a datagram, nil if there is none. The answer has at most
// messageSize octets. If the sender is not authenticated, it is not longer than the request,
// except for the Report of a discovery. After a panic of the codec or of the tree, which is
// counted, there is no answer.
//
// Spec: RFC 3412 §4.2.1 and §7.2; RFC 3584 §5.2.1 (communities).
func (s *server) handle(now time.Time, from netip.Addr, raw []byte) (reply []byte) {
	defer func() {
		if p := recover(); p != nil {
			s.counters.add(panics)
			s.log.Error("snmp: panic", "panic", p, "source", from, "stack", string(debug.Stack()))
			reply = nil
		}
		if reply != nil {
			s.counters.add(outPkts)
		}
	}()
	s.counters.add(inPkts)
	from = from.Unmap().WithZone("")
	if !s.access.knows(from) {
		s.deny(now, from, unlisted)
		return nil
	}
	if !s.sources.allow(now, source(from)) {
		s.counters.add(limited)
		return nil
	}
	msg, err := ber.Peek(raw)
	if err != nil {
		s.counters.add(parseErrs)
		return nil
	}
	d := &datagram{now: now, from: from, raw: raw, msg: msg}
	switch {
	case msg.Version == ber.Version3 && s.engine != nil:
		return s.user(d)
	case msg.Version == ber.Version2c, msg.Version == ber.Version1 && s.access.v1:
		return s.community(d)
	}
	s.deny(now, from, badVersions)
	return nil
}

// denials are the reasons that the log gives for refused requests. The sender gets no answer, so it
// reports only a timeout.
var denials = map[counter]string{
	unlisted:             "its address is not in any snmp.community.NAME.sources or snmp.user.NAME.sources",
	badVersions:          "its SNMP version is disabled: set snmp.v1, or add a user for version 3",
	badCommunityNames:    "unknown community, or not allowed from its address",
	unknownUserNames:     "unknown user, or not allowed from its address",
	unsupportedSecLevels: "its security level does not match snmp.user.NAME.level",
	wrongDigests:         "its authentication passphrase or protocol does not match snmp.user.NAME.auth",
	decryptionErrors:     "its encryption passphrase or protocol does not match snmp.user.NAME.priv",
}

// deny counts a refused message, and logs at most one a minute: any host can send any number of
// them, under any name.
func (s *server) deny(now time.Time, from netip.Addr, why counter) {
	s.counters.add(why)
	if reason := denials[why]; reason != "" && now.Sub(s.denied) >= time.Minute {
		s.denied = now
		s.log.Info("snmp: request refused; further refusals in the next minute are only counted", "source", from, "reason", reason)
	}
}

// community answers a message of v1 or v2c.
func (s *server) community(d *datagram) []byte {
	subtrees, ok := s.access.community(d.msg.Community, d.from)
	if !ok {
		s.deny(d.now, d.from, badCommunityNames)
		return nil
	}
	tag := gosnmp.PDUType(d.msg.PDU.Tag)
	if !isRequest(tag) || tag == gosnmp.GetBulkRequest && d.msg.Version == ber.Version1 {
		s.counters.add(unknownPDUHandlers)
		return nil
	}
	head, err := ber.PeekPDU(d.msg.PDU)
	if err != nil {
		s.counters.add(parseErrs)
		return nil
	}
	p, err := s.unmarshal(s.plain, d.raw, false)
	if err != nil || int32(p.Version) != d.msg.Version || p.Community != string(d.msg.Community) || p.PDUType != tag {
		s.counters.add(parseErrs)
		return nil
	}
	if tag == gosnmp.SetRequest {
		s.counters.add(badCommunityUses)
	}
	// The lengths of version, community, PDU and its head at their longest.
	q, err := s.request(d, p, head, subtrees, messageSize-(30+len(p.Community)))
	if err != nil {
		s.counters.add(parseErrs)
		return nil
	}
	return s.fit(q.answer(), q, p.Variables, messageSize, func(out *gosnmp.SnmpPacket, index int) ([]byte, error) {
		out.Version, out.Community = p.Version, p.Community
		if head.RequestID >= 0 && index <= 255 {
			out.RequestID = uint32(head.RequestID)
			return out.MarshalMsg()
		}
		b, err := out.MarshalMsg()
		if err != nil {
			return nil, err
		}
		return ber.PatchMessage(b, head.RequestID, int32(index))
	})
}

// isRequest reports whether the agent answers PDUs of this tag.
func isRequest(tag gosnmp.PDUType) bool {
	switch tag {
	case gosnmp.GetRequest, gosnmp.GetNextRequest, gosnmp.GetBulkRequest, gosnmp.SetRequest:
		return true
	}
	return false
}

// request decodes the names of p and takes the view for its answer.
func (s *server) request(d *datagram, p *gosnmp.SnmpPacket, head ber.PDU, subtrees []OID, room int) (*request, error) {
	q := &request{version: d.msg.Version, tag: p.PDUType, status: head.Status, index: head.Index, maxBytes: room}
	for _, v := range p.Variables {
		o, err := ParseOID(v.Name)
		if err != nil {
			return nil, err
		}
		q.names = append(q.names, o)
	}
	if q.tag == gosnmp.GetBulkRequest {
		q.maxBytes = min(q.maxBytes, room-messageSize+bulkSize)
	}
	q.view = view{tree: s.tree(d.now), subtrees: subtrees, skip64: d.msg.Version == ber.Version1}
	return q, nil
}

// tree returns all objects: the agent's own groups and the broker's.
func (s *server) tree(now time.Time) Tree {
	own := s.groups(now)
	if s.view == nil {
		return own
	}
	if t := s.view(now); t != nil {
		return Join(own, t)
	}
	return own
}

// fit encodes a response. If that fails, or the result is longer than limit, it tries smaller
// forms; if none fits there is no answer. encode gets the error index separately, since
// gosnmp has only eight bits for it.
//
// Spec: RFC 3416 §4.2.1 (tooBig, then snmpSilentDrops).
func (s *server) fit(r response, q *request, asked []gosnmp.SnmpPDU, limit int,
	encode func(p *gosnmp.SnmpPacket, index int) ([]byte, error)) []byte {
	p := r.packet(asked)
	out, err := encode(p, r.index)
	if err != nil && r.echo {
		p.Variables = namesOnly(asked)
		out, err = encode(p, r.index)
	}
	if err == nil && len(out) > limit {
		out, err = encode(q.tooBig().packet(namesOnly(asked)), 0)
	}
	if err != nil || len(out) > limit {
		s.counters.add(silentDrops)
		return nil
	}
	return out
}
