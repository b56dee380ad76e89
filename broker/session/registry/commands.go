package registry

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
)

// commands implements the commands about sessions and their queues.
type commands struct{ reg *Registry }

// Commands returns the commands about sessions. node is the value of the column node.
func Commands(r *Registry, node string) []admin.Command {
	mountpoint := admin.Flag{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "mountpoint of the client (default: none)"}
	cleanup := admin.Flag{Name: "cleanup", Short: "c", Kind: admin.FlagBool, Doc: "also delete the session with its subscriptions and messages"}
	sessions := &Sources(r, node)[0]
	show := admin.Command{
		Path: "session show", Confine: admin.ConfineFlag("mountpoint"),
		Doc: "Show sessions and their connections, subscriptions and messages\n\n" +
			"--FIELD shows a column, --FIELD=VALUE shows only rows with that value,\n" +
			"--FIELD=~REGEX those that match. With fields of subscriptions or messages there is\n" +
			"one row for each. Fields that end in _at or _since are in milliseconds since\n" +
			"1970. keep_alive, will_delay and session_expiry (-1 = never) are in seconds. Counters\n" +
			"begin when the session begins or is restored on its node. For other queries use the\n" +
			"command query.",
		Flags: sessions.Flags(), Scope: admin.ScopeAll,
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			q, err := sessions.FromFlags(c, shown)
			if err != nil {
				return nil, err
			}
			return q.Run(ctx)
		},
	}
	for _, f := range fields {
		show.Columns = append(show.Columns, f.name)
	}
	return append(commands{r}.queueCommands(), show, commands{r}.historyCommand(node),
		admin.Command{
			Path: "session disconnect", Confine: admin.ConfineFlag("mountpoint"), Doc: "Disconnect a client", Changes: true, Scope: admin.ScopeAny, Idempotent: true,
			Args:  []admin.Arg{{Name: "client-id", Doc: "client identifier", Required: true}},
			Flags: []admin.Flag{mountpoint, cleanup},
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				mountpoint, _ := c.Flag("mountpoint")
				key := mqtt.SessionKey{Mountpoint: mountpoint, ClientID: c.Arg("client-id")}
				missing, err := commands{r}.end(ctx, []mqtt.SessionKey{key}, c.Bool("cleanup", false))
				if err == nil && missing != nil {
					err = fmt.Errorf("%w: %s", admin.ErrNotFound, key.ClientID)
				}
				return admin.Done, err
			},
		},
		admin.Command{
			Path: "session disconnect clients", Confine: admin.ConfineFlag("mountpoint"), Doc: "Disconnect several clients", Changes: true,
			Args:  []admin.Arg{{Name: "client-ids", Doc: "client identifiers, separated by commas", Required: true}},
			Flags: []admin.Flag{mountpoint, cleanup},
			Run:   disconnectEach,
		},
		admin.Command{
			Path: "session disconnect batch", Confine: admin.ConfineFlag("mountpoint"), Changes: true, Scope: admin.ScopeSelected,
			Doc:  "Disconnect up to a number of clients, in no particular order\n\nWith --all, up to that number on each node.",
			Args: []admin.Arg{{Name: "count", Doc: "maximum number of clients", Required: true}},
			Flags: []admin.Flag{mountpoint, cleanup,
				{Name: "filter-client-ids", Short: "f", Kind: admin.FlagValue, Doc: "only clients whose identifiers match this regular expression"}},
			Run: commands{r}.disconnectBatch,
		})
}

// disconnectEach disconnects the named clients on all nodes.
func disconnectEach(ctx context.Context, c *admin.Call) (admin.Result, error) {
	mountpoint, _ := c.Flag("mountpoint")
	for id := range strings.SplitSeq(c.Arg("client-ids"), ",") {
		if _, err := c.Also(ctx, "session", "disconnect", "client-id="+id, "--mountpoint="+mountpoint, fmt.Sprintf("--cleanup=%t", c.Bool("cleanup", false))); err != nil {
			return nil, err
		}
	}
	return admin.Done, nil
}

// disconnectBatch disconnects up to the given number of clients.
func (r commands) disconnectBatch(ctx context.Context, c *admin.Call) (admin.Result, error) {
	count, err := strconv.Atoi(c.Arg("count"))
	if err != nil || count < 1 {
		return nil, fmt.Errorf("%w: count=%s is not a number of at least 1", admin.ErrUsage, c.Arg("count"))
	}
	expr, _ := c.Flag("filter-client-ids")
	pattern, err := admin.CompilePattern(expr)
	if err != nil {
		return nil, fmt.Errorf("%w: --filter-client-ids=%s: %v", admin.ErrUsage, expr, err)
	}
	mountpoint, only := c.Flag("mountpoint")
	var ids []mqtt.SessionKey
	r.reg.Each(func(x *Client) bool {
		if only && x.key.Mountpoint != mountpoint { // without waiting for its lock
			return true
		}
		if i, ok := x.Info(false); ok && i.Online && pattern.Matches(ctx, x.key.ClientID) {
			ids = append(ids, x.key)
		}
		return len(ids) < count
	})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if _, err := r.end(ctx, ids, c.Bool("cleanup", false)); err != nil {
		return nil, err
	}
	return admin.Text(fmt.Sprintf("%d disconnected", len(ids))), nil
}

// end disconnects clients, and returns once the changes are stored. missing are the clients that
// were not there.
func (r commands) end(ctx context.Context, keys []mqtt.SessionKey, cleanup bool) (missing []string, err error) {
	stored := make(chan error, len(keys))
	for _, key := range keys {
		if c := r.reg.Get(key); c != nil {
			c.AwaitRewrite()
		}
		found, err := r.endAtRest(ctx, key, cleanup, func(err error) { stored <- err })
		if err != nil {
			return nil, err
		}
		if !found {
			missing = append(missing, key.ClientID)
		}
	}
	for range len(keys) - len(missing) {
		select {
		case err := <-stored:
			if err != nil {
				return nil, err
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return missing, nil
}

// migrationWait is how long a session's deletion waits for its migration.
const migrationWait = 3 * time.Second

// endAtRest calls Registry.disconnect. With cleanup it waits while the session migrates, because the other node's copy would survive.
func (r commands) endAtRest(ctx context.Context, key mqtt.SessionKey, cleanup bool, done func(error)) (found bool, err error) {
	atRest := func(c *Client) bool { return !cleanup || !c.migratingLocked() }
	var polls retry.Backoff
	for began, waited := time.Now(), false; ; waited = true {
		if r.reg.disconnect(time.Now(), key, atRest, mqtt.AdministrativeAction, cleanup, done) {
			return true, nil
		}
		switch here := r.reg.Get(key) != nil; {
		case !cleanup || !here && !waited:
			return false, nil
		case !here || time.Since(began) >= migrationWait:
			return false, ErrMigrating
		case !retry.Sleep(ctx, nextPoll(&polls)):
			return false, ctx.Err()
		}
	}
}
