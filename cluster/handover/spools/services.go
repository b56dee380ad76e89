package spools

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
)

// A request of call.Service is: length of the service's name | name | request. The answer has no part if the service
// does not run, otherwise one: 1 | answer.

// Others returns the sorted names of the other members.
func (x *Mover) Others() (names []string) {
	for _, m := range x.node.Directory.View().Members {
		if m.ID != x.node.Self {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Call calls a service on a node, see core.Peers.
func (x *Mover) Call(ctx context.Context, node, service string, request []byte) (answer []byte, served bool, err error) {
	m, found := x.node.Directory.View().Named(node)
	switch {
	case !found:
		return nil, false, fmt.Errorf("%w: %s is not a member of the cluster", admin.ErrUnreachable, node)
	case m.ID != x.node.Self && !x.members.Linked(m.ID):
		return nil, false, fmt.Errorf("%w from %s: %w", admin.ErrUnreachable, node, call.ErrNoLink)
	}
	body := append(append(binary.AppendUvarint(nil, uint64(len(service))), service...), request...)
	err = x.calls.Call(ctx, m.ID, call.Service, body, func(part []byte) error {
		served = len(part) > 0
		if served {
			answer = part[1:]
		}
		return nil
	})
	if errors.Is(err, call.ErrNoLink) {
		err = fmt.Errorf("%w from %s: %w", admin.ErrUnreachable, node, err)
	}
	return answer, served, err
}

// serve handles call.Service.
func (x *Mover) serve(ctx context.Context, from membership.Node, body []byte, w io.Writer) error {
	size, n := binary.Uvarint(body)
	if n <= 0 || size > uint64(len(body)-n) {
		return errors.New("malformed call of a service")
	}
	end := n + int(size)
	answer, served, err := x.node.Services.Serve(ctx, x.node.NameOf(from), string(body[n:end]), body[end:])
	if served && err == nil {
		_, err = w.Write(append([]byte{1}, answer...))
	}
	return err
}
