package mqtt

import (
	"math"
	"sync/atomic"
	"time"
	"weak"
)

// SessionKey identifies a session: two clients with one client identifier under different mountpoints are
// unrelated. Comparable.
type SessionKey struct {
	Mountpoint string
	ClientID   string
}

// Message is an application message. Immutable from the moment it is given to
// the router: all receivers share its slices.
//
// Topic, Payload and Properties often outlive each other. The creator of a Message allocates them
// separately, unless they are small.
//
// Spec: MQTT 5.0 §1.2, §3.3.
type Message struct {
	Mountpoint string // "" is the default one; never seen by clients
	Topic      string // topic name without the mountpoint, no wildcards
	Payload    []byte
	// Properties are the MQTT 5.0 properties that travel with the message
	// (payload format, content type, response topic, correlation data, user
	// properties) as encoded on the wire without their length, in the order of
	// the publisher; nil when there are none. Package packet reads and writes
	// them.
	Properties []byte
	Expires    time.Time  // the moment the message expires; zero = never
	Publisher  SessionKey // for no local; zero for messages of the broker itself
	ID         uint64     // in a cluster, identifies the message on every path that it takes; otherwise 0
	QoS        QoS        // as published
	Retain     bool       // RETAIN as published
	// KeepOwner has Owner stored and sent to other nodes, as it is for a message with Retain or a Permit.
	KeepOwner bool `json:",omitempty"`
	// Origin is the cluster node to which the message was published, as package cluster counts nodes; 0 = this one.
	Origin uint32
	// Received is the beat.Stamp at which this process read the message from a client or another node, otherwise 0. It is
	// only for metrics, and neither stored nor sent.
	Received int64
	// Owner has published the message, and is charged for it; zero = not known.
	Owner  Principal `json:"Principal,omitzero"`
	Permit *Permit   `json:",omitempty"` // of a client's will or delayed message that is not due yet; otherwise nil
	Trace  *Trace    `json:",omitempty"` // nil unless the message is sampled, see package span
}

// Expired reports whether the message's time has passed.
func (m *Message) Expired(now time.Time) bool {
	return !m.Expires.IsZero() && !now.Before(m.Expires)
}

// ExpiryInterval returns the Message Expiry Interval with which a message that expires is sent, in seconds and at least 1. It
// rounds to the nearest second: now may have been read just before the message arrived, and the interval must not grow.
//
// Spec: MQTT 5.0 §3.3.2.3.3 [MQTT-3.3.2-6].
func (m *Message) ExpiryInterval(now time.Time) uint32 {
	return uint32(min(max(1, (m.Expires.Sub(now)+time.Second/2)/time.Second), math.MaxUint32))
}

// Size is the number of bytes the message accounts for in queues: topic, payload, properties, ExcessNameBytes and a
// fixed overhead for its structures. Charges are released by it, so it is the same after the message has been stored.
func (m *Message) Size() int {
	n := len(m.Topic) + len(m.Payload) + len(m.Properties) + m.ExcessNameBytes() + messageOverhead
	if m.Permit != nil {
		n += len(m.Permit.Grants)
	}
	return n
}

const messageOverhead = 128

// NameAllowance is how many bytes of names are stored with a message without being charged. Ordinary names stay within it.
const NameAllowance = 256

// ExcessNameBytes returns by how much the names that are stored with the message exceed NameAllowance: its mountpoint,
// publisher, owner and permit.
func (m *Message) ExcessNameBytes() int {
	n := len(m.Mountpoint) + len(m.Publisher.Mountpoint) + len(m.Publisher.ClientID)
	if m.StoresOwner() {
		id := m.Owner.identity
		n += len(id.Mountpoint) + len(id.Source) + len(id.Name)
		if p := m.Permit; p != nil {
			n += len(p.Request.Topic) + len(p.ClientID) + len(p.Listener) + len(p.Certificate)
		}
	}
	return max(0, n-NameAllowance)
}

// StoresOwner reports whether Owner and Permit are stored with the message.
func (m *Message) StoresOwner() bool {
	return (m.Retain || m.KeepOwner || m.Permit != nil) && !m.Owner.IsZero()
}

// Delivery describes how a message is sent to one receiver, as its subscriptions determine.
//
// Spec: MQTT 5.0 §3.3.2.3.8 (subscription identifiers), §3.3.1.3 (RETAIN).
type Delivery struct {
	QoS            QoS      // granted: min(published, subscribed), or the latter with upgrade_outgoing_qos
	Retain         bool     // RETAIN flag of the outgoing packet
	Separate       bool     // other subscription identifiers of the session get their own deliveries; not stored
	Moved          bool     // an operator has moved the message to the session, so it needs no subscription; not stored
	SubscriptionID uint32   // of a matching subscription, 0 = none has one
	MoreIDs        []uint32 // further identifiers, only in entries that earlier versions have stored; read-only
	Share          *Share   // the share group that the delivery is for, nil = none
	Persistent     bool     // it must survive a crash: for a durable share group, or a persistent session of another node
}

// Share identifies a share group: share name and topic filter. Immutable.
//
// Spec: MQTT 5.0 §4.8.2.
type Share struct {
	Name   string
	Filter string // without "$share/{ShareName}/"
}

// Readiness tells how soon a receiver can forward a message. Higher values are sooner.
type Readiness uint8

// Values of Readiness.
const (
	Arriving Readiness   = iota // the session is migrating to this node
	Offline                     // no connection; messages are queued if the session is persistent
	Full                        // connected, and the queue has no room
	Stalled                     // connected, but it has stopped acknowledging or reading
	Busy                        // connected, with very many outstanding messages; the values up to Idle stand for fewer
	Idle     = Busy + 16        // connected, with an empty queue and few messages in flight
)

// Queued is one message in a session's queue or in flight to its client.
type Queued struct {
	Number   uint64 // order within the session, never repeated
	Message  *Message
	Delivery Delivery
	// Ticket is the state of the batch that stores the message, nil if there is none. The message is
	// not sent before the batch was submitted, so that later batches about it, such as one that deletes
	// it, reach the store after it.
	Ticket *Ticket
}

// Ticket is the state of a batch on its way to the store. Safe for concurrent use.
type Ticket struct {
	submitted, done atomic.Bool
	// Number identifies the batch among all that are not committed yet. It is never 0.
	Number uint32
}

var tickets atomic.Uint32

// NewTicket returns a ticket with a new number.
func NewTicket() *Ticket { return &Ticket{Number: tickets.Add(2) | 1} }

// Submitted records that the batch was submitted to the store, which keeps the order of batches.
func (t *Ticket) Submitted() { t.submitted.Store(true) }

// Done records that the batch is committed or has failed.
func (t *Ticket) Done() { t.done.Store(true) }

// Held reports whether the message must not be sent yet. It returns false for a nil ticket.
func (t *Ticket) Held() bool { return t != nil && !t.submitted.Load() }

// Pending reports whether a reader of the store may not see the batch yet. It returns false for a
// nil ticket.
func (t *Ticket) Pending() bool { return t != nil && !t.done.Load() }

// RetainHandling says when a SUBSCRIBE is answered with retained messages.
//
// Spec: MQTT 5.0 §3.8.3.1.
type RetainHandling uint8

// Values of RetainHandling.
const (
	SendRetained      RetainHandling = 0
	SendRetainedIfNew RetainHandling = 1
	DoNotSendRetained RetainHandling = 2
)

// Subscription is a topic filter with its options. Immutable once stored.
//
// Spec: MQTT 5.0 §3.8.3.1; shared subscriptions §4.8.2.
type Subscription struct {
	Filter            string // without "$share/{ShareName}/"
	ShareName         string // "" unless shared
	ID                uint32 // subscription identifier, 0 = none
	QoS               QoS    // maximum QoS granted
	NoLocal           bool
	RetainAsPublished bool
	UpgradeQoS        bool // the session's upgrade_outgoing_qos: deliver with QoS even when published with less
	RetainHandling    RetainHandling
	// ByHook is set by the broker if a hook has permitted the subscription and no ACL does. It stands until it is revoked.
	ByHook bool `json:"-"`
	// Retained is set in the stored form of a subscription that has not received all its retained messages.
	Retained *RetainedPosition `json:"-"`
	// Requested is set by the broker if a plugin has changed the filter or the QoS, or has added the subscription.
	Requested *Request `json:"-"`
}

// Added reports whether a plugin has added the subscription to those that the client asked for.
func (s Subscription) Added() bool { return s.Requested != nil && s.Requested.Topic == "" }

// Request is what a client asked for, before a plugin changed its subscription or will. Permissions apply to the
// request, so it is kept for re-authorization. Immutable.
type Request struct {
	Topic  string // topic name of a will, or topic filter with "$share/..."; "" = see Subscription.Added
	QoS    QoS
	Retain bool // of a will
}

// RetainedPosition is how far a subscription has received its retained messages, which are sent in the
// order of their topic names. Immutable.
type RetainedPosition struct {
	After string // topic name of the last one; "" = none yet
}

// Will is the message published on behalf of a client that disconnected unexpectedly. Immutable.
//
// Spec: MQTT 5.0 §3.1.2.5, §3.1.3.2.2.
type Will struct {
	Message *Message      // Expires is zero; Expiry counts from publication
	Expiry  time.Duration // message expiry interval, 0 = none
	Delay   time.Duration // will delay interval
	// Clock is a cluster's logical time at which the client had no newer connection. A retained will does not
	// replace a later message that its node has not received yet. 0 = the time of publication. The record of a session omits it.
	Clock uint64 `json:",omitempty"`
	// Volatile is set if a cluster node has accepted the will after its store had failed. No later incarnation knows of it.
	Volatile bool `json:"-"`
	// Requested is set if a plugin has changed the topic name, the QoS or the retain flag.
	Requested *Request `json:",omitempty"`

	original weak.Pointer[Will] // of a result of WithPermit
}

// WithPermit returns a copy with another permit.
func (w *Will) WithPermit(p *Permit) *Will {
	next, m := *w, *w.Message
	next.Message, next.original, m.Permit = &m, w.identity(), p
	return &next
}

// Same reports whether two wills, which may be nil, are one and the same apart from calls of WithPermit.
func (w *Will) Same(other *Will) bool { return w.identity() == other.identity() }

func (w *Will) identity() weak.Pointer[Will] {
	if w == nil || w.original == (weak.Pointer[Will]{}) {
		return weak.Make(w)
	}
	return w.original
}

// Request returns what the client asked for.
func (w *Will) Request() Request {
	if w.Requested != nil {
		return *w.Requested
	}
	return Request{Topic: w.Message.Topic, QoS: w.Message.QoS, Retain: w.Message.Retain}
}

// UserProperty is a name and value pair; order and repetition are kept.
//
// Spec: MQTT 5.0 §3.1.2.11.8.
type UserProperty struct {
	Key, Value string
}

// DropReason says why a message was discarded on purpose. Every drop is
// counted under exactly one.
type DropReason uint8

// Reasons for a drop. DropNone means that nothing was dropped.
const (
	DropNone           DropReason = iota
	DropQueueFull                 // max_online_messages, max_offline_messages or max_queue_bytes
	DropExpired                   // message expiry interval passed
	DropSessionEnded              // the session ended with messages in its queue
	DropNoPermission              // the client is not permitted to receive it
	DropTooLarge                  // above the client's maximum packet size
	DropOutputFull                // QoS 0 above max_output_bytes
	DropOffline                   // QoS 0 for a session without a connection
	DropOperator                  // deleted by an operator
	DropStoreFailed               // the store failed to save it
	DropClientRejected            // the client acknowledged with an error code
	DropHook                      // on_deliver refused it
	DropLinkDown                  // QoS 0 for a node that cannot be reached
	DropLinkFull                  // the send queue or the handoff queue for a node is full
	DropUserFull                  // room for queues is short, and this client or its user has more than a fair share
	DropTenantFull                // the queues of the mountpoint have reached the max_queued_bytes of its tenant
	dropReasons
)

// DropReasons is the number of reasons, DropNone included.
const DropReasons = int(dropReasons)

var dropNames = [...]string{"none", "queue_full", "expired", "session_ended", "no_permission",
	"max_packet_size_exceeded", "output_full", "offline", "operator", "store_failed", "client_rejected", "hook", "link_down", "link_full",
	"user_full", "tenant_full"}

// String returns the name used in logs, hooks and metric labels.
func (r DropReason) String() string {
	if int(r) < len(dropNames) {
		return dropNames[r]
	}
	return "unknown"
}
