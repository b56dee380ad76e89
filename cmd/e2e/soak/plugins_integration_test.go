//go:build integration

package soak

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestIntegration_SoakCoversEveryPlugin fails if lunemq links a plugin that no workload names.
func TestIntegration_SoakCoversEveryPlugin(t *testing.T) { checkCoverage(t) }

func checkCoverage(t *testing.T) {
	source, err := os.ReadFile(e2etest.Path("cmd/lunemq/main.go"))
	check(t, err)
	var linked, covered []string
	for _, m := range regexp.MustCompile(`(\w+)\.Plugin\(`).FindAllStringSubmatch(string(source), -1) {
		linked = append(linked, m[1])
	}
	for _, w := range workloads {
		covered = append(covered, strings.Fields(w.plugins)...)
	}
	slices.Sort(linked)
	slices.Sort(covered)
	if !slices.Equal(linked, slices.Compact(covered)) {
		t.Fatalf("turn each plugin on and give it a workload:\n   main.go: %v\n workloads: %v", linked, covered)
	}
}

// patience is how long a workload waits for work that the broker does in the background.
const patience = time.Minute

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await waits until done reports true.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for tick := time.Tick(250 * time.Millisecond); !done(); <-tick {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s", patience, what)
		}
	}
}

func contains(t *testing.T, text, want string) {
	t.Helper()
	if !strings.Contains(text, want) {
		t.Fatalf("%q is missing in %.1000q", want, text)
	}
}

// command runs an admin command, given as path and query, and returns its result.
func (p *process) command(t *testing.T, format string, args ...any) string {
	t.Helper()
	result, err := p.request(http.MethodPost, "/api/v1/"+fmt.Sprintf(format, args...))
	check(t, err)
	return result
}

// subscriber connects a client and subscribes it with QoS 1.
func (p *process) subscriber(t *testing.T, c packet.Connect, filters ...string) *brokertest.Client {
	t.Helper()
	client := p.connect(t, false, c)
	if codes := client.Subscribe(mqtt.AtLeastOnce, filters...); slices.ContainsFunc(codes, mqtt.ReasonCode.IsError) {
		t.Fatalf("subscribing to %v: %v", filters, codes)
	}
	return client
}

// send publishes with QoS 1 and waits for the acknowledgement.
func send(t *testing.T, c *brokertest.Client, topic, payload string) {
	t.Helper()
	if code := c.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Payload: []byte(payload)}); code.IsError() {
		t.Fatalf("a message to %s was refused: %v", topic, code)
	}
}

// refused checks that a client may not publish to a topic.
func refused(t *testing.T, c *brokertest.Client, topic string) {
	t.Helper()
	if !c.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce}).IsError() {
		t.Fatalf("a message to %s was accepted", topic)
	}
}

// receive takes messages until the topic of one ends in suffix. This skips duplicates of earlier rounds.
func receive(t *testing.T, c *brokertest.Client, suffix string) *packet.Publish {
	t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		if m := c.Take(); strings.HasSuffix(m.Topic, suffix) {
			return m
		}
	}
	t.Fatalf("no message for %s", suffix)
	return nil
}
