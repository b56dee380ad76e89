package store

import "github.com/lunemq/lunemq/broker/mqtt"

// Bits of a subscription's options; bits 0 and 1 are its QoS, 5 and 6 the retain handling.
const (
	optNoLocal       = 1 << 2
	optAsPublished   = 1 << 3
	optUpgrade       = 1 << 4
	optHandlingShift = 5
	optRetained      = 1 << 7 // the caller writes mqtt.RetainedPosition.After

	// KnownOptions has all bits that Options may set.
	KnownOptions = 0xff
)

// Options returns the options of a subscription as one byte, the form used on disk and between nodes.
func Options(s *mqtt.Subscription) byte {
	b := byte(s.QoS) | byte(s.RetainHandling)<<optHandlingShift
	if s.NoLocal {
		b |= optNoLocal
	}
	if s.RetainAsPublished {
		b |= optAsPublished
	}
	if s.UpgradeQoS {
		b |= optUpgrade
	}
	if s.Retained != nil {
		b |= optRetained
	}
	return b
}

// ParseOptions reads the result of Options. The caller checks QoS and retain handling, which may be 3, and
// fills in Retained if that is not nil.
func ParseOptions(b byte) mqtt.Subscription {
	s := mqtt.Subscription{QoS: mqtt.QoS(b & 3), NoLocal: b&optNoLocal != 0, RetainAsPublished: b&optAsPublished != 0,
		UpgradeQoS: b&optUpgrade != 0, RetainHandling: mqtt.RetainHandling(b >> optHandlingShift & 3)}
	if b&optRetained != 0 {
		s.Retained = &mqtt.RetainedPosition{}
	}
	return s
}

// Flags in the result of Identifier. Options has no bit left.
const (
	HasRequest = 1 << 32 // the caller writes mqtt.Subscription.Requested
	ByHook     = 1 << 33 // mqtt.Subscription.ByHook
)

// Identifier returns the identifier of a subscription in the form used on disk and between nodes.
func Identifier(s *mqtt.Subscription) uint64 {
	id := uint64(s.ID)
	if s.Requested != nil {
		id |= HasRequest
	}
	if s.ByHook {
		id |= ByHook
	}
	return id
}

// requestRetain is a flag of a request; bits 0 and 1 are its QoS.
const requestRetain = 1 << 2

// RequestFlags returns the QoS and the retain flag of a request as one byte.
func RequestFlags(r *mqtt.Request) byte {
	if r.Retain {
		return byte(r.QoS) | requestRetain
	}
	return byte(r.QoS)
}

// ParseRequest returns the request with a result of RequestFlags, or nil if the flags are invalid.
func ParseRequest(flags byte, topic string) *mqtt.Request {
	qos := mqtt.QoS(flags &^ requestRetain)
	if qos > mqtt.ExactlyOnce {
		return nil
	}
	return &mqtt.Request{Topic: topic, QoS: qos, Retain: flags&requestRetain != 0}
}
