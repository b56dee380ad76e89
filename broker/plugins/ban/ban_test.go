package ban

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func arguments(line string) map[string]string {
	args := map[string]string{}
	for word := range strings.FieldsSeq(line) {
		name, value, _ := strings.Cut(word, "=")
		args[name] = value
	}
	return args
}

func TestMatch(t *testing.T) {
	cert := &x509.Certificate{Raw: []byte("certificate")}
	fingerprint := strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(cert.Raw)), " ", ":")
	client := func(mountpoint, address string) *hook.Client {
		return &hook.Client{Key: mqtt.SessionKey{Mountpoint: mountpoint, ClientID: "door"}, Username: "ann", HasUser: true,
			Peer: netip.AddrPortFrom(netip.MustParseAddr(address), 1), Listener: &hook.ListenerInfo{Cert: cert}}
	}
	v4, v6, mapped := client("", "192.0.2.7"), client("acme", "fe80::7%eth0"), client("", "::ffff:192.0.2.7")
	for line, want := range map[string][3]bool{
		"client-id=door":                          {true, true, true},
		"client-id=ann":                           {},
		"client-id=door mountpoint=off":           {true, false, true},
		"username=ann mountpoint=acme":            {false, true, false},
		"network=192.0.2.7":                       {true, false, true},
		"network=192.0.2.0/29":                    {true, false, true},
		"network=192.0.2.8/29":                    {},
		"network=::ffff:192.0.2.0/120":            {true, false, true},
		"network=::/0":                            {false, true, false},
		"network=fe80::7%eth1":                    {false, true, false},
		"certificate=" + fingerprint:              {true, true, true},
		"certificate=" + strings.Repeat("00", 32): {},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, err := parseBan(time.Now(), arguments(line+" duration=10min"), fromCommand)
			if err != nil {
				t.Fatal(err)
			}
			var x index
			x.add(parseRecord(b.record()))
			<-time.After(10*time.Minute - time.Millisecond)
			if got := [3]bool{x.match(v4) != nil, x.match(v6) != nil, x.match(mapped) != nil}; got != want {
				t.Errorf("%s: got %v, want %v", line, got, want)
			}
			<-time.After(time.Millisecond)
			if x.match(v4) != nil || x.match(v6) != nil {
				t.Errorf("%s: the ban does not end", line)
			}
			if x.remove(b.target, b.same) != 1 || len(x.all())+len(x.lengths4)+len(x.lengths6) != 0 {
				t.Errorf("%s: the index is not empty", line)
			}
		})
	}
}

// backend accepts everybody under the lower-case form of the user name. It calls during, if set, before it answers.
type backend struct{ during func() }

func (b *backend) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	if r.Client.Username == "slow" {
		b.during()
		return hook.Accept, nil
	}
	if string(r.Password) == "wrong" {
		return hook.Refuse, nil
	}
	return hook.Accept, &hook.RegisterResult{Username: new(strings.ToLower(r.Client.Username))}
}

func start(t *testing.T, set ...string) (*brokertest.Broker, *plugin) {
	p, auth := new(plugin), new(backend)
	auth.during = func() {
		if err := p.Ban(arguments("username=slow")); err != nil {
			t.Error(err)
		}
	}
	return brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{p, brokertest.Hooks("backend", auth)},
		Set: append([]string{"plugins.backend=on"}, set...)}), p
}

func as(id, user string) packet.Connect {
	return packet.Connect{ClientID: id, CleanStart: true, HasUsername: user != "", Username: user}
}

func expect(t *testing.T, b *brokertest.Broker, p packet.Connect, want mqtt.ReasonCode) *brokertest.Client {
	t.Helper()
	c, ack := b.Connect(p)
	if ack.Code != want {
		t.Errorf("%s of %q: got %s, want %s", p.ClientID, p.Username, ack.Code, want)
	}
	return c
}

func run(t *testing.T, b *brokertest.Broker, line, want string) {
	t.Helper()
	if got := b.Admin(line); !strings.Contains(got, want) {
		t.Errorf("%s: got %q, want %q", line, got, want)
	}
}

func TestBan(t *testing.T) {
	b, p := start(t)
	door, other := expect(t, b, as("door", ""), mqtt.Success), expect(t, b, as("other", "bob"), mqtt.Success)
	run(t, b, "ban add client-id=door duration=1h reason=stolen", "Banned client-id=door until 2")
	if d := door.Ended(); d == nil || d.Code != mqtt.NotAuthorized {
		t.Errorf("the connected client got %+v", d)
	}
	other.Quiet()
	expect(t, b, as("door", ""), mqtt.Banned)
	old := as("door", "")
	old.Version = mqtt.V311
	expect(t, b, old, mqtt.NotAuthorized)
	if code := b.Post("/?topic=t&client_id=door&user=u&password=p", "x").Code; code != http.StatusUnauthorized {
		t.Errorf("HTTP publish: got %d", code)
	}
	if n := b.Metrics.ConnectBanned.Count(); n != 3 {
		t.Errorf("%d refusals are counted", n)
	}
	run(t, b, "explain connect client-id=door", "stolen")
	run(t, b, "ban add client-id=door", "until the ban is deleted")
	if n := p.run.Load().records.Len(); n != 1 {
		t.Errorf("%d records after replacing the ban", n)
	}
	run(t, b, "ban show", "door")
	run(t, b, "ban delete client-id=door", "Done")
	run(t, b, "ban delete client-id=door", "there is no ban of client-id=door")
	expect(t, b, as("door", ""), mqtt.Success)

	run(t, b, "ban add username=ann", "Banned")
	victim := expect(t, b, as("c", ""), mqtt.Success)
	expect(t, b, as("c", "ANN"), mqtt.Banned) // under the name that the plugin gives it, and before it takes over
	victim.Quiet()

	run(t, b, "ban add network=127.0.0.0/8", "Banned")
	other.Ended()
	trusted, err := b.Host.Core().DialTrusted("bridge", "", new(backend))
	if err != nil {
		t.Fatal(err)
	}
	defer trusted.Close()
	run(t, b, "ban add client-id=trusted", "Banned")
	login := as("trusted", "")
	login.Version = mqtt.V5
	if ack := brokertest.NewClient(t, trusted, mqtt.V5).Connect(login); ack.Code != mqtt.Success {
		t.Errorf("a trusted client got %s", ack.Code)
	}
}

func TestBan_DuringLogin(t *testing.T) {
	b, _ := start(t)
	if _, ack := b.TryConnect(as("c", "slow")); ack != nil && !ack.Code.IsError() {
		t.Error("the client is accepted")
	}
}

func TestBan_EnabledLater(t *testing.T) {
	b, _ := start(t)
	run(t, b, "ban add client-id=door", "Banned")
	b.Set("plugins.ban=off")
	run(t, b, "ban show", "the plugin ban is off")
	door := expect(t, b, as("door", ""), mqtt.Success)
	b.Set("plugins.ban=on")
	door.Ended()
}

func TestBadInput(t *testing.T) {
	b, p := start(t)
	for args, want := range map[string]string{
		"":                                      "one of client-id, username",
		"client-id=a username=b":                "client-id and username cannot be combined",
		"client-id=":                            "client-id",
		"network=10.0.0.1/8":                    "network: 10.0.0.1/8 has bits set",
		"network=example.com":                   "network: ",
		"certificate=abcd":                      "certificate: want a SHA-256",
		"username=a duration=10m":               "duration: ",
		"username=a duration=0s":                "duration: ",
		"username=a duration=60":                "duration: ",
		"username=a until=2001-01-01T00:00:00Z": "until: ",
		"username=a until=x duration=1h":        "cannot be combined",
		"username=a reason=\x1b":                "reason: ",
	} {
		run(t, b, "ban add "+args, want)
	}
	if n := p.run.Load().records.Len(); n != 0 {
		t.Errorf("%d bans were added", n)
	}
}

func TestScripts(t *testing.T) {
	b, p := start(t)
	r := p.run.Load()
	for _, err := range []error{p.Ban(arguments("client-id=a duration=1h")), p.Ban(arguments("client-id=a duration=2h")),
		p.Ban(arguments("client-id=b")), p.Unban(arguments("client-id=b"))} {
		if err != nil {
			t.Fatal(err)
		}
	}
	expect(t, b, as("a", ""), mqtt.Banned)
	brokertest.Eventually(t, func() bool {
		r.scripted.mu.Lock()
		defer r.scripted.mu.Unlock()
		return len(r.scripted.changes) == 0
	})
	if n, _ := r.bans.size(); n != 1 || r.records.Len() != 1 {
		t.Errorf("%d bans in %d records, want 1", n, r.records.Len())
	}
	expect(t, b, as("b", ""), mqtt.Success)
	r.purge(t.Context(), time.Now().Add(90*time.Minute))
	expect(t, b, as("a", ""), mqtt.Banned)
	r.purge(t.Context(), time.Now().Add(3*time.Hour))
	if n, _ := r.bans.size(); n != 0 || r.records.Len() != 0 {
		t.Errorf("%d bans in %d records after their end", n, r.records.Len())
	}
}

func TestFlapping(t *testing.T) {
	b, _ := start(t, "ban.flapping.max_connects=2", "ban.flapping.window=1h", "session_owner=any")
	raised := func() bool {
		for _, a := range b.Alarms.Active() {
			if a.Name == AlarmFlapping {
				return true
			}
		}
		return false
	}
	wrong := as("door", "ann")
	wrong.HasPassword, wrong.Password = true, []byte("wrong")
	for range 3 {
		expect(t, b, wrong, mqtt.BadUserNameOrPassword)
	}
	for _, want := range []mqtt.ReasonCode{mqtt.Success, mqtt.Success, mqtt.Banned, mqtt.Banned} {
		expect(t, b, as("door", "ann"), want)
	}
	expect(t, b, as("door", "bob"), mqtt.Success)
	if will := (&mqtt.Message{Owner: mqtt.Identity{Source: "passwd", Name: "ann"}.Principal(), Permit: &mqtt.Permit{ClientID: "door"}}); !b.Server.Redeem(will) {
		t.Error("the ban cancels a will")
	}
	brokertest.Eventually(t, raised)
	run(t, b, "ban show", "flapping")
	run(t, b, "ban delete client-id=door", "Done")
	expect(t, b, as("door", "ann"), mqtt.Success)
	brokertest.Eventually(t, func() bool { return !raised() })
}

func TestConnects_Window(t *testing.T) {
	var x connects
	c, now := new(hook.Client), time.Unix(1000, 0)
	for i := range 100 { // three in each minute
		if x.exceeds(now.Add(time.Duration(i)*20*time.Second), c, false, 3, time.Minute, 0) {
			t.Fatalf("login %d exceeds the limit", i)
		}
	}
}

func TestConnects_TenantHasAShare(t *testing.T) {
	var x connects
	login := func(mountpoint string, id int) bool {
		c := &hook.Client{Key: mqtt.SessionKey{Mountpoint: mountpoint, ClientID: fmt.Sprint(id)}}
		return x.exceeds(time.Unix(1000, 0), c, mountpoint != "", 1, time.Minute, 100*countedBytes)
	}
	for id := range 200 {
		login("acme", id)
	}
	if login("beta", 0); !login("beta", 0) {
		t.Error("the clients of another tenant are not counted")
	}
	for id := range 200 {
		login("", id)
	}
	if len(x.now) != 100 {
		t.Errorf("%d clients are counted, want 100", len(x.now))
	}
}

func TestShow_SearchAndLimit(t *testing.T) {
	b, _ := start(t)
	run(t, b, "ban add client-id=door reason=Stolen", "Banned")
	run(t, b, "ban add username=ann", "Banned")
	if got := b.Admin("ban show --search=STOLEN"); !strings.Contains(got, "door") || strings.Contains(got, "ann") {
		t.Error(got)
	}
	var list []*ban
	for _, since := range []int64{3, 9, 1, 7, 8, 2} {
		list = append(list, &ban{Since: since})
	}
	if top := newest(list, 3); len(top) != 3 || top[0].Since != 9 || top[1].Since != 8 || top[2].Since != 7 {
		t.Errorf("got %v", top)
	}
}
