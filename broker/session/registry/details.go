package registry

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// detailFields are the columns of session show that are shown only on request.
var detailFields = []field{
	{"keep_alive", query.Number, func(r *row) query.Value {
		if s := r.statistics(); s.Reason != "" || !s.LastPacket.IsZero() {
			return query.Int(s.KeepAlive / time.Second)
		}
		return query.Value{}
	}},
	{"last_packet_at", query.Number, ofStats(func(s *Stats) query.Value { return moment(s.LastPacket) })},
	{"session_expiry", query.Number, ofStats(func(s *Stats) query.Value {
		if s.Expiry == store.Forever {
			return query.Int(-1)
		}
		return query.Int(s.Expiry / time.Second)
	})},
	{"session_expires_at", query.Number, ofStats(func(s *Stats) query.Value { return moment(s.Expires) })},

	{"will_topic", query.Text, ofWill(func(w *mqtt.Will) query.Value { return query.String(w.Message.Topic) })},
	{"will_payload", query.Text, ofWill(func(w *mqtt.Will) query.Value { return query.String(abridged(w.Message.Payload)) })},
	{"will_qos", query.Number, ofWill(func(w *mqtt.Will) query.Value { return query.Int(w.Message.QoS) })},
	{"will_retain", query.Flag, ofWill(func(w *mqtt.Will) query.Value { return query.Bool(w.Message.Retain) })},
	{"will_delay", query.Number, ofWill(func(w *mqtt.Will) query.Value { return query.Int(w.Delay / time.Second) })},
	{"will_due_at", query.Number, ofStats(func(s *Stats) query.Value { return moment(s.WillDue) })},

	{"cert_subject", query.Text, ofCert(func(c *x509.Certificate) query.Value { return query.String(c.Subject.String()) })},
	{"cert_issuer", query.Text, ofCert(func(c *x509.Certificate) query.Value { return query.String(c.Issuer.String()) })},
	{"cert_serial", query.Text, ofCert(func(c *x509.Certificate) query.Value { return query.String(c.SerialNumber.Text(16)) })},
	{"cert_expires_at", query.Number, ofCert(func(c *x509.Certificate) query.Value { return milliseconds(c.NotAfter) })},
	{"cert_fingerprint", query.Text, ofCert(func(c *x509.Certificate) query.Value {
		sum := sha256.Sum256(c.Raw)
		return query.String(hex.EncodeToString(sum[:]))
	})},

	{"messages_received", query.Number, ofCounter(session.MessagesReceived)},
	{"messages_sent", query.Number, ofCounter(session.MessagesSent)},
	{"messages_dropped", query.Number, ofStats(func(s *Stats) query.Value { return query.Int(s.Dropped) })},
	{"bytes_received", query.Number, ofCounter(session.BytesReceived)},
	{"bytes_sent", query.Number, ofCounter(session.BytesSent)},

	{"oldest_message_at", query.Number, func(r *row) query.Value {
		return moment(r.oldestMessage().at)
	}},
	{"oldest_message_restored", query.Flag, func(r *row) query.Value {
		return query.Bool(r.oldestMessage().restored)
	}},
	{"ack_time_us", query.Number, ofStats(func(s *Stats) query.Value {
		if s.AckTime == 0 {
			return query.Value{}
		}
		return query.Int(s.AckTime.Microseconds())
	})},
	{"unacknowledged_since", query.Number, ofStats(func(s *Stats) query.Value { return moment(s.Unacknowledged) })},

	{"disconnect_reason", query.Text, ofStats(func(s *Stats) query.Value {
		if s.Reason == "" {
			return query.Value{}
		}
		return query.String(s.Reason)
	})},
	{"disconnected_at", query.Number, ofStats(func(s *Stats) query.Value { return moment(s.Disconnected) })},
	{"last_peer_host", query.Text, ofIf(func(i *Info) bool { return i.Client != nil && i.Client.Peer.IsValid() },
		func(i *Info) query.Value { return query.String(i.Client.Peer.Addr().String()) })},
}

// statistics returns the statistics of the row's client, which it reads on first use.
func (r *row) statistics() *Stats {
	if !r.hasStats {
		r.stats, r.hasStats = r.client.Stats(), true
	}
	return &r.stats
}

// oldestMessage is the result of Client.OldestMessage.
type oldestMessage struct {
	at             time.Time
	restored, read bool
}

// oldestMessage returns the oldest message of the row's client, which it reads on first use.
func (r *row) oldestMessage() oldestMessage {
	if !r.oldest.read {
		at, known := r.client.OldestMessage()
		r.oldest = oldestMessage{at, !at.IsZero() && !known, true}
	}
	return r.oldest
}

func ofStats(f func(*Stats) query.Value) func(*row) query.Value {
	return func(r *row) query.Value { return f(r.statistics()) }
}

func ofCounter(k session.Counter) func(*row) query.Value {
	return ofStats(func(s *Stats) query.Value { return query.Int(s.Counts[k]) })
}

func ofWill(f func(*mqtt.Will) query.Value) func(*row) query.Value {
	return ofIf(func(i *Info) bool { return i.Will != nil }, func(i *Info) query.Value { return f(i.Will) })
}

// ofCert returns a field of the certificate of the current or last connection.
func ofCert(f func(*x509.Certificate) query.Value) func(*row) query.Value {
	return ofIf(func(i *Info) bool { return i.Client != nil && i.Client.Through().Cert != nil },
		func(i *Info) query.Value { return f(i.Client.Through().Cert) })
}

// moment is like milliseconds, but the zero time is a missing value.
func moment(t time.Time) query.Value {
	if t.IsZero() {
		return query.Value{}
	}
	return milliseconds(t)
}

// abridged returns the beginning of a payload, as text does.
func abridged(p []byte) string {
	const most = 1024
	if len(p) <= most {
		return text(p)
	}
	if s := strings.ToValidUTF8(string(p[:most]), ""); len(s) > most-utf8.UTFMax { // the limit may have cut a character
		return text([]byte(s)) + "..."
	}
	return text(p[:most]) + "..."
}
