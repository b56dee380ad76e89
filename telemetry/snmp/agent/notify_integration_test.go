//go:build integration

package agent

import (
	"context"
	"encoding/hex"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
)

// freePort returns a free port below those that the system assigns.
func freePort(t *testing.T) int {
	t.Helper()
	for port := 20_000 + os.Getpid()%5000; port < 32_000; port++ {
		if conn, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil {
			_ = conn.Close()
			return port
		}
	}
	t.Fatal("no free port")
	return 0
}

// trapd runs snmptrapd until the test ends or stop is called.
type trapd struct {
	t       *testing.T
	address string
	log     string
	stop    func()
}

// newTrapd starts snmptrapd with these lines of configuration.
func newTrapd(t *testing.T, port int, lines ...string) *trapd {
	t.Helper()
	home := t.TempDir()
	d := &trapd{t: t, address: fmt.Sprintf("127.0.0.1:%d", port), log: filepath.Join(home, "log")}
	conf := filepath.Join(home, "snmptrapd.conf")
	if err := os.WriteFile(conf, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("snmptrapd", "-f", "-C", "-c", conf, "-Lf", d.log, "-On", "-m", "", "udp:"+d.address)
	cmd.Env = append(os.Environ(), "SNMP_PERSISTENT_DIR="+home, "SNMPCONFPATH="+home)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := false
	d.stop = func() {
		if !ended {
			ended = true
			_ = cmd.Process.Signal(syscall.SIGTERM)
			defer timetest.KillLater(cmd.Process)()
			_ = cmd.Wait()
		}
	}
	t.Cleanup(d.stop)
	d.logs("NET-SNMP version")
	return d
}

// logs waits until the log contains all words, and returns it.
func (d *trapd) logs(words ...string) string {
	d.t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for {
		b, _ := os.ReadFile(d.log)
		all := true
		for _, w := range words {
			all = all && strings.Contains(string(b), w)
		}
		if all {
			return string(b)
		}
		if time.Now().After(deadline) {
			d.t.Fatalf("no %q in\n%s", words, b)
		}
		<-time.After(20 * time.Millisecond)
	}
}

func event1(text string) Notification {
	o, _ := ParseOID(demoBase)
	return Notification{OID: o.Append(0, 1), Objects: []VarBind{{o.Append(5, 1, 0), OctetString(text)}, {o.Append(5, 2, 0), Counter64(1 << 40)}}}
}

// TestIntegrationNotifications: snmptrapd takes traps and informs of version 2c
// and 3, and acknowledges the informs.
func TestIntegrationNotifications(t *testing.T) {
	port := freePort(t)
	for _, c := range []struct {
		name  string
		lines []string
		conf  func(engine string) []string
	}{
		{"trap 2c", []string{"snmp.target.t.community=geheim"}, func(string) []string { return []string{"authCommunity log geheim"} }},
		{"inform 2c", []string{"snmp.target.t.community=geheim", "snmp.target.t.kind=inform"}, func(string) []string { return []string{"authCommunity log geheim"} }},
		{"trap 3", []string{"snmp.target.t.user=ops"}, func(engine string) []string {
			return []string{"createUser -e 0x" + engine + ` ops SHA-256 "` + secretOne + `" AES "` + secretTwo + `"`, "authUser log ops priv"}
		}},
		{"trap 3 AES-256", []string{"snmp.target.t.user=ops", "snmp.user.ops.priv=aes256:" + secretTwo, "snmp.user.ops.auth=sha512:" + secretOne}, func(engine string) []string {
			return []string{"createUser -e 0x" + engine + ` ops SHA-512 "` + secretOne + `" AES-256 "` + secretTwo + `"`, "authUser log ops priv"}
		}},
		{"inform 3", []string{"snmp.target.t.user=ops", "snmp.target.t.kind=inform"}, func(string) []string {
			return []string{`createUser ops SHA-256 "` + secretOne + `" AES "` + secretTwo + `"`, "authUser log ops priv"}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			lines := append([]string{"snmp.user.ops.auth=sha256:" + secretOne, "snmp.user.ops.priv=aes:" + secretTwo, fmt.Sprintf("snmp.target.t=127.0.0.1:%d", port)}, c.lines...)
			l := newLive(t, lines...)
			d := newTrapd(t, port, c.conf(hex.EncodeToString([]byte(l.agent.EngineID())))...)
			l.agent.Notifier().Send(event1("first words"))
			log := d.logs("."+demoBase+".0.1", "first words", "Counter64: 1099511627776")
			if !strings.Contains(log, ".1.3.6.1.2.1.1.3.0 = Timeticks: (") || strings.Count(log, "first words") != 1 {
				t.Error(log)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			l.agent.Close(ctx)
			s := l.agent.Stats()
			if inform := strings.HasPrefix(c.name, "inform"); inform && s.NotificationsAcknowledged != 1 || !inform && s.NotificationsSent != 1 || s.NotificationsFailed+s.NotificationsDropped > 0 {
				t.Errorf("%+v", s)
			}
		})
	}
}

// TestIntegrationInform_Later: an inform reaches a receiver that starts later, and one that has
// restarted with another engine, but none with a wrong key.
func TestIntegrationInform_Later(t *testing.T) {
	port := freePort(t)
	conf := []string{`createUser ops SHA-256 "` + secretOne + `" AES "` + secretTwo + `"`, "authUser log ops priv"}
	l := newLive(t, "snmp.user.ops.auth=sha256:"+secretOne, "snmp.user.ops.priv=aes:"+secretTwo,
		fmt.Sprintf("snmp.target.t=127.0.0.1:%d", port), "snmp.target.t.user=ops", "snmp.target.t.kind=inform")
	l.agent.Notifier().Send(event1("before the receiver"))
	<-time.After(1500 * time.Millisecond)
	d := newTrapd(t, port, conf...)
	d.logs("before the receiver")
	d.stop()
	d = newTrapd(t, port, conf...) // another engine: its files are new
	l.agent.Notifier().Send(event1("after the restart"))
	d.logs("after the restart")
	d.stop()
	d = newTrapd(t, port, `createUser ops SHA-256 "another secret" AES "`+secretTwo+`"`, "authUser log ops priv")
	l.agent.Notifier().Send(event1("with a wrong key"))
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	l.agent.Close(ctx)
	if b, _ := os.ReadFile(d.log); strings.Contains(string(b), "with a wrong key") {
		t.Errorf("%s", b)
	}
	if s := l.agent.Stats(); s.NotificationsAcknowledged != 2 || s.NotificationsDropped == 0 || s.Panics > 0 {
		t.Errorf("%+v", s)
	}
}
