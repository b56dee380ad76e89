package e2etest

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd"
)

// Session connects a client and subscribes to filters.
func (r *Server) Session(v mqtt.Version, id string, filters ...string) (*brokertest.Client, []mqtt.ReasonCode) {
	r.T.Helper()
	c := r.Client(packet.Connect{Version: v, ClientID: id, CleanStart: true})
	if len(filters) == 0 {
		return c, nil
	}
	sub := &packet.Subscribe{PacketID: 1}
	for _, f := range filters {
		sub.Topics = append(sub.Topics, packet.TopicFilter{Filter: f, QoS: 1})
	}
	c.Send(sub)
	return c, brokertest.Await[*packet.Suback](c).Codes
}

// ServeWithACL starts a broker with an ACL file.
func ServeWithACL(t *testing.T, rules string, set ...string) *Server {
	t.Helper()
	acl := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(acl, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	return Serve(t, Quickstart, append(append([]string{"acl.acl_file=" + acl, "plugins.lua=off"}, AnyPort...), set...)...)
}

// Metrics gets /metrics of a listener.
func (r *Server) Metrics(listener string, header ...string) (string, *http.Response) {
	r.T.Helper()
	req, err := http.NewRequest("GET", "http://"+r.Ready[listener]+"/metrics", nil)
	if err != nil {
		r.T.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		r.T.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		r.T.Fatal(err)
	}
	return string(body), resp
}

// PlainConf writes a configuration without plugins and returns its path.
func PlainConf(t *testing.T, more string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "lunemq.conf")
	if err := os.WriteFile(file, []byte("listener.tcp.default = 127.0.0.1:0\nplugins.passwd = off\nplugins.acl = off\npersistence.engine = memory\n"+more), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// Command runs one command and returns its output.
func Command(args ...string) (out string, status int) {
	var stdout, stderr bytes.Buffer
	status = cmd.Run(context.Background(), Program(), cmd.Invocation{Args: args, Stdout: &stdout, Stderr: &stderr})
	return stdout.String() + stderr.String(), status
}

// Server is lunemq serve in the test's process.
type Server struct {
	T      *testing.T
	Ready  map[string]string // KIND.NAME -> address
	hup    chan os.Signal
	stop   context.CancelFunc
	status chan int
	Log    *brokertest.Output
	Dir    string
}

// Serve starts lunemq serve with a configuration file and waits for its
// ready line.
func Serve(t *testing.T, file string, set ...string) *Server {
	t.Helper()
	r := &Server{T: t, Ready: map[string]string{}, hup: make(chan os.Signal), status: make(chan int, 1), Log: &brokertest.Output{}, Dir: t.TempDir()}
	args := []string{"serve", "--conf", file}
	if file == Quickstart {
		args = append(args, "--set", "script.script_dir="+filepath.Join(r.Dir, "lua"))
	}
	for _, s := range append([]string{"data_dir=" + filepath.Join(r.Dir, "data"), "admin.socket=" + filepath.Join(r.Dir, "run", "admin.sock"), "min_free_disk=300MB"}, set...) {
		args = append(args, "--set", s)
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.stop = cancel
	out, in := io.Pipe()
	go func() {
		r.status <- cmd.Run(ctx, Program(), cmd.Invocation{Args: args, Stdout: in, Stderr: r.Log, Reload: r.hup})
		_ = in.Close()
	}()
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("no ready line (%v):\n%s", err, r.Log)
	}
	for _, part := range strings.Fields(line)[1:] {
		name, addr, _ := strings.Cut(part, "=")
		r.Ready[name] = addr
	}
	go func() { _, _ = io.Copy(io.Discard, out) }()
	t.Cleanup(func() { r.End(0) })
	return r
}

// End stops the broker and checks its exit status.
func (r *Server) End(want int) {
	r.T.Helper()
	if r.stop == nil {
		return
	}
	r.stop()
	r.stop = nil
	if got := <-r.status; got != want {
		r.T.Errorf("exit status %d, want %d:\n%s", got, want, r.Log)
	}
}

// Reload sends the signal to read the configuration again, and waits until the log has the result.
func (r *Server) Reload() {
	r.T.Helper()
	result := regexp.MustCompile(`msg="(configuration reloaded|cannot reload the configuration)`)
	results := func() int { return len(result.FindAllString(r.Log.String(), -1)) }
	before := results()
	r.hup <- os.Interrupt
	r.await("the result of a reload", func() bool { return results() > before })
}

// Logged waits until the log contains a text, since lines may be written after the event that they
// describe.
func (r *Server) Logged(text string) {
	r.T.Helper()
	r.await(strconv.Quote(text), func() bool { return strings.Contains(r.Log.String(), text) })
}

// await waits until isLogged reports true. It fails after ten seconds and names what the log lacks.
func (r *Server) await(what string, isLogged func() bool) {
	r.T.Helper()
	if !timetest.Until(10*time.Second, isLogged) {
		r.T.Fatalf("the log lacks %s:\n%s", what, r.Log)
	}
}

// Connect sends a CONNECT and returns the reason code of the CONNACK.
func (r *Server) Connect(c packet.Connect) mqtt.ReasonCode {
	r.T.Helper()
	x, ack := brokertest.Connect(r.T, r.Ready["tcp.default"], c)
	x.Close()
	return ack.Code
}

// Quickstart is the path of conf/quickstart.conf.
var Quickstart = Path("conf", "quickstart.conf")

// AnyPort has the settings that move the listeners of Quickstart to free ports.
var AnyPort = []string{"listener.tcp.default=127.0.0.1:0", "listener.ws.default=127.0.0.1:0", "listener.http.default=127.0.0.1:0"}

// Get requests a path of the HTTP listener.
func (r *Server) Get(path, key string) (status int, body string) {
	r.T.Helper()
	req, err := http.NewRequest(http.MethodGet, "http://"+r.Ready["http.default"]+path, nil)
	if err != nil {
		r.T.Fatal(err)
	}
	req.Header.Set("X-Api-Key", key)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		r.T.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		r.T.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// Dial connects to the listener tcp.default.
func (r *Server) Dial() net.Conn {
	r.T.Helper()
	nc, err := net.Dial("tcp", r.Ready["tcp.default"])
	if err != nil {
		r.T.Fatal(err)
	}
	r.T.Cleanup(func() { _ = nc.Close() })
	return nc
}

// Metric returns the value of a metric.
func (r *Server) Metric(name string) string {
	r.T.Helper()
	_, value, _ := strings.Cut(strings.TrimSpace(r.Command("metrics", "show", name)), " = ")
	return value
}
