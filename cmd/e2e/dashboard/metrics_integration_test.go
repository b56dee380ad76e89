//go:build integration

package dashboard

import (
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_DashboardMetrics: the dashboard shows custom metrics, with label values as text, and finds a series.
func TestAcceptance_DashboardMetrics(t *testing.T) {
	t.Parallel()
	d := e2etest.StartProcess(t, t.TempDir(), "topic_metric.temp.filter=plant/+", "topic_metric.temp.value=.", "topic_metric.temp.unit=Celsius")
	e2etest.MosquittoPub(t, d.Port("tcp.default"), "-t", "plant/<b>freezer", "-m", "-18.5")
	e2etest.MosquittoPub(t, d.Port("tcp.default"), "-t", "plant/boiler", "-m", "1261.25")
	b := e2etest.LogIn(t, "http://"+d.Ready["http.default"], d.Admin(t, "api-key", "create", "scope=view")[0])
	b.Visit("metrics")
	b.Sees("main", "level2=<b>freezer", "-18.5", "1,261.25", "Celsius", "temp_messages", "topic_metric")
	checkSizes(b, "metrics")
	b.Keys("input[type=search]", "boiler")
	b.Counts("main tbody tr", 1)
	b.CheckNoErrors()
}
