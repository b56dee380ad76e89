package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/limits/fair"
)

// ErrForbidden is wrapped by errors for calls that the API key does not permit. The HTTP status is then 403.
var ErrForbidden = errors.New("forbidden")

// Confine restricts a call to a mountpoint, see Command.Confine. Help is always permitted.
func (c *Call) Confine(mountpoint string) error {
	switch {
	case c.help:
		return nil
	case c.Command.Confine == nil:
		return fmt.Errorf("%w: the API key is bound to the mountpoint %q, and %s is not limited to a mountpoint",
			ErrForbidden, mountpoint, c.Command.Path)
	}
	return c.Command.Confine(c, mountpoint)
}

// confinedAtOnce is the number of calls that the API keys of one mountpoint may run at a time.
const confinedAtOnce = 2

// InTurn calls f, which works for the API keys of a mountpoint, or for any caller with "". It waits while other such calls
// run, so that a tenant cannot take all processors. It returns the error of ctx if that ends first.
func (r *Registry) InTurn(ctx context.Context, mountpoint string, f func()) error {
	return inSlot(ctx, &r.running, mountpoint, f)
}

// AwaitFormatting waits until no other answer for the API keys of a mountpoint is being formatted. The caller must not block before it calls end.
func (r *Registry) AwaitFormatting(mountpoint string) (end func()) {
	end, _ = r.formatting.Take(context.Background(), mountpoint, 1) // only the context could fail
	return end
}

// ParseFor is Parse in the turn of a mountpoint.
func (r *Registry) ParseFor(ctx context.Context, mountpoint string, tokens []string) (c *Call, err error) {
	late := r.InTurn(ctx, mountpoint, func() { c, err = r.Parse(tokens) })
	return c, cmp.Or(late, err)
}

// inSlot calls f with one of a mountpoint's slots. The default mountpoint needs none.
func inSlot(ctx context.Context, slots *fair.Slots, mountpoint string, f func()) error {
	if mountpoint != "" {
		release, err := slots.Take(ctx, mountpoint, confinedAtOnce)
		if err != nil {
			return err
		}
		defer release()
	}
	f()
	return nil
}

// OtherMountpoint returns the error for a request that names another mountpoint than that of its API key.
func OtherMountpoint(own, other string) error {
	return fmt.Errorf("%w: the API key is bound to the mountpoint %q, and has no access to %q", ErrForbidden, own, other)
}

// ConfineArg returns the Command.Confine of a command that touches only the mountpoint in its argument name. It sets that
// argument, and refuses another value.
func ConfineArg(name string) func(c *Call, mountpoint string) error {
	return func(c *Call, mountpoint string) error {
		v, given := c.Args[name]
		switch {
		case given && v != mountpoint:
			return OtherMountpoint(mountpoint, v)
		case given:
			return nil
		case c.Args == nil:
			c.Args = map[string]string{}
		}
		c.Args[name], c.Keys = mountpoint, append(c.Keys, name)
		return nil
	}
}

// maxFilters is the number of bytes of the flags and words of a confined call. It bounds the cost of its filters for each row.
const maxFilters = 2 << 10

// ConfineFlag is like ConfineArg for the flag --name=MOUNTPOINT. It also limits the size of the call's filters.
func ConfineFlag(name string) func(c *Call, mountpoint string) error {
	return func(c *Call, mountpoint string) error {
		size := len(strings.Join(c.Words, " "))
		for _, o := range c.Options {
			size += len(o.Name)
			if o.Name != "after" { // a position, which may be any topic
				size += len(o.Value)
			}
			if o.Name == name && o.Set && o.Value != mountpoint {
				return OtherMountpoint(mountpoint, o.Value)
			}
		}
		if size > maxFilters {
			return fmt.Errorf("%w: the query and the flags have %d bytes; the API key of a mountpoint may send %d", ErrUsage, size, maxFilters)
		}
		c.Options = append(c.Options, Option{Name: name, Value: mountpoint, Set: true}) // the last one counts
		return nil
	}
}

// DefaultMountpoint is how the configuration and some commands name the mountpoint "".
const DefaultMountpoint = "off"

// ValidateMountpoint returns an error that wraps ErrUsage unless a mountpoint can be that of a tenant. A leading "~"
// would make it a regular expression in the filters of commands.
func ValidateMountpoint(name string) error {
	if name == DefaultMountpoint {
		return fmt.Errorf("%w: mountpoint=%s names the default mountpoint, which cannot be a tenant or have its own API keys", ErrUsage, name)
	}
	if name == "" || len(name) > 255 || name[0] == '~' || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("%w: mountpoint=%q must have 1 to 255 bytes without control characters, and must not begin with ~", ErrUsage, name)
	}
	return nil
}
