package users

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt/acl/acltest"
)

// emqxRoles returns the roles of an acl.conf in their order.
func emqxRoles(t *testing.T, text string) (roles []*role) {
	x, err := readEMQXACL("f", text, false)
	if err != nil {
		t.Fatal(err)
	}
	for i := range len(x.roles) {
		roles = append(roles, x.roles[fmt.Sprintf("%s%04d", emqxRolePrefix, i+1)])
	}
	return roles
}

func TestEMQXACL_MergingChangesNoDecision(t *testing.T) {
	rng := acltest.NewRandom()
	name := func() string { return rng.Pick("a", "b", "c") + "/" + rng.Pick("a", "b", "c") }
	filter := func() string { return rng.Pick(name(), name(), "+/a", "b/+", "c/#") }
	for range 200 {
		text := strings.Repeat(`{allow, all, all, ["other"]}.`+"\n", separateRoles)
		var separate []*role
		for range 25 {
			line := fmt.Sprintf("{%s, %s, %s, [%q]}.\n", rng.Pick("allow", "deny"), rng.Pick("all", "all", `{user, "ann"}`, `{user, "bob"}`),
				rng.Pick("publish", "subscribe", "all"), rng.Pick("", "", "eq ")+filter())
			text, separate = text+line, append(separate, emqxRoles(t, line)...)
		}
		id := acltest.Identity{Username: "ann"}
		got, want := policyWith(id, emqxRoles(t, text)...), policyWith(id, separate...)
		for range 30 {
			for a, topic := range map[action]string{send: name(), receive: name(), subscribePattern: rng.Pick("", "$share/g/") + filter()} {
				if got, want := got.decide(a, topic, nil), want.decide(a, topic, nil); got.Decision != want.Decision {
					t.Fatalf("action %d on %s: got %v, want %v for\n%s", a, topic, got, want, text)
				}
			}
		}
	}
}

func TestEMQXACL_RolesDoNotGrowWithRules(t *testing.T) {
	for _, lines := range []string{
		`{deny, all, all, ["N/secret"]}. {allow, all, all, ["N/#"]}.`,
		`{allow, {user, "uN"}, all, ["N/#"]}. {allow, all, subscribe, ["N/status"]}.`,
	} {
		var text strings.Builder
		for i := range 500 {
			text.WriteString(strings.ReplaceAll(lines, "N", fmt.Sprint(i)) + "\n")
		}
		if n := len(policyWith(acltest.Identity{Username: "u77"}, emqxRoles(t, text.String())...).roles); n > separateRoles {
			t.Errorf("%s: a client has %d roles", lines, n)
		}
	}
}
