//go:build integration

package clients

import (
	"fmt"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/crashtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestIntegration_Bridge: a bridge to mosquitto, configured with VerneMQ's settings, works with each
// version of MQTT. Messages published while mosquitto is dead arrive later, although this broker is
// killed meanwhile too.
func TestIntegration_Bridge(t *testing.T) {
	for _, version := range []string{"3", "4", "5"} {
		t.Run(version, func(t *testing.T) {
			there, dir := e2etest.PortOfFive(t), t.TempDir()
			set := []string{"plugins.vmq_bridge=on", "vmq_bridge.tcp.br0=127.0.0.1:" + there, "vmq_bridge.tcp.br0.mqtt_version=" + version, "vmq_bridge.tcp.br0.restart_timeout=1",
				"vmq_bridge.tcp.br0.topic.1=up/* out 2 retain here/ there/", "vmq_bridge.tcp.br0.topic.2=down/* in 1", "vmq_bridge.tcp.br0.max_outgoing_buffered_messages=100"}
			m := e2etest.StartMosquitto(t, there)
			d := e2etest.StartProcess(t, dir, set...)
			e2etest.AwaitOutput(t, d.Log, "bridge connected")
			out, in := e2etest.MosquittoSub(t, there, "-t", "there/#", "-q", "2", "-v"), e2etest.MosquittoSub(t, d.Port("tcp.default"), "-t", "down/#", "-q", "2", "-v")
			e2etest.MosquittoPub(t, d.Port("tcp.default"), "-t", "here/up/x", "-m", "hello", "-q", "2")
			if got := e2etest.NextLine(t, out); got != "there/up/x hello" {
				t.Errorf("got %q", got)
			}
			e2etest.MosquittoPub(t, there, "-t", "down/y", "-m", "hi", "-q", "1")
			if got := e2etest.NextLine(t, in); got != "down/y hi" {
				t.Errorf("got %q", got)
			}

			e2etest.Kill(m)
			for i := range 10 {
				e2etest.MosquittoPub(t, d.Port("tcp.default"), "-t", fmt.Sprintf("here/up/%d", i), "-m", fmt.Sprint(i), "-q", fmt.Sprint(i%3), "-r")
			}
			kept := map[string]bool{}
			for here := e2etest.MosquittoSub(t, d.Port("tcp.default"), "-t", "here/up/#"); len(kept) < 10; {
				kept[e2etest.NextLine(t, here)] = true
			}
			e2etest.MosquittoPub(t, d.Port("tcp.default"), "-t", "last", "-m", "x", "-q", "1", "-r") // acknowledged: what came before, with QoS 0 too, is stored
			e2etest.AwaitOutput(t, d.Log, "bridge is down")
			d.Kill()
			d = e2etest.StartProcess(t, dir, set...)
			for i := range 10 {
				e2etest.MosquittoPub(t, d.Port("tcp.default"), "-t", fmt.Sprintf("here/up/%d", 10+i), "-m", fmt.Sprint(10+i), "-q", fmt.Sprint(i%3), "-r")
			}
			e2etest.StartMosquitto(t, there)
			e2etest.AwaitOutput(t, d.Log, "bridge connected")
			late := e2etest.MosquittoSub(t, there, "-t", "there/#", "-q", "2", "-v")
			got := map[string]bool{}
			for range 20 {
				got[e2etest.NextLine(t, late)] = true
			}
			for i := range 20 {
				if want := fmt.Sprintf("there/up/%d %d", i, i); !got[want] {
					t.Errorf("%q was lost", want)
				}
			}
			d.Stop()
		})
	}
}

// pair is two brokers with a bridge from the one that publishers connect to to the one
// that subscribers do. One of them, or both, are killed.
type pair struct {
	victim
	port  string // of the other broker
	other victim
	kills int
}

func (p *pair) Start() (string, error) {
	few := []string{"max_offline_messages=-1", "max_online_messages=-1", "log.console.level=info"}
	if p.other.d == nil {
		p.other.d = e2etest.StartProcess(p.t, p.other.dir, append(few, "listener.tcp.default=127.0.0.1:"+p.port)...)
	}
	if p.d == nil {
		p.d = e2etest.StartProcess(p.t, p.dir, append(few, "plugins.bridge=on", "bridge.tcp.br=127.0.0.1:"+p.port, "bridge.tcp.br.topic.1=* out 2", "bridge.tcp.br.restart_timeout=1")...)
		e2etest.AwaitOutput(p.t, p.d.Log, "bridge connected")
	}
	return p.d.Ready["tcp.default"], nil
}

// Subscribers implements crashtest.Far.
func (p *pair) Subscribers() string { return p.other.d.Ready["tcp.default"] }

// Kill ends each broker two times of three.
func (p *pair) Kill() {
	p.kills++
	for i, v := range []*victim{&p.victim, &p.other} {
		if (p.kills+i)%3 != 0 {
			v.Kill()
			v.d = nil
		}
	}
}

// TestAcceptance_BridgeCrashes: messages that one broker has acknowledged reach subscribers of the
// other, those of QoS 2 exactly once, although both brokers are killed repeatedly.
func TestAcceptance_BridgeCrashes(t *testing.T) {
	p := &pair{t: t, dir: t.TempDir(), other: victim{t: t, dir: t.TempDir()}, port: e2etest.PortOfFive(t)}
	check, err := crashtest.Run(p, crashtest.Plan{Rounds: 8, Publishers: 2, Subscribers: 2,
		Min: 200 * time.Millisecond, Max: 1200 * time.Millisecond, Drain: 60 * time.Second, Seed: uint64(time.Now().UnixNano()), CutOdds: 150})
	if err != nil {
		t.Fatal(err)
	}
	for _, bad := range check.Verdict() {
		t.Error(bad)
	}
	t.Logf("%d messages acknowledged", check.Acks())
	if check.Acks() < 500 {
		t.Error("the brokers were hardly at work")
	}
}
