//go:build integration

package operate

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ShippedConf: each section of conf/lunemq.conf works once it is uncommented and the commands in its
// comments were run, alone and together with all others.
func TestAcceptance_ShippedConf(t *testing.T) {
	checks := map[string]func(*installation){
		"Listeners": func(x *installation) { x.login("ws://" + x.Hosts[1] + ":8083/mqtt") },
		"TLS": func(x *installation) {
			x.login("ssl://" + x.Hosts[1] + ":8883")
			x.login("wss://" + x.Hosts[1] + ":8443/mqtt")
		},
		"Users": func(x *installation) {
			if _, ack := x.Connect(1, packet.Connect{ClientID: "anonymous", CleanStart: true}); !ack.Code.IsError() {
				x.T.Error("an anonymous client is accepted")
			}
			if !x.mayPublish("users/alice/a") || x.mayPublish("users/bob/a") {
				x.T.Error("alice is not confined to her topics")
			}
		},
		"Scripts": func(x *installation) {
			certtest.Write(x.T, x.Dir, "lua/a.lua", []byte(`hooks = {auth_on_publish_m5 = function() return false end}`))
			x.Until("the script refuses", func() bool { return !x.mayPublish("users/alice/a") })
		},
		"SNMP": func(x *installation) {
			x.shell(e2etest.Tool(x.T, "snmpget") + ` -v3 -l authPriv -u noc -a SHA-256 -A $(cut -d: -f2 snmp.auth)` +
				` -x AES -X $(cut -d: -f2 snmp.priv) ` + x.Hosts[1] + `:1161 1.3.6.1.2.1.1.1.0 | grep -i lunemq`)
		},
		"Graphite": (*installation).receiveGraphite,
		"Delivery probe": func(x *installation) {
			received := regexp.MustCompile(`probe_received = [1-9]`)
			x.Until("a probe has arrived", func() bool {
				return slices.ContainsFunc(x.Nodes[1].Admin(x.T, "metrics", "show"), received.MatchString)
			})
		},
		"Cluster": func(x *installation) { x.Nodes[1].Admin(x.T, "cluster", "show", "--wait=60") },
	}
	text, err := os.ReadFile(e2etest.Path("conf/lunemq.conf"))
	if err != nil {
		t.Fatal(err)
	}
	sections := strings.Split(string(text), "\n### ")
	run := func(name string, titles ...string) {
		t.Run(name, func(t *testing.T) {
			parts, nodes := slices.Clone(sections), 1
			for i, s := range parts {
				if title, _, _ := strings.Cut(s, "\n"); slices.Contains(titles, title) {
					parts[i] = strings.ReplaceAll(s, "\n# ", "\n")
				}
			}
			if slices.Contains(titles, "Cluster") {
				nodes = 3
			}
			x := install(t, strings.Join(parts, "\n### "), nodes)
			for _, title := range titles {
				checks[title](x)
			}
		})
	}
	var all []string
	for _, s := range sections {
		if title, _, _ := strings.Cut(s, "\n"); checks[title] != nil {
			all = append(all, title)
			run(title, title)
		} else if strings.Contains(s, "\n# ") {
			t.Errorf("the section %s has no check", title)
		}
	}
	if len(all) != len(checks) {
		t.Fatalf("the file has only the sections %q", all)
	}
	run("all", all...)
}

// installation is one or more brokers, each on a loopback address of its own. Dir stands for /etc/lunemq.
type installation struct {
	*e2etest.Cluster
	tls *tls.Config // for clients
}

// setupCommand matches the commands in comments that create files.
var setupCommand = regexp.MustCompile(`(?m)^##   (.*/etc/lunemq/.*)`)

// install runs the commands in the comments of a configuration, checks it, and starts the nodes.
func install(t *testing.T, text string, nodes int) *installation {
	ca := certtest.NewCA(t, "CA")
	x := &installation{e2etest.NewCluster(t), ca.Client()}
	x.tls.ServerName = "localhost"
	pair := ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = c.NotAfter.AddDate(1, 0, 0) })
	for name, content := range map[string][]byte{"server.crt": pair.CertPEM, "server.key": pair.KeyPEM, "lunemq.passwd": nil} {
		certtest.Write(t, x.Dir, name, content)
	}
	x.shell("mkdir lua 1 2 3")
	lunemq, err := filepath.Abs(e2etest.Binary(t, "lunemq"))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range setupCommand.FindAllStringSubmatch(text, -1) {
		x.shell(strings.NewReplacer("/etc/lunemq", x.Dir, " -g lunemq", "", "lunemq passwd", "yes secret | "+lunemq+" passwd").Replace(m[1]))
	}
	// The default paths are spelled out so that they move, too.
	text = "passwd.password_file = /etc/lunemq/lunemq.passwd\nacl.acl_file = /etc/lunemq/lunemq.acl\nscript.script_dir = /etc/lunemq/lua\n" +
		"min_free_disk = 300MB\ngraphite_interval = 1s\n" + text
	var started sync.WaitGroup
	for i := 1; i <= nodes; i++ {
		host := x.Hosts[i]
		local := strings.NewReplacer("/etc/lunemq", x.Dir, "127.0.0.1", host, "0.0.0.0", host, "10.0.0.1\n", host+"\n",
			"10.0.0.1", x.Hosts[1], "10.0.0.2", x.Hosts[2], "10.0.0.3", x.Hosts[3]).Replace(text)
		local += "data_dir = " + x.Data(i) + "/data\nadmin.socket = " + x.Data(i) + "/admin.sock\n"
		file := certtest.Write(t, x.Data(i), "lunemq.conf", []byte(local))
		if out := x.shell(lunemq + " check --conf " + file); !strings.Contains(out, " 0 errors, 0 warnings") {
			t.Error(out)
		}
		started.Go(func() { x.Nodes[i] = e2etest.StartWith(t, x.Data(i), nil, "--conf", file) })
	}
	if started.Wait(); t.Failed() {
		t.FailNow()
	}
	if nodes > 1 {
		x.AwaitConverged()
	}
	return x
}

func (x *installation) shell(line string) string {
	x.T.Helper()
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir = x.Dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		x.T.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func (x *installation) login(url string) {
	x.T.Helper()
	c := paho.NewClient(paho.NewClientOptions().AddBroker(url).SetTLSConfig(x.tls).SetUsername("alice").SetPassword("secret"))
	e2etest.WaitToken(x.T, c.Connect())
	c.Disconnect(0)
}

func (x *installation) mayPublish(topic string) bool {
	x.T.Helper()
	c, _ := x.Connect(1, packet.Connect{ClientID: "alice", CleanStart: true, HasUsername: true, Username: "alice", HasPassword: true, Password: []byte("secret")})
	defer c.Close()
	return !c.Publish(packet.Publish{Topic: topic, QoS: 1}).IsError()
}

func (x *installation) receiveGraphite() {
	carbon, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(x.Hosts[1]), Port: 2003})
	if err != nil {
		x.T.Fatal(err)
	}
	defer carbon.Close()
	deadline := time.Now().Add(time.Minute)
	_ = carbon.SetDeadline(deadline)
	c, err := carbon.Accept()
	if err != nil {
		x.T.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(deadline)
	if line, err := bufio.NewReader(c).ReadString('\n'); !strings.HasPrefix(line, "lunemq.") || strings.Contains(line, "{node}") {
		x.T.Errorf("carbon received %q, %v", line, err)
	}
}
