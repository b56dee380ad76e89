package ldap

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/conf"
)

// The tests with a real directory are in cmd/e2e/identity.

func TestFill(t *testing.T) {
	const want = `(|(member=cn=a\5c,b)(memberUid=\2a\29\28${dn}))`
	if got := fill("(|(member=${dn})(memberUid=${username}))", "*)(${dn}", `cn=a\,b`); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestChooseName(t *testing.T) {
	for sent, want := range map[string]string{" BOB ": "bob", "robert": "Robert", "bob@example.com": "Robert"} {
		if got := chooseName([]string{"bob", "\x00", "Robert"}, sent); got != want {
			t.Errorf("%q: got %q, want %q", sent, got, want)
		}
	}
}

func TestRolesOf(t *testing.T) {
	c := &Config{Roles: map[string]string{"operator": "Night Shift; day shift", "admin": "wheel"}}
	if got := c.rolesOf([]string{"admin", "Day Shift", "night shift"}); !slices.Equal(got, []string{"operator"}) {
		t.Errorf("got %q", got)
	}
}

// A server that accepts connections and never answers is an outage, at each stage of a connection.
func TestSilentServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, set := range []string{"ldap.url=ldap://%s", "ldap.url=ldaps://%s", "ldap.url=ldap://%s ldap.starttls=on"} {
		b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{Plugin()},
			Set: append(strings.Fields(fmt.Sprintf(set, l.Addr())), "allow_anonymous=off", "plugins.ldap=on", "ldap.base_dn=dc=x", "ldap.timeout=50")})
		login := packet.Connect{ClientID: "c", HasUsername: true, Username: "ann", HasPassword: true, Password: []byte("secret")}
		if _, ack := b.TryConnect(login); ack != nil {
			t.Errorf("%s: got CONNACK %s", set, ack.Code)
		}
		if alarms := b.Alarms.Active(); len(alarms) != 1 || alarms[0].Name != AlarmUnavailable {
			t.Errorf("%s: alarms %v", set, alarms)
		}
		login.Password = []byte{}
		if _, ack := b.Connect(login); ack.Code != mqtt.BadUserNameOrPassword {
			t.Errorf("%s: an empty password: got %s", set, ack.Code)
		}
		if got := b.Admin("explain connect client-id=c username=ann --password=x"); !strings.Contains(got, "--live") {
			t.Errorf("%s: explain says\n%s", set, got)
		}
		if b.Set("plugins.ldap=off"); b.Alarms.Len() != 0 {
			t.Errorf("%s: the alarm outlives the plugin", set)
		}
	}
}

// Only a few logins of a tenant queue for a connection, so those of another one are not far behind. The rest wait for their turn.
func TestLogin_TenantsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, d := new(plugin), newDirectory(&Config{URLs: []string{"ldap://x"}, MaxConnections: 1, Timeout: time.Second}, nil)
		p.directory.Store(d)
		d.servers[0].searches.slots <- struct{}{} // the only connection is in use
		ctx, leave := context.WithCancel(t.Context())
		var logins sync.WaitGroup
		var acme, beta atomic.Int32
		login := func(mountpoint string, waiting *atomic.Int32) {
			waiting.Add(1)
			logins.Go(func() {
				defer waiting.Add(-1)
				p.AuthOnRegister(ctx, &hook.Register{Client: &hook.Client{Key: mqtt.SessionKey{Mountpoint: mountpoint}, Username: "ann"}, Password: []byte("x"), Tenant: true})
			})
			synctest.Wait()
		}
		for range 10 {
			login("acme", &acme)
		}
		login("beta", &beta)
		leave() // ends the wait for a turn, but not that for a connection
		synctest.Wait()
		if acme.Load() != 1 || beta.Load() != 1 {
			t.Errorf("%d logins of acme and %d of beta queue for the connection, want 1 and 1", acme.Load(), beta.Load())
		}
		logins.Wait()
	})
}

func TestConfig(t *testing.T) {
	for line, want := range map[string]string{
		"ldap.url=https://x":           "ldap.url has the invalid URL",
		"ldap.url=ldap://a:secret@x":   "ldap.url has the invalid URL",
		"ldap.url=ldap://x":            "in clear text",
		"ldap.base_dn=":                "ldap.base_dn is not set",
		"ldap.base_dn=people":          "ldap.base_dn is not a distinguished name",
		"ldap.user_filter=(uid=ann)":   "ldap.user_filter is not a search filter with ${username}",
		"ldap.user_filter=(uid=${dn})": "ldap.user_filter is not",
		"ldap.group_filter=(x=${dn}":   "ldap.group_filter is not",
		"ldap.bind_dn=cn=reader":       "ldap.bind_dn is set and ldap.bind_password is not",
		"ldap.role.admin=wheel":        "ldap.group_base_dn is not",
		"ldap.cafile=missing":          "ldap.cafile: ",
		"plugins.ldap=off":             "the plugin ldap is off",
	} {
		p := new(plugin)
		program := &broker.Program{Plugins: []broker.Plugin{p}}
		cfg, err := program.Load(conf.Sources{Set: []string{"plugins.ldap=on", "ldap.url=ldaps://x", "ldap.base_dn=dc=x", line},
			ReadFile: func(string) ([]byte, error) { return nil, os.ErrNotExist }})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(cfg.Problems, p.Check(cfg)); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}
