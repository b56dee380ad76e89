package store

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestUser_RoundTrip(t *testing.T) {
	for _, name := range []string{"", "kim", "3:a:b", principalPrefix + "5:users", "a" + grantsSeparator + "{}"} {
		for _, u := range []User{
			{Principal: mqtt.Identity{Mountpoint: "m", Name: name}.Principal()},
			{Principal: mqtt.Identity{Mountpoint: "m", Name: name}.Principal(), Owned: true, Grants: "{}"},
			{mqtt.Identity{Mountpoint: "m", Source: "users", Name: name, Generation: 7}.Principal(), true, "{}", "ended", 9, 0},
			{Principal: mqtt.Identity{Mountpoint: "m", Source: "users", Name: name}.Principal(), Limits: 15},
		} {
			if got := ParseUser("m", u.Encode()); got != u {
				t.Errorf("got %+v, want %+v", got, u)
			}
		}
	}
}

func TestUser_FormOfEarlierVersions(t *testing.T) {
	u := User{Principal: mqtt.Identity{Name: "kim"}.Principal(), Owned: true, Grants: "{}", Ended: "x"}
	if got := u.Encode(); got != "\x00=kim\x00\x01{}" {
		t.Errorf("got %q", got)
	}
}

func TestPublisher_RoundTrip(t *testing.T) {
	kim := mqtt.Identity{Mountpoint: "m", Source: "jwt.main", Name: "kim"}.Principal()
	for _, m := range []mqtt.Message{
		{Publisher: mqtt.SessionKey{Mountpoint: "m"}},
		{Trace: &mqtt.Trace{ID: [16]byte{0, 'p'}, Routed: 3}},
		{Publisher: mqtt.SessionKey{Mountpoint: "m"}, Owner: kim, Permit: &mqtt.Permit{}, Trace: &mqtt.Trace{Span: [8]byte{2}}},
		{Owner: kim, Retain: true},
		{Owner: kim, KeepOwner: true},
		{Owner: kim, Permit: &mqtt.Permit{}},
		{Owner: kim, Permit: &mqtt.Permit{Request: mqtt.Request{Topic: "a", QoS: 2, Retain: true}, ClientID: "c", Listener: "tcp.default",
			Address: netip.IPv6Loopback(), Grants: "{}", Certificate: "ab", ByRules: true}},
	} {
		text, got := string(AppendPublisher(nil, &m)), mqtt.Message{Retain: m.Retain}
		if ParsePublisher(text, &got); !reflect.DeepEqual(got, m) || len(text) != PublisherLen(&m) {
			t.Errorf("got %+v, want %+v", got, m)
		}
		for n := range len(text) {
			ParsePublisher(text[:n], new(mqtt.Message)) // must not panic
		}
	}
	var old mqtt.Message
	if ParsePublisher("m\x00o\x00p", &old); old.Publisher.Mountpoint != "m" || old.Owner.IsZero() {
		t.Errorf("a hash of an earlier version is read as %+v", old)
	}
}
