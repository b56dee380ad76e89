package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// ErrUsage is wrapped by errors for malformed calls: unknown words, a missing argument, an invalid
// value. The HTTP status is then 400, and the command line exits with 2.
var ErrUsage = errors.New("usage")

// Registry has the commands. Package broker adds them at the start; afterwards it is safe for
// concurrent use.
type Registry struct {
	// Memory is the pool for the requests of tenants; nil = unlimited.
	Memory *ledger.Pool
	// HasTenants, if set, reports whether the operator's answers are limited too, see CheckOutput.
	HasTenants func() bool
	// Log gets the panics of commands; nil = slog.Default.
	Log *slog.Logger

	commands map[string]*Command
	paths    []string // sorted

	self  string // name of this node
	nodes Nodes  // nil = no cluster

	longest int // words of a path
	// Calls of other nodes have their own turns, because those may hold a turn of running there.
	// An operator's changes must not wait for a tenant's searches there.
	running, forwarded, forwardedChanges fair.Slots
	formatting                           fair.Slots // see AwaitFormatting
}

// NewRegistry returns an empty registry.
func NewRegistry() *Registry { return &Registry{commands: map[string]*Command{}} }

// Add adds commands. It stops with an error at the first invalid one: its path is malformed or
// already used, Run or Doc is missing, or a flag name is used twice.
func (r *Registry) Add(commands ...Command) error {
	for _, c := range commands {
		if c.Removed != "" {
			c.Doc, c.Run = c.Removed, func(context.Context, *Call) (Result, error) {
				return nil, fmt.Errorf("%s: %s", c.Path, c.Removed)
			}
		}
		if c.Scope.selectable() {
			c.Flags = withNodeFlags(c)
		}
		if err := check(&c); err != nil {
			return err
		}
		if _, taken := r.commands[c.Path]; taken {
			return fmt.Errorf("admin: command %q is declared twice", c.Path)
		}
		r.commands[c.Path], r.longest = &c, max(r.longest, len(strings.Fields(c.Path)))
		i, _ := slices.BinarySearch(r.paths, c.Path)
		r.paths = slices.Insert(r.paths, i, c.Path)
	}
	return nil
}

func check(c *Command) error {
	if c.Path == "" || strings.Join(strings.Fields(c.Path), " ") != c.Path {
		return fmt.Errorf("admin: command path %q is not words separated by one space", c.Path)
	}
	if c.Run == nil || c.Doc == "" {
		return fmt.Errorf("admin: command %q lacks Run or Doc", c.Path)
	}
	seen := map[string]bool{"help": true, "json": true, "format": true, "watch": true} // --watch belongs to lunemq-admin
	for _, f := range c.Flags {
		name := strings.ReplaceAll(f.Name, "_", "-") // see SameName
		if f.Name == "" || seen[name] || len(f.Short) > 2 || f.Short != "" && seen[f.Short] {
			return fmt.Errorf("admin: command %q: flag --%s -%s is empty, reserved or declared twice", c.Path, f.Name, f.Short)
		}
		seen[name], seen[f.Short] = true, true
	}
	return nil
}

// Commands returns all commands in the order of their paths, except for Removed and Internal ones. The caller
// must not change them.
func (r *Registry) Commands() []*Command {
	out := make([]*Command, 0, len(r.paths))
	for _, p := range r.paths {
		if c := r.commands[p]; c.Removed == "" && !c.Internal {
			out = append(out, c)
		}
	}
	return out
}

// Find returns the command with the longest path that is a prefix of words, and the remaining
// words. It returns nil if there is none.
func (r *Registry) Find(words []string) (*Command, []string) {
	for n := min(len(words), r.longest); n > 0; n-- {
		if c := r.commands[strings.Join(words[:n], " ")]; c != nil {
			return c, words[n:]
		}
	}
	return nil, words
}
