package acl

import (
	"cmp"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl/acltest"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

func TestMosquittoFormat(t *testing.T) {
	r, err := parseMosquitto("acl", `topic read public/#
pattern dev/id-%c/#
pattern read %u/#
pattern deny +/locked
user alice
topic #
topic deny plant/secret
topic read $SYS/broker/uptime
`)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		user, id, topic string
		want            access
		decision        hook.Decision
	}{
		{"", "a", "public/x", read, hook.OK},
		{"", "a", "public/x", write, hook.Next},
		{"bob", "a", "public/x", read, hook.Next}, // only for clients without a user name
		{"", "a", "/x", read, hook.Next},
		{"bob", "a", "bob", read, hook.OK},
		{"bob", "a", "bob/locked", read, hook.Deny},
		{"bob", "a", "dev/id-a/up", write, hook.OK},
		{"bob", "a", "dev/id-ab/up", write, hook.Next},
		{"bob", "+", "bob/x", read, hook.Next},
		{"$SYS", "a", "$SYS/broker/uptime", read, hook.Next},
		{"alice", "a", "plant/secret", read, hook.Deny},
		{"alice", "a", "plant/secret", write, hook.Deny},
		{"alice", "a", "plant/locked", read, hook.OK}, // her own lines decide first
		{"alice", "a", "$SYS/broker/uptime", read, hook.OK},
		{"alice", "a", "$SYS/broker/version", read, hook.Next},
	} {
		c := &hook.Client{Key: mqtt.SessionKey{ClientID: tt.id}, Username: tt.user, HasUser: tt.user != ""}
		if _, got := r.decide(tt.topic, tt.want, c); got != tt.decision {
			t.Errorf("%+v: got %d", tt, got)
		}
	}
}

func TestMosquittoFormat_InvalidLines(t *testing.T) {
	for _, line := range []string{"topic", "user", "topic Deny a", "topic deny\ta", "topic deny a # no", "pattern a#", "topics a"} {
		if _, err := parseMosquitto("acl", "topic a\n"+line); err == nil || !strings.Contains(err.Error(), "acl:2") {
			t.Errorf("%q: got %v", line, err)
		}
	}
}

func TestMosquittoFormat_SameAsLinearSearch(t *testing.T) {
	rng := acltest.NewRandom()
	for range 500 {
		text := randomFile(rng, []string{"read", "write", "readwrite", "deny"}, "a%c", "%u%c", "%ub")
		patterns, allow, deny, _ := readMosquitto("f", text)
		file, err := parseMosquitto("f", text)
		if err != nil {
			t.Fatal(err)
		}
		for range 50 {
			id, name, asked := rng.Identity(), rng.Name(), access(1+rng.IntN(2))
			if rng.OneIn(4) {
				name = rng.Filter() // as work queues ask
			}
			fill, wild := strings.NewReplacer("%u", id.Username, "%c", id.ClientID).Replace, topic.HasWildcard(id.Username+id.ClientID)
			matches := func(r rule) bool {
				return !wild && r.access&asked != 0 && (id.Username != "" || !strings.Contains(r.filter, "%u")) && topic.Match(fill(r.filter), name)
			}
			want := cmp.Or(-coveringLine(deny[id.Username], name, asked, nil), coveringLine(allow[id.Username], name, asked, nil),
				-firstLine(patterns.deny, matches),
				firstLine(patterns.allow, func(r rule) bool { return matches(r) && (r.filter[0] == '$') == (name[0] == '$') }))
			if got, permitted := file.mosquitto.decide(name, asked, clientWith(id)); got != max(want, -want) || permitted != (want > 0) {
				t.Fatalf("%+v, access %d to %q: got line %d, %t, want %d of\n%s", id, asked, name, got, permitted, want, text)
			}

			if wild { // no pattern applies to its messages
				continue
			}
			sent := rng.Filter()
			_, filter, _ := topic.Split(sent)
			want = cmp.Or(firstLine(deny[id.Username], func(r rule) bool { return r.filter == "#" && filter[0] != '$' }),
				firstLine(deny[id.Username], func(r rule) bool { return topic.Overlap(r.filter, filter) }),
				firstLine(patterns.deny, func(r rule) bool { return topic.Overlap(fill(r.filter), filter) }))
			cautious := strings.Contains(id.Username+id.ClientID, "$") // more may be withheld from such names
			if got := file.mosquitto.withholds(sent, clientWith(id)); got != want && (!cautious || got == 0) {
				t.Fatalf("%+v subscribes to %q: withheld by line %d, want %d of\n%s", id, sent, got, want, text)
			}
		}
	}
}
