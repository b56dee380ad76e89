package broker

import (
	"io"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/core"
)

// TestAudit_Refused: requests with wrong keys do not replace changes in the audit list.
func TestAudit_Refused(t *testing.T) {
	log, err := openLog(core.LogConfig{Console: "off", Level: "info"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	a := audit{log: log}
	now := time.Now()
	a.note(web.Action{At: now, Caller: "uid 0", Command: "set max_qos=1", Changes: true})
	for i := range 2 * maxActions {
		a.note(web.Action{At: now.Add(time.Duration(i+1) * time.Second), Caller: "key x", Command: "GET /api/v1/set", Failed: true, Denied: true})
	}
	a.note(web.Action{At: now.Add(-time.Second), Caller: "key x", Command: "queue show", Result: "no such session", Failed: true}) // not listed
	c := a.command()
	all, err := c.Run(t.Context(), &admin.Call{Command: &c, Options: []admin.Option{{Name: "limit", Value: "0", Set: true}}})
	if err != nil {
		t.Fatal(err)
	}
	if rows := all.(admin.Table).Rows; len(rows) > 1+maxRefusals || rows[0][3] != "set max_qos=1" {
		t.Errorf("%d rows, the first %v", len(rows), rows[0])
	}
}
