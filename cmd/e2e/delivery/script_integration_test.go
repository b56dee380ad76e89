//go:build integration

package delivery

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_Mistakes: a missing table, a missing script, a broken script and a crash only delay messages. One that
// the fixed script cannot read becomes a dead letter, and is written after a retry.
func TestAcceptance_Mistakes(t *testing.T) {
	t.Parallel()
	db, dir := startDatabase(t), t.TempDir()
	start := func() *e2etest.Process {
		return e2etest.StartProcess(t, dir, "sink.db.topic=plant/+", "sink.db.url="+db.url(), "sink.db.table=readings",
			"sink.db.field.device=topic.2", "sink.db.field.celsius=hook")
	}
	d := start()
	shows := func(command, want string) {
		t.Helper()
		brokertest.Eventually(t, func() bool {
			return strings.Contains(strings.Join(d.Admin(t, append([]string{"--json"}, strings.Fields(command)...)...), "\n"), want)
		})
	}
	script := func(body string) {
		t.Helper()
		text := "hooks = {on_sink = function(m)\n" + body + "\nend}\n"
		if err := errors.Join(e2etest.Mkdir(filepath.Join(dir, "lua")), os.WriteFile(filepath.Join(dir, "lua", "sink.lua"), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	table := func(want string) {
		t.Helper()
		brokertest.Eventually(t, func() bool {
			return db.sql("SELECT string_agg(device || '=' || celsius, ' ' ORDER BY ts) FROM readings") == want
		})
	}
	c, _ := brokertest.Connect(t, d.Ready["tcp.default"], packet.Connect{ClientID: "c", CleanStart: true})
	for _, m := range [][2]string{{"a", "212"}, {"b", "cold"}, {"test", "0"}, {"c", "50"}} {
		if code := c.Publish(packet.Publish{Topic: "plant/" + m[0], QoS: 1, PacketID: 1, Payload: []byte(m[1])}); code.IsError() {
			t.Fatal(code)
		}
	}

	shows("sink show", "sink.db.table: the table readings does not exist")
	db.sql("CREATE TABLE readings (id uuid PRIMARY KEY, ts timestamptz, device text, celsius real)")
	shows("sink show", "no script answered on_sink")
	script(`error("a typo")`)
	shows("sink show", "a typo")
	d.Kill()
	log := d.Log.String()

	script(`if m.topic == "plant/test" then return false end return {fields = {celsius = (tonumber(m.payload) - 32) / 1.8}}`)
	d = start()
	table("a=100 c=10")
	shows("spool list name=sink.db.rejected", "sink.lua:2")
	shows("alarm show", "spool_dead_letters")

	script(`return {fields = {celsius = -273}}`)
	brokertest.Eventually(t, func() bool {
		d.Admin(t, "spool", "retry", "name=sink.db")
		return db.sql("SELECT count(*) FROM readings") == "3"
	})
	table("a=100 b=-273 c=10")
	if all := log + d.Log.String() + strings.Join(d.Admin(t, "show", "sink.db.url"), ""); strings.Contains(all, db.Password) {
		t.Errorf("the password is shown:\n%s", all)
	}
}
