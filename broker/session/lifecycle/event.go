package lifecycle

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Connection is a network connection of a client. Its JSON form is stored. Observers must not change it.
type Connection struct {
	Key mqtt.SessionKey
	// Number is greater than that of the client's earlier connections, and below 2^53. It is a reading of a clock in
	// microseconds that never goes back.
	Number      uint64
	Username    string         `json:",omitempty"`
	Principal   mqtt.Principal `json:",omitzero"`
	Address     netip.Addr     // of the client; zero for Unix sockets
	Port        uint16         // of the listener
	Version     mqtt.Version
	ConnectedAt int64         // Unix milliseconds
	Expiry      time.Duration `json:",omitempty"` // of the session, or store.Forever
	Observed    bool          // observers are told about it

	record string       // its name; "" = the connection is not stored
	holds  atomic.Int32 // the record is deleted when this falls to 0
}

// Bytes returns about the memory of a connection, which may be nil.
func (c *Connection) Bytes() int64 {
	if c == nil {
		return 0
	}
	return int64(320 + len(c.Key.ClientID) + len(c.Username))
}

// Request has the parts of CONNECT that are not kept for the end of the connection.
type Request struct {
	KeepAlive      uint16 // seconds
	CleanStart     bool
	ReceiveMaximum uint16 // 0 = not given
	UserProperties []mqtt.UserProperty
}

// Kind is the kind of an Event.
type Kind uint8

// Kinds of events, with the fields that each has besides Time, Key and Connection.
const (
	Connected    Kind = iota // Request
	Disconnected             // Reason
	Subscribed               // Topic
	Unsubscribed             // Topic.Filter
	Checked                  // nothing has happened, see Journal.Check
)

// Event is something that has happened to a client.
type Event struct {
	Kind Kind
	Time time.Time
	Key  mqtt.SessionKey
	// Connection is nil if the client is not connected to this node, except for Disconnected.
	Connection *Connection
	Request    Request
	Reason     string // see hook.Disconnect
	Topic      hook.Topic
}

// bytes returns about the memory of an event that waits.
func (e *Event) bytes() int64 {
	n := 256 + len(e.Key.ClientID) + len(e.Topic.Filter)
	for _, p := range e.Request.UserProperties {
		n += 32 + len(p.Key) + len(p.Value)
	}
	return int64(n) + e.Connection.Bytes()
}

// payer returns who is charged for an event that waits.
func (e *Event) payer() mqtt.Principal {
	if e.Connection == nil {
		return ledger.Mountpoint(e.Key.Mountpoint)
	}
	return ledger.Payer(e.Key.Mountpoint, e.Connection.Principal)
}

// Observer turns events into messages. Its functions are called concurrently, and must not block.
type Observer struct {
	// Selects reports whether the observer is interested in a client. It may be called with the client's lock held.
	// Disconnected may come for other clients too: a predecessor of the observer may have selected them.
	Selects func(mqtt.SessionKey) bool
	// Message returns the message to publish for an event, or nil. The events of a mountpoint come one by one, each after
	// the messages of the previous one were routed. After a crash, Disconnected may come again, or without Connected.
	// A retained message is dated by the connection, so it does not replace that of a later one which has not arrived yet.
	Message func(*Event) *mqtt.Message
}

var escaper = strings.NewReplacer("%", "%25", "/", "%2F", "+", "%2B", "#", "%23")

// maxLevel leaves room for the other levels in a topic name of 65,535 bytes.
const maxLevel = 60_000

// TopicLevel returns a client identifier as one level of a topic name. %, /, + and # are percent-encoded (RFC 3986 §2.1). A
// result above 60,000 bytes is replaced by %% and the identifier's SHA-256 in hexadecimal.
func TopicLevel(id string) string {
	if level := escaper.Replace(id); len(level) <= maxLevel {
		return level
	}
	return fmt.Sprintf("%%%%%x", sha256.Sum256([]byte(id)))
}
