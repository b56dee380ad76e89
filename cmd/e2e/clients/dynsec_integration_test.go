//go:build integration

package clients

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const controlTopic = "$CONTROL/dynamic-security/v1"

// dynsecBrokers are Mosquitto with its plugin and LuneMQ, in that order.
type dynsecBrokers struct {
	t     *testing.T
	ports [2]string
	file  string // Mosquitto's dynamic-security.json
}

// startDynsec starts both brokers from Mosquitto's files, with the user admin.
func startDynsec(t *testing.T) *dynsecBrokers {
	x := &dynsecBrokers{t: t, file: filepath.Join(t.TempDir(), "dynamic-security.json")}
	if out, err := exec.Command(e2etest.Tool(t, "mosquitto_ctrl"), "dynsec", "init", x.file, "admin", "pw").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	x.startLuneMQ()
	library, _ := filepath.Glob("/usr/lib/*/mosquitto_dynamic_security.so")
	me, err := user.Current()
	if err != nil || len(library) == 0 {
		t.Fatalf("no plugin of Mosquitto, or no user: %v", err)
	}
	x.ports[0] = e2etest.FreePort(t)
	e2etest.StartMosquitto(t, x.ports[0], "user "+me.Username, "plugin "+library[0], "plugin_opt_config_file "+x.file)
	return x
}

// startLuneMQ starts a new LuneMQ with a mosquitto.conf that names the file.
func (x *dynsecBrokers) startLuneMQ() {
	dir := x.t.TempDir()
	x.ports[1] = e2etest.FreePort(x.t)
	conf := filepath.Join(dir, "mosquitto.conf")
	text := fmt.Sprintf("listener %s 127.0.0.1\nallow_anonymous true\nplugin mosquitto_dynamic_security.so\nplugin_opt_config_file %s\n", x.ports[1], x.file)
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		x.t.Fatal(err)
	}
	e2etest.StartWith(x.t, dir, nil, "--conf", conf, "--set", "data_dir="+dir+"/data", "--set", "admin.socket="+dir+"/admin.sock")
	x.connect(1, "admin", "admin").Close() // waits for the import
}

func (x *dynsecBrokers) tryConnect(broker int, name, id string) (*brokertest.Client, *packet.Connack) {
	return brokertest.Connect(x.t, "127.0.0.1:"+x.ports[broker], packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: id,
		Username: name, HasUsername: name != "", Password: []byte("pw"), HasPassword: name != ""})
}

func (x *dynsecBrokers) connect(broker int, name, id string) *brokertest.Client {
	c, ack := x.tryConnect(broker, name, id)
	if ack == nil || ack.Code != mqtt.Success {
		x.t.Fatalf("broker %d, %s: got %+v", broker, name, ack)
	}
	return c
}

// same fails unless f returns the same for both brokers, and returns that.
func (x *dynsecBrokers) same(what string, f func(broker int) string) string {
	x.t.Helper()
	theirs, ours := f(0), f(1)
	if theirs != ours {
		x.t.Errorf("%s\nMosquitto: %s\nLuneMQ:    %s", what, theirs, ours)
	}
	return ours
}

// request sends a payload to both brokers, and compares the replies.
func (x *dynsecBrokers) request(payload string) {
	x.t.Helper()
	x.same(payload, func(broker int) string {
		c := x.connect(broker, "admin", "admin")
		defer c.Close()
		c.Subscribe(0, controlTopic+"/response")
		c.Send(&packet.Publish{Topic: controlTopic, Payload: []byte(payload)})
		var reply any
		if err := json.Unmarshal(c.Take().Payload, &reply); err != nil {
			x.t.Fatal(err)
		}
		sorted, _ := json.Marshal(reply)
		return string(sorted)
	})
}

func (x *dynsecBrokers) commands(list ...string) {
	x.t.Helper()
	x.request(`{"commands":[` + strings.Join(list, ",") + `]}`)
}

func TestIntegration_DynamicSecurity_Replies(t *testing.T) {
	t.Parallel()
	x := startDynsec(t)
	text, err := os.ReadFile("testdata/dynsec.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		if payload, raw := strings.CutPrefix(line, "raw "); raw {
			x.request(payload)
		} else {
			x.commands(line)
		}
	}
}

// TestIntegration_DynamicSecurity_Ctrl compares what mosquitto_ctrl prints, since it exits with 0 after errors.
func TestIntegration_DynamicSecurity_Ctrl(t *testing.T) {
	t.Parallel()
	x := startDynsec(t)
	ctrl := func(broker int, line string) string {
		args := append([]string{"-h", "127.0.0.1", "-p", x.ports[broker], "-u", "admin", "-P", "pw", "dynsec"}, strings.Fields(line)...)
		out, _ := exec.Command(e2etest.Tool(t, "mosquitto_ctrl"), args...).CombinedOutput()
		return strings.Join(strings.Fields(string(out)), " ")
	}
	for _, step := range []string{"createClient ann -p old", "createClient ann -p old => Client already exists", "setClientPassword ann pw",
		"setClientId ann a1", "createRole r", "addRoleACL r publishclientsend a/# allow 5", "addRoleACL r subscribePattern a/+ deny",
		"createGroup g", "addGroupRole g r 2", "addGroupClient g ann", "addClientRole ann r", "addClientRole ann typo => Role not found",
		"setAnonymousGroup g", "getAnonymousGroup => g", "getClient ann => Clientid: a1", "getGroup g => ann", "getRole r => a/#",
		"listClients => admin ann", "listClients 1 1 => ann", "listGroups => g", "listRoles => admin r", "getDefaultACLAccess => subscribe : deny",
		"disableClient ann", "getClient ann => ann", "enableClient ann", "removeRoleACL r subscribePattern a/+", "removeClientRole ann r",
		"removeGroupRole g r", "removeGroupClient g ann", "deleteRole r", "deleteClient ann", "getClient ann => Client not found",
	} {
		line, want, _ := strings.Cut(step, " => ")
		got := x.same(line, func(broker int) string { return ctrl(broker, line) })
		if _, got, _ = strings.Cut(got, "including passwords."); !strings.Contains(got, want) || want == "" && got != "" { // after its warning about TLS
			t.Errorf("%s: got %q", step, got)
		}
	}
	ctrl(1, "setDefaultACLAccess subscribe allow") // Mosquitto 2.0.11 ignores what its own tool sends
	if got := ctrl(1, "getDefaultACLAccess"); !strings.Contains(got, "subscribe : allow") {
		t.Error(got)
	}
}

// TestAcceptance_DynamicSecurity_Decisions compares the decisions for random rules, also after an import of the file
// that Mosquitto has written.
func TestAcceptance_DynamicSecurity_Decisions(t *testing.T) {
	t.Parallel()
	x, random := startDynsec(t), rand.New(rand.NewPCG(1, 2))
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	topics, filters := []string{"a", "a/b", "a/c", "b/b", "a/b/c"}, []string{"a", "a/b", "b/b", "a/+", "+/b", "a/b/#", "a/#", "#"}
	var setup []string
	add := func(format string, args ...any) {
		setup = append(setup, fmt.Sprintf(`{"command":`+format+`}`, args...))
	}
	for role := range 8 {
		add(`"createRole","rolename":"r%d"`, role)
		for range 10 {
			add(`"addRoleACL","rolename":"r%d","acltype":%q,"topic":%q,"allow":%s,"priority":%d`, role, pick("publishClientSend", "publishClientReceive",
				"subscribeLiteral", "subscribePattern", "unsubscribeLiteral", "unsubscribePattern"), pick(filters...), pick("true", "true", "false"), random.IntN(3))
		}
	}
	roles := func() string {
		first := random.IntN(4)
		return fmt.Sprintf(`[{"rolename":"r%d","priority":%d},{"rolename":"r%d","priority":%d}]`, first+1+random.IntN(4), random.IntN(2), first, random.IntN(2))
	}
	for group := range 3 {
		add(`"createGroup","groupname":"g%d","roles":%s`, group, roles())
	}
	names := []string{""}
	for i := range 6 {
		names = append(names, fmt.Sprint("u", i))
		add(`"createClient","username":"u%d","password":"pw","roles":%s,"groups":[{"groupname":"g2","priority":%d},{"groupname":"g%d","priority":1}]`,
			i, pick(roles(), "[]"), random.IntN(3), random.IntN(2))
	}
	add(`"setAnonymousGroup","groupname":"g0"`)
	add(`"createClient","username":"bound","password":"pw","clientid":"other"`)
	add(`"createClient","username":"bare"`)
	add(`"createClient","username":"off","password":"pw"`)
	add(`"disableClient","username":"off"`)
	add(`"createRole","rolename":"feed","acls":[{"acltype":"publishClientSend","topic":"#","allow":true}]`)
	add(`"createClient","username":"feed","password":"pw","roles":[{"rolename":"feed"}]`)
	x.commands(setup...)

	decisions := func(broker int, name string) string {
		var out strings.Builder
		c, feed := x.connect(broker, name, "c"), x.connect(broker, "feed", "feed")
		defer c.Close()
		defer feed.Close()
		for _, topic := range topics {
			fmt.Fprintf(&out, "\npublish %s %t", topic, !c.Publish(packet.Publish{Topic: topic, QoS: 1}).IsError())
		}
		fmt.Fprint(&out, "\nsubscribe ", c.Subscribe(0, filters...))
		for _, topic := range topics {
			feed.Publish(packet.Publish{Topic: topic, QoS: 1})
		}
		c.Send(&packet.Unsubscribe{PacketID: 1, Filters: filters})
		for received := map[string]bool{}; ; {
			switch p, err := c.Receive(); p := p.(type) {
			case *packet.Publish:
				received[p.Topic] = true
			case *packet.Unsuback:
				return fmt.Sprint(out.String(), "\nreceived ", received, "\nunsubscribe ", p.Codes)
			default:
				t.Fatalf("got %v, %v", p, err)
			}
		}
	}
	compare := func(when string) {
		for _, name := range names {
			x.same(when+", user "+name, func(broker int) string { return decisions(broker, name) })
		}
		for _, name := range []string{"bound", "bare", "off", "unknown"} {
			x.same(when+", login of "+name, func(broker int) string {
				c, ack := x.tryConnect(broker, name, "c")
				defer c.Close()
				return fmt.Sprint(ack.Code.IsError())
			})
		}
	}
	compare("with the initial defaults")
	x.commands(`{"command":"setDefaultACLAccess","acls":[{"acltype":"publishClientSend","allow":true},{"acltype":"publishClientReceive","allow":false},` +
		`{"acltype":"subscribe","allow":true},{"acltype":"unsubscribe","allow":false}]}`)
	compare("with the opposite defaults")
	x.startLuneMQ()
	compare("after an import")
	x.commands(`{"command":"listClients","verbose":true}`, `{"command":"listGroups","verbose":true}`, `{"command":"listRoles","verbose":true}`)
}
