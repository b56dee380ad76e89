//go:build integration

package monitor

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// snmpd starts net-snmp's agent with lines of configuration, and returns where it
// listens.
func snmpd(t *testing.T, lines string) string {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "snmpd.conf")
	if err := os.WriteFile(file, []byte("rocommunity site 127.0.0.1\n"+lines), 0o600); err != nil {
		t.Fatal(err)
	}
	at := "127.0.0.1:" + freeUDP(t)
	cmd := exec.Command(e2etest.Tool(t, "snmpd"), "-f", "-C", "-c", file, "-Lo", "-I", "-smux", "-m", "", "udp:"+at)
	cmd.Env = append(os.Environ(), "SNMP_PERSISTENT_DIR="+dir, "SNMPCONFPATH="+dir)
	said := &brokertest.Output{}
	cmd.Stdout, cmd.Stderr = said, said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("snmpd said\n%s", said)
		}
	})
	return at
}

// freeUDP returns a UDP port below those that the system gives to clients.
func freeUDP(t *testing.T) string {
	t.Helper()
	var taken []string
	for range 1000 {
		port := e2etest.FreePort(t, taken...)
		if c, err := net.ListenPacket("udp", "127.0.0.1:"+port); err == nil {
			c.Close()
			return port
		}
		taken = append(taken, port)
	}
	t.Fatal("no free port")
	return ""
}

// compareWalks checks that a walk through snmpd has the objects and values of a direct one. A snapshot lasts a second,
// which is too short for two walks on a busy machine. So values that differ are read again, a few at a time.
func compareWalks(t *testing.T, version string, direct, through *nms) {
	t.Helper()
	sameObject := func(a, b string) bool { return oidOf(a) == oidOf(b) }
	readUntil := func(same func(a, b string) bool, tool string, args ...string) (got, want []string) {
		t.Helper()
		read := func(n *nms, community string) []string {
			return strings.Split(n.run(tool, append([]string{"-v2c", "-c", community, "-On", n.at}, args...)...), "\n")
		}
		for end := time.Now().Add(time.Minute); time.Now().Before(end); {
			if got, want = read(through, "site"), read(direct, "COMMUNITY"); slices.EqualFunc(got, want, same) {
				return got, want
			}
		}
		t.Fatalf("version %s: %s through snmpd:\n%s\ndirectly:\n%s", version, tool, strings.Join(got, "\n"), strings.Join(want, "\n"))
		return nil, nil
	}
	got, want := readUntil(sameObject, "snmpbulkwalk", "-Cr30", "LUNEMQ-MIB::lunemq")
	if len(got) <= 700 {
		t.Errorf("version %s: only %d lines through snmpd", version, len(got))
	}
	var changed []string
	for i := range got {
		if got[i] != want[i] {
			changed = append(changed, oidOf(got[i]))
		}
	}
	for oids := range slices.Chunk(changed, 10) {
		readUntil(func(a, b string) bool { return a == b }, "snmpget", oids...)
	}
}

// oidOf returns the OID in a line of net-snmp's output.
func oidOf(line string) string {
	oid, _, _ := strings.Cut(line, " = ")
	return oid
}

// TestIntegration_Snmpd: with the shipped configuration for versions 3 and 2c, a walk through Debian's snmpd
// equals one of LuneMQ itself at the same snapshot. With a wrong passphrase it is empty.
func TestIntegration_Snmpd(t *testing.T) {
	d := e2etest.StartProcess(t, t.TempDir(), "snmp.listen=127.0.0.1:0", "snmp.community.snmpd=COMMUNITY", "snmp.community.snmpd.sources=127.0.0.1",
		"snmp.user.snmpd.auth=sha256:AUTH-PASSPHRASE", "snmp.user.snmpd.priv=aes:PRIV-PASSPHRASE", "snmp.user.snmpd.sources=127.0.0.1")
	e2etest.MosquittoPub(t, d.Port("tcp.default"), "-t", "a", "-m", "x", "-q", "2", "-r")
	shipped, err := os.ReadFile(e2etest.Path("packaging/snmpd/lunemq.conf"))
	if err != nil {
		t.Fatal(err)
	}
	first := strings.ReplaceAll(string(shipped), "127.0.0.1:1161", d.Ready["snmp.1"])
	second := strings.ReplaceAll(strings.ReplaceAll(first, "\nproxy -v 3", "\n#proxy -v 3"), "\n#proxy -v 2c", "\nproxy -v 2c")
	direct := newNMS(t, d.Ready["snmp.1"])
	for version, lines := range map[string]string{"3": first, "2c": second} {
		if n := strings.Count("\n"+lines, "\nproxy "); n != 1 {
			t.Fatalf("%d lines with proxy in\n%s", n, lines)
		}
		through := newNMS(t, snmpd(t, lines))
		brokertest.Eventually(t, func() bool { // snmpd asks for our engine before it has started
			return through.command("snmpget", "-v2c", "-c", "site", "-t1", "-r0", through.at, "LUNEMQ-MIB::lmqReady.0").Run() == nil
		})
		compareWalks(t, version, direct, through)
		if got := through.run("snmpget", "-v2c", "-c", "site", through.at, "1.3.6.1.2.1.1.1.0"); strings.Contains(got, "LuneMQ") {
			t.Errorf("snmpd's own sysDescr is gone: %s", got)
		}
	}
	wrong := newNMS(t, snmpd(t, strings.ReplaceAll(first, "PRIV-PASSPHRASE", "SOMETHING-ELSE")))
	brokertest.Eventually(t, func() bool {
		return wrong.command("snmpget", "-v2c", "-c", "site", "-t1", "-r0", wrong.at, "1.3.6.1.2.1.1.1.0").Run() == nil
	})
	if out, err := wrong.command("snmpget", "-v2c", "-c", "site", "-t2", "-r0", wrong.at, "LUNEMQ-MIB::lmqReady.0").Output(); err == nil && strings.Contains(string(out), "true") {
		t.Errorf("a wrong passphrase shows %s", out)
	}
	d.Stop()
}
