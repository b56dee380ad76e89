//go:build integration

package cluster

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ReplaceMachine runs the commands of docs/guides/replace-machine.md. The cluster then survives the loss of
// another disk.
func TestAcceptance_ReplaceMachine(t *testing.T) {
	t.Parallel() // it mostly waits
	page, err := os.ReadFile(e2etest.Path("docs/guides/replace-machine.md"))
	if err != nil {
		t.Fatal(err)
	}
	x := e2etest.StartReplicated(t)
	subs := x.Subscribers(2, 3)
	x.AwaitConverged()
	x.Queue(subs)
	x.Fail(3, "killed with its disk")
	if out, _ := x.Admin(1, "doctor"); !strings.Contains(out, "2 of 3 members vote") || strings.Contains(out, "rebuild") {
		t.Errorf("one of three machines is lost:\n%s", out)
	}
	x.Start(4)
	x.AwaitConverged()
	var out string
	for _, line := range regexp.MustCompile(`(?m)^lunemq-admin (.*)`).FindAllStringSubmatch(string(page), -1) {
		words := strings.Fields(strings.ReplaceAll(line[1], "lunemq@10.0.0.3", x.Name(3)))
		if out, err = x.Admin(1, words...); err != nil && words[0] != "doctor" { // doctor also judges this machine
			t.Fatalf("%s: %v\n%s", line[0], err, out)
		}
	}
	if !strings.Contains(out, "3 of 3 members vote; 1 more may fail") || strings.Contains(out, x.Hosts[3]+":2380") {
		t.Errorf("after the replacement:\n%s", out)
	}
	x.Fail(2, "killed with its disk")
	x.Start(2)
	x.AwaitConverged()
	x.AwaitReplicated()
	x.CheckIntact(subs, 4)
}
