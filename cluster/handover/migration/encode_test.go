package migration

import (
	"reflect"
	"testing"

	"github.com/lunemq/lunemq/cluster/membership"
)

// TestEncode: records and messages are read as they were written. Without their end they are refused.
func TestEncode(t *testing.T) {
	paths := Paths{3: {By: Former{1, 8}, Line: 300}, 9: {By: Former{2, 1 << 50}, Missed: allMissed}}
	for _, want := range []Record{
		{ID: 7, Next: 2, Paths: Paths{}, Onward: []Node{3, 9}},
		{ID: 1 << 60, Loop: 1, Paths: paths, Former: []Former{{1, 7}, {1 << 40, 9}}},
		{Paths: Paths{}, Arrival: &Arrival{ID: 8, From: 1, Paths: paths, Former: []Former{{2, 5}}}},
	} {
		b := want.Append(nil)
		if got, err := ParseRecord(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
		for n := range b {
			if got, err := ParseRecord(b[:n]); err == nil && (want.Arrival == nil || got.Arrival != nil) {
				t.Errorf("the first %d bytes of %+v are read as %+v", n, want, got)
			}
		}
	}
	for _, bad := range [][]byte{
		(&Record{Loop: 1}).Append(nil), // without an earlier owner
		append((&Record{Arrival: &Arrival{ID: 8}}).Append(nil), 0),
	} {
		if got, err := ParseRecord(bad); err == nil {
			t.Errorf("%x is read as %+v", bad, got)
		}
	}
	want := &Message{Type: Ready, Client: "a\x00client", ID: 1, Node: 2, Member: 3, Number: 1 << 40, Run: 9, Paths: paths, Former: []Former{{4, 5}}, Except: []Node{6}}
	want.Body = Payload{Waited: 1, Owner: []byte("owner"), Session: []byte("session"), Marks: map[Node]membership.Seq{1: 2}}
	b := want.Marshal()
	if got, err := ParseMessage(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	for n := range b {
		if got, err := ParseMessage(b[:n]); err == nil {
			t.Errorf("the first %d bytes are read as %+v", n, got)
		}
	}
	for _, bad := range []Message{{}, {Type: Fetched + 1}, {Type: Announce}} {
		if _, err := ParseMessage(bad.Marshal()); err == nil {
			t.Errorf("%+v is accepted", bad)
		}
	}
}

// TestParseMessage_Compatibility: the encodings of this and later versions are accepted.
func TestParseMessage_Compatibility(t *testing.T) {
	want := &Message{Type: Subscribed, Client: "c", ID: 7, Paths: Paths{}, Body: Payload{Session: []byte("s")}}
	for name, b := range map[string]string{
		"version 1":        "\xa4\x01\x0f\x02\x41c\x03\x07\x0b\xa1\x03\x41s",
		"unknown field 99": "\xa5\x01\x0f\x02\x41c\x03\x07\x0b\xa1\x03\x41s\x18\x63\x82\x01\x02",
	} {
		if got, err := ParseMessage([]byte(b)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v, want %+v", name, got, err, want)
		}
	}
}
