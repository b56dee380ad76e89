//go:build integration

package dashboard

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

func init() {
	tasks = append(tasks,
		task{name: "script editor", run: useCodeMirror},
		task{name: "script plain editor", run: usePlainEditor},
		task{name: "script grants", run: tellChangeFromGrant},
		task{name: "script modules", run: useModules})
}

// guardScript returns a script for the topics below editor/ that refuses one of them. It fails in line 8 for the payload "boom".
func guardScript(comment, closed string) string {
	return fmt.Sprintf(`-- %s
topic_filters = { "editor/#" }

local function check(m)
  if m.topic == %q then return false end

  if m.payload == "boom" then
    return m.nothing.here
  end
  log.info("seen " .. m.topic)
  return { payload = m.payload:upper() }
end

hooks = { auth_on_publish_m5 = check }
`, comment, closed)
}

// scriptPage drives the page of one script, with either editor.
type scriptPage struct {
	*site
	t      *testing.T
	name   string
	client *brokertest.Client
}

func newScriptPage(t *testing.T, s *site, name string) *scriptPage {
	c, _ := s.connect(t, packet.Connect{ClientID: "editor-client", CleanStart: true})
	return &scriptPage{s, t, name, c}
}

// codeMirror is the shadow root of CodeMirror, and sourceField the editable element of either editor.
const (
	codeMirror  = `document.querySelector(".code-editor")?.shadowRoot`
	sourceField = `(` + codeMirror + `?.querySelector(".cm-content") ?? document.querySelector(".editor textarea"))`
)

func (p *scriptPage) holds(what, expression string) {
	p.t.Helper()
	p.Until(what, func() bool { return e2etest.Eval[bool](p.Browser, "Boolean("+expression+")") })
}

func (p *scriptPage) shows(text string) {
	p.t.Helper()
	p.holds("the editor has "+text, fmt.Sprintf(`(%s?.value ?? %[1]s?.textContent)?.includes(%q)`, sourceField, text))
}

// write pastes a text over the editor's.
func (p *scriptPage) write(text string) {
	p.t.Helper()
	p.holds("the editor is open", sourceField)
	e2etest.Eval[bool](p.Browser, fmt.Sprintf(`{ const field = %s, text = %q; field.focus();
		if (field.select) {
			field.select();
			document.execCommand("insertText", false, text);
		} else {
			field.dispatchEvent(new KeyboardEvent("keydown", { key: "a", ctrlKey: true }));
			const clipboardData = new DataTransfer();
			clipboardData.setData("text/plain", text);
			field.dispatchEvent(new ClipboardEvent("paste", { clipboardData }));
		} true }`, sourceField, text))
}

// marks waits until the problem list has a text at a line, and the editor marks that line, which contains code.
func (p *scriptPage) marks(line int, code, text string) {
	p.t.Helper()
	p.Sees(".problems", fmt.Sprint("Line ", line), text)
	p.holds("the line is marked", fmt.Sprintf(`%s?.querySelector(".cm-lintRange-error")?.closest(".cm-line").textContent.includes(%q) ||
		document.querySelector(".numbers .bad")?.textContent === "%d"`, codeMirror, code, line))
}

func (p *scriptPage) publish(topic, payload string) mqtt.ReasonCode {
	return p.client.Publish(packet.Publish{Topic: topic, Payload: []byte(payload), QoS: mqtt.AtLeastOnce})
}

func (p *scriptPage) refuses(topic string, want bool) {
	p.t.Helper()
	if code := p.publish(topic, "x"); code.IsError() != want {
		p.t.Fatalf("a message to %s got %v", topic, code)
	}
}

// confirm presses a button, and then that of its dialog.
func (p *scriptPage) confirm(button string) {
	p.t.Helper()
	p.Button(button)
	p.finish()
}

func (p *scriptPage) finish() {
	p.t.Helper()
	p.Submit()
	p.Counts("dialog", 0)
}

func (p *scriptPage) reload() {
	p.t.Helper()
	p.Do(chromedp.Reload())
	p.Sees("#state", "running")
}

// create writes a new script with a syntax error, corrects it, and reloads the page.
func (p *scriptPage) create() {
	p.Visit("#/scripts")
	p.Click(`a[href="#/script"]`)
	p.Fill("[name=path]", p.name)
	p.write("local a = 1\nlocal b = = 2\n")
	p.marks(2, "local b", p.name+":2")
	p.write(guardScript("Guards the topics of the editor.", "editor/one"))
	p.reload()
	p.shows("editor/one")
	if got := p.Value("[name=path]"); got != p.name {
		p.t.Errorf("the file name is %q after a reload", got)
	}
}

func (p *scriptPage) deployNew() {
	p.Button("Deploy")
	p.Sees("dialog .diff", "editor/one")
	p.finish()
	p.Sees(".name .bar", p.name, "loaded")
	p.refuses("editor/one", true)
}

// resolveConflict changes the script while a colleague deploys another change, and merges both.
func (p *scriptPage) resolveConflict(shot string) {
	p.write(guardScript("Guards the topics of the editor.", "editor/two"))
	p.Sees(".draft-status", "Draft saved")
	p.admin(p.t, "script", "deploy", "path="+p.name, "source="+guardScript("Reviewed by a colleague.", "editor/one"), "--all")
	p.reload()
	p.shows("editor/two")
	p.Button("Deploy")
	p.Sees("dialog del", "editor/one")
	p.Sees("dialog ins", "editor/two")
	p.Submit()
	p.Sees("dialog .problem", "conflict: "+p.name+" is now version")
	p.inspect(shot)
	p.refuses("editor/two", false)
	p.Button("Cancel")
	p.Sees(".conflict", "Another version")
	p.Button("Review")
	p.Sees("dialog ins", "Reviewed by a colleague.")
	p.Audit()
	p.finish()
	p.shows("Reviewed by a colleague.")
	p.confirm("Deploy")
	p.Sees(".draft-status", "Deployed.")
	p.refuses("editor/two", true)
	if got := p.admin(p.t, "script", "source", "path="+p.name); !strings.Contains(got, guardScript("Reviewed by a colleague.", "editor/two")) {
		p.t.Errorf("the merged script is\n%s", got)
	}
}

// complete types the beginning of a name, and waits for a completion.
func (p *scriptPage) complete(typed, want string) {
	p.t.Helper()
	p.write("hooks = { auth_on_publish = function(m)\n")
	p.Do(chromedp.KeyEvent(typed))
	p.holds(want+" is offered", fmt.Sprintf(`%s.querySelector(".cm-tooltip-autocomplete")?.textContent.includes(%q)`, codeMirror, want))
}

// useCodeMirror takes a script from its first draft to its deletion.
func useCodeMirror(t *testing.T, s *site) {
	p := newScriptPage(t, s, "guard.lua")
	p.Visit("#/script")
	p.holds("CodeMirror highlights Lua; if not, run make dashboard build", codeMirror+`?.querySelector(".tok-keyword")`)
	p.write("list = [=[[1, 2]]=] return list")
	p.holds("code follows a long string", codeMirror+`.querySelector(".tok-keyword")?.textContent === "return"`)
	p.complete("m.pay", "payload")
	p.complete("json.de", "decode")
	p.Screenshot("script-completion")
	p.create()

	// No script has the hook yet, and in the cluster the client is on another node.
	p.Fill("[name=topic]", "editor/#")
	p.Button("Capture live events")
	p.Until("a live event has run", func() bool {
		p.publish("editor/login", `{"user":"ann","password":"hunter2"}`)
		return strings.Contains(p.Text(".trial-results"), "seen editor/login")
	})
	p.Button("Stop capturing")
	p.Sees(".trial-results", `{"user":"ann","password":"not recorded"}`, "change and pass", `{"USER":"ANN"`)
	if events := p.Value(".trial textarea"); strings.Contains(events, "hunter2") {
		t.Error("the events have a password:", events)
	}
	p.deployNew()

	p.publish("editor/x", "boom")
	p.marks(8, "m.nothing", "Deployed version")
	p.Sees(`section[aria-label="Recent errors"]`, "guard.lua:8", "editor-client")
	p.holds("the hook has calls, errors and a latency",
		`[...document.querySelectorAll('[aria-label="Hooks"] tbody tr')].some((row) => /auth_on_publish_m5.*\s2\s+1\s+[\d.]+ [µm]?s\s/.test(row.innerText))`)
	p.record()

	p.write(guardScript("Guards the topics of the editor.", "editor/two"))
	event := `{"hook":"auth_on_publish_m5","client_id":"pump-7","topic":"editor/%s","payload":%q}` + "\n"
	p.Fill(".trial textarea", fmt.Sprintf(event+event+event, "one", "start", "two", "stop", "three", "boom"))
	p.Button("Run")
	p.Sees(".trial-results", "START", "deployed version: refuse", "deployed version: change and pass", "guard.lua:8")
	p.marks(8, "m.nothing", "Test")
	if got := e2etest.Eval[[]string](p.Browser, `{ const o = new ReportingObserver(() => {}, { types: ["csp-violation"], buffered: true });
		o.observe(); o.takeRecords().map((r) => r.body.effectiveDirective) }`); len(got) > 0 {
		t.Error("the editor violates the Content-Security-Policy:", got)
	}
	p.inspect("script")
	p.Size(1440, 1700, "light")
	p.Screenshot("script-whole")
	p.Size(1440, 900, "light")
	p.resolveConflict("script-conflict")

	p.Counts(`[aria-label="Versions"] tbody tr`, 3)
	p.Click(`[aria-label="Versions"] tbody tr:last-child button`)
	p.Sees("dialog ins", "Guards the topics")
	p.Audit()
	p.finish()
	p.refuses("editor/one", true)
	p.shows("editor/one")

	p.Button("Disable")
	p.Audit()
	p.finish()
	p.Sees(".name .badge", "disabled")
	p.refuses("editor/one", false)
	p.confirm("Enable")
	p.refuses("editor/one", true)
	p.confirm("Delete")
	p.Sees("main", "The file does not exist")
	p.refuses("editor/one", false)
}

// record records calls of the deployed script, which are those on the node of the dashboard.
func (p *scriptPage) record() {
	c, _ := brokertest.Connect(p.t, p.node.Ready["tcp.default"], packet.Connect{Version: mqtt.V5, ClientID: "editor-local", CleanStart: true})
	p.Button("Clear")
	p.Button("Record calls for 10 s")
	p.Until("recorded calls have run", func() bool {
		for range 10 {
			c.Publish(packet.Publish{Topic: "editor/one", QoS: mqtt.AtLeastOnce})
		}
		return strings.Contains(p.Text(".trial-output"), "editor-local")
	})
	p.Sees(".trial-output", "refuse: ")
}

// tellChangeFromGrant looks at a script that rewrites one topic and grants another, in the dry run and the access test.
func tellChangeFromGrant(t *testing.T, s *site) {
	const unchecked = "the rewritten topic is not checked against the ACL"
	p := newScriptPage(t, s, "grants.lua")
	p.Visit("#/script")
	p.Fill("[name=path]", p.name)
	p.write(`hooks = { auth_on_publish = function(m)
  if m.topic == "grants/old" then return { topic = "grants/new" } end
  if m.topic == "grants/open" then return true, { retain = false } end
end }
`)
	event := `{"hook":"auth_on_publish","client_id":"pump-7","topic":"grants/%s"}` + "\n"
	p.Fill(".trial textarea", fmt.Sprintf(event+event+event, "old", "open", "other"))
	p.Button("Run")
	p.Sees(".trial-output", "grant: 1, change and pass: 1, pass: 1")
	p.Sees(".trial-results tbody tr:nth-child(1)", "change and pass", "the ACL decides", unchecked, "grants/new")
	p.Sees(".trial-results tbody tr:nth-child(2)", "granted: the ACL is skipped")
	p.Audit()
	p.Size(1440, 1300, "light")
	p.Screenshot("script-grants")
	p.Button("Clear")
	p.confirm("Deploy")
	p.Sees(".name .bar", p.name, "loaded")
	page := e2etest.Eval[string](p.Browser, "location.hash")

	p.Visit("#/access/test")
	p.Counts(".access-test", 1)
	ask := func(topic string, want ...string) {
		t.Helper()
		p.Fill("[name=topic]", topic)
		p.Click("main button[type=submit]:not([aria-disabled])")
		p.Sees("main .verdict", want...)
	}
	ask("grants/open", "Yes, this client may publish", "granted by script grants.lua")
	ask("grants/old", "Yes, this client may publish", "grants.lua:2 changes the request, but does not grant it", "grants/new", unchecked)
	p.Screenshot("access-test-changed")
	p.Visit(page)
	p.Sees(".name .bar", p.name, "loaded")
	p.confirm("Delete")
}

// usePlainEditor: a broker that was built without the bundle still has drafts, diffs and conflicts.
func usePlainEditor(t *testing.T, s *site) {
	target, err := url.Parse(s.url)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/", httputil.NewSingleHostReverseProxy(target))
	mux.HandleFunc("/page/codemirror.js", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/javascript")
		_, _ = io.WriteString(w, "export {};\n")
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	defer server.CloseClientConnections()
	plain := *s
	plain.url = server.URL
	plain.logIn("mgmt")

	p := newScriptPage(t, &plain, "plain.lua")
	p.create()
	p.Counts(".editor textarea", 1)
	p.deployNew()
	p.resolveConflict("script-plain-conflict")
	p.Keys(".editor textarea", kb.End+"-- unwanted")
	p.inspect("script-plain")
	p.confirm("Discard draft")
	p.Counts(".draft-bar button[hidden]", 1)
	p.confirm("Delete")
	p.refuses("editor/two", false)
	checkMerge(p)
}

// checkMerge checks the three-way merge with texts of one letter per line.
func checkMerge(p *scriptPage) {
	for _, tt := range [][4]string{
		{"abcde", "Xbcde", "abcdY", "XbcdY"}, {"abc", "ac", "ac", "ac"}, {"abcde", "bcde", "abcdef", "bcdef"}, {"abc", "abc", "", ""},
		{"abc", "aXc", "aYc", "a<X=Y>c"}, {"abc", "ac", "aYc", "a<=Y>c"}, {"", "X", "Y", "<X=Y>"}, {"abab", "ab", "ababc", "ab<=abc>"},
	} {
		got := e2etest.Eval[string](p.Browser, fmt.Sprintf(`import("/page/diff.js").then(({ merge }) =>
			merge(...[%q, %q, %q].map((s) => s.replace(/./g, "$&\n"))).text.replace(/(.).*\n/g, "$1"))`, tt[0], tt[1], tt[2]))
		if got != tt[3] {
			p.t.Errorf("merging %q: got %q", tt, got)
		}
	}
}

// useModules: a module that a script needs stays. Otherwise it can be disabled, deleted and restored. A read-only key
// sees neither source nor buttons.
func useModules(t *testing.T, s *site) {
	p := newScriptPage(t, s, "lib/limits.lua")
	p.admin(t, "script", "deploy", "path="+p.name, "source=return { size = 1024 }", "--all")
	p.admin(t, "script", "deploy", "path=limits.lua", `source=require("lib.limits") `+guardScript("Uses a module.", "editor/one"), "--all")
	p.Visit("#/scripts")
	p.Sees("main", "limits.lua", "auth_on_publish_m5", "in use")
	p.inspect("scripts")
	p.Click(`a[href*="lib%2Flimits.lua"]`)
	p.shows("1024")
	for _, button := range []string{"Disable", "Delete"} {
		p.Button(button)
		p.Submit()
		p.Sees("dialog .problem", "limits.lua requires lib/limits.lua")
		p.Button("Cancel")
	}
	p.refuses("editor/one", true)

	p.logIn("view")
	p.Visit("#/script?name=limits.lua")
	p.Sees("main", "auth_on_publish_m5", "current")
	p.Counts("main :is(button, textarea, .code-editor)", 0)
	p.Audit()

	p.admin(t, "script", "undeploy", "path=limits.lua", "--all")
	p.logIn("mgmt")
	p.Visit("#/script?name=" + p.name)
	status := func(want string) {
		t.Helper()
		p.Sees(".name .badge", want)
		if got := p.admin(t, "script", "files", "path="+p.name); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if s.cluster != nil {
		p.admin(t, "script", "deploy", "path="+p.name, "source=return { size = 2048 }")
		p.Sees("main", "The nodes differ")
		p.Button("Disable")
		p.Sees("dialog", "also replaces them")
		p.Button("Cancel")
		p.Counts("dialog", 0)
	}
	p.confirm("Disable")
	status("disabled")
	p.confirm("Delete")
	status("absent")
	p.confirm("Roll back")
	status("unused")
	p.shows("1024")
}
