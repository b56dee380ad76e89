//go:build integration

package guides

import (
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

var (
	onlyPage = flag.String("guides.page", "", "run only the Markdown `file` with this absolute path")
	distDir  = flag.String("guides.dist", e2etest.Path("dist"), "`directory` with the programs")
	patience = flag.Duration("guides.patience", 30*time.Second, "how long to wait for expected output")
)

// isolatedVariable is set for a test process that runs in its own namespaces.
const isolatedVariable = "GUIDES_ISOLATED"

// testedElsewhere are the pages whose commands packaging/image/test and the tests of packaging/helm run.
var testedElsewhere = []string{"docs/guides/containers.md", "docs/guides/kubernetes.md"}

// quickPages are the pages of TestIntegration_README. No other test uses nftables.
var quickPages = []string{"README.md", "docs/guides/firewall.md"}

// TestIntegration_README runs the commands of quickPages, and checks their exit status and output.
func TestIntegration_README(t *testing.T) {
	if os.Getenv(isolatedVariable) != "" {
		followPage(t, *onlyPage)
		return
	}
	followPages(t, func(name string) bool { return slices.Contains(quickPages, name) })
}

// TestAcceptance_Pages does the same for all other pages in docs/. To run one page: -run Pages/docs/guides/tls.md.
func TestAcceptance_Pages(t *testing.T) {
	followPages(t, func(name string) bool { return !slices.Contains(quickPages, name) })
}

// followPages follows each selected page in namespaces of its own.
func followPages(t *testing.T, selected func(name string) bool) {
	t.Parallel()
	e2etest.Tool(t, "mosquitto_sub")
	for name, file := range pages(t) {
		if *onlyPage == "" && !selected(name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, err := isolated(t, "TestIntegration_README", "-guides.page", file).CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			} else if *onlyPage != "" {
				t.Logf("%s", out)
			}
		})
	}
}

// pages returns the absolute paths of the pages that have commands, by their names in the tree.
func pages(t *testing.T) map[string]string {
	t.Helper()
	if *onlyPage != "" {
		return map[string]string{filepath.Base(*onlyPage): *onlyPage}
	}
	root, err := filepath.Abs(e2etest.Path())
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{"README.md": filepath.Join(root, "README.md")}
	err = fs.WalkDir(os.DirFS(root), "docs", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".md") || slices.Contains(testedElsewhere, name) {
			return err
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		if slices.ContainsFunc(parsePage(string(text)), func(s step) bool { return s.script != "" }) {
			found[name] = filepath.Join(root, name)
		}
		return err
	})
	if err != nil || len(found) < 8 {
		t.Fatalf("%d pages have commands: %v", len(found), err)
	}
	return found
}

// isolated returns a command that runs a test of this package in new network and process namespaces. The default
// ports are free there, and no process outlives the test.
func isolated(t *testing.T, test string, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// The shell stays as process 1, to reap orphans.
	cmd := exec.CommandContext(t.Context(), "unshare", append([]string{"--net", "--pid", "--kill-child", "--mount-proc",
		"bash", "-c", `ip link set lo up && "$@"; exit $?`, "init",
		self, "-test.v", "-test.run", "^" + test + "$", "-guides.dist", *distDir, "-guides.patience", patience.String()}, args...)...)
	cmd.Env = append(os.Environ(), isolatedVariable+"=1")
	return cmd
}

// followPage does what a page says, next to the broker of make run.
func followPage(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r := newReader(t, copyTree(t))
	r.usePrograms(*distDir)
	r.opensDashboard = filepath.Base(file) == "README.md"
	r.run("make run")
	for _, s := range parsePage(string(text)) {
		r.follow(filepath.Base(file), s)
	}
	r.awaitJobs()
	if r.cluster != nil && filepath.Base(file) == "README.md" {
		r.cluster.interrupt()
	}
}

// TestAcceptance_WrongPagesFail plants mistakes in a page, and checks that each is reported.
func TestAcceptance_WrongPagesFail(t *testing.T) {
	t.Parallel()
	const publish = "```sh\nmosquitto_pub -t a -m 42 -q 1 -r\n"
	for name, c := range map[string]struct{ page, want string }{
		"wrong output":    {publish + "mosquitto_sub -t a -C 1\n```\n\nThe output is:\n\n```text\n43\n```\n", `lacks ["43"]`},
		"no refusal":      {publish + "mosquitto_pub -u mallory -t a -m x  # fails\n```\n", "succeeded, but the page says that it fails"},
		"failing command": {publish + "mosquitto_pub -p 1 -t a -m x\ntrue\n```\n", "exit status 1"},
		"failing server":  {"```sh\ndist/lunemq serve --conf conf/quickstart.conf &\ntrue\n```\n", "exited before it was ready"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "page.md")
			if err := os.WriteFile(file, []byte(c.page), 0o644); err != nil {
				t.Fatal(err)
			}
			out, err := isolated(t, "TestIntegration_README", "-guides.page", file, "-guides.patience", "100ms").CombinedOutput()
			if err == nil || !strings.Contains(string(out), c.want) {
				t.Errorf("%v, want a failure with %q:\n%s", err, c.want, out)
			}
		})
	}
}

// copyTree copies the files of the source tree that git does not ignore.
func copyTree(t *testing.T) string {
	t.Helper()
	dir := tempDir(t)
	cmd := exec.Command("bash", "-c", `git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$0"`, dir)
	cmd.Dir = e2etest.Path()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}

// tempDir is like t.TempDir, but its path is short enough for Unix sockets, and Mosquitto's user can read it.
func tempDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "g")
	if err == nil {
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
