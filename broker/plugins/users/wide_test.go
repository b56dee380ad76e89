package users

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/acl/acltest"
)

// The refusals are those of Mosquitto 2.0.11.
func TestDynamicSecurity_DenyCoversDollar(t *testing.T) {
	const all = "q # $share/g/q $SYS/# $SYS/x $share/g/$SYS/x $share/g/#"
	for filter, want := range map[string]string{
		"#": all, "+/#": all, "q": "q", "+/+/q": "$share/g/q", "+/x": "$SYS/x", "+/+/$SYS/#": "$share/g/$SYS/x",
		"$share/#": "$share/g/q $share/g/$SYS/x $share/g/#", "$share/+/+/x": "$share/g/$SYS/x",
	} {
		for _, a := range []action{subscribePattern, unsubscribePattern} {
			x, err := readDynamicSecurity("f", `{"roles":[{"rolename":"r","acls":[{"acltype":"`+actionNames[a]+`","topic":"`+filter+`"}]}]}`, true)
			if err != nil {
				t.Fatal(err)
			}
			p := policyWith(acltest.Identity{}, decode[role](encode(x.roles["r"])))
			var denied []string
			for sent := range strings.FieldsSeq(all) {
				if p.decide(a, sent, nil).Decision == hook.Deny {
					denied = append(denied, sent)
				}
			}
			if got := strings.Join(denied, " "); got != want {
				t.Errorf("%s %s denies %s, want %s", actionNames[a], filter, got, want)
			}
		}
	}
}

func TestEMQXACL_NoNameEscapesDeny(t *testing.T) {
	x, err := readEMQXACL("f", `{deny, all, all, ["c/${clientid}/lock", "u/${username}/lock"]}.`, false)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"a/b": true, "+/b": true, "a/+": true, "+": true, "#": true, "a+b": false, "a": false} {
		for topic, id := range map[string]acltest.Identity{"c/a/b/lock": {ClientID: name}, "u/a/b/lock": {Username: name}} {
			p := policyWith(id, x.roles[emqxRolePrefix+"0001"])
			for i, o := range []*outcome{p.publish(topic, 0, false), p.receive(topic), p.subscribe(topic, 0), p.subscribe("$share/g/"+topic, 0)} {
				if (o.Decision == hook.Deny) != want {
					t.Errorf("%+v, request %d: got %v", id, i, o)
				}
			}
			if o := p.publish("other", 0, false); o != noRule {
				t.Errorf("%+v: got %v for another topic", id, o)
			}
		}
	}
}
