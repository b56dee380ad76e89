package users

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// The hashes are of the password "secret" and the salt "NaCl", from Python's hashlib and libxcrypt.
func TestEMQXUsers_Algorithms(t *testing.T) {
	for args, hash := range map[string]string{
		"plain salt-position=suffix":        "secretNaCl",
		"md5 salt-position=disable":         "5EBE2294ECD0E0F08EAB7690D2A6EE69",
		"sha salt-position=prefix":          "a8f8c29293990fec55fa166d2b15fe348383065e",
		"sha256 salt-position=suffix":       "32204a58f275250b427e7f48c8e095ae32156838ef8eaed0109db7dfc6cbcba9",
		"sha512 salt-position=prefix":       "bcbd3b997c8f77959e9d2a12327b49e4abe1bdc554269ffc4ad92a5ceb1024ca1c6926a172a2c56c1ef473c6e78f49090ccde0fae6065bd998b968165fa9c26d",
		"bcrypt":                            "$2b$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a",
		"pbkdf2 mac=sha256 iterations=4096": "0d3b1427098d81771448c08cf60a6f1fbd3856d3e6fec671eafe086050fb132f",
		"pbkdf2 mac=ripemd160 iterations=3": "641cc4956681b24b87069d46f41b3a7eb1ff3eae75876dc6d387635dc1939a94",
	} {
		t.Run(args, func(t *testing.T) {
			r := start(t, brokertest.Options{})
			command := "user import algorithm=" + args + " path="
			r.do(command+file(t, "user_id,password_hash,salt,is_superuser\r\nann,"+hash+",NaCl,true\r\n"),
				command+file(t, `[{"user_id":"ann","password_hash":"`+hash+`","salt":"NaCl","is_superuser":true},
					{"user_id":"bob","password_hash":"`+hash+`","salt":"NaCl"}]`))
			r.connack(login("bob"), mqtt.BadUserNameOrPassword)
			stored := func() *user { return decodeUser(r.plugin.current.Load().user("", "ann")) }
			proof := stored().proof()
			ann, _ := r.Connect(withSecret("ann"))
			brokertest.Eventually(t, func() bool { return strings.HasPrefix(stored().hash, "$argon2id$") })
			if stored().proof() != proof {
				t.Error("the new hash counts as a new password")
			}
			r.says(command+file(t, "user_id,password_hash,salt\nann,"+hash+",NaCl\n"), ":2: ", "a login puts in place", "--replace")
			r.may(ann, "pub a", "sub $SYS/x")
			r.says("user show username=bob", "password,weak", "!superuser")
			ann, _ = r.Connect(withSecret("ann"))
			r.may(ann, "pub a")
			r.do("user passwd username=ann password=other")
			ann.Ended()
		})
	}
}

func TestEMQXImport_AllOrNothing(t *testing.T) {
	r := start(t, brokertest.Options{})
	const allow = "{allow, all, all, [\"a\"]}.\n"
	for text, want := range map[string]string{
		"user_id,password\na,secret\nb\n":                                 ":3: wrong number",
		"user_id,password\na,secret\na,secret\n":                          ":3: user \"a\" is also in line 2",
		"user_id,password_hash\na,secret\n":                               ":2: user \"a\": the hash is not 16 bytes",
		"user_id,password_hash,salt\na,secret,s\n":                        "salt-position",
		"[{\"user_id\":\"a\",\"password\":\"x\"},\n{}]":                   ":2: user_id",
		allow + `{deny, {ipaddr, "10.0.0.0/8"}, all, ["#"]}.`:             ":2: a role cannot depend on ipaddr",
		allow + `{deny, {'or', [{user, "a"}, {zone, "z"}]}, all, ["#"]}.`: ":2: a role cannot depend on zone",
		allow + `{deny, all, {publish, [{retain, true}]}, ["#"]}.`:        ":2: a role cannot depend on qos",
		allow + `{deny, all, all, ["${client_attrs.x}"]}.`:                "cannot be skipped",
		allow + `{deny, all, publish, ["$delayed/#"]}.`:                   "cannot be skipped",
		allow + `{deny, all}`:                                             ":2: the rule does not end",
	} {
		r.says("user import algorithm=md5 path="+file(t, text), want, "nothing was imported", "!secret")
	}
	if s := r.plugin.current.Load(); s.users+s.roles > 0 {
		t.Error("the records have changed")
	}
}

// The files are modelled on public ones.
func TestEMQXACL_FirstMatchDecides(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"allow_anonymous=on"}},
		"user add username=ann password=pw-ann", "user add username=bob password=pw-bob", "user add username=a/b password=pw-a/b")
	for _, c := range []struct {
		text, note string
		may        map[string]string // by user
	}{
		{`%% close to the shipped file
			{allow, {username, {re, "^an+$"}}, subscribe, ["$SYS/#"]}.
			{allow, {ipaddr, "10.0.0.1"}, all, ["$SYS/#"]}.
			{deny, all, subscribe, [{eq, "+/#"}, {eq, "#"}, "$SYS/#"]}.
			{allow, all}.`, ":3: warning: a role cannot depend on ipaddr",
			map[string]string{"ann": "sub $SYS/x, !sub #", "": "pub b, sub a/#, sub $share/g/a, !sub $share/g/#, !sub +/#, !sub $SYS/x"}},
		{`{allow, {user, "ann"}, subscribe, ["$share/in/fleet/#", "#"]}.
			{allow, all, publish, ["fleet/+/${clientid}/#"]}.
			{deny, all, subscribe, [{eq, "#"}]}. {deny, all}.`, "remove the prefix",
			map[string]string{"ann": "!pub x, sub #, sub $share/in/fleet/#", "bob": "pub fleet/a/bob-1/t, !pub fleet/a/ann-1/t, !sub #", "a/b": "!pub fleet/a/a/b-1"}},
		{`{allow, {clientid, {re, "^bob-\\d"}}, pubsub,
				[<<"line/#">>, "t/${client_attrs.site}"]}.
			{allow, {'and', [{user, "ann"}, {client, "other"}]}, all, ["#"]}.
			{allow, {'or', [{user, "ann"}, {client, "other"}]}, publish, ["line/1"]}.
			{deny, all, all, ["#"]}.`, "without this topic",
			map[string]string{"ann": "pub line/1, !pub line/2, !sub line/1", "bob": "pub line/2, !pub x"}},
		{`{deny, all, all, ["lab/${username}/lock", "lab/id-${clientid}"]}.
			{allow, all, all, ["lab/#"]}.
			{deny, {username, "ann"}, publish, ["lab/late"]}.`, "no_match",
			map[string]string{"ann": "pub lab/late, !pub lab/ann/lock, !pub lab/id-ann-1, !pub x", "a/b": "pub lab/x, !pub lab/a/b/lock, !sub $share/g/lab/a/b/lock"}},
	} {
		r.says("user import --replace path="+file(t, c.text), "Imported", c.note)
		for name, checks := range c.may {
			client := r.connect(name)
			r.may(client, strings.Split(checks, ", ")...)
			client.Close()
		}
	}
	r.says("role show", "emqx-rule-0003", "!emqx-rule-0004")
}

// FuzzEMQXACL: no file causes a panic.
func FuzzEMQXACL(f *testing.F) {
	f.Add(`{allow, {'or', [{user, {re, <<"a">>}}, []]}, {all, []}, [{eq, "#"}, []]}. {[], {}}. {allow, all, [], {}}.`)
	f.Fuzz(func(_ *testing.T, text string) { _, _ = readEMQXACL("f", text, false) })
}
