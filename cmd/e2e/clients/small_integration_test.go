//go:build integration

package clients

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/plugins/workqueue"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// serveJobs starts a broker whose work queue q and stream s have the messages jobs/1 to jobs/20, of 300 bytes each.
func serveJobs(t *testing.T) *brokertest.Broker {
	r := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{workqueue.Plugin(), stream.Plugin()},
		ACL: "topic jobs/+\ntopic end\ntopic read $queue/q\ntopic read $stream/s\n", Set: []string{"queue.q.topic=jobs/+", "stream.s.topic=jobs/+"}})
	c, _ := r.Connect(packet.Connect{ClientID: "publisher", CleanStart: true})
	for i := range 20 {
		c.Publish(packet.Publish{Topic: fmt.Sprint("jobs/", i+1), QoS: 1, Payload: make([]byte, 300)})
	}
	return r
}

func jobsLeft(r *brokertest.Broker) int64 { return r.Node.Spool("queue.q").Stats().Entries }

func TestIntegration_PahoHandlerGetsPrefixedTopics(t *testing.T) {
	var out brokertest.Output
	c := paho.NewClient(paho.NewClientOptions().AddBroker(serveJobs(t).Addr))
	e2etest.WaitToken(t, c.Connect())
	defer c.Disconnect(0)
	handler := func(_ paho.Client, m paho.Message) { fmt.Fprintln(&out, m.Topic()) }
	e2etest.WaitToken(t, c.Subscribe("$stream/s@earliest/$topic/#", 1, handler))
	e2etest.AwaitOutput(t, &out, "$stream/s@earliest/$topic/jobs/20")
	c.AddRoute("$queue/q/$topic/#", handler) // Subscribe would register it without $queue/
	e2etest.WaitToken(t, c.Subscribe("$queue/q/$topic/#", 1, nil))
	e2etest.AwaitOutput(t, &out, "$queue/q/$topic/jobs/20")
}

// fromDebian runs a script in a new directory, and returns that. Its apt-get has only one source, and leaves the system unchanged.
func fromDebian(t *testing.T, kind, suite, script string) string {
	dir := t.TempDir()
	source := kind + " [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian " + suite + " main\n"
	if err := os.WriteFile(filepath.Join(dir, "sources.list"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, "bash", "-ec", `cd "$0"; mkdir -p lists/partial
		echo "Dir { Etc::SourceList \"$0/sources.list\"; Etc::SourceParts \"-\"; State::Lists \"$0/lists\"; Cache \"$0\"; };" >apt.conf
		export APT_CONFIG=$0/apt.conf; apt-get -qq update; `+script, dir)
	return dir
}

func TestAcceptance_NetMQTTSimple(t *testing.T) {
	dir := fromDebian(t, "deb", "trixie", "apt-get download libnet-mqtt-simple-perl; dpkg -x *.deb .")
	for filter, handled := range map[string]int{"$queue/q": 0, "$queue/q/$topic/#": 20, "$stream/s@earliest/$topic/jobs/+": 20} {
		var out brokertest.Output
		r := serveJobs(t)
		e2etest.Background(t, command(t, "perl", "-I", dir+"/usr/share/perl5", "-MNet::MQTT::Simple", "-E",
			`$| = 1; Net::MQTT::Simple->new($ARGV[0])->run($ARGV[1] => sub { say $_[0] }, "end" => sub { say "end" })`, r.Addr, filter), &out)
		brokertest.Eventually(t, func() bool {
			sent := jobsLeft(r) == 0 || strings.Contains(out.String(), "jobs/20")
			return sent && r.Inject(&mqtt.Message{Topic: "end"}) > 0
		})
		if e2etest.AwaitOutput(t, &out, "end"); strings.Count(out.String(), "jobs/") != handled {
			t.Errorf("%s: want %d messages, got:\n%s", filter, handled, &out)
		}
	}
}

// TestAcceptance_LwIP builds lwIP from Debian's source package, because the library lacks the MQTT client.
func TestAcceptance_LwIP(t *testing.T) {
	dir := fromDebian(t, "deb-src", "bookworm", "apt-get source --download-only lwip; tar xf *.orig.tar.* --strip-components=1")
	run(t, "bash", "-ec", `mkdir "$0/arch"; touch "$0/arch/cc.h"
		clang -o "$0/worker" -I testdata/lwip -I "$0" -I "$0/src/include" testdata/lwip/worker.c "$0"/src/{core,core/ipv4,apps/mqtt}/*.c`, dir)
	r := serveJobs(t)
	r.Set("max_inflight_messages=1") // it misreads a packet that spans two TCP segments
	_, port, _ := net.SplitHostPort(r.Addr)
	if got := run(t, dir+"/worker", port, "$queue/q", strings.Repeat("t", 789)); got != "ERR_MEM\n" {
		t.Errorf("with a token of 789 bytes: %s", got)
	}
	var out brokertest.Output
	e2etest.Background(t, command(t, dir+"/worker", port, "$queue/q"), &out)
	brokertest.Eventually(t, func() bool {
		return strings.Count(out.String(), " 300\n") == 20 && jobsLeft(r) == 0
	})
}

// startRadio starts an rtl_tcp server whose samples have a signal of 24 pulses ten times a second, and returns its address.
func startRadio(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	on, off := strings.Repeat("\xff\x80", 125), strings.Repeat("\x80\x80", 125) // 500 µs each
	samples := strings.Repeat(off, 1000) + strings.Repeat(on+off+off+on+on+off, 12)
	go func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			for _, err = io.WriteString(c, "RTL0"+strings.Repeat("\x00", 8)); err == nil; <-tick.C {
				_, err = io.WriteString(c, samples)
			}
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

// TestIntegration_RTL433: with qos=2 its events count as repeats after a restart, and the broker says so. qos=1 works.
func TestIntegration_RTL433(t *testing.T) {
	r, radio := e2etest.ServeWithACL(t, "topic #\n"), startRadio(t)
	sub := r.Client(packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(0, "events/+")
	// receive runs rtl_433 until three events have arrived.
	receive := func(qos int, topic string) {
		cmd := command(t, "rtl_433", "-d", "rtl_tcp:"+radio, "-R", "0", "-X", "n=bell,m=OOK_PWM,s=500,l=1000,r=5000",
			"-F", fmt.Sprintf("mqtt://%s,qos=%d,events=%s", r.Ready["tcp.default"], qos, topic))
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer e2etest.Kill(cmd)
		for n := 0; n < 3; {
			if sub.Take().Topic == topic {
				n++
			}
		}
	}
	receive(2, "events/first")
	receive(1, "events/qos1")
	if strings.Contains(r.Log.String(), "PUBREL") {
		t.Errorf("a repeat was reported:\n%s", r.Log)
	}
	receive(2, "events/restarted")
	r.Logged("without sending PUBREL")
	r.Says("explain last", "rtl_433-", "events/restarted", "without sending PUBREL")
	brokertest.Eventually(t, func() bool { return r.Metric("mqtt_publish_repeated") > "0" })
}
