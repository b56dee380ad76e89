package users

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// leaveMessage leaves a session of ann with one queued message.
func (r *rig) leaveMessage() {
	c, _ := r.Connect(persistent(login("ann")))
	c.Subscribe(1, "a")
	c.Close()
	brokertest.Eventually(r.t, func() bool { return !r.annsSession().Left.IsZero() })
	r.Inject(&mqtt.Message{Topic: "a", QoS: 1})
}

func TestPrincipal_SessionOfPasswordFile(t *testing.T) {
	for command, keeps := range map[string]bool{
		"user import type=passwd path=" + file(t, "ann:"+pwhash.New([]byte("pw-ann"), pwhash.NewSalt())+"\n"): true,
		"user add username=ann password=pw-ann": false,
	} {
		r := start(t, brokertest.Options{ACL: "topic #\n", Set: brokertest.Passwords(t, "ann:pw-ann")})
		r.leaveMessage()
		r.do(command)
		c, ack := r.Connect(persistent(login("ann")))
		if ack.SessionPresent != keeps {
			t.Fatalf("%s: session present %t", command, ack.SessionPresent)
		}
		if keeps {
			c.Take()
		}
		c.Quiet()
	}
}

func TestPrincipal_FirstPasswordKeepsSessionUntilDeletion(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		r := start(t, brokertest.Options{ACL: "topic #\n", Set: brokertest.Passwords(t, "ann:pw-ann")}, "user add username=ann")
		r.leaveMessage()
		if r.do("user passwd username=ann password=pw-ann"); deleted {
			r.do("user delete username=ann")
			brokertest.Eventually(t, func() bool { return r.Registry.Len() == 0 })
			continue
		}
		c, _ := r.Connect(persistent(login("ann")))
		c.Take()
	}
}

func TestPrincipal_ConnectionFromBeforeImport(t *testing.T) {
	for _, online := range []bool{true, false} {
		path := file(t, "ann:"+pwhash.New([]byte("pw-ann"), pwhash.NewSalt())+"\n")
		r := start(t, brokertest.Options{ACL: "pattern #\n", Set: []string{"plugins.passwd=on", "passwd.password_file=" + path}}, "user add username=bob password=pw-bob")
		watcher, p := r.connect("bob"), persistent(login("ann"))
		watcher.Subscribe(1, "will")
		p.Will = &packet.Will{Topic: "will", Delay: 600}
		c, _ := r.Connect(p)
		r.says("user import type=passwd path="+path, "Imported")
		r.Set("plugins.passwd=off")
		if n := r.RecheckAdmission(); n != 0 {
			t.Fatalf("%d clients were disconnected", n)
		}
		if !online {
			c.Close()
			brokertest.Eventually(t, func() bool { return !r.annsSession().Left.IsZero() })
		}
		r.do("user delete username=ann", "user add username=ann password=other")
		brokertest.Eventually(t, func() bool { return r.Registry.Len() == 1 })
		watcher.Quiet()
		r.Set("plugins.users=off")
		watcher.Ended()
	}
}

// The connection of a tenant's client with a large will is detached later, while the tenant has many commits.
func TestPrincipal_DeletionEndsSessionWithLargeWill(t *testing.T) {
	r := start(t, brokertest.Options{ACL: "pattern #\n", Plugins: []broker.Plugin{tenant.Plugin()}, Set: []string{"listener.tcp.default.mountpoint=acme"}},
		"tenant add mountpoint=acme", "user add username=ann password=pw-ann mountpoint=acme")
	p := persistent(login("ann"))
	p.Will = &packet.Will{Topic: "t", Payload: make([]byte, 2000)}
	r.Connect(p)
	r.Tenants.Of("acme").Surcharge.Add(1 << 30)
	defer r.Tenants.Of("acme").Surcharge.Add(-1 << 30)
	r.do("user delete username=ann mountpoint=acme")
	brokertest.Eventually(t, func() bool { return r.Registry.Len() == 0 })
}

func TestDelivery_WaitsWhileNoPluginAuthorizes(t *testing.T) {
	r := start(t, brokertest.Options{ACL: "topic #\n", Set: brokertest.Passwords(t, "ann:pw-ann")})
	r.leaveMessage()
	r.Set("plugins.acl=off")
	c, _ := r.Connect(persistent(login("ann")))
	c.Silent(50 * time.Millisecond)
	r.Set("plugins.acl=on")
	c.Take()
}

// What a hook has granted to one user does not stand for the next user of the session.
func TestDelivery_GrantOfHookIsNotInherited(t *testing.T) {
	f := new(flaky)
	f.works.Store(true)
	r := start(t, brokertest.Options{ACL: "user bob\ntopic a\n", Plugins: []broker.Plugin{brokertest.Hooks("flaky", f)},
		Set: []string{"plugins.flaky=on", "session_owner=any"}}, sensorRole...)
	r.leaveMessage()
	before, bob := r.annsSession().Subscriptions["a"], persistent(login("bob"))
	bob.ClientID = "ann-1"
	c, _ := r.Connect(bob)
	if c.Take(); !before.ByHook || r.annsSession().Subscriptions["a"].ByHook {
		t.Errorf("%+v has become %+v", before, r.annsSession().Subscriptions)
	}
}

func TestDelivery_GrantOfHookNeedsListenerWithHooks(t *testing.T) {
	f := new(flaky)
	f.works.Store(true)
	o := rewriting(f)
	r := start(t, o, sensorRole...)
	r.leaveMessage()
	r.Stop()
	o.Set = append(o.Set, "listener.tcp.default.authz_plugins=acl")
	r = start(t, o, sensorRole...)
	c, ack := r.Connect(persistent(login("ann")))
	if !ack.SessionPresent {
		t.Fatal("the session is gone")
	}
	r.awaitSubscriptions("ann-1")
	c.Quiet()
}

func TestDelivery_MovedMessageIsNotInherited(t *testing.T) {
	o := rewriting(byPassword{}, "session_owner=any")
	o.ACL = "user ann\ntopic a\n"
	commands := append(slices.Clone(sensorRole), "user add username=cat password=pw-cat roles=r")
	r := start(t, o, commands...)
	r.leaveMessage()
	c, _ := r.Connect(persistent(login("bob")))
	c.Subscribe(1, "b")
	c.Close()
	brokertest.Eventually(t, func() bool { return !r.Registry.Get(mqtt.SessionKey{ClientID: "bob-1"}).Online() })
	r.says("queue move client-id=ann-1 to=bob-1 --yes", "1 message")
	r.Inject(&mqtt.Message{Topic: "b", QoS: 1})
	r.Stop() // so that the queue is only in the store
	r = start(t, o, commands...)
	cat := persistent(login("cat"))
	cat.ClientID = "bob-1"
	c, _ = r.Connect(cat)
	if got := c.Take().Topic; got != "b" {
		t.Errorf("got %s", got)
	}
}

// byPassword accepts each client with the password "other". The password "acme" also moves it to that mountpoint.
type byPassword struct{}

func (byPassword) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	switch string(r.Password) {
	case "other":
		return hook.Accept, nil
	case "acme":
		return hook.Accept, &hook.RegisterResult{Key: &mqtt.SessionKey{Mountpoint: "acme", ClientID: r.Client.Key.ClientID}}
	}
	return hook.Verdict{}, nil
}

func withPassword(c packet.Connect, password string) packet.Connect {
	c.Password = []byte(password)
	return c
}

func TestPrincipal_NamesakeOfAnotherSource(t *testing.T) {
	o := rewriting(byPassword{})
	o.ACL = "topic #\n"
	r := start(t, o, "user add username=ann password=pw-ann")
	r.leaveMessage()
	namesake := withPassword(persistent(login("ann")), "other")
	r.connack(namesake, mqtt.NotAuthorized)
	r.says("explain last", `"ann" (users), not to "ann" (rewrite)`)
	r.Set("session_owner=any")
	c, _ := r.Connect(namesake)
	c.Take()
}

// A session of an earlier version has only a user name, and does not say that a hook has made its subscription.
func TestPrincipal_AdoptsSessionOfEarlierVersion(t *testing.T) {
	o := rewriting(brokertest.Prefix{})
	var b store.Batch
	b.AddSession(&store.Session{Key: mqtt.SessionKey{ClientID: "ann-1"}, Username: store.Owner("ann", true), Expiry: store.Forever,
		Subscriptions: []mqtt.Subscription{{Filter: "ann/a", QoS: 1}}})
	b.Submit(o.Store, func(error) {})
	for range 2 {
		r := start(t, o, "user add username=ann password=pw-ann")
		r.Inject(&mqtt.Message{Topic: "ann/a", QoS: 1})
		c, _ := r.Connect(persistent(login("ann")))
		c.Take()
		c.Quiet()
		if id := r.annsSession().Principal.Identity(); id.Source != pluginName {
			t.Errorf("the session belongs to %+v", id)
		}
		r.Stop()
	}
}

// After any deletion, a session of an earlier version may be that of the deleted user: the node may have crashed before its sweep.
func TestPrincipal_NamesakeOfSessionOfEarlierVersion(t *testing.T) {
	for command, keeps := range map[string]bool{
		"user add username=ann password=pw-ann":                         false,
		"user import path=" + file(t, "user_id,password\nann,pw-ann\n"): true,
	} {
		for _, owned := range []bool{true, false} {
			o := brokertest.Options{ACL: "topic #\n", Store: memstore.New()}
			var b store.Batch
			b.AddSession(&store.Session{Key: mqtt.SessionKey{ClientID: "ann-1"}, Username: store.Owner("ann", owned), Expiry: store.Forever,
				Subscriptions: []mqtt.Subscription{{Filter: "a", QoS: 1}}})
			b.Submit(o.Store, func(error) {})
			r := start(t, o, "user add username=bob password=pw-bob", "user delete username=bob")
			r.Inject(&mqtt.Message{Topic: "a", QoS: 1})
			r.do(command)
			c, ack := r.Connect(persistent(login("ann")))
			if ack.SessionPresent != keeps {
				t.Fatalf("%s, owned %t: session present %t", command, owned, ack.SessionPresent)
			}
			if keeps {
				c.Take()
			}
			c.Quiet()
		}
	}
}

func TestTenant_ListenerAdmitsBoundSources(t *testing.T) {
	const ok, refused = mqtt.Success, mqtt.BadUserNameOrPassword
	for _, x := range []struct {
		name, tenant, mountpoint, set string
		passwd, hook                  mqtt.ReasonCode
		warnings                      int
	}{
		{"tenant", "acme", "acme", "", refused, refused, 0},
		{"shared", "acme", "acme", "listener.tcp.default.auth_plugins=users,passwd", ok, refused, 1},
		{"list for all listeners", "acme", "acme", "listener.auth_plugins=users,passwd", refused, refused, 0},
		{"list for TCP listeners", "acme", "acme", "listener.tcp.auth_plugins=users,passwd", refused, refused, 0},
		{"no tenant", "acme", "beta", "", ok, ok, 0},
		{"no tenant, list for all listeners", "acme", "beta", "listener.auth_plugins=users,passwd", ok, refused, 0},
	} {
		t.Run(x.name, func(t *testing.T) {
			o := rewriting(byPassword{}, append(brokertest.Passwords(t, "bob:pw-bob"), "listener.tcp.default.mountpoint="+x.mountpoint)...)
			o.Set = append(o.Set, strings.Fields(x.set)...)
			tenants := tenant.Plugin()
			o.Plugins, o.Set = append(o.Plugins, tenants), append(o.Set, "tenant.mountpoints="+x.tenant)
			r := start(t, o, "tenant add mountpoint="+x.tenant, "user add username=ann password=pw-ann mountpoint="+x.mountpoint)
			r.connack(login("ann"), ok)
			r.connack(login("bob"), x.passwd)
			r.connack(withPassword(login("cat"), "other"), x.hook)
			r.connack(withPassword(login("dan"), "acme"), x.hook)
			warnings, findings := tenants.(broker.Warner).Warnings(r.Host.Config()), tenants.(broker.Examiner).Examine(t.Context(), r.Host.Config())
			if len(warnings) != x.warnings || len(findings) != x.warnings {
				t.Errorf("check says %v, doctor says %v", warnings, findings)
			}
		})
	}
}

func TestTenant_SharingChangesOnlyAtRestart(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"listener.tcp.default.mountpoint=acme", "listener.auth_plugins=users"}})
	if _, changes, err := r.Host.Config().Set("listener.tcp.default.auth_plugins=users"); err != nil || len(changes) != 1 || changes[0].Reload != "restart" {
		t.Errorf("got %+v, %v", changes, err)
	}
}

// A node can also learn of a tenant late, after a partition or a standalone start.
func TestTenant_EarlierLoginsAreCheckedAgain(t *testing.T) {
	const add, override = "tenant add mountpoint=acme", "listener.tcp.default.allow_anonymous_override"
	anonymous := packet.Connect{ClientID: "guest", CleanStart: true}
	for _, x := range []struct {
		name, set string
		login     packet.Connect
		commands  []string
		stays     bool
	}{
		{"stored user", "", login("ann"), []string{add}, true},
		{"password file", "", login("bob"), []string{add}, false},
		{"hook", "", withPassword(login("cat"), "other"), []string{add}, false},
		{"shared source", "listener.tcp.default.auth_plugins=passwd", login("bob"), []string{add}, true},
		{"inherited list", "listener.auth_plugins=passwd", login("bob"), []string{add}, false},
		{"another tenant", "", login("bob"), []string{"tenant add mountpoint=beta"}, true},
		{"anonymous", "allow_anonymous=on", anonymous, []string{add}, true},
		{"anonymous, closed before", "allow_anonymous=on", anonymous, []string{"set allow_anonymous=off", add}, false},
		{"anonymous, closed later", "allow_anonymous=on", anonymous, []string{add, "set allow_anonymous=off"}, false},
		{"anonymous, listener closed", override + "=on", anonymous, []string{add, "set " + override + "=off"}, false},
		{"anonymous, no tenant", "allow_anonymous=on", anonymous, []string{"tenant add mountpoint=beta", "set allow_anonymous=off"}, true},
	} {
		t.Run(x.name, func(t *testing.T) {
			o := rewriting(byPassword{}, append(brokertest.Passwords(t, "bob:pw-bob"), "listener.tcp.default.mountpoint=acme")...)
			o.ACL, o.Set, o.Plugins = "pattern #\n", append(o.Set, strings.Fields(x.set)...), append(o.Plugins, tenant.Plugin())
			r := start(t, o, "user add username=ann password=pw-ann mountpoint=acme")
			x.login.Will = &packet.Will{Topic: "will", Payload: []byte("x"), Retain: true}
			c, _ := r.Connect(x.login)
			c.Subscribe(1, "#")
			for _, command := range x.commands {
				if setting, is := strings.CutPrefix(command, "set "); is {
					r.Set(setting)
				} else {
					r.do(command)
				}
			}
			r.Inject(&mqtt.Message{Mountpoint: "acme", Topic: "secret", QoS: 1})
			p, err := c.Receive()
			if _, got := p.(*packet.Publish); got != x.stays {
				t.Fatalf("got %+v, %v", p, err)
			}
			if !x.stays {
				brokertest.Eventually(t, func() bool { return r.Registry.Len() == 0 })
				r.says("retain show --mountpoint=acme", "!will")
			}
		})
	}
}

func TestTenant_UsersDoNotChangeOtherLogins(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"allow_anonymous=on", "check_usernames=on"}}, "user add username=ann password=pw mountpoint=acme")
	r.connack(login("ann"), mqtt.Success)
}

// flaky is a hook that fails, or permits all subscriptions.
type flaky struct {
	works atomic.Bool
	calls atomic.Int32
}

func (f *flaky) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if f.calls.Add(1); f.works.Load() {
		return hook.Accept, nil
	}
	return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage}, nil
}

// While it is unknown whether a hook permits what a role no longer does, messages are neither sent nor dropped.
func TestDelivery_WaitsForFailedPlugin(t *testing.T) {
	f := new(flaky)
	r := start(t, brokertest.Options{Store: memstore.New(), Plugins: []broker.Plugin{brokertest.Hooks("flaky", f)}, Set: []string{"plugins.flaky=on"}}, sensorRole...)
	c := r.connect("ann")
	c.Subscribe(1, "news")
	r.do("role remove role=r topic=news")
	const messages = 100
	for range messages {
		r.Inject(&mqtt.Message{Topic: "news", QoS: 1})
	}
	c.Quiet()
	f.works.Store(true)
	for range messages {
		c.Take()
	}
	if n := f.calls.Load(); n > 10 {
		t.Errorf("the hook was called %d times", n)
	}
}

func TestDelivery_MovedMessageNeedsNoPermission(t *testing.T) {
	r := start(t, brokertest.Options{ACL: "user ann\ntopic a\n"}, sensorRole...)
	r.leaveMessage()
	c, _ := r.Connect(persistent(login("bob")))
	c.Subscribe(1, "news", "b")
	c.Close()
	brokertest.Eventually(t, func() bool { return !r.Registry.Get(mqtt.SessionKey{ClientID: "bob-1"}).Online() })
	r.says("queue move client-id=ann-1 to=bob-1 --yes", "1")
	r.do("role remove role=r topic=news")
	r.awaitSubscriptions("bob-1", "b")
	c, _ = r.Connect(persistent(login("bob")))
	c.Take()
}

// A client cannot escape a revocation by ending more subscriptions than its session remembers.
func TestDelivery_ManyEndedSubscriptions(t *testing.T) {
	for _, revoked := range []bool{false, true} {
		r := start(t, brokertest.Options{}, sensorRole...)
		c, _ := r.Connect(persistent(login("ann")))
		var filters []string
		for i := range 10 {
			filters = append(filters, "sensors/"+strings.Repeat("x", 1000+i))
			c.Subscribe(1, filters[i])
			r.Inject(&mqtt.Message{Topic: filters[i], QoS: 1})
		}
		c.Send(&packet.Unsubscribe{PacketID: 1, Filters: filters})
		brokertest.Await[*packet.Unsuback](c)
		if c.Close(); revoked {
			r.do("role remove role=r topic=sensors/#")
			filters = nil
		}
		c, _ = r.Connect(persistent(login("ann")))
		c.Subscribe(1, "news")
		r.Inject(&mqtt.Message{Topic: "news", QoS: 1})
		for _, want := range append(filters, "news") {
			if got := c.Take().Topic; got != want {
				t.Fatalf("revoked %t: got %.20s, want %.20s", revoked, got, want)
			}
		}
	}
}

func TestTenant_CheckWarnsAboutAnonymousClients(t *testing.T) {
	r := start(t, brokertest.Options{Set: []string{"allow_anonymous=on", "listener.tcp.default.mountpoint=acme"}})
	if warnings := tenant.Plugin().(broker.Warner).Warnings(r.Host.Config()); len(warnings) != 1 {
		t.Errorf("check says %v", warnings)
	}
}
