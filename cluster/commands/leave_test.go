package commands

import (
	"context"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
)

// cancelling is a directory that cancels the caller during Leave.
type cancelling struct {
	membership.Directory
	cancel context.CancelFunc
}

func (d cancelling) Leave(ctx context.Context, _ membership.Node) error {
	d.cancel()
	return ctx.Err()
}

// TestStrike: a node is taken off the list of members although the command is cancelled, but not after its deadline.
func TestStrike(t *testing.T) {
	for _, limit := range []time.Duration{time.Hour, -1} {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		if err := strike(ctx, cancelling{cancel: cancel}, 1); (err == nil) != (limit > 0) {
			t.Errorf("with %v left: %v", limit, err)
		}
	}
}
