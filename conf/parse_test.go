package conf

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	text := "\ufeff# comment\r\n\r\na.b = c\r\n\td=e=f #g ## h\nempty =\nhash = a#b\nquoted = 'a #b' # c\nno blank=x ## y\nbad line\n=\nq = [{a, true}]\nlast = 1\ncomment =  # only\n\xff = 1\n include  conf.d/*.conf # all\ninclude =x\ninclude"
	entries, problems := Parse(Origin{Kind: FromFile, File: "f"}, []byte(text))
	var got []string
	for _, e := range entries {
		got = append(got, fmt.Sprintf("%d:%d %s=%s", e.Origin.Line, e.Column, e.Key, e.Value))
	}
	want := []string{"3:1 a.b=c", "4:2 d=e=f", "5:1 empty=", "6:1 hash=a", "7:1 quoted=a #b", "11:1 q=[{a, true}]", "12:1 last=1", "13:1 comment=", "16:1 include=x"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	got = nil
	for _, p := range problems {
		got = append(got, fmt.Sprintf("%d:%d %s", p.Line, p.Column, p.Text))
		if (p.Severity == Warning) != (p.Line == 6) {
			t.Errorf("got %s", p)
		}
	}
	want = []string{`6:1 the value of "hash" is cut off at the #`, `8:1 the text before = is not a setting name: ' ' is not allowed in it`, `9:1 the line is not an assignment`,
		`10:1 the text before = is not a setting name: a part between two dots is empty`, "14:1 the line is not UTF-8",
		`15:2 this file cannot include others`, `17:1 the line is not an assignment`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestParse_Quotes: a value in quotes may go over several lines. What begins with a quote and has none at
// its end is no such value.
func TestParse_Quotes(t *testing.T) {
	for text, want := range map[string]string{
		"a = 'x # y\n\tz' # c\nb = 1":                       `a="x # y\n\tz"@1 b="1"@3`,
		"a = '\r\nx\r\n'\r\nb = 1\r\n":                      `a="\r\nx\r\n"@1 b="1"@4`,
		"a = '''\n  it's\n\n# 1\ninclude x\n'''\nb = 1":     `a="  it's\n\n# 1\ninclude x"@1 b="1"@7`,
		"a = '''x'''\nb = '''\n'''\nc = '''''' # c\nd = ''": `a="x"@1 b=""@2 c=""@4 d=""@5`,
		"a = 'x\nb = 1":                                   `a="'x"@1 b="1"@2 1: warning: the single quote before the value of "a" is part of it`,
		"a = 'x\nb = 'y'\nc = 1":                          `c="1"@3 1: error: the value of "a" has no closing quote`,
		"a = '''x\nb = 1":                                 `b="1"@2 1: error: the value of "a" has no closing quote`,
		"a = '''x\ny ''' z\n'''\nb = 1":                   `b="1"@4 1: error: the value of "a" has no closing quote 3: error: the line is not an assignment`,
		"# a = 'x\nb = 'y'":                               `b="y"@2`,
		"\xff\xfea\x00=\x00<\xd8\x00\xdf\n\x00b\x00=\x00": `a="🌀"@1 b=""@2`,
		"\xfe\xff\x00a\x00=\x001":                         `a="1"@1`,
		"\xff\xfe\x00\x00a\x00\x00\x00=\x00\x00\x00":      `a=""@1`,
		"\x00\x00\xfe\xff\x00\x00\x00a\x00\x00\x00=":      `a=""@1`,
	} {
		entries, problems := Parse(Origin{}, []byte(text))
		var got []string
		for _, e := range entries {
			got = append(got, fmt.Sprintf("%s=%q@%d", e.Key, e.Value, e.Origin.Line))
		}
		for _, p := range problems {
			got = append(got, fmt.Sprintf("%d: %s: %s", p.Line, p.Severity, p.Text))
		}
		if s := strings.Join(got, " "); s != want {
			t.Errorf("%q:\ngot  %s\nwant %s", text, s, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("a = b # c\n d")
	f.Add("a =\f# c\nb = c\u00a0# d")
	f.Add("a = 'b\n' # c\nb = '''\nc'\n'''\nd\\.e = '")
	f.Add("listener.tcp.x = [::1]:1\r\nlistener.tcp.x.mountpoint=")
	s := sample(f)
	f.Fuzz(func(t *testing.T, text string) {
		entries, _ := Parse(Origin{}, []byte(text))
		for _, e := range entries {
			text, ok := writeValue(e.Value)
			if back, bad := Parse(Origin{}, []byte(e.Key+" = "+text)); !ok || len(bad) != 0 || len(back) != 1 || back[0].Key != e.Key || back[0].Value != e.Value {
				t.Errorf("%q = %q does not read back: %v %v", e.Key, e.Value, back, bad)
			}
		}
		if strings.Contains(text, "include") {
			return // it would search the folders of this machine
		}
		src := Sources{File: "f", ReadFile: files(map[string]string{"f": text})}
		res, err := s.Load(src)
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range res.Values() {
			if got, ok := res.Get(v.Key); !ok || got.Value != v.Value {
				t.Errorf("Get(%q) = %+v, %v", v.Key, got, ok)
			}
		}
	})
}

func TestPersist(t *testing.T) {
	path := filepath.Join(t.TempDir(), RuntimeFile)
	check := func(want string, assign ...string) {
		t.Helper()
		if err := Persist(path, assign...); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(path)
		if err != nil || !strings.HasSuffix(string(got), "file.\n"+want) {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	check("a = 1\nb = x=y\n", "a=1", "b=x=y")
	check("b = x=y\na = 2\n", "a=2")
	check("b = x=y\na = 'x # y'\n", "a=x # y")
	check("b = x=y\na = '\"x\"'\n", `a="x"`)
	check("b = x=y\na = 'x\ny'\n", "a=x\ny")
	check("b = x=y\na = '''\n'x' # y\n'''\n", "a='x' # y")
	check("b = x=y\na = 2\n", "a=2")
	for _, assign := range []string{"a='''x''' # y", "b"} {
		if err := Persist(path, assign); err == nil {
			t.Errorf("%q: no error", assign)
		}
	}
	check("b = x=y\na = 2\n")
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got mode %v, %v", info.Mode(), err)
	}
	if list, _ := filepath.Glob(path + ".*"); len(list) != 0 {
		t.Errorf("left behind: %v", list)
	}
	if err := Persist(filepath.Join(path, "x"), "a=1"); err == nil {
		t.Error("no error where there is no folder")
	}
}

// The shipped files hold what the documentation says of them.
func TestShipped(t *testing.T) {
	text, err := os.ReadFile("quickstart.conf")
	if err != nil {
		t.Fatal(err)
	}
	entries, problems := Parse(Origin{}, text)
	got := map[string]string{}
	for _, e := range entries {
		got[e.Key] = e.Value
	}
	want := map[string]string{
		"listener.tcp.default": "127.0.0.1:1883", "listener.ws.default": "127.0.0.1:8083", "listener.http.default": "127.0.0.1:8888", "allow_anonymous": "on", "systree_mosquitto_names": "on",
		"data_dir": "data", "admin.socket": "data/admin.sock", "plugins.passwd": "off", "plugins.acl": "on",
		"acl.acl_file":      "conf/quickstart.acl",
		"script.script_dir": "data/lua", "script.bundled_dir": "scripts",
	}
	if fmt.Sprint(got) != fmt.Sprint(want) || len(problems) != 0 {
		t.Errorf("quickstart.conf: got %v, %v", got, problems)
	}
	for file, rules := range map[string]int{"quickstart.acl": 3, "lunemq.acl": 0, "lunemq.passwd": 0} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
				n++
			}
		}
		if n != rules {
			t.Errorf("%s: got %d rules, want %d", file, n, rules)
		}
	}
}
