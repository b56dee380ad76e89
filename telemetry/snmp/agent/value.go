package agent

import (
	"fmt"
	"net/netip"

	"github.com/gosnmp/gosnmp"
	"github.com/lunemq/lunemq/telemetry/snmp/ber"
)

// Kind is the type of a Value: its tag in BER.
//
// Spec: RFC 2578 §7.1; RFC 3416 §3.
type Kind uint8

// Kinds of values. The zero Kind is Null, which no instance has.
const (
	KindNull             Kind = 0
	KindInteger          Kind = 0x02
	KindOctetString      Kind = 0x04
	KindObjectIdentifier Kind = 0x06
	KindIPAddress        Kind = 0x40
	KindCounter32        Kind = 0x41
	KindGauge32          Kind = 0x42
	KindTimeTicks        Kind = 0x43
	KindCounter64        Kind = 0x46
	KindNoSuchObject     Kind = 0x80
	KindNoSuchInstance   Kind = 0x81
	KindEndOfMibView     Kind = 0x82
)

// Value is a tagged value. Numbers need no memory of their own, texts share
// that of the string: ten thousand rows of a table are two or three
// allocations. Immutable; the zero Value is Null.
type Value struct {
	kind Kind
	num  uint64 // numbers; of KindInteger its int32
	text string // octets; a dotted OID; the 4 octets of an address
}

// Integer returns an Integer32 or an enumeration.
func Integer(v int32) Value { return Value{kind: KindInteger, num: uint64(int64(v))} }

// Counter32 returns a counter that wraps at 2^32.
func Counter32(v uint32) Value { return Value{kind: KindCounter32, num: uint64(v)} }

// Counter64 returns a counter of 64 bits. Managers that speak v1 do not see it.
//
// Spec: RFC 2578 §7.1.10; RFC 2089 §2.1.
func Counter64(v uint64) Value { return Value{kind: KindCounter64, num: v} }

// Gauge32 returns a gauge or an Unsigned32: they are one type on the wire.
func Gauge32(v uint32) Value { return Value{kind: KindGauge32, num: uint64(v)} }

// TimeTicks returns hundredths of a second, which wrap at 2^32.
func TimeTicks(v uint32) Value { return Value{kind: KindTimeTicks, num: uint64(v)} }

// OctetString returns any octets. A textual convention may limit how many.
func OctetString(v string) Value { return Value{kind: KindOctetString, text: v} }

// ObjectIdentifier returns an OID as a value. One that cannot be encoded becomes 0.0, the
// standard's value for none.
func ObjectIdentifier(v OID) Value {
	if !v.valid() {
		v = OID{0, 0}
	}
	return Value{kind: KindObjectIdentifier, text: v.String()}
}

// IPAddress returns an IPv4 address. The type has no others, which become 0.0.0.0: use an
// OctetString of InetAddress for them.
func IPAddress(v netip.Addr) Value {
	four := [4]byte{}
	v = v.Unmap()
	if v.Is4() {
		four = v.As4()
	}
	return Value{kind: KindIPAddress, text: string(four[:])}
}

// exception returns the value for a missing instance.
func exception(k Kind) Value { return Value{kind: k} }

// Kind returns the value's type.
func (v Value) Kind() Kind { return v.kind }

// Int returns the number of a KindInteger; of other numbers the low 63 bits.
func (v Value) Int() int64 { return int64(v.num) }

// Uint returns the number of a counter, a gauge or of TimeTicks.
func (v Value) Uint() uint64 { return v.num }

// String returns the octets of an OctetString, the written form of all else.
func (v Value) String() string {
	switch v.kind {
	case KindOctetString, KindObjectIdentifier:
		return v.text
	case KindIPAddress:
		return fmt.Sprintf("%d.%d.%d.%d", v.text[0], v.text[1], v.text[2], v.text[3])
	case KindInteger:
		return fmt.Sprint(v.Int())
	case KindNull:
		return "null"
	case KindNoSuchObject:
		return "noSuchObject"
	case KindNoSuchInstance:
		return "noSuchInstance"
	case KindEndOfMibView:
		return "endOfMibView"
	}
	return fmt.Sprint(v.num)
}

// wire returns the form that gosnmp encodes: it takes exactly one Go type for
// each tag.
func (b VarBind) wire() gosnmp.SnmpPDU {
	p := gosnmp.SnmpPDU{Name: b.OID.String(), Type: gosnmp.Asn1BER(b.Value.kind)}
	switch v := b.Value; v.kind {
	case KindInteger:
		p.Value = int(int32(v.num))
	case KindCounter32, KindGauge32, KindTimeTicks:
		p.Value = uint32(v.num)
	case KindCounter64:
		p.Value = v.num
	case KindOctetString, KindObjectIdentifier:
		p.Value = v.text
	case KindIPAddress:
		p.Value = []byte(v.text)
	case KindNull:
		p.Type = gosnmp.Null
	}
	return p
}

// size is how many octets the binding takes when encoded, header included.
func (b VarBind) size() int {
	n := 0
	switch v := b.Value; v.kind {
	case KindInteger:
		for n = 1; n < 4 && int64(v.num)>>(8*n-1) != int64(v.num)>>63; n++ {
		}
	case KindCounter32, KindGauge32, KindTimeTicks, KindCounter64:
		for n = 1; n < 9 && v.num>>(8*n-1) > 0; n++ { // the ninth is the sign
		}
	case KindObjectIdentifier:
		o, _ := ParseOID(v.text)
		n = o.size()
	default:
		n = len(v.text)
	}
	return ber.Size(ber.Size(b.OID.size()) + ber.Size(n))
}
