package router

import (
	"context"
	"fmt"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/store"
)

// retainedCommands implements retain show and retain delete.
type retainedCommands struct {
	router  *Router
	tenants *tenancy.Accounts
}

// Commands returns the commands about retained messages, and subscription show. node is the value of
// the column node. Deletions are committed to st.
func Commands(r *Router, node string, st store.Committer, tenants *tenancy.Accounts) []admin.Command {
	mountpoint := admin.Flag{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "mountpoint (default: the default mountpoint)"}
	return []admin.Command{
		r.SubscriptionShow(node),
		{
			Path: "retain show", Confine: admin.ConfineFlag("mountpoint"), Doc: "Show retained messages\n\n--payload, --topic and --mountpoint select columns, by default payload and topic. With a value\nthey also filter. Topics that begin with $ are shown only if the value of --topic begins with $\nor is a regular expression.",
			Flags: []admin.Flag{
				{Name: "limit", Kind: admin.FlagValue, Doc: "maximum number of rows (default 100, 0 = all)"},
				{Name: "after", Kind: admin.FlagValue, Doc: "only topics after this one, for the next page"},
				{Name: "after_mountpoint", Kind: admin.FlagValue, Doc: "mountpoint of that topic (default: the default mountpoint)"},
				{Name: "payload", Kind: admin.FlagOptional, Doc: "column; with a value: only this payload, or ~REGEX"},
				{Name: "topic", Kind: admin.FlagOptional, Doc: "column; with a value: topic filter (default #), or ~REGEX"},
				{Name: "mountpoint", Short: "m", Kind: admin.FlagOptional, Doc: "column; with a value: only this mountpoint, or ~REGEX"},
			},
			Columns: retainColumns,
			Run:     retainedCommands{r, tenants}.showRetained,
		},
		{
			Path: "retain delete", Confine: admin.ConfineFlag("mountpoint"), Doc: "Delete retained messages\n\nWith a topic name the message is deleted at once. With a filter (a/#, a/+) the command\nshows the matching messages, and deletes them only with --yes.", Changes: true,
			Args: []admin.Arg{{Name: "topic", Doc: "topic name or filter"}},
			Flags: []admin.Flag{{Name: "topic", Short: "t", Kind: admin.FlagValue, Doc: "topic name or filter"}, mountpoint,
				{Name: "yes", Short: "y", Kind: admin.FlagBool, Doc: "delete all messages that match the filter"}},
			Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				return retainedCommands{r, tenants}.deleteRetained(ctx, c, st)
			},
		},
		{
			Path: "retain delete-expired", Columns: []string{"expired"}, Doc: "Delete expired retained messages now instead of within five minutes", Changes: true,
			Run: func(ctx context.Context, _ *admin.Call) (admin.Result, error) {
				n := 0
				for _, mountpoint := range r.retained.Expiring() {
					k, err := r.PurgeExpired(ctx, time.Now(), mountpoint, st)
					n += k
					if err != nil {
						return nil, fmt.Errorf("deleted %d retained messages, then failed: %w", n, err)
					}
				}
				return admin.Table{Columns: []string{"expired"}, Rows: [][]any{{n}}}, nil
			},
		},
	}
}
