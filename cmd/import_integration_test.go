//go:build integration

package cmd_test

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var rewriteSample = flag.Bool("rewrite-mosquitto-db", false, "keep the file of TestIntegration_ImportStates as test data")

// persistentMosquitto starts Mosquitto. stop shuts it down and returns the path of its file.
func persistentMosquitto(t *testing.T, more ...string) (port string, stop func() string) {
	t.Helper()
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	dir, port := t.TempDir(), e2etest.PortOfFive(t)
	process := e2etest.StartMosquitto(t, port, append([]string{"user " + me.Username, "persistence true", "persistence_location " + dir + "/"}, more...)...)
	return port, func() string {
		t.Helper()
		if err := process.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		defer timetest.KillLater(process.Process)()
		if err := process.Wait(); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, "mosquitto.db")
	}
}

// TestIntegration_ImportStates: clients stop in the middle of each handshake at Mosquitto, and continue here.
func TestIntegration_ImportStates(t *testing.T) {
	t.Parallel()
	sitePort := e2etest.PortOfFive(t)
	port, stop := persistentMosquitto(t, "queue_qos0_messages true", "listener "+sitePort+" 127.0.0.1", "mount_point site/",
		"connection up", "address 127.0.0.1:1", "clientid edge.up", "local_clientid local.edge.up", "topic out/# out 1")
	connect := func(port string, p packet.Connect) *brokertest.Client {
		c, _ := brokertest.Connect(t, "127.0.0.1:"+port, p)
		return c
	}
	leave := func(c *brokertest.Client) {
		c.Send(&packet.Disconnect{})
		c.Ended()
	}
	legacy := connect(port, persistent(mqtt.V311, "legacy", ""))
	legacy.Subscribe(1, "plant/#")
	leave(legacy)

	meter := connect(port, persistent(mqtt.V5, "meter", "alice"))
	meter.Send(&packet.Subscribe{PacketID: 1, SubscriptionID: 300,
		Topics: []packet.TopicFilter{{Filter: "plant/+/temp", QoS: 2, NoLocal: true, RetainAsPublished: true}}})
	brokertest.Next[*packet.Suback](meter)
	meter.Subscribe(1, "$share/team/jobs")
	leave(meter)

	pub := connect(port, packet.Connect{ClientID: "pub", CleanStart: true})
	worker := connect(port, persistent(mqtt.V5, "worker", "bob"))
	worker.Subscribe(2, "exact/#")
	publish := func(n int, q mqtt.QoS) {
		pub.Publish(packet.Publish{QoS: q, Topic: fmt.Sprint("exact/", n), Payload: []byte("job")})
	}
	publish(1, 2)
	worker.Take()
	publish(2, 2)
	worker.Send(&packet.Pubrec{PacketID: brokertest.Next[*packet.Publish](worker).PacketID})
	brokertest.Next[*packet.Pubrel](worker)
	publish(3, 2)
	publish(4, 1)
	brokertest.Next[*packet.Publish](worker)
	brokertest.Next[*packet.Publish](worker)
	leave(worker)
	publish(5, 2)
	publish(6, 1)

	sender := connect(port, persistent(mqtt.V311, "sender", "carol"))
	sender.Send(&packet.Publish{QoS: 2, PacketID: 9, Retain: true, Topic: "exact/held", Payload: []byte("held")})
	brokertest.Next[*packet.Pubrec](sender)

	tenant := connect(sitePort, persistent(mqtt.V5, "tenant", "dave"))
	tenant.Subscribe(1, "news")
	leave(tenant)

	pub.Publish(packet.Publish{QoS: 2, Retain: true, Topic: "plant/1/temp", Payload: []byte("21"),
		Properties: sampleProperties.Append(nil), MessageExpiry: decades, HasMessageExpiry: true})
	pub.Publish(packet.Publish{Topic: "plant/2/temp", Payload: []byte("22")})
	pub.Publish(packet.Publish{QoS: 1, Topic: "site/news", Payload: []byte("open")})
	pub.Publish(packet.Publish{QoS: 1, Topic: "site/hours", Payload: []byte("9-5"), Retain: true})
	pub.Publish(packet.Publish{QoS: 1, Topic: "out/1", Payload: []byte("report")})

	file := stop()
	if *rewriteSample {
		data, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(sampleDB, data, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	resumeSample(t, file)
}

// TestIntegration_ImportTools: mosquitto_sub finds a long queue, its subscription and a retained message here.
func TestIntegration_ImportTools(t *testing.T) {
	t.Parallel()
	const count = 1500 // more than Mosquitto's default limit
	port, stop := persistentMosquitto(t, "max_queued_messages 0")
	tool := func(name string, args ...string) string {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		c := exec.CommandContext(ctx, e2etest.Tool(t, name), append([]string{"-h", "127.0.0.1", "-p", port, "-q", "2"}, args...)...)
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("%s %v: %v\n%.500s", name, args, err, out)
		}
		return string(out)
	}
	tool("mosquitto_sub", "-c", "-i", "meter", "-u", "alice", "-t", "orders/#", "-E")
	tool("mosquitto_pub", "-t", "price", "-m", "42", "-r")
	pub, _ := brokertest.Connect(t, "127.0.0.1:"+port, packet.Connect{CleanStart: true})
	var want strings.Builder
	for i := range count {
		pub.Publish(packet.Publish{QoS: 2, Topic: "orders/old", Payload: fmt.Append(nil, i)})
		fmt.Fprintln(&want, i)
	}

	x := newImportTarget(t, "topic #\n")
	x.run(0, []string{stop(), "--set", "max_offline_messages=1000"}, "queued messages: 1500 (0 in flight)", "queues above max_offline_messages")
	_, port, _ = net.SplitHostPort(x.serve("max_offline_messages=2000").Ready["tcp.default"])
	tool("mosquitto_pub", "-t", "orders/new", "-m", "new")
	if got := tool("mosquitto_sub", "-c", "-i", "meter", "-u", "alice", "-t", "other", "-C", fmt.Sprint(count+1)); got != want.String()+"new\n" {
		t.Errorf("got %d bytes, want %d:\n%.500s", len(got), want.Len()+4, got)
	}
	if got := tool("mosquitto_sub", "-t", "price", "-C", "1"); got != "42\n" {
		t.Errorf("got the retained message %q", got)
	}
}
