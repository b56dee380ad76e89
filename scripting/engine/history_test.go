package engine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker/admin"
)

func (r *rig) registry() *admin.Registry {
	r.t.Helper()
	reg := admin.NewRegistry()
	if err := reg.Add(Commands(func() *Engine { return r.Engine })...); err != nil {
		r.t.Fatal(err)
	}
	return reg
}

// says fails the test unless the answer of "script WORDS" in JSON, or its error, contains want.
func says(t *testing.T, reg *admin.Registry, want string, words ...string) {
	t.Helper()
	c, err := reg.Parse(append([]string{"script"}, words...))
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	if res, err := reg.Execute(t.Context(), c); err != nil {
		got.WriteString(err.Error())
	} else {
		_ = admin.WriteJSON(&got, res)
	}
	if !strings.Contains(got.String(), want) {
		t.Errorf("%.2q:\n got %s\nwant %s", words, got.String(), want)
	}
}

func hashRefusing(topic string) string { return hashOf([]byte(refusing(topic))) }

func TestDeploy_IfHash(t *testing.T) {
	r := start(t, map[string]string{"a.lua": refusing("one")})
	reg := r.registry()
	deploy := func(want, name, topic, bases string) {
		t.Helper()
		says(t, reg, want, "deploy", "path="+name, "source="+refusing(topic), "--if-hash="+bases)
	}
	deploy(`"deployed"`, "a.lua", "two", hashRefusing("one"))
	deploy(`"unchanged"`, "a.lua", "two", hashRefusing("one")) // a retry
	for _, bases := range []string{hashRefusing("one"), "none", ""} {
		deploy("conflict: a.lua is now version "+hashRefusing("two"), "a.lua", "three", bases)
	}
	deploy("conflict: b.lua does not exist", "b.lua", "three", hashRefusing("one"))
	r.expect(alice, "three", "next")
	deploy(`"deployed"`, "b.lua", "three", "none")

	var winners atomic.Int32
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			if changed, _ := r.Deploy("a.lua", refusing(fmt.Sprint(i)), hashRefusing("two")); changed {
				winners.Add(1)
			}
		})
	}
	if all.Wait(); winners.Load() != 1 {
		t.Errorf("%d deployments from the same version have succeeded", winners.Load())
	}
}

// TestDeploy_IfHashOnAllNodes: a newer version on any node stops the deployment on all of them.
func TestDeploy_IfHashOnAllNodes(t *testing.T) {
	one, two := start(t, map[string]string{"a.lua": refusing("one")}), start(t, map[string]string{"a.lua": refusing("newer")})
	reg := one.registry()
	reg.Join("n1", neighbours{"n2": two.registry()})
	words := []string{"deploy", "path=a.lua", "source=" + refusing("mine"), "--all"}
	says(t, reg, "not deployed anywhere: n2: scripting: conflict", append(words, "--if-hash="+hashRefusing("one"))...)
	one.expect(alice, "one", "deny")
	says(t, reg, `{"node":"n2","result":"deployed"}`, append(words, "--if-hash="+hashRefusing("one")+","+hashRefusing("newer"))...)
	says(t, reg, `{"node":"n2","result":"deployed"}`, "rollback", "path=a.lua", "version="+hashRefusing("one"), "--all")
	two.expect(alice, "one", "deny") // it never had this version
}

func TestHistory(t *testing.T) {
	r := start(t, map[string]string{"a.lua": refusing("copied")})
	reg := r.registry()
	says(t, reg, `[{"hash":"`+hashRefusing("copied"), "history", "path=a.lua")
	says(t, reg, "deployed", "deploy", "path=a.lua", "source="+refusing("one"))
	says(t, reg, "on purpose", "deploy", "path=a.lua", "source=error('on purpose')")
	says(t, reg, "removed", "undeploy", "path=a.lua")
	if list, current, err := r.revisions("a.lua"); len(list) != 2 || current || err != nil {
		t.Errorf("got %v, %t, %v", list, current, err)
	}
	says(t, reg, `"status":"absent"`, "files")
	says(t, reg, "copied", "source", "path=a.lua", "--version="+hashRefusing("copied"))
	says(t, reg, "has no version", "rollback", "path=a.lua", "version=../../a.lua")
	says(t, reg, "conflict", "rollback", "path=a.lua", "version="+hashRefusing("copied"), "--if-hash="+hashRefusing("one"))
	says(t, reg, "deployed", "rollback", "path=a.lua", "version="+hashRefusing("copied"))
	r.expect(alice, "copied", "deny")
	for i := range maxVersions + 1 {
		says(t, reg, "deployed", "deploy", "path=lib/m.lua", "source="+refusing(fmt.Sprint(i)))
	}
	list, _, err := r.revisions("lib/m.lua")
	if len(list) != maxVersions || list[0].hash != hashRefusing(fmt.Sprint(maxVersions)) || list[maxVersions-1].hash != hashRefusing("1") {
		t.Errorf("got %v, %v", list, err)
	}
}

func TestDisable(t *testing.T) {
	r := start(t, map[string]string{"a.lua": `require("lib.rules")`, "lib/rules.lua": refusing("one"), "set.lua": "hooks = {}"}, func(c *Config) {
		c.Files = map[string]FileConfig{"set": {File: filepath.Join(c.Dir, "set.lua")}}
	})
	reg := r.registry()
	says(t, reg, `"used_by":"a.lua"`, "files", "path=lib/rules.lua")
	says(t, reg, "a.lua requires lib/rules.lua", "disable", "path=lib/rules.lua")
	says(t, reg, `"status":"loaded"`, "files", "path=a.lua")
	says(t, reg, "script.set.file", "disable", "path=set.lua")
	says(t, reg, "script.set.file", "undeploy", "path=set.lua")
	says(t, reg, "unknown script", "disable", "path=typo.lua")
	r.expect(alice, "one", "deny")

	says(t, reg, `"disabled"`, "disable", "path=a.lua")
	says(t, reg, `"deployed"`, "deploy", "path=a.lua", `source=require("lib.rules") -- changed`)
	says(t, reg, "is disabled", "load", "path=a.lua")
	says(t, reg, `"path":"a.lua","status":"disabled"`, "show")
	r.expect(alice, "one", "next")
	restarted := start(t, nil, func(c *Config) { c.Dir = r.dir })
	restarted.logged("the script is disabled")
	restarted.expect(alice, "one", "next")

	says(t, reg, `"disabled"`, "disable", "path=lib/rules.lua")
	says(t, reg, "rules.lua is disabled", "enable", "path=a.lua")
	says(t, reg, `"status":"disabled"`, "files", "path=a.lua")
	if active := r.alarms.Active(); len(active) > 0 {
		t.Errorf("a refused command has left the alarms %v", active)
	}
	says(t, reg, `"enabled"`, "enable", "path=lib/rules.lua")
	says(t, reg, `"enabled"`, "enable", "path=a.lua")
	r.expect(alice, "one", "deny")

	says(t, reg, `"disabled"`, "disable", "path=a.lua")
	says(t, reg, `"removed"`, "undeploy", "path=a.lua")
	if _, err := os.Stat(markerPath(filepath.Join(r.dir, "a.lua"))); !errors.Is(err, os.ErrNotExist) {
		t.Error("the marker of a deleted script is still there:", err)
	}
}

// TestFiles_Bundled: a bundled module that a script uses can be read, but not edited.
func TestFiles_Bundled(t *testing.T) {
	files := map[string]string{"own/a.lua": `require("lib.rules")`, "bundled/lib/rules.lua": refusing("one")}
	reg := start(t, files, func(c *Config) { c.Dir = filepath.Join(c.Dir, "own") }).registry()
	says(t, reg, `"editable":false,"used_by":"a.lua"`, "files", "path=lib/rules.lua")
	says(t, reg, "auth_on_publish", "source", "path=lib/rules.lua")
}

func TestLint(t *testing.T) {
	reg := start(t, nil).registry()
	says(t, reg, `"line":2,"severity":"error"`, "lint", "path=a.lua", "source=x = 1\ny = = 2")
	says(t, reg, `"line":1,"severity":"warning","problem":"os.execute`, "lint", "path=a.lua", "source=os.execute('x')")
	says(t, reg, `"line":null,"severity":"error"`, "lint", "path=a.json", "source={")
	says(t, reg, `"table":[]`, "lint", "path=a.lua", "source=error('not run')")
}
