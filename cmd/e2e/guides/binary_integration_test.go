//go:build integration

package guides

import (
	"bytes"
	"os"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestIntegration_UnusedMethodsAreOmitted: one lookup of a method by its index or a computed name has the linker keep all exported methods.
func TestIntegration_UnusedMethodsAreOmitted(t *testing.T) {
	program, err := os.ReadFile(e2etest.Binary(t, "lunemq"))
	if err != nil {
		t.Fatal(err)
	}
	const used, unused = "github.com/spf13/cobra.(*Command).ExecuteC", "github.com/spf13/cobra.(*Command).SetUsageTemplate"
	if !bytes.Contains(program, []byte(used)) {
		t.Fatalf("lunemq lacks the name %s", used)
	}
	if bytes.Contains(program, []byte(unused)) {
		t.Errorf("lunemq contains %s; build it with -ldflags=-dumpdep, and look for <ReflectMethod>", unused)
	}
}
