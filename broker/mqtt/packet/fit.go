package packet

import "github.com/lunemq/lunemq/broker/mqtt"

// explained is a packet with optional diagnostic fields: reason string, user properties and, unless nil,
// server reference.
type explained interface {
	Packet
	explanation() (reason *string, user *[]mqtt.UserProperty, server *string)
}

func (a *Ack) explanation() (*string, *[]mqtt.UserProperty, *string) {
	return &a.ReasonString, &a.UserProperties, nil
}

func (a *Auth) explanation() (*string, *[]mqtt.UserProperty, *string) {
	return &a.ReasonString, &a.UserProperties, nil
}

func (s *Suback) explanation() (*string, *[]mqtt.UserProperty, *string) {
	return &s.ReasonString, &s.UserProperties, nil
}

func (u *Unsuback) explanation() (*string, *[]mqtt.UserProperty, *string) {
	return &u.ReasonString, &u.UserProperties, nil
}

func (c *Connack) explanation() (*string, *[]mqtt.UserProperty, *string) {
	return &c.ReasonString, &c.UserProperties, &c.ServerReference
}

func (d *Disconnect) explanation() (*string, *[]mqtt.UserProperty, *string) {
	return &d.ReasonString, &d.UserProperties, &d.ServerReference
}

// Fit removes the diagnostic fields of a response, one at a time, until its encoding for version v has at
// most the given number of bytes. It returns false if the packet is still too large.
//
// Spec: MQTT 5.0 §3.1.2.11.4 [MQTT-3.1.2-24], §3.2.2.3.9 [MQTT-3.2.2-19], §3.2.2.3.10 [MQTT-3.2.2-20], and
// the equivalent rules of each packet that has a reason string.
func Fit(p Packet, v mqtt.Version, most int) bool {
	if Size(p, v) <= most {
		return true
	}
	x, ok := p.(explained)
	if !ok {
		return false
	}
	reason, user, server := x.explanation()
	*reason = ""
	if Size(p, v) <= most {
		return true
	}
	*user = nil
	if server != nil && Size(p, v) > most {
		*server = ""
	}
	return Size(p, v) <= most
}

// Size returns the length in bytes of the whole packet as Append writes it. Publish has a cheaper
// method for it.
func Size(p Packet, v mqtt.Version) int { return len(p.Append(nil, v)) }
