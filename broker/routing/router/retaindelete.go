package router

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/retain"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// deleteRetained implements retain delete.
func (rc retainedCommands) deleteRetained(
	ctx context.Context, c *admin.Call, st store.Committer,
) (admin.Result, error) {
	name, given := c.Flag("topic")
	if !given {
		name = c.Arg("topic")
	}
	mountpoint, _ := c.Flag("mountpoint")
	if name == "" {
		return nil, fmt.Errorf("%w: retain delete needs topic=NAME", admin.ErrUsage)
	}
	if topic.HasWildcard(name) {
		if err := topic.ValidateFilter(name, 0); err != nil {
			return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
		}
		return rc.deleteMatching(ctx, c, mountpoint, name, st)
	}
	if err := topic.ValidateName(name, 0); err != nil {
		return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
	}
	if len(name) > tenancy.MaxKey && rc.tenants.Of(mountpoint) != nil && rc.router.retained.Get(mountpoint, name) == nil {
		return admin.Done, nil // it cannot be published, and a cluster would store its deletion
	}
	_, err := rc.drop(ctx, []*mqtt.Message{{Mountpoint: mountpoint, Topic: name}}, st)
	return admin.Done, err
}

// drop deletes retained messages in one commit and returns their number. If the commit fails, it
// restores them.
func (rc retainedCommands) drop(ctx context.Context, list []*mqtt.Message, st store.Committer) (n int, err error) {
	caller := admin.Memory(ctx).Principal().Identity().Mountpoint // the operator does not wait
	if err := rc.tenants.Of(caller).AwaitCommits(ctx); err != nil {
		return 0, err
	}
	b := store.Batch{Sync: true}
	var old []retain.Snapshot
	for _, m := range list {
		if rc.router.replicates(m.Topic) {
			if rc.router.deleteReplicated(m, &b) {
				n++
			}
		} else if k := rc.router.retained.Delete(m.Mountpoint, m.Topic); k.Exists() {
			old = append(old, k)
			b.Add(store.Op{Kind: store.DropRetained, Message: k.Message()})
		}
	}
	if b.Empty() {
		return 0, nil
	}
	done := make(chan error, 1)
	b.Submit(st, func(err error) { done <- err })
	if err := <-done; err != nil {
		for _, k := range old {
			m := k.Message()
			rc.router.retained.Revert(&mqtt.Message{Mountpoint: m.Mountpoint, Topic: m.Topic}, k)
		}
		return 0, err
	}
	return n + len(old), nil
}

// preview is the number of rows that retain delete shows without --yes.
const preview = 10

// deleteMatching deletes the retained messages that match a filter, or shows the first ones.
func (rc retainedCommands) deleteMatching(ctx context.Context, c *admin.Call, mountpoint, filter string,
	st store.Committer) (admin.Result, error) {
	yes, silent := c.Bool("yes", false), []string(nil)
	if yes {
		silent = c.Unreachable(ctx)
	}
	t := admin.Table{Columns: []string{"topic", "bytes"}}
	var page []*mqtt.Message
	var cursor retain.Cursor
	var paced *tenancy.Account
	n, limit := 0, 1000
	if a := rc.tenants.Of(mountpoint); a != nil && rc.router.cluster != nil { // all nodes store each deletion
		paced, limit = a, tenancy.BackgroundPage
	}
	for more := true; more; {
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("deleted %d retained messages, then failed: %w", n, err)
		}
		page, cursor, more = rc.router.retained.Page(time.Now(), mountpoint, filter, cursor, limit, page[:0])
		if yes && len(page) > 0 {
			if err := paced.InBackground(ctx, len(page), func() error {
				k, err := rc.drop(ctx, page, st)
				n += k
				return err
			}); err != nil {
				return nil, fmt.Errorf("deleted %d retained messages, then failed: %w", n, err)
			}
			continue
		}
		for _, m := range page {
			n++
			if n <= preview {
				t.Rows = append(t.Rows, []any{m.Topic, len(m.Payload)})
			}
		}
	}
	if len(silent) > 0 {
		return nil, fmt.Errorf("deleted %d retained messages, but %s did not answer and may have further ones; repeat the command later",
			n, strings.Join(silent, " and "))
	}
	hint := rc.unmatched(mountpoint, filter)
	if yes {
		return admin.Text(fmt.Sprintf("%d deleted%s", n, hint)), nil
	}
	t.Note = fmt.Sprintf("%d retained messages would be deleted; use --yes to delete them%s", n, hint)
	return t, nil
}

// unmatched returns a line about the messages that the filter "#" leaves, or "".
func (rc retainedCommands) unmatched(mountpoint, filter string) string {
	if filter != "#" {
		return ""
	}
	var rest []string
	for _, level := range rc.router.retained.ReservedRoots(mountpoint, preview) {
		if level != "$SYS" {
			rest = append(rest, "topic="+alarm.Quote(level+"/#"))
		}
	}
	if len(rest) == 0 {
		return ""
	}
	return "\nthe filter # does not match topics that begin with $; to delete these too, use " + strings.Join(rest, " and ")
}
