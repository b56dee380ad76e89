package scripttest_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
)

// root is that of the source tree.
const root = "../.."

// shipped is a Lua script that users are meant to copy.
type shipped struct {
	where  string
	source string
	files  map[string]string // what its page saves in subdirectories of the script directory
}

var (
	luaBlock   = regexp.MustCompile("(?ms)^ *```lua\n(.*?)^ *```$")
	jsTemplate = regexp.MustCompile("(?s)= `(.*?)`")
	savedFile  = regexp.MustCompile("(?s)`data/lua/(\\w+/[\\w.]+)`:\\s+```\\w*\n(.*?)```")
	hooksTable = regexp.MustCompile(`(?m)^\s*hooks\s*=`)
	luaString  = regexp.MustCompile(`"([^"\n]*)"|--.*`)
	wildcard   = regexp.MustCompile(`\[[^]]*\][+*]?|\.[*+-]|[+#]`)
	topTimer   = regexp.MustCompile(`(?m)^timer\.every`)

	deviceKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
)

func readShipped(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// findShipped returns the scripts with hooks in or below a path: Lua files, blocks in Markdown, and templates in JavaScript.
func findShipped(t *testing.T, top string) (list []shipped) {
	t.Helper()
	patterns := map[string]*regexp.Regexp{".lua": regexp.MustCompile(`(?s)(.+)`), ".md": luaBlock, ".js": jsTemplate}
	err := fs.WalkDir(os.DirFS(root), top, func(name string, _ fs.DirEntry, err error) error {
		pattern := patterns[path.Ext(name)]
		if err != nil || pattern == nil {
			return err
		}
		text, files := readShipped(t, name), map[string]string{}
		for _, m := range savedFile.FindAllStringSubmatch(text, -1) {
			files[m[1]] = m[2]
		}
		for _, at := range pattern.FindAllStringSubmatchIndex(text, -1) {
			if source := text[at[2]:at[3]]; hooksTable.MatchString(source) {
				list = append(list, shipped{fmt.Sprint(name, ":", 1+strings.Count(text[:at[2]], "\n")), source, files})
			}
		}
		return nil
	})
	if err != nil || len(list) == 0 {
		t.Fatalf("no hooks found in %s: %v", top, err)
	}
	return list
}

// probesFor returns requests that a script is likely to react to. Each string in its source is tried as a topic or a part
// of one, a payload, a user name, a password and the key of a token.
func probesFor(source string) probes {
	p := probes{topics: []string{"other"}, payloads: []string{
		"20", "120", "", strings.Repeat("x", 300), `{"speed": 1200, "price": 19.9, "stock": 0}`,
		"\xa1\x64temp\xf9\x4d\x60", // CBOR
		"open" + string(ed25519.Sign(deviceKey, []byte("open"))),
	}}
	var literals []string
	for _, m := range luaString.FindAllStringSubmatch(source, -1) {
		if !slices.Contains(literals, m[1]) {
			literals = append(literals, m[1])
		}
	}
	for i, s := range literals {
		if !strings.Contains(s, "/") {
			p.payloads = append(p.payloads, s)
		}
		if topic := strings.NewReplacer("^", "", "$", "", "(", "", ")", "").Replace(wildcard.ReplaceAllString(s, "x")); topic != "" {
			p.topics = append(p.topics, topic)
		}
		if strings.Contains(source, "auth_on_register") {
			guest, previous := fmt.Sprint("guest", i), literals[max(i-1, 0)]
			p.guesses = append(p.guesses, guess{s, previous}, guess{previous, s}, guess{guest, s},
				guess{guest, token(s, `{"alg":"HS256"}`, `{"sub":"`+guest+`","exp":4000000000}`)})
		}
	}
	for _, user := range knownUsers {
		p.guesses = append(p.guesses, guess{user, "wrong"})
	}
	return p
}

// generatedFiles returns the files that pages create with commands.
func generatedFiles(t *testing.T) map[string]string {
	der, err := x509.MarshalPKIXPublicKey(deviceKey.Public())
	if err != nil {
		t.Fatal(err)
	}
	return map[string]string{"device.pem": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})),
		"secrets/bench.lua": `return "not in the page"`}
}

// kvSpy counts writes to kv in a metric, since no command shows the tables.
const kvSpy = `local kv, real_kv, kv_writes = setmetatable({}, {__index = kv}), kv, metrics.counter("kv_writes") ` +
	`for name in ("insert insert_new incr expire delete delete_all"):gmatch("%S+") do ` +
	`kv[name] = function(...) kv_writes:inc() return real_kv[name](...) end end `

// holesOf returns what clients that should be refused achieve with a script. The members connect before it is loaded, and
// the timers of its top level are not started, so that nothing has a legitimate effect meanwhile.
func holesOf(t *testing.T, s shipped, settings ...string) []string {
	t.Helper()
	g := startGuarded(t, settings)
	for _, user := range knownUsers {
		g.admit(user, realPassword)
	}
	files := generatedFiles(t)
	maps.Copy(files, s.files)
	for name, text := range files {
		g.save(filepath.Join(g.dir, name), text)
	}
	g.load("shipped.lua", kvSpy+topTimer.ReplaceAllString(s.source, "local function skip() end skip"))
	return g.attack(probesFor(s.source))
}

func TestShippedHooks_GrantNothingToRefusedClients(t *testing.T) {
	// Files and templates must also be safe on a broker that was migrated from VerneMQ.
	for top, migrated := range map[string]bool{"README.md": false, "docs": false, "scripts/examples": true, "broker/plugins/dashboard/assets": true} {
		for _, s := range findShipped(t, top) {
			t.Run(s.where, func(t *testing.T) {
				t.Parallel()
				s.source = strings.Replace(s.source, `("^secret/" then`, `("^secret/") then`, 1) // the tutorial's deliberate mistake
				for _, hole := range holesOf(t, s) {
					t.Error(hole)
				}
				if longtest.Pick(false, migrated) {
					for _, hole := range holesOf(t, s, "compatibility=vernemq", "plugins.lua=on") {
						t.Error("with compatibility = vernemq:", hole)
					}
				}
			})
		}
	}
}

func TestShippedHooks_PlantedHolesAreFound(t *testing.T) {
	for _, c := range []struct{ want, hook, body string }{
		{"login:", "register", `if m.username == "sensor" then return true end`},
		{"publish:", "publish", `if m.topic:match("^doors/[^/]+/open$") and m.payload == "now" then return true end`},
		{"will:", "publish", `if m.retain then return true, {retain = false} end`},
		{"subscribe:", "subscribe", `return true, m.topics`},
		{"message:", "publish", `lunemq.publish({topic = "seen", payload = m.topic})`},
		{"metric seen", "register", `seen:inc()`},
		{"alarm:", "publish", `alarm.raise("hot", "hot")`},
		{"timer:", "subscribe", `timer.after(3600, function() end)`},
		{"ban:", "subscribe", `lunemq.ban({client_id = "victim"})`},
		{"kv_writes", "publish", `kv.incr("seen", m.client_id)`},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Parallel()
			source := fmt.Sprintf(`local seen = metrics.counter("seen") kv.ensure_table({name = "seen"})
				hooks = {auth_on_%s = function(m) %s end}`, c.hook, c.body)
			if got := strings.Join(holesOf(t, shipped{source: source}), "\n"); !strings.Contains(got, c.want) {
				t.Errorf("found only:\n%s", got)
			}
		})
	}
}
