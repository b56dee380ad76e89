package users

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// startDynamic returns a broker with dynamic security, and its administrator.
func startDynamic(t *testing.T, o brokertest.Options) (*rig, *brokertest.Client) {
	o.Set = append(o.Set, "users.dynamic_security=on")
	r := start(t, o, "role add role=admin", "role allow role=admin topic=$CONTROL/dynamic-security/#", "user add username=admin password=pw-admin roles=admin")
	c := r.connect("admin")
	r.may(c, "sub "+responseTopic)
	return r, c
}

// request sends commands and returns the reply, which must precede PUBACK.
func request(t *testing.T, c *brokertest.Client, commands string) string {
	t.Helper()
	c.Send(&packet.Publish{Topic: requestTopic, QoS: 1, PacketID: 9, Payload: []byte(`{"commands":[` + commands + `]}`)})
	reply := brokertest.Next[*packet.Publish](c)
	if ack := brokertest.Next[*packet.Puback](c); ack.Code != mqtt.Success || reply.Topic != responseTopic || reply.QoS != 0 {
		t.Fatalf("got %+v and %+v", reply, ack)
	}
	return string(reply.Payload)
}

func succeed(t *testing.T, c *brokertest.Client, commands string) {
	t.Helper()
	if reply := request(t, c, commands); strings.Contains(reply, `"error"`) {
		t.Fatal(reply)
	}
}

func TestDynamicSecurity_Off(t *testing.T) {
	r := start(t, brokertest.Options{}, "role add role=r", "role allow role=r topic=$CONTROL/#", "user add username=ann password=pw-ann roles=r")
	r.may(r.connect("ann"), "!pub "+requestTopic)
}

// TestDynamicSecurity_Permission: only a rule of a role permits requests and replies, and nobody sees requests.
func TestDynamicSecurity_Permission(t *testing.T) {
	r, admin := startDynamic(t, brokertest.Options{ACL: "topic #\ntopic $CONTROL/#\n", Set: append(brokertest.Passwords(t, "file:pw-file"), "allow_anonymous=on")})
	r.do("role add role=all", "role allow role=all topic=#", "user add username=ann password=pw-ann roles=all", "user add username=file roles=admin")
	succeed(t, admin, `{"command":"setDefaultACLAccess","acls":[{"acltype":"publishClientSend","access":"allow"},{"acltype":"subscribe","allow":true}]}`)
	ann := r.connect("ann")
	r.may(ann, "sub $CONTROL/#", "!pub "+requestTopic)
	r.may(r.connect(""), "!pub "+requestTopic)
	r.may(r.connect("file"), "!pub "+requestTopic)
	r.may(admin, "sub "+requestTopic)
	succeed(t, admin, `{"command":"createClient","username":"new","password":"pw-new"}`)
	admin.Quiet()
	ann.Quiet()
	r.connack(login("new"), mqtt.Success)
	r.says("role show", "the default for publishClientSend is allow")
	will := login("admin")
	will.ClientID, will.Will = "will", &packet.Will{Topic: requestTopic, Payload: []byte("{}")}
	r.Connect(will)
	r.says("explain last", "will", "reserved")
}

func TestDynamicSecurity_OwnPassword(t *testing.T) {
	_, admin := startDynamic(t, brokertest.Options{})
	succeed(t, admin, `{"command":"setClientPassword","username":"admin","password":"new"}`)
	admin.Ended()
}

// TestDynamicSecurity_RevokedDuringARequest: the remaining commands are refused, whoever has taken the permission away.
func TestDynamicSecurity_RevokedDuringARequest(t *testing.T) {
	for _, revoke := range []string{`"setClientPassword","password":"new"`, `"disableClient"`, `"deleteClient"`, `"removeClientRole","rolename":"admin"`} {
		r, admin := startDynamic(t, brokertest.Options{})
		admin.Publish(packet.Publish{Topic: requestTopic,
			Payload: []byte(`{"commands":[{"username":"admin","command":` + revoke + `},{"command":"createClient","username":"back"}]}`)})
		brokertest.Eventually(t, func() bool { return r.plugin.requests.Count() == 2 })
		if r.plugin.current.Load().user("", "back") != "" {
			t.Errorf("%s: the next command has run", revoke)
		}
	}
}

func TestDynamicSecurity_BadInputChangesNothing(t *testing.T) {
	r, admin := startDynamic(t, brokertest.Options{})
	before := r.plugin.current.Load()
	for command, want := range map[string]string{
		`"createRole","rolename":""`: "Invalid/missing rolename",
		`"createRole","rolename":"r","acls":[{"acltype":"publishClientSend","topic":"a/#/b"}]`:             "Invalid ACL topic",
		`"addRoleACL","rolename":"admin","acltype":"publishClientSend","topic":"a","priority":"x"`:         "Invalid/missing priority",
		`"modifyClient","username":"admin","textname":"x","roles":7`:                                       "'roles' not an array",
		`"createClient","username":"a\u0000b"`:                                                             "Username not valid UTF-8",
		`"setDefaultACLAccess","acls":[{"acltype":"subscribe","allow":true},{"acltype":"x","allow":true}]`: "Unknown acltype",
		`"setAnonymousGroup","groupname":"typo"`:                                                           "Group not found",
	} {
		if got := request(t, admin, `{"command":`+command+`}`); !strings.Contains(got, `"error":"`+want) {
			t.Errorf("%s: got %s", command, got)
		}
	}
	if r.plugin.current.Load() != before {
		t.Error("the records have changed")
	}
}

// TestDynamicSecurity_KeepsDenyRules: a tool that reads a role and writes it back does not weaken role deny.
func TestDynamicSecurity_KeepsDenyRules(t *testing.T) {
	r, admin := startDynamic(t, brokertest.Options{})
	r.do("role add role=z", "role deny role=z topic=a")
	before, _ := r.plugin.current.Load().view.Get(kindRole.key("", "z"))
	var reply struct {
		Responses []struct{ Data struct{ Role members } }
	}
	if err := json.Unmarshal([]byte(request(t, admin, `{"command":"getRole","rolename":"z"}`)), &reply); err != nil {
		t.Fatal(err)
	}
	role := reply.Responses[0].Data.Role
	role["command"] = "modifyRole"
	succeed(t, admin, encode(role))
	if after, _ := r.plugin.current.Load().view.Get(kindRole.key("", "z")); after != before {
		t.Errorf("%s became %s", before, after)
	}
}

// file21 is in the format of Mosquitto 2.1. The password is "secret".
const file21 = `{"clients":[{"username":"ann","textname":"Ann","encoded_password":"` + hash21 + `","roles":[{"rolename":"own"}]}],
"groups":[{"groupname":"low","roles":[{"rolename":"open"}],"clients":[{"username":"ann"}]},
 {"groupname":"top","roles":[{"rolename":"closed"}],"clients":[{"username":"ann","priority":200000}]}],
"roles":[{"rolename":"own","allowwildcardsubs":true,"acls":[{"acltype":"subscribePattern","topic":"u/%u/#","allow":true}]},
 {"rolename":"open","allowwildcardsubs":false,"acls":[{"acltype":"publishClientSend","topic":"#","allow":true},{"acltype":"subscribePattern","topic":"#","allow":true}]},
 {"rolename":"closed","acls":[{"acltype":"publishClientSend","topic":"x","allow":false}]}],
"defaultACLAccess":{"publishClientSend":false,"publishClientReceive":true,"subscribe":false,"unsubscribe":true},"changeIndex":7}`

const hash21 = "$7$1000$AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8gISIjJCUmJygpKissLS4vMDEyMzQ1Njc4OTo7PD0+Pw==$j5aX3DstWRgO5cjjfvKvsf7Z/KK812T4wGDMih+DCHQg8P7++fmj4sZcMp1smkEafZL0QZ29tE5ezahL/nyffw=="

func TestDynamicSecurityFile(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"users.dynamic_security_file=" + file(t, file21)}})
	ann, _ := r.Connect(withSecret("ann"))
	r.may(ann, "pub a", "!pub x", "sub u/ann/#", "!sub u/bob/#", "sub b", "!sub $SYS/a", "!sub $share/g/b")
	r.do("user delete username=ann")
	r.Set("plugins.users=off")
	r.says("user show", "the plugin users is off")
	r.Set("plugins.users=on")
	r.connack(withSecret("ann"), mqtt.BadUserNameOrPassword) // the file is imported only once
}

func TestDynamicSecurityFile_Alarm(t *testing.T) {
	path := file(t, "{")
	r := start(t, brokertest.Options{Set: []string{"users.dynamic_security_file=" + path}})
	brokertest.Eventually(t, func() bool { return len(r.Alarms.Active()) == 1 })
	if got := r.plugin.Check(r.Host.Config()); len(got) != 1 {
		t.Errorf("got %v", got)
	}
	if err := os.WriteFile(path, []byte(file21), 0o600); err != nil {
		t.Fatal(err)
	}
	r.Set("plugins.users=off")
	brokertest.Eventually(t, func() bool { return len(r.Alarms.Active()) == 0 })
	r.Set("plugins.users=on")
	r.connack(withSecret("ann"), mqtt.Success)
}

func TestDynamicSecurityFile_SkipsLikeMosquitto(t *testing.T) {
	text := `{"clients":[7,
{"username":"ann","encoded_password":"` + hash21 + `","roles":[{"rolename":"gone"},{"rolename":"r"}]},
{"username":"bob","encoded_password":"` + hash21 + `","groups":[{"groupname":"g"}]},
{"username":"plain","password":"secret"},
{"textname":"nameless"}],
"groups":[{"groupname":"g","roles":[{"rolename":"r"}],"clients":[{"username":"gone"}]}],
"roles":[{"rolename":"r","acls":[{"acltype":"send","topic":"b","allow":true},
{"acltype":"publishClientSend","topic":"a/%u","allow":true},
{"acltype":"subscribePattern","topic":"#","allow":true}]}]}`
	r := start(t, brokertest.Options{Set: []string{"compatibility=mosquitto", "plugins.acl=off", "users.dynamic_security_file=" + file(t, text)}})
	ann, _ := r.Connect(withSecret("ann"))
	bob, _ := r.Connect(withSecret("bob"))
	r.may(ann, "pub a/ann", "!pub b")
	r.may(bob, "!pub a/bob")
	r.connack(withSecret("plain"), mqtt.NotAuthorized)
	r.connack(login("ann"), mqtt.NotAuthorized)
	r.says("role show", "the default for publishClientReceive is deny")
	lines := map[int]bool{}
	for _, p := range r.plugin.Warnings(r.Host.Config()) {
		lines[p.Line] = true
	}
	if len(lines) != 9 || r.plugin.Check(r.Host.Config()) != nil {
		t.Errorf("want a warning for each line, and no error; got %v", lines)
	}
}

func TestDynamicSecurityFile_KeepsRestrictions(t *testing.T) {
	for _, text := range []string{`{"roles":[{"rolename":""}]}`, `{"groups":[{"groupname":"a\tb"}]}`} {
		if _, err := readDynamicSecurity("f", text, true); err == nil {
			t.Errorf("%s: an entry that Mosquitto applies is skipped", text)
		}
	}
	x, err := readDynamicSecurity("f", `{"roles":[{}],"clients":[{"username":"ann","clientid":""},{"username":"bob","clientid":[]}]}`, true)
	if err != nil || !x.users["ann"].Disabled || x.users["bob"].Disabled {
		t.Errorf("want only ann disabled; got %v, %v", x, err)
	}
}

// FuzzDynamicSecurityFile: no file causes a panic.
func FuzzDynamicSecurityFile(f *testing.F) {
	f.Add(file21)
	f.Add(`{"clients":[1,{"username":"a","password":"x"}],"groups":{},"defaultACLAccess":[]}`)
	f.Fuzz(func(_ *testing.T, text string) { _, _ = readDynamicSecurity("f", text, true) })
}

// TestDynamicSecurity_EncodedPassword: a given hash is checked like that of user add, since all logins share the time for hashes.
func TestDynamicSecurity_EncodedPassword(t *testing.T) {
	r, admin := startDynamic(t, brokertest.Options{})
	succeed(t, admin, `{"command":"createClient","username":"ann","encoded_password":"`+hash21+`"}`)
	rest := "$c2FsdHNhbHRzYWx0$" + strings.Repeat("A", 86) + "=="
	succeed(t, admin, `{"command":"createClient","username":"cheap","encoded_password":"$7$101`+rest+`"}`)
	for _, hash := range []string{"text", "$7$1000000" + rest, `\u0000$7$101` + rest} {
		for command, name := range map[string]string{"createClient": "new", "modifyClient": "ann", "setClientPassword": "ann"} {
			if reply := request(t, admin, `{"command":"`+command+`","username":"`+name+`","encoded_password":"`+hash+`"}`); !strings.Contains(reply, `"error"`) {
				t.Errorf("%s accepts %s", command, hash)
			}
		}
	}
	r.connack(withSecret("ann"), mqtt.Success)
}
