package conn

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// log logs an event of the client. It makes the record itself, because the logger's methods would
// double the cost of the two lines that each connection logs.
func (e *endpoint) log(level slog.Level, msg string, more ...slog.Attr) {
	h := e.srv.Log.Handler()
	if !h.Enabled(context.Background(), level) {
		return
	}
	i := e.info
	peer := "local" // Unix sockets have no address of the peer
	if i.Peer.IsValid() {
		peer = i.Peer.String()
	}
	r := slog.NewRecord(time.Now(), level, msg, 0)
	r.AddAttrs(slog.String("client_id", i.Key.ClientID), slog.String("peer", peer), slog.String("listener", i.Through().Name))
	mountpoint := i.Key.Mountpoint
	if i.Key == (mqtt.SessionKey{}) && e.listener != nil { // before CONNECT
		mountpoint = e.listener.Mountpoint
	}
	if mountpoint != "" {
		r.AddAttrs(slog.String("mountpoint", mountpoint))
	}
	if i.Username != "" {
		r.AddAttrs(slog.String("user", i.Username))
	}
	r.AddAttrs(more...)
	_ = h.Handle(context.Background(), r) // there is no other place to report it
}

// logFail logs why the broker ends the connection.
func (c *Conn) logFail(e *mqtt.Error) {
	level := slog.LevelWarn
	if e.Code == mqtt.KeepAliveTimeout && !c.srv.Settings.Load().Session.KeepAliveWarning {
		level = slog.LevelDebug
	}
	if e.Code == mqtt.MaximumConnectTime && c.login == connected { // tokens expire all the time
		level = slog.LevelInfo
	}
	if e.Code != mqtt.KeepAliveTimeout && e.Code != mqtt.AdministrativeAction { // else nothing was refused
		c.recordRefusal("connection", "", e.Code, hook.Verdict{Reason: e.Error()})
	}
	c.log(level, "connection ended", slog.String("reason_code", e.Code.String()), slog.String("err", e.Error()))
}

// maxLoggedID is the number of characters logged of a client identifier that is too long.
const maxLoggedID = 100

// identify names the client in the log and in "explain last" if its CONNECT is refused early.
func (e *endpoint) identify(p packet.Packet) {
	x, ok := p.(*packet.Connect)
	if !ok || e.info.Key.ClientID != "" {
		return
	}
	id := x.ClientID
	if len(id) > maxLoggedID {
		id = strings.ToValidUTF8(id[:maxLoggedID], "") + "..."
	}
	e.info.Key = mqtt.SessionKey{Mountpoint: e.listener.Mountpoint, ClientID: id}
	if !e.info.HasUser {
		e.info.Username, e.info.HasUser = x.Username, x.HasUsername
	}
}

// limitedBy adds the name of the setting to the error about a packet that is too large.
func limitedBy(key string, err error) error {
	var e *mqtt.Error
	if errors.As(err, &e) && e.Code == mqtt.PacketTooLarge {
		return mqtt.Errorf(e.Op, e.Code, "%w: %s", e.Err, key)
	}
	return err
}

// logEnd logs how a connection ended without a DISCONNECT.
func (c *Conn) logEnd(err error) {
	closed := err == nil || errors.Is(err, io.EOF)
	if c.level == 0 && c.unread.Load() == 0 && (closed || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)) {
		return // the peer sent nothing: the health check of a load balancer
	}
	if closed {
		c.log(slog.LevelInfo, "connection closed by the peer")
		return
	}
	if !errors.Is(err, errEnded) {
		c.log(slog.LevelInfo, "connection lost", slog.String("err", err.Error()))
	}
}

// withReason appends the reason of a refusal to log attributes.
func withReason(v hook.Verdict, more ...slog.Attr) []slog.Attr {
	more = append(more, slog.String("reason", v.Reason))
	if v.File != "" {
		more = append(more, slog.String("rule", v.Where()))
	}
	return more
}

// recordRefusal records a refusal for "explain last".
func (e *endpoint) recordRefusal(what, topic string, code mqtt.ReasonCode, v hook.Verdict) {
	e.recordAnswer(what, topic, code.String(), v)
}

// recordAnswer records an answer for "explain last" that is not a reason code.
func (e *endpoint) recordAnswer(what, topic, answer string, v hook.Verdict) {
	r := trace.Refusal{At: time.Now(), Key: e.info.Key, User: e.info.Username, Peer: e.info.Peer, What: what,
		Topic: topic, Answer: answer, File: v.File, Line: v.Line, Reason: v.Reason}
	e.srv.Journal.Add(r)
	if e.srv.Trace.On() {
		e.srv.Trace.Refused(e.info, &r)
	}
}

// recordDeliveryDrop records for "explain last" which rule dropped a message for the client.
func (c *Conn) recordDeliveryDrop(topic string, v hook.Verdict) {
	c.srv.Journal.Add(trace.Refusal{At: time.Now(), Key: c.info.Key, User: c.info.Username, Peer: c.info.Peer, What: "deliver",
		Topic: topic, Answer: "dropped: " + mqtt.DropHook.String(),
		File: v.File, Line: v.Line, Reason: cmp.Or(v.Reason, "a plugin refused it in on_deliver")})
}

// noteRepeat counts a QoS 2 message whose packet identifier is in use. Without DUP it is probably a new message of a faulty client,
// but must not be delivered either [MQTT-4.3.3-10].
func (c *Conn) noteRepeat(p *packet.Publish, topic string) {
	c.srv.Metrics.MQTTPublishRepeated.Inc(1)
	if p.Dup {
		return
	}
	v := hook.Verdict{Reason: "the client has reused a QoS 2 packet identifier without sending PUBREL, so the message counts as a repeat; " +
		"make the client use QoS 1"}
	topic = strings.Clone(topic)
	c.recordAnswer("publish", topic, "acknowledged, not delivered", v)
	c.logRefusal("QoS 2 message", topic, v)
}

// logRefusal logs a refusal, once per connection and kind. It adds a hint for the most frequent cause:
// anonymous clients need a plugin's permission, too.
func (e *endpoint) logRefusal(what, topic string, v hook.Verdict) {
	x := e.ensureExtra()
	if x.logged[what] {
		e.log(slog.LevelDebug, what+" refused", withReason(v, slog.String("topic", topic))...)
		return
	}
	if x.logged == nil {
		x.logged = map[string]bool{}
	}
	x.logged[what] = true
	more := withReason(v, slog.String("topic", topic))
	if v.NoPlugin && !e.info.HasUser {
		more = append(more, slog.String("hint", "anonymous clients also need permission to publish and subscribe: check acl.acl_file"))
	}
	e.log(slog.LevelWarn, what+" refused; further refusals of this client are logged at debug level", more...)
}

// The functions below are called only while srv.Trace.On.

// traceReceived traces a packet from the client; topic is that of a PUBLISH.
func (e *endpoint) traceReceived(now time.Time, v mqtt.Version, p packet.Packet, raw []byte, topic string) {
	e.srv.Trace.Received(now, e.info, e.listener.Mountpoint, v, p, raw, topic)
}

// traceSent traces the first n bytes of output. Called with the lock held.
func (c *Conn) traceSent(n int, out ...[]byte) {
	o := trace.Output{Version: max(c.level, c.m.Version()), Begins: !c.socket.has(midPacket), Alias: c.m.AliasTopic}
	for _, p := range out {
		p = p[:min(n, len(p))]
		o.Bytes = append(o.Bytes, p)
		n -= len(p)
	}
	c.srv.Trace.Sent(time.Now(), c.info, &o) // not that of the batch: hooks have been asked since
}

// recorder returns the recorder of hook calls about a topic, nil if there is no trace.
func (e *endpoint) recorder(topic string) hook.Recorder {
	if !e.srv.Trace.On() {
		return nil
	}
	return e.srv.Trace.Recorder(e.info, topic)
}
