package schema

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// given returns p if there is something at p, or something is about to be put there.
func (v *Values) given(has bool, p any) any {
	if has || v.reading {
		return p
	}
	return nil
}

// flagged is like given for a value with a presence flag, which it sets while reading.
func (v *Values) flagged(has *bool, p any) any {
	if v.reading { // otherwise the client may be in use elsewhere
		*has = true
	}
	return v.given(*has, p)
}

// messageProperties decodes the properties of the message, and adds the intervals that mqtt.Message stores
// separately.
func (v *Values) messageProperties() any {
	v.clear()
	if v.reading {
		return v
	}
	v.message, _ = packet.DecodeProperties(v.Message.Properties) // they were checked on arrival
	v.own.User = v.message.UserProperties
	if !v.Message.Expires.IsZero() {
		v.expiry = new(seconds(time.Until(v.Message.Expires)))
	}
	if w := v.Will; w != nil {
		if w.WillDelay > 0 {
			v.willDelay = new(seconds(w.WillDelay))
		}
		if w.WillExpiry > 0 {
			v.expiry = new(seconds(w.WillExpiry))
		}
	}
	return v
}

// clear resets the properties of the previous message.
func (v *Values) clear() {
	v.own, v.message, v.expiry, v.willDelay, v.size = hook.Properties{}, packet.MessageProperties{}, nil, nil, 0
	v.Properties = &v.own
}

// seconds rounds up, so that an interval that has not expired is at least 1.
func seconds(d time.Duration) uint32 { return uint32(max(0, d+time.Second-1) / time.Second) }

func secondsOf(d *time.Duration) *uint32 {
	if d == nil {
		return nil
	}
	return new(seconds(*d))
}

func interval(seconds *uint32) *time.Duration {
	if seconds == nil {
		return nil
	}
	return new(time.Duration(*seconds) * time.Second)
}

// setMessageProperties is the reverse of messageProperties. A message with a will delay
// interval is a will.
func (v *Values) setMessageProperties() error {
	v.message.UserProperties = v.own.User
	v.Message.Properties = v.message.Append(nil)
	if v.expiry != nil {
		v.Message.Expires = time.Now().Add(*interval(v.expiry))
	}
	if v.willDelay != nil {
		v.Will = &hook.Publish{Will: true, WillDelay: *interval(v.willDelay)}
	}
	return nil
}

// beginChange prepares to read the message properties of an answer, or decodes them for writing.
func (v *Values) beginChange() any {
	p := v.Answer.Publish
	v.clear()
	if v.reading {
		return v
	}
	if p.Properties != nil {
		v.message, _ = packet.DecodeProperties(*p.Properties)
		v.own.User = v.message.UserProperties
	}
	v.expiry, v.willDelay = secondsOf(p.Expiry), secondsOf(p.WillDelay)
	return v.given(p.Properties != nil || p.Expiry != nil || p.WillDelay != nil, v)
}

// endChange makes the properties that the message gets.
func (v *Values) endChange() error {
	if v.message.PayloadFormat > 1 { // "undefined" is another word for unspecified
		v.message.PayloadFormat = 0
	}
	v.message.UserProperties = v.own.User
	out := v.Answer.Publish
	out.Expiry, out.WillDelay = interval(v.expiry), interval(v.willDelay)
	if v.Webhook {
		out.Properties = new(v.message.Append(nil))
	} else {
		out.Properties = new(MergeProperties(v.Message.Properties, v.message))
	}
	return nil
}

// MergeProperties applies given to the properties of a message: user properties replace those of equal
// names and keep the others.
func MergeProperties(old []byte, given packet.MessageProperties) []byte {
	all, _ := packet.DecodeProperties(old) // they were checked on arrival
	if given.HasPayloadFormat {
		all.PayloadFormat, all.HasPayloadFormat = given.PayloadFormat, true
	}
	if given.HasContentType {
		all.ContentType, all.HasContentType = given.ContentType, true
	}
	if given.HasResponseTopic {
		all.ResponseTopic, all.HasResponseTopic = given.ResponseTopic, true
	}
	if given.HasCorrelationData {
		all.CorrelationData, all.HasCorrelationData = given.CorrelationData, true
	}
	kept := slices.DeleteFunc(all.UserProperties, func(u mqtt.UserProperty) bool {
		return slices.ContainsFunc(given.UserProperties, func(g mqtt.UserProperty) bool { return g.Key == u.Key })
	})
	all.UserProperties = append(kept, given.UserProperties...)
	return all.Append(nil)
}
