//go:build integration

package identity

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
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

// TestBenchLoginStorm prints the p99 of good logins during storms of wrong passwords, as a ratio to that
// without one. make bench-logins runs it.
func TestBenchLoginStorm(t *testing.T) {
	if order := os.Getenv(stormVariable); order != "" {
		attack(t, order)
		return
	}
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
			stop := startStorm(t, address, storm.addresses, storm.repeated)
			early, steady := goodLogins(t, address, onset), goodLogins(t, address, *stormDuration)
			rate := stop()
			t.Logf("%.0f wrong passwords a second: p99 of good logins %s, without them %s: ratio %.2f (median %.2f; p99 in the first %s %.2f)",
				rate, percentile(steady, 99), percentile(calm, 99), ratio(steady, calm, 99), ratio(steady, calm, 50), onset, ratio(early, calm, 99))
			t.Log(strings.Join(d.Admin(t, "metrics", "show", "connect_refused_from_memory"), " "))
		})
	}
}

// stormVariable makes the test program attack a broker. Its value is the argument of attack.
const stormVariable = "LUNEMQ_TEST_STORM"

// startStorm attacks a broker until stop is called, which returns the attempts per second. The attackers stand for other
// machines. So they run in their own process and at the lowest priority: otherwise their thousands of goroutines and
// their garbage collection would count as time of the good logins.
func startStorm(t *testing.T, address string, addresses int, repeated bool) (stop func() (rate float64)) {
	cmd := exec.Command(e2etest.Tool(t, "nice"), "-n", "19", os.Args[0], "-test.run=^TestBenchLoginStorm$", fmt.Sprint("-storm.rate=", *stormRate))
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%s %d %t", stormVariable, address, addresses, repeated))
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(e2etest.StartOutput(t, cmd))
	if line, err := out.ReadString('\n'); line != "begun\n" {
		t.Fatalf("the attackers: %q, %v", line, err)
	}
	return func() (rate float64) {
		_ = in.Close()
		if _, err := fmt.Fscan(out, &rate); err != nil {
			t.Fatalf("the attackers: %v", err)
		}
		return rate
	}
}

// attack sends wrong passwords until standard input ends, and then prints their rate.
func attack(t *testing.T, order string) {
	var address string
	var addresses int
	var repeated bool
	if _, err := fmt.Sscan(order, &address, &addresses, &repeated); err != nil {
		t.Fatal(err)
	}
	var ended atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		ended.Store(true)
	}()
	fmt.Println("begun")
	var sent atomic.Int64
	began, open := time.Now(), make(chan struct{}, *stormRate) // a machine that cannot keep up sends fewer
	for i, tick := 0, time.Tick(2*time.Millisecond); !ended.Load(); <-tick {
		for due := int(time.Since(began).Seconds() * float64(*stormRate)); i < due; i++ {
			if len(open) == cap(open) {
				continue
			}
			open <- struct{}{}
			n := i % addresses
			from, id, user, password := net.IPv4(127, 1, byte(n/250), byte(1+n%250)), fmt.Sprint("bad", n), fmt.Sprint("user", i), fmt.Sprint("guess", i)
			if repeated {
				user, password = "victim", "old"
			}
			go func() {
				_ = login(address, from, id, user, password, patience, &sent)
				<-open
			}()
		}
	}
	fmt.Println(float64(sent.Load()) / time.Since(began).Seconds())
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
