package store

import (
	"encoding/hex"
	"net/netip"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// The Owner and the Permit of a message are stored and replicated as a suffix of its publisher's mountpoint: ownerMark,
// then fields. A new part of the record would make it unreadable for nodes of an earlier version during a rolling
// upgrade. Those keep the suffix as part of the mountpoint, and only fail to apply No Local to such a message.
const (
	ownerMark = "\x00p"
	// A Trace comes before that suffix: traceMark, then hexadecimal digits.
	traceMark = "\x00t"
	// Earlier versions wrote hashMark, then 2 bytes of a hash of the user name.
	hashMark = "\x00o"

	permitByRules = 1 << 3 // above the bits of RequestFlags
)

// PublisherLen returns the number of bytes that AppendPublisher appends.
func PublisherLen(m *mqtt.Message) int {
	if !m.StoresOwner() && m.Trace == nil {
		return len(m.Publisher.Mountpoint)
	}
	return len(AppendPublisher(make([]byte, 0, 256), m))
}

// AppendPublisher appends the stored form of m.Publisher.Mountpoint, m.Trace, m.Owner and m.Permit, without a length.
func AppendPublisher(b []byte, m *mqtt.Message) []byte {
	b = append(b, m.Publisher.Mountpoint...)
	if m.Trace != nil {
		b = hex.AppendEncode(append(b, traceMark...), m.Trace.Append(make([]byte, 0, mqtt.TraceSize)))
	}
	if !m.StoresOwner() {
		return b
	}
	id := m.Owner.Identity()
	b = appendIdentity(appendTexts(append(b, ownerMark...), id.Mountpoint), id)
	p := m.Permit
	if p == nil {
		return b
	}
	flags := uint64(RequestFlags(&p.Request))
	if p.ByRules {
		flags |= permitByRules
	}
	address, _ := p.Address.MarshalText() // cannot fail
	return appendTexts(appendNumber(b, flags), p.Request.Topic, p.ClientID, p.Listener, string(address), p.Grants, p.Certificate)
}

// ParsePublisher reads what AppendPublisher has written into m, whose Retain must be set already. m then refers to s.
func ParsePublisher(s string, m *mqtt.Message) {
	m.Publisher.Mountpoint = s
	if s == "" {
		return
	}
	parseOwner(s, m)
	if mountpoint, digits, found := strings.Cut(m.Publisher.Mountpoint, traceMark); found {
		if raw, err := hex.DecodeString(digits); err == nil && len(raw) == mqtt.TraceSize {
			m.Publisher.Mountpoint, m.Trace = mountpoint, mqtt.ParseTrace(raw)
		}
	}
}

// parseOwner moves the owner and the permit from m.Publisher.Mountpoint, which is s, to their fields.
func parseOwner(s string, m *mqtt.Message) {
	mountpoint, suffix, found := strings.Cut(s, ownerMark)
	if !found || suffix == "" {
		if at := len(s) - len(hashMark) - 2; at >= 0 && strings.HasPrefix(s[at:], hashMark) {
			hash := int(s[len(s)-2])<<8 | int(s[len(s)-1])
			m.Publisher.Mountpoint, m.Owner = s[:at], mqtt.Identity{Mountpoint: s[:at], Name: "#" + strconv.Itoa(hash)}.Principal()
			m.KeepOwner = !m.Retain
		}
		return
	}
	f := fields{rest: suffix}
	owner := f.principal(f.text())
	if f.invalid || owner.IsZero() {
		return
	}
	m.Publisher.Mountpoint, m.Owner = mountpoint, owner
	if f.rest == "" {
		m.KeepOwner = !m.Retain
		return
	}
	flags := f.number()
	m.Permit = &mqtt.Permit{ByRules: flags&permitByRules != 0}
	if r := ParseRequest(byte(flags&^permitByRules), f.text()); r != nil {
		m.Permit.Request = *r
	}
	m.Permit.ClientID, m.Permit.Listener = f.text(), f.text()
	m.Permit.Address, _ = netip.ParseAddr(f.text()) // "" for a Unix socket
	m.Permit.Grants, m.Permit.Certificate = f.text(), f.text()
}

// fields reads numbers and texts. A number is decimal and ends with ":", and a text follows its length.
type fields struct {
	rest    string
	invalid bool
}

func appendNumber(b []byte, n uint64) []byte { return append(strconv.AppendUint(b, n, 10), ':') }

func appendTexts(b []byte, texts ...string) []byte {
	for _, s := range texts {
		b = append(appendNumber(b, uint64(len(s))), s...)
	}
	return b
}

// appendIdentity appends an identity without its mountpoint.
func appendIdentity(b []byte, id mqtt.Identity) []byte {
	return appendNumber(appendTexts(b, id.Source, id.Name), id.Generation)
}

func (f *fields) number() uint64 {
	digits, rest, found := strings.Cut(f.rest, ":")
	n, err := strconv.ParseUint(digits, 10, 64)
	f.rest = rest
	if !found || err != nil {
		f.invalid = true
		return 0
	}
	return n
}

func (f *fields) text() (s string) {
	if n := f.number(); n > uint64(len(f.rest)) {
		f.invalid = true
	} else {
		s, f.rest = f.rest[:n], f.rest[n:]
	}
	return s
}

func (f *fields) principal(mountpoint string) mqtt.Principal {
	return mqtt.Identity{Mountpoint: mountpoint, Source: f.text(), Name: f.text(), Generation: f.number()}.Principal()
}
