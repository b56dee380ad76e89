package cluster_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/ban"
	"github.com/lunemq/lunemq/broker/plugins/delayed"
	"github.com/lunemq/lunemq/broker/plugins/jwt"
	"github.com/lunemq/lunemq/broker/plugins/sparkplug"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
	"github.com/lunemq/lunemq/broker/plugins/users"
	"github.com/lunemq/lunemq/broker/plugins/workqueue"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// deliveryPath is a way by which messages on secret/NAME reach a client of the user kim.
type deliveryPath struct {
	name        string
	filter      string // "" = the topic
	qos         mqtt.QoS
	window      uint16 // Receive Maximum
	before      int    // messages that are published before the revocation
	after       int
	retain      bool // they are retained before the client subscribes
	unsubscribe bool
	moved       bool // the operator moves them from another session
	shared      bool // another member must get what kim does not
}

var deliveryPaths = []deliveryPath{
	{name: "live0", window: 10, after: 3},
	{name: "live1", qos: 1, window: 10, after: 3},
	{name: "memory", qos: 1, window: 1, before: 5},
	{name: "disk", qos: 1, window: 1, before: 300},
	{name: "resent1", qos: 1, window: 4, before: 5},
	{name: "resent2", qos: 2, window: 4, before: 5},
	{name: "unsubscribed", qos: 1, window: 2, before: 5, unsubscribe: true},
	{name: "unsubscribed-disk", qos: 1, window: 2, before: 300, unsubscribe: true},
	{name: "retained", qos: 1, window: 1, before: 300, retain: true},
	{name: "moved", qos: 1, window: 1, before: 5, moved: true},
	{name: "share", filter: "$share/g/secret/share/#", qos: 1, window: 1, before: 5, after: 6, shared: true},
	{name: "share-disk", filter: "$share/g/secret/share-disk/#", qos: 1, window: 1, before: 100, shared: true},
	{name: "stream", filter: "$stream/s", qos: 1, window: 1, before: 5, after: 3},
	{name: "jobs", filter: "$queue/q", qos: 1, window: 1, before: 5, after: 6, shared: true},
}

// certificates precedes the topics of Sparkplug births in their retained copies.
const certificates = "$sparkplug/certificates/"

// revocationKind gives kim access to secret/#, and changes something.
type revocationKind struct {
	name          string
	set           []string
	grant, revoke func(*revocationRig)
	undo          string // a command after which kim has its sessions again
	atLogin       bool   // it takes effect with the next login, or re-authentication
	stands        bool   // kim keeps all permissions
	endsSessions  bool   // kim does not get its sessions again
	tenant        bool   // all clients belong to one
	keepsDeferred bool   // kim's wills and delayed messages are still published
	leases        bool   // the nodes need a lease, as with replicas
	sparkplug     bool   // the only path is that of birth certificates, whose topics replace secret/# in all rules
}

var revocationKinds = []revocationKind{
	{name: "nothing", grant: byRole, revoke: commands("role allow role=r topic=other"), stands: true},
	{name: "rule removed", grant: byRole, revoke: commands("role remove role=r topic=secret/#")},
	{name: "deny rule", grant: byRole, revoke: commands("role deny role=r topic=secret/+/+")},
	{name: "role deleted", grant: byRole, revoke: commands("role delete role=r")},
	{name: "user disabled", grant: byRole, revoke: commands("user disable username=kim"), undo: "user enable username=kim"},
	{name: "user created again", endsSessions: true, grant: byRole, revoke: commands("user delete username=kim", "user add username=kim password=pw roles=r")},
	{name: "role taken", grant: byRole, revoke: commands("user revoke username=kim role=r")},
	{name: "group left", revoke: commands("user revoke username=kim group=g"), grant: commands("role allow role=r topic=secret/#", "group add group=g roles=r",
		"user revoke username=kim role=r", "user grant username=kim group=g")},
	{name: "new password", grant: byRole, revoke: commands("user passwd username=kim password=new"), undo: "user passwd username=kim password=pw", keepsDeferred: true},
	{name: "removed from the password file", grant: byPasswordFile, revoke: passwords("ann:pw"), keepsDeferred: true, endsSessions: true},
	{name: "password file turned off", grant: byPasswordFile, revoke: settings("plugins.passwd=off"), keepsDeferred: true, endsSessions: true},
	{name: "password file imported", grant: byPasswordFile, revoke: imported(), stands: true},
	{name: "new password after an import", grant: byPasswordFile, revoke: imported("user passwd username=kim password=new"),
		undo: "user passwd username=kim password=pw", keepsDeferred: true},
	{name: "dynamic security", set: []string{"users.dynamic_security=on"}, grant: byRole, revoke: func(r *revocationRig) {
		const topic = "$CONTROL/dynamic-security/v1"
		commands("role allow role=all topic=" + topic)(r)
		r.staff("control").c.Publish(packet.Publish{Topic: topic, QoS: 1,
			Payload: []byte(`{"commands":[{"command":"removeClientRole","username":"kim","rolename":"r"}]}`)})
	}},
	{name: "rule of a tenant", tenant: true, grant: byRole, revoke: commands("role remove role=r topic=secret/#")},
	{name: "deny rule of a tenant", tenant: true, grant: byRole, revoke: commands("role deny role=r topic=secret/+/+")},
	{name: "ban", grant: byRole, revoke: commands("ban add username=kim"), undo: "ban delete username=kim"},
	{name: "ACL file", grant: byFile("topic secret/#"), revoke: byFile("")},
	{name: "ACL plugin turned off", grant: byFile("topic secret/#"), revoke: settings("plugins.acl=off")},
	{name: "Mosquitto's ACL file", set: []string{"acl.format=mosquitto"}, grant: byFile("topic secret/#"), revoke: byFile("")},
	{name: "narrower token", grant: byToken("secret/#"), revoke: byToken("public/#"), atLogin: true, keepsDeferred: true},
	{name: "user of a token disabled", grant: byToken("secret/#"), revoke: commands("user disable username=kim"), endsSessions: true},
	{name: "wider token", grant: byToken("secret/#"), revoke: byToken("#"), atLogin: true, stands: true},
	{name: "hook is asked again", set: []string{"plugins.granter=on"}, grant: func(r *revocationRig) { r.hook.grants.Store(true) },
		keepsDeferred: true, revoke: func(r *revocationRig) {
			r.hook.grants.Store(false)
			r.reauthorize()
		}},
	{name: "hook fails when it is asked again", set: []string{"plugins.granter=on"}, grant: func(r *revocationRig) { r.hook.grants.Store(true) },
		keepsDeferred: true, revoke: func(r *revocationRig) {
			r.hook.grants.Store(false)
			r.hook.fails.Store(true)
			defer r.hook.fails.Store(false)
			r.reauthorize()
		}},
	{name: "another user takes the sessions", set: []string{"session_owner=any"}, grant: byRole, keepsDeferred: true, endsSessions: true,
		revoke: func(r *revocationRig) {
			commands("user add username=ann password=pw")(r)
			r.username = "ann"
			for _, p := range r.paths {
				c, _ := r.last.Connect(loginAs(p.name, "ann", "pw"))
				r.taken = append(r.taken, &inbox{c: c, topics: map[string]bool{}})
			}
		}},
	{name: "hook is not asked again", set: []string{"plugins.granter=on"}, grant: func(r *revocationRig) { r.hook.grants.Store(true) },
		stands: true, revoke: func(r *revocationRig) {
			r.hook.onlyFeeds.Store(true) // these are authorized whenever they are opened
			byFile("topic other")(r)
		}},
}

var byRole = commands("role allow role=r topic=secret/#")

func commands(lines ...string) func(*revocationRig) {
	return func(r *revocationRig) {
		for _, line := range lines {
			if got := r.last.Broker.Admin(r.rooted(line) + r.mountpoint); !strings.HasPrefix(got, "Done") && !strings.HasPrefix(got, "Banned") {
				r.t.Fatalf("%s: %s", line, got)
			}
		}
	}
}

func byFile(rule string) func(*revocationRig) {
	return func(r *revocationRig) {
		path := filepath.Join(r.t.TempDir(), "acl")
		if err := os.WriteFile(path, []byte("user kim\ntopic $stream/s\ntopic $queue/q\n"+r.rooted(rule)+"\n"), 0o600); err != nil {
			r.t.Fatal(err)
		}
		settings("acl.acl_file=" + path)(r)
	}
}

// byPasswordFile leaves only the roles of kim in its stored user.
func byPasswordFile(r *revocationRig) {
	commands("user delete username=kim", "user add username=kim roles=r")(r)
	byRole(r)
	passwords("kim:pw")(r)
}

func passwords(user string) func(*revocationRig) {
	return func(r *revocationRig) {
		set := brokertest.Passwords(r.t, user)
		_, r.passwordFile, _ = strings.Cut(set[1], "=")
		settings(set...)(r)
	}
}

func settings(set ...string) func(*revocationRig) {
	return func(r *revocationRig) {
		for i := range r.size {
			r.nodes.Node(i + 1).Set(set...)
		}
	}
}

// imported moves the password file into the stored users, and then runs commands.
func imported(lines ...string) func(*revocationRig) {
	return func(r *revocationRig) {
		if got := r.last.Broker.Admin("user import type=passwd --replace path=" + r.passwordFile); !strings.HasPrefix(got, "Imported") {
			r.t.Fatal(got)
		}
		settings("plugins.passwd=off")(r)
		commands(lines...)(r)
	}
}

const tokenSecret = "a secret for this test only, of sufficient length"

// byToken makes kim log in with a token that has expired when wills and delayed messages are due.
func byToken(filter string) func(*revocationRig) {
	return func(r *revocationRig) {
		encode := base64.RawURLEncoding.EncodeToString
		text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":"kim","aud":"mqtt","exp":%d,"acl":{"all":[%q]}}`,
			time.Now().Add(deferredAfter-10*time.Second).Unix(), r.rooted(filter)))
		mac := hmac.New(sha256.New, []byte(tokenSecret))
		mac.Write([]byte(text))
		r.username, r.password = "token", text+"."+encode(mac.Sum(nil))
	}
}

// granter is a hook that permits everything, or nothing.
type granter struct{ grants, onlyFeeds, fails atomic.Bool }

func (g *granter) verdict(topic string) hook.Verdict {
	if g.grants.Load() && (!g.onlyFeeds.Load() || strings.Contains(topic, "stream") || strings.Contains(topic, "jobs")) {
		return hook.Accept
	}
	return hook.Verdict{}
}

func (g *granter) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if g.fails.Load() {
		return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage}, nil
	}
	return g.verdict(q.Topics[0].Filter), nil
}

func (g *granter) AuthOnPublish(_ context.Context, q *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return g.verdict(q.Message.Topic), nil
}

type revocationRig struct {
	t                  *testing.T
	nodes              *clustertest.Nodes
	size               int
	first, last        *clustertest.Node
	hook               granter
	username, password string // of kim
	mountpoint         string // an argument for commands
	method             string // kim's authentication method, if any
	passwordFile       string
	root               string // takes the place of secret/
	paths              []deliveryPath
	taken              []*inbox // the clients of another user that have taken the sessions of kim
}

// rooted returns a rule or command for the topics of the rig. The filter # does not match those that begin with $.
func (r *revocationRig) rooted(text string) string {
	if text == "#" && r.root != "secret/" {
		return certificates + "#"
	}
	return strings.ReplaceAll(text, "secret/", r.root)
}

func (r *revocationRig) reauthorize() {
	for _, p := range r.paths {
		r.first.Broker.Admin("session reauthorize username=kim client-id=" + p.name)
	}
}

func loginAs(id, username, password string) packet.Connect {
	p := scenario.Persistent(id)
	p.Username, p.HasUsername, p.Password, p.HasPassword = username, true, []byte(password), true
	return p
}

// inbox collects what a client receives.
type inbox struct {
	c        *brokertest.Client // nil = not connected
	topics   map[string]bool
	pending  []packet.Packet // acknowledgements that were held back
	releases int             // PUBREL packets
}

// readAll reads all inboxes at the same time, until nothing comes or their connections end.
func readAll(list []*inbox, acknowledge bool) {
	var all sync.WaitGroup
	for _, x := range list {
		all.Go(func() {
			for x.c != nil {
				p, err := x.c.Receive()
				if err != nil {
					if !os.IsTimeout(err) {
						x.c = nil
					}
					return
				}
				if m, ok := p.(*packet.Publish); ok {
					x.topics[m.Topic] = true
				}
				if p.Type() == packet.TypePubrel {
					x.releases++
				}
				if ack := client.Answer(p); ack != nil && acknowledge {
					x.c.Send(ack)
				} else if ack != nil {
					x.pending = append(x.pending, ack)
				}
			}
		})
	}
	all.Wait()
}

const deferredAfter = 70 * time.Second

// TestRevocation runs each path by which a message reaches a client against each way to lose the permission. Simulated time
// allows no file watcher or socket, so auth_cache and cached webhook responses are in cmd/e2e/scripts, and revoked certificates in broker/core.
func TestRevocation(t *testing.T) {
	for _, kind := range revocationKinds {
		for _, size := range []int{1, 3} {
			for _, connected := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/nodes=%d/connected=%t", kind.name, size, connected), func(t *testing.T) {
					for _, kind.sparkplug = range []bool{false, true} {
						synctest.Test(t, func(t *testing.T) { newRevocationRig(t, kind, size).run(kind, connected) })
					}
				})
			}
		}
	}
}

func newRevocationRig(t *testing.T, kind revocationKind, size int) *revocationRig {
	r := &revocationRig{t: t, size: size, username: "kim", password: "pw", root: "secret/", paths: deliveryPaths}
	if kind.tenant {
		r.mountpoint, kind.set = " mountpoint=acme", []string{"listener.tcp.default.mountpoint=acme", "stream.s.mountpoint=acme", "queue.q.mountpoint=acme"}
	}
	if kind.sparkplug {
		r.root, r.paths = certificates+"spBv1.0/secret/", []deliveryPath{{name: "NBIRTH", qos: 1, window: 1, before: 20, retain: true}}
		kind.set = append(slices.Clone(kind.set), "sparkplug.enabled=on")
	}
	if kind.atLogin {
		r.method = "JWT"
	}
	var failover time.Duration
	if kind.leases {
		failover = scenario.FailoverAfter
	}
	r.nodes = clustertest.Open(t, size, clustertest.Options{QueuePage: 4 << 10, Failover: failover, FailoverAfter: failover,
		Set: append([]string{"allow_anonymous=off", "stream.s.topic=secret/stream/+", "queue.q.topic=secret/jobs/+", "users.scram_iterations=0",
			"plugins.jwt=on", "jwt.main.secret=" + tokenSecret, "jwt.main.audience=mqtt"}, kind.set...),
		Plugins: func() []broker.Plugin {
			return []broker.Plugin{users.Plugin(), ban.Plugin(), jwt.Plugin(), stream.Plugin(), workqueue.Plugin(), delayed.Plugin(), tenant.Plugin(),
				sparkplug.Plugin(), brokertest.Hooks("granter", &r.hook)}
		}})
	r.first, r.last = r.nodes.Node(1), r.nodes.Node(size)
	scenario.Converge(r.nodes)
	byFile("")(r)
	commands("role add role=all", "role allow role=all topic=#", "role allow role=all topic=$queue/q", "user add username=staff password=pw roles=all",
		"role add role=r", "user add username=kim password=pw roles=r")(r)
	if kind.tenant {
		commands("tenant add", "role allow role=r topic=$stream/s", "role allow role=r topic=$queue/q")(r)
	}
	kind.grant(r)
	return r
}

// staff connects a client that may do everything.
func (r *revocationRig) staff(id string, filters ...string) *inbox {
	c, _ := r.last.Connect(loginAs(id, "staff", "pw"))
	if filters != nil {
		c.Subscribe(1, filters...)
	}
	return &inbox{c: c, topics: map[string]bool{}}
}

func (r *revocationRig) publish(c *brokertest.Client, p deliveryPath, from, n int) {
	for i := range n {
		m := packet.Publish{Topic: fmt.Sprint(strings.TrimPrefix(r.root, certificates), p.name, "/", from+i), QoS: p.qos, Retain: p.retain, Payload: make([]byte, 1000)}
		if code := c.Publish(m); code.IsError() {
			r.t.Fatalf("%s: %v", m.Topic, code)
		}
	}
}

// prepare leaves a client of kim with messages on their way.
func (r *revocationRig) prepare(writer *brokertest.Client, p deliveryPath) *inbox {
	login := loginAs(p.name, r.username, r.password)
	login.ReceiveMaximum = p.window
	if r.method != "" {
		login.AuthMethod, login.AuthData, login.Password, login.HasPassword = r.method, login.Password, nil, false
	}
	c, _ := r.first.Connect(login)
	if p.retain {
		r.publish(writer, p, 0, p.before)
		scenario.Quiesce()
	}
	if p.filter == "" {
		p.filter = r.root + p.name + "/#"
	}
	if p.moved {
		source := r.staff("source", p.filter).c
		source.Close()
		scenario.Quiesce()
		r.publish(writer, p, 0, p.before)
	}
	if code := c.Subscribe(p.qos, p.filter)[0]; code.IsError() {
		r.t.Fatalf("%s: %v", p.filter, code)
	}
	if p.moved {
		if got := r.last.Broker.Admin("queue move client-id=source to=moved --yes" + strings.Replace(r.mountpoint, " ", " --", 1)); !strings.Contains(got, fmt.Sprint(p.before, " messages")) {
			r.t.Fatal(got)
		}
	} else if !p.retain {
		r.publish(writer, p, 0, p.before)
	}
	if p.unsubscribe {
		scenario.Quiesce()
		c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{p.filter}})
	}
	return &inbox{c: c, topics: map[string]bool{}}
}

// deferTwo has kim leave a will and a delayed message.
func (r *revocationRig) deferTwo() {
	login := loginAs("deferring", r.username, r.password)
	login.Will = &packet.Will{Topic: "secret/deferred/will", QoS: 1, Delay: uint32(deferredAfter.Seconds())}
	c, _ := r.first.Connect(login)
	if code := c.Publish(packet.Publish{Topic: fmt.Sprintf("$delayed/%.0f/secret/deferred/message", deferredAfter.Seconds()), QoS: 1}); code.IsError() {
		r.t.Fatal(code)
	}
	c.Close()
}

func (r *revocationRig) run(kind revocationKind, connected bool) {
	t, writer, watcher := r.t, r.staff("writer").c, r.staff("watcher", "secret/deferred/+")
	var kim []*inbox
	for _, p := range r.paths {
		kim = append(kim, r.prepare(writer, p))
	}
	if !kind.sparkplug {
		r.deferTwo()
	}
	due := time.Now().Add(deferredAfter)
	readAll(kim, false)
	had := map[string]bool{}
	for _, x := range kim {
		for topic := range x.topics {
			had[topic] = true
		}
		if clear(x.topics); !connected {
			x.c.Close()
			x.c = nil
		}
	}
	member := r.staff("member", "$share/g/secret/share/#", "$share/g/secret/share-disk/#", "$queue/q")
	scenario.Quiesce()

	kind.revoke(r)
	if connected && kind.atLogin {
		for _, x := range kim {
			x.c.Send(&packet.Auth{Code: mqtt.Reauthenticate, Method: r.method, HasMethod: true, Data: []byte(r.password)})
			brokertest.Await[*packet.Auth](x.c)
		}
	}
	for i, p := range r.paths {
		if x := kim[i]; x.c != nil {
			x.c.TrySend(x.pending...)
		}
		r.publish(writer, p, p.before, p.after)
	}
	readAll(slices.Concat(kim, r.taken, []*inbox{member}), true)
	r.reconnect(kim, member)
	for i, x := range r.taken {
		maps.Copy(kim[i].topics, x.topics)
	}
	for i, p := range r.paths {
		if !kind.stands && len(kim[i].topics) > 0 {
			t.Errorf("%s: kim got %d messages after the revocation", p.name, len(kim[i].topics))
		}
	}
	scenario.Sleep(time.Until(due))
	readAll([]*inbox{watcher}, true)
	if want := map[bool]int{true: 2}[(kind.stands || kind.keepsDeferred) && !kind.sparkplug]; len(watcher.topics) != want {
		t.Errorf("of the will and the delayed message, %v were published; want %d", watcher.topics, want)
	}

	if kind.undo != "" {
		r.last.Broker.Admin(kind.undo)
		r.reconnect(kim, member)
	}
	for i, p := range r.paths {
		if p.qos == mqtt.ExactlyOnce && !kind.endsSessions && kim[i].releases < int(p.window) {
			t.Errorf("%d of %d handshakes were completed", kim[i].releases, p.window)
		}
		promised := p.shared || kind.stands && connected || p.qos > 0 && (kind.stands || kind.undo != "")
		for n := range p.before + p.after {
			if topic := fmt.Sprint(r.root, p.name, "/", n); promised && !had[topic] && !kim[i].topics[topic] && !member.topics[topic] {
				t.Errorf("%s is lost", topic)
				break
			}
		}
	}
}

// reconnect has the clients of kim try to resume their sessions on all nodes, and reads what comes.
func (r *revocationRig) reconnect(kim []*inbox, member *inbox) {
	for i, p := range r.paths {
		if c, ack := r.nodes.Node(1 + i%r.size).TryConnect(loginAs(p.name, r.username, r.password)); ack != nil && !ack.Code.IsError() {
			kim[i].c = c
		}
	}
	readAll(append(kim, member), true)
}

// TestRevocation_NodeCutOff: a node that has missed a revocation applies it before it delivers the backlog of other nodes. A short cut only
// stalls the links, a long one ends them. A node that cannot store the change still gets its messages.
func TestRevocation_NodeCutOff(t *testing.T) {
	for _, kind := range []struct {
		name, command          string
		stalled, stands, flood bool
	}{
		{name: "nothing", command: "role allow role=r topic=other", stands: true},
		{name: "stalled disk", command: "role allow role=r topic=other", stands: true, stalled: true},
		{name: "role taken", command: "user revoke username=kim role=r"},
		{name: "user deleted", command: "user delete username=kim"},
		{name: "full socket", command: "user revoke username=kim role=r", flood: true},
		{name: "ban", command: "ban add username=kim"},
	} {
		for _, tenant := range []bool{false, true} {
			for _, cut := range []time.Duration{100 * time.Millisecond, 8 * time.Second} {
				t.Run(fmt.Sprintf("%s/tenant=%t/%v", kind.name, tenant, cut), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						r := newRevocationRig(t, revocationKind{grant: byRole, tenant: tenant}, 3)
						paths := slices.DeleteFunc(slices.Clone(deliveryPaths), func(p deliveryPath) bool { return p.after == 0 })
						writer, kim := r.staff("writer").c, []*inbox{}
						for _, p := range paths {
							p.before = 0
							kim = append(kim, r.prepare(writer, p))
						}
						filler, _ := r.first.Connect(loginAs("filler", "staff", "pw"))
						filler.Subscribe(0, "filler")
						scenario.Quiesce()
						r.first.Files.Slow.Add(1)
						if kind.stalled {
							r.first.Files.Stalled.Add(1)
							defer r.first.Files.Stalled.Add(-1)
						}
						r.nodes.Cut(2, 1)
						r.nodes.Cut(3, 1)
						if kind.flood {
							for range 40 {
								writer.Send(&packet.Publish{Topic: "filler", Payload: make([]byte, 100<<10)})
							}
							synctest.Wait()
						}
						commands(kind.command)(r)
						for i, p := range paths {
							writer.Send(&packet.Publish{Topic: "secret/" + p.name + "/0", QoS: p.qos, PacketID: uint16(p.qos) * uint16(i+1)})
						}
						scenario.Sleep(cut)
						r.nodes.Heal()
						scenario.Converge(r.nodes)
						readAll(kim, true)
						for i, p := range paths {
							if got := len(kim[i].topics) > 0; got != kind.stands && (got || p.qos > 0) {
								t.Errorf("%s: kim got %v", p.name, kim[i].topics)
							}
						}
					})
				})
			}
		}
	}
}

// TestRevocation_NodeWithoutRecords: a node that has lost its shared records, and cannot fetch them, takes no user for deleted.
func TestRevocation_NodeWithoutRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRevocationRig(t, revocationKind{grant: byRole, set: []string{"acl.acl_file=" + os.DevNull}}, 3)
		scenario.Sleep(scenario.FailoverAfter)
		watcher := r.staff("watcher", "secret/deferred/+")
		r.deferTwo()
		scenario.Quiesce()
		r.first.Kill()
		r.first.Files.Format()
		scenario.Isolate(r.nodes, 1)
		r.first.Start()
		scenario.Sleep(deferredAfter + time.Minute)
		r.nodes.Heal()
		scenario.Sleep(time.Minute)
		if readAll([]*inbox{watcher}, true); len(watcher.topics) != 2 {
			t.Errorf("%v were published", watcher.topics)
		}
	})
}

// TestRevocation_DueOnAbsentNode: a will and a delayed message become due while their node is away, and has missed a revocation. It is slow to
// store that when it returns. A node that is cut off and needs no lease decides by what it knows.
func TestRevocation_DueOnAbsentNode(t *testing.T) {
	for _, command := range []string{"role allow role=r topic=other", "user revoke username=kim role=r", "ban add username=kim"} {
		for _, fault := range []struct{ killed, leases bool }{{true, false}, {true, true}, {false, true}} {
			t.Run(fmt.Sprintf("%s/%+v", command, fault), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					afterRestart := []string{"acl.acl_file=" + os.DevNull}
					r := newRevocationRig(t, revocationKind{grant: byRole, leases: fault.leases, set: afterRestart}, 3)
					scenario.Sleep(scenario.FailoverAfter)
					watcher := r.staff("watcher", "secret/deferred/+")
					r.deferTwo()
					scenario.Quiesce()
					if fault.killed {
						r.first.Kill()
					} else {
						scenario.Isolate(r.nodes, 1)
					}
					commands(command)(r)
					scenario.Sleep(deferredAfter + 20*time.Second)
					r.first.Files.Slow.Add(1)
					if r.nodes.Heal(); fault.killed {
						r.first.Start()
					}
					scenario.Sleep(30 * time.Second)
					readAll([]*inbox{watcher}, true)
					if want := map[bool]int{true: 2}[strings.HasPrefix(command, "role allow")]; len(watcher.topics) != want {
						t.Errorf("%v were published, want %d", watcher.topics, want)
					}
				})
			})
		}
	}
}
