package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf"
)

// defaultConf is the configuration file that is used without --conf.
const defaultConf = "/etc/lunemq/lunemq.conf"

// Invocation is what a command gets from its process.
type Invocation struct {
	Args           []string // without the name of the program
	Env            []string // as from os.Environ
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Reload         <-chan os.Signal // makes serve reload its configuration; may be nil
	// Exit ends the process with a status as Run returns it. serve calls it if its shutdown hangs. nil = a shutdown may
	// take any time.
	Exit func(status int)
}

// process is the environment of one command.
type process struct {
	program        *broker.Program
	args           []string // those that are not flags
	env            []string
	stdin          io.Reader
	stdout, stderr io.Writer
	reload         <-chan os.Signal
	exit           func(status int)
}

// options are the flags of all commands.
type options struct {
	file                  string
	set                   []string
	strict, json          bool // check
	changed               bool // config
	replace               bool // restore, import
	fromReplicas, salvage bool // store repair
	timeout               int  // prestop, in seconds
	imports               importOptions
}

// Run runs one command and returns its exit status: 0 for success, 1 for failure, 2 for wrong usage, or StatusRestart.
// The broker of the command serve stops when ctx ends. A Program can serve only once.
func Run(ctx context.Context, program *broker.Program, in Invocation) int {
	l := newCommandLine(process{program: program, env: in.Env, stdin: in.Stdin, stdout: in.Stdout, stderr: in.Stderr, reload: in.Reload, exit: in.Exit})
	root := l.root
	args := append([]string{}, in.Args...)       // nil would select os.Args
	if len(args) > 0 && args[0] == "--version" { // cobra's own flag needs a template, which makes the program much larger
		args[0] = "version"
	}
	root.SetArgs(args)
	root.SetIn(in.Stdin)
	root.SetOut(in.Stdout)
	root.SetErr(in.Stderr)
	if c, err := root.ExecuteContextC(ctx); err != nil {
		fmt.Fprintf(in.Stderr, "%s: %v\n", c.CommandPath(), err)
		if c.HasSubCommands() {
			fmt.Fprint(in.Stderr, "\n", c.UsageString())
		} else {
			fmt.Fprintf(in.Stderr, "see %s --help\n", c.CommandPath())
		}
		return 2
	}
	return l.status
}

// Usage returns the synopsis of all commands, for the manual.
func Usage(program *broker.Program) string {
	var b strings.Builder
	b.WriteString("usage: lunemq COMMAND [OPTIONS]\n\n")
	for _, c := range newCommandLine(process{program: program}).root.Commands() {
		use := c.Use
		if c.HasSubCommands() {
			c = c.Commands()[0]
			use += " " + c.Use
		}
		fmt.Fprintf(&b, "  %s\n        %s\n", use, c.Short)
	}
	return b.String() + "\n" + aboutConf + "\n"
}

const aboutConf = "The configuration file is " + defaultConf + " unless --conf is given."

// commandLine is the tree of commands for one call of Run.
type commandLine struct {
	process process
	root    *cobra.Command
	options options
	status  int // of the command that has run
}

func newCommandLine(p process) *commandLine {
	l := &commandLine{process: p}
	l.root = group("lunemq", "LuneMQ, an MQTT broker", "use lunemq-admin to manage a running broker")
	l.root.Long = "LuneMQ is an MQTT broker. Use lunemq-admin to manage a running broker.\n" + aboutConf
	l.root.SilenceErrors, l.root.SilenceUsage = true, true
	l.root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName { // as in lunemq-admin
		return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
	})
	o := &l.options

	l.add(l.root, "serve", "Run the broker", serve)
	flags := l.add(l.root, "check [--strict] [--json]", "Validate the configuration and report all errors", check).Flags()
	flags.BoolVar(&o.strict, "strict", false, "treat warnings as errors")
	flags.BoolVar(&o.json, "json", false, "print the result as a JSON object")
	l.add(l.root, "config [--changed]", "Print every setting with its value and origin", config).
		Flags().BoolVar(&o.changed, "changed", false, "only settings whose value is not the default")
	l.add(l.root, "health", "Report whether the running broker serves clients", health)
	l.add(l.root, "rejoin", "Let a node that was removed from its cluster join again", rejoin)
	l.add(l.root, "prestop [--timeout SECONDS]", "Kubernetes preStop hook: leave the cluster if it was scaled down", prestop).
		Flags().IntVar(&o.timeout, "timeout", 60, "time limit in `SECONDS` for migrating sessions and waiting for replicas")

	c := l.add(l.root, "restore DIR [--replace]", "Restore a backup created by lunemq-admin store backup", restore)
	c.Flags().BoolVar(&o.replace, "replace", false, "replace an existing store; the old one is kept next to it")
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return errors.New("specify the directory that store backup wrote: lunemq restore DIR")
		}
		return noArguments(c, args[1:])
	}

	c = l.add(l.root, "import FILE [--replace] [--partial] [--mountpoint [PREFIX=]NAME ...] [--bridge CLIENT_ID=NAME ...]",
		"Import sessions and messages from Mosquitto's mosquitto.db", importMosquitto)
	c.Flags().BoolVar(&o.replace, "replace", false, "replace a store that has data; the old one is kept next to it")
	c.Flags().BoolVar(&o.imports.partial, "partial", false, "import a file that seems to be truncated between two records")
	c.Flags().StringArrayVar(&o.imports.mountpoints, "mountpoint", nil, "`[PREFIX=]NAME`: move all topics, or those below Mosquitto's mount_point PREFIX, to the mountpoint NAME; repeatable")
	c.Flags().StringArrayVar(&o.imports.bridges, "bridge", nil, "`CLIENT_ID=NAME`: give the local session of a bridge of Mosquitto to the bridge NAME; repeatable")
	c.Args = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return errors.New("specify the persistence file of Mosquitto: lunemq import /var/lib/mosquitto/mosquitto.db")
		}
		return noArguments(c, args[1:])
	}

	store := group("store", "Maintain the store of a stopped broker", "use lunemq-admin store for a running broker")
	l.root.AddCommand(store)
	c = l.add(store, "repair [--from-replicas | --salvage]", "Salvage a damaged store, and report what is lost", repairStore)
	c.Flags().BoolVar(&o.fromReplicas, "from-replicas", false, "on a node with replicas: set damaged ones aside, and fetch them from the other nodes at the next start")
	c.Flags().BoolVar(&o.salvage, "salvage", false, "on a node with replicas: salvage its store, because no other replica is left")

	l.root.AddCommand(&cobra.Command{Use: "version", Short: "Print the version", Args: noArguments, Run: func(*cobra.Command, []string) {
		fmt.Fprintln(p.stdout, "lunemq", p.program.FullVersion())
	}})
	for _, x := range p.program.Plugins {
		if provider, ok := x.(broker.SubcommandProvider); ok {
			for _, s := range provider.Subcommands() {
				l.addSubcommand(s)
			}
		}
	}
	return l
}

// group returns a command that only has subcommands. hint is added to the error about an unknown one.
func group(name, summary, hint string) *cobra.Command {
	return &cobra.Command{Use: name, Short: summary, Args: cobra.ArbitraryArgs, SuggestionsMinimumDistance: 2,
		FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true}, // the unknown command is the better error
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return fmt.Errorf("a command is missing; %s", hint)
			}
			if other := admin.Equivalent(args[0]); other != "" {
				return fmt.Errorf("unknown command %q: %s", args[0], other)
			}
			if similar := c.SuggestionsFor(args[0]); len(similar) > 0 {
				return fmt.Errorf("unknown command %q; did you mean %s? %s", args[0], strings.Join(similar, " or "), hint)
			}
			return fmt.Errorf("unknown command %q; %s", args[0], hint)
		}}
}

func noArguments(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unexpected argument %q", args[0])
	}
	return nil
}

// add adds a command that reads the configuration.
func (l *commandLine) add(parent *cobra.Command, use, summary string, run func(context.Context, process, options) int) *cobra.Command {
	c := &cobra.Command{Use: use + " [--conf FILE] [--set KEY=VALUE ...]", Short: summary, Args: noArguments, DisableFlagsInUseLine: true,
		Run: func(c *cobra.Command, args []string) {
			l.process.args = args
			l.status = run(c.Context(), l.process, l.options)
		}}
	c.Flags().StringVar(&l.options.file, "conf", defaultConf, "configuration `FILE`")
	c.Flags().StringArrayVar(&l.options.set, "set", nil, "`KEY=VALUE` that overrides file and environment; repeatable")
	parent.AddCommand(c)
	return c
}

// addSubcommand adds the command of a plugin.
func (l *commandLine) addSubcommand(s broker.Subcommand) {
	p, use := l.process, strings.TrimSpace(s.Name+" "+s.Args)
	proc := &broker.Process{Program: p.program, Stdin: p.stdin, Stdout: p.stdout, Stderr: p.stderr}
	if s.Configured {
		l.add(l.root, use, s.Summary, func(ctx context.Context, p process, o options) int {
			proc.Config = p.configured(o)
			if proc.Config == nil {
				return 1
			}
			return s.Run(ctx, proc)
		})
		return
	}
	l.root.AddCommand(&cobra.Command{Use: use, Short: s.Summary, DisableFlagParsing: true, DisableFlagsInUseLine: true,
		Run: func(c *cobra.Command, args []string) {
			proc.Args = args
			l.status = s.Run(c.Context(), proc)
		}})
}

// load reads the configuration. It returns an error for files that cannot be read; errors in their
// content are in the result.
func (p process) load(o options) (*conf.Result, error) {
	res, err := p.program.Load(conf.Sources{File: o.file, Env: p.env, Set: o.set})
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w; specify the configuration file with --conf FILE; the default is %s", err, defaultConf)
	}
	return res, err
}
