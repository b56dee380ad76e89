package agent

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// OID is an object identifier, one sub-identifier per element. It is not changed after it was
// passed to another function.
//
// Spec: RFC 2578 §3.5; RFC 3416 §4.1 (at most 128 sub-identifiers).
type OID []uint32

// maxOID is the longest OID.
const maxOID = 128

// ParseOID reads 1.3.6.1.2.1, with or without a dot before it. At least two
// sub-identifiers, at most 128; the first two as ASN.1 has them.
func ParseOID(text string) (OID, error) {
	parts := strings.Split(strings.TrimPrefix(text, "."), ".")
	if len(parts) < 2 || len(parts) > maxOID {
		return nil, oidError(text)
	}
	o := make(OID, len(parts))
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, 32)
		if err != nil || part[0] == '+' {
			return nil, oidError(text)
		}
		o[i] = uint32(n)
	}
	if !o.valid() {
		return nil, oidError(text)
	}
	return o, nil
}

func oidError(text string) error {
	return fmt.Errorf("snmp: %q is not an object identifier; accepted: numbers with dots between them, such as 1.3.6.1.2.1.1", text)
}

// valid reports whether o can be encoded.
func (o OID) valid() bool {
	return len(o) >= 2 && len(o) <= maxOID && o[0] <= 2 && (o[0] == 2 && o[1] <= 1<<32-1-80 || o[1] < 40)
}

// String returns the written form without a leading dot.
func (o OID) String() string {
	b := make([]byte, 0, 4*len(o))
	for i, n := range o {
		if i > 0 {
			b = append(b, '.')
		}
		b = strconv.AppendUint(b, uint64(n), 10)
	}
	return string(b)
}

// MarshalText returns String.
func (o OID) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// UnmarshalText reads the written form; empty text is no OID.
func (o *OID) UnmarshalText(text []byte) (err error) {
	*o = nil
	if len(text) > 0 {
		*o, err = ParseOID(string(text))
	}
	return err
}

// Compare returns -1, 0 or 1 as o comes before, is, or comes after p in
// lexicographic order: that of walks.
func (o OID) Compare(p OID) int { return slices.Compare(o, p) }

// HasPrefix reports whether o is p or below it.
func (o OID) HasPrefix(p OID) bool { return len(o) >= len(p) && slices.Equal(o[:len(p)], p) }

// Append returns o with more sub-identifiers, in memory of its own.
func (o OID) Append(more ...uint32) OID { return append(o[:len(o):len(o)], more...) }

// size is how many octets the contents of the encoded OID take.
func (o OID) size() int {
	if len(o) < 2 {
		return 0
	}
	n := subSize(uint64(o[0])*40 + uint64(o[1]))
	for _, s := range o[2:] {
		n += subSize(uint64(s))
	}
	return n
}

func subSize(n uint64) int {
	size := 1
	for n >>= 7; n > 0; n >>= 7 {
		size++
	}
	return size
}

// sortOIDs returns list in lexicographic order without those below another.
func sortOIDs(list []OID) []OID {
	list = slices.SortedFunc(slices.Values(list), OID.Compare)
	return slices.CompactFunc(list, func(a, b OID) bool { return b.HasPrefix(a) })
}

// VarBind is an instance and its value.
//
// Spec: RFC 3416 §3 (VarBind).
type VarBind struct {
	OID   OID
	Value Value
}

func compareVarBind(v VarBind, o OID) int { return cmp.Compare(v.OID.Compare(o), 0) }
