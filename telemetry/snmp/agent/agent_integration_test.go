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
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/conf/value"
)

// live is an agent with a socket, and the tools of net-snmp around it.
type live struct {
	*testing.T
	agent *Agent
	addr  string
	home  string // of the tools, which keep files there
	view  atomic.Pointer[Sorted]
}

func newLive(t *testing.T, lines ...string) *live {
	t.Helper()
	l := &live{T: t, home: t.TempDir()}
	l.shows(demo())
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, EngineFile), []byte(`{"engine_id":"80001f8805000102030405`+hex.EncodeToString([]byte{byte(os.Getpid())})+`07","boots":6}`), 0o600); err != nil {
		t.Fatal(err)
	}
	l.agent = New(Options{Dir: dir, Descr: "LuneMQ test", Name: "node", Start: time.Now(), View: func(time.Time) Tree { return *l.view.Load() }})
	t.Cleanup(func() { l.agent.Close(context.Background()) })
	if err := l.agent.Apply(*config(t, lines...)); err != nil {
		t.Fatal(err)
	}
	if a := l.agent.Addresses(); len(a) > 0 {
		l.addr = a[0].String()
	}
	return l
}

func (l *live) shows(s Sorted) { l.view.Store(&s) }

// run runs a tool without any configuration or MIB of this machine, two attempts
// of a second, OIDs and values as numbers.
func (l *live) run(tool string, args ...string) (string, error) {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), 20*time.Second)
	defer cancel()
	common := []string{"-m", "", "-On", "-Oe", "-r", "1", "-t", "1"}
	if tool == "snmptable" { // makes its columns' names of OIDs in words
		common = []string{"-r", "1", "-t", "1"}
	}
	cmd := exec.CommandContext(ctx, tool, append(common, args...)...)
	cmd.Env = append(os.Environ(), "SNMP_PERSISTENT_DIR="+l.home, "SNMPCONFPATH="+l.home, "HOME="+l.home)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if err != nil {
		return strings.TrimSpace(stdout.String() + stderr.String()), err
	}
	return strings.TrimSpace(stdout.String()), nil
}

// says runs a tool and fails unless its output contains want.
func (l *live) says(want, tool string, args ...string) string {
	l.Helper()
	out, _ := l.run(tool, args...)
	if !regexp.MustCompile(want).MatchString(out) {
		l.Errorf("%s %s: want %q in\n%s", tool, strings.Join(args, " "), want, out)
	}
	return out
}

// Arguments that the tools have in common, by user.
func (l *live) v2c() []string { return []string{"-v2c", "-c", "geheim", l.addr} }

func (l *live) v3(level, auth, priv string, more ...string) []string {
	args := []string{"-v3", "-u", "ops", "-l", level}
	if auth != "" {
		args = append(args, "-a", auth, "-A", secretOne)
	}
	if priv != "" {
		args = append(args, "-x", priv, "-X", secretTwo)
	}
	return append(append(args, more...), l.addr)
}

func with(args []string, more ...string) []string {
	return append(append([]string(nil), args...), more...)
}

func TestIntegrationTools(t *testing.T) {
	l := newLive(t, usual...)
	up := "." + sysUpTime.String()
	for _, who := range [][]string{
		l.v2c(), {"-v1", "-c", "geheim", l.addr},
		l.v3("authPriv", "SHA-256", "AES"), l.v3("authNoPriv", "SHA-256", ""),
	} {
		l.says(`= Timeticks: \(\d+\)`, "snmpget", with(who, up)...)
		l.says(`^\.1\.3\.6\.1\.2\.1\.1\.1\.0 = STRING: "?LuneMQ test"?$`, "snmpgetnext", with(who, "1.3.6.1.2.1")...)
		l.says(`(?s)\.1\.1\.0 = Counter32: 4294967295.*\.1\.3\.0 = Gauge32: 4294967295.*\.1\.4\.0 = INTEGER: -5.*text.*OID: \.1\.3\.6\.1\.4\.1\.4294967295.*IpAddress: 192\.0\.2\.1.*Timeticks: \(123\).*\.2\.1\.3\.20 = Gauge32: 219$`,
			"snmpwalk", with(who, demoBase)...)
		l.says(`notWritable|noSuchName`, "snmpset", with(who, "1.3.6.1.2.1.1.4.0", "s", "me")...)
		l.says(`No Such Object|noSuchName|There is no such variable`, "snmpget", with(who, "1.3.6.1.9.9")...)
	}
	for _, who := range [][]string{l.v2c(), l.v3("authPriv", "SHA-256", "AES")} {
		l.says(`Counter64: 18446744073709551615`, "snmpget", with(who, demoBase+".1.2.0")...)
		l.says(`No Such Instance`, "snmpget", with(who, demoBase+".1.2.7")...)
		walk := l.says(`\.2\.1\.3\.20 = Gauge32: 219$`, "snmpbulkwalk", with(who, demoBase)...)
		if got := strings.Count(walk, "\n") + 1; got != len(demo()) {
			t.Errorf("%d of %d instances", got, len(demo()))
		}
		l.says(`(?s)^\.1\.3\.6\.1\.2\.1\.1\.3\.0 = .*1883\.2\.1\.1\.1 = Gauge32: 0.*1883\.2\.1\.1\.4 = Gauge32: 3$`, "snmpbulkget",
			append([]string{"-Cn1", "-Cr4"}, with(who, "1.3.6.1.2.1.1.2.0", demoBase+".2")...)...)
	}
	l.says(`Timeout`, "snmpget", "-v2c", "-c", "public", l.addr, up)
	if s := l.agent.Stats(); s.BadCommunityNames == 0 || s.BadCommunityUses != 2 || s.ParseErrors+s.Panics+s.SilentDrops+s.ReportsWithheld+s.WrongDigests+s.DecryptionErrors+s.UnknownUserNames != 0 {
		t.Errorf("%+v", s)
	}
}

// TestIntegrationTable: a column that is empty in a row does not move others.
func TestIntegrationTable(t *testing.T) {
	l := newLive(t, usual...)
	mib := `T-MIB DEFINITIONS ::= BEGIN
IMPORTS enterprises, OBJECT-TYPE, Gauge32 FROM SNMPv2-SMI;
demo OBJECT IDENTIFIER ::= { enterprises 8072 9999 9999 1883 }
tTable OBJECT-TYPE SYNTAX SEQUENCE OF TEntry MAX-ACCESS not-accessible STATUS current DESCRIPTION "" ::= { demo 2 }
tEntry OBJECT-TYPE SYNTAX TEntry MAX-ACCESS not-accessible STATUS current DESCRIPTION "" INDEX { tA } ::= { tTable 1 }
TEntry ::= SEQUENCE { tA Gauge32, tB Gauge32, tC Gauge32 }
tA OBJECT-TYPE SYNTAX Gauge32 MAX-ACCESS read-only STATUS current DESCRIPTION "" ::= { tEntry 1 }
tB OBJECT-TYPE SYNTAX Gauge32 MAX-ACCESS read-only STATUS current DESCRIPTION "" ::= { tEntry 2 }
tC OBJECT-TYPE SYNTAX Gauge32 MAX-ACCESS read-only STATUS current DESCRIPTION "" ::= { tEntry 3 }
END
`
	smi := `SNMPv2-SMI DEFINITIONS ::= BEGIN
enterprises OBJECT IDENTIFIER ::= { iso org(3) dod(6) internet(1) private(4) 1 }
END
`
	for name, text := range map[string]string{"T-MIB": mib, "SNMPv2-SMI": smi} {
		if err := os.WriteFile(filepath.Join(l.home, name+".txt"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	l.says(`(?s)tA +tB +tC\n +0 +100 +200\n.*\n +19 +119 +219$`, "snmptable",
		append([]string{"-M", l.home, "-m", "T-MIB"}, with(l.v2c(), "T-MIB::tTable")...)...)
}

// TestIntegrationProtocols: every pair of protocols that net-snmp and gosnmp
// have in common.
func TestIntegrationProtocols(t *testing.T) {
	for _, auth := range []string{"SHA", "SHA-224", "SHA-256", "SHA-384", "SHA-512"} {
		for _, priv := range []string{"", "AES", "AES-192", "AES-256", "AES-192-C", "AES-256-C"} {
			ours := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, "-", "")) }
			lines := []string{"snmp.listen=127.0.0.1:0", "snmp.user.ops.sources=127.0.0.1", "snmp.user.ops.auth=" + ours(auth) + ":" + secretOne}
			level := "authNoPriv"
			if priv != "" {
				lines = append(lines, "snmp.user.ops.priv="+ours(priv)+":"+secretTwo)
				level = "authPriv"
			}
			l := newLive(t, lines...)
			l.says(`= STRING: "?node"?$`, "snmpget", with(l.v3(level, auth, priv), "1.3.6.1.2.1.1.5.0")...)
		}
	}
}

func TestIntegrationRefused(t *testing.T) {
	l := newLive(t, append(usual, "snmp.user.strict.auth=sha:"+secretOne, "snmp.user.strict.priv=aes:"+secretTwo)...)
	name := "1.3.6.1.2.1.1.5.0"
	good := l.v3("authPriv", "SHA-256", "AES")
	l.says(`node`, "snmpget", with(good, name)...)
	for _, c := range []struct {
		what, want string
		args       []string
		count      func(Stats) uint64
	}{
		{"wrong user", `Unknown user name`, []string{"-v3", "-u", "nobody", "-l", "authPriv", "-a", "SHA-256", "-A", secretOne, "-x", "AES", "-X", secretTwo, l.addr}, func(s Stats) uint64 { return s.UnknownUserNames }},
		{"wrong user, unsigned", `Unknown user name`, []string{"-v3", "-u", "nobody", "-l", "noAuthNoPriv", l.addr}, func(s Stats) uint64 { return s.UnknownUserNames }},
		{"wrong key", `Authentication failure`, []string{"-v3", "-u", "ops", "-l", "authNoPriv", "-a", "SHA-256", "-A", "another secret", l.addr}, func(s Stats) uint64 { return s.WrongDigests }},
		{"wrong protocol", `Authentication failure`, []string{"-v3", "-u", "ops", "-l", "authNoPriv", "-a", "SHA", "-A", secretOne, l.addr}, func(s Stats) uint64 { return s.WrongDigests }},
		{"wrong encryption", `Decryption error`, []string{"-v3", "-u", "ops", "-l", "authPriv", "-a", "SHA-256", "-A", secretOne, "-x", "AES", "-X", "another secret", l.addr}, func(s Stats) uint64 { return s.DecryptionErrors }},
		{"no level", `Unsupported security level`, []string{"-v3", "-u", "ops", "-l", "noAuthNoPriv", l.addr}, func(s Stats) uint64 { return s.UnsupportedSecLevels }},
		{"low level", `Unsupported security level`, []string{"-v3", "-u", "strict", "-l", "authNoPriv", "-a", "SHA", "-A", secretOne, l.addr}, func(s Stats) uint64 { return s.UnsupportedSecLevels }},
		{"context", `Bad context specified`, append([]string{"-n", "other"}, good...), func(s Stats) uint64 { return s.UnknownContexts }},
	} {
		before := l.agent.Stats()
		l.says(c.want, "snmpget", with(c.args, name)...)
		if got := c.count(l.agent.Stats()) - c.count(before); got < 1 {
			t.Errorf("%s: counted %d times: %+v", c.what, got, l.agent.Stats())
		}
	}
	// A time of another start, as in a replayed message: the tool synchronises and asks
	// again.
	before := l.agent.Stats()
	l.says(`node`, "snmpget", append([]string{"-Z", "3,9999"}, with(good, name)...)...)
	if s := l.agent.Stats(); s.NotInTimeWindows != before.NotInTimeWindows+1 || l.agent.engine.boots != 7 {
		t.Errorf("%+v", s)
	}
	l.says(`Timeout|Unknown engine`, "snmpget", append([]string{"-e", "0x8000000001020304"}, with(good, name)...)...)
	if s := l.agent.Stats(); s.ReportsWithheld > 0 || s.Panics > 0 {
		t.Errorf("%+v", s)
	}
}

// TestIntegrationMalformed: after datagrams of every kind of damage the agent
// answers as before.
func TestIntegrationMalformed(t *testing.T) {
	l := newLive(t, usual...)
	conn, err := net.Dial("udp", l.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	r := newRig(t, usual...)
	r.engine, r.now = l.agent.engine, time.Now()
	sound := [][]byte{r.encode(v2c("geheim"), 0xa0, 0, 0, "1.3.6.1.2.1.1.1.0"), r.encode(r.ops(), 0xa5, 1, 9, "1.3.6.1.2.1.1.1.0")}
	sent := [][]byte{{}, {0x30}, make([]byte, 65000)}
	for _, b := range sound {
		for i := range b {
			for _, v := range []byte{0, 0x80, 0xff, b[i] + 1} {
				c := append([]byte(nil), b...)
				c[i] = v
				sent = append(sent, c)
			}
			sent = append(sent, b[:i])
		}
	}
	for i, b := range sent {
		if _, err := conn.Write(b); err != nil {
			t.Fatal(err)
		}
		if i%50 == 0 {
			l.says(`LuneMQ test`, "snmpget", with(l.v2c(), "1.3.6.1.2.1.1.1.0")...)
		}
	}
	l.says(`LuneMQ test`, "snmpget", with(l.v3("authPriv", "SHA-256", "AES"), "1.3.6.1.2.1.1.1.0")...)
	if s := l.agent.Stats(); s.Panics > 0 || s.ParseErrors == 0 {
		t.Errorf("%+v", s)
	}
	t.Logf("%d datagrams: %+v", len(sent), l.agent.Stats())
}

// TestAcceptance_BigWalk: a walk of ten thousand rows takes less than a second.
func TestAcceptance_BigWalk(t *testing.T) {
	l := newLive(t, usual...)
	base, _ := ParseOID(demoBase)
	var rows []VarBind
	for i := range uint32(10_000) {
		rows = append(rows, VarBind{base.Append(3, 1, i%10+1, i/10+1), Counter64(uint64(i) << 20)})
	}
	l.shows(NewSorted(rows))
	for _, who := range [][]string{l.v2c(), l.v3("authPriv", "SHA-256", "AES")} {
		for _, repetitions := range []string{"10", "50"} {
			took := time.Hour // the shortest of several: the machine may be busy
			for try := 0; try < 10 && took > time.Second; try++ {
				began := time.Now()
				out, err := l.run("snmpbulkwalk", append([]string{"-Cr" + repetitions}, with(who, demoBase)...)...)
				took = min(took, time.Since(began))
				if got := strings.Count(out, "\n") + 1; err != nil || got != len(rows) {
					t.Fatalf("%d rows, %v: %.500s", got, err, out)
				}
			}
			t.Logf("%s, %s repetitions: %v", who[0], repetitions, took)
			if took > time.Second {
				t.Errorf("a walk of %d rows with %s repetitions took %v", len(rows), repetitions, took)
			}
		}
	}
}

// TestIntegrationKeyError: the error for an address in use names the key.
func TestIntegrationKeyError(t *testing.T) {
	l := newLive(t, usual...)
	other := New(Options{Dir: t.TempDir()})
	err := other.Apply(*config(t, "snmp.listen="+l.addr, "snmp.community.c=geheim"))
	if k, ok := err.(*value.SettingError); !ok || k.Setting != "snmp.listen" || !strings.Contains(fmt.Sprint(err), "in use") {
		t.Error(err)
	}
}
