package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/conf/value"
)

// KeyCommands returns the commands for API keys. now is the clock for their expiry.
func KeyCommands(keys *Keys, now func() time.Time) []Command {
	scope := Arg{Name: "scope", Doc: "comma-separated list of " + strings.Join(validScopes(), ", ") + "; default mgmt; view allows only the read-only commands of mgmt, which can show message payloads"}
	expires := Arg{Name: "expires", Doc: "YYYY-MM-DDThh:mm:ss in UTC; default never"}
	mountpoint := Arg{Name: "mountpoint", Doc: "bind the key to this mountpoint, so that it sees and changes nothing else; default: no restriction"}
	name := Arg{Name: "name", Doc: "who or what uses the key, for the audit log; no two keys have the same name"}
	ref := Arg{Name: "key", Doc: "the key, or its ID or name as api-key show prints them", Required: true, Secret: true}
	return []Command{keys.showCommand(now),
		{
			Path:    "api-key create",
			Doc:     "Create an API key and print it\n\nThe broker stores only a hash, so the key cannot be shown again. In a cluster the key is\nvalid on all nodes. Unreachable nodes are listed and receive the key later.",
			Args:    []Arg{name, scope, expires, mountpoint},
			Changes: true, Secret: true,
			Run: func(ctx context.Context, c *Call) (Result, error) {
				g, err := grantOf(c)
				if err != nil {
					return nil, err
				}
				key, receipt, err := keys.Create(ctx, now(), g)
				if err != nil {
					return nil, err
				}
				return Text(receipt.Text(key)), nil
			},
		},
		{
			Path:    "api-key add",
			Doc:     "Add an API key of your own",
			Args:    []Arg{{Name: "key", Doc: "the key, without \":\"", Required: true, Secret: true}, name, scope, expires, mountpoint},
			Changes: true,
			Run: func(ctx context.Context, c *Call) (Result, error) {
				g, err := grantOf(c)
				if err != nil {
					return nil, err
				}
				receipt, err := keys.Add(ctx, now(), c.Arg("key"), g)
				if err != nil {
					return nil, err
				}
				return Text(receipt.Text("ok")), nil
			},
		},
		{
			Path: "api-key set",
			Doc:  "Change the name, scopes or expiry of an API key\n\nWhat is not given stays as it is. max_apikey_expiry_days counts from the creation of the key.",
			Args: []Arg{ref, {Name: "name", Doc: "the new name; empty = none"}, {Name: "scope", Doc: "comma-separated scopes, which replace those of the key"},
				{Name: "expires", Doc: "YYYY-MM-DDThh:mm:ss in UTC, or never"}},
			Changes: true, Redact: keys.redact,
			Run: func(ctx context.Context, c *Call) (Result, error) {
				change, err := keyChangeOf(c)
				if err != nil {
					return nil, err
				}
				return keyChanged(keys.Change(ctx, now(), c.Arg("key"), change))
			},
		},
		{
			Path:    "api-key delete",
			Doc:     "Delete an API key\n\nIn a cluster the key is deleted on all nodes. Unreachable nodes are listed and\naccept the key until they are reachable again.",
			Args:    []Arg{ref, {Name: "scope", Doc: "only this scope; default all"}},
			Changes: true, Redact: keys.redact,
			Run: func(ctx context.Context, c *Call) (Result, error) {
				return keyChanged(keys.Delete(ctx, c.Arg("key"), c.Arg("scope")))
			},
		},
	}
}

// keyChanged returns the answer of a command that changes an existing key.
func keyChanged(receipt shared.Receipt, err error) (Result, error) {
	if errors.Is(err, ErrKeyUnknown) {
		err = errors.New("admin: unknown API key")
	}
	if err != nil {
		return nil, err
	}
	return Text(receipt.Text("ok")), nil
}

// redact is the Command.Redact that tells the audit log which key a command is about.
func (k *Keys) redact(_, ref string) string {
	if entries, err := findKey(k.records.Scan(""), ref); err == nil {
		return entries[0].Label()
	}
	return value.Hidden
}

func keyChangeOf(c *Call) (change KeyChange, err error) {
	if len(c.Args) == 1 {
		return change, fmt.Errorf("%w: api-key set needs name=, scope= or expires=", ErrUsage)
	}
	if name, given := c.Args["name"]; given {
		change.Name = &name
	}
	if scopes, given := c.Args["scope"]; given {
		change.Scopes = strings.Split(scopes, ",")
	}
	if text, given := c.Args["expires"]; given {
		var expires time.Time
		expires, err = parseExpiry(text)
		if text == "" { // an empty variable in a script must not remove the expiry
			err = fmt.Errorf("%w: expires= is empty; write a time, or never", ErrUsage)
		}
		change.Expires = &expires
	}
	return change, err
}

// showCommand returns the command "api-key show".
func (k *Keys) showCommand(now func() time.Time) Command {
	return Command{
		Path:    "api-key show",
		Doc:     "Show the API keys\n\nKeys are stored as hashes. The Key column shows the ID to pass to api-key set and api-key\ndelete. The columns mountpoint and name appear once a key has one.",
		Args:    []Arg{{Name: "scope", Doc: "only these scopes, separated by commas"}},
		Columns: keyColumns, Secret: true, // IDs are prefixes of the hashes
		Run: func(_ context.Context, c *Call) (Result, error) {
			return showKeys(k.List(), c.Arg("scope"), now()), nil
		},
	}
}

var keyColumns = []string{"Key", "Scope", "Expires (UTC)", "has expired", "mountpoint", "name"}

func showKeys(keys []Key, scope string, now time.Time) Table {
	t := Table{Columns: keyColumns[:4]} // VerneMQ's columns
	if slices.ContainsFunc(keys, func(k Key) bool { return k.Name != "" }) {
		t.Columns = keyColumns
	} else if slices.ContainsFunc(keys, func(k Key) bool { return k.Mountpoint != "" }) {
		t.Columns = keyColumns[:5]
	}
	for _, k := range keys {
		if scope != "" && !slices.Contains(strings.Split(scope, ","), k.Scope) {
			continue
		}
		var expires any = "never"
		if !k.Expires.IsZero() {
			expires = k.Expires
		}
		t.Rows = append(t.Rows, []any{k.ID, k.Scope, expires, k.expired(now), k.Mountpoint, k.Name}[:len(t.Columns)])
	}
	return t
}

func grantOf(c *Call) (g Grant, err error) {
	g.Name, g.Scopes = c.Arg("name"), []string{"mgmt"}
	if s := c.Arg("scope"); s != "" {
		g.Scopes = strings.Split(s, ",")
	}
	var bound bool
	if g.Mountpoint, bound = c.Args["mountpoint"]; bound { // an empty variable in a script must not create a key for everything
		if err := ValidateMountpoint(g.Mountpoint); err != nil {
			return g, err
		}
	}
	g.Expires, err = parseExpiry(c.Arg("expires"))
	return g, err
}

func parseExpiry(s string) (time.Time, error) {
	if s == "" || s == "never" {
		return time.Time{}, nil
	}
	t, err := time.Parse(timeLayout, s)
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: expires=%s is not of the form YYYY-MM-DDThh:mm:ss", ErrUsage, s)
	}
	return t, nil
}
