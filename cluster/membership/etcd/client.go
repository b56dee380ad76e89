package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/cluster/membership"
)

// pause is the delay between the first two tries. Later delays are longer.
const pause = 100 * time.Millisecond

// call repeats f until it succeeds, returns a final error, or ctx ends. Each try has a timeout and
// reaches another of etcd's members, so a frozen member costs only one try.
func (d *Directory) call(ctx context.Context, f func(ctx context.Context, c *clientv3.Client) error) error {
	var last error
	var backoff retry.Backoff
	for {
		err := d.once(ctx, f)
		if err == nil || final(err) {
			return err
		}
		if last == nil || !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
			last = err // more informative than a timeout
		}
		select {
		case <-time.After(backoff.Next(pause, d.options.Lease/4)):
		case <-ctx.Done():
			return d.unreachable(last)
		case <-d.ctx.Done():
			return fmt.Errorf("%w: closed", membership.ErrUnreachable)
		}
	}
}

// unreachable returns ErrUnreachable with the best known reason.
func (d *Directory) unreachable(err error) error {
	d.mu.Lock()
	if d.contact.down && d.contact.reason != nil {
		err = d.contact.reason
	}
	d.mu.Unlock()
	if d.member != nil && d.member.Status() != "" {
		return fmt.Errorf("%w: etcd on this node %s: %w", membership.ErrUnreachable, d.member.Status(), err)
	}
	return fmt.Errorf("%w: %w", membership.ErrUnreachable, err)
}

func (d *Directory) once(ctx context.Context, f func(ctx context.Context, c *clientv3.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, d.etcd.timeout)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)()
	c, err := d.etcd.client(ctx)
	if err == nil {
		err = f(ctx, c)
	}
	if refusal(err) {
		return fmt.Errorf("%w: etcd denied access: %w: check cluster.etcd.user and cluster.etcd.password, and the user's permission to read and write %s", membership.ErrUnreachable, err, d.keys.all)
	}
	return err
}

// final reports whether an error comes from the directory itself, so that another try cannot help.
func final(err error) bool {
	return endsMembership(err) ||
		isAny(err, membership.ErrNeeded, membership.ErrUnknown, membership.ErrUnreachable, errLease, errDisk)
}

// endsMembership reports whether an error forbids this process to run as the announced member.
func endsMembership(err error) bool {
	return isAny(err, membership.ErrFenced, membership.ErrRemoved, membership.ErrNameTaken)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(t error) bool { return errors.Is(err, t) })
}

// refusal reports whether etcd has refused the user.
func refusal(err error) bool {
	if errors.Is(err, rpctypes.ErrAuthFailed) || errors.Is(err, rpctypes.ErrPermissionDenied) {
		return true
	}
	c := status.Code(err)
	return c == codes.PermissionDenied || c == codes.Unauthenticated && !errors.Is(err, rpctypes.ErrInvalidAuthToken)
}
