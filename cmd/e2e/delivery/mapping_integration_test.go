//go:build integration

package delivery

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const collectdConfig = `Hostname "box"
BaseDir %q
Interval 0.2
TypesDB "/usr/share/collectd/types.db"
LoadPlugin memory
LoadPlugin mqtt
<Plugin mqtt>
  <Publish "broker">
    Host "127.0.0.1"
    Port "%s"
  </Publish>
</Plugin>
`

// TestIntegration_Collectd uses the patterns of the guides.
func TestIntegration_Collectd(t *testing.T) {
	t.Parallel()
	db, dir := startDatabase(t), t.TempDir()
	db.sql("CREATE TABLE memory (topic text PRIMARY KEY, id uuid, ts timestamptz, bytes bigint)")
	const filter = "collectd/+/memory/memory-used"
	d := e2etest.StartProcess(t, dir, "topic_metric.used.filter="+filter, `topic_metric.used.pattern=:([^:\x00]+)`,
		"sink.db.topic="+filter, "sink.db.url="+db.url(), "sink.db.table=memory", "sink.db.upsert_key=topic",
		`sink.db.pattern=^(?P<at>[\d.]+):(?P<value>[^:\x00]+)`, "sink.db.field.ts=match.at as time(s)", "sink.db.field.bytes=match.value")
	file := filepath.Join(dir, "collectd.conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, collectdConfig, dir, d.Port("tcp.default")), 0o600); err != nil {
		t.Fatal(err)
	}
	e2etest.Background(t, exec.Command(e2etest.Tool(t, "collectd"), "-f", "-C", file), io.Discard)
	brokertest.Eventually(t, func() bool {
		return db.sql("SELECT topic FROM memory WHERE bytes > 1e6 AND ts > now() - interval '1 hour'") == "collectd/box/memory/memory-used"
	})
	if got := strings.Join(d.Admin(t, "metrics", "show", "used", "used_invalid"), "\n"); !regexp.MustCompile(`box.* [1-9]`).MatchString(got) ||
		regexp.MustCompile(`used_invalid\W+[1-9]`).MatchString(got) {
		t.Errorf("got\n%s", got)
	}
	if got := strings.Join(d.Admin(t, "sink", "test", "name=db"), "\n"); !strings.Contains(got, `memory: topic="collectd/box/`) || !strings.Contains(got, `\x00`) {
		t.Errorf("sink test: got\n%s", got)
	}
}

func TestIntegration_CheckNamesTheLine(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "lunemq.conf")
	for _, line := range []string{"sink.s.field.a = payload.a as number", "sink.s.field.a = payload.a as time(%Y%m%d)", "sink.s.field.a = row.a",
		"sink.s.field.a = match.1", "sink.s.pattern = (", "sink.s.rows = topic", "sink.s.table = t_{topic.2}", "sink.s.table = {x}", "sink.s.destinations = a",
		"sink.s.upsert_key = device", "sink.s.upsert_order = n", "source.k.topic = a", "source.k.url = kafka://a/t",
		"topic_metric.m.pattern = x\ntopic_metric.m.filter = a"} {
		if err := os.WriteFile(file, []byte("sink.s.topic = a\nsink.s.url = mysql://db/d\nsink.s.table = t\n"+line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(e2etest.Binary(t, "lunemq"), "check", "--conf", file).CombinedOutput(); err == nil || !strings.Contains(string(out), "lunemq.conf:4: error") {
			t.Errorf("%s: got %v\n%s", line, err, out)
		}
	}
}
