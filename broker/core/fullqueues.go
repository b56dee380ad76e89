package core

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// A node tells the others which of its subscriptions have full queues that refuse publishers, so that they refuse
// them, too. Holding the messages back on the link instead would stop those of all other clients.
const (
	fullQueuesService = "full_queues"
	// The list is repeated until it is empty, and expires if its node falls silent.
	fullQueuesInterval = 250 * time.Millisecond
	fullQueuesValid    = 3 * time.Second
	// fullQueuesPause is the least time between two lists.
	fullQueuesPause = 5 * time.Millisecond
	// maxFullBytes bounds the part of one mountpoint in the list, where each subscription has fullEntryBytes besides its names.
	maxFullBytes   = 256 << 10
	fullEntryBytes = 24
)

// announceFull is Service.Run. It sends nothing while no queue is full.
func announceFull(ctx context.Context, n *Node) {
	var calls sync.WaitGroup
	defer calls.Wait()
	var calling sync.Map // by node; a slow one gets a later list, and delays no other
	for due, announced := (<-chan time.Time)(nil), false; ctx.Err() == nil; {
		began := time.Now()
		list, found := n.broker.fullSubscriptions(began)
		due = nil
		if found || announced {
			request, _ := json.Marshal(list) // strings always encode
			for _, node := range n.Others() {
				if _, busy := calling.LoadOrStore(node, true); !busy {
					calls.Go(func() {
						defer calling.Delete(node)
						ctx, cancel := context.WithTimeout(ctx, fullQueuesValid)
						defer cancel()
						_, _ = n.Call(ctx, node, fullQueuesService, request) // it is repeated, or expires
					})
				}
			}
			due, announced = time.After(fullQueuesInterval), found
			select {
			case <-ctx.Done():
			case <-time.After(min(max(fullQueuesPause, 10*time.Since(began)), fullQueuesValid/3)):
			}
		}
		select {
		case <-ctx.Done():
		case <-due:
		case <-n.broker.Registry.QueueFilled():
		}
	}
}

// fullSubscriptions returns the list by mountpoint, and whether any queue is full. It leaves out share groups that have a
// connected member with room.
func (b *Broker) fullSubscriptions(now time.Time) (list map[string][]mqtt.Share, found bool) {
	type entry struct {
		mountpoint string
		of         mqtt.Share
	}
	list, seen, bytes := map[string][]mqtt.Share{}, map[entry]bool{}, map[string]int{}
	found = b.Registry.FullSubscriptions(now, func(mountpoint string, of mqtt.Share) bool {
		if e := (entry{mountpoint, of}); !seen[e] && bytes[mountpoint] < maxFullBytes {
			seen[e], list[mountpoint] = true, append(list[mountpoint], of)
			bytes[mountpoint] += len(of.Name) + len(of.Filter) + fullEntryBytes
		}
		return bytes[mountpoint] < maxFullBytes
	})
	for mountpoint := range list {
		list[mountpoint] = slices.DeleteFunc(list[mountpoint], func(of mqtt.Share) bool {
			return of.Name != "" && slices.ContainsFunc(b.members(mountpoint, of), func(c *registry.Client) bool { return c.Online() && c.Room() })
		})
	}
	return list, found
}

// learnFull is Service.Serve.
func learnFull(_ context.Context, n *Node, from string, request []byte) ([]byte, error) {
	var list map[string][]mqtt.Share
	if err := json.Unmarshal(request, &list); err != nil {
		return nil, fmt.Errorf("the list of full queues: %w", err)
	}
	for mountpoint := range list {
		list[mountpoint] = slices.DeleteFunc(list[mountpoint], func(of mqtt.Share) bool { return topic.ValidateFilter(of.Filter, 0) != nil })
	}
	n.broker.Router.SetFull(from, list, time.Now().Add(fullQueuesValid))
	return nil, nil
}
