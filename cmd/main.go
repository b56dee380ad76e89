package cmd

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/remote"
	"github.com/lunemq/lunemq/cluster/node"
	"github.com/lunemq/lunemq/cmd/internal/version"
)

// NewProgram returns the program that Main runs: the plugins, the cluster and the version of this build.
func NewProgram(plugins ...broker.Plugin) *broker.Program {
	return &broker.Program{Version: version.Version(), Build: version.Build(), Plugins: plugins, Cluster: node.Cluster()}
}

// Main runs the command of os.Args with a broker that has these plugins, and exits. Plugins start in the order of the
// list, and stop in the opposite order.
func Main(plugins ...broker.Plugin) {
	program, args := NewProgram(plugins...), os.Args[1:]
	switch filepath.Base(os.Args[0]) { // links to this program; those with vmq are commands of VerneMQ
	case "vmq-passwd":
		args = append([]string{"passwd"}, args...)
	case "lunemq-admin", "vmq-admin":
		os.Exit(remote.Run(program.FullVersion(), args, os.Stdin, os.Stdout, os.Stderr))
	}
	log.SetOutput(&libraryLog{to: os.Stderr})
	signal.Ignore(syscall.SIGPIPE) // a program that reads the log may have ended
	reload := make(chan os.Signal, 1)
	signal.Notify(reload, syscall.SIGHUP)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	exit := func(status int) {
		switch {
		case status != StatusRestart:
		case ctx.Err() != nil:
			status = 0
		case os.Getenv("NOTIFY_SOCKET") == "": // otherwise the service manager starts it, and keeps its sockets
			status = restart()
		}
		stop()
		os.Exit(status)
	}
	exit(Run(ctx, program, Invocation{Args: args, Env: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		Reload: reload, Exit: exit}))
}

// StatusRestart is the result of the command serve when the broker must restart. That takes a new process, because
// parts of the old broker may still run.
const StatusRestart = 75

// restart replaces this process by a new one with the same command. It returns an exit status if that is impossible.
func restart() int {
	path, err := os.Executable()
	if err == nil {
		err = syscall.Exec(path, os.Args, os.Environ())
	}
	fmt.Fprintln(os.Stderr, "lunemq: cannot restart:", err)
	return 1
}
