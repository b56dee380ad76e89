//go:build integration

package cluster

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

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

// TestAcceptance_WrongStore: a member does not start without its cluster settings, and the store of a standalone broker does not
// replace a member that has not failed over.
func TestAcceptance_WrongStore(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	x.Replicas, x.Peers = 0, 1
	var line []string
	x.Prepare = func(i int, cmd *exec.Cmd) {
		if i == 3 {
			line = slices.Clone(cmd.Args)
		}
	}
	x.Start(1)
	x.Start(2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	subs := x.Subscribers(2, 3)
	x.AwaitConverged()
	x.Queue(subs)
	x.Kill(2) // so that node 3 has no quorum for a failover
	x.Kill(3)
	refuses := func(args []string, want string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if out, _ := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); !strings.Contains(string(out), want) {
			t.Fatalf("want %q in\n%s", want, out)
		}
	}
	refuses([]string{line[0], "serve", "--conf", os.DevNull, "--set", "data_dir=" + filepath.Join(x.Data(3), "data")}, "belongs to a node of a cluster")
	empty := func() {
		if err := errors.Join(os.RemoveAll(x.Data(3)), e2etest.Mkdir(x.Data(3))); err != nil {
			t.Fatal(err)
		}
	}
	empty()
	e2etest.StartProcess(t, x.Data(3)).Stop()
	refuses(line, "has replicas on other machines, and data_dir contains a different store")
	empty()
	x.Start(2, 3)
	x.AwaitConverged()
	x.CheckIntact(subs, 3)
}
