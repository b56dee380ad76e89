//go:build integration

package identity

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	stormRate     = flag.Int("storm.rate", 5000, "wrong passwords per second")
	stormDuration = flag.Duration("storm.duration", 20*time.Second, "length of each measurement")
)

const (
	// goodUsers is more than the broker's cache of verified passwords holds, so that good logins are hashed.
	goodUsers = 1000
	// patience is how long an attacker waits for its answer.
	patience = 500 * time.Millisecond
	// onset is the beginning of a storm, in which the broker learns its addresses.
	onset = 5 * time.Second
)

// TestAcceptance_LoginStorm prints the p99 of good logins during storms of wrong passwords, as a ratio to that
// without one. make bench-logins runs it.
func TestAcceptance_LoginStorm(t *testing.T) {
	var users []string
	for i := range goodUsers {
		users = append(users, fmt.Sprintf("good%d:right", i))
	}
	set := closed(t, append(brokertest.Passwords(t, append(users, "victim:right")...), "listener.tcp.default.max_connections=0")...)
	for _, storm := range []struct {
		name      string
		addresses int
		repeated  bool // one user and one password; otherwise each attempt has its own
	}{{"guesses from 10 addresses", 10, false}, {"guesses from 1000 addresses", 1000, false}, {"one old password from 1000 addresses", 1000, true}} {
		t.Run(storm.name, func(t *testing.T) {
			d := e2etest.StartPrepared(t, t.TempDir(), func(cmd *exec.Cmd) { cmd.Stderr = nil }, set...)
			address := d.Ready["tcp.default"]
			calm := goodLogins(t, address, *stormDuration)
			ctx, stop := context.WithCancel(t.Context())
			var attackers sync.WaitGroup
			var sent atomic.Int64
			began := time.Now()
			attackers.Go(func() {
				open := make(chan struct{}, *stormRate) // a machine that cannot keep up sends fewer
				for i, tick := 0, time.Tick(2*time.Millisecond); ctx.Err() == nil; <-tick {
					for due := int(time.Since(began).Seconds() * float64(*stormRate)); i < due; i++ {
						if len(open) == cap(open) {
							continue
						}
						open <- struct{}{}
						n := i % storm.addresses
						from, id, user, password := net.IPv4(127, 1, byte(n/250), byte(1+n%250)), fmt.Sprint("bad", n), fmt.Sprint("user", i), fmt.Sprint("guess", i)
						if storm.repeated {
							user, password = "victim", "old"
						}
						attackers.Go(func() {
							_ = login(address, from, id, user, password, patience, &sent)
							<-open
						})
					}
				}
			})
			early, steady := goodLogins(t, address, onset), goodLogins(t, address, *stormDuration)
			rate := float64(sent.Load()) / time.Since(began).Seconds()
			stop()
			attackers.Wait()
			t.Logf("%.0f wrong passwords a second: p99 of good logins %s, without them %s: ratio %.2f (median %.2f; p99 in the first %s %.2f)",
				rate, percentile(steady, 99), percentile(calm, 99), ratio(steady, calm, 99), ratio(steady, calm, 50), onset, ratio(early, calm, 99))
			t.Log(strings.Join(d.Admin(t, "metrics", "show", "connect_refused_from_memory"), " "))
		})
	}
}

// login sends a CONNECT from an address, counts it, and waits for CONNACK.
func login(address string, from net.IP, id, user, password string, timeout time.Duration, sent *atomic.Int64) error {
	nc, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from}, Timeout: timeout}).Dial("tcp", address)
	if err != nil {
		return err
	}
	defer nc.Close()
	_ = nc.(*net.TCPConn).SetLinger(0) // ports in TIME_WAIT would run out
	sent.Add(1)
	c := client.New(nc, mqtt.V5)
	c.Timeout = timeout
	ack, err := c.Connect(&packet.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true, HasUsername: true, Username: user,
		HasPassword: true, Password: []byte(password)})
	if err == nil && ack.Code != mqtt.Success {
		err = fmt.Errorf("CONNACK %s", ack.Code)
	}
	return err
}

var goodSent atomic.Int64

// goodLogins logs in up to 50 times a second, and returns the sorted durations.
func goodLogins(t *testing.T, address string, length time.Duration) (took []time.Duration) {
	for end, tick := time.Now().Add(length), time.Tick(20*time.Millisecond); time.Now().Before(end); <-tick {
		began, user := time.Now(), fmt.Sprint("good", goodSent.Load()%goodUsers)
		if err := login(address, net.IPv4(127, 0, 0, 1), user, user, "right", time.Minute, &goodSent); err != nil {
			t.Errorf("a good login: %v", err)
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	return took
}

func percentile(sorted []time.Duration, p int) time.Duration {
	return sorted[(len(sorted)-1)*p/100].Round(10 * time.Microsecond)
}

func ratio(a, b []time.Duration, p int) float64 {
	return float64(percentile(a, p)) / float64(percentile(b, p))
}
