package acl

import "testing"

// TestRule_DenyOverlaps: a deny rule matches each subscription through which one of its topics could be read.
func TestRule_DenyOverlaps(t *testing.T) {
	id := &Identity{Username: "ann"}
	for _, tt := range []struct {
		rule, sent string
		want       bool
	}{
		{"a/b", "#", true}, {"a/b", "+/+", true}, {"a/b", "a/b/#", true}, {"a/#", "a", true}, {"a/+", "+/b", true},
		{"a/b", "$share/g/a/+", true}, {"a/%u", "a/+", true}, {"a/%u", "a/ann", true},
		{"a/%u", "a/bob", false}, {"a/b", "a", false}, {"a/b", "a/b/+", false}, {"a/b", "+", false}, {"$SYS/a", "#", false},
	} {
		g := Grants{Rules: []Rule{{Filter: tt.rule, Read: true, Deny: true}}}
		if got := g.Compiled().Subscribe(&Query{ID: id}, tt.sent, 0) == 0; got != tt.want {
			t.Errorf("%s and %s: got %t", tt.rule, tt.sent, got)
		}
	}
}

func TestGrants_Encode(t *testing.T) {
	for _, g := range []*Grants{nil, {}, {Roles: []string{"a\x00\x01"}, Rules: []Rule{{Filter: "a", Write: true, QoS: 2, OnlyRetained: true}}}} {
		if back := DecodeGrants(g.Encode()); !back.Equal(g) {
			t.Errorf("%+v became %+v", g, back)
		}
	}
	if g := DecodeGrants(`{"roles":["a"],"rules":1}`); !g.Equal(new(Grants)) {
		t.Errorf("a damaged text grants %+v", g)
	}
}
