package load

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// Exit statuses.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// scenario is one kind of load, with the name that it has on the command line.
type scenario struct {
	name, doc string
	flags     string // flags whose defaults differ in this scenario
	run       func(o *options) (Report, error)
}

// scenarios returns all scenarios.
func scenarios() []scenario {
	of := func(shape func(*options) topology) func(*options) (Report, error) {
		return func(o *options) (Report, error) { return runTraffic(o, shape) }
	}
	return []scenario{
		{"pair", "point to point: each publisher has a subscriber", "", of(pairs)},
		{"fan-in", "many publishers, few subscribers to all", "--publishers 100 --window 16", of(fan)},
		{"fan-out", "few publishers, each message to many subscribers", "--publishers 1 --subscribers 500 --window 64", of(fan)},
		{"shared", "publishers, and members of one shared subscription", "--subscribers 8", of(shared)},
		{"idle", "--count idle connections with one subscription each", "--count 1000", runIdle},
		{"connect", "connect and disconnect repeatedly, 20 at a time", "", runConnect},
		{"subscribe", "--subscribers that subscribe and unsubscribe, alongside pair traffic", "--subscribers 10 --window 16 --rate 100", runSubscribe},
		{"subscriptions", "--count distinct filters, then traffic into them", "--subscribers 100 --count 100000", runSubscriptions},
		{"drain", "--count messages are queued for an offline client, and sent to it", "--count 50000 --size 256 --qos 1", runDrain},
		{"retained", "--count retained messages are stored, and sent to a new #", "--count 50000", runRetained},
	}
}

// failure is an error of a command that was called correctly.
type failure struct{ error }

// failed marks an error, which may be nil, as a failure.
func failed(err error) error {
	if err == nil {
		return nil
	}
	return failure{err}
}

// Run executes a command line of lunemq-bench, without the program's name, and returns the exit status.
func Run(version string, args []string, stdout, stderr io.Writer) int {
	root := newRoot(version)
	root.SetArgs(append([]string{}, args...)) // cobra takes nil to mean os.Args
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteC()
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, new(failure)):
		fmt.Fprintf(stderr, "lunemq-bench: %v\n", err)
		return exitFailed
	}
	fmt.Fprintf(stderr, "%s: %v\nRun '%[1]s --help' for usage.\n", cmd.CommandPath(), err)
	return exitUsage
}

// Check returns an error unless args are a scenario and valid flags for it.
func Check(args []string) error {
	for _, s := range scenarios() {
		if len(args) > 0 && s.name == args[0] {
			_, err := parseOptions(&s, args[1:])
			return err
		}
	}
	return fmt.Errorf("unknown scenario in %q", args)
}

// newRoot returns the tree of commands.
func newRoot(version string) *cobra.Command {
	root := &cobra.Command{
		Use: "lunemq-bench",
		Long: `lunemq-bench loads an MQTT broker and reports rate, latency and losses. With --pid
of a broker on this machine it also reports CPU time and memory.`,
		Example:       "  lunemq-bench pair --url tcp://127.0.0.1:1883 --pairs 10 --duration 2s",
		Version:       version,
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetVersionTemplate("lunemq-bench {{.Version}}\n")
	root.AddGroup(&cobra.Group{ID: "scenarios", Title: "Scenarios:"})
	for _, s := range scenarios() {
		root.AddCommand(s.command())
	}
	root.AddCommand(&cobra.Command{
		Use: "relay [HOST:PORT]", Short: "Relay bytes without a broker, to measure the machine's upper bound at QoS 0",
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return failed(serveRelay(args)) },
	}, &cobra.Command{
		Use: "version", Short: "Print the version",
		Run: func(cmd *cobra.Command, _ []string) { cmd.Println("lunemq-bench", version) },
	})
	return root
}

// command returns the command that runs the scenario.
func (s scenario) command() *cobra.Command {
	cmd := &cobra.Command{Use: s.name, Short: s.doc, GroupID: "scenarios", ValidArgsFunction: cobra.NoFileCompletions}
	o := newOptions(&s, cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := o.check(args); err != nil {
			return err
		}
		r, err := s.run(o)
		if err == nil {
			if len(o.brokers.pids) == 0 {
				r.omitUsage()
			}
			err = r.print(cmd.OutOrStdout(), o.json)
		}
		return failed(err)
	}
	return cmd
}
