//go:build integration

package dashboard

import (
	"bytes"
	"io"
	"mime"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// task is something that an operator does with the dashboard. All tasks share the brokers and the browser, so each
// uses client identifiers, topics and names of its own, and undoes changes that would affect others.
type task struct {
	name string
	// settings, unless nil, returns KEY=VALUE for all nodes. Servers that it starts with t run until all tasks are done.
	settings func(t *testing.T) []string
	// prepare, unless nil, is called while all nodes still run. The site has no browser yet.
	prepare func(t *testing.T, s *site)
	// run starts on the overview, logged in with the scope mgmt, in a window of 1440 by 900 pixels.
	run func(t *testing.T, s *site)
}

// tasks is filled by the init functions of the files that have the tasks.
var tasks []task

// site is a broker or cluster, and a browser that shows its dashboard.
type site struct {
	*e2etest.Browser
	// node serves the dashboard. other is another running node of the cluster, or node if there is no cluster.
	node, other *e2etest.Process
	cluster     *e2etest.Cluster // nil for a single node; node 3 is down and has failed over
	url         string
	keys        map[string]string // by scope
}

// TestAcceptance_DashboardTasks runs each task on a single node in light colours, and in dark colours on three nodes
// of which one is down.
func TestAcceptance_DashboardTasks(t *testing.T) {
	t.Parallel()
	b := e2etest.StartBrowser(t)
	t.Run("single", func(t *testing.T) {
		d := e2etest.StartProcess(t, t.TempDir(), taskSettings(t)...)
		s := &site{node: d, other: d}
		s.prepare(t)
		s.runTasks(t, b, "light")
	})
	t.Run("cluster", func(t *testing.T) {
		x := startReplicated(t, taskSettings(t))
		s := &site{node: x.Nodes[1], other: x.Nodes[2], cluster: x}
		s.prepare(t)
		failOver(x)
		s.runTasks(t, b, "dark")
	})
}

// calm adds settings that keep a full or busy test machine from raising alarms.
func calm(settings ...string) []string {
	return append(settings, "min_free_disk=0", "alarm.slow_store=0")
}

func taskSettings(t *testing.T) []string {
	list := calm()
	for _, task := range tasks {
		if task.settings != nil {
			list = append(list, task.settings(t)...)
		}
	}
	return list
}

func startReplicated(t *testing.T, settings []string) *e2etest.Cluster {
	t.Helper()
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, settings
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	return x
}

// failOver kills node 3, and waits until both other nodes know that it has failed over.
func failOver(x *e2etest.Cluster) {
	x.T.Helper()
	x.Kill(3)
	for i := 1; i <= 2; i++ {
		x.Until("node 3 has failed over", func() bool {
			out, _ := x.Admin(i, "node", "show") // fails, as a machine is missing
			return strings.Contains(out, "failed over to")
		})
	}
}

func (s *site) prepare(t *testing.T) {
	s.url, s.keys = dashboardURL(t, s.node), map[string]string{}
	for _, scope := range []string{"mgmt", "view"} {
		s.keys[scope] = s.node.Admin(t, "api-key", "create", "scope="+scope)[0]
	}
	for _, task := range tasks {
		if task.prepare != nil {
			task.prepare(t, s)
		}
	}
}

func (s *site) runTasks(t *testing.T, b *e2etest.Browser, colours string) {
	s.Browser = b
	for _, task := range tasks {
		t.Run(task.name, func(t *testing.T) {
			b.T = t
			b.Size(1440, 900, colours)
			s.logIn("mgmt")
			task.run(t, s)
			b.CheckNoErrors()
		})
	}
}

// logIn loads the dashboard again with empty storage, and logs in with a key of the scope, "mgmt" or "view".
func (s *site) logIn(scope string) {
	s.T.Helper()
	s.Do(chromedp.Navigate(s.url + "/page/icon.svg"))
	e2etest.Eval[bool](s.Browser, "sessionStorage.clear(), localStorage.clear(), true")
	s.Do(chromedp.Navigate(s.url + "/"))
	s.EnterKey(s.keys[scope])
	s.Sees("#state", "running")
}

// inspect is Browser.Inspect. Screenshots of the cluster have names of their own.
func (s *site) inspect(name string) {
	s.T.Helper()
	if s.cluster != nil {
		name += "-node-down"
	}
	s.Inspect(name)
}

// admin runs lunemq-admin on the other node and returns its output. It ignores the exit status, because commands for
// all nodes fail while one is down.
func (s *site) admin(t *testing.T, words ...string) string {
	t.Helper()
	args := append([]string{"--socket", filepath.Join(s.other.Dir, "admin.sock")}, words...)
	out, _ := exec.CommandContext(t.Context(), e2etest.Binary(t, "lunemq-admin"), args...).CombinedOutput()
	return string(out)
}

// connect connects an MQTT 5.0 client to the other node, until t ends.
func (s *site) connect(t *testing.T, c packet.Connect) (*brokertest.Client, *packet.Connack) {
	t.Helper()
	c.Version = mqtt.V5
	return brokertest.Connect(t, s.other.Ready["tcp.default"], c)
}

// dashboardURL returns the address of a node's dashboard. If LIVE_ASSETS is set, that is a proxy which takes the files
// of the page from the source tree, so that a change needs no new build.
func dashboardURL(t *testing.T, d *e2etest.Process) string {
	target := &url.URL{Scheme: "http", Host: d.Ready["http.default"]}
	if os.Getenv("LIVE_ASSETS") == "" {
		return target.String()
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.FlushInterval = -1
	proxy.ModifyResponse = replaceAsset
	server := httptest.NewServer(proxy)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server.URL
}

func replaceAsset(r *http.Response) error {
	name, isAsset := strings.CutPrefix(r.Request.URL.Path, "/page/")
	if r.Request.URL.Path == "/" {
		name, isAsset = "index.html", true
	}
	if !isAsset {
		return nil
	}
	if data, err := os.ReadFile(e2etest.Path("broker/plugins/dashboard/assets", name)); err == nil {
		_ = r.Body.Close()
		r.StatusCode, r.Body, r.ContentLength = http.StatusOK, io.NopCloser(bytes.NewReader(data)), -1
		r.Header.Set("Content-Type", mime.TypeByExtension(path.Ext(name)))
		r.Header.Del("Content-Length")
		r.Header.Del("ETag")
	}
	return nil
}
