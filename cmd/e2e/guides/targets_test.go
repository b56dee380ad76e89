package guides

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const sourceRoot = "../../.."

var (
	integrationTag = regexp.MustCompile(`(?m)^//go:build .*\bintegration\b`)
	testFunction   = regexp.MustCompile(`(?m)^func (Test\w*)\(\w+ \*testing\.T\)`)
	runFlag        = regexp.MustCompile(` -run ['"]?([^'"\s]+)`)
	// childProcesses are not tests: other tests start them.
	childProcesses = []string{"TestEtcdProcess", "TestNodeProcess", "TestPublisherProcess"}
	// manualTargets measure or take pictures, and are not part of make acceptance.
	manualTargets = []string{"screenshot", "screenshots", "bench-backlog", "bench-cluster", "bench-growth", "bench-logins",
		"bench-queues", "bench-sinks", "bench-streams"}
)

// TestTargets_RunEveryTest checks that the Makefile runs each test with the tag integration, in the target that its
// name stands for.
func TestTargets_RunEveryTest(t *testing.T) {
	integration, acceptance, manual := planOf(t, "integration"), planOf(t, "acceptance"), planOf(t, manualTargets...)
	for dir, names := range taggedTests(t) {
		for _, name := range names {
			found := acceptance.runs(dir, name)
			switch {
			case strings.HasPrefix(name, "TestIntegration"):
				found = integration.runs(dir, name)
			case !strings.HasPrefix(name, "TestAcceptance"):
				found = found || manual.runs(dir, name) || slices.Contains(childProcesses, name)
			}
			if !found {
				t.Errorf("%s: no target runs %s; see \"Which tests to run\" in CONTRIBUTING.md", dir, name)
			}
		}
	}
	all := slices.Concat(integration, acceptance, manual)
	if all.runs("cmd/e2e/cluster", "TestMisnamed") || all.runs("cmd/e2e/unlisted", "TestAcceptance_New") {
		t.Error("the check accepts a test that no target runs")
	}
}

// plan holds the go test commands with the tag integration that make would run.
type plan []string

func planOf(t *testing.T, targets ...string) (p plan) {
	t.Helper()
	// Reading the file makes Go's test cache depend on it.
	if _, err := os.ReadFile(sourceRoot + "/Makefile"); err != nil {
		t.Fatal(err)
	}
	// The recipe of build calls make, so even a dry run would execute it.
	cmd := exec.Command("make", append([]string{"--dry-run", "--old-file=build"}, targets...)...)
	cmd.Dir, cmd.Env = sourceRoot, []string{"PATH=" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	for line := range strings.Lines(strings.ReplaceAll(string(out), "\\\n", " ")) {
		if strings.Contains(line, "go test ") && strings.Contains(line, " -tags integration") {
			p = append(p, line)
		}
	}
	return p
}

// runs reports whether a command selects the test in the package dir.
func (p plan) runs(dir, test string) bool {
	return slices.ContainsFunc(p, func(command string) bool {
		if !slices.ContainsFunc(strings.Fields(command), func(word string) bool { return path.Clean(word) == dir }) {
			return false
		}
		pattern := runFlag.FindStringSubmatch(command)
		return pattern == nil || regexp.MustCompile(pattern[1]).MatchString(test)
	})
}

// taggedTests returns the names of the tests with the tag integration, by directory.
func taggedTests(t *testing.T) map[string][]string {
	t.Helper()
	tree, tests := os.DirFS(sourceRoot), map[string][]string{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "data", "dist", "node_modules"}, entry.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if integrationTag.Match(text) {
			for _, m := range testFunction.FindAllSubmatch(text, -1) {
				tests[path.Dir(name)] = append(tests[path.Dir(name)], string(m[1]))
			}
		}
		return err
	})
	if err != nil || len(tests) == 0 {
		t.Fatalf("%d packages have tests with the tag integration: %v", len(tests), err)
	}
	return tests
}
