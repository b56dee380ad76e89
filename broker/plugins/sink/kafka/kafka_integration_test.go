//go:build integration

package kafka

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
	"github.com/lunemq/lunemq/scripting/lua/lualib/dbtest"
)

// cluster is kfake, or the real cluster whose HOST:PORT list is in LUNEMQ_TEST_KAFKA. That must not need a login.
type cluster struct {
	t           *testing.T
	hosts       string
	stop, start func() // nil for a real one
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, hosts: os.Getenv("LUNEMQ_TEST_KAFKA")}
	if c.hosts != "" {
		return c
	}
	port, dir := dbtest.Port(t), t.TempDir()
	var running *kfake.Cluster
	c.hosts, c.stop = fmt.Sprint("127.0.0.1:", port), func() { running.Close() }
	c.start = func() {
		var err error
		if running, err = kfake.NewCluster(kfake.Ports(port), kfake.DataDir(dir)); err != nil {
			t.Fatal(err)
		}
	}
	c.start()
	t.Cleanup(c.stop)
	return c
}

func (c *cluster) request(r kmsg.Request) (kmsg.Response, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.hosts, ",")...))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.Request(client.Context(), r)
}

// create creates a topic with three partitions that takes batches of up to 10 kB.
func (c *cluster) create(name string) {
	c.t.Helper()
	r := kmsg.NewPtrCreateTopicsRequest()
	r.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 3, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "max.message.bytes", Value: new("10000")}}}}
	targettest.Eventually(c.t, "create a topic", func() error {
		response, err := c.request(r)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	})
	x := targettest.Open(c.t, Driver(), c.url(name))
	targettest.Eventually(c.t, "the topic is known", func() error { return x.Connect(c.t.Context()) })
	c.t.Cleanup(func() { c.delete(name) })
}

func (c *cluster) delete(name string) {
	r := kmsg.NewPtrDeleteTopicsRequest()
	r.TopicNames, r.Topics = []string{name}, []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	if _, err := c.request(r); err != nil {
		c.t.Error(err)
	}
}

func (c *cluster) url(topic string) string { return "url=kafka://" + c.hosts + "/" + topic }

// read returns the records of a topic in a format of kcat.
func (c *cluster) read(topic, format string) []string {
	c.t.Helper()
	out, err := exec.CommandContext(c.t.Context(), "kcat", "-C", "-e", "-q", "-X", "fetch.wait.max.ms=10", "-b", c.hosts, "-t", topic, "-f", format+`\n`).CombinedOutput()
	if err != nil {
		c.t.Fatalf("kcat: %v\n%s", err, out)
	}
	return slices.Collect(strings.Lines(string(out)))
}

func TestIntegration_KafkaSuite(t *testing.T) {
	t.Parallel()
	c, topic := newCluster(t), "lunemq-"+rand.Text()
	c.create(topic)
	targettest.Run(t, targettest.Server{Driver: Driver(), Settings: []string{c.url(topic)}, Stop: c.stop, Start: c.start,
		Stored: func() (list []int) {
			for _, line := range c.read(topic, "%s") {
				var value struct{ N int }
				if err := json.Unmarshal([]byte(line), &value); err != nil {
					t.Fatal(err)
				}
				list = append(list, value.N)
			}
			return list
		}})
}

func TestIntegration_KafkaRecords(t *testing.T) {
	t.Parallel()
	c, topic := newCluster(t), "lunemq-"+rand.Text()
	x := targettest.Open(t, Driver(), c.url(topic), "key=topic.2", `header.site="berlin"`)
	r := targettest.Record("cars/7", "")
	x.Fails(r, "sink.test.url: ", "does not exist")

	// A backlog is older than any timeout, and an empty payload is no tombstone.
	c.create(topic)
	r.Arrival, r.Message.Payload = time.Now().Add(-24*time.Hour), nil
	properties := packet.MessageProperties{UserProperties: []mqtt.UserProperty{{Key: "a", Value: "2"}, {Key: "id", Value: "forged"}, {Key: "a", Value: "1"}}}
	r = &target.Record{ID: r.ID, Arrival: r.Arrival, Message: r.Message}
	r.Message.Properties = properties.Append(nil)
	x.Accepts(r)
	want := fmt.Sprintf("7 0 %d id=%s,topic=cars/7,client_id=client,site=berlin,a=2,a=1\n", r.Arrival.UnixMilli(), r.ID)
	if got := c.read(topic, "%k %S %T %h"); !slices.Equal(got, []string{want}) {
		t.Errorf("got %q, want %q", got, want)
	}

	// The limit of the topic fails a batch whose records fit.
	random := func(size int) *target.Record {
		payload := make([]byte, size)
		_, _ = rand.Read(payload)
		return targettest.Record("cars/7", string(payload))
	}
	pair := []*target.Record{random(6000), random(6000)}
	if err := x.Send(pair...); err != nil && !errors.As(err, new(*target.Rejection)) || pair[0].Invalid != nil {
		t.Errorf("got %v", err)
	}
	x.Accepts(pair[0])
	x.Refuses(random(11000), "MESSAGE_TOO_LARGE")

	c.delete(topic)
	c.create(topic)
	targettest.Eventually(t, "a topic that was deleted and created again", func() error { return x.Send(pair[1]) })
}

func TestIntegration_KafkaChosenTopics(t *testing.T) {
	t.Parallel()
	c, prefix := newCluster(t), "lunemq-"+rand.Text()
	c.create(prefix + "a")
	x := targettest.Open(t, Driver(), c.url(prefix+"{row_key}"), "destinations=lunemq-*", "rows=payload")
	rows := x.Rows("t", `{"a": {"n": 1}, "b": "x"}`)
	x.RefusesRows(rows, prefix+"b does not exist")
	c.create(prefix + "b")
	x.Accepts(rows...)
	if got := append(c.read(prefix+"a", "%s"), c.read(prefix+"b", "%s")...); strings.Join(got, "") != "{\"n\": 1}\n\"x\"\n" {
		t.Errorf("got %q", got)
	}
}
