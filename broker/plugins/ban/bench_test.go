//go:build unix

package ban

import (
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"runtime/debug"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/shared"
)

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkConnect reports the CPU time of a connect with 100,000 bans as a ratio to that with none. Both brokers and the
// client run in this process, in turns; garbage collection is not counted. An iteration is 200 connects to each.
func BenchmarkConnect(b *testing.B) {
	var brokers [2]*brokertest.Broker
	for i, count := range []int{0, 100_000} {
		p := new(plugin)
		brokers[i] = brokertest.Start(b, brokertest.Options{Plugins: []broker.Plugin{p}, Log: slog.New(slog.DiscardHandler),
			Set: []string{"check_usernames=off"}})
		_, err := p.run.Load().records.Update(b.Context(), func(tx *shared.Tx) error {
			for n := range count {
				line := [...]string{fmt.Sprint("client-id=bad", n), fmt.Sprint("username=bad", n), fmt.Sprintf("certificate=%064x", n),
					fmt.Sprintf("network=10.%d.%d.0/%d", n>>10, n>>2&255, 24+n/4%9)}[n%4]
				x, err := parseBan(time.Now(), arguments(line), fromCommand)
				if err != nil {
					return err
				}
				put(tx, x)
			}
			return nil
		})
		if err != nil {
			b.Fatal(err)
		}
		brokertest.Eventually(b, func() bool { return p.metrics.active.Value() == int64(count) })
	}
	const turn = 200
	var cpu [2]time.Duration
	n := 0
	// The brokers share one heap, so a collection would be charged to whichever has its turn.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for b.Loop() {
		if n%(20*turn) == 0 {
			runtime.GC()
		}
		for i, x := range brokers {
			began := cpuTime()
			for range turn {
				n++
				connectOnce(b, x.Addr, fmt.Sprint("good", n))
			}
			cpu[i] += cpuTime() - began
		}
	}
	b.ReportMetric(float64(cpu[1])/float64(cpu[0]), "ratio")
	b.ReportMetric(float64(2*cpu[0])/float64(n), "cpu-ns/connect")
}

func connectOnce(b *testing.B, address, name string) {
	nc, err := net.Dial("tcp", address)
	if err != nil {
		b.Fatal(err)
	}
	defer nc.Close()
	_ = nc.(*net.TCPConn).SetLinger(0) // ports in TIME_WAIT would run out
	ack := brokertest.NewClient(b, nc, mqtt.V5).Connect(packet.Connect{Version: mqtt.V5, ClientID: name, CleanStart: true, HasUsername: true, Username: name})
	if ack == nil || ack.Code != mqtt.Success {
		b.Fatalf("got %+v", ack)
	}
}
