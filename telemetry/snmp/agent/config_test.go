package agent

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/conf"
)

func TestConfig_Default(t *testing.T) {
	c := config(t)
	if len(c.Listen)+len(c.Communities)+len(c.Users)+len(c.Targets) > 0 || c.V1 || c.Discovery != "listed" || c.Enterprise.String() != demoBase || c.Rate != 10000 {
		t.Errorf("%+v", c)
	}
	c = config(t, "snmp.listen=127.0.0.1,[::1]:161,:2161", "snmp.user.a.auth=sha:12345678", "snmp.target.t=nms.example.org", "snmp.target.t.user=a")
	if got := fmt.Sprintf("%v %v %v", c.Listen, c.Targets["t"].Address, c.Targets["t"].Kind); got != "[127.0.0.1:1161 [::1]:161 :2161] nms.example.org:162 trap" {
		t.Error(got)
	}
}

// TestConfig_Wrong: each error names its key and shows no part of a secret.
func TestConfig_Wrong(t *testing.T) {
	const hidden = "hush-hush-hush"
	on := []string{"snmp.listen=127.0.0.1:0", "snmp.user.ok.auth=sha256:" + hidden}
	for _, c := range []struct{ line, key, text string }{
		{"snmp.user.u.auth=" + hidden, "snmp.user.u.auth", "protocol"},
		{"snmp.user.u.auth=md5:" + hidden, "snmp.user.u.auth", "protocol"},
		{"snmp.user.u.auth=SHA:" + hidden, "snmp.user.u.auth", "protocol"},
		{"snmp.user.u.auth=sha:1234567", "snmp.user.u.auth", "shorter than 8"},
		{"snmp.user.u.auth=sha:", "snmp.user.u.auth", "shorter than 8"},
		{"snmp.user.ok.priv=des:" + hidden, "snmp.user.ok.priv", "protocol"},
		{"snmp.user.ok.priv=aes:1234567", "snmp.user.ok.priv", "shorter than 8"},
		{"snmp.user.u.priv=aes:" + hidden, "snmp.user.u.priv", "without authenticating"},
		{"snmp.user.u.sources=192.0.2.1", "snmp.user.u.sources", "no passphrase"},
		{"snmp.user.u.level=noauth", "snmp.user.u.level", "accepts all senders"},
		{"snmp.user.u.level=auth", "snmp.user.u.level", "no passphrase for that"},
		{"snmp.user.ok.level=priv", "snmp.user.ok.level", "no passphrase for that"},
		{"snmp.user.ok.level=noauth", "snmp.user.ok.level", "useless"},
		{"snmp.user.a-name-of-more-than-32-characters.auth=sha:" + hidden, "snmp.user.a-name-of-more-than-32-characters.auth", "32 characters"},
		{"snmp.community.c=" + strings.Repeat("x", 128), "snmp.community.c", "128 characters"},
		{"snmp.community.c=", "snmp.community.c", "0 characters"},
		{"snmp.community.c.view=1.3", "snmp.community.c.view", ""},
		{"snmp.user.ok.view=sysDescr", "snmp.user.ok.view", "not an object identifier"},
		{"snmp.user.ok.sources=192.0.2.1/33", "snmp.user.ok.sources", "not a range"},
		{"snmp.user.ok.sources=::ffff:0.0.0.0/90", "snmp.user.ok.sources", "mixes"},
		{"snmp.listen=local:/run/snmp.sock:0", "snmp.listen", "UDP"},
		{"snmp.enterprise_oid=1.3.6.1.2.1", "snmp.enterprise_oid", "not an enterprise OID"},
		{"snmp.enterprise_oid=1.3.6.1.4.1", "snmp.enterprise_oid", "not an enterprise OID"},
		{"snmp.target.t=192.0.2.1", "snmp.target.t", "a user or a community"},
		{"snmp.target.t=:162", "snmp.target.t", "not a valid notification target"},
		{"snmp.target.t=192.0.2.1:0", "snmp.target.t", "not a valid notification target"},
	} {
		_, problems := load(t, append(slices.Clone(on), c.line)...)
		found := false
		for _, p := range problems {
			found = found || p.Token == c.key && strings.Contains(p.Text, c.text)
			if strings.Contains(fmt.Sprint(p), hidden) || strings.Contains(fmt.Sprint(p), "1234567") {
				t.Errorf("%s: %s", c.line, p)
			}
		}
		if !found || len(problems) != 1 {
			t.Errorf("%s: %v", c.line, problems)
		}
	}
	for _, lines := range [][]string{
		{"snmp.listen=127.0.0.1:0"},
		{"snmp.target.t=192.0.2.1", "snmp.target.t.user=nobody"},
		{"snmp.target.t=192.0.2.1", "snmp.target.t.user=ok", "snmp.target.t.community=c", "snmp.user.ok.auth=sha:" + hidden},
	} {
		if _, problems := load(t, lines...); len(problems) != 1 {
			t.Errorf("%v: %v", lines, problems)
		}
	}
	if _, problems := load(t, "snmp.listen=127.0.0.1:0", "snmp.user.u.level=noauth", "snmp.user.u.sources=192.0.2.1"); len(problems) != 0 {
		t.Error(problems)
	}
}

// TestConfig_Doubts: risky settings raise a warning with their line, and others do not.
func TestConfig_Doubts(t *testing.T) {
	const hidden = "s3cretS3cret"
	const safe = "snmp.listen = 127.0.0.1:0\nsnmp.user.ok.auth = sha256:" + hidden + "\nsnmp.user.ok.priv = aes:" + hidden + "\nsnmp.user.ok.sources = 192.0.2.1\n"
	for _, c := range []struct {
		lines, want string // the last of lines is the fifth of the file or a later one
	}{
		{"", ""},
		{"snmp.v1 = on", "f:5: warning: snmp.v1 = on"},
		{"snmp.listen = 0.0.0.0:1161", "f:5: warning: snmp.listen: 0.0.0.0:1161 listens on all addresses"},
		{"snmp.listen = [::]:1161", "f:5: warning: snmp.listen: [::]:1161 listens on all addresses"},
		{"snmp.community.c.sources = 192.0.2.0/24\nsnmp.community.c = " + hidden, ""},
		{"snmp.community.c = " + hidden, "f:5: warning: snmp.community.c may be used from any address; set snmp.community.c.sources"},
		{"snmp.community.c.sources = any\nsnmp.community.c = " + hidden, "f:6: warning: snmp.community.c may be used from any address"},
		{"snmp.community.c.sources = 192.0.2.7\nsnmp.community.c = public", "f:6: warning: snmp.community.c is the first one that attackers try"},
		{"snmp.user.u.sources = 192.0.2.7\nsnmp.user.u.auth = sha:" + hidden, "f:6: warning: snmp.user.u allows unencrypted requests and responses"},
		{"snmp.user.ok.level = auth", "f:5: warning: snmp.user.ok allows unencrypted requests and responses"},
		{"snmp.user.u.sources = 192.0.2.7\nsnmp.user.u.level = noauth", "f:6: warning: snmp.user.u.level = noauth: any sender"},
		{"snmp.user.u.priv = aes:" + hidden + "\nsnmp.user.u.auth = sha:" + hidden, "f:6: warning: snmp.user.u may be used from any address"},
		{"snmp.target.t = 192.0.2.7\nsnmp.target.t.community = " + hidden, "f:6: warning: snmp.target.t is notified with SNMPv2c"},
		{"snmp.target.t = 192.0.2.7\nsnmp.target.t.user = ok", ""},
	} {
		schema, err := conf.New(&Config{})
		if err != nil {
			t.Fatal(err)
		}
		res, err := schema.Load(conf.Sources{File: "f", ReadFile: func(string) ([]byte, error) { return []byte(safe + c.lines + "\n"), nil }})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, p := range res.Problems {
			got += p.String() + "\n"
		}
		if (c.want == "") != (got == "") || !strings.HasPrefix(got, c.want) || strings.Count(got, "\n") > 1 || strings.Contains(got, hidden) {
			t.Errorf("%s: got %q, want %q", c.lines, got, c.want)
		}
		if res.Failed() || len(res.NewWarnings(res)) != 0 || len(res.NewWarnings(nil)) != len(res.Problems) {
			t.Errorf("%s: %v", c.lines, res.NewWarnings(nil))
		}
	}
}

// TestConfig_Hidden: no form of a printed configuration shows secrets.
func TestConfig_Hidden(t *testing.T) {
	lines := []string{"snmp.listen=127.0.0.1:0", "snmp.community.c=s3cretS3cret", "snmp.user.u.auth=sha:s3cretS3cret", "snmp.user.u.priv=aes:s3cretS3cret", "snmp.target.t=127.0.0.1:9", "snmp.target.t.community=s3cretS3cret"}
	c := config(t, lines...)
	var log strings.Builder
	a := New(Options{Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	if err := a.Apply(*c); err != nil {
		t.Fatal(err)
	}
	a.Notifier().Send(Notification{OID: OID{1, 3}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Second) // no program listens at the target
	defer cancel()
	a.Close(ctx)
	schema, err := conf.New(&Config{})
	if err != nil {
		t.Fatal(err)
	}
	res, err := schema.Load(conf.Sources{Set: lines})
	if err != nil {
		t.Fatal(err)
	}
	printed := fmt.Sprintf("%v %+v %#v %s", c, *c, *c, &log)
	for _, v := range res.Values() {
		printed += v.Key + " = " + v.Value + "\n"
	}
	if strings.Contains(printed, "s3cret") {
		t.Error(printed)
	}
	if !strings.Contains(log.String(), "listening") {
		t.Error(&log)
	}
}

func TestPrefix(t *testing.T) {
	for text, c := range map[string]struct{ in, out string }{
		"192.0.2.0/24":         {"192.0.2.255", "192.0.3.0"},
		"192.0.2.77/24":        {"192.0.2.1", "::1"},
		"192.0.2.7":            {"::ffff:192.0.2.7", "192.0.2.8"},
		"::ffff:192.0.2.0/120": {"192.0.2.9", "192.0.3.9"},
		"2001:db8::/32":        {"2001:db8:1::1", "2001:db9::"},
		"fe80::1":              {"fe80::1%eth0", "fe80::2"},
		"any":                  {"203.0.113.9", ""},
		"0.0.0.0/0":            {"2001:db8::1", ""},
		"::/0":                 {"192.0.2.1", ""},
	} {
		var p Prefix
		if err := p.UnmarshalText([]byte(text)); err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if !p.Contains(netip.MustParseAddr(c.in)) || c.out != "" && p.Contains(netip.MustParseAddr(c.out)) {
			t.Errorf("%s: %v", text, p)
		}
		again, _ := p.MarshalText()
		var q Prefix
		if err := q.UnmarshalText(again); err != nil || q != p && !q.any() {
			t.Errorf("%s: %s, %v", text, again, err)
		}
	}
	for _, text := range []string{"", "192.0.2", "192.0.2.0/33", "host", "fe80::1%eth0", "1.2.3.4/"} {
		if err := new(Prefix).UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q is taken", text)
		}
	}
	if (Prefix{}).Contains(netip.MustParseAddr("1.2.3.4")) {
		t.Error("the zero Prefix contains something")
	}
}
