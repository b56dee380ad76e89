package prometheus

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/telemetry/metric"
)

func TestHandler_NoPathsWithoutKey(t *testing.T) {
	row := func(name, label, value string) metric.Row {
		return metric.Row{Name: name, Kind: metric.KindGauge, Help: "Help.", Value: 1, Labels: []metric.Label{{Name: label, Value: value}}}
	}
	h := New("a@b", &fixed{Rows: []metric.Row{
		row("alarm_active", "subject", "/srv/mq/data"), row("calls", "script", "/srv/a.lua"), row("calls", "script", "a.lua"),
	}}, time.Now, &Config{})
	o := web.Options{Registry: admin.NewRegistry(), Modules: web.DefaultModules(), Now: time.Now, Routes: func(web.Options) []web.Route {
		return []web.Route{{Module: "metrics", Pattern: "/metrics", Handler: h}}
	}}
	check := func(server http.Handler, paths bool, want ...string) {
		t.Helper()
		w := httptest.NewRecorder()
		server.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		for _, text := range want {
			if body := w.Body.String(); !strings.Contains(body, text) || strings.Contains(body, "/srv") != paths {
				t.Errorf("want %s in\n%.600s", text, body)
			}
		}
	}
	for range 2 { // the second time from the cache
		check(web.New(o), false, `subject="data"`, `script="a.lua"`, `script="a.lua (2)"`)
		check(web.NewLocal(o), true, `subject="/srv/mq/data"`)
	}
}
