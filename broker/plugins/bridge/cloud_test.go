package bridge_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// reaction is what a fussy broker does with a packet.
type reaction int

const (
	accept reaction = iota
	refuse          // with a reason code
	hangUp
	ignore
	oversize   // reason code 0x95, as Mosquitto sends it
	noQuota    // reason code 0x97
	fail       // reason code 0x80
	disconnect // DISCONNECT with 0x97
)

// fussy is a broker with rules like those of cloud services. It always reports a session after the first connection.
type fussy struct {
	addr    string
	version mqtt.Version
	rule    func(f *fussy, p packet.Packet) reaction // called with mu held

	mu          sync.Mutex
	connections int
	unanswered  int // ignored packets of the current connection
	filters     []string
	messages    []string // TOPIC=SIZE
}

func startFussy(t *testing.T, v mqtt.Version, rule func(*fussy, packet.Packet) reaction) *fussy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	f := &fussy{addr: l.Addr().String(), version: v, rule: rule}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go f.serve(c)
		}
	}()
	return f
}

func (f *fussy) serve(c net.Conn) {
	defer c.Close()
	dec, chunk := packet.Decoder{Version: f.version}, make([]byte, 1<<16)
	for in := []byte(nil); ; {
		p, n, err := dec.Decode(in)
		if err != nil {
			return
		}
		if in = in[n:]; n == 0 {
			if n, err = c.Read(chunk); err != nil {
				return
			}
			in = append(in, chunk[:n]...)
			continue
		}
		answer, open := f.answer(p)
		if answer != nil {
			_, _ = c.Write(answer.Append(nil, f.version))
		}
		if !open {
			return
		}
	}
}

func (f *fussy) answer(p packet.Packet) (answer packet.Packet, open bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	code := mqtt.Success
	switch f.rule(f, p) {
	case hangUp:
		return nil, false
	case ignore:
		f.unanswered++
		return nil, true
	case refuse:
		code = mqtt.NotAuthorized
	case oversize:
		code = mqtt.PacketTooLarge
	case noQuota:
		code = mqtt.QuotaExceeded
	case fail:
		code = mqtt.UnspecifiedError
	case disconnect:
		return &packet.Disconnect{Code: mqtt.QuotaExceeded}, false
	}
	switch p := p.(type) {
	case *packet.Connect:
		f.connections, f.unanswered = f.connections+1, 0
		return &packet.Connack{SessionPresent: f.connections > 1}, true
	case *packet.Subscribe:
		if name := strings.Clone(p.Topics[0].Filter); code == mqtt.Success && name[0] != '$' && !slices.Contains(f.filters, name) {
			f.filters = append(f.filters, name)
		}
		return &packet.Suback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{code}}, true
	case *packet.Publish:
		if code == mqtt.Success {
			f.messages = append(f.messages, fmt.Sprintf("%s=%d", p.Topic, len(p.Payload)))
		}
		if p.QoS == mqtt.ExactlyOnce {
			return &packet.Pubrec{PacketID: p.PacketID, Code: code}, true
		}
		return &packet.Puback{PacketID: p.PacketID, Code: code}, true
	case *packet.Pubrel:
		return &packet.Pubcomp{PacketID: p.PacketID}, true
	case *packet.Pingreq:
		return &packet.Pingresp{}, true
	}
	return nil, true
}

func (f *fussy) with(g func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	g()
}

// received returns the different messages in the order of their first arrival.
func (f *fussy) received() (list []string) {
	f.with(func() {
		for _, m := range f.messages {
			if !slices.Contains(list, m) {
				list = append(list, m)
			}
		}
	})
	return list
}

// send publishes messages that are written TOPIC=SIZE.
func send(t *testing.T, b *brokertest.Broker, messages ...string) {
	t.Helper()
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	defer pub.Close()
	for _, m := range messages {
		name, text, _ := strings.Cut(m, "=")
		var size int
		_, _ = fmt.Sscan(text, &size)
		if code := pub.Publish(packet.Publish{Topic: name, Payload: make([]byte, size), QoS: 1}); code.IsError() {
			t.Fatalf("%s: %s", m, code)
		}
	}
}

func isIdle(r bridge.Row) bool { return isUp(r) && r.Waiting+r.InFlight == 0 }

// TestBridge_Subscriptions: a bridge is up only with all its subscriptions, and retries those that are lost or refused.
func TestBridge_Subscriptions(t *testing.T) {
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		for name, bad := range map[string]reaction{"refused": refuse, "closed": hangUp} {
			t.Run(fmt.Sprint(int(v), name), func(t *testing.T) {
				t.Parallel()
				permitted := false
				remote := startFussy(t, v, func(_ *fussy, p packet.Packet) reaction {
					switch s, ok := p.(*packet.Subscribe); {
					case !ok:
					case len(s.Topics) > 8, s.Topics[0].Filter[0] == '$':
						return hangUp
					case s.Topics[0].Filter == "c/3" && !permitted:
						return bad
					}
					return accept
				})
				options := []string{fmt.Sprint("mqtt_version=", int(v)), "restart_timeout=1", "topic.20=up/* out 1"}
				for i := 1; i <= 9; i++ {
					options = append(options, fmt.Sprintf("topic.%d=c/%[1]d in 1", i))
				}
				local, p := start(t, brokertest.Options{}, remote.addr, options...)
				send(t, local, "up/a=1")
				p.wait("degraded", func(r bridge.Row) bool {
					return r.State == "degraded" && strings.Contains(r.Error, "c/3") && r.Up == 0 && len(remote.received()) == 1
				})
				remote.with(func() { permitted = true })
				p.wait("up", isUp)
				remote.with(func() {
					if len(remote.filters) != 9 {
						t.Errorf("subscriptions: %v", remote.filters)
					}
				})
			})
		}
	}
}

// TestBridge_DeadLetters: messages that the remote broker does not take become dead letters, whichever way it refuses
// them. The others arrive, and spool retry sends the dead letters again.
func TestBridge_DeadLetters(t *testing.T) {
	tooLarge := func(p *packet.Publish) bool { return len(p.Payload) > 128<<10 }
	forbidden := func(p *packet.Publish) bool { return p.Topic == "secret" }
	for name, c := range map[string]struct {
		version  mqtt.Version
		bad      func(*packet.Publish) bool
		reaction reaction
		messages []string
		dead     int64
	}{
		"large":          {mqtt.V311, tooLarge, hangUp, []string{"a=1", "b=200000", "c=2"}, 1},
		"same topic":     {mqtt.V311, tooLarge, hangUp, []string{"a=1", "a=200000", "a=200001", "a=200002", "a=2"}, 3},
		"large and last": {mqtt.V311, tooLarge, hangUp, []string{"a=1", "a=200000"}, 1},
		"topic":          {mqtt.V311, forbidden, hangUp, []string{"secret=1", "secret=2", "secret=3", "a=1", "secret=4", "a=2"}, 4},
		"no answer":      {mqtt.V311, forbidden, ignore, []string{"secret=1", "a=1"}, 1},
		"lasting quota":  {mqtt.V5, forbidden, noQuota, []string{"a=1", "secret=1", "a=2"}, 1},
		"lasting error":  {mqtt.V5, tooLarge, fail, []string{"a=1", "a=200000", "a=2"}, 1},
		"unlisted code":  {mqtt.V5, tooLarge, oversize, []string{"a=200000", "a=2"}, 1},
		"disconnect":     {mqtt.V5, forbidden, disconnect, []string{"secret=1", "a=1"}, 1},
		"reason code":    {mqtt.V5, forbidden, refuse, []string{"a=1", "secret=1", "a=2"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			strict := true
			remote := startFussy(t, c.version, func(_ *fussy, p packet.Packet) reaction {
				if m, ok := p.(*packet.Publish); ok && strict && c.bad(m) {
					return c.reaction
				}
				return accept
			})
			p := newPlugin(t, remote.addr, fmt.Sprint("mqtt_version=", int(c.version)), "restart_timeout=1", "topic.1=* out 1")
			p.timing.Quota, p.timing.Refusal = time.Millisecond, time.Millisecond
			if c.reaction == ignore {
				p.timing.Ack = 300 * time.Millisecond
			}
			local := startWith(t, brokertest.Options{}, p)
			send(t, local, c.messages...)
			r := p.wait("idle", isIdle)
			if got := remote.received(); r.DeadLetters != c.dead || r.Dropped != 0 || len(got) != len(c.messages)-int(c.dead) {
				t.Errorf("arrived %v, bridge %+v", got, r)
			}
			remote.with(func() { strict = false })
			local.Admin("spool retry name=bridge.br")
			p.wait("without dead letters", func(r bridge.Row) bool {
				return isIdle(r) && r.DeadLetters == 0 && len(remote.received()) == len(c.messages)
			})
		})
	}
}

// TestBridge_RefusesEverything: a remote broker that closes the connection for every message has an outage, and no
// message becomes a dead letter.
func TestBridge_RefusesEverything(t *testing.T) {
	t.Parallel()
	remote := startFussy(t, mqtt.V311, func(f *fussy, p packet.Packet) reaction {
		if p.Type() == packet.TypePublish && f.connections < 10 {
			return hangUp
		}
		return accept
	})
	local, p := start(t, brokertest.Options{}, remote.addr, "mqtt_version=4", "restart_timeout=1", "topic.1=* out 1")
	send(t, local, "a=1", "b=1", "a=2", "b=2", "a=3")
	r, got := p.wait("idle", isIdle), remote.received()
	if slices.SortStableFunc(got, func(x, y string) int { return int(x[0]) - int(y[0]) }); r.DeadLetters != 0 || strings.Join(got, " ") != "a=1 a=2 a=3 b=1 b=2" {
		t.Errorf("arrived %v, bridge %+v", got, r)
	}
}

// TestBridge_RemoteLimits: a bridge obeys the limits that MQTT 3.1.1 cannot announce.
func TestBridge_RemoteLimits(t *testing.T) {
	for option, want := range map[string]int{"max_inflight_messages=auto": 20, "max_inflight_messages=5": 5} {
		remote := startFussy(t, mqtt.V311, func(_ *fussy, p packet.Packet) reaction {
			if p.Type() == packet.TypePublish {
				return ignore
			}
			return accept
		})
		local, p := start(t, brokertest.Options{}, remote.addr, "mqtt_version=4", "topic.1=* out 1", "max_packet_size=1000", option)
		send(t, local, append([]string{"large=1000"}, slices.Repeat([]string{"a=1"}, 30)...)...)
		p.wait("a full window", func(r bridge.Row) bool {
			sent := 0
			remote.with(func() { sent = remote.unanswered })
			return sent == want && r.InFlight == int64(want) && r.Waiting == int64(30-want) && r.DeadLetters == 1
		})
	}
}

// TestBridge_ReservedTopics: local clients can use the $ topics of the remote broker that a pattern names, and no others.
func TestBridge_ReservedTopics(t *testing.T) {
	const acl = "topic #\ntopic $aws/#\ntopic $SYS/#"
	remote := brokertest.Start(t, brokertest.Options{ACL: acl})
	remote.Server.OpenTopics("test", map[string][]string{"": {"$aws/#"}})
	local, p := start(t, brokertest.Options{ACL: acl}, remote.Addr, "mqtt_version=5", "topic.1=$aws/things/t/* both 1", "topic.2=$SYS/x both 1")
	p.wait("up", isUp)
	here, there := subscriber(local, "$aws/#"), subscriber(remote, "$aws/#")
	for _, b := range []*brokertest.Broker{local, remote} {
		send(t, b, "$aws/things/t/shadow=1")
		here.Take()
		there.Take()
	}
	pub, _ := local.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	refused := func(name string) {
		t.Helper()
		if code := pub.Publish(packet.Publish{Topic: name, QoS: 1}); code != mqtt.TopicNameInvalid {
			t.Errorf("%s: %s", name, code)
		}
	}
	refused("$aws/things/other/shadow")
	refused("$SYS/x")
	p.configure()
	refused("$aws/things/t/shadow")
}

// TestBridge_Full: a full bridge refuses publishers, or drops and counts its oldest messages.
func TestBridge_Full(t *testing.T) {
	for mode, want := range map[string]mqtt.ReasonCode{"refuse": mqtt.QuotaExceeded, "drop_oldest": mqtt.Success} {
		local, p := start(t, brokertest.Options{}, nowhere, "topic.1=* out 1", "max_bytes=2000", "when_full="+mode)
		send(t, local, "t=1000", "t=1000")
		pub, _ := local.Connect(packet.Connect{ClientID: "late", CleanStart: true})
		if code := pub.Publish(packet.Publish{Topic: "t", QoS: 1}); code != want {
			t.Errorf("%s: %s", mode, code)
		}
		p.wait(mode, func(r bridge.Row) bool { return r.Dropped > 0 == (mode == "drop_oldest") })
	}
}

// TestBridge_Initial: the queue of a session from an earlier version, and the retained messages that exist when a pattern
// is added, are sent once, and before newer messages.
func TestBridge_Initial(t *testing.T) {
	kept := lasting{memstore.New()}
	earlier := brokertest.Start(t, brokertest.Options{Store: kept})
	session, _ := earlier.Connect(packet.Connect{ClientID: "bridge:br", HasSessionExpiry: true, SessionExpiry: 1000})
	session.Subscribe(2, "queued/#")
	session.Send(&packet.Disconnect{})
	session.Ended()
	pub, _ := earlier.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	for i, name := range []string{"queued/1", "queued/2", "retained/1"} {
		pub.Publish(packet.Publish{Topic: name, Payload: []byte("x"), QoS: mqtt.QoS(1 + i%2), Retain: true})
	}
	earlier.Stop()

	remote := brokertest.Start(t, brokertest.Options{})
	sub := subscriber(remote, "#")
	local, p := start(t, brokertest.Options{Store: kept}, remote.Addr, "topic.1=queued/* out 2 retain", "topic.2=retained/* out 1 retain")
	expect := func(names ...string) {
		t.Helper()
		for _, name := range names {
			if got := sub.Take().Topic; got != name {
				t.Errorf("got %s, want %s", got, name)
			}
		}
		p.wait("idle", isIdle)
		sub.Quiet()
	}
	send(t, local, "retained/new=1")
	expect("queued/1", "queued/2", "retained/1", "retained/new")
	p.configure(append(p.set, "bridge.tcp.br.restart_timeout=2")...)
	send(t, local, "retained/newer=1")
	expect("retained/newer")
}

// TestBridge_ShareGroup: bridges in one share group divide its messages.
func TestBridge_ShareGroup(t *testing.T) {
	remote := brokertest.Start(t, brokertest.Options{})
	sub := subscriber(remote, "#")
	local, p := start(t, brokertest.Options{}, nowhere)
	p.configure("bridge.tcp.br="+remote.Addr, "bridge.tcp.br.topic.1=$share/g/* out 1", "bridge.tcp.two="+remote.Addr, "bridge.tcp.two.topic.1=$share/g/* out 1")
	for i := range 20 {
		send(t, local, fmt.Sprintf("t/%d=1", i))
		sub.Take()
	}
	sub.Quiet()
	p.wait("a part", func(r bridge.Row) bool { return r.Out1 > 0 && r.Out1+p.Rows()[1].Out1 == 20 && r.Out1 < 20 })
}
