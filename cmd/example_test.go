package cmd_test

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/lunemq/lunemq/broker/plugins/acl"
	"github.com/lunemq/lunemq/cmd"
	"github.com/lunemq/lunemq/docs/examples/custom/quarantine"
)

// The main function of a lunemq with a plugin of its own.
func ExampleMain() {
	cmd.Main(acl.Plugin(), quarantine.Plugin())
}

// Run is Main without signals and exit. The command config knows the setting of the added plugin.
func ExampleRun() {
	var out strings.Builder
	status := cmd.Run(context.Background(), cmd.NewProgram(acl.Plugin(), quarantine.Plugin()),
		cmd.Invocation{Args: []string{"config", "--conf", os.DevNull}, Stdout: &out, Stderr: os.Stderr})
	for line := range strings.Lines(out.String()) {
		if strings.HasPrefix(line, "quarantine.") {
			fmt.Print(line)
		}
	}
	fmt.Println("status", status)
	// Output:
	// quarantine.prefix = suspect/  ## default
	// status 0
}
