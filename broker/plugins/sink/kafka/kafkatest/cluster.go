package kafkatest

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Cluster is one server with a client. Both end with the test.
type Cluster struct {
	Address string // HOST:PORT

	t          *testing.T
	client     *kgo.Client
	departures atomic.Int64
}

// Start starts a cluster whose topics each have a number of partitions.
func Start(t *testing.T, partitions int32, topics ...string) *Cluster {
	t.Helper()
	server, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, topics...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	c := &Cluster{Address: server.ListenAddrs()[0], t: t}
	server.ControlKey(kmsg.LeaveGroup.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.departures.Add(1)
		return nil, nil, false
	})
	if c.client, err = kgo.NewClient(kgo.SeedBrokers(c.Address), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(32<<20)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.client.Close)
	return c
}

// URL returns the setting url for topics.
func (c *Cluster) URL(topics string) string { return "kafka://" + c.Address + "/" + topics }

// Produce writes a record. headers are pairs of name and value.
func (c *Cluster) Produce(topic, key, value string, headers ...string) {
	c.t.Helper()
	r := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}
	for i := 0; i < len(headers); i += 2 {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: headers[i], Value: []byte(headers[i+1])})
	}
	if err := c.client.ProduceSync(c.t.Context(), r).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

// Committed returns the sum of the offsets of a group.
func (c *Cluster) Committed(group string) (sum int64) {
	c.t.Helper()
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group
	response, err := request.RequestWith(c.t.Context(), c.client)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			sum += max(0, p.Offset)
		}
	}
	return sum
}

// Departures returns how often a member has left its group.
func (c *Cluster) Departures() int64 { return c.departures.Load() }
