package users

import (
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

var manyCount = flag.Int("users", 1_000_000, "users in BenchmarkManyUsers")

func deviceName(i int) string { return fmt.Sprintf("device-%09d", i) }

// addDevices stores users with a role, the same hash and a SCRAM verifier, and returns the bytes of memory for each.
func addDevices(r *rig, from, to int) float64 {
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	verifier, _ := newVerifier("secret", minIterations)
	u, before := &user{hash: argon2Hash, scram: verifier, Roles: refsTo([]string{"device"})}, heap()
	_, err := r.plugin.update(r.t.Context(), "", func(e editor) (err error) {
		for i := from; i < to && err == nil; i++ {
			err = e.putUser(deviceName(i), u)
		}
		return err
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return (heap() - before) / float64(to-from)
}

func startDevices(t testing.TB) *rig {
	return start(t, brokertest.Options{Log: slog.New(slog.DiscardHandler)}, "role add role=device", "role allow role=device topic=devices/%u/#")
}

func TestMemoryOfAUser(t *testing.T) {
	if got := addDevices(startDevices(t), 0, 20_000); got > 500 {
		t.Errorf("a user takes %.0f bytes", got)
	}
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkManyUsers compares the processor time of a login, client included, with ten users and with a million. All have
// the same hash, which the broker has verified before, so that hashing does not hide the cost of finding the user.
func BenchmarkManyUsers(b *testing.B) {
	r := startDevices(b)
	measure := func(users int) float64 {
		const rounds, logins = 5, 1000
		best := time.Hour
		for range rounds {
			began := cpuTime()
			for range logins {
				c, _ := r.Connect(withSecret(deviceName(rand.N(users))))
				c.Send(&packet.Disconnect{})
				c.Ended()
				c.Close()
			}
			best = min(best, cpuTime()-began)
		}
		return float64(best.Nanoseconds()) / logins / 1000
	}
	addDevices(r, 0, 10)
	few := measure(10)
	bytes := addDevices(r, 10, *manyCount)
	many := measure(*manyCount)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(few, "µs/login-with-10")
	b.ReportMetric(many, "µs/login-with-many")
	b.ReportMetric(many/few, "login-ratio")
	b.ReportMetric(bytes, "bytes/user")
}

func TestPublishDoesNotAllocate(t *testing.T) {
	r := startDevices(t)
	addDevices(r, 0, 10)
	c := &hook.Client{Username: deviceName(1), HasUser: true}
	topic := "devices/" + deviceName(1) + "/temperature"
	if n := testing.AllocsPerRun(100, func() {
		if d, _ := r.plugin.byTopic(c, topic); d != hook.OK {
			t.Error(d)
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkPublish(b *testing.B) {
	r := startDevices(b)
	addDevices(r, 0, 10)
	c, topic := &hook.Client{Username: deviceName(1), HasUser: true}, "devices/"+deviceName(1)+"/temperature"
	for b.Loop() {
		r.plugin.byTopic(c, topic)
	}
}
