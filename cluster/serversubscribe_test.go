package cluster_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

func TestServerSubscribe_OtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3, "auto_subscribe.a=to/${clientid}", "auto_subscribe.a.qos=1")
		pub := scenario.Publisher(x, 1)
		c, _ := x.Node(2).Connect(scenario.Persistent("d"))
		pub.Publish(packet.Publish{Topic: "to/d", QoS: 1})
		c.Take()
		c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"to/d"}})
		brokertest.Next[*packet.Unsuback](c)
		c.Close()
		scenario.Converge(x)
		if got := x.Node(2).Broker.Admin("session subscribe client-id=d topic=more"); !strings.Contains(got, "Done") {
			t.Fatal(got)
		}
		x.Node(2).Kill()
		x.Node(2).Start()
		scenario.Converge(x)
		pub.Publish(packet.Publish{Topic: "more", QoS: 1})
		c, _ = x.Node(3).Connect(scenario.Persistent("d")) // it migrates, and is subscribed again
		pub.Publish(packet.Publish{Topic: "to/d", QoS: 1})
		for _, want := range []string{"more", "to/d"} {
			if p := c.Take(); p.Topic != want {
				t.Errorf("got %s, want %s", p.Topic, want)
			}
		}
	})
}

func TestHTTPRequest_DeviceOnAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3, "http_pub.max_request_timeout=60")
		c, _ := x.Node(2).Connect(packet.Connect{Version: mqtt.V311, ClientID: "d", CleanStart: true})
		c.Subscribe(0, "ask")
		go func() { c.Publish(packet.Publish{Topic: "answer", Payload: c.Take().Payload}) }()
		if w := x.Node(1).HTTPRequest("client_id=app&topic=ask&response_topic=answer", "yes"); !strings.Contains(w.Body.String(), `"eWVz"`) {
			t.Error(w.Code, w.Body)
		}
	})
}
