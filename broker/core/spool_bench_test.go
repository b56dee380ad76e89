//go:build linux

package core_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
)

// startOnDisk starts a broker with one spool, and returns its node.
func startOnDisk(tb testing.TB, dir string) (*broker.Broker, *broker.Node) {
	service := broker.Service{Spools: []spool.Config{{Name: "sink.x", Filters: []string{"#"}, MaxBytes: 1 << 40}}}
	b, err := broker.New(broker.Settings{"data_dir": dir, "log.console.level": "error", "min_free_disk": "0"},
		brokertest.Services(map[string]broker.Service{"x": service}))
	if err == nil {
		err = b.Start(context.Background())
	}
	if err != nil {
		tb.Fatal(err)
	}
	return b, b.Core().Node
}

// backlogDir names the data directory that a child process of BenchmarkSpool_Backlog opens.
const backlogDir = "SPOOL_BENCHMARK_DIR"

// BenchmarkSpool_Backlog reports what a backlog of b.N messages of 256 bytes adds to the start time and the resident
// memory of a broker. Both are measured in new processes, until the first page of the backlog is read:
//
//	go test ./broker/core -run '^$' -bench Spool_Backlog -benchtime 5000000x
func BenchmarkSpool_Backlog(b *testing.B) {
	if dir := os.Getenv(backlogDir); dir != "" {
		began := time.Now()
		x, n := startOnDisk(b, dir)
		_, err := n.Spool("sink.x").Read(0, 1000, 1<<20)
		took := time.Since(began)
		status, _ := os.ReadFile("/proc/self/status")
		_, peak, _ := strings.Cut(string(status), "VmHWM:")
		fmt.Println("result", int64(took), strings.Fields(peak)[0], n.Spool("sink.x").Stats().Entries, err, x.Close())
		return
	}
	measure := func(count int) (start time.Duration, kB int64) {
		dir := b.TempDir()
		x, n := startOnDisk(b, dir)
		var pending sync.WaitGroup
		for i := range count {
			m := &mqtt.Message{Topic: fmt.Sprint("sensors/", i%1000), QoS: mqtt.AtLeastOnce, Payload: make([]byte, 256)}
			_, _ = rand.Read(m.Payload[:128])
			pending.Add(1)
			if err := n.Publish(b.Context(), m, func(error) { pending.Done() }); err != nil {
				b.Fatal(err)
			}
		}
		pending.Wait()
		if err := x.Close(); err != nil {
			b.Fatal(err)
		}
		child := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=Spool_Backlog", "-test.benchtime=1x")
		child.Env = append(os.Environ(), backlogDir+"="+dir)
		out, err := child.CombinedOutput()
		_, result, _ := strings.Cut(string(out), "result")
		entries := -1
		if _, _ = fmt.Sscan(result, &start, &kB, &entries); err != nil || entries != count {
			b.Fatalf("%v, %d entries\n%s", err, entries, out)
		}
		return start, kB
	}
	emptyStart, emptyKB := measure(0)
	start, kB := measure(b.N)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(start-emptyStart)/1e6, "added-start-ms")
	b.ReportMetric(float64(kB-emptyKB)/1024, "added-RSS-MB")
}

// BenchmarkSpool_CPU compares the CPU time of the broker for a message of QoS 1 and 256 bytes that is stored in a spool,
// read and trimmed, with that for one to a persistent subscriber. The clients' share is included in both:
//
//	go test ./broker/core -run '^$' -bench Spool_CPU -benchtime 1000000x
func BenchmarkSpool_CPU(b *testing.B) {
	cpu := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	measure := func(topic string) time.Duration {
		st, err := pebblestore.Open(b.TempDir(), pebblestore.Options{Sync: true})
		if err != nil {
			b.Fatal(err)
		}
		x := brokertest.Start(b, brokertest.Options{Store: st, Log: slog.New(slog.DiscardHandler), Set: []string{"max_online_messages=-1"},
			Plugins: []broker.Plugin{brokertest.Services(map[string]broker.Service{"x": {Spools: []spool.Config{{Name: "x", Filters: []string{"spool/#"}}}}})}})
		defer x.Stop()
		sub, _ := x.Connect(packet.Connect{Version: mqtt.V311, ClientID: "sub"})
		sub.Subscribe(mqtt.AtLeastOnce, "session/#")
		pub, _ := x.Connect(packet.Connect{Version: mqtt.V311, ClientID: "pub", CleanStart: true})
		var work sync.WaitGroup
		began := cpu()
		work.Go(func() {
			for c, n := x.Node.Spool("x").NewConsumer(spool.ConsumerConfig{}), 0; n < b.N; {
				if topic == "session/a" {
					sub.Take()
					n++
					continue
				}
				_ = c.Wait(b.Context())
				<-time.After(10 * time.Millisecond) // a sink collects a batch
				page, err := c.Lease(1000, 4<<20)
				if c.Ack(page...); err != nil || c.Commit() != nil {
					b.Error("the spool has failed")
					return
				}
				n += len(page)
			}
		})
		for sent, window := 0, 100; sent < b.N; sent += window {
			list := make([]packet.Packet, min(window, b.N-sent))
			for i := range list {
				list[i] = &packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, PacketID: uint16(i + 1), Payload: make([]byte, 256)}
			}
			pub.Send(list...)
			for range list {
				brokertest.Await[*packet.Puback](pub)
			}
		}
		work.Wait()
		return cpu() - began
	}
	session, spooled := measure("session/a"), measure("spool/a")
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(session)/float64(b.N), "session-CPU-ns")
	b.ReportMetric(float64(spooled)/float64(b.N), "spool-CPU-ns")
	b.ReportMetric(float64(spooled)/float64(session), "ratio")
}
