package timestamp

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func TestTimestamp_ReplacesThatOfThePublisher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{Plugin()},
			Set: []string{"plugins.timestamp=on", "timestamp.topics=a", "timestamp.format=unix_ms"}})
		c, _ := b.Connect(packet.Connect{ClientID: "d"})
		c.Subscribe(0, "+")
		sent := packet.MessageProperties{UserProperties: []mqtt.UserProperty{{Key: "timestamp", Value: "0"}, {Key: "k", Value: "v"}}}
		for _, name := range []string{"a", "b"} {
			want := sent.UserProperties
			if name == "a" {
				want = []mqtt.UserProperty{want[1], {Key: "timestamp", Value: fmt.Sprint(time.Now().UnixMilli())}}
			}
			c.Publish(packet.Publish{Topic: name, Properties: sent.Append(nil)})
			if got, _ := packet.DecodeProperties(c.Take().Properties); !slices.Equal(got.UserProperties, want) {
				t.Errorf("%s: got %v, want %v", name, got.UserProperties, want)
			}
		}
	})
}
