package brokertest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// UnaccountedSlack is the result of UnaccountedMemory, in bytes, that needs no explanation. Tables with a fixed limit, such as the
// session history, and the store in memory add up to about 470 kB.
const UnaccountedSlack = 768 << 10

// UnaccountedMemory returns by how many bytes clients can make the heap grow beyond what the ledger knows. They connect, subscribe
// and publish, with new names each time, below each of the prefixes. A first round fills the caches that have a small, fixed size.
// The heap is measured while one of the clients is still connected.
//
// The broker must admit anybody, and keep its store on disk if it stores these messages. The test must not run in parallel with others.
func (b *Broker) UnaccountedMemory(prefixes ...string) int64 {
	b.t.Helper()
	const clients, messages = 400, 20
	stays, _ := b.Connect(packet.Connect{ClientID: "stays", CleanStart: true})
	defer stays.Close()
	padding := strings.Repeat("x", 2000)
	round := func(round int) int64 {
		for i := range clients {
			id := fmt.Sprint(round, "-", i)
			stem := prefixes[i%len(prefixes)] + id
			var burst []packet.Packet
			for k := range messages {
				burst = append(burst, &packet.Publish{Topic: fmt.Sprint(stem, "-", k), Payload: []byte(padding[:100])})
			}
			stays.Send(burst...)
			stays.Subscribe(mqtt.AtMostOnce, stem+padding)
			stays.Send(&packet.Unsubscribe{PacketID: 1, Filters: []string{stem + padding}})
			Await[*packet.Unsuback](stays)
			b.visit(&packet.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true, HasUsername: true, Username: id + padding}, stem+padding)
		}
		return b.unaccountedHeap()
	}
	// A leak shows in each round. In a single one, a buffer may grow, or what an earlier test has left may be freed.
	before, growth := round(0), make([]int64, 3)
	for i := range growth {
		after := round(i + 1)
		growth[i], before = after-before, after
	}
	b.t.Logf("growth in each round: %d bytes", growth)
	slices.Sort(growth)
	return growth[1]
}

// MemoryPerClient returns the bytes beyond the ledger that a connected client with one subscription and one message takes, including its
// own side. Compare it with that of a broker without the plugin. The conditions of UnaccountedMemory apply.
func (b *Broker) MemoryPerClient() int64 {
	b.t.Helper()
	const clients = 80
	growth := make([]int64, 5)
	for round := range growth {
		before := b.unaccountedHeap()
		for i := range clients {
			id := fmt.Sprint("connected-", round, "-", i)
			c, _ := b.Connect(packet.Connect{ClientID: id, CleanStart: true, HasUsername: true, Username: id})
			c.Subscribe(mqtt.AtMostOnce, id)
			c.Send(&packet.Publish{Topic: id})
			Await[*packet.Publish](c)
		}
		growth[round] = (b.unaccountedHeap() - before) / clients
	}
	slices.Sort(growth)
	return growth[len(growth)/2]
}

func (b *Broker) unaccountedHeap() int64 {
	n := liveHeap()
	for _, p := range b.Ledger.Pools() {
		if p.Budget().Resource == ledger.Memory && p != b.Ledger.TenantMemory() && p != b.Ledger.ReplicatedMemory() {
			n -= p.Used()
		}
	}
	return n
}

// visit connects a client that receives its own message and leaves. Unlike a Client it leaves nothing for the end of the test.
func (b *Broker) visit(connect *packet.Connect, topic string) {
	b.t.Helper()
	nc, err := b.dial()
	if err != nil {
		b.t.Fatal(err)
	}
	defer nc.Close()
	c := client.New(nc, connect.Version)
	c.Timeout = Patience
	for _, p := range []packet.Packet{connect, &packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: topic}}},
		&packet.Publish{Topic: topic, Payload: []byte(topic)}} {
		if err = c.Send(p); err == nil {
			_, err = c.Receive()
		}
		if err != nil {
			b.t.Fatalf("%T: %v", p, err)
		}
	}
}
