package agent

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gosnmp/gosnmp"
)

// silence is how long a test waits for an answer that must not come.
const silence = 300 * time.Millisecond

// askName returns the value of sysName from an agent that is expected to answer.
func askName(t *testing.T, address net.Addr, community string) string {
	t.Helper()
	return askNameWithin(t, address, community, time.Minute)
}

// askNameWithin returns the value of sysName at an address, or "" after the timeout.
func askNameWithin(t *testing.T, address net.Addr, community string, timeout time.Duration) string {
	t.Helper()
	u := address.(*net.UDPAddr)
	g := &gosnmp.GoSNMP{Target: u.IP.String(), Port: uint16(u.Port), Version: gosnmp.Version2c, Community: community, Timeout: timeout}
	if err := g.Connect(); err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	p, err := g.Get([]string{sysNameText})
	if err != nil {
		return ""
	}
	b, _ := p.Variables[0].Value.([]byte)
	return string(b)
}

// TestAgent_Apply: communities change for the next message, sockets where the
// address changes, and after an error everything is as before.
func TestAgent_Apply(t *testing.T) {
	a := New(Options{Dir: t.TempDir(), Name: "node", Start: time.Now()})
	defer a.Close(t.Context())
	if err := a.Apply(*config(t)); err != nil || len(a.Addresses()) > 0 || a.EngineID() != "" {
		t.Fatalf("%v, %v", err, a.Addresses())
	}
	if err := a.Apply(*config(t, "snmp.listen=127.0.0.1:0", "snmp.community.c=one")); err != nil {
		t.Fatal(err)
	}
	first := a.Addresses()[0]
	if got := askName(t, first, "one"); got != "node" {
		t.Errorf("%q", got)
	}
	if err := a.Apply(*config(t, "snmp.listen=127.0.0.1:0,127.0.0.2:0", "snmp.community.c=two")); err != nil {
		t.Fatal(err)
	}
	if got := a.Addresses(); len(got) != 2 || got[0].String() != first.String() {
		t.Fatalf("%v, before %v", got, first)
	}
	if one, two, other := askNameWithin(t, first, "one", silence), askName(t, first, "two"), askName(t, a.Addresses()[1], "two"); one != "" || two != "node" || other != "node" {
		t.Errorf("%q, %q, %q", one, two, other)
	}
	err := a.Apply(*config(t, "snmp.listen=127.0.0.1:0,192.0.2.1:1161", "snmp.community.c=three"))
	if err == nil || !strings.Contains(err.Error(), "192.0.2.1:1161") {
		t.Error(err)
	}
	err = a.Apply(Config{Listen: config(t, "snmp.listen=127.0.0.1:0", "snmp.community.c=x").Listen})
	if err == nil || !strings.Contains(err.Error(), "neither a community nor a user") {
		t.Error(err)
	}
	if got := askName(t, first, "two"); got != "node" {
		t.Errorf("%q", got)
	}
	same := "snmp.listen=" + first.String() // the old socket, which is no longer wanted, has the port
	if err := a.Apply(*config(t, same+",192.0.2.1:1161", "snmp.community.c=two")); err == nil || askName(t, first, "two") != "node" {
		t.Errorf("%v: what was there is gone", err)
	}
	if err := a.Apply(*config(t, same, "snmp.community.c=two")); err != nil || len(a.Addresses()) != 1 || askName(t, first, "two") != "node" {
		t.Errorf("%v, %v", err, a.Addresses())
	}
	if err := a.Apply(*config(t)); err != nil || len(a.Addresses()) > 0 {
		t.Errorf("%v, %v", err, a.Addresses())
	}
	if got := askNameWithin(t, first, "two", silence); got != "" {
		t.Errorf("%q of an agent that is off", got)
	}
	a.Close(t.Context())
	a.Close(t.Context())
	if err := a.Apply(*config(t)); err == nil {
		t.Error("a closed agent takes a configuration")
	}
}

// TestAgent_Concurrent: managers of all kinds ask two sockets while the
// configuration changes.
func TestAgent_Concurrent(t *testing.T) {
	view := demo()
	a := New(Options{Dir: t.TempDir(), Name: "node", Start: time.Now(), View: func(time.Time) Tree { return view }})
	defer a.Close(t.Context())
	cfg := config(t, append(usual, "snmp.listen=127.0.0.1:0,127.0.0.2:0")...)
	if err := a.Apply(*cfg); err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	for i := range 6 {
		u := a.Addresses()[i%2].(*net.UDPAddr)
		g := &gosnmp.GoSNMP{Target: u.IP.String(), Port: uint16(u.Port), Version: gosnmp.Version2c, Community: "geheim", Timeout: 5 * time.Second, Retries: 2}
		if i > 1 {
			g.Version, g.SecurityModel, g.MsgFlags = gosnmp.Version3, gosnmp.UserSecurityModel, gosnmp.AuthPriv
			g.SecurityParameters = usmParams("ops", cfg.Users["ops"].credentials())
		}
		if err := g.Connect(); err != nil {
			t.Fatal(err)
		}
		group.Go(func() {
			defer g.Close()
			for range 10 {
				if rows, err := g.BulkWalkAll(demoBase); err != nil || len(rows) != len(view) {
					t.Errorf("%d rows, %v", len(rows), err)
					return
				}
			}
		})
	}
	for range 20 {
		if err := a.Apply(*cfg); err != nil {
			t.Error(err)
		}
		a.Stats()
	}
	group.Wait()
	if s := a.Stats(); s.Panics+s.ParseErrors+s.SilentDrops+s.WrongDigests+s.DecryptionErrors > 0 {
		t.Errorf("%+v", s)
	}
}
