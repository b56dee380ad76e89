package acl

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/acl/acltest"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
)

// aclOf returns a plugin with these rules and no file.
func aclOf(t testing.TB, text string) *ACL {
	t.Helper()
	r, err := parseRules("test.acl", text)
	if err != nil {
		t.Fatal(err)
	}
	a := &ACL{file: new(watched.File[rules])}
	a.file.Current.Store(r)
	return a
}

// clientOf returns client "id" of user "user". Words such as "u=bob", "c=dev1", "m=tenant" or
// "anonymous" change that.
func clientOf(words string) *hook.Client {
	c := &hook.Client{Key: mqtt.SessionKey{ClientID: "id"}, Username: "user", HasUser: true}
	for w := range strings.FieldsSeq(words) {
		key, value, _ := strings.Cut(w, "=")
		switch key {
		case "u":
			c.Username = value
		case "c":
			c.Key.ClientID = value
		case "m":
			c.Key.Mountpoint = value
		case "anonymous":
			c.Username, c.HasUser = "", false
		}
	}
	return c
}

func publishes(a *ACL, c *hook.Client, name string) bool {
	v, res := a.AuthOnPublish(context.Background(), &hook.Publish{Client: c, Message: &mqtt.Message{Topic: name}})
	if d, known := a.Plugin().ByTopic(c, name); d != v.Decision || !known {
		panic("ByTopic decides otherwise")
	}
	return v.Decision == hook.OK && res == nil
}

func subscribes(a *ACL, c *hook.Client, filters ...string) bool {
	s := &hook.Subscribe{Client: c}
	for _, f := range filters {
		s.Topics = append(s.Topics, hook.Topic{Filter: f})
	}
	v, res := a.AuthOnSubscribe(context.Background(), s)
	return v.Decision == hook.OK && res == nil
}

func TestACL_Publish(t *testing.T) {
	tests := []struct{ acl, client, yes, no string }{
		{"", "", "", "a /"},
		{"topic #", "", "a a/b / a//b", "$SYS $SYS/a $a/b"},
		{"topic $SYS/#", "", "$SYS $SYS/a/b", "a $SYSX"},
		{"topic +/b", "", "a/b /b", "$SYS/b a/c a/b/c b"},
		{"topic a/#", "", "a a/ a/b a/b/c", "b aa /a"},
		{"topic a/+/c", "", "a/b/c a//c", "a/c a/b/c/d a/b"},
		{"topic a/b", "", "a/b", "a a/b/ a/b/c A/b"},
		{"topic write a\ntopic read b\ntopic readwrite c", "", "a c", "b"},
		{"topic a/my", "", "a/my", "a/m a"},
		{"topic all\nuser bob\ntopic write x/#\nuser\tann\ntopic y\nuser bob\ntopic z", "u=bob", "all x/1 z", "y"},
		{"topic all\nuser bob\ntopic x", "anonymous", "all", "x"},
		{"user bob\ntopic x", "anonymous u=bob", "", "x"},
		{"user \ttopic\ntopic x", "u=topic", "x", ""},
		{"user bob smith\ntopic x", "u=bob", "", "x"},
		// Patterns apply to all users, wherever they are in the file.
		{"user bob\npattern write c/%c/+/%u/%m", "u=ann c=dev m=tenant", "c/dev/1/ann/tenant", "c/dev/1/bob/tenant c/x/1/ann/tenant c/dev/1/ann/x"},
		{"pattern %u/x", "u=ann", "ann/x", "%u/x bob/x"},
		{"pattern %u/x", "anonymous", "", "/x %u/x"},
		{"pattern %m/x", "", "/x", "x/x"},
		{"topic %c/x", "", "%c/x", "id/x"},
		{"pattern a/%c/#", "", "a/id a/id/b", "a a/b"},
	}
	for _, tt := range tests {
		a, c := aclOf(t, tt.acl), clientOf(tt.client)
		for name := range strings.FieldsSeq(tt.yes) {
			if !publishes(a, c, name) {
				t.Errorf("%q: %s may not publish to %s", tt.acl, tt.client, name)
			}
		}
		for name := range strings.FieldsSeq(tt.no) {
			if publishes(a, c, name) {
				t.Errorf("%q: %s may publish to %s", tt.acl, tt.client, name)
			}
		}
	}
}

func TestACL_Subscribe(t *testing.T) {
	tests := []struct{ acl, client, yes, no string }{
		{"topic #", "", "# a/# a/+ + +/# a $share/g/# $share/g/a", "$SYS/# $share/g/$SYS/# $share/g $share//a $share"},
		{"topic read a/#", "", "a/# a a/+ a/+/b a/b/# $share/g/a/#", "# + +/b b +/#"},
		{"topic read a/+", "", "a/+ a/b a/", "a/# a a/+/b a/b/# #"},
		{"topic read a/+/#", "", "a/+ a/b/# a/+/#", "a/# a"},
		{"topic read +/b", "", "+/b a/b", "#/b +/+ $SYS/b #"},
		{"topic read a", "", "a", "a/# + # a/+"},
		{"topic write a/#", "", "", "a a/#"},
		{"topic read +", "", "+ a", "#"},
		{"topic read $share/g/a/#", "", "$share/g/a/# $share/g/a/b", "a/# a/b $share/h/a/b $share/g/b $share/g/#"},
		{"topic read $share/+/#", "", "$share/g/# $share/h/a/b", "# a $share/g/$SYS/# $SYS/#"},
		{"topic read $share/g/$SYS/#", "", "$share/g/$SYS/# $share/g/$SYS/a", "$SYS/# $share/g/# $share/h/$SYS/#"},
		{"pattern read $share/%u/%c/#", "u=ann c=me", "$share/ann/me/#", "$share/bob/me/# $share/ann/you/# $share/ann/#"},
		{"topic write $share/g/a", "", "", "$share/g/a a"},
		{"user ann\ntopic $share/g/a", "u=ann", "$share/g/a", "a $share/h/a"},
		{"user ann\ntopic $share/g/a", "u=bob", "", "$share/g/a"},
		{many("topic read $share/g/a/#" + strings.Repeat("\ntopic read $share/x/b", 8)), "", "$share/g/a/# $share/x/b", "a/# $share/h/a/b $share/g/b $share/x/a"},
	}
	for _, tt := range tests {
		a, c := aclOf(t, tt.acl), clientOf(tt.client)
		for f := range strings.FieldsSeq(tt.yes) {
			if !subscribes(a, c, f) {
				t.Errorf("%q: may not subscribe to %s", tt.acl, f)
			}
		}
		for f := range strings.FieldsSeq(tt.no) {
			if subscribes(a, c, f) {
				t.Errorf("%q: may subscribe to %s", tt.acl, f)
			}
		}
	}
}

// TestACL_WhyNoSys: in VerneMQ, # also permits $SYS. The refusal names the rule that is needed
// here.
func TestACL_WhyNoSys(t *testing.T) {
	a := aclOf(t, "topic #")
	for _, f := range []string{"$SYS/#", "$share/g/$SYS/#"} {
		v, _ := a.AuthOnSubscribe(context.Background(), &hook.Subscribe{Client: clientOf(""), Topics: []hook.Topic{{Filter: f}}})
		if v.Decision == hook.OK || !strings.Contains(v.Reason, "topic read $SYS/#") {
			t.Errorf("%s: got %+v", f, v)
		}
	}
}

// TestACL_SubscribeEach: each filter is decided on its own, and a refused one has its own reason. Filters
// that are refused already are ignored.
func TestACL_SubscribeEach(t *testing.T) {
	a, c := aclOf(t, "topic read a\ntopic read b"), clientOf("")
	if !subscribes(a, c, "a", "b") || subscribes(a, c, "a", "x", "b") {
		t.Error("a, b or a, x, b decided wrongly")
	}
	s := &hook.Subscribe{Client: c, Topics: []hook.Topic{{Filter: "a"}, {Filter: "x/#/y", Code: mqtt.TopicFilterInvalid}}}
	if v, _ := a.AuthOnSubscribe(context.Background(), s); v.Decision != hook.OK {
		t.Errorf("with an entry refused already: got %+v", v)
	}
	s.Topics = append(s.Topics, hook.Topic{Filter: "x"}, hook.Topic{Filter: "$SYS/#"}, hook.Topic{Filter: "b"})
	v, res := hook.NewChain([]hook.Plugin{a.Plugin()}, nil).AuthOnSubscribe(context.Background(), s)
	for i, want := range []mqtt.ReasonCode{0, mqtt.TopicFilterInvalid, mqtt.NotAuthorized, mqtt.NotAuthorized, 0} {
		if got := res.Topics[i].Code; got != want {
			t.Errorf("%s: got %s, want %s", s.Topics[i].Filter, got, want)
		}
	}
	for i, reason := range map[int]string{2: noRead, 3: noDollar} {
		if why := res.Refusal(v, i); !strings.HasSuffix(why.Reason, "(plugin_chain_exhausted); acl: "+reason) || why.File == "" {
			t.Errorf("%s: got %+v", s.Topics[i].Filter, why)
		}
	}
}

// TestACL_NamesCannotWiden: a client identifier or user name with wildcards or slashes does not
// make a pattern permit more.
func TestACL_NamesCannotWiden(t *testing.T) {
	for _, pattern := range []string{"pattern c/%c/#", "pattern %c/#", "pattern %c", many("pattern %c/#\npattern c/%c/#")} {
		a := aclOf(t, pattern)
		for _, id := range []string{"#", "+", "a/b", "c/a", "$SYS", "$share", "/", ""} {
			c := clientOf("")
			c.Key.ClientID = id
			for _, f := range []string{"#", "+", "+/#", "c/#", "c/+", "c/+/#", "c/#/x", "c/a/b", "c/a/#", "a/b", "a/#", "$SYS/#", "$SYS", "$share/g/#", "$share/g/$SYS/#", "$share/a"} {
				if subscribes(a, c, f) || publishes(a, c, f) {
					t.Errorf("%.40q: client %q got %s", pattern, id, f)
				}
			}
		}
	}
}

// many appends rules that match none of the tested topics, so that the trie branches.
func many(acl string) string {
	var b, users strings.Builder
	b.WriteString(acl)
	for i := range 16 {
		fmt.Fprintf(&b, "\ntopic filler/%d\ntopic filler/%d/+/x\ntopic $filler/%d/#", i, i, i)
		fmt.Fprintf(&b, "\npattern %%u/filler/%d\npattern filler/%%c/%d", i, i)
		fmt.Fprintf(&users, "\nuser user%d\ntopic of/%d", i, i)
	}
	return b.String() + users.String()
}

// TestACL_ManyRules repeats some of the cases above with many other rules.
func TestACL_ManyRules(t *testing.T) {
	a := aclOf(t, many("topic write a/+/c\ntopic read b/#\ntopic +/plus\npattern %c/x/%u\ntopic a\ntopic a/b/c/d\ntopic $SYS/x"))
	c := clientOf("")
	for name, want := range map[string]bool{
		"a/b/c": true, "a": true, "a/b/c/d": true, "a/b": false, "a/b/d": false, "x/plus": true, "$x/plus": false,
		"id/x/user": true, "id/x/id": false, "filler/7": true, "filler/7/y/x": true, "filler/7/y": false, "filler/id/7": true,
		"$filler/3/x": true, "$SYS/x": true, "$SYS/y": false, "user/filler/3": true, "of/3": false, "b/x": false, "filler": false,
	} {
		if got := publishes(a, c, name); got != want {
			t.Errorf("publish %s: got %t, want %t", name, got, want)
		}
	}
	for f, want := range map[string]bool{"b/#": true, "b": true, "#": false, "+/plus": true, "#/plus": false, "a/+": false, "filler/#": false, "$filler/3/#": true} {
		if got := subscribes(a, c, f); got != want {
			t.Errorf("subscribe %s: got %t, want %t", f, got, want)
		}
	}
	if c := clientOf("u=user3"); !publishes(a, c, "of/3") || publishes(a, c, "of/4") {
		t.Error("a user's own rules")
	}
}

// TestACL_Twin compares compiled rules with the definition: a topic name is permitted if it matches
// a rule with its variables replaced, and a filter if a single rule permits every name that the
// filter matches.
func TestACL_Twin(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	who := clientOf("c=a u=b m=c")
	names := allNames()
	for round := range longtest.Pick(20, 150) {
		var list []rule
		for range rng.IntN(40) {
			list = append(list, rule{randomFilter(rng, true), access(1 + rng.IntN(3)), rng.IntN(2) == 0, int32(len(list) + 1)})
		}
		s := &rules{all: compile(list, nil)}
		for range 50 {
			name := names[rng.IntN(len(names))]
			want := map[int32]bool{} // the lines that permit it
			for _, r := range list {
				if r.access&write != 0 && topic.Match(filled(r, who), name) {
					want[r.line] = true
				}
			}
			if got := s.permit(name, write, who); got == 0 && len(want) > 0 || got != 0 && !want[got] {
				t.Fatalf("round %d: %q with %+v: got line %d, want one of %v", round, name, list, got, want)
			}
			if f := randomFilter(rng, false); s.permit(f, read, who) != 0 && !covered(list, who, f, names) {
				t.Fatalf("round %d: %q with %+v is permitted, though it can match more than any rule", round, f, list)
			}
		}
	}
}

// filled replaces the variables of a rule; their values are plain levels here.
func filled(r rule, who *hook.Client) string {
	if !r.pattern {
		return r.filter
	}
	levels := strings.Split(r.filter, "/")
	for i, l := range levels {
		switch l {
		case "%c":
			levels[i] = who.Key.ClientID
		case "%u":
			levels[i] = who.Username
		case "%m":
			levels[i] = who.Key.Mountpoint
		}
	}
	return strings.Join(levels, "/")
}

// covered reports whether some rule matches every name that f matches.
func covered(list []rule, who *hook.Client, f string, names []string) bool {
	for _, r := range list {
		all, filter := r.access&read != 0, filled(r, who)
		for _, n := range names {
			all = all && (!topic.Match(f, n) || topic.Match(filter, n))
		}
		if all {
			return true
		}
	}
	return false
}

// randomFilter returns a filter with few levels and few different words, so that filters often
// overlap.
func randomFilter(rng *rand.Rand, variables bool) string {
	words := []string{"a", "b", "", "+"}
	if variables {
		words = append(words, "%c", "%u", "%m")
	}
	levels := []string{}
	for range 1 + rng.IntN(3) {
		levels = append(levels, words[rng.IntN(len(words))])
	}
	switch rng.IntN(6) {
	case 0:
		levels = append(levels, "#")
	case 1:
		levels[0] = "$d"
	case 2:
		return "#"
	}
	if f := strings.Join(levels, "/"); f != "" {
		return f
	}
	return "/"
}

// allNames returns all topic names of up to five levels, made from the words of randomFilter and
// one that no rule has.
func allNames() []string {
	words, out := []string{"a", "b", "c", "", "z", "$d"}, []string{}
	last := slices.Clone(words)
	for depth := 1; depth <= 4; depth++ {
		for _, n := range last {
			if n != "" {
				out = append(out, n)
			}
		}
		longer := []string{}
		for _, n := range last {
			for _, w := range words[:5] {
				longer = append(longer, n+"/"+w)
			}
		}
		last = longer
	}
	return out
}

func clientWith(id acltest.Identity) *hook.Client {
	return &hook.Client{Key: mqtt.SessionKey{Mountpoint: id.Mountpoint, ClientID: id.ClientID}, Username: id.Username, HasUser: id.Username != ""}
}

// randomFile returns an ACL file with lines before the first user, and for the users a and b.
func randomFile(rng acltest.Random, verbs []string, levels ...string) string {
	var b strings.Builder
	for _, section := range []string{"", "user a\n", "user b\n"} {
		b.WriteString(section)
		for range rng.IntN(15) {
			fmt.Fprintln(&b, rng.Pick("topic", "pattern"), rng.Pick(verbs...), rng.Rule(levels...))
		}
	}
	return b.String()
}

// firstLine returns the line of the first rule that matches, or 0.
func firstLine(list []rule, matches func(rule) bool) int32 {
	if i := slices.IndexFunc(list, matches); i >= 0 {
		return list[i].line
	}
	return 0
}

// coveringLine is the linear search for a rule that covers a topic. It prefers "#".
func coveringLine(list []rule, name string, want access, id *acltest.Identity) int32 {
	covers := func(r rule) bool {
		return r.access&want != 0 && (r.pattern && acltest.Covers(r.filter, name, id) || !r.pattern && acltest.Covers(r.filter, name, nil))
	}
	return cmp.Or(firstLine(list, func(r rule) bool { return r.filter == "#" && covers(r) }), firstLine(list, covers))
}

func TestACL_SameAsLinearSearch(t *testing.T) {
	rng := acltest.NewRandom()
	for range 500 {
		text := randomFile(rng, []string{"read", "write", "readwrite"})
		common, users, _ := readRules("f", text)
		file := aclOf(t, text).file.Current.Load()
		file.system = rng.OneIn(2)
		for range 50 {
			id, name, filter := rng.Identity(), rng.Name(), rng.Filter()
			search := func(name string, want access) int32 {
				return cmp.Or(coveringLine(common, name, want, &id), coveringLine(users[id.Username], name, want, &id))
			}
			if got, want := file.permit(name, write, clientWith(id)), search(name, write); got != want {
				t.Fatalf("%+v publishes to %q: got line %d, want %d of\n%s", id, name, got, want, text)
			}
			var want int32
			for form := range acl.Forms(filter, file.system) {
				want = cmp.Or(want, search(form, read))
			}
			if got, _, _ := file.permitSubscription(filter, clientWith(id)); got != want {
				t.Fatalf("%+v subscribes to %q: got line %d, want %d of\n%s", id, filter, got, want, text)
			}
		}
	}
}

// TestACL_SpecialNames: an empty user name does not get the topics that begin with a slash, and a
// client named $SYS does not get $SYS, even where wildcards match it.
func TestACL_SpecialNames(t *testing.T) {
	a := aclOf(t, "pattern %u/#\npattern %c/#\ntopic read +/open")
	a.file.Current.Load().system = true
	c := clientOf("u= c=$SYS")
	for f, want := range map[string]bool{"/#": false, "$SYS/#": false, "$SYS/open": true, "$share/g/$SYS/open": true} {
		if got := subscribes(a, c, f); got != want {
			t.Errorf("%s: got %t", f, got)
		}
	}
}
