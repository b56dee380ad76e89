//go:build integration

package monitor

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// agreeScript decides by user name and by topic, so that each call of a hook can
// be had; on_auth_m5 does what the authentication data says.
const agreeScript = `
hooks = {}
local function spin(n) local x = 0 for i = 1, n do x = x + i end return x end
function hooks.auth_on_register(m)
  if m.username == "lua" then return true end
  if m.username == "no" then return false end
  if m.username == "later" then return { reason_code = "server_unavailable" } end
  if m.username == "fast" then return true, { max_message_rate = 1 } end
  if m.username == "error" then error("as asked") end
  if m.username == "endless" then
    timer.after(3600, function() end) -- it is lost with the state
    while true do end
  end
  if m.username == "expiring" then return true, { expire_at = os.time() + 3 } end
  if m.username == "cached" then
    auth_cache.insert(m.mountpoint, m.client_id, m.username, { { pattern = "cached/#" } }, { { pattern = "cached/#" } })
    return true
  end
end
hooks.auth_on_register_m5 = hooks.auth_on_register
function hooks.auth_on_publish(m)
  if m.topic == "open/lua/yes" then return true end
  if m.topic == "open/lua/no" then return false end
  if m.topic == "open/slow" then spin(20000) end
end
hooks.auth_on_publish_m5 = hooks.auth_on_publish
function hooks.on_publish(m)
  if m.topic == "open/flood" then spin(20000) end
end
hooks.on_publish_m5 = hooks.on_publish
function hooks.on_sink(m) return m.payload ~= "skip" end
function hooks.on_auth_m5(m)
  if m.properties.p_authentication_method == "webhook" then return end
  return { reason_code = tonumber(m.properties.p_authentication_data) }
end
`

const deliverScript = `
hooks = {}
function hooks.on_deliver(m)
  if m.topic == "open/deliver/round" then lunemq.publish({ topic = m.topic, payload = m.payload }) end
  return m.topic ~= "open/deliver/no"
end
hooks.on_deliver_m5 = hooks.on_deliver
`

// agreeACL permits everything below the topics open and spBv1.0, and reading $SYS, streams and work queues.
const agreeACL = "topic open/#\ntopic read $SYS/#\ntopic spBv1.0/#\ntopic read $stream/#\ntopic read $queue/#\n"

// traffic moves metrics. Its clients' time is that of the test.
type traffic struct {
	*e2etest.Process
	t       *testing.T
	clients int // so far
}

// dial connects as the user lua unless c names another; a client without an
// identifier gets one. The CONNACK is nil if the broker closes the connection without one.
func (x *traffic) dial(listener string, c packet.Connect) (*brokertest.Client, *packet.Connack, net.Conn) {
	x.t.Helper()
	nc, err := net.Dial("tcp", x.Ready[listener])
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(func() { nc.Close() })
	if c.Version == 0 {
		c.Version = mqtt.V5
	}
	if x.clients++; c.ClientID == "" {
		c.ClientID, c.CleanStart = fmt.Sprint("c", x.clients), true
	}
	if !c.HasUsername {
		c.Username, c.HasUsername = "lua", true
	}
	b := brokertest.NewClient(x.t, nc, c.Version)
	return b, b.Connect(c), nc
}

// client is dial at tcp.default, accepted.
func (x *traffic) client(c packet.Connect) *brokertest.Client {
	x.t.Helper()
	b, ack, _ := x.dial("tcp.default", c)
	if ack == nil || ack.Code != mqtt.Success {
		x.t.Fatalf("CONNACK %+v for %q", ack, c.ClientID)
	}
	return b
}

// refused connects and expects a refusal.
func (x *traffic) refused(listener string, c packet.Connect, want mqtt.ReasonCode) {
	x.t.Helper()
	if _, ack, _ := x.dial(listener, c); ack == nil || ack.Code != want {
		x.t.Errorf("CONNACK %+v, want %v", ack, want)
	}
}

// unanswered connects while the broker cannot decide, and expects no CONNACK.
func (x *traffic) unanswered(c packet.Connect) {
	x.t.Helper()
	if _, ack, _ := x.dial("tcp.default", c); ack != nil {
		x.t.Errorf("CONNACK %v, want none", ack.Code)
	}
}

// await waits until a line of metrics show, of all rows, fits.
func (x *traffic) await(name string, fits func(int64) bool) {
	x.t.Helper()
	for deadline := time.Now().Add(60 * time.Second); ; <-time.After(300 * time.Millisecond) {
		s := parse(byRows, x.Admin(x.t, "metrics", "show", "--aggregate=false"))
		if fits(s.values[name]) {
			return
		}
		if time.Now().After(deadline) {
			x.t.Fatalf("%s is %d", name, s.values[name])
		}
	}
}

func some(n int64) bool { return n > 0 }

func (x *traffic) write(name, text string) {
	x.t.Helper()
	if err := os.WriteFile(filepath.Join(x.Dir, name), []byte(text), 0o600); err != nil {
		x.t.Fatal(err)
	}
}

// sessions connects clients of every version, and uses every QoS, retained messages, wills and
// shared subscriptions.
func (x *traffic) sessions() {
	for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
		c := x.client(packet.Connect{Version: v})
		own := fmt.Sprint("open/", int(v))
		c.Subscribe(2, own)
		for q := range mqtt.QoS(3) {
			c.Publish(packet.Publish{Topic: own, QoS: q, Payload: []byte("x")})
			c.Take()
		}
		c.Publish(packet.Publish{Topic: "open/nobody", QoS: 1})
		c.Publish(packet.Publish{Topic: "open/nobody", QoS: 2})
		c.Publish(packet.Publish{Topic: "open/retained", QoS: 1, Retain: true, Payload: []byte(own)})
		c.Subscribe(1, "open/retained")
		c.Take()
		c.Send(&packet.Unsubscribe{PacketID: 100, Filters: []string{own}})
		brokertest.Await[*packet.Unsuback](c)
		c.Quiet()
		c.Send(&packet.Disconnect{})
		c.Ended()
	}
	watcher := x.client(packet.Connect{})
	watcher.Subscribe(0, "open/will")
	_, _, nc := x.dial("tcp.default", packet.Connect{Will: &packet.Will{Topic: "open/will", Payload: []byte("gone")}})
	nc.Close()
	watcher.Take()
	a, b, from := x.client(packet.Connect{}), x.client(packet.Connect{}), x.client(packet.Connect{})
	a.Subscribe(1, "$share/g/open/shared")
	b.Subscribe(1, "$share/g/open/shared")
	for range 4 {
		from.Publish(packet.Publish{Topic: "open/shared", QoS: 1})
	}
}

// answers sends every code that a client may send, and what fits nothing.
func (x *traffic) answers() {
	ack := func(id uint16, code mqtt.ReasonCode) packet.Ack { return packet.Ack{PacketID: id, Code: code} }
	c := x.client(packet.Connect{})
	for _, code := range []mqtt.ReasonCode{0x00, 0x10, 0x80, 0x83, 0x87, 0x90, 0x91, 0x97, 0x99} {
		c.Send(&packet.Puback{Ack: ack(900, code)}, &packet.Pubrec{Ack: ack(901, code)})
	}
	for _, code := range []mqtt.ReasonCode{0x00, 0x92} {
		c.Send(&packet.Pubrel{Ack: ack(902, code)}, &packet.Pubcomp{Ack: ack(903, code)})
	}
	c.Send(&packet.Pingreq{})
	brokertest.Await[*packet.Pingresp](c)
	for _, p := range []packet.Packet{&packet.Puback{Ack: ack(900, 0)}, &packet.Pubrec{Ack: ack(901, 0)}, &packet.Pubrel{Ack: ack(902, 0)}, &packet.Pubcomp{Ack: ack(903, 0)}} {
		c := x.client(packet.Connect{Version: mqtt.V311})
		c.Send(p, &packet.Pingreq{})
		_, _ = c.Receive() // an answer, or the end
	}
	for _, code := range []mqtt.ReasonCode{0x00, 0x04, 0x80, 0x81, 0x82, 0x83, 0x90, 0x93, 0x94, 0x95, 0x96, 0x97, 0x98, 0x99} {
		c := x.client(packet.Connect{})
		c.Send(&packet.Disconnect{Code: code})
		c.Ended()
	}
	x.refused("tcp.default", packet.Connect{Version: mqtt.V311, Username: "later", HasUsername: true}, mqtt.ServerUnavailable)
	// Each code of CONNACK and DISCONNECT, as a script chooses.
	with := func(code int) []byte { return []byte(fmt.Sprint(code)) }
	for _, code := range []int{0x80, 0x81, 0x82, 0x83, 0x84, 0x85, 0x86, 0x87, 0x88, 0x89, 0x8A, 0x8C, 0x90, 0x95, 0x97, 0x99, 0x9A, 0x9B, 0x9C, 0x9D, 0x9F} {
		x.refused("tcp.default", packet.Connect{AuthMethod: "m", AuthData: with(code)}, mqtt.ReasonCode(code))
	}
	for _, code := range []int{0x80, 0x81, 0x82, 0x83, 0x87, 0x89, 0x8B, 0x8C, 0x8D, 0x8E, 0x8F, 0x90, 0x93, 0x94, 0x95, 0x96, 0x97, 0x98, 0x99, 0x9A,
		0x9B, 0x9C, 0x9D, 0x9E, 0x9F, 0xA0, 0xA1, 0xA2} {
		c := x.client(packet.Connect{AuthMethod: "m", AuthData: with(0)})
		c.Send(&packet.Auth{Code: mqtt.Reauthenticate, Method: "m", HasMethod: true, Data: with(code)})
		if d := c.Ended(); d == nil || int(d.Code) != code {
			x.t.Errorf("DISCONNECT %+v, want the code %#x", d, code)
		}
	}
	c = x.client(packet.Connect{AuthMethod: "m", AuthData: with(0)})
	c.Send(&packet.Auth{Code: mqtt.Reauthenticate, Method: "m", HasMethod: true, Data: with(0x18)})
	brokertest.Await[*packet.Auth](c)
	c.Send(&packet.Auth{Code: mqtt.ContinueAuthentication, Method: "m", HasMethod: true, Data: with(0)})
	brokertest.Await[*packet.Auth](c)
	c.Send(&packet.Auth{}) // out of place
	c.Ended()
}

// refusals are connections, messages and subscriptions that are refused.
func (x *traffic) refusals() {
	no := packet.Connect{Username: "no", HasUsername: true}
	x.refused("tcp.default", no, mqtt.BadUserNameOrPassword)
	x.client(packet.Connect{ClientID: "owned"})
	x.refused("tcp.default", packet.Connect{ClientID: "owned", Username: "file", HasUsername: true, HasPassword: true, Password: []byte("secret")}, mqtt.NotAuthorized)
	x.refused("tcp.default", packet.Connect{Version: mqtt.V311, Will: &packet.Will{Topic: "closed"}}, mqtt.NotAuthorized)
	x.refused("tcp.default", packet.Connect{Version: mqtt.V311, Username: "file", HasUsername: true, HasPassword: true, Password: []byte("wrong")}, mqtt.BadUserNameOrPassword)
	x.refused("tcp.default", packet.Connect{Version: mqtt.V311, CleanStart: true, ClientID: strings.Repeat("x", 200)}, mqtt.ClientIdentifierNotValid)
	x.refused("tcp.old", packet.Connect{}, mqtt.UnsupportedProtocolVersion)
	x.refused("tcp.old", packet.Connect{Version: mqtt.V31}, mqtt.UnsupportedProtocolVersion)
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		for _, p := range []packet.Packet{
			&packet.Publish{Topic: "open/lua/no", QoS: 1, PacketID: 1}, &packet.Publish{Topic: "closed", QoS: 2, PacketID: 2}, // by the script, by the ACL
			&packet.Publish{Topic: "$forged", QoS: 1, PacketID: 3}, &packet.Publish{Topic: "$forged", QoS: 2, PacketID: 4},
			&packet.Publish{Topic: "open/large", Payload: make([]byte, 300<<10)},
			&packet.Subscribe{PacketID: 5, Topics: []packet.TopicFilter{{Filter: "closed/#"}}},
		} {
			c := x.client(packet.Connect{Version: v})
			c.Send(p)
			_, _ = c.Receive() // an answer, or the end
		}
		c := x.client(packet.Connect{Version: v})
		c.Raw([]byte{0xA2, 2, 0, 1}) // UNSUBSCRIBE from nothing
		c.Ended()
		c = x.client(packet.Connect{Version: v})
		for i := range 6 {
			c.Subscribe(0, fmt.Sprint("open/many/", i))
		}
		c = x.client(packet.Connect{Version: v, KeepAlive: 1})
		c.Ended()
	}
	x.client(packet.Connect{}).Raw([]byte{0, 0})
	x.Admin(x.t, "set", "global_max_connections=1")
	for _, name := range []string{"tcp.default", "tcp.one"} { // refused; then one that sends nothing
		nc, err := net.Dial("tcp", x.Ready[name])
		if err != nil {
			x.t.Fatal(err)
		}
		x.t.Cleanup(func() { nc.Close() })
		if name == "tcp.default" {
			x.await("counter.connections_refused", some)
			x.Admin(x.t, "set", "global_max_connections=0")
		}
	}
	x.await("counter.socket_close_timeout", some)
}

// guesses tries more wrong passwords from one address than are looked at without a delay.
func (x *traffic) guesses() {
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 77)}}
	for range 12 {
		nc, err := from.Dial("tcp", x.Ready["tcp.default"])
		if err != nil {
			x.t.Fatal(err)
		}
		c := brokertest.NewClient(x.t, nc, mqtt.V5)
		c.Connect(packet.Connect{ClientID: "guesser", Username: "guessed", HasUsername: true, Password: []byte("wrong"), HasPassword: true})
		nc.Close()
	}
	x.await("counter.connect_delayed", some)
}

// drops causes dropped deliveries for every possible reason.
func (x *traffic) drops() {
	x.guesses()
	from := x.client(packet.Connect{})
	x.Admin(x.t, "set", "max_retained_memory=1")
	from.Publish(packet.Publish{Topic: "open/kept/more", QoS: 1, Retain: true, Payload: make([]byte, 1000)})
	x.Admin(x.t, "set", "max_retained_memory=50%")
	durable := func(id string, expiry uint32) packet.Connect {
		return packet.Connect{ClientID: id, HasSessionExpiry: true, SessionExpiry: expiry}
	}
	leave := func(c *brokertest.Client) {
		c.Send(&packet.Disconnect{})
		c.Ended()
	}
	away := func(id string, expiry uint32) {
		c := x.client(durable(id, expiry))
		c.Subscribe(1, "open/to/"+id)
		leave(c)
	}
	send := func(id string, n int, p packet.Publish) {
		for range n {
			p.Topic, p.PacketID = "open/to/"+id, 0
			from.Publish(p)
		}
	}
	away("full", 1000)
	send("full", 20, packet.Publish{QoS: 1}) // max_offline_messages = 10; they stay
	send("full", 1, packet.Publish{})        // QoS 0 without a subscriber
	away("long", 1000)
	away("ended", 1000)
	send("ended", 2, packet.Publish{QoS: 1})
	leave(x.client(packet.Connect{ClientID: "ended", CleanStart: true}))
	away("expires", 1000)
	send("expires", 2, packet.Publish{QoS: 1, HasMessageExpiry: true, MessageExpiry: 1})
	away("short", 1)
	x.await("counter.client_expired", some)
	back := x.client(durable("expires", 1000))
	small := x.client(packet.Connect{MaximumPacketSize: 60})
	small.Subscribe(1, "open/to/small")
	send("small", 1, packet.Publish{QoS: 1, Payload: make([]byte, 200)})
	rude := x.client(packet.Connect{})
	rude.Subscribe(1, "open/to/rude")
	send("rude", 1, packet.Publish{QoS: 1})
	p := brokertest.Next[*packet.Publish](rude)
	rude.Send(&packet.Puback{PacketID: p.PacketID, Code: mqtt.QuotaExceeded})
	rude.Quiet()
	back.Quiet()
	deaf := x.client(packet.Connect{})
	deaf.Subscribe(0, "open/to/deaf")
	send("deaf", 300, packet.Publish{Payload: make([]byte, 100<<10)})
	x.await("counter.messages_dropped{reason=output_full}", some)
	x.write("lua/deliver.lua", deliverScript)
	hears := x.client(packet.Connect{})
	hears.Subscribe(1, "open/deliver/no")
	x.await("counter.messages_dropped{reason=hook}", func(n int64) bool { // the hook is active a moment after the script has loaded
		from.Publish(packet.Publish{Topic: "open/deliver/no", QoS: 1})
		return n > 0
	})
	hears = x.client(packet.Connect{}) // the first may have received messages
	hears.Subscribe(0, "open/deliver/round")
	from.Publish(packet.Publish{Topic: "open/deliver/round"})
	x.await("counter.script_loops", some)
	x.client(packet.Connect{Username: "fast", HasUsername: true}).Publish(packet.Publish{Topic: "open/fast", QoS: 1})
	x.await("counter.max_message_rate_reached", some)
	lazy := x.client(packet.Connect{})
	lazy.Subscribe(2, "open/to/lazy")
	send("lazy", 3, packet.Publish{QoS: 1}) // that stay in flight
}

// addUser enters a user in a password file.
func addUser(t *testing.T, file, user, password string) {
	t.Helper()
	var said brokertest.Output
	if status := cmd.Run(t.Context(), e2etest.Program(), cmd.Invocation{Args: []string{"passwd", file, user},
		Stdin: strings.NewReader(password + "\n" + password + "\n"), Stdout: &said, Stderr: &said}); status != 0 {
		t.Fatal(said.String())
	}
}
