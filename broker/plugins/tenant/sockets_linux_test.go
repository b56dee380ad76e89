package tenant_test

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
)

// TestClosedSocket: the kernel keeps the unread output of a closed connection, unless it is a tenant's.
func TestClosedSocket(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{tenant.Plugin()}, Set: []string{"listener.tcp.default.mountpoint=acme"}})
	for i, want := range []error{nil, syscall.ECONNRESET} {
		socket := b.Dial().(*net.TCPConn)
		c := client.New(socket, mqtt.V5)
		if _, err := c.Connect(&packet.Connect{Version: mqtt.V5, CleanStart: true}); err != nil {
			t.Fatal(err)
		}
		_ = c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "a"}}})
		_, _ = c.Receive()
		_ = c.Send(&packet.Publish{Topic: "a", Payload: make([]byte, 500<<10)})
		_, _ = socket.Read(make([]byte, 1))
		_ = socket.CloseWrite()
		brokertest.Eventually(t, func() bool { return b.Metrics.SocketClose.Count() > int64(i) })
		if _, err := io.Copy(io.Discard, socket); !errors.Is(err, want) {
			t.Errorf("the connection ends with %v, want %v", err, want)
		}
		if want == nil {
			says(t, b, "tenant add mountpoint=acme", "Done")
		}
	}
}
