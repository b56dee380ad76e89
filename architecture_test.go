// Package lunemq_test holds the rules of the code base: layers, purity
// and package documents. Each rule is a function over a tree of source
// files, so that a test can plant a fault and demand that the rule finds it.
package lunemq_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/lunemq/lunemq/"

// layers lists all packages from the bottom up. A package imports only packages of earlier layers. A trailing /*
// stands for the packages in that directory which are not listed themselves.
var layers = [][]string{
	{"broker/beat", "broker/limits/quota", "broker/limits/shrink", "broker/limits/timeslice", "broker/retry", "broker/tasks", "conf/filestamp", "conf/filewatch"},
	{"broker/admin/progress", "broker/limits/backoff", "broker/limits/portguard", "broker/limits/tenancy", "broker/mqtt",
		"broker/mqtt/acl", "broker/mqtt/jsonpath", "broker/mqtt/sparkplug", "broker/shared", "broker/transport/engine", "broker/transport/origin", "broker/transport/socket", "cluster/membership",
		"cluster/transport/wire", "cmd/internal/kubernetes", "cmd/internal/version", "conf/atomicfile", "conf/mosquitto",
		"conf/tlsconfig", "conf/value", "docs", "scripting/lua/lualib/bundled", "scripting/lua/sandbox", "scripting/wasm/meter",
		"telemetry/alarm", "telemetry/metric", "telemetry/snmp/ber"},
	{"broker/limits/ledger"},
	{"broker/limits/fair"},
	{"broker/admin", "broker/hook", "broker/limits/pressure", "broker/mqtt/packet", "broker/mqtt/topic", "broker/session/queue",
		"broker/store", "broker/transport/engine/epoll", "broker/transport/engine/goroutine", "broker/transport/listener",
		"cluster/forward/stream", "cluster/gossip", "cluster/handover/migration", "cluster/membership/etcd/member",
		"cluster/membership/memory", "cluster/transport/call", "cluster/transport/link", "cmd/internal/systemd", "conf",
		"telemetry/logs", "telemetry/snmp/agent"},
	{"broker/admin/alarms", "broker/admin/debug", "broker/admin/diagnose", "broker/admin/history", "broker/admin/query", "broker/admin/remote",
		"broker/admin/web", "broker/hook/schema", "broker/hook/span", "broker/hook/trace", "broker/mqtt/client", "broker/plugins/internal/pwhash", "broker/plugins/internal/watched",
		"broker/plugins/internal/health", "broker/plugins/sink/target",
		"broker/routing/retain", "broker/routing/subtrie", "broker/session", "broker/session/lifecycle", "broker/store/memstore", "broker/store/pebblestore",
		"cluster/handover/ownership", "cluster/membership/etcd", "cluster/transport/format", "scripting/lua/authcache",
		"scripting/resources", "telemetry/snmp/mib"},
	{"broker/plugins/sink/internal/httppost", "broker/plugins/sink/internal/sqltable", "broker/routing/router", "broker/session/registry", "broker/spool", "broker/store/datadir", "cluster/replication/raftlog",
		"cmd/lunemq-bench/load", "scripting/lua/luaconv", "scripting/wasm/layout"},
	{"broker/conn", "broker/plugins/sink/*", "cmd/internal/mosquittodb", "cluster/internal/local", "cluster/replication/replica", "scripting/lua/lualib", "scripting/wasm"},
	{"broker/core", "broker/plugins/sink/targets", "cluster/gossip/table", "cluster/handover/transfer", "cluster/replication/placement", "scripting/engine", "scripting/lua/lualib/memcached",
		"scripting/lua/lualib/mongodb", "scripting/lua/lualib/mysql", "scripting/lua/lualib/postgres", "scripting/lua/lualib/redis"},
	{"broker/internal/*"},
	{"broker/internal/settings"},
	{"scripting/scripttest", "broker", "cluster/forward/peer", "scripting/stubs"},
	{"broker/plugins/*", "cluster/forward/members", "docs/examples/custom/*", "scripting", "telemetry/graphite",
		"telemetry/prometheus", "telemetry/snmp", "telemetry/systree"},
	{"broker/plugins/users", "cluster/gossip/lease", "cluster/gossip/routes", "cluster/handover/migrator", "cluster/handover/spools", "cluster/records", "scripting/databases", "telemetry/shipped"},
	{"cluster/handover/wills"},
	{"cluster/handover/recovery"},
	{"cluster/handover/sessions"},
	{"cluster/commands"},
	{"cluster"},
	{"cluster/node"},
	{"cmd"},
	{"cmd/*", "cmd/e2e/*", "docs/examples", "docs/examples/*", "packaging/*"},
}

// isPlugin reports whether a package belongs to a plugin.
func isPlugin(pkg string) bool {
	return within(pkg, "broker/plugins", "scripting", "telemetry/graphite", "telemetry/prometheus", "telemetry/snmp", "telemetry/systree")
}

// within reports whether a package is one of dirs, or below one.
func within(pkg string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return pkg == dir || strings.HasPrefix(pkg, dir+"/") })
}

// pure packages contain no net, os, log, goroutine or time.Now.
var pure = []string{"broker/mqtt", "broker/mqtt/acl", "broker/limits/quota", "broker/mqtt/topic", "broker/mqtt/packet", "broker/session/queue", "broker/session", "broker/routing/subtrie", "broker/routing/retain",
	"conf/value", "scripting/wasm/meter", "telemetry/snmp/ber", "cluster/gossip", "cluster/forward/stream", "cluster/handover/ownership", "cluster/handover/migration", "cluster/transport/wire", "cluster/replication/raftlog"}

// shells are the files of pure packages that connect them with the network, the disk and the clock.
var shells = []string{"cluster/replication/raftlog/log.go", "cluster/replication/raftlog/worker.go"}

// singleHome: third-party modules that appear in one package only, or in those separated by spaces.
var singleHome = map[string]string{
	"github.com/cenkalti/backoff":        "broker/retry",
	"github.com/google/renameio":         "conf/atomicfile",
	"github.com/fxamacker/cbor":          "cluster/transport/wire",
	"github.com/youmark/pkcs8":           "conf/tlsconfig",
	"github.com/KimMachineGun":           "broker/limits/pressure",
	"github.com/jedib0t/go-pretty":       "broker/admin",
	"github.com/prometheus":              "telemetry/prometheus",
	"github.com/cpuguy83/go-md2man":      "packaging/manual",
	"github.com/russross/blackfriday":    "packaging/manual",
	"github.com/spf13/cobra":             "cmd",
	"github.com/cockroachdb/pebble":      "broker/store/pebblestore",
	"github.com/yuin/gopher-lua":         "scripting",
	"github.com/tetratelabs/wazero":      "scripting/wasm",
	"github.com/gosnmp/gosnmp":           "telemetry/snmp/agent",
	"github.com/jackc/pgx":               "scripting/lua/lualib/postgres broker/plugins/sink/postgres",
	"github.com/twmb/franz-go":           "broker/plugins/sink/kafka broker/plugins/source",
	"github.com/go-sql-driver/mysql":     "scripting/lua/lualib/mysql broker/plugins/sink/mysql",
	"github.com/gomodule/redigo":         "scripting/lua/lualib/redis",
	"github.com/bradfitz/gomemcache":     "scripting/lua/lualib/memcached",
	"go.mongodb.org/mongo-driver":        "scripting/lua/lualib/mongodb",
	"github.com/fsnotify/fsnotify":       "conf/filewatch",
	"github.com/golang-jwt/jwt":          "broker/plugins/jwt",
	"github.com/go-ldap/ldap":            "broker/plugins/ldap",
	"github.com/coreos/go-oidc":          "broker/plugins/oidc",
	"golang.org/x/oauth2":                "broker/plugins/oidc",
	"go.opentelemetry.io":                "broker/plugins/tracing",
	"github.com/gobwas/ws":               "broker/transport/listener broker/plugins/bridge",
	"github.com/pires/go-proxyproto":     "broker/transport/listener",
	"go.etcd.io/etcd":                    "cluster/membership/etcd",
	"go.etcd.io/raft":                    "cluster/replication/raftlog",
	"google.golang.org/protobuf":         "cluster/replication/raftlog scripting/lua/lualib broker/mqtt/sparkplug",
	"github.com/bufbuild/protocompile":   "scripting/lua/lualib",
	"github.com/santhosh-tekuri":         "scripting/lua/lualib",
	"go.uber.org/zap":                    "cluster/membership/etcd",
	"google.golang.org/grpc":             "cluster/membership/etcd",
	"github.com/marpaie/graphite-golang": "nowhere: it cannot be obtained, see telemetry/graphite",
}

// topLevel is what may lie at the root.
var topLevel = []string{"broker", "scripting", "telemetry", "cluster", "cmd", "scripts", "conf", "packaging", "docs", "findings", "go.mod", "go.sum", "Makefile",
	"README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md", "SECURITY.md", "LICENSE", "architecture_test.go", "dist", "data"}

// file is one parsed source file.
type file struct {
	path string // "broker/mqtt/message.go"
	text string
	ast  *ast.File
	fset *token.FileSet
	// packages has the last elements of the import paths, by the name that the file gives them. Only "." has several.
	packages map[string][]string
}

func (f *file) dir() string { return path.Dir(f.path) }
func (f *file) isTest() bool {
	return strings.HasSuffix(f.path, "_test.go") || strings.HasSuffix(f.dir(), "test") || within(f.dir(), "cluster/simulation", "cluster/clustertest")
}

func parse(t *testing.T, name, text string) *file {
	t.Helper()
	fset := token.NewFileSet()
	a, err := parser.ParseFile(fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string][]string{}
	for _, i := range a.Imports {
		pkg := path.Base(strings.Trim(i.Path.Value, `"`))
		local := pkg
		if i.Name != nil {
			local = i.Name.Name
		}
		packages[local] = append(packages[local], pkg)
	}
	return &file{path: name, text: text, ast: a, fset: fset, packages: packages}
}

// tree reads the project's Go files.
func tree(t *testing.T) []*file {
	t.Helper()
	var out []*file
	err := fs.WalkDir(os.DirFS("."), ".", func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (p == "dist" || p == "data" || p != "." && strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata") {
			return fs.SkipDir
		}
		if _, err := os.Stat(p + "/go.mod"); p != "." && err == nil {
			return fs.SkipDir // another module
		}
		if strings.HasSuffix(p, ".go") {
			text, err := os.ReadFile(p)
			if err != nil {
				return err
			}
			out = append(out, parse(t, p, string(text)))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// layerOf returns the index of a package in layers.
func layerOf(pkg string) (int, bool) {
	for _, name := range []string{pkg, path.Dir(pkg) + "/*"} {
		if i := slices.IndexFunc(layers, func(l []string) bool { return slices.Contains(l, name) }); i >= 0 {
			return i, true
		}
	}
	return 0, false
}

func imports(f *file) []string {
	var out []string
	for _, i := range f.ast.Imports {
		out = append(out, strings.Trim(i.Path.Value, `"`))
	}
	return out
}

// checkLayers: imports go down the map, and every package is on it.
func checkLayers(files []*file) (bad []string) {
	for _, f := range files {
		if f.dir() == "." || f.isTest() {
			continue
		}
		own, known := layerOf(f.dir())
		if !known {
			bad = append(bad, f.path+": package is not on the map of layers")
			continue
		}
		for _, i := range imports(f) {
			pkg, ours := strings.CutPrefix(i, module)
			if !ours {
				continue
			}
			if l, ok := layerOf(pkg); !ok || l >= own {
				bad = append(bad, fmt.Sprintf("%s (layer %d) imports %s (layer %d)", f.path, own, pkg, l))
			}
		}
	}
	return bad
}

// checkBoundaries: the core imports neither a plugin nor the cluster. Plugins reach the broker through Host, and not the
// cluster at all. Of the cluster, only package node knows the composed broker, and only it and cluster.New know the core.
func checkBoundaries(files []*file) (bad []string) {
	for _, f := range files {
		from := f.dir()
		if f.isTest() {
			continue
		}
		for _, i := range imports(f) {
			to, ours := strings.CutPrefix(i, module)
			switch {
			case !ours:
			case within(from, "broker") && !isPlugin(from) && (isPlugin(to) || within(to, "cluster")),
				isPlugin(from) && within(to, "cluster", "broker/internal"),
				within(from, "broker/store") && within(to, "broker/session", "broker/routing"),
				within(from, "cluster") && (isPlugin(to) || from != "cluster/node" && (to == "broker" || to == "broker/core" && f.path != "cluster/cluster.go")):
				bad = append(bad, f.path+" imports "+to)
			}
		}
		if isPlugin(from) && from != "broker/plugins/explain" && strings.Contains(f.text, ".Core()") {
			bad = append(bad, f.path+" uses the internals of the core")
		}
	}
	return bad
}

// checkHomes: a third-party SDK appears in one package.
func checkHomes(files []*file) (bad []string) {
	for _, f := range files {
		for _, i := range imports(f) {
			for lib, home := range singleHome {
				if strings.HasPrefix(i, lib) && !slices.ContainsFunc(strings.Fields(home), func(h string) bool { return strings.HasPrefix(f.dir(), h) }) && !f.isTest() {
					bad = append(bad, f.path+" imports "+i+", whose home is "+home)
				}
			}
		}
	}
	return bad
}

// checkPure: no I/O, no goroutine and no clock in pure packages.
func checkPure(files []*file) (bad []string) {
	for _, f := range files {
		if !slices.Contains(pure, f.dir()) || slices.Contains(shells, f.path) || f.isTest() {
			continue
		}
		for _, i := range imports(f) {
			if i == "os" || i == "log" || strings.HasPrefix(i, "log/") || i == "net" || strings.HasPrefix(i, "net/") && i != "net/netip" || i == "syscall" {
				bad = append(bad, f.path+" imports "+i)
			}
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				bad = append(bad, f.path+" starts a goroutine")
			case *ast.SelectorExpr:
				if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && slices.Contains([]string{"Now", "Since", "Until", "After", "AfterFunc", "NewTimer", "NewTicker", "Sleep"}, n.Sel.Name) {
					bad = append(bad, f.path+" uses time."+n.Sel.Name)
				}
			}
			return true
		})
	}
	return bad
}

// checkDocs: each package has a doc.go with a package comment that names the
// file to read first.
func checkDocs(files []*file) (bad []string) {
	dirs := map[string]bool{}
	for _, f := range files {
		if f.dir() == "." || strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		if f.ast.Name.Name == "main" {
			dirs[f.dir()] = dirs[f.dir()] || f.ast.Doc != nil
			continue
		}
		ok := path.Base(f.path) == "doc.go" && f.ast.Doc != nil && strings.Contains(f.ast.Doc.Text(), "Read first:")
		dirs[f.dir()] = dirs[f.dir()] || ok
	}
	for _, d := range slices.Sorted(maps.Keys(dirs)) {
		if !dirs[d] {
			bad = append(bad, d+` has no doc.go with a package comment and "Read first:"`)
		}
	}
	return bad
}

// commentSubject matches the first word of a comment if it is written like an identifier and followed by a verb.
var commentSubject = regexp.MustCompile(`^([a-z]\w*|[A-Z]\w*[a-z]\w*[A-Z]\w*) (?:are|\w+s)\b|^([A-Z][a-z]+) (?:is|has|returns|reports|implements)\b`)

// testName matches the functions whose comments may describe what they test.
var testName = regexp.MustCompile(`^([Tt]est|Example|Benchmark|Fuzz)[A-Z_]`)

// checkComments: the comment of a declaration does not begin with the name of another one, as it may after a rename.
func checkComments(files []*file) (bad []string) {
	for _, f := range files {
		check := func(doc *ast.CommentGroup, names ...*ast.Ident) {
			m := commentSubject.FindStringSubmatch(doc.Text())
			if m == nil || len(names) == 0 || slices.Contains([]string{"It", "This", "That", "There", "Each", "What", "Nothing"}, m[2]) {
				return
			}
			if !slices.ContainsFunc(names, func(n *ast.Ident) bool { return n.Name == m[1]+m[2] }) {
				bad = append(bad, fmt.Sprintf("%s:%d: the comment of %s is about %s", f.path, f.fset.Position(doc.Pos()).Line, names[0].Name, m[1]+m[2]))
			}
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if !testName.MatchString(n.Name.Name) || testName.MatchString(n.Doc.Text()) {
					check(n.Doc, n.Name)
				}
				return false
			case *ast.GenDecl:
				check(n.Doc, declared(n)...)
			case *ast.ValueSpec:
				check(n.Doc, n.Names...)
			case *ast.Field:
				check(n.Doc, n.Names...)
			}
			return true
		})
	}
	return bad
}

// declared returns the names of a declaration that is not a group.
func declared(d *ast.GenDecl) []*ast.Ident {
	if len(d.Specs) != 1 {
		return nil
	}
	switch s := d.Specs[0].(type) {
	case *ast.TypeSpec:
		return []*ast.Ident{s.Name}
	case *ast.ValueSpec:
		return s.Names
	}
	return nil
}

// checkHabits: no skips, no open ends.
func checkHabits(files []*file) (bad []string) {
	for _, f := range files {
		if f.path == "architecture_test.go" {
			continue
		}
		for i, line := range strings.Split(f.text, "\n") {
			for _, word := range []string{"t.Skip(", "TO" + "DO", "FIX" + "ME"} {
				if strings.Contains(line, word) && (strings.HasSuffix(f.path, "_test.go") || !strings.HasPrefix(word, "t")) {
					bad = append(bad, fmt.Sprintf("%s:%d: %s", f.path, i+1, word))
				}
			}
		}
	}
	return bad
}

// checkHeaders: a change of state is a statement of its own, not part of the header of an if or switch.
func checkHeaders(files []*file) (bad []string) {
	for _, f := range files {
		if f.isTest() {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			if hidesEffect(header(n)) {
				bad = append(bad, fmt.Sprintf("%s: move the statement in this header to a line of its own", f.fset.Position(n.Pos())))
			}
		}
	}
	return bad
}

// hidesEffect reports whether init, in the header of an if or switch, does more than provide the value that is tested. A header may
// declare variables, or assign the results of one expression if the last goes to a tested variable that the expression does not read.
func hidesEffect(init ast.Stmt, tested ast.Node) bool {
	assign, ok := init.(*ast.AssignStmt)
	if !ok {
		return init != nil
	}
	if assign.Tok == token.DEFINE {
		return false
	}
	result, ok := assign.Lhs[len(assign.Lhs)-1].(*ast.Ident)
	return !ok || assign.Tok != token.ASSIGN || len(assign.Rhs) > 1 || !mentions(tested, result.Name) || mentions(assign.Rhs[0], result.Name)
}

// mentions reports whether an identifier occurs in root.
func mentions(root ast.Node, name string) bool {
	for n := range ast.Preorder(root) {
		if id, ok := n.(*ast.Ident); ok && id.Name == name {
			return true
		}
	}
	return false
}

// header returns the initial statement of an if or switch, and the part that tests it. For other nodes both are nil.
func header(n ast.Node) (init ast.Stmt, tested ast.Node) {
	switch s := n.(type) {
	case *ast.IfStmt:
		return s.Init, s.Cond
	case *ast.SwitchStmt:
		if s.Tag != nil {
			return s.Init, s.Tag
		}
		return s.Init, s.Body
	}
	return nil, nil
}

// mayWait are the packages that checkWaits leaves out.
var mayWait = []string{
	"broker/brokertest/timetest",                // implements waiting
	"broker/brokertest/crashtest",               // runs in a bubble, or in integration tests
	"cluster/clustertest", "cluster/simulation", // run in bubbles
}

// mayPause are the functions that checkWaits leaves out. None of them fails if its pause takes longer.
var mayPause = []string{
	// These need real sockets or a real etcd.
	"broker/transport/engine/goroutine/idle_linux_test.go TestIdle_Parked",
	"broker/transport/engine/enginetest/deadline.go testDeadlineUnderLoad",
	"cluster/membership/membershiptest/suite.go quiet",
	// These pace background load, for which the test does not wait.
	"broker/core/deliver_test.go TestOnDeliver_Switched",
	"scripting/engine/callbacks_test.go TestTimers_ReloadUnderLoad",
	// These are helpers of tests in bubbles. Unlike timetest.Sleep, their pauses can be interrupted.
	"broker/admin/web/stream_test.go ticks",
	"broker/brokertest/wiretest/engine.go run",
	"cluster/handover/spools/spool_test.go run", "cluster/handover/spools/spool_test.go load",
	"telemetry/snmp/agent/notify_test.go send",
}

// timers are the functions that wait or start a timer. deadlines are those that also have other uses.
var (
	timers = []string{"time.Sleep", "time.After", "time.AfterFunc", "time.Tick", "time.NewTimer", "time.NewTicker", "beat.After",
		"syscall.Nanosleep", "unix.Nanosleep"}
	deadlines = []string{"context.WithTimeout", "context.WithDeadline", "context.WithTimeoutCause", "context.WithDeadlineCause"}
)

// checkWaits: fast tests and their helpers do not wait for real time. A timer is either inside a call of synctest.Test,
// or in a function that calls synctest.Wait, or the timeout of a select that also waits for something else.
// A timeout fails the test or returns: a select that just continues after it is a sleep.
// Integration tests drive other processes, whose clocks are real, and benchmarks measure real time.
func checkWaits(files []*file) (bad []string) {
	for _, f := range files {
		if !f.isTest() || within(f.dir(), mayWait...) || integrationTag.MatchString(f.text[:f.fset.Position(f.ast.Package).Offset]) {
			continue
		}
		for _, d := range f.ast.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && slices.Contains(mayPause, f.path+" "+fn.Name.Name) {
				continue
			}
			for _, n := range realWaits(f, d) {
				bad = append(bad, fmt.Sprintf("%s may wait for real time: use timetest.Sleep in a bubble, or timetest.Until", f.fset.Position(n.Pos())))
			}
		}
	}
	return bad
}

var integrationTag = regexp.MustCompile(`//go:build.* integration\b`)

// refersTo reports whether n is one of names, such as "time.Sleep", under whatever name the file imports the package.
func (f *file) refersTo(n ast.Node, names ...string) bool {
	var qualifier, name string
	switch n := n.(type) {
	case *ast.SelectorExpr:
		if x, ok := n.X.(*ast.Ident); ok {
			qualifier, name = x.Name, n.Sel.Name
		}
	case *ast.Ident:
		qualifier, name = ".", n.Name
	}
	return slices.ContainsFunc(f.packages[qualifier], func(pkg string) bool { return slices.Contains(names, pkg+"."+name) })
}

// realWaits returns the places in a declaration that checkWaits rejects.
func realWaits(f *file, d ast.Decl) (waits []ast.Node) {
	assigned := map[string]ast.Node{} // by variable: the mention of the timer or deadline function that has made its value
	// timerOf returns that mention for time.After(d), timer.C, ctx.Done() and the like, and otherwise nil.
	var timerOf func(ast.Node) ast.Node
	timerOf = func(n ast.Node) ast.Node {
		if f.refersTo(n, timers...) || f.refersTo(n, deadlines...) {
			return n
		}
		switch n := n.(type) {
		case *ast.Ident:
			return assigned[n.Name]
		case *ast.SelectorExpr:
			return timerOf(n.X)
		case *ast.CallExpr:
			return timerOf(n.Fun)
		case *ast.UnaryExpr:
			return timerOf(n.X)
		case *ast.ExprStmt:
			return timerOf(n.X)
		case *ast.AssignStmt:
			return timerOf(n.Rhs[0])
		}
		return nil
	}
	timeouts := map[ast.Node]bool{} // the timeout arms of selects, and their timers
	inBubble := false
	ast.Inspect(d, func(n ast.Node) bool {
		if timeouts[n] {
			return false
		}
		switch n := n.(type) {
		case *ast.CallExpr:
			inBubble = inBubble || f.refersTo(n.Fun, "synctest.Wait") // it panics elsewhere
			return !f.refersTo(n.Fun, "synctest.Test")
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				assigned[types.ExprString(n.Lhs[i])] = timerOf(value)
			}
		case *ast.SelectStmt:
			if slices.ContainsFunc(n.Body.List, func(arm ast.Stmt) bool { return timerOf(arm.(*ast.CommClause).Comm) == nil }) {
				hasDefault := slices.ContainsFunc(n.Body.List, func(arm ast.Stmt) bool { return arm.(*ast.CommClause).Comm == nil })
				for _, arm := range n.Body.List {
					if comm := arm.(*ast.CommClause).Comm; timerOf(comm) != nil && (hasDefault || slices.ContainsFunc(arm.(*ast.CommClause).Body, givesUp)) {
						timeouts[comm], timeouts[timerOf(comm)] = true, true
					}
				}
			}
		case *ast.UnaryExpr:
			if n.Op == token.ARROW && timerOf(n.X) != nil {
				waits = append(waits, n)
				return false
			}
		case *ast.FuncDecl:
			return !strings.HasPrefix(n.Name.Name, "Benchmark")
		case *ast.SelectorExpr, *ast.Ident:
			if f.refersTo(n, timers...) {
				waits = append(waits, n)
				return false
			}
		}
		return true
	})
	return slices.DeleteFunc(waits, func(n ast.Node) bool { return inBubble || timeouts[n] })
}

var failingCall = regexp.MustCompile(`^panic$|\.(Fatalf?|Errorf?|Fail|FailNow)$`)

// givesUp reports whether a statement fails the test or returns.
func givesUp(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.ReturnStmt:
		return true
	case *ast.ExprStmt:
		call, ok := s.X.(*ast.CallExpr)
		return ok && failingCall.MatchString(types.ExprString(call.Fun))
	}
	return false
}

// checkRoot: nothing else lies at the root.
func checkRoot(names []string) (bad []string) {
	for _, n := range names {
		if !strings.HasPrefix(n, ".") && !slices.Contains(topLevel, n) {
			bad = append(bad, n+" does not belong at the root")
		}
	}
	return bad
}

// checkPaths: files and folders named in a document exist.
func checkPaths(document, text string) (bad []string) {
	for _, m := range regexp.MustCompile("`([a-z_.]+/[A-Za-z0-9_./-]*)`").FindAllStringSubmatch(text, -1) {
		if _, err := os.Stat(m[1]); err != nil && !strings.HasPrefix(m[1], "dist/") && !strings.HasPrefix(m[1], "data/") {
			bad = append(bad, document+" names "+m[1]+", which does not exist")
		}
	}
	return bad
}

// large are parts of import paths that cmd/lunemq must not depend on: templates and traces call methods by
// reflection, so that the linker keeps all exported methods of all types, and broker/transport/listener has its WebSocket library.
// cobra imports text/template, but the linker drops it as long as no template is set.
var large = []string{"html/template", "golang.org/x/net/trace", "websocket"}

// checkLinked: the program links nothing that makes it much larger.
func checkLinked(packages []string) (bad []string) {
	for _, p := range packages {
		if slices.ContainsFunc(large, func(part string) bool { return strings.Contains(p, part) }) {
			bad = append(bad, "cmd/lunemq depends on "+p)
		}
	}
	return bad
}

func TestArchitecture(t *testing.T) {
	files := tree(t)
	var names []string
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	var paths []string
	for _, name := range []string{"README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "SECURITY.md"} {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, checkPaths(name, string(text))...)
	}
	for rule, bad := range map[string][]string{"paths": paths, "layers": checkLayers(files), "boundaries": checkBoundaries(files), "homes": checkHomes(files), "purity": checkPure(files),
		"documents": checkDocs(files), "comments": checkComments(files), "habits": checkHabits(files), "headers": checkHeaders(files),
		"waits": checkWaits(files), "root": checkRoot(names)} {
		for _, b := range bad {
			t.Errorf("%s: %s", rule, b)
		}
	}
}

// TestPlugins_CompileLittle: Go compiles the methods of a generic type again in each package that can reach it, even through unexported
// fields and methods. With these types in the reach of Host, a plugin takes several times as long.
func TestPlugins_CompileLittle(t *testing.T) {
	object, err := exec.Command("go", "list", "-export", "-f", "{{.Export}}", "./broker/plugins/timestamp").Output()
	if err != nil {
		t.Fatal(err)
	}
	code, err := os.ReadFile(strings.TrimSpace(string(object)))
	if err != nil {
		t.Fatal(err)
	}
	for _, receiver := range []string{"subtrie.(*Trie[", "subtrie.(*node[", "btree.(*BTreeG[", "pebble/v2/internal/manifest.(*node["} {
		if strings.Contains(string(code), receiver) {
			t.Errorf("each plugin compiles the methods of %s...]); hide the type as subtrie.Handle does", receiver)
		}
	}
}

// TestLinked: what keeps the program small is still there.
func TestLinked(t *testing.T) {
	const tag = "grpcnotrace"
	for name, want := range map[string]string{"Makefile": tag, "packaging/common": tag} {
		if text, err := os.ReadFile(name); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", name, want, err)
		}
	}
	out, err := exec.Command("go", "list", "-deps", "-tags", tag, "./cmd/lunemq").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range checkLinked(strings.Fields(string(out))) {
		t.Errorf("%s; go list -deps says through which package", b)
	}
}

// TestGoInstall: "go install MODULE@VERSION" refuses a module with replace or exclude directives.
func TestGoInstall(t *testing.T) {
	text, err := os.ReadFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "replace") || strings.HasPrefix(line, "exclude") {
			t.Errorf("go.mod: %s", line)
		}
	}
}

// TestWasmKit_HasNoDependencies: authors of WebAssembly plugins download the kit and nothing else.
func TestWasmKit_HasNoDependencies(t *testing.T) {
	out, err := exec.Command("go", "-C", "scripts/wasm", "list", "-m", "all").CombinedOutput()
	if got := strings.TrimSpace(string(out)); err != nil || got != module+"scripts/wasm" {
		t.Errorf("the build list of scripts/wasm is not the kit alone (%v):\n%s", err, got)
	}
}

// TestRules_CanFail plants one fault per rule.
func TestRules_CanFail(t *testing.T) {
	one := func(rule func([]*file) []string, name, text string) func() []string {
		return func() []string { return rule([]*file{parse(t, name, text)}) }
	}
	for name, plant := range map[string]func() []string{
		"upward import":      one(checkLayers, "broker/mqtt/x.go", `package mqtt; import _ "`+module+`broker/mqtt/topic"`),
		"same layer":         one(checkLayers, "broker/session/queue/x.go", `package queue; import _ "`+module+`broker/mqtt/topic"`),
		"later part":         one(checkLayers, "cluster/gossip/table/x.go", `package table; import _ "`+module+`cluster/forward/peer"`),
		"part uses broker":   one(checkBoundaries, "cluster/forward/peer/x.go", `package peer; import _ "`+module+`broker"`),
		"broker uses part":   one(checkBoundaries, "broker/x.go", `package broker; import _ "`+module+`cluster/internal/local"`),
		"core uses plugin":   one(checkBoundaries, "broker/core/x.go", `package core; import _ "`+module+`scripting/lua/sandbox"`),
		"store uses session": one(checkBoundaries, "broker/store/datadir/x.go", `package datadir; import _ "`+module+`broker/session"`),
		"plugin uses core":   one(checkBoundaries, "broker/plugins/acl/x.go", `package acl; var x = host.Core()`),
		"plugin in cluster":  one(checkBoundaries, "scripting/x.go", `package scripting; import _ "`+module+`cluster/membership"`),
		"plugin uses plugin": one(checkLayers, "broker/plugins/acl/x.go", `package acl; import _ "`+module+`broker/plugins/passwd"`),
		"unknown package":    one(checkLayers, "broker/elsewhere/x.go", `package elsewhere`),
		"two homes":          one(checkHomes, "broker/routing/router/x.go", `package router; import _ "github.com/gosnmp/gosnmp"`),
		"net in pure":        one(checkPure, "broker/mqtt/packet/x.go", `package packet; import _ "net"`),
		"clock in pure":      one(checkPure, "broker/mqtt/packet/x.go", `package packet; import "time"; var x = time.Now`),
		"goroutine":          one(checkPure, "broker/session/x.go", `package session; func f() { go f() }`),
		"no package doc":     one(checkDocs, "broker/conn/x.go", "package conn"),
		"doc without file":   one(checkDocs, "broker/conn/doc.go", "// Package conn is.\npackage conn"),
		"stale comment":      one(checkComments, "broker/x.go", "package x\n// homeTimeout is long.\nconst coordinatorTimeout = 1"),
		"count in header":    one(checkHeaders, "broker/x.go", "package x; func f() { if n--; n == 0 {} }"),
		"swap in header":     one(checkHeaders, "broker/x.go", "package x; func f() { if x, w.x = w.x, nil; x != nil {} }"),
		"field in header":    one(checkHeaders, "broker/x.go", "package x; func f() { switch s.n = g(); s.n {} }"),
		"skipped test":       one(checkHabits, "broker/conn/x_test.go", "package conn\nfunc f() { t.Skip() }"),
		"sleeping helper":    one(checkWaits, "broker/brokertest/x.go", `package brokertest; import "time"; func f() { time.Sleep(1) }`),
		"root":               func() []string { return checkRoot([]string{"misc"}) },
		"linked":             func() []string { return checkLinked([]string{"fmt", "html/template"}) },
		"path":               func() []string { return checkPaths("x", "see `broker/nowhere.go`") },
	} {
		if len(plant()) == 0 {
			t.Errorf("%s: the planted fault was not found", name)
		}
	}
}

// TestWaits_AnySpelling plants waits for real time, and timers that are permitted.
func TestWaits_AnySpelling(t *testing.T) {
	check := func(body string) []string {
		const head = `package x; import ("context"; "testing/synctest"; "time"; clock "time"; . "time"); func f() { `
		return checkWaits([]*file{parse(t, "broker/x_test.go", head+body+" }")})
	}
	for _, body := range []string{
		`time.Sleep(d)`,
		`clock.Sleep(d)`,
		`Sleep(d)`,
		`nap := time.Sleep; nap(d)`,
		`<-time.After(d)`,
		`for ; !done(); <-clock.After(d) {}`,
		`c := time.After(d); <-c`,
		`return time.After(d)`,
		`receive(time.After(d))`,
		`<-time.NewTimer(d).C`,
		`var tick = time.NewTicker(d); <-tick.C`,
		`for range time.Tick(d) {}`,
		`time.AfterFunc(d, wg.Done); wg.Wait()`,
		`ctx, cancel := context.WithTimeout(ctx, d); <-ctx.Done()`,
		`select { case <-time.After(d): return }`,
		`select { case <-c: t.Fatal(); case <-time.After(d): }`,
		`select { case <-c: case <-time.After(d): if bad { t.Fatal() } }`,
		`for { select { case <-stop: return; case <-time.After(d): work() } }`,
		`select { case <-time.After(d): case now := <-time.Tick(d): }`,
		`select { case <-c: <-time.After(d); case <-time.After(d): return }`,
		`x := time.NewTimer(d); select { case <-c: case <-x.C: return }; <-x.C`,
		`synctest.Test(t, func(t *testing.T) { synctest.Wait() }); time.Sleep(d)`,
	} {
		if len(check(body)) == 0 {
			t.Errorf("not found: %s", body)
		}
	}
	for _, body := range []string{
		`synctest.Test(t, func(t *testing.T) { time.Sleep(d); go func() { <-time.After(d) }() })`,
		`time.Sleep(d); synctest.Wait()`,
		`select { case <-c: case <-time.After(d): t.Fatal() }`,
		`select { case <-c: case <-time.After(d): stop(); t.Errorf("late") }`,
		`x := time.NewTicker(d); select { case <-x.C: work(); default: }`,
		`x := time.NewTimer(d); defer x.Stop(); for { select { case c <- 1: case <-x.C: return } }`,
		`ctx, cancel := context.WithTimeout(ctx, d); call(ctx)`,
		`print("time.Sleep(d)")`,
	} {
		if bad := check(body); len(bad) > 0 {
			t.Errorf("%s: %s", body, bad)
		}
	}
}
