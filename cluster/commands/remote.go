package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Execute runs an administration command on this node for another one. ctx ends when the answer has been sent, or after a minute.
type Execute func(ctx context.Context, words []string) (admin.Result, error)

// ErrFailedOver is the answer of a failed-over node to a command about its machine, such as node show or
// script deploy. An Execute returns it, with details after its text. The calling node reports the
// machine as one that did not answer.
var ErrFailedOver = errors.New("its machine is unavailable, and the node has failed over")

// unanswered reports whether an error of a call means that the command did not reach the node's machine.
// Errors cross a link as text.
func unanswered(err error) bool {
	return err != nil && (errors.Is(err, call.ErrNoLink) || strings.HasPrefix(err.Error(), ErrFailedOver.Error()))
}

// Serve has execute run the commands that other nodes ask for. Until then they are refused.
func (c *Commands) Serve(execute Execute) {
	run := func(ctx context.Context, body []byte) (admin.Result, error) {
		var q request
		if err := wire.Unmarshal(body, &q); err != nil {
			return nil, err
		}
		return execute(ctx, q.Words)
	}
	c.Calls.Handle(call.Command, func(ctx context.Context, _ membership.Node, body []byte, w io.Writer) error {
		// A command continues if its link ends: cluster leave ends links.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		result, err := run(ctx, body)
		if err == nil {
			_, err = w.Write(marshalResult(result))
		}
		return err
	})
	c.Calls.Handle(call.Follow, func(ctx context.Context, _ membership.Node, body []byte, w io.Writer) error {
		result, err := run(ctx, body)
		if err != nil {
			return err
		}
		switch r := result.(type) {
		case admin.Stream:
			return r.Run(ctx, w)
		case admin.Alert:
			return errors.New(strings.Join(r, "; "))
		}
		return fmt.Errorf("the node has answered with a %s", result.Type())
	})
}

// Others implements admin.Nodes.
func (c *Commands) Others() (names []string) {
	for _, m := range c.Node.Directory.View().Members {
		if m.ID != c.Node.Self {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Run implements admin.Nodes.
func (c *Commands) Run(ctx context.Context, node string, words []string) (admin.Result, error) {
	m, found := c.Node.Directory.View().Named(node)
	if !found {
		return nil, fmt.Errorf("%s is not a member of the cluster", node)
	}
	if admin.Memory(ctx) != nil { // the command would continue there, so a tenant must not get its slot back by hanging up
		deadline, limited := ctx.Deadline()
		if !limited {
			deadline = time.Now().Add(time.Minute)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(context.WithoutCancel(ctx), deadline)
		defer cancel()
	}
	a := &arriving{ctx: ctx}
	defer a.release()
	err := c.Calls.CallInPieces(ctx, m.ID, call.Command, wire.Marshal(request{words}), a.add)
	if err == nil {
		err = a.reserveDecoding()
	}
	switch {
	case err == nil:
		return parseResult(a.answer)
	case unanswered(err):
		return nil, err
	case errors.Is(err, ctx.Err()):
		return nil, errors.New("it did not respond in time")
	case errors.Is(err, admin.ErrNoMemory):
		return admin.Alert{"the command has run, but its answer is lost: " + err.Error()}, nil
	default:
		return admin.Alert{err.Error()}, nil
	}
}

// arriving is the answer of another node. It is charged to the request until it is decoded.
type arriving struct {
	ctx      context.Context
	answer   []byte
	reserved int64
}

// shortAnswer is the length in bytes up to which an answer needs no reservation, so that the result of a change always arrives.
const shortAnswer = 8 << 10

func (a *arriving) reserve(bytes int64) error {
	if len(a.answer) <= shortAnswer {
		return nil
	}
	err := admin.ReserveRows(a.ctx, bytes)
	if err == nil {
		a.reserved += bytes
	}
	return err
}

func (a *arriving) add(piece []byte, _ bool) error {
	a.answer = append(a.answer, piece...)
	return a.reserve(int64(len(piece)))
}

func (a *arriving) reserveDecoding() error {
	if !admin.LimitsRows(a.ctx) {
		return nil
	}
	return a.reserve(max(0, transferBytes(a.answer)-a.reserved))
}

func (a *arriving) release() { _ = admin.ReserveRows(a.ctx, -a.reserved) }

// Follow implements admin.Nodes.
func (c *Commands) Follow(ctx context.Context, node string, words []string, w io.Writer) error {
	m, found := c.Node.Directory.View().Named(node)
	if !found {
		return fmt.Errorf("%w: it is not a member of the cluster", admin.ErrUnreachable)
	}
	err := c.Calls.Call(ctx, m.ID, call.Follow, wire.Marshal(request{words}), func(part []byte) error {
		_, err := w.Write(part)
		return err
	})
	switch {
	case unanswered(err):
		return fmt.Errorf("%w: %w", admin.ErrUnreachable, err)
	case errors.Is(err, ctx.Err()):
		return nil
	}
	return err
}
