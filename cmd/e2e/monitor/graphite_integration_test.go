//go:build integration

package monitor

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image/png"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// graphiteStack is Debian's carbon and graphite-web in a folder of their own.
type graphiteStack struct {
	t               *testing.T
	dir             string
	line, pickle, w string // ports: plaintext over TCP and UDP, pickle, web
	carbon          *exec.Cmd
	log             *brokertest.Output
}

// startGraphite starts both with the shipped schemas, made to fit an interval of
// a second.
func startGraphite(t *testing.T) *graphiteStack { return startGraphiteWith(t, "1s") }

func startGraphiteWith(t *testing.T, interval string) *graphiteStack {
	t.Helper()
	g := &graphiteStack{t: t, dir: t.TempDir(), log: &brokertest.Output{}}
	g.line = e2etest.FreePort(t)
	g.pickle = e2etest.FreePort(t, g.line)
	query := e2etest.FreePort(t, g.line, g.pickle)
	g.w = e2etest.FreePort(t, g.line, g.pickle, query)
	for _, sub := range []string{"conf", "whisper", "log", "run"} {
		if err := os.Mkdir(filepath.Join(g.dir, sub), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(g.dir, "conf", name), []byte(strings.ReplaceAll(text, "@@", g.dir)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"storage-schemas.conf", "storage-aggregation.conf"} {
		text, err := os.ReadFile(e2etest.Path("packaging", "graphite", name))
		if err != nil {
			t.Fatal(err)
		}
		write(name, strings.Replace(string(text), "retentions = 20s:1d,2m:14d,1h:2y", "retentions = "+interval+":1h,1m:1d", 1))
	}
	write("carbon.conf", `[cache]
STORAGE_DIR = @@
LOCAL_DATA_DIR = @@/whisper
CONF_DIR = @@/conf
LOG_DIR = @@/log
PID_DIR = @@/run
USER =
MAX_CREATES_PER_MINUTE = inf
MAX_UPDATES_PER_SECOND = inf
LINE_RECEIVER_INTERFACE = 127.0.0.1
LINE_RECEIVER_PORT = `+g.line+`
ENABLE_UDP_LISTENER = True
UDP_RECEIVER_INTERFACE = 127.0.0.1
UDP_RECEIVER_PORT = `+g.line+`
PICKLE_RECEIVER_INTERFACE = 127.0.0.1
PICKLE_RECEIVER_PORT = `+g.pickle+`
CACHE_QUERY_INTERFACE = 127.0.0.1
CACHE_QUERY_PORT = `+query+`
`)
	write("graphite_settings.py", `SECRET_KEY = "test"
ALLOWED_HOSTS = ["*"]
TIME_ZONE = "UTC"
CONF_DIR = "@@/conf"
STORAGE_DIR = "@@"
LOG_DIR = "@@/log"
WHISPER_DIR = "@@/whisper"
STANDARD_DIRS = ["@@/whisper"]
INDEX_FILE = "@@/index"
STATIC_ROOT = "@@/static"
CARBONLINK_HOSTS = []
FIND_TIMEOUT = FETCH_TIMEOUT = 120  # the defaults of 3 and 6 seconds are too short for a busy machine
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "@@/graphite.db"}}
`)
	write("django_settings.py", "from graphite.settings import *\nSTATICFILES_DIRS = [('js', '@@/conf'), '/usr/share/graphite-web/static']\n")
	script, err := os.ReadFile("/usr/share/graphite-web/static/js/dashboard.js")
	if err != nil {
		t.Fatal(err)
	}
	write("dashboard.js", string(script)+"function htmlEncode(text) { return Ext.util.Format.htmlEncode(text); }\n") // as in the guide
	g.startCarbon()
	manage := func(args ...string) *exec.Cmd {
		cmd := exec.Command("/usr/bin/python3", append([]string{e2etest.Tool(t, "graphite-manage")}, args...)...)
		cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(g.dir, "conf"), "DJANGO_SETTINGS_MODULE=django_settings", "GRAPHITE_SETTINGS_MODULE=graphite_settings")
		cmd.Stdout, cmd.Stderr = g.log, g.log
		return cmd
	}
	if err := manage("migrate", "--run-syncdb").Run(); err != nil {
		t.Fatalf("graphite-manage: %v\n%s", err, g.log)
	}
	web := manage("runserver", "--noreload", "--insecure", "127.0.0.1:"+g.w)
	if err := web.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = web.Process.Kill()
		_ = web.Wait()
	})
	answers(t, g.w, g.log)
	return g
}

// answers waits until something listens at a port.
func answers(t *testing.T, port string, log *brokertest.Output) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); ; <-time.After(20 * time.Millisecond) {
		if c, err := net.Dial("tcp", "127.0.0.1:"+port); err == nil {
			c.Close()
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("nothing listens at port %s\n%s", port, log)
		}
	}
}

func (g *graphiteStack) startCarbon() {
	g.t.Helper()
	cmd := exec.Command("/usr/bin/python3", e2etest.Tool(g.t, "carbon-cache"), "--config="+filepath.Join(g.dir, "conf", "carbon.conf"), "--nodaemon", "start")
	cmd.Stdout, cmd.Stderr = g.log, g.log
	if err := cmd.Start(); err != nil {
		g.t.Fatal(err)
	}
	g.carbon = cmd
	g.t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }) // it has hung after SIGTERM
	answers(g.t, g.line, g.log)
}

// stopCarbon stops carbon as its service would.
func (g *graphiteStack) stopCarbon() {
	if g.carbon.ProcessState == nil {
		_ = g.carbon.Process.Signal(syscall.SIGTERM)
		defer timetest.KillLater(g.carbon.Process)()
		_ = g.carbon.Wait()
	}
}

// shortWhisperFile matches the exceptions of graphite-web for a whisper file that is not complete.
var shortWhisperFile = regexp.MustCompile(`CorruptWhisperFile|struct\.error`)

// get sends a request to graphite-web. Carbon creates a whisper file in place, and until it is complete, every request that
// matches it fails (findings/graphite-web-fails-while-carbon-creates.sh). get waits for that, and for no other error.
func (g *graphiteStack) get(path string, form url.Values) []byte {
	g.t.Helper()
	exceptions := func() []byte {
		text, _ := os.ReadFile(filepath.Join(g.dir, "log", "exception.log"))
		return text
	}
	for deadline := time.Now().Add(30 * time.Second); ; <-time.After(100 * time.Millisecond) {
		earlier := exceptions()
		resp, err := http.PostForm("http://127.0.0.1:"+g.w+path, form)
		if err != nil {
			g.t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err == nil && resp.StatusCode == http.StatusOK {
			return body
		}
		if logged := bytes.TrimPrefix(exceptions(), earlier); !shortWhisperFile.Match(logged) || time.Now().After(deadline) {
			g.t.Fatalf("%s: %v %s\n%.2000s\n%s", path, err, resp.Status, body, logged)
		}
	}
}

// series is what render answers as JSON.
type series struct {
	Target     string
	Datapoints [][2]*float64 // value, time
}

func (g *graphiteStack) render(target string, from, until int64) (list []series) {
	g.t.Helper()
	body := g.get("/render", url.Values{"target": {target}, "from": {fmt.Sprint(from)}, "until": {fmt.Sprint(until)}, "format": {"json"}})
	if err := json.Unmarshal(body, &list); err != nil {
		g.t.Fatalf("%v: %s", err, body)
	}
	return list
}

// TestIntegration_Graphite sends metrics to a real carbon over all protocols, restarts it
// meanwhile, and checks that every value is in whisper. Then it renders every graph of the shipped
// dashboards.
func TestIntegration_Graphite(t *testing.T) {
	g := startGraphite(t)
	set := []string{"graphite_enabled=on", "graphite_host=127.0.0.1", "graphite_port=" + g.line, "graphite_interval=1000", "graphite_prefix=lunemq.tcp", "graphite_include_labels=on"}
	for _, p := range []string{"udp", "pickle"} {
		port := map[string]string{"udp": g.line, "pickle": g.pickle}[p]
		set = append(set, "graphite."+p+".host=127.0.0.1", "graphite."+p+".port="+port, "graphite."+p+".protocol="+p, "graphite."+p+".interval=1000", "graphite."+p+".prefix=lunemq."+p,
			"graphite."+p+".reconnect_timeout=1000")
	}
	pair := certtest.NewCA(t, "authority").Issue(t, "broker", nil) // there are days of certificates only with one
	set = append(set, "listener.ssl.s=127.0.0.1:0", "listener.ssl.s.certfile="+pair.CertFile, "listener.ssl.s.keyfile="+pair.KeyFile)
	d := e2etest.StartProcess(t, t.TempDir(), append(set, "graphite_reconnect_timeout=1000", "plugins.lua=off")...)
	port := d.Port("tcp.default")
	e2etest.MosquittoPub(t, port, "-t", "a", "-m", "x") // the series of a hook begin with its first call
	from := time.Now().Unix() + 2
	e2etest.MosquittoPub(t, port, "-t", "a", "-m", "x", "--repeat", "49", "--repeat-delay", "0.1")
	<-time.After(time.Until(time.Unix(from+7, 0)))
	g.stopCarbon()
	<-time.After(5 * time.Second)
	g.startCarbon()
	e2etest.MosquittoPub(t, port, "-t", "a", "-m", "x", "--repeat", "50", "--repeat-delay", "0.1")
	until := time.Now().Unix() + 2
	<-time.After(time.Until(time.Unix(until+2, 0)))
	g.complete(d, from, until)
	for _, name := range dashboardNames {
		if nodes := g.dashboard(name, from, until)["Nodes ready"]; name == "overview" && nodes["tcp"]+nodes["udp"]+nodes["pickle"] != 3 {
			t.Errorf("the ready nodes are %v", nodes)
		}
	}
	if unused, _ := filepath.Glob(g.dir + "/whisper/lunemq/*/*"); slices.ContainsFunc(unused, pluginsOff.MatchString) {
		t.Errorf("plugins that are off have files: %q", unused)
	}
	d.Stop()
}

var pluginsOff = regexp.MustCompile(`/(script|webhooks?|jwt|ldap|bridge|vmq|sink|stream|workqueue|tenant|sparkplug|events|presence|probe|tracing)$`)

// gaps counts the series by protocol, the seconds that they lack, and names one.
func (g *graphiteStack) gaps(from, until int64) (names, missing map[string]int, example string) {
	g.t.Helper()
	names, missing = map[string]int{}, map[string]int{}
	for _, target := range []string{"*", "*.*", "*.*.*", "*.*.*.*", "*.*.*.*.*", "*.*.*.*.*.*"} {
		for _, s := range g.render("lunemq."+target, from-1, until) {
			protocol := strings.Split(s.Target, ".")[1]
			names[protocol]++
			missing[protocol] += int(until - from + 1)
			for _, p := range s.Datapoints {
				if at := int64(*p[1]); at < from || at > until {
					continue
				} else if p[0] != nil {
					missing[protocol]--
				} else {
					example = fmt.Sprintf("%s lacks second %d", s.Target, at-from)
				}
			}
		}
	}
	return names, missing, example
}

// complete checks that there is a value per second and metric. Carbon writes them to its files with
// a delay. Datagrams of one round may be lost: they are unread when carbon stops, or while it
// starts on a busy machine.
func (g *graphiteStack) complete(d *e2etest.Process, from, until int64) {
	g.t.Helper()
	var names, missing map[string]int
	var example string
	for deadline := time.Now().Add(20 * time.Second); ; <-time.After(500 * time.Millisecond) {
		names, missing, example = g.gaps(from, until)
		if missing["tcp"]+missing["pickle"]+missing["udp"] == 0 || time.Now().After(deadline) {
			break
		}
	}
	plain := names["pickle"]
	g.t.Logf("%d seconds, series by protocol %v, of whose points lack %v; %s", until-from+1, names, missing, example)
	if plain < 120 || plain > 280 || names["udp"] != plain || names["tcp"] <= plain {
		g.t.Error("not all series are there")
	}
	if missing["tcp"] > 0 || missing["pickle"] > 0 || missing["udp"] > plain {
		g.t.Fatal("points are missing")
	}
	if !d.Logs("graphite: connected") || !d.Logs("graphite: not connected") {
		g.t.Errorf("the log does not tell of the outage:\n%s", d.Log)
	}
	sent := g.render("lunemq.tcp.mqtt.publish.received", until-1, until)
	if n := len(sent[0].Datapoints); *sent[0].Datapoints[n-1][0] != 100 {
		g.t.Errorf("mqtt.publish.received is %v, want 100", *sent[0].Datapoints[n-1][0])
	}
}

var dashboardNames = []string{"overview", "clients", "cluster", "scripts", "flows"}

// dashboard saves a shipped dashboard in graphite-web, loads it, and renders each graph as a picture and as numbers. It
// returns the last values by title and legend.
func (g *graphiteStack) dashboard(name string, from, until int64) map[string]map[string]float64 {
	g.t.Helper()
	name = "lunemq-" + name
	state, err := os.ReadFile(e2etest.Path("packaging", "graphite", "dashboards", name+".json"))
	if err != nil {
		g.t.Fatal(err)
	}
	g.get("/dashboard/save/"+name, url.Values{"state": {string(state)}})
	var loaded struct {
		State struct {
			Name               string
			Graphs             [][]any
			DefaultGraphParams map[string]any
		}
	}
	if err := json.Unmarshal(g.get("/dashboard/load/"+name, nil), &loaded); err != nil || loaded.State.Name != name || len(loaded.State.Graphs) < 6 {
		g.t.Fatalf("%v: loaded %d graphs of %q", err, len(loaded.State.Graphs), loaded.State.Name)
	}
	last := map[string]map[string]float64{}
	for _, graph := range loaded.State.Graphs {
		form, _ := url.ParseQuery(graph[0].(string))
		for _, params := range []map[string]any{loaded.State.DefaultGraphParams, graph[1].(map[string]any), {"from": from, "until": until}} {
			for key, value := range params {
				if key != "target" {
					form.Set(key, fmt.Sprint(value))
				}
			}
		}
		title, _, _ := strings.Cut(form.Get("title"), " (")
		if _, err := png.Decode(bytes.NewReader(g.get("/render", form))); err != nil {
			g.t.Errorf("%s: no picture: %v", title, err)
		}
		form.Set("format", "json")
		var list []series
		if err := json.Unmarshal(g.get("/render", form), &list); err != nil || len(list) == 0 || len(list) > 8 {
			g.t.Errorf("%s: %d series, %v", title, len(list), err)
		}
		last[title] = map[string]float64{}
		for _, s := range list {
			if strings.ContainsAny(s.Target, "()*.") || len(s.Target) > 24 {
				g.t.Errorf("%s: the legend says %q", title, s.Target)
			}
			for _, p := range s.Datapoints {
				if p[0] != nil {
					last[title][s.Target] = *p[0]
				}
			}
		}
	}
	return last
}
