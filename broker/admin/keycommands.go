package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// KeyCommands returns the commands for API keys. now is the clock for their expiry.
func KeyCommands(keys *Keys, now func() time.Time) []Command {
	scope := Arg{Name: "scope", Doc: "comma-separated list of " + strings.Join(validScopes(), ", ") + "; default mgmt; view allows only the read-only commands of mgmt, which can show message payloads"}
	expires := Arg{Name: "expires", Doc: "YYYY-MM-DDThh:mm:ss in UTC; default never"}
	mountpoint := Arg{Name: "mountpoint", Doc: "bind the key to this mountpoint, so that it sees and changes nothing else; default: no restriction"}
	return []Command{keys.showCommand(now),
		{
			Path:    "api-key create",
			Doc:     "Create an API key and print it\n\nThe broker stores only a hash, so the key cannot be shown again. In a cluster the key is\nvalid on all nodes. Unreachable nodes are listed and receive the key later.",
			Args:    []Arg{scope, expires, mountpoint},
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
			Args:    []Arg{{Name: "key", Doc: "the key, without \":\"", Required: true, Secret: true}, scope, expires, mountpoint},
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
			Path:    "api-key delete",
			Doc:     "Delete an API key\n\nIn a cluster the key is deleted on all nodes. Unreachable nodes are listed and\naccept the key until they are reachable again.",
			Args:    []Arg{{Name: "key", Doc: "the key or its ID as api-key show prints it", Required: true, Secret: true}, {Name: "scope", Doc: "only this scope; default all"}},
			Changes: true,
			Run: func(ctx context.Context, c *Call) (Result, error) {
				receipt, err := keys.Delete(ctx, c.Arg("key"), c.Arg("scope"))
				if errors.Is(err, ErrKeyUnknown) {
					err = errors.New("admin: unknown API key")
				}
				if err != nil {
					return nil, err
				}
				return Text(receipt.Text("ok")), nil
			},
		},
	}
}

// showCommand returns the command "api-key show".
func (k *Keys) showCommand(now func() time.Time) Command {
	return Command{
		Path:    "api-key show",
		Doc:     "Show the API keys\n\nKeys are stored as hashes. The Key column shows the ID to pass to api-key delete.",
		Args:    []Arg{{Name: "scope", Doc: "only these scopes, separated by commas"}},
		Columns: keyColumns, Secret: true, // IDs are prefixes of the hashes
		Run: func(_ context.Context, c *Call) (Result, error) {
			return showKeys(k.List(), c.Arg("scope"), now()), nil
		},
	}
}

var keyColumns = []string{"Key", "Scope", "Expires (UTC)", "has expired", "mountpoint"}

func showKeys(keys []Key, scope string, now time.Time) Table {
	t := Table{Columns: keyColumns}
	if !slices.ContainsFunc(keys, func(k Key) bool { return k.Mountpoint != "" }) { // VerneMQ's columns
		t.Columns = keyColumns[:len(keyColumns)-1]
	}
	for _, k := range keys {
		if scope != "" && !slices.Contains(strings.Split(scope, ","), k.Scope) {
			continue
		}
		var expires any = "never"
		if !k.Expires.IsZero() {
			expires = k.Expires
		}
		t.Rows = append(t.Rows, []any{k.ID, k.Scope, expires, k.expired(now), k.Mountpoint}[:len(t.Columns)])
	}
	return t
}

func grantOf(c *Call) (g Grant, err error) {
	g.Scopes = []string{"mgmt"}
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
	if s == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(timeLayout, s)
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: expires=%s is not of the form YYYY-MM-DDThh:mm:ss", ErrUsage, s)
	}
	return t, nil
}
