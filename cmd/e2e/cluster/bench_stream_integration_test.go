//go:build integration

package cluster

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	streamMessages = flag.Int("stream-messages", 500_000, "messages with which TestBenchStream measures publishing and replay")
	streamEntries  = flag.Int("stream-entries", 10_000_000, "messages of the large stream in which TestBenchStream seeks")
)

// natsWindow is the default number of messages that NATS sends to a subscription without an acknowledgement.
const natsWindow = 1024

// TestBenchStream prints three ratios for messages of 256 bytes and QoS 1. `make bench-streams` runs it.
func TestBenchStream(t *testing.T) {
	count := *streamMessages
	start := func(set ...string) (*e2etest.Process, string) {
		rules := filepath.Join(t.TempDir(), "acl")
		if err := os.WriteFile(rules, []byte("topic #\ntopic read $stream/#\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		d := e2etest.StartProcess(t, t.TempDir(), append(set, "acl.acl_file="+rules, "max_offline_messages=-1", "max_queue_bytes=0",
			"stream.s.topic=stream/#", "stream.s.max_bytes=100GB")...)
		return d, d.Ready["tcp.default"]
	}
	fmt.Println("| streams, QoS 1, 256 bytes | result | compared with | ratio | target |\n|---|--:|--:|--:|--:|")

	publishCPU := func(topic string) (*e2etest.Process, string, float64) {
		d, address := start()
		dialBench(t, address, "away", false).subscribe("session/#").Close()
		before := processCPU(t, d.Cmd.Process.Pid)
		dialBench(t, address, "pub", true).publish(topic, count)
		return d, address, float64(processCPU(t, d.Cmd.Process.Pid)-before) / 1e3 / float64(count)
	}
	d, _, session := publishCPU("session/a")
	d.Kill()
	d, address, stream := publishCPU("stream/a")
	fmt.Printf("| CPU to publish, against an offline session | %.2f µs | %.2f µs | %.2f | at most 1.2 |\n", stream, session, stream/session)

	replay := func() float64 {
		began := time.Now()
		dialBench(t, address, "reader", true).subscribe("$stream/s@earliest").take(count).Close()
		return float64(count) / time.Since(began).Seconds()
	}
	narrow := replay()
	d.Admin(t, "set", fmt.Sprint("max_inflight_messages=", natsWindow))
	wide := replay()
	d.Kill()
	nats := drainNATS(t, count)
	fmt.Printf("| replay, against NATS draining a session; %d in flight | %.0f/s | %.0f/s | %.2f | at least 2 |\n", natsWindow, wide, nats, wide/nats)
	fmt.Printf("| the same with the default max_inflight_messages | %.0f/s | %.0f/s | %.2f | |\n", narrow, nats, narrow/nats)

	seek := func(entries int) time.Duration {
		d, address := start()
		defer d.Kill()
		from := time.Now().UnixMicro()
		pub := dialBench(t, address, "pub", true)
		pub.publish("stream/a", entries)
		span := time.Now().UnixMicro() - from
		pub.publish("stream/a", 1000) // a full page follows each time
		var times []time.Duration
		for range 500 {
			c := dialBench(t, address, "reader", true)
			began := time.Now()
			c.subscribe(fmt.Sprint("$stream/s@", from+mathrand.Int64N(span))).take(1)
			times = append(times, time.Since(began))
			c.Close()
		}
		slices.Sort(times)
		return times[len(times)/2]
	}
	small, large := seek(*streamEntries/100), seek(*streamEntries)
	fmt.Printf("| first message from a time, in %d against %d | %d µs | %d µs | %.2f | at most 2 |\n", *streamEntries, *streamEntries/100,
		large.Microseconds(), small.Microseconds(), float64(large)/float64(small))
}

// drainNATS returns the messages per second with which one NATS server sends the queue of a persistent session.
func drainNATS(t *testing.T, count int) float64 {
	dir, port := t.TempDir(), e2etest.FreePort(t)
	conf := filepath.Join(dir, "nats.conf")
	err := os.WriteFile(conf, fmt.Appendf(nil, "server_name: s\nlisten: \"127.0.0.1:-1\"\njetstream { store_dir: %q }\nmqtt { host: 127.0.0.1, port: %s }\n",
		dir, port), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	cmd, log, address := exec.Command(installNATS(t), "-c", conf), &brokertest.Output{}, "127.0.0.1:"+port
	e2etest.Background(t, cmd, log)
	defer func() { _ = cmd.Process.Kill() }()
	e2etest.AwaitOutput(t, log, "Server is ready")
	dialBench(t, address, "away", false).subscribe("session/a").Close()
	dialBench(t, address, "pub", true).publish("session/a", count)
	began := time.Now()
	dialBench(t, address, "away", false).take(count).Close()
	return float64(count) / time.Since(began).Seconds()
}

// processCPU returns the user and system time of a process.
func processCPU(t *testing.T, pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}

// benchClient is an MQTT 3.1.1 client that does as little as possible, so that the broker sets the pace.
type benchClient struct {
	net.Conn
	t   *testing.T
	in  *bufio.Reader
	out []byte // is sent when no more input is at hand
}

func dialBench(t *testing.T, address, id string, clean bool) *benchClient {
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	c := &benchClient{Conn: nc, t: t, in: bufio.NewReaderSize(nc, 256<<10)}
	c.out = (&packet.Connect{Version: mqtt.V311, ClientID: id, CleanStart: clean}).Append(nil, mqtt.V311)
	c.await(packet.TypeConnack)
	return c
}

// await returns the body of the next packet, which must have a type. It is valid until the next call.
func (c *benchClient) await(want packet.Type) []byte {
	if c.in.Buffered() == 0 && len(c.out) > 0 {
		c.flush()
	}
	first, _ := c.in.ReadByte()
	size, _ := binary.ReadUvarint(c.in)
	body, err := c.in.Peek(int(size))
	if _, _ = c.in.Discard(len(body)); err != nil || packet.Type(first>>4) != want {
		c.t.Fatalf("got %v instead of %v: %v", packet.Type(first>>4), want, err)
	}
	return body
}

func (c *benchClient) flush() {
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if _, err := c.Write(c.out); err != nil {
		c.t.Fatal(err)
	}
	c.out = c.out[:0]
}

func (c *benchClient) subscribe(filter string) *benchClient {
	c.out = (&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: filter, QoS: mqtt.AtLeastOnce}}}).Append(c.out, mqtt.V311)
	if body := c.await(packet.TypeSuback); body[2] != 1 {
		c.t.Fatalf("%s is refused", filter)
	}
	return c
}

// publish keeps 256 messages in flight. Half of each payload is random.
func (c *benchClient) publish(topic string, count int) {
	p := packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Payload: make([]byte, 256)}
	for sent, acked := 0, 0; acked < count; acked++ {
		for ; sent < min(count, acked+256); sent++ {
			_, _ = io.ReadFull(rand.Reader, p.Payload[:128])
			p.PacketID = uint16(sent%65535 + 1)
			c.out = p.Append(c.out, mqtt.V311)
		}
		c.await(packet.TypePuback)
	}
}

// take receives and acknowledges messages.
func (c *benchClient) take(count int) *benchClient {
	for range count {
		body := c.await(packet.TypePublish)
		id := body[2+binary.BigEndian.Uint16(body):]
		c.out = append(c.out, byte(packet.TypePuback)<<4, 2, id[0], id[1])
	}
	return c
}
