package users

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/acl/acltest"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/shared"
)

// policyWith returns the policy of a client that has the roles in this order.
func policyWith(id acltest.Identity, roles ...*role) policy {
	r, g := emptyRealm.clone(), new(acl.Grants)
	r.defaults = defaults{DenyReceive: true, DenyUnsubscribe: true}
	for i, x := range roles {
		name := fmt.Sprint(i)
		x.sort()
		r.roles[name], g.Roles = compile(name, x), append(g.Roles, name)
	}
	c := &hook.Client{Key: mqtt.SessionKey{Mountpoint: id.Mountpoint, ClientID: id.ClientID}, Username: id.Username, HasUser: true}
	c.SetGrants(g)
	r.summarize()
	return (&snapshot{realms: map[string]*realm{id.Mountpoint: r}}).policyOf(c)
}

func TestRoles_SameAsLinearSearch(t *testing.T) {
	rng := acltest.NewRandom()
	for range 500 {
		id, roles := rng.Identity(), make([]*role, 1+rng.IntN(4))
		for i := range roles {
			roles[i] = &role{NoWildcards: rng.OneIn(6)}
			for range rng.IntN(100) {
				roles[i].Rules = append(roles[i].Rules, rule{action(rng.IntN(int(actions) + 1)), rng.Rule(), rng.OneIn(2), []int{-1, 0, 0, 5, overriding}[rng.IntN(5)], false})
			}
		}
		p := policyWith(id, roles...)
		first := func(wildcards bool, passes ...func(rule) bool) *outcome {
			for i, r := range roles {
				if wildcards && r.NoWildcards {
					return p.role(i).noWildcards
				}
				for _, matches := range passes {
					if at := slices.IndexFunc(r.Rules, matches); at >= 0 {
						return &p.role(i).outcomes[at]
					}
				}
			}
			return nil
		}
		for range 50 {
			a, name := []action{send, receive, subscribePattern, unsubscribePattern}[rng.IntN(4)], rng.Pick(rng.Name(), rng.Filter())
			covers := func(x rule) bool { return x.Action == a && acltest.Covers(x.Filter, name, &id) }
			literal, isPattern := map[action]action{subscribePattern: subscribeLiteral, unsubscribePattern: unsubscribeLiteral}[a]
			equals := func(x rule) bool { return isPattern && x.Action == literal && x.Filter == name }
			want := cmp.Or(first(false, func(x rule) bool { return x.Priority == overriding && covers(x) }),
				first(a == subscribePattern && topic.HasWildcard(name), equals, covers), noRule)
			if got := p.decide(a, name, nil); got != want {
				t.Fatalf("%+v, %s %q: got %v, want %v", id, actionNames[a], name, got, want)
			}
			_, filter, _ := topic.Split(name)
			want = first(false, func(x rule) bool { return x.Action == receive && !x.Allow && acltest.Overlaps(x.Filter, filter, &id) })
			if got := p.withholds(name); got != want {
				t.Fatalf("%+v, %q: withheld by %v, want %v", id, name, got, want)
			}
		}
	}
}

// branching returns a role with n shapes, all of which match almostMatched up to its last level.
func branching(n int) *role {
	r := new(role)
	for i := range n {
		r.Rules = append(r.Rules, rule{send, strings.NewReplacer("0", "a/", "1", "+/").Replace(fmt.Sprintf("%08bx", i)), true, 0, false})
	}
	return r
}

const almostMatched = "a/a/a/a/a/a/a/a/y"

// large returns a role with n rules for the topics NUMBER/x.
func large(n int, a action, allow bool) *role {
	r := new(role)
	for i := range n {
		r.Rules = append(r.Rules, rule{a, fmt.Sprint(i, "/x"), allow, 0, false})
	}
	return r
}

func TestLimits_OfADecision(t *testing.T) {
	tenant, operator := acltest.Identity{Mountpoint: "acme"}, acltest.Identity{}
	for _, tt := range []struct {
		role   *role
		copies int
		want   *outcome
	}{
		{large(20_000, send, true), 1, noRule},
		{branching(maxShapes), 10, noRule},
		{branching(maxShapes), maxRoles, tooManySteps},
		{branching(2), maxClientRoles, noRule},
		{branching(2), maxClientRoles + 1, tooManyRoles},
	} {
		for id, want := range map[acltest.Identity]*outcome{tenant: tt.want, operator: noRule} {
			if got := policyWith(id, slices.Repeat([]*role{tt.role}, tt.copies)...).publish(almostMatched, 0, false); got != want {
				t.Errorf("%d roles with %d rules in %q: got %v, want %v", tt.copies, len(tt.role.Rules), id.Mountpoint, got, want)
			}
		}
	}
	p := policyWith(tenant, large(5000, receive, false))
	for filter, want := range map[string]*outcome{"#": &p.role(0).outcomes[0], "7/+": &p.role(0).outcomes[7], "a/#": nil, "+/y": nil} {
		if got := p.withholds(filter); got != want {
			t.Errorf("%s: withheld by %v, want %v", filter, got, want)
		}
	}
	unrelated := large(5000, receive, false) // too many levels for the index
	for i := range unrelated.Rules {
		unrelated.Rules[i].Filter = strings.Repeat(fmt.Sprint(i, "/"), 6) + "x"
	}
	if got := policyWith(tenant, unrelated).withholds("+/+/+/+/+/+/y"); got != tooManySteps {
		t.Errorf("withheld by %v", got)
	}
}

func TestMayReceive_CachesCostlyAnswersUntilAChange(t *testing.T) {
	r := start(t, brokertest.Options{}, "role add role=costly mountpoint=acme", "role add role=extra mountpoint=acme")
	costly := branching(maxShapes)
	for i := range costly.Rules {
		costly.Rules[i].Action, costly.Rules[i].Allow = receive, false
	}
	edit := func(f func(editor)) {
		if _, err := r.plugin.update(t.Context(), "acme", func(e editor) error { f(e); return nil }); err != nil {
			t.Fatal(err)
		}
	}
	edit(func(e editor) { e.put(kindRole, "costly", encode(costly)) })
	c := &hook.Client{Key: mqtt.SessionKey{Mountpoint: "acme"}}
	c.SetGrants(&acl.Grants{Roles: []string{"costly", "extra"}})
	expect := func(topic string, want, wantCached bool) {
		t.Helper()
		first := r.plugin.mayReceive(c, topic)
		_, cached := c.KeptPolicy().(*keptPolicy).answers.Load().get(topic)
		if again := r.plugin.mayReceive(c, topic); first != want || again != want || cached != wantCached {
			t.Errorf("%s: got %v and %v, cached is %v", topic, first, again, cached)
		}
	}
	expect("cheap", true, false)
	expect(almostMatched, true, true)
	r.do("role deny role=extra mountpoint=acme topic=" + almostMatched)
	expect(almostMatched, false, false) // deny rules are tried first
	expect(almostMatched+"y", true, true)
	c.SetGrants(&acl.Grants{Roles: []string{"costly"}})
	expect(almostMatched, true, true)
	edit(func(e editor) { e.editDefaults(func(d *defaults) { d.DenyReceive = true }) })
	expect(almostMatched, false, true)
}

func TestLimits_OfAChange(t *testing.T) {
	r := start(t, brokertest.Options{})
	var names []string
	for i := range maxRoles + 1 {
		names = append(names, fmt.Sprint(i))
	}
	for _, mountpoint := range []string{"", "acme"} {
		if _, err := r.plugin.update(t.Context(), mountpoint, func(e editor) error {
			for _, name := range names {
				e.put(kindRole, name, encode(branching(maxShapes)))
				e.put(kindGroup, name, "{}")
			}
			e.put(kindRole, "old", encode(branching(2*maxShapes)))
			e.put(kindUser, "old", (&user{Roles: refsTo(names)}).encode())
			e.editDefaults(func(d *defaults) { d.Everyone = refsTo(names[1:]) })
			return nil
		}); err != nil || r.plugin.current.Load().realm(mountpoint).roles["old"] == nil {
			t.Fatal("the change has not taken effect:", err)
		}
	}
	all := strings.Join(names, ",")
	for command, want := range map[string]string{
		"user add username=a password=p roles=" + all:  "65 roles exceed the limit of 64",
		"user add username=b password=p groups=" + all: "65 groups exceed the limit of 32",
		"group add group=g roles=" + all:               "65 roles exceed",
		"role set role=0 --everyone":                   "65 roles exceed",
		"role allow role=0 topic=+/a":                  "65 different combinations",
		"role allow role=1 topic=b/b/+":                "Done",
		"role deny role=old topic=a":                   "Done",
		"user disable username=old":                    "Done",
	} {
		r.says(command+" mountpoint=acme", want)
		r.do(command)
	}
}

func TestFollower_LargeRolesDelayOnlyTheirMountpoint(t *testing.T) {
	records := shared.New().Collection(pluginName)
	var background []func()
	var s *snapshot
	f := newFollower(records.View, func(work func()) { background = append(background, work) }, records.Defer,
		func(_, after *snapshot, _ shared.Event) { s = after })
	records.Watch(t.Context(), func(e shared.Event) { f.changed(t.Context(), e) })
	put := func(k kind, mountpoint, name, record string) {
		if _, err := records.Update(t.Context(), func(tx *shared.Tx) error { tx.Put(k.key(mountpoint, name), record); return nil }); err != nil {
			t.Fatal(err)
		}
	}
	put(kindRole, "acme", "small", encode(large(1, send, true)))
	small := s.realm("acme").roles["small"]
	put(kindRole, "acme", "large", encode(large(2000, send, true)))
	for _, mountpoint := range []string{"acme", "beta"} {
		put(kindUser, mountpoint, "ann", new(user).encode())
		put(kindUser, mountpoint, "ann", (&user{Disabled: true}).encode())
		put(kindRole, mountpoint, "later", "{}")
	}
	if len(background) != 1 || len(s.realm("acme").roles) != 1 || s.user("acme", "ann") != "" || len(s.realm("beta").roles) != 1 || s.user("beta", "ann") == "" {
		t.Fatalf("only acme must lag: %+v", s)
	}
	done := s.lagging["acme"].done
	background[0]()
	<-done
	if len(s.lagging) != 0 || s.roles != 4 || s.users != 2 || s.user("acme", "ann") != s.user("beta", "ann") {
		t.Errorf("acme has not caught up: %+v", s)
	}
	if s.realm("acme").roles["small"] != small {
		t.Error("an unchanged role was compiled again")
	}
}
