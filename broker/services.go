package broker

import (
	"context"

	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// Service is work that a plugin does for each node that runs on this machine, with the spools that it needs.
type Service = core.Service

// Observer is a part of a Service that sees messages without storing them.
type Observer = core.Observer

// Feed is a part of a Service that supplies the messages of the subscriptions with a prefix such as "$stream/". The
// connection pulls them when its client has room.
type Feed = core.Feed

// Types that a Feed uses.
type (
	FeedRequest = conn.FeedRequest
	FeedError   = conn.FeedError
	FeedReader  = conn.FeedReader
	FeedMessage = conn.FeedMessage
	FeedStage   = conn.FeedStage
	FeedResult  = conn.FeedResult
	FeedOutcome = conn.FeedOutcome
)

// Values of FeedOutcome and FeedStage.
const (
	FeedAcknowledged = conn.FeedAcknowledged
	FeedRefused      = conn.FeedRefused
	FeedSkipped      = conn.FeedSkipped
	FeedAbandoned    = conn.FeedAbandoned
	FeedUnsent       = conn.FeedUnsent

	FeedWaiting  = conn.FeedWaiting
	FeedDeciding = conn.FeedDeciding
	FeedSending  = conn.FeedSending
)

// Interceptor is a part of a Service that publishes further messages with those of some topics, or changes their wills.
type Interceptor = router.Interceptor

// Node is a node that runs on this machine: its own, or one that has failed over to it.
type Node = core.Node

// Fallback may be implemented by the hooks of Node.Dial, to store the messages for which the broker has no room.
type Fallback = conn.Fallback

// ErrNoService is the error of Node.Call if the service does not run on the other node.
var ErrNoService = core.ErrNoService

// ErrServicePaused wraps ErrNoService if the other node has ended the service because it is leaving the cluster.
var ErrServicePaused = core.ErrServicePaused

// SetService adds or replaces a service. name is unique in the broker, and should begin with that of the plugin. When
// it returns, the service's spools are fed on all nodes; a replacement neither misses nor repeats a message. It restarts
// Service.Run, and does not wait for it. In Reload, both happen when all plugins have reloaded.
// It fails if a spool is invalid, belongs to another service, or cannot be read.
//
// The services of a plugin end, and their functions have returned, before Plugin.Stop is called.
func (h *Host) SetService(name string, s Service) error {
	return h.broker.core.Services.Set(h.plugin.Name(), name, s)
}

// Consume stores the messages that config selects in a spool, and passes them to handle in batches, at least once. It sets a service
// with the name of the spool, and has the errors of SetService. Calls of handle overlap only for different nodes. Their errors are
// logged, counted, shown by spool show and retried.
//
// A plugin that needs several batches in flight uses a spool.Consumer in Service.Run instead.
func (h *Host) Consume(config spool.Config, handle spool.Handler) error {
	return h.SetService(config.Name, Service{Spools: []spool.Config{config}, Run: func(ctx context.Context, n *Node) {
		c := n.Spool(config.Name).NewConsumer(spool.ConsumerConfig{Mountpoint: config.Mountpoint, OnFailure: func(err error, first bool) {
			if first {
				h.Log.Warn("the messages of a spool cannot be delivered; they are kept and retried", "spool", config.Name, logs.Mountpoint(config.Mountpoint),
					"node", n.Name(), "err", err)
			}
		}})
		for c.Wait(ctx) == nil {
			c.Drain(ctx, handle)
		}
	}})
}

// RemoveService ends a service, if it exists. Its spools are no longer fed, and keep their entries.
func (h *Host) RemoveService(name string) { h.broker.core.Services.Remove(h.plugin.Name(), name) }

// Nodes returns the nodes that run on this machine, its own first. The caller must not change the list.
func (h *Host) Nodes() []*Node { return h.broker.core.Services.Nodes() }

// Node returns the node that a command is about, see admin.Command.PerNode. For any other context it returns the
// machine's own node.
func (h *Host) Node(ctx context.Context) *Node { return h.broker.core.NodeOf(ctx) }
