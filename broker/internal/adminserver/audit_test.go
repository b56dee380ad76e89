package adminserver

import (
	"log/slog"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// TestAudit_Refused: requests with wrong keys do not replace changes in the audit list.
func TestAudit_Refused(t *testing.T) {
	a := Audit{log: logs.New(slog.LevelInfo)}
	a.Open(new(ledger.Ledger))
	now := time.Now()
	a.Record(web.Action{At: now, Caller: "uid 0", Command: "set max_qos=1", Changes: true})
	for i := range 2 * maxActions {
		a.Record(web.Action{At: now.Add(time.Duration(i+1) * time.Second), Caller: "key x", Command: "GET /api/v1/set", Failed: true, Denied: true})
	}
	a.Record(web.Action{At: now.Add(-time.Second), Caller: "key x", Command: "queue show", Result: "no such session", Failed: true}) // not listed
	c := a.Command()
	all, err := c.Run(t.Context(), &admin.Call{Command: &c, Options: []admin.Option{{Name: "limit", Value: "0", Set: true}}})
	if err != nil {
		t.Fatal(err)
	}
	if rows := all.(admin.Table).Rows; len(rows) > 1+maxRefusals || rows[0][3] != "set max_qos=1" {
		t.Errorf("%d rows, the first %v", len(rows), rows[0])
	}
}

func TestAudit_RefusalsWithoutAKeyAreLimitedInTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a Audit
		refusal, lines := web.Action{Denied: true}, 0
		for range 1000 {
			if logged, _ := a.mayLog(refusal); logged {
				lines++
			}
		}
		if logged, _ := a.mayLog(web.Action{Changes: true}); !logged || lines != refusalBurst {
			t.Errorf("%d refusals are logged; a change: %v", lines, logged)
		}
		<-time.After(time.Second)
		if logged, skipped := a.mayLog(refusal); !logged || skipped != 1000-refusalBurst {
			t.Errorf("after a second: %v, with %d not logged", logged, skipped)
		}
	})
}

func TestAudit_FloodReplacesOnlyItsOwnEntries(t *testing.T) {
	var a Audit
	a.Open(new(ledger.Ledger))
	add := func(mountpoint, key string) {
		a.changes.add(web.Action{Caller: key, Principal: mqtt.Identity{Mountpoint: mountpoint, Source: mqtt.SourceAPIKey, Name: key}.Principal()})
	}
	for range 300 {
		add("", "operator")
	}
	add("acme", "quiet")
	for i := range 2 * maxActions {
		add("acme", strconv.Itoa(i%20))
	}
	if list := a.changes.actions; len(list) != maxActions || list[299].Caller != "operator" || list[300].Caller != "quiet" {
		t.Errorf("%d entries; %+v", len(list), list[299:301])
	}
}
