package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
)

// refusing returns a script that refuses one topic.
func refusing(topic string) string {
	return fmt.Sprintf("hooks = {auth_on_publish = function(m) if m.topic == %q then return false end end}\n", topic)
}

func TestDeploy_ReplaceAndReturn(t *testing.T) {
	r := start(t, map[string]string{"a.lua": refusing("one")})
	f := func(what string, err error, one, two string) {
		t.Helper()
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if got := r.publish(alice, "one") + r.publish(alice, "two"); got != one+two {
			t.Errorf("%s: got %s, want %s%s", what, got, one, two)
		}
	}
	_, err := r.Deploy("a.lua", refusing("two"))
	f("deploy", err, "next", "deny")
	if changed, err := r.Deploy("a.lua", refusing("two")); changed || err != nil {
		t.Error("the same text again:", changed, err)
	}
	if old, err := r.Source("a.lua", true); old != refusing("one") || err != nil {
		t.Error("before:", old, err)
	}
	f("return", r.Revert("a.lua"), "deny", "next")
	f("and forth", r.Revert("a.lua"), "next", "deny")
	if _, err := r.Deploy("a.lua", "hooks = {"); err == nil || !strings.Contains(err.Error(), "a.lua:1") {
		t.Error("a syntax error:", err)
	}
	if _, err := r.Deploy("a.lua", "error('on purpose')"); err == nil {
		t.Error("a script that does not load was deployed")
	}
	f("after errors", nil, "next", "deny")
	if now, err := r.Source("a.lua", false); now != refusing("two") || err != nil {
		t.Error(now, err)
	}
	_, err = r.Deploy("b.lua", refusing("one"))
	f("a new one", err, "deny", "deny")
	f("is taken away", r.Revert("b.lua"), "next", "deny")
	if _, err := os.Stat(filepath.Join(r.dir, "b.lua")); !errors.Is(err, os.ErrNotExist) {
		t.Error("b.lua is still there:", err)
	}
	f("and comes back", r.Revert("b.lua"), "deny", "deny")
}

func TestDeploy_Refused(t *testing.T) {
	r := start(t, map[string]string{"a.lua": refusing("one"), "bundled/c.lua": refusing("two")}, func(c *Config) {
		c.Files = map[string]FileConfig{"c": {File: filepath.Join(c.BundledDir, "c.lua")}}
	})
	for name, want := range map[string]string{"../x.lua": "not a valid script name", "x_test.lua": "not a valid script name", ".x.lua": "not a valid script name", "x": "not a valid script name", "a\nb.lua": "not a valid script name", "bundled/c.lua": "is bundled with the broker", "a.lua": "is empty"} {
		if _, err := r.Deploy(name, "  "); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
	if err := r.Revert("a.lua"); err == nil || !strings.Contains(err.Error(), "no previous version") {
		t.Error(err)
	}
	// A symbolic link is kept, and its target replaced.
	if err := os.Rename(filepath.Join(r.dir, "a.lua"), filepath.Join(r.dir, "real")); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("real", filepath.Join(r.dir, "a.lua")); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Deploy("a.lua", refusing("three")); err != nil || r.publish(alice, "three") != "deny" {
		t.Error(err)
	}
	if to, err := os.Readlink(filepath.Join(r.dir, "a.lua")); to != "real" || err != nil {
		t.Error(to, err)
	}
}

// neighbours are the other nodes of a cluster. Those without a registry do not answer.
type neighbours map[string]*admin.Registry

func (n neighbours) Others() (names []string) {
	for _, name := range []string{"n2", "n3"} {
		if _, there := n[name]; there {
			names = append(names, name)
		}
	}
	return names
}

func (neighbours) Follow(context.Context, string, []string, io.Writer) error {
	return admin.ErrUnreachable
}

func (n neighbours) Run(ctx context.Context, node string, words []string) (admin.Result, error) {
	r := n[node]
	if r == nil {
		return nil, errors.New("it is down")
	}
	c, err := r.Parse(words)
	if err == nil {
		var res admin.Result
		if res, err = r.ExecuteLocal(ctx, c); err == nil {
			return res, nil
		}
	}
	return admin.Alert{err.Error()}, nil
}

// TestDeploy_AllOrNone: a script is deployed to all nodes that answer, or to none.
func TestDeploy_AllOrNone(t *testing.T) {
	rigs := []*rig{start(t, map[string]string{"a.lua": refusing("one")}), start(t, map[string]string{"a.lua": refusing("one")})}
	regs := make([]*admin.Registry, 2)
	for i, r := range rigs {
		regs[i] = admin.NewRegistry()
		if err := regs[i].Add(Commands(func() *Engine { return r.Engine })...); err != nil {
			t.Fatal(err)
		}
	}
	others := neighbours{"n2": regs[1]}
	regs[0].Join("n1", others)
	f := func(want string, words ...string) {
		t.Helper()
		c, err := regs[0].Parse(words)
		if err != nil {
			t.Fatal(err)
		}
		res, err := regs[0].Execute(t.Context(), c)
		got := fmt.Sprint(err)
		if err == nil {
			var b strings.Builder
			_ = admin.WriteJSON(&b, res)
			got = b.String()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%v:\n got %s\nwant %s", words[:3], got, want)
		}
	}
	deploy := func(want, text string) {
		t.Helper()
		f(want, "script", "deploy", "path=a.lua", "source="+text, "--all")
	}
	answers := func(want string) {
		t.Helper()
		if got := rigs[0].publish(alice, "two") + rigs[1].publish(alice, "two"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	deploy(`[{"node":"n1","result":"deployed"},{"node":"n2","result":"deployed"}]`, refusing("two"))
	answers("denydeny")
	f(`"result":"returned"`, "script", "revert", "path=a.lua", "--all")
	answers("nextnext")
	// If one node cannot write its file, no node uses the script.
	blocked := filepath.Join(rigs[1].dir, ".a.lua.before")
	if err := errors.Join(os.Remove(blocked), os.MkdirAll(filepath.Join(blocked, "x"), 0o700)); err != nil {
		t.Fatal(err)
	}
	deploy("not deployed; the previous version", refusing("two"))
	answers("nextnext")
	if err := os.RemoveAll(blocked); err != nil {
		t.Fatal(err)
	}
	deploy("not deployed anywhere", "hooks = {")
	f("a.lua:1", "script", "check", "path=a.lua", "source=hooks = {", "--syntax")
	f("syntax is valid", "script", "check", "path=a.lua", "source=error('not run')", "--syntax")
	others["n3"] = nil
	deploy(`{"node":"n3","result":"n3: no answer: it is down"}`, refusing("two"))
	answers("denydeny")
	f(`"note":"n3: no answer: it is down"`, "script", "show", "--format=json")
	f("deployed", "script", "deploy", "path=a.lua", "source="+refusing("three"), "--node=n2")
	f("a.lua differs: n1 ", "script", "show", "--format=json")
	f("unknown node", "script", "deploy", "path=a.lua", "source=x", "--node=n9")
}

// TestDeploy_Unwritable: if the broker may not write the folder, the error names a command that
// permits it, and that command works.
func TestDeploy_Unwritable(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "it's lua")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	p := &scriptFile{file: filepath.Join(dir, "a.lua")}
	for _, sealed := range []bool{false, true} {
		cause := error(&fs.PathError{Op: "open", Path: dir, Err: syscall.EACCES})
		if sealed {
			cause = &fs.PathError{Op: "open", Path: dir, Err: syscall.EROFS}
		}
		_, command, found := strings.Cut(unwritable(p, errors.Join(cause, nil)).Error(), "run as root: ")
		if !found || strings.Contains(command, "systemctl restart lunemq") != sealed {
			t.Errorf("%v: %s", cause, command)
		}
		if sealed { // what concerns systemd is for packaging/test
			continue
		}
		if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
			t.Errorf("%s: %v %s", command, err, out)
		}
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o770 {
			t.Errorf("%v %v", info.Mode(), err)
		}
	}
	if err := unwritable(p, errors.New("disk full")); strings.Contains(err.Error(), "root") {
		t.Error(err)
	}
}

// TestDeploy_Module: the scripts that require a module use its new version when Deploy returns, and can refuse it.
func TestDeploy_Module(t *testing.T) {
	r := start(t, map[string]string{"other.lua": refusing("other")})
	deploy := func(name, text string) error {
		_, err := r.Deploy(name, text)
		return err
	}
	refuses := func(topic string) {
		t.Helper()
		if got := r.publish(alice, topic); got != "deny" {
			t.Fatalf("%s: got %s", topic, got)
		}
	}
	if err := errors.Join(deploy("lib/rules.lua", refusing("one")), deploy("a.lua", `require("lib.rules")`)); err != nil {
		t.Fatal(err)
	}
	refuses("one")
	if err := deploy("lib/rules.lua", refusing("two")); err != nil {
		t.Fatal(err)
	}
	refuses("two")
	for want, err := range map[string]error{
		"lib/rules.lua:1":              deploy("lib/rules.lua", "return {"),
		"a.lua requires lib/rules.lua": deploy("lib/rules.lua", "error('on purpose')"),
		"not found":                    r.Undeploy("lib/rules.lua"),
		"not a valid script name":      deploy("lib/../../x.lua", "return 1"),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if text, err := r.Source("lib/rules.lua", false); err != nil || text != refusing("two") {
		t.Errorf("got %q, %v", text, err)
	}
	if err := r.Revert("lib/rules.lua"); err != nil {
		t.Fatal(err)
	}
	refuses("one")
	if err := errors.Join(r.Undeploy("a.lua"), r.Undeploy("lib/rules.lua")); err != nil || r.publish(alice, "one") != "next" {
		t.Errorf("after Undeploy: %v", err)
	}
}
