package hook

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// This file implements Request. That of Subscribe is in subscribechange.go.

// NotCheckedAgain is the note for operators about a topic name or filter that a hook has replaced.
const NotCheckedAgain = "the rewritten topic is not checked against the ACL"

// needsGrant returns the refusal of a request that a hook has passed on with v and another identity.
func needsGrant(v Verdict, what string) Verdict {
	return Verdict{Decision: Deny, Code: mqtt.NotAuthorized, NeedsGrant: true, File: v.File, Line: v.Line,
		Reason: "a hook changed the " + what + " without granting the request"}
}

// entersDollar reports whether a topic name or filter is replaced by one of the broker's own, such as $SYS or a stream. A
// hook that only strips a prefix would otherwise let clients choose these.
func entersDollar(was, now string) bool { return now != was && strings.HasPrefix(now, "$") }

const toDollar = "topic to one that starts with $"

// differs reports whether a modifier, which may be nil, changes a value.
func differs[T comparable](modifier *T, value T) bool { return modifier != nil && *modifier != value }

// set applies a modifier, which may be nil.
func set[T any](value, modifier *T) {
	if modifier != nil {
		*value = *modifier
	}
}

// description lists the modifiers of an answer.
type description []string

func (d *description) add(given bool, name string) {
	if given {
		*d = append(*d, name)
	}
}

func addValue[T any](d *description, format string, modifier *T) {
	if modifier != nil {
		*d = append(*d, fmt.Sprintf(format, *modifier))
	}
}

func (d description) String() string {
	if len(d) == 0 {
		return ""
	}
	return "sets " + strings.Join(d, ", ")
}

// AsSent returns the request without the changes of earlier hooks.
func (reg *Register) AsSent() *Register { return cmp.Or(reg.sent, reg) }

// With implements Request. Of the modifiers, only the clean start flag and the session expiry are visible in a request.
func (reg *Register) With(r *RegisterResult) *Register {
	next := *reg
	next.sent = reg.AsSent()
	set(&next.CleanStart, r.CleanStart)
	if r.SessionExpiry != nil {
		next.Properties.SessionExpiry = new(uint32(min(*r.SessionExpiry/time.Second, 1<<32-1)))
	}
	return &next
}

// Merge implements Request. User properties and subscriptions add up, and the earlier of two expiry times applies.
func (*Register) Merge(earlier, later *RegisterResult) *RegisterResult {
	expires := later.Expires
	if expires.IsZero() || !earlier.Expires.IsZero() && earlier.Expires.Before(expires) {
		expires = earlier.Expires
	}
	return &RegisterResult{
		Key:                      cmp.Or(later.Key, earlier.Key),
		Username:                 cmp.Or(later.Username, earlier.Username),
		Grants:                   cmp.Or(later.Grants, earlier.Grants),
		CleanStart:               cmp.Or(later.CleanStart, earlier.CleanStart),
		SessionExpiry:            cmp.Or(later.SessionExpiry, earlier.SessionExpiry),
		MaxMessageSize:           cmp.Or(later.MaxMessageSize, earlier.MaxMessageSize),
		MaxMessageRate:           cmp.Or(later.MaxMessageRate, earlier.MaxMessageRate),
		MaxDeliveryRate:          cmp.Or(later.MaxDeliveryRate, earlier.MaxDeliveryRate),
		Subscriptions:            slices.Concat(earlier.Subscriptions, later.Subscriptions),
		MaxInflight:              cmp.Or(later.MaxInflight, earlier.MaxInflight),
		ReceiveMaximum:           cmp.Or(later.ReceiveMaximum, earlier.ReceiveMaximum),
		MaxConnectionLifetime:    cmp.Or(later.MaxConnectionLifetime, earlier.MaxConnectionLifetime),
		RetryInterval:            cmp.Or(later.RetryInterval, earlier.RetryInterval),
		UpgradeQoS:               cmp.Or(later.UpgradeQoS, earlier.UpgradeQoS),
		MaxOnlineMessages:        cmp.Or(later.MaxOnlineMessages, earlier.MaxOnlineMessages),
		MaxOfflineMessages:       cmp.Or(later.MaxOfflineMessages, earlier.MaxOfflineMessages),
		QueueType:                cmp.Or(later.QueueType, earlier.QueueType),
		SharedSubscriptionPolicy: cmp.Or(later.SharedSubscriptionPolicy, earlier.SharedSubscriptionPolicy),
		UserProperties:           slices.Concat(earlier.UserProperties, later.UserProperties),
		Expires:                  expires,
	}
}

func (reg *Register) restrict(v Verdict, r *RegisterResult) (Verdict, *RegisterResult) {
	switch {
	case differs(r.Username, reg.Client.Username):
		return needsGrant(v, "user name"), nil
	case differs(r.Key, reg.Client.Key):
		return needsGrant(v, "client identifier or mountpoint"), nil
	case r.Grants != nil:
		return needsGrant(v, "roles"), nil
	}
	own := *r
	own.Username, own.Key = nil, nil // the plugin that authenticates the client names it
	return v, &own
}

func (*Register) describe(r *RegisterResult) string {
	var d description
	if r.Key != nil {
		d.add(true, fmt.Sprintf("mountpoint=%q, client_id=%q", r.Key.Mountpoint, r.Key.ClientID))
	}
	addValue(&d, "username=%q", r.Username)
	d.add(r.Grants != nil, "permissions")
	addValue(&d, "clean_start=%t", r.CleanStart)
	addValue(&d, "max_message_size=%d", r.MaxMessageSize)
	addValue(&d, "max_message_rate=%d", r.MaxMessageRate)
	addValue(&d, "max_delivery_rate=%d", r.MaxDeliveryRate)
	d.add(r.Subscriptions != nil, "subscriptions")
	addValue(&d, "max_inflight_messages=%d", r.MaxInflight)
	addValue(&d, "max_connection_lifetime=%s", r.MaxConnectionLifetime)
	addValue(&d, "retry_interval=%s", r.RetryInterval)
	addValue(&d, "upgrade_qos=%t", r.UpgradeQoS)
	addValue(&d, "max_online_messages=%d", r.MaxOnlineMessages)
	addValue(&d, "max_offline_messages=%d", r.MaxOfflineMessages)
	addValue(&d, "queue_type=%s", r.QueueType)
	addValue(&d, "shared_subscription_policy=%s", r.SharedSubscriptionPolicy)
	d.add(r.SessionExpiry != nil || r.ReceiveMaximum != nil || r.UserProperties != nil, "properties")
	d.add(!r.Expires.IsZero(), "expire_at")
	return d.String()
}

func (*Register) present(r *RegisterResult) bool { return r != nil }
func (reg *Register) recorder() Recorder         { return reg.Record }

// Apply applies the modifiers to a message that is not routed yet. An expiry interval starts at now.
func (r *PublishResult) Apply(now time.Time, m *mqtt.Message) {
	set(&m.Topic, r.Topic)
	set(&m.Payload, r.Payload)
	set(&m.QoS, r.QoS)
	set(&m.Retain, r.Retain)
	set(&m.Mountpoint, r.Mountpoint)
	set(&m.Properties, r.Properties)
	set(&m.Publisher, r.Publisher)
	if r.Expiry != nil {
		m.Expires = now.Add(*r.Expiry)
	}
}

// AsSent returns the request without the changes of earlier hooks. An ACL decides on that.
func (p *Publish) AsSent() *Publish {
	if p.sent != nil {
		return p.sent
	}
	return p
}

// With implements Request.
func (p *Publish) With(r *PublishResult) *Publish {
	both := &struct { // one allocation
		request Publish
		message mqtt.Message
	}{*p, *p.Message}
	next := &both.request
	next.Message, next.sent = &both.message, p.AsSent()
	var now time.Time
	if r.Expiry != nil {
		now = time.Now()
	}
	r.Apply(now, next.Message)
	if p.Will {
		next.Message.Expires = time.Time{}
		set(&next.WillExpiry, r.Expiry)
		set(&next.WillDelay, r.WillDelay)
	}
	return next
}

// Merge implements Request. The longer of two throttles applies.
func (*Publish) Merge(earlier, later *PublishResult) *PublishResult {
	return &PublishResult{
		Topic:      cmp.Or(later.Topic, earlier.Topic),
		Payload:    cmp.Or(later.Payload, earlier.Payload),
		QoS:        cmp.Or(later.QoS, earlier.QoS),
		Retain:     cmp.Or(later.Retain, earlier.Retain),
		Mountpoint: cmp.Or(later.Mountpoint, earlier.Mountpoint),
		Throttle:   max(later.Throttle, earlier.Throttle),
		Properties: cmp.Or(later.Properties, earlier.Properties),
		Expiry:     cmp.Or(later.Expiry, earlier.Expiry),
		WillDelay:  cmp.Or(later.WillDelay, earlier.WillDelay),
		Publisher:  cmp.Or(later.Publisher, earlier.Publisher),
	}
}

func (p *Publish) restrict(v Verdict, r *PublishResult) (Verdict, *PublishResult) {
	switch {
	case differs(r.Mountpoint, p.Client.Key.Mountpoint):
		return needsGrant(v, "mountpoint"), nil
	case differs(r.Publisher, p.Client.Key):
		return needsGrant(v, "publisher"), nil
	case r.Topic != nil && entersDollar(p.Message.Topic, *r.Topic):
		return needsGrant(v, toDollar), nil
	}
	p.rewriter.note(p.AsSent().Message.Topic, r.Topic)
	return v, r
}

func (p *Publish) describe(r *PublishResult) string {
	var d description
	addValue(&d, "topic=%q", r.Topic)
	addValue(&d, "mountpoint=%q", r.Mountpoint)
	addValue(&d, "qos=%d", r.QoS)
	addValue(&d, "retain=%t", r.Retain)
	d.add(r.Payload != nil, "payload")
	d.add(r.Properties != nil || r.Expiry != nil || r.WillDelay != nil, "properties")
	d.add(r.Throttle > 0, "throttle="+r.Throttle.String())
	if differs(r.Topic, p.Message.Topic) {
		return joinReasons(d.String(), NotCheckedAgain)
	}
	return d.String()
}

func (*Publish) present(r *PublishResult) bool { return r != nil }
func (p *Publish) recorder() Recorder          { return p.Record }

// Applied returns a copy of m with the modifiers applied.
func (r *DeliverResult) Applied(m *mqtt.Message) *mqtt.Message {
	x := *m
	set(&x.Topic, r.Topic)
	set(&x.Payload, r.Payload)
	set(&x.Properties, r.Properties)
	return &x
}

// With implements Request.
func (d *Deliver) With(r *DeliverResult) *Deliver {
	next := *d
	next.Message, next.sent = r.Applied(d.Message), cmp.Or(d.sent, d)
	return &next
}

// Merge implements Request.
func (*Deliver) Merge(earlier, later *DeliverResult) *DeliverResult {
	return &DeliverResult{Topic: cmp.Or(later.Topic, earlier.Topic), Payload: cmp.Or(later.Payload, earlier.Payload),
		Properties: cmp.Or(later.Properties, earlier.Properties)}
}

func (d *Deliver) restrict(v Verdict, r *DeliverResult) (Verdict, *DeliverResult) {
	d.rewriter.note(d.Message.Topic, r.Topic)
	return v, r
}

func (*Deliver) describe(r *DeliverResult) string {
	var d description
	addValue(&d, "topic=%q", r.Topic)
	d.add(r.Payload != nil, "payload")
	d.add(r.Properties != nil, "properties")
	return d.String()
}

func (*Deliver) present(r *DeliverResult) bool { return r != nil }
func (d *Deliver) recorder() Recorder          { return d.Record }

// AsSent returns the request without the changes of earlier hooks.
func (u *Unsubscribe) AsSent() *Unsubscribe { return cmp.Or(u.sent, u) }

// With implements Request.
func (u *Unsubscribe) With(filters []string) *Unsubscribe {
	next := *u
	next.Filters, next.sent = filters, u.AsSent()
	return &next
}

// Merge implements Request.
func (*Unsubscribe) Merge(_, later []string) []string { return later }

func (*Unsubscribe) restrict(v Verdict, filters []string) (Verdict, []string) { return v, filters }

func (*Unsubscribe) describe(filters []string) string {
	return fmt.Sprintf("sets topics=%q", filters[:min(len(filters), maxDescribed)])
}

func (*Unsubscribe) present(filters []string) bool { return filters != nil }
func (u *Unsubscribe) recorder() Recorder          { return u.Record }
