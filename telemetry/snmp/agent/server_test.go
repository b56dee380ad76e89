package agent

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gosnmp/gosnmp"
	"github.com/lunemq/lunemq/telemetry/snmp/ber"
)

const (
	get  = gosnmp.GetRequest
	next = gosnmp.GetNextRequest
	bulk = gosnmp.GetBulkRequest
	set  = gosnmp.SetRequest
)

func TestRequests(t *testing.T) {
	r := newRig(t, usual...)
	b := demoBase
	one := asker{&gosnmp.GoSNMP{Version: gosnmp.Version1, Community: "geheim"}}
	two, three := v2c("geheim"), r.ops()
	both := []asker{two, three}
	for _, c := range []struct {
		askers []asker
		tag    gosnmp.PDUType
		oids   string
		want   string
	}{
		{[]asker{one, two, three}, get, "1.3.6.1.2.1.1.3.0 1.3.6.1.2.1.1.5.0 " + b + ".1.4.0", "1.3.6.1.2.1.1.3.0=9000 1.3.6.1.2.1.1.5.0=lunemq@127.0.0.1 ~.1.4.0=-5"},
		{[]asker{one, two, three}, get, b + ".1.1.0 " + b + ".1.3.0 " + b + ".1.7.0 " + b + ".1.6.0", "~.1.1.0=4294967295 ~.1.3.0=4294967295 ~.1.7.0=192.0.2.1 ~.1.6.0=.1.3.6.1.4.1.4294967295"},
		{[]asker{one, two, three}, get, "", ""},
		{both, get, b + ".1.2.0 " + b + ".1.2.1 " + b + ".9", "~.1.2.0=18446744073709551615 ~.1.2.1=NoSuchInstance ~.9=NoSuchObject"},
		{[]asker{one}, get, b + ".1.1.0 " + b + ".1.2.0", "NoSuchName@2 ~.1.1.0=Null ~.1.2.0=Null"},
		{[]asker{one}, get, b + ".9", "NoSuchName@1 ~.9=Null"},
		{both, next, b + ".1 " + b + ".1.1.0 1.3.6.1.2.1.1.7.0 1.3.6.1.6.3.15.1.1.6.0", "~.1.1.0=4294967295 ~.1.2.0=18446744073709551615 1.3.6.1.2.1.11.1.0=%d 1.3.6.1.6.3.15.1.1.6.0=EndOfMibView"},
		{[]asker{one}, next, b + ".1.1.0 " + b + ".1.8.0", "~.1.3.0=4294967295 ~.2.1.1.1=0"},
		{[]asker{one}, next, b + ".1.1.0 1.3.6.1.6.3.15.1.1.6.0", "NoSuchName@2 ~.1.1.0=Null 1.3.6.1.6.3.15.1.1.6.0=Null"},
		{both, bulk, b + ".2.1.1 1.3.6.1.6.3.15.1.1.4.0", "~.2.1.1.1=0 1.3.6.1.6.3.15.1.1.5.0=0 ~.2.1.1.2=1 1.3.6.1.6.3.15.1.1.6.0=0 ~.2.1.1.3=2 1.3.6.1.6.3.15.1.1.6.0=EndOfMibView ~.2.1.1.4=3 1.3.6.1.6.3.15.1.1.6.0=EndOfMibView ~.2.1.1.5=4 1.3.6.1.6.3.15.1.1.6.0=EndOfMibView"},
		{both, bulk, "1.3.6.1.6.3.15.1.1.5.0 2.1", "1.3.6.1.6.3.15.1.1.6.0=0 2.1=EndOfMibView 1.3.6.1.6.3.15.1.1.6.0=EndOfMibView 2.1=EndOfMibView"},
		{both, set, b + ".1.4.0=x 1.3.6.1.2.1.1.4.0=y", "NotWritable@1 ~.1.4.0=x 1.3.6.1.2.1.1.4.0=y"},
		{[]asker{one}, set, b + ".1.4.0=x", "NoSuchName@1 ~.1.4.0=x"},
		{both, set, "", ""},
	} {
		for _, a := range c.askers {
			want := c.want
			if strings.Contains(want, "%d") {
				want = fmt.Sprintf(want, r.counters.get(inPkts)+1)
			}
			if got := r.ask(a, c.tag, strings.Fields(c.oids)...); got != want {
				t.Errorf("version %s, %s %s:\n got %s\nwant %s", a.Version, c.tag, c.oids, got, want)
			}
		}
	}
	if s := r.counters.stats(); s.Panics+s.ParseErrors+s.SilentDrops > 0 || s.BadCommunityUses != 3 || s.OutPackets != s.InPackets {
		t.Errorf("%+v\n%s", s, &r.log)
	}
}

// TestBulk_NonRepeaters: those that come first are walked once. gosnmp keeps 8
// bits of their number.
func TestBulk_NonRepeaters(t *testing.T) {
	r := newRig(t, usual...)
	for _, a := range []asker{v2c("geheim"), r.ops()} {
		for n, want := range map[uint8]string{
			0: "~.1.1.0=4294967295 ~.2.1.1.1=0 ~.1.2.0=18446744073709551615 ~.2.1.1.2=1",
			1: "~.1.1.0=4294967295 ~.2.1.1.1=0 ~.2.1.1.2=1",
			2: "~.1.1.0=4294967295 ~.2.1.1.1=0",
			9: "~.1.1.0=4294967295 ~.2.1.1.1=0",
		} {
			if got := r.words(r.decode(a, r.handle(r.now, manager, r.encode(a, bulk, n, 2, demoBase+".1", demoBase+".2")))); got != want {
				t.Errorf("%d: %s", n, got)
			}
		}
	}
	// non-repeaters 257 and -1, max-repetitions -5 and 2^31-1, which gosnmp's
	// encoder cannot write.
	a := v2c("geheim")
	plain := r.encode(a, bulk, 1, 1, demoBase+".1", demoBase+".2")
	m, err := ber.Peek(plain)
	if err != nil {
		t.Fatal(err)
	}
	p, err := ber.PeekPDU(m.PDU)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		non, max int32
		want     string
	}{
		{257, 1, "~.1.1.0=4294967295 ~.2.1.1.1=0"},
		{-1, 1, "~.1.1.0=4294967295 ~.2.1.1.1=0"},
		{1, -5, "~.1.1.0=4294967295"},
		{257, 1<<31 - 1, "~.1.1.0=4294967295 ~.2.1.1.1=0"},
	} {
		pdu := ber.AppendInt(ber.AppendInt(ber.AppendInt(nil, 7), c.non), c.max)
		pdu = ber.Append(pdu, ber.TagSequence, p.VarBinds)
		msg := ber.Append(ber.AppendInt(nil, 1), ber.TagOctetString, []byte("geheim"))
		msg = ber.Append(nil, ber.TagSequence, ber.Append(msg, 0xa5, pdu))
		if got := r.words(r.decode(a, r.handle(r.now, manager, msg))); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// TestRequestID_Negative: managers whose identifiers use all 32 bits get them
// back, with an error index of any size.
func TestRequestID_Negative(t *testing.T) {
	r := newRig(t, usual...)
	for _, id := range []int32{0, 1, 1<<31 - 1, -1, -100, -1 << 31} {
		for _, version := range []gosnmp.SnmpVersion{gosnmp.Version1, gosnmp.Version2c} {
			a := asker{&gosnmp.GoSNMP{Version: version, Community: "geheim"}}
			msg, err := ber.PatchMessage(r.encode(a, get, 0, 0, "1.3.6.1.2.1.1.5.0"), id, 0)
			if err != nil {
				t.Fatal(err)
			}
			reply := r.handle(r.now, manager, msg)
			m, err := ber.Peek(reply)
			p, err2 := ber.PeekPDU(m.PDU)
			if err != nil || err2 != nil || p.RequestID != id || r.words(r.decode(a, reply)) != "1.3.6.1.2.1.1.5.0=lunemq@127.0.0.1" {
				t.Errorf("%d: %+v, %v, %v", id, p, err, err2)
			}
		}
	}
	a := asker{&gosnmp.GoSNMP{Version: gosnmp.Version1, Community: "geheim"}}
	oids := make([]string, 300)
	for i := range oids {
		oids[i] = "1.3.6.1.2.1.1.7.0"
	}
	oids[299] = "1.3.6.1.2.1.1.7.1"
	reply := r.handle(r.now, manager, r.encode(a, get, 0, 0, oids...))
	m, err := ber.Peek(reply)
	p, err2 := ber.PeekPDU(m.PDU)
	if err != nil || err2 != nil || p.Index != 300 || p.Status != int32(gosnmp.NoSuchName) {
		t.Errorf("%+v, %v, %v", p, err, err2)
	}
}

// TestDenials: the log says why a manager gets no answer, once a minute.
func TestDenials(t *testing.T) {
	r := newRig(t, usual...)
	ask := func(a asker) { r.handle(r.now, manager, r.encode(a, get, 0, 0, "1.3.6.1.2.1.1.5.0")) }
	for range 3 {
		ask(v2c("public"))
	}
	r.now = r.now.Add(time.Minute)
	ask(r.ops())
	ask(r.user("ops", "sha256:another horse", "aes:"+secretTwo))
	got := r.log.String()
	if strings.Count(got, "\n") != 2 || !strings.Contains(got, "source=192.0.2.7 reason=\"unknown community") || !strings.Contains(got, "does not match snmp.user.NAME.auth") {
		t.Error(got)
	}
}

// TestCommunity_Silence: a wrong community, and a right one from another address, get no answer.
func TestCommunity_Silence(t *testing.T) {
	r := newRig(t, append(usual, "snmp.community.other=other", "snmp.community.other.sources=198.51.100.0/24", "snmp.community.other.view="+demoBase+".1")...)
	ask := func(community string) []byte { return r.encode(v2c(community), get, 0, 0, "1.3.6.1.2.1.1.5.0") }
	r.silent(badCommunityNames, manager, ask("public"))
	r.silent(badCommunityNames, manager, ask(""))
	r.silent(badCommunityNames, manager, ask("geheim2"))
	elsewhere := netip.MustParseAddr("198.51.100.9")
	r.silent(badCommunityNames, manager, ask("other"))
	r.silent(badCommunityNames, elsewhere, ask("geheim"))
	if got := r.words(r.decode(v2c("other"), r.handle(r.now, elsewhere, ask("other")))); got != "1.3.6.1.2.1.1.5.0=NoSuchObject" {
		t.Error(got)
	}
	if r.handle(r.now, netip.MustParseAddr("::ffff:192.0.2.7"), ask("geheim")) == nil {
		t.Error("an IPv4 address that looks like an IPv6 one is another")
	}
	r.silent(unlisted, netip.MustParseAddr("203.0.113.1"), ask("geheim"))
	r.silent(unlisted, netip.MustParseAddr("2001:db8::1"), ask("geheim"))
	if r.counters.get(outPkts) != 2 {
		t.Errorf("%+v", r.counters.stats())
	}
}

// TestView: objects outside the view look as if they did not exist.
func TestView(t *testing.T) {
	r := newRig(t, append(usual, "snmp.community.part=part", "snmp.community.part.sources=any",
		"snmp.community.part.view=1.3.6.1.2.1.1.3.0,1.3.6.1.2.1.1.5,"+demoBase+".2.1.2", "snmp.v1=on",
		"snmp.user.part.auth=sha:"+secretOne, "snmp.user.part.view=1.3.6.1.2.1.1.3.0,1.3.6.1.2.1.1.5,"+demoBase+".2.1.2")...)
	b := demoBase
	for _, a := range []asker{v2c("part"), r.user("part", "sha:"+secretOne, "")} {
		for _, c := range []struct {
			tag        gosnmp.PDUType
			oids, want string
		}{
			{get, "1.3.6.1.2.1.1.3.0 1.3.6.1.2.1.1.1.0 " + b + ".2.1.1.1 " + b + ".2.1.2.1 " + b + ".2.1.2.21", "1.3.6.1.2.1.1.3.0=9000 1.3.6.1.2.1.1.1.0=NoSuchObject ~.2.1.1.1=NoSuchObject ~.2.1.2.1=100 ~.2.1.2.21=NoSuchInstance"},
			{next, "1.3 1.3.6.1.2.1.1.3.0 1.3.6.1.2.1.1.5.0 " + b + ".2.1.2.20", "1.3.6.1.2.1.1.3.0=9000 1.3.6.1.2.1.1.5.0=lunemq@127.0.0.1 ~.2.1.2.1=100 ~.2.1.2.20=EndOfMibView"},
			{bulk, "1.3", "1.3.6.1.2.1.1.3.0=9000 1.3.6.1.2.1.1.5.0=lunemq@127.0.0.1 ~.2.1.2.1=100 ~.2.1.2.2=101 ~.2.1.2.3=102"},
			{set, b + ".2.1.1.1=x", "NoAccess@1 ~.2.1.1.1=x"},
			{set, b + ".2.1.2.1=x", "NotWritable@1 ~.2.1.2.1=x"},
		} {
			if got := r.ask(a, c.tag, strings.Fields(c.oids)...); got != c.want {
				t.Errorf("version %s, %s %s: %s", a.Version, c.tag, c.oids, got)
			}
		}
	}
	one := asker{&gosnmp.GoSNMP{Version: gosnmp.Version1, Community: "part"}}
	if got := r.ask(one, get, "1.3.6.1.2.1.1.1.0"); got != "NoSuchName@1 1.3.6.1.2.1.1.1.0=Null" {
		t.Error(got)
	}
}

// TestVersions: version 1 is off unless wanted, and others are none.
func TestVersions(t *testing.T) {
	r := newRig(t, append(usual, "snmp.v1=off")...)
	one := asker{&gosnmp.GoSNMP{Version: gosnmp.Version1, Community: "geheim"}}
	r.silent(badVersions, manager, r.encode(one, get, 0, 0, "1.3.6.1.2.1.1.5.0"))
	r.silent(badVersions, manager, []byte{0x30, 3, 2, 1, 2})
	r.silent(parseErrs, manager, nil)
	r.engine = nil
	r.silent(badVersions, manager, r.encode((&rig{TB: t, engine: &Engine{id: "12345"}}).ops(), get, 0, 0, "1.3.6.1.2.1.1.5.0"))
	r = newRig(t, usual...)
	r.silent(unknownPDUHandlers, manager, r.encode(one, bulk, 0, 1, "1.3.6.1.2.1.1.5.0"))
	for _, tag := range []gosnmp.PDUType{gosnmp.GetResponse, gosnmp.Trap, gosnmp.InformRequest, gosnmp.SNMPv2Trap, gosnmp.Report} {
		b := r.encode(v2c("geheim"), get, 0, 0, "1.3.6.1.2.1.1.5.0")
		b[bytes.IndexByte(b, 0xa0)] = byte(tag)
		r.silent(unknownPDUHandlers, manager, b)
	}
}

// TestSize: an answer to GetBulk fits into a frame, a GET of too much returns tooBig, and answers
// are not longer than a manager of version 3 accepts.
func TestSize(t *testing.T) {
	r := newRig(t, usual...)
	long := strings.Repeat("x", 250)
	var rows []VarBind
	base, _ := ParseOID(demoBase)
	for i := range uint32(1000) {
		rows = append(rows, VarBind{base.Append(i + 1), OctetString(long)})
	}
	r.view = func(time.Time) Tree { return NewSorted(rows) }
	many := make([]string, 100)
	for i := range many {
		many[i] = fmt.Sprint(demoBase, ".", i+1)
	}
	for _, a := range []asker{v2c("geheim"), r.ops()} {
		reply := r.handle(r.now, manager, r.encode(a, bulk, 0, 1<<30, demoBase))
		if n := len(r.decode(a, reply).Variables); len(reply) > bulkSize || len(reply) < bulkSize-300 || n < 4 {
			t.Errorf("%d octets with %d variables", len(reply), n)
		}
		reply = r.handle(r.now, manager, r.encode(a, get, 0, 0, many[:50]...))
		if n := len(r.decode(a, reply).Variables); n != 50 || len(reply) > messageSize {
			t.Errorf("%d variables, %d octets", n, len(reply))
		}
		if got := r.ask(a, get, many...); got != "TooBig@0" {
			t.Errorf("%.100s", got)
		}
		if got := r.ask(a, next, many...); got != "TooBig@0" {
			t.Errorf("%.100s", got)
		}
		// No answer fits.
		huge := NewSorted([]VarBind{{base.Append(1), OctetString(strings.Repeat(long, 70))}})
		view := r.view
		r.view = func(time.Time) Tree { return huge }
		if got := r.ask(a, bulk, demoBase); got != "TooBig@0" {
			t.Errorf("%.100s", got)
		}
		r.view = view
	}
	one := asker{&gosnmp.GoSNMP{Version: gosnmp.Version1, Community: "geheim"}}
	if p := r.decode(one, r.handle(r.now, manager, r.encode(one, get, 0, 0, many...))); p.Error != gosnmp.TooBig || len(p.Variables) != 100 {
		t.Errorf("%s, %d variables", p.Error, len(p.Variables))
	}
	for _, size := range []uint32{484, 600, 1000, 1400} {
		a := r.ops()
		p := a.MkSnmpPacket(bulk, []gosnmp.SnmpPDU{{Name: demoBase, Type: gosnmp.Null}}, 0, 1000)
		p.MsgMaxSize, p.MsgID, p.RequestID = size, 1, 1
		p.SecurityParameters.(*gosnmp.UsmSecurityParameters).PrivacyParameters = make([]byte, 8)
		msg, err := p.MarshalMsg()
		if err != nil {
			t.Fatal(err)
		}
		reply := r.handle(r.now, manager, msg)
		if n := len(r.decode(a, reply).Variables); len(reply) > int(size) || n == 0 || len(reply) < int(size)-300 {
			t.Errorf("%d: %d octets with %d variables", size, len(reply), n)
		}
	}
	// A refused SET is returned unchanged, if the manager accepts that size.
	a := r.ops()
	p := a.MkSnmpPacket(set, []gosnmp.SnmpPDU{{Name: demoBase, Type: gosnmp.OctetString, Value: strings.Repeat(long, 4)}}, 0, 0)
	p.MsgMaxSize, p.MsgID, p.RequestID = 484, 1, 1
	p.SecurityParameters.(*gosnmp.UsmSecurityParameters).PrivacyParameters = make([]byte, 8)
	msg, err := p.MarshalMsg()
	if err != nil {
		t.Fatal(err)
	}
	if reply := r.handle(r.now, manager, msg); len(reply) > 484 || r.words(r.decode(a, reply)) != "TooBig@0" {
		t.Errorf("%d octets", len(reply))
	}
	if s := r.counters.stats(); s.SilentDrops > 0 || s.Panics > 0 {
		t.Errorf("%+v\n%s", s, &r.log)
	}
	// What version 1 would have to send back is too long in every form.
	r.silent(silentDrops, manager, r.encode(one, get, 0, 0, slices.Repeat(many, 10)...))
}

// TestSet_Echo: values that gosnmp reads but does not write come back as null.
func TestSet_Echo(t *testing.T) {
	r := newRig(t, usual...)
	a := v2c("geheim")
	plain := r.encode(a, set, 0, 0, "1.3.6.1.2.1.1.4.0")
	at := bytes.LastIndex(plain, []byte{5, 0})
	for _, value := range [][]byte{{0x40, 0}, {0x02, 5, 1, 0, 0, 0, 0}, {0x41, 9, 1, 0, 0, 0, 0, 0, 0, 0, 0}, {0x07, 1, 0}, {0x44, 0}, {0x06, 0}, {0x80, 0}} {
		m, _ := ber.Peek(plain)
		p, _ := ber.PeekPDU(m.PDU)
		name := p.VarBinds[2 : len(p.VarBinds)-2]
		pdu := ber.AppendInt(ber.AppendInt(ber.AppendInt(nil, 7), 0), 0)
		pdu = ber.Append(pdu, ber.TagSequence, ber.Append(nil, ber.TagSequence, append(bytes.Clone(name), value...)))
		msg := ber.Append(ber.AppendInt(nil, 1), ber.TagOctetString, []byte("geheim"))
		msg = ber.Append(nil, ber.TagSequence, ber.Append(msg, 0xa3, pdu))
		reply := r.handle(r.now, manager, msg)
		if reply == nil {
			continue // gosnmp does not accept all of them
		}
		if p := r.decode(a, reply); p.Error != gosnmp.NotWritable || p.ErrorIndex != 1 || len(p.Variables) != 1 {
			t.Errorf("% x (%d): %s", value, at, r.words(p))
		}
	}
	if s := r.counters.stats(); s.Panics > 0 || s.OutPackets < 5 {
		t.Errorf("%+v\n%s", s, &r.log)
	}
}

// TestPanic_Decoder: a decoder that panics costs the answer, not the agent.
func TestPanic_Decoder(t *testing.T) {
	r := newRig(t, usual...)
	sound := r.unmarshal
	r.unmarshal = func(*gosnmp.GoSNMP, []byte, bool) (*gosnmp.SnmpPacket, error) { panic("no decoder") }
	r.silent(panics, manager, r.encode(v2c("geheim"), get, 0, 0, "1.3.6.1.2.1.1.5.0"))
	r.silent(panics, manager, r.encode(r.ops(), get, 0, 0, "1.3.6.1.2.1.1.5.0"))
	if !strings.Contains(r.log.String(), "no decoder") {
		t.Error(&r.log)
	}
	r.unmarshal = sound
	if got := r.ask(v2c("geheim"), get, "1.3.6.1.2.1.1.5.0"); got != "1.3.6.1.2.1.1.5.0=lunemq@127.0.0.1" {
		t.Error(got)
	}
}

// TestDecoder_NoTrapUsers: no decoder has a table of trap users, with which gosnmp can panic.
func TestDecoder_NoTrapUsers(t *testing.T) {
	a := New(Options{Dir: t.TempDir(), Name: "lunemq@127.0.0.1", View: func(time.Time) Tree { return demo() }})
	defer a.Close(t.Context())
	if err := a.Apply(*config(t, usual...)); err != nil {
		t.Fatal(err)
	}
	decoders := []*gosnmp.GoSNMP{a.server.plain}
	for _, u := range a.server.access.users {
		decoders = append(decoders, u.decoder)
	}
	if len(decoders) < 2 {
		t.Fatal("no user has a decoder")
	}
	for _, d := range decoders {
		if d.GetTrapSecurityParametersTable() != nil {
			t.Errorf("a table of trap users is set: %+v", d)
		}
	}
}

// TestPanic: a tree that panics costs the answer, not the agent.
func TestPanic(t *testing.T) {
	r := newRig(t, usual...)
	view := r.view
	r.view = func(time.Time) Tree { panic("no view") }
	r.silent(panics, manager, r.encode(v2c("geheim"), get, 0, 0, "1.3.6.1.2.1.1.5.0"))
	r.silent(panics, manager, r.encode(r.ops(), get, 0, 0, "1.3.6.1.2.1.1.5.0"))
	if !strings.Contains(r.log.String(), "no view") {
		t.Error(&r.log)
	}
	r.view = view
	r.decode(v2c("geheim"), r.handle(r.now, manager, r.encode(v2c("geheim"), get, 0, 0, "1.3.6.1.2.1.1.5.0")))
}

// TestRate: each source has its own limit.
func TestRate(t *testing.T) {
	r := newRig(t, append(usual, "snmp.rate_limit=20", "snmp.community.c.sources=any")...)
	ask := r.encode(v2c("geheim"), get, 0, 0, "1.3.6.1.2.1.1.5.0")
	burst := func(from string) (n int) {
		for range 1000 {
			if r.handle(r.now, netip.MustParseAddr(from), ask) != nil {
				n++
			}
		}
		return n
	}
	if a, b, c := burst("192.0.2.7"), burst("192.0.2.8"), burst("2001:db8::1"); a != 200 || b != 200 || c != 200 {
		t.Errorf("%d, %d, %d answers at once", a, b, c)
	}
	if n := burst("2001:db8::ffff:2"); n != 0 {
		t.Errorf("another address of the same network has %d more", n)
	}
	r.now = r.now.Add(3 * time.Second)
	if n := burst("192.0.2.7"); n != 60 {
		t.Errorf("%d answers after three seconds", n)
	}
	if got := r.counters.get(limited); got != 5000-660 {
		t.Errorf("%d ignored", got)
	}
	// Further sources share a bucket, and those with their own keep it.
	for i := range 100 {
		burst(fmt.Sprintf("10.0.0.%d", i))
	}
	if n := len(r.sources.buckets); n > 8 {
		t.Errorf("%d buckets", n)
	}
	if n := burst("10.0.1.1"); n != 0 {
		t.Errorf("a stranger has %d answers more than all strangers", n)
	}
	r.now = r.now.Add(time.Minute)
	if n, m := burst("10.0.1.1"), burst("10.0.1.2"); n != 200 || m != 200 {
		t.Errorf("%d and %d answers when the others have been silent", n, m)
	}
}
