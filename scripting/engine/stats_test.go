package engine

import (
	"testing"
	"time"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// TestRows: script show lists which versions are active and which are not. It does not wait for a
// script that is being loaded.
func TestRows(t *testing.T) {
	r := start(t, map[string]string{"a.lua": "hooks = { auth_on_publish = function(p) return true end }", "b.lua": "syntax error"})
	c := catalogue(t, r.metrics)
	rows := func(at int64) map[string]metric.TableRow {
		for _, table := range c.Snapshot(time.Unix(at, 0)).Tables {
			if table.Name == "script" {
				m := map[string]metric.TableRow{}
				for _, row := range table.Rows {
					m[row.Labels[0].Value] = row
				}
				return m
			}
		}
		return nil
	}
	got := rows(10)
	if a, b := got["a.lua"].Facts, got["b.lua"].Facts; len(got) != 2 || a[0] != "loaded" || a[1] != "loop" || a[3] != "" || b[0] != "failed" || b[3] == "" {
		t.Errorf("got %+v", got)
	}
	r.write("a.lua", "broken(")
	r.logged("a.lua:1")
	r.mu.Lock()
	if a := rows(20)["a.lua"].Facts; a[0] != "loaded" {
		t.Errorf("while scripts are loaded: got %v", a)
	}
	r.mu.Unlock()
	if a := rows(30)["a.lua"].Facts; a[0] != "old version" || a[3] == "" {
		t.Errorf("after a broken change: got %v", a)
	}
	r.Close()
	if got := rows(40); len(got) != 0 {
		t.Errorf("after the end: %+v", got)
	}
}
