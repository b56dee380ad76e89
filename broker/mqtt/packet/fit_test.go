package packet

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestFit: each answer is cut to the client's maximum packet size, and to no less.
func TestFit(t *testing.T) {
	user := []mqtt.UserProperty{{Key: "k", Value: "v"}}
	ack := Ack{PacketID: 1, Code: mqtt.NotAuthorized, ReasonString: "because", UserProperties: user}
	for _, p := range []explained{
		&Puback{Ack: ack}, &Pubrec{Ack: ack}, &Pubrel{Ack: ack}, &Pubcomp{Ack: ack},
		&Connack{Code: mqtt.ServerMoved, ReasonString: "because", UserProperties: user, ServerReference: "elsewhere"},
		&Suback{PacketID: 1, Codes: []mqtt.ReasonCode{0}, ReasonString: "because", UserProperties: user},
		&Unsuback{PacketID: 1, Codes: []mqtt.ReasonCode{0}, ReasonString: "because", UserProperties: user},
		&Disconnect{Code: mqtt.ServerMoved, ReasonString: "because", UserProperties: user, ServerReference: "elsewhere"},
		&Auth{Code: mqtt.ContinueAuthentication, HasMethod: true, Method: "m", ReasonString: "because", UserProperties: user},
	} {
		whole := Size(p, mqtt.V5)
		for most := whole; ; most-- {
			fits := Fit(p, mqtt.V5, most)
			if n := len(p.Append(nil, mqtt.V5)); fits != (n <= most) || most == whole && n != whole {
				t.Fatalf("%s of %d bytes, at most %d: %v with %d", p.Type(), whole, most, fits, n)
			}
			if !fits {
				break
			}
		}
		if reason, user, server := p.explanation(); *reason != "" || *user != nil || server != nil && *server != "" {
			t.Errorf("%s is refused, and something that only explains is left: %+v", p.Type(), p)
		}
	}
	if !Fit(&Pingresp{}, mqtt.V5, 2) || Fit(&Pingresp{}, mqtt.V5, 1) {
		t.Error("PINGRESP has two bytes")
	}
}

// TestReadable: what a plugin says reaches the client as text that it can decode.
func TestReadable(t *testing.T) {
	p := Puback{PacketID: 1, ReasonString: "a\x00b\xffc", UserProperties: []mqtt.UserProperty{{Key: "\xc0", Value: "\x00"}}}
	d := Decoder{Version: mqtt.V5}
	got, _, err := d.Decode(p.Append(nil, mqtt.V5))
	if err != nil {
		t.Fatal(err)
	}
	const bad = "\uFFFD"
	if a := got.(*Puback); a.ReasonString != "a"+bad+"b"+bad+"c" || a.UserProperties[0] != (mqtt.UserProperty{Key: bad, Value: bad}) {
		t.Errorf("got %+v", a.Ack)
	}
}
