package operate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/conf"
)

// TestVerneMQImage_Deployments: set-ups modelled on public Compose files, Dockerfiles and Helm values keep their
// settings in our image, or the difference is reported.
func TestVerneMQImage_Deployments(t *testing.T) {
	type files = map[string]string
	const rules = "user meter\ntopic meters/#\n"
	imageACL, err := os.ReadFile(e2etest.Path("packaging", "image", "lunemq.acl"))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		files files
		env   string   // without DOCKER_VERNEMQ_
		want  []string // among the values and the problems; with "!" absent
	}{
		"chart with an ACL and a volume": {files{"vernemq/etc/vmq.acl": rules, "vernemq/data/meta": "", "vernemq/log/old": ""},
			"LISTENER__TCP__LOCALHOST=127.0.0.1:1883 KUBERNETES_LABEL_SELECTOR=a",
			[]string{"acl.acl_file=/vernemq/etc/vmq.acl", "data_dir=/vernemq/data/lunemq", "listener.tcp.default=10.1.2.3:1883", "retained messages are not read", "!error:"}},
		"files behind the link, and no variable for them": {files{"etc/vernemq/vmq.acl": rules, "etc/vernemq/vmq.passwd": ""}, "ACCEPT_EULA=yes",
			[]string{"acl.acl_file=/etc/vernemq/vmq.acl", "passwd.password_file=/etc/vernemq/vmq.passwd", "!error:"}},
		"derived image with a local file": {files{"vernemq/etc/site.acl": rules,
			"etc/vernemq/vernemq.conf.local": "listener.tcp.plant = ###IPADDRESS###:1884\nvmq_acl.acl_file = ./etc/site.acl\n"}, "ALLOW_ANONYMOUS=on USER_GUEST=x",
			[]string{"allow_anonymous=off", "!passwd.user.guest", "!listener.ws.default=", "!listener.tcp.default=", "listener.tcp.plant=10.1.2.3:1884",
				"acl.acl_file=/vernemq/etc/site.acl", "the variable is ignored", "!error:"}},
		"gateway with a bridge in conf.d": {files{"vernemq/etc/conf.d/up.conf": "vmq_bridge.tcp.up = 10.0.0.9:1883\nvmq_bridge.tcp.up.topic.1 = * out 1\n"},
			"PLUGINS__VMQ_BRIDGE=on VMQ_BRIDGE__TCP__UP=10.0.0.9:1883", []string{"bridge.tcp.up.topic.1=", "!error:"}},
		"database login with a changed script": {files{"vernemq/share/lua/auth/mysql.lua": ""},
			"PLUGINS.vmq_diversity=on PLUGINS.vmq_acl=off VMQ_DIVERSITY.auth_mysql.enabled=on VMQ_DIVERSITY.mysql.password_hash_method=md5",
			[]string{"script.auth_mysql.script=/vernemq/share/lua/auth/mysql.lua", "script.script_dir=/vernemq/share/lua", "plugins.acl=off", "!error:"}},
		"webhooks, and a port for metrics": {nil, "PLUGINS__VMQ_WEBHOOKS=on VMQ_WEBHOOKS__IN__HOOK=auth_on_register " +
			"VMQ_WEBHOOKS__IN__ENDPOINT=http://auth/in LISTENER__HTTP__METRICS=0.0.0.0:8888", []string{"!listener.http.default=", "topic_max_depth=10\n", "!error:"}},
		"mounted directory without variables": {files{"vernemq/etc/vernemq.conf": "max_client_id_size = 23\n", "vernemq/etc/vmq.acl": rules, "vernemq/etc/vm.args": ""}, "",
			[]string{"compatibility=vernemq", "max_client_id_size=23", "acl.acl_file=/vernemq/etc/vmq.acl", "vm.args: warning", "!in place of a vmq.acl", "!error:"}},
		"contradiction": {files{"vernemq/etc/conf.d/a.conf": "allow_anonymous = off\n"}, "ALLOW_ANONYMOUS=on", []string{"a.conf:1: error:"}},
		"Erlang terms":  {files{"vernemq/etc/advanced.config": "[]."}, "", []string{"advanced.config: error:"}},
		"existing data": {files{"vernemq/data/meta": "", "var/lib/lunemq/lock": ""}, "", []string{"data_dir=/var/lib/lunemq", "the volume is not used"}},
		"VerneMQ's package on the same machine": {files{"etc/vernemq/vmq.acl": rules, "etc/vernemq/vernemq.conf": "allow_anonymous = on\n"}, "",
			[]string{"acl.acl_file=/etc/lunemq/lunemq.acl", "vmq.acl: warning:", "allow_anonymous=off", "!error:"}},
		"ACL behind the link, without variables": {files{"etc/vernemq/vmq.acl": rules, "etc/lunemq/lunemq.acl": string(imageACL)}, "",
			[]string{"vmq.acl: error:"}},
		"configuration behind the link, without variables": {files{"etc/vernemq/vernemq.conf": "vmq_acl.acl_file = /site.acl\n", "etc/lunemq/lunemq.acl": string(imageACL)}, "",
			[]string{"vernemq.conf: error:"}},
		"mounted directory without an ACL": {files{"vernemq/etc/vernemq.conf": "allow_anonymous = off\n", "etc/lunemq/lunemq.acl": string(imageACL)}, "",
			[]string{"etc: error: the directory has no vmq.acl"}},
		"mounted directory with only passwords": {files{"etc/vernemq/vmq.passwd": "", "etc/lunemq/lunemq.acl": string(imageACL),
			"proc/self/mountinfo": "2 1 8:1 /site /etc/vernemq rw\n"}, "ACCEPT_EULA=yes", []string{"error: the directory has no vmq.acl"}},
		"one mounted file beside the shipped ACL": {files{"vernemq/etc/vernemq.conf": "allow_anonymous = off\n", "etc/lunemq/lunemq.acl": string(imageACL),
			"proc/self/mountinfo": "2 1 8:1 /site.conf /vernemq/etc/vernemq.conf rw\n"}, "", []string{"in place of a vmq.acl", "!error:"}},
		"two different ACL files": {files{"vernemq/etc/vmq.acl": "topic #\n", "etc/vernemq/vmq.acl": rules}, "ACCEPT_EULA=yes",
			[]string{"etc/vernemq/vmq.acl: error:"}},
		"two ACL files, and a choice": {files{"vernemq/etc/vmq.acl": "topic #\n", "etc/vernemq/vmq.acl": rules}, "VMQ_ACL__ACL_FILE=/vernemq/etc/vmq.acl",
			[]string{"!error:"}},
		"one ACL file in both places": {files{"vernemq/etc/vmq.acl": rules, "etc/vernemq/vmq.acl": rules}, "",
			[]string{"!error:"}},
	} {
		t.Run(name, func(t *testing.T) {
			src := conf.Sources{File: e2etest.Path("packaging", "image", "lunemq.conf"), Root: t.TempDir(), Env: []string{"DOCKER_IP_ADDRESS=10.1.2.3"}}
			for path, text := range c.files {
				path = filepath.Join(src.Root, path)
				if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, []byte(text), 0o600) != nil {
					t.Fatal("cannot write", path)
				}
			}
			for v := range strings.FieldsSeq(c.env) {
				src.Env = append(src.Env, "DOCKER_VERNEMQ_"+v)
			}
			res, err := e2etest.Program().Load(src)
			if err != nil {
				t.Fatal(err)
			}
			got := fmt.Sprintln(res.Problems, e2etest.Program().Warnings(res))
			for _, v := range res.Values() {
				got += v.Key + "=" + strings.TrimPrefix(v.Value, src.Root) + "\n"
			}
			for _, want := range c.want {
				if text, absent := strings.CutPrefix(want, "!"); strings.Contains(got, text) == absent {
					t.Errorf("want %q; problems: %v", want, res.Problems)
				}
			}
		})
	}
}

func TestVerneMQScripts_CheckFollowsRequire(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a.lua": `require "lib/outer"`, "b.lua": `require "lib.inner"`, "lib/outer.lua": `return require("lib.inner")`,
		"lib/inner.lua": `function f() require "lib/outer" redis.cmd("p", "MULTI") end`, "lib/unused.lua": `redis.cmd("p", "MULTI")`,
	} {
		if os.MkdirAll(filepath.Join(dir, "lib"), 0o700) != nil || os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) != nil {
			t.Fatal("cannot write", name)
		}
	}
	res, err := e2etest.Program().Load(conf.Sources{Set: []string{"plugins.lua=on", "script.script_dir=" + dir}})
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(e2etest.Program().Warnings(res)); strings.Count(got, "MULTI") != 1 || !strings.Contains(got, "inner.lua:1") {
		t.Errorf("want one warning about inner.lua; got %s", got)
	}
}
