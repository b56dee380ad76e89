//go:build integration

package delivery

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	benchMessages = flag.Int("bench.messages", 300000, "messages in each run of TestBenchSink; the Lua hook gets a tenth")
	benchTyped    = flag.Bool("bench.typed", true, "declare the types of the sink's fields")
	benchRounds   = flag.Int("bench.rounds", 3, "runs of TestBenchSink; it prints the medians")
)

// The load has so many publishers, each with so many unacknowledged messages.
const benchPublishers, benchWindow = 10, 100

// insertHook stores each message before it is acknowledged, which is the most that a hook can promise.
const insertHook = `
postgres.ensure_pool({pool_id = "db", host = "127.0.0.1", port = %d, user = %q, password = %q, database = %q, size = %d})
hooks = {auth_on_publish_m5 = function(m)
  postgres.execute("db", "INSERT INTO hooked (topic, payload) VALUES ($1, $2)", m.topic, m.payload)
  return true
end}
`

// cost is the result of one run.
type cost struct{ rate, cpu float64 } // messages per second; microseconds of all brokers per message

// TestBenchSink compares a PostgreSQL sink with a Lua hook that inserts each message, and with a persistent subscriber, for
// messages of 256 bytes with QoS 1. A run lasts until the last message has arrived. `make bench-sinks` runs it.
func TestBenchSink(t *testing.T) {
	d := startDatabase(t)
	d.Restart("-c", "fsync=on")
	d.sql(`CREATE TABLE sunk (id uuid PRIMARY KEY, ts timestamptz, topic text, payload text);
		CREATE TABLE hooked (id bigserial PRIMARY KEY, ts timestamptz DEFAULT now(), topic text, payload text)`)
	settings := []string{"sink.db.topic=sunk/+", "sink.db.url=" + d.url(), "sink.db.table=sunk", "max_online_messages=-1"}
	if *benchTyped {
		settings = append(settings, "sink.db.field.ts=ts as time", "sink.db.field.topic=topic as text", "sink.db.field.payload=payload as text")
	}
	toTable := func(table string, count int, nodes ...*e2etest.Process) cost {
		d.sql("TRUNCATE " + table + "; CHECKPOINT")
		return measure(t, table, count, nodes, func() {
			for d.sql("SELECT count(*) FROM "+table) != strconv.Itoa(count) {
				<-time.After(50 * time.Millisecond)
			}
		})
	}
	count := *benchMessages / (10 * benchPublishers) * (10 * benchPublishers)

	dir := t.TempDir()
	script := fmt.Sprintf(insertHook, d.Port, d.User, d.Password, d.Database, benchPublishers)
	if err := errors.Join(e2etest.Mkdir(filepath.Join(dir, "lua")), os.WriteFile(filepath.Join(dir, "lua", "insert.lua"), []byte(script), 0o600)); err != nil {
		t.Fatal(err)
	}
	hooked := e2etest.StartProcess(t, dir)
	var hook []cost
	for range *benchRounds {
		hook = append(hook, toTable("hooked", count/10, hooked))
	}
	hooked.Stop()

	fmt.Println("| QoS 1, 256 bytes | per second | broker CPU µs per message | ratio |\n|---|--:|--:|---|")
	fmt.Printf("| Lua hook that inserts | %.0f | %.1f | |\n", median(hook).rate, median(hook).cpu)
	compare := func(name string, nodes ...*e2etest.Process) {
		var sink, subscriber []cost
		for range *benchRounds {
			subscriber = append(subscriber, measure(t, "subscribed", count, nodes, subscribe(t, nodes[0], count)))
			sink = append(sink, toTable("sunk", count, nodes...))
		}
		a, b := median(subscriber), median(sink)
		fmt.Printf("| persistent subscriber, %s | %.0f | %.1f | |\n", name, a.rate, a.cpu)
		fmt.Printf("| PostgreSQL sink, %s | %.0f | %.1f | %.1f times the hook's rate, %.2f times the subscriber's CPU |\n",
			name, b.rate, b.cpu, b.rate/median(hook).rate, b.cpu/a.cpu)
	}
	one := e2etest.StartProcess(t, t.TempDir(), settings...)
	compare("one replica", one)
	one.Stop()
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, settings
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	compare("three replicas", x.Nodes[1:4]...)
}

func median(list []cost) cost {
	var rates, cpus []float64
	for _, c := range list {
		rates, cpus = append(rates, c.rate), append(cpus, c.cpu)
	}
	slices.Sort(rates)
	slices.Sort(cpus)
	return cost{rates[len(list)/2], cpus[len(list)/2]}
}

// measure publishes count messages below a topic level to the first node, and calls arrived, which waits for them.
func measure(t *testing.T, level string, count int, nodes []*e2etest.Process, arrived func()) cost {
	t.Helper()
	began, before := time.Now(), cpuTime(t, nodes)
	var all sync.WaitGroup
	for i := range benchPublishers {
		all.Go(func() {
			if err := publishMany(nodes[0].Ready["tcp.default"], fmt.Sprint(level, "/", i), count/benchPublishers); err != nil {
				t.Error(err)
			}
		})
	}
	if all.Wait(); t.Failed() {
		t.FailNow()
	}
	arrived()
	return cost{float64(count) / time.Since(began).Seconds(), float64((cpuTime(t, nodes) - before).Microseconds()) / float64(count)}
}

func publishMany(address, topic string, count int) error {
	nc, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer nc.Close()
	c := client.New(nc, mqtt.V5)
	c.Timeout = time.Minute
	if _, err := c.Connect(&packet.Connect{ClientID: topic, CleanStart: true}); err != nil {
		return err
	}
	payload := fmt.Appendf(nil, `{"celsius": 21.5, "note": "%s"}`, strings.Repeat("0123456789", 23)[:227])
	for sent, acknowledged := 0, 0; acknowledged < count; acknowledged++ {
		var batch []packet.Packet
		for ; sent < count && sent-acknowledged < benchWindow && len(c.Buffered()) == 0; sent++ {
			batch = append(batch, &packet.Publish{Topic: topic, QoS: 1, PacketID: uint16(sent%benchWindow + 1), Payload: payload})
		}
		if len(batch) > 0 {
			if err := c.Send(batch...); err != nil {
				return err
			}
		}
		p, err := c.Receive()
		if ack, ok := p.(*packet.Puback); !ok || ack.Code.IsError() {
			return fmt.Errorf("%s: got %+v, %v", topic, p, err)
		}
	}
	return nil
}

// subscribe connects a persistent subscriber to the publishers' node. The result waits until it has acknowledged count messages.
func subscribe(t *testing.T, node *e2etest.Process, count int) (arrived func()) {
	t.Helper()
	nc, err := net.Dial("tcp", node.Ready["tcp.default"])
	if err != nil {
		t.Fatal(err)
	}
	c, done := client.New(nc, mqtt.V5), make(chan error, 1)
	c.Timeout = brokertest.Patience
	if _, err = c.Connect(&packet.Connect{ClientID: "subscriber", CleanStart: true, HasSessionExpiry: true, SessionExpiry: 3600}); err == nil {
		err = c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "subscribed/+", QoS: 1}}})
	}
	if _, e := c.Receive(); err != nil || e != nil {
		t.Fatal(err, e)
	}
	go func() {
		var acks []packet.Packet
		var err error
		for i := 1; i <= count && err == nil; i++ {
			var p packet.Packet
			if p, err = c.Receive(); err == nil {
				if acks = append(acks, client.Answer(p)); len(acks) == benchWindow || len(c.Buffered()) == 0 {
					err, acks = c.Send(acks...), acks[:0]
				}
			}
		}
		done <- errors.Join(err, nc.Close())
	}()
	return func() {
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}

// cpuTime returns the user and system time of processes.
func cpuTime(t *testing.T, nodes []*e2etest.Process) (total time.Duration) {
	t.Helper()
	for _, d := range nodes {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", d.Cmd.Process.Pid))
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(stat), ") ")
		for _, field := range strings.Fields(rest)[11:13] {
			ticks, _ := strconv.Atoi(field)
			total += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return total
}
