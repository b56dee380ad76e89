package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/conf/value"
)

// Parse parses the words of a call: the command, its arguments, and its flags.
//
// Arguments and flags alike may be written as name=value, --name=value or --name value, and "-" and "_" in a name
// are interchangeable. Call has them under their declared names. Flags also have the forms --flag, -f, -f value and
// -f=value.
//
// --help takes precedence over everything else. --json and --format set Call.Format. Errors wrap ErrUsage, and show the invalid word and the most similar valid one.
func (r *Registry) Parse(tokens []string) (*Call, error) {
	n := 0
	for n < len(tokens) && isWord(tokens[n]) {
		n++
	}
	command, rest := r.Find(tokens[:n])
	c := &Call{Command: command, Args: map[string]string{}, registry: r}
	if command != nil && command.Removed != "" {
		return c, nil
	}
	if slices.Contains(tokens, "--help") || slices.Contains(tokens, "-h") && (command == nil || command.flag("h") == nil) {
		return &Call{Words: tokens[:n], help: true, registry: r}, nil // --help must never run the command
	}
	if command == nil {
		return nil, r.unknownCommand(tokens[:n], tokens[n:])
	}
	if len(rest) > 0 && command.Words == "" {
		next := r.next(strings.Fields(command.Path))
		hint := nearest(rest[0], next)
		if hint == "" {
			hint = c.suggestNamed(rest)
		}
		if hint == "" {
			hint = Suggest(rest[0], next)
		}
		word := rest[0]
		if c.nextIsSecret() {
			word = value.Hidden
		}
		return nil, fmt.Errorf("%w: %s does not take %q%s", ErrUsage, command.Path, word, hint)
	}
	if command.Otherwise != "" { // that command does not have the first argument of this one
		if other, err := r.Parse(append(strings.Fields(command.Otherwise), tokens[n:]...)); err == nil {
			return other, nil
		}
	}
	c.Words = slices.Clone(rest)
	if err := c.parse(tokens[n:]); err != nil {
		return nil, err
	}
	for _, a := range command.Args {
		if _, given := c.Args[a.Name]; a.Required && !given {
			return nil, fmt.Errorf("%w: %s needs the argument %s=", ErrUsage, command.Path, a.Name)
		}
	}
	return c, nil
}

// suggestNamed suggests the form NAME=value for words that were given without a name.
func (c *Call) suggestNamed(words []string) string {
	if c.Command.FreeArgs && len(words) > 1 {
		return fmt.Sprintf(", did you mean %q?", words[0]+"="+c.redacted(words[0], words[1]))
	}
	if c.nextIsSecret() {
		words = []string{value.Hidden}
	}
	for _, a := range c.Command.Args {
		if _, given := c.Args[a.Name]; !given {
			return fmt.Sprintf(", did you mean %q?", a.Name+"="+words[0])
		}
	}
	return ""
}

// redacted returns the value of a free argument as errors may quote it.
func (c *Call) redacted(name, text string) string {
	if c.Command.Redact == nil {
		return text
	}
	return c.Command.Redact(name, text)
}

// nextIsSecret reports whether the first argument that is not given yet is a secret. A word without a
// name is probably meant as that, so errors do not quote it.
func (c *Call) nextIsSecret() bool {
	for _, a := range c.Command.Args {
		if _, given := c.Args[a.Name]; !given {
			return a.Secret
		}
	}
	return false
}

func isWord(token string) bool {
	return token != "" && !strings.HasPrefix(token, "-") && !strings.Contains(token, "=")
}

// unknownCommand returns the error for words that are not a command.
func (r *Registry) unknownCommand(words, rest []string) error {
	if len(words) == 0 {
		if len(rest) > 0 {
			return fmt.Errorf("%w: expected a command instead of %q; see --help", ErrUsage, rest[0])
		}
		return fmt.Errorf("%w: no command given; see --help", ErrUsage)
	}
	for n := min(len(words)-1, r.longest); n >= 0; n-- {
		next := r.next(words[:n])
		if slices.Contains(next, words[n]) {
			return fmt.Errorf("%w: %q needs a subcommand: %s", ErrUsage, strings.Join(words, " "),
				strings.Join(r.next(words), ", "))
		}
		command := strings.Join(words[:n+1], " ")
		if other := Equivalent(command); other != "" {
			return fmt.Errorf("%w: unknown command %q: %s", ErrUsage, command, other)
		}
		if len(next) > 0 {
			return fmt.Errorf("%w: unknown command %q%s", ErrUsage, command, Suggest(words[n], next))
		}
	}
	return fmt.Errorf("%w: there are no commands", ErrUsage)
}

// next returns the words that may follow words, sorted.
func (r *Registry) next(words []string) []string {
	var out []string
	for _, c := range r.Commands() {
		path := strings.Fields(c.Path)
		if len(path) > len(words) && slices.Equal(path[:len(words)], words) && !slices.Contains(out, path[len(words)]) {
			out = append(out, path[len(words)])
		}
	}
	return out
}

// parse parses the tokens after the command.
func (c *Call) parse(tokens []string) error {
	for len(tokens) > 0 {
		t := tokens[0]
		tokens = tokens[1:]
		var err error
		switch {
		case c.Command.Verbatim && !strings.HasPrefix(t, "--"):
			c.Words = append(c.Words, t)
		case strings.HasPrefix(t, "-"), strings.Contains(t, "="):
			tokens, err = c.parameter(t, tokens)
		case c.Command.Words != "":
			c.Words = append(c.Words, t)
		default:
			if c.nextIsSecret() || c.Command.FreeArgs { // such as the rest of a password with a space
				t = value.Hidden
			}
			err = fmt.Errorf("%w: %s does not take %q%s", ErrUsage, c.Command.Path, t, c.suggestNamed([]string{t}))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// SameName reports whether two names of arguments or flags are equal if "-" and "_" are not distinguished.
func SameName(a, b string) bool {
	return strings.ReplaceAll(a, "_", "-") == strings.ReplaceAll(b, "_", "-")
}

// commonFlags are the flags of all commands. Parse handles --help, and lunemq-admin handles --watch.
var commonFlags = []Flag{{Name: "json"}, {Name: "format", Kind: FlagValue}}

// lookup returns the argument or the flag that name stands for, or neither. name is as written, with its dashes. They
// matter only if a command has an argument and a flag of the same name.
func (c *Command) lookup(name string) (*Arg, *Flag) {
	bare, long := strings.CutPrefix(name, "--")
	if letter, short := strings.CutPrefix(name, "-"); short && !long {
		if f := c.flag(letter); f != nil && f.Short == letter {
			return nil, f
		}
		return nil, nil
	}
	flags := slices.Concat(c.Flags, commonFlags)
	arg := slices.IndexFunc(c.Args, func(a Arg) bool { return SameName(a.Name, bare) })
	flag := slices.IndexFunc(flags, func(f Flag) bool { return SameName(f.Name, bare) })
	switch {
	case flag >= 0 && (long || arg < 0):
		return nil, &flags[flag]
	case arg >= 0:
		return &c.Args[arg], nil
	}
	return nil, nil
}

// parameter parses an argument or a flag. If its value is the next token, it takes that from rest. It returns the
// remaining tokens.
func (c *Call) parameter(token string, rest []string) ([]string, error) {
	name, value, set := strings.Cut(token, "=")
	arg, flag := c.Command.lookup(name)
	if arg == nil && flag == nil {
		free := strings.TrimPrefix(name, "--")
		if !c.Command.FreeArgs || !set || strings.HasPrefix(free, "-") {
			return nil, c.Command.unknownParameter(name)
		}
		arg = &Arg{Name: free}
	}
	switch {
	case set:
	case arg != nil || flag.Kind == FlagValue:
		if len(rest) == 0 || strings.HasPrefix(rest[0], "--") {
			return nil, fmt.Errorf("%w: the flag %s needs a value: %s=VALUE", ErrUsage, name, name)
		}
		value, rest, set = rest[0], rest[1:], true
	case flag.Kind == FlagBool && !c.Command.Verbatim && len(rest) > 0 && (rest[0] == "true" || rest[0] == "false"):
		value, rest, set = rest[0], rest[1:], true
	}
	if arg != nil {
		return rest, c.setArg(arg.Name, value)
	}
	if flag.Kind == FlagBool {
		b, ok := parseBool(value, set)
		if !ok {
			return nil, fmt.Errorf("%w: the flag %s=%s must be true or false", ErrUsage, name, value)
		}
		value, set = b, true
	}
	return rest, c.setFlag(Option{Name: flag.Name, Value: value, Set: set})
}

func (c *Call) setArg(name, value string) error {
	if _, twice := c.Args[name]; twice {
		return fmt.Errorf("%w: the argument %q is given twice", ErrUsage, name+"=")
	}
	c.Args[name], c.Keys = value, append(c.Keys, name)
	return nil
}

// formats are the values of --format.
var formats = map[string]Format{"json": FormatVerneMQ, "csv": FormatCSV, "table": FormatDefault, "human": FormatDefault}

func (c *Call) setFlag(o Option) error {
	switch o.Name {
	case "json":
		if o.Value == "true" {
			c.Format = FormatJSON
		}
	case "format":
		format, known := formats[o.Value]
		if !known {
			return fmt.Errorf("%w: --format=%s must be one of json, csv, table", ErrUsage, o.Value)
		}
		c.Format = format
	default:
		c.Options = append(c.Options, o)
	}
	return nil
}

func parseBool(value string, set bool) (string, bool) {
	switch {
	case !set, value == "true", value == "on":
		return "true", true
	case value == "false", value == "off":
		return "false", true
	}
	return "", false
}

// flag returns the flag with a long or short name, or nil.
func (c *Command) flag(name string) *Flag {
	for i := range c.Flags {
		if f := &c.Flags[i]; f.Name == name || f.Short != "" && f.Short == name {
			return f
		}
	}
	return nil
}

// unknownParameter returns the error for a name that is neither an argument nor a flag. It suggests names in the
// style of the one that was given.
func (c *Command) unknownParameter(name string) error {
	var args, flags []string
	for _, a := range c.Args {
		args = append(args, a.Name)
	}
	for _, f := range c.Flags {
		flags = append(flags, f.Name)
	}
	if !strings.HasPrefix(name, "-") {
		return fmt.Errorf("%w: %s does not take the argument %q%s", ErrUsage, c.Path, name+"=", Suggest(name, append(args, flags...)))
	}
	names := slices.Concat(flags, args, []string{"help", "json", "format"})
	for i := range names {
		names[i] = "--" + names[i]
	}
	return fmt.Errorf("%w: %s does not accept the flag %q%s", ErrUsage, c.Path, name, Suggest("--"+strings.TrimLeft(name, "-"), names))
}
