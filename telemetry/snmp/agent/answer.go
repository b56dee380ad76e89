package agent

import (
	"github.com/gosnmp/gosnmp"
	"github.com/lunemq/lunemq/telemetry/snmp/ber"
)

// messageSize is the longest message that is accepted or sent, in octets, as
// snmpEngineMaxMessageSize shows it. Requests of managers have at most some thousand octets,
// and longer ones would cost time before their sender is known.
//
// Spec: RFC 3411 §5 (from 484 to 2147483647).
const messageSize = 16384

// bulkSize is the longest answer to GetBulk: one Ethernet frame, over IPv6, too. Managers ask
// for the rest. A longer answer would be sent in fragments, and losing one costs a timeout.
const bulkSize = 1500 - 40 - 8

// request is a decoded PDU. Owned by the call that serves it.
type request struct {
	version       int32
	tag           gosnmp.PDUType
	status, index int32 // of GetBulk non-repeaters and max-repetitions
	names         []OID
	view          view
	maxBytes      int // octets that the variable bindings of the answer may take
}

// response is the answer to a request.
type response struct {
	status gosnmp.SNMPError
	index  int // from 1, 0 is none
	vars   []VarBind
	echo   bool // answer with the variable bindings of the request
}

// answer serves a request. All objects are read-only: SET is refused with notWritable, in v1
// with noSuchName.
//
// Spec: RFC 3416 §4.2; RFC 1157 §4.1; RFC 3584 §4.2 to §4.4.
func (q *request) answer() response {
	switch q.tag {
	case gosnmp.GetRequest:
		return q.each(func(o OID) (OID, Value, bool) {
			v := q.view.get(o)
			return o, v, v.kind != KindNoSuchObject && v.kind != KindNoSuchInstance
		})
	case gosnmp.GetNextRequest:
		return q.each(q.next)
	case gosnmp.GetBulkRequest:
		return q.bulk()
	}
	switch {
	case len(q.names) == 0:
		return response{echo: true}
	case q.version == ber.Version1:
		return response{status: gosnmp.NoSuchName, index: 1, echo: true}
	case !q.view.contains(q.names[0]):
		return response{status: gosnmp.NoAccess, index: 1, echo: true}
	}
	return response{status: gosnmp.NotWritable, index: 1, echo: true}
}

// next returns the instance after a name; at the end of the view the name with endOfMibView.
func (q *request) next(o OID) (OID, Value, bool) {
	if n, v, ok := q.view.next(o); ok {
		return n, v, true
	}
	return o, exception(KindEndOfMibView), false
}

// each looks up all names. A missing instance gives an exception as its value; in v1, which has
// no exceptions, the request fails.
func (q *request) each(look func(OID) (OID, Value, bool)) response {
	vars, room := make([]VarBind, 0, len(q.names)), q.maxBytes
	for i, name := range q.names {
		o, v, ok := look(name)
		if !ok && q.version == ber.Version1 {
			return response{status: gosnmp.NoSuchName, index: i + 1, echo: true}
		}
		b := VarBind{o, v}
		room -= b.size()
		if room < 0 {
			return q.tooBig()
		}
		vars = append(vars, b)
	}
	return response{vars: vars}
}

// tooBig is the answer if the requested one has no room in a message.
//
// Spec: RFC 3416 §4.2.1 (empty list); RFC 1157 §4.1.2 (the request's list).
func (q *request) tooBig() response {
	return response{status: gosnmp.TooBig, echo: q.version == ber.Version1}
}

// bulk walks several columns until the answer is full.
//
// Spec: RFC 3416 §4.2.3.
func (q *request) bulk() response {
	fixed := min(max(int(q.status), 0), len(q.names))
	at := append([]OID(nil), q.names...)
	var vars []VarBind
	room := q.maxBytes
	step := func(i int) (more, full bool) {
		o, v, ok := q.next(at[i])
		b := VarBind{o, v}
		room -= b.size()
		if room < 0 {
			return false, true
		}
		vars, at[i] = append(vars, b), o
		return ok, false
	}
	for i := range fixed {
		if _, full := step(i); full {
			return q.truncated(vars)
		}
	}
	if fixed == len(at) {
		return response{vars: vars}
	}
	for range max(q.index, 0) {
		any := false
		for i := fixed; i < len(at); i++ {
			more, full := step(i)
			if full {
				return q.truncated(vars)
			}
			any = any || more
		}
		if !any {
			break
		}
	}
	return response{vars: vars}
}

// truncated returns the answer to GetBulk when it is full.
func (q *request) truncated(vars []VarBind) response {
	if len(vars) == 0 {
		return q.tooBig()
	}
	return response{vars: vars}
}

// packet returns the response for gosnmp, without version and request identifier. asked are the
// variable bindings of the request.
func (r response) packet(asked []gosnmp.SnmpPDU) *gosnmp.SnmpPacket {
	p := &gosnmp.SnmpPacket{PDUType: gosnmp.GetResponse, Error: r.status, ErrorIndex: uint8(min(r.index, 255))}
	if r.echo {
		p.Variables = asked
		return p
	}
	p.Variables = make([]gosnmp.SnmpPDU, len(r.vars))
	for i, b := range r.vars {
		p.Variables[i] = b.wire()
	}
	return p
}

// namesOnly returns bindings without their values: gosnmp decodes some values that it cannot
// encode.
func namesOnly(vars []gosnmp.SnmpPDU) []gosnmp.SnmpPDU {
	out := make([]gosnmp.SnmpPDU, len(vars))
	for i, v := range vars {
		out[i] = gosnmp.SnmpPDU{Name: v.Name, Type: gosnmp.Null}
	}
	return out
}
