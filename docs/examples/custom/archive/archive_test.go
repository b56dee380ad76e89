package archive_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/docs/examples/custom/archive"
)

func TestArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "missing", "archive.jsonl")
		b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{archive.Plugin(file)}, Network: brokertest.Pipes()})
		shows := func(command, want string) {
			t.Helper()
			timetest.Sleep(time.Minute)
			if got := b.Admin(command); !strings.Contains(got, want) {
				t.Errorf("%s lacks %q:\n%s", command, want, got)
			}
		}
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
		for _, payload := range []string{"21.5", "warm", "22"} {
			c.Publish(packet.Publish{Topic: "sensors/a", QoS: 1, Payload: []byte(payload)})
		}
		shows("spool show", "no such file")
		if err := os.Mkdir(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		shows("spool list name=archive.rejected", "not JSON")
		shows("metrics show spool_consumed", "= 2")
		shows("metrics show spool_rejected", "= 1")
		if got, _ := os.ReadFile(file); strings.Count(string(got), "\n") != 2 || !strings.HasSuffix(string(got), `"value":22}`+"\n") {
			t.Errorf("the file has %s", got)
		}
	})
}

func TestGuideShowsThisCode(t *testing.T) {
	code, err := os.ReadFile("archive.go")
	guide, _ := os.ReadFile("../../../guides/plugins.md")
	if err != nil || !strings.Contains(string(guide), string(code)) {
		t.Error("copy archive.go into docs/guides/plugins.md", err)
	}
}
