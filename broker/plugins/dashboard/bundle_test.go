package dashboard

import (
	"os"
	"regexp"
	"testing"
	"testing/fstest"
)

// TestBundle: the module is served whether make dashboard has run or not.
func TestBundle(t *testing.T) {
	if w := get("GET", "/page/codemirror.js"); w.Code != 200 || w.Header().Get("Content-Type") != "text/javascript; charset=utf-8" {
		t.Errorf("got %d %v", w.Code, w.Header())
	}
	if got := string(bundledModule(fstest.MapFS{}).data); got != "export {};\n" {
		t.Errorf("without the bundle the module is %q", got)
	}
}

// TestBundle_LockFile: the lock file works with any registry.
func TestBundle_LockFile(t *testing.T) {
	text, err := os.ReadFile("../../../packaging/dashboard/package-lock.json")
	if found := regexp.MustCompile(`"resolved":.*`).Find(text); err != nil || found != nil {
		t.Errorf("%s %v", found, err)
	}
}
