//go:build integration

package monitor

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// startAlarmed starts a broker with an SNMP agent, a critical alarm and a warning.
func startAlarmed(t *testing.T) *e2etest.Process {
	t.Helper()
	dir := t.TempDir()
	if err := e2etest.Mkdir(filepath.Join(dir, "lua")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "lua", "broken.lua"), []byte("broken("), 0o600); err != nil {
		t.Fatal(err)
	}
	return e2etest.StartProcess(t, dir, "plugins.lua=on", "snmp.listen=127.0.0.1:0", "snmp.community.ops=sesame",
		"snmp.user.noc.auth=sha256:AUTH-PASSPHRASE", "snmp.user.noc.priv=aes:PRIV-PASSPHRASE")
}

// shippedText returns a file of packaging/.
func shippedText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(e2etest.Path("packaging", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestIntegration_Nagios: the shipped commands, with the host's line from their comments, report that the broker
// is ready and has a critical alarm.
func TestIntegration_Nagios(t *testing.T) {
	at := startAlarmed(t).Ready["snmp.1"]
	text := shippedText(t, "nagios/lunemq.cfg")
	options := regexp.MustCompile(`_LUNEMQ +(.*)`).FindStringSubmatch(text)[1]
	_, port, _ := strings.Cut(at, ":")
	fill := strings.NewReplacer("$USER1$", "/usr/lib/nagios/plugins", "$HOSTADDRESS$", "127.0.0.1",
		"$_HOSTLUNEMQ$", strings.Replace(options, "1161", port, 1))
	run := func(command string) string {
		cmd := exec.Command("sh", "-c", fill.Replace(command))
		cmd.Env = append(os.Environ(), "SNMP_PERSISTENT_DIR="+t.TempDir())
		out, _ := cmd.CombinedOutput() // the status is that of the service
		return string(out)
	}
	want := map[string]string{"check_lunemq_ready": "SNMP OK", "check_lunemq_alarms": "SNMP CRITICAL", "check_lunemq_connections": "SNMP OK"}
	for _, m := range regexp.MustCompile(`command_name +(\S+)\n +command_line +(.*)`).FindAllStringSubmatch(text, -1) {
		if out, w := run(m[2]), want[m[1]]; w == "" || !strings.Contains(out, w) {
			t.Errorf("%s: %s, want %q", m[1], out, w)
		}
		if out := run(strings.Replace(m[2], ".1883.", ".1884.", 1)); strings.Contains(out, "SNMP OK") {
			t.Errorf("%s for a missing object: %s", m[1], out)
		}
		delete(want, m[1])
	}
	if len(want) > 0 {
		t.Errorf("there are no %v", want)
	}
}

const collectdConf = `Hostname "monitor"
BaseDir "%[1]s"
PIDFile "%[1]s/pid"
TypesDB "/usr/share/collectd/types.db"
Interval 1
LoadPlugin snmp
LoadPlugin csv
<Plugin csv>
  DataDir "%[1]s"
</Plugin>
<Plugin snmp>
  <Data "alarms">
    Table true
    Type "gauge"
    PluginInstanceOID "%[3]s.101"
    TypeInstanceOID "%[3]s.102"
    Values "%[3]s.3"
  </Data>
  <Host "broker">
    Address "%[2]s"
    Version 2
    Community "sesame"
    Collect "alarms"
  </Host>
</Plugin>
`

// TestIntegration_Collectd: collectd names the rows of a table.
func TestIntegration_Collectd(t *testing.T) {
	dir := t.TempDir()
	conf := filepath.Join(dir, "conf")
	text := fmt.Sprintf(collectdConf, dir, startAlarmed(t).Ready["snmp.1"], "1.3.6.1.4.1.8072.9999.9999.1883.1.16.100.1")
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	e2etest.Background(t, exec.Command(e2etest.Tool(t, "collectd"), "-f", "-C", conf), &brokertest.Output{})
	brokertest.Eventually(t, func() bool {
		values, _ := filepath.Glob(filepath.Join(dir, "broker", "snmp-script_failed", "gauge-broken.lua-*"))
		return len(values) > 0
	})
}

// TestIntegration_SNMPExporter: snmp_exporter reads all objects with the shipped module. Debian's version needs
// the changes that the comments of the file describe.
func TestIntegration_SNMPExporter(t *testing.T) {
	_, module, _ := strings.Cut(shippedText(t, "prometheus/snmp_lunemq.yml"), "\nmodules:\n")
	module = strings.ReplaceAll("\n"+module, "\n  ", "\n") +
		"  version: 3\n  auth: {username: noc, security_level: authPriv, auth_protocol: SHA256, password: AUTH-PASSPHRASE, priv_protocol: AES, priv_password: PRIV-PASSPHRASE}\n"
	conf, at, said := filepath.Join(t.TempDir(), "snmp.yml"), "127.0.0.1:"+e2etest.FreePort(t), &brokertest.Output{}
	if err := os.WriteFile(conf, []byte(module), 0o600); err != nil {
		t.Fatal(err)
	}
	d := startAlarmed(t)
	e2etest.Background(t, exec.Command(e2etest.Tool(t, "prometheus-snmp-exporter"), "--config.file="+conf, "--web.listen-address="+at), said)
	e2etest.AwaitOutput(t, said, "Listening on")
	resp, err := http.Get("http://" + at + "/snmp?module=lunemq&target=" + d.Ready["snmp.1"])
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"\nlmqReady 1\n", `lmqAlarmSeverity{lmqAlarmAlarm="script_failed",lmqAlarmSubject="broken.lua"} 3`,
		`lmqDropMessagesDropped{lmqDropReason="queue_full"} 0`, `lmqListenerConnections{lmqListenerListener="tcp.default"} 0`} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q; it begins\n%.500s", want, page)
		}
	}
}
