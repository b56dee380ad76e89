package broker

import (
	"context"
	"log/slog"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Cluster connects a broker with other nodes; package cluster/node implements it. It is not a plugin, because it
// supplies the store, the session coordinator and remote subscribers. Broker.Start calls the methods from Open to
// Ready once, in the order in which they are declared.
type Cluster interface {
	SettingsProvider
	Examiner
	// ID implements Host.ClusterID.
	ID(cfg *conf.Result) string
	// Leader implements Host.Leader. It is only called after Ready.
	Leader() bool

	// Open opens the listeners for other nodes and the membership, if the configuration has a cluster.
	Open(p *Parent) error
	// OpenStore returns the replicated store of this node and its local replica, a *pebblestore.Store. It returns nil if the broker is to
	// open a store of its own, and may wait for other nodes until ctx ends.
	OpenStore(ctx context.Context, o pebblestore.Options) (replicated, local store.Store, err error)
	// Attach connects the cluster with the core before clients can connect. It returns the addresses for
	// Broker.Addresses.
	Attach(c *core.Broker) (addresses []string, err error)
	// ServeCommands adds the commands of the cluster to a registry, and lets its commands reach the other nodes.
	ServeCommands(r *admin.Registry) error
	// Join is called once the sessions are restored. It returns when clients can register, and the node has
	// the shared records of the reachable members.
	Join(ctx context.Context) error
	// Ready is called when the broker serves clients.
	Ready()

	// StartFailed is called if one of these steps, or one of the broker, fails. If a restart can fix the cause, the
	// cluster requests it with Parent.Stop.
	StartFailed(err error)
}

// Parent is the broker as its Cluster sees it. Safe for concurrent use.
type Parent struct {
	// Config is the configuration at the start. The settings of the cluster take effect only then.
	Config   *conf.Result
	Version  string
	Log      *slog.Logger
	Alarms   *alarm.List
	Pressure *pressure.Watch
	Shared   *shared.Replica
	System   System

	broker *Broker
}

// Stop makes the broker stop, see Broker.Done. cause is nil, ErrRestart or the error of a failure.
func (p *Parent) Stop(cause error) { p.broker.requestStop(cause) }

// OnClose calls f when the broker has stopped or its start has failed, before the functions that were added earlier.
// It must be called during the start.
func (p *Parent) OnClose(f func()) { p.broker.onClose(f) }

// SetAside implements shared.SyncConfig.SetAside.
func (p *Parent) SetAside(save func(path string) error) error { return p.broker.records.SetAside(save) }

// ServeAdmin serves commands on the admin socket until ctx ends, for the time in which the broker waits for its
// store. notReady is the answer to health checks.
func (p *Parent) ServeAdmin(ctx context.Context, notReady string, commands ...admin.Command) error {
	r := admin.NewRegistry()
	if err := r.Add(append(commands, r.HelpCommands()...)...); err != nil {
		return err
	}
	ln, err := p.System.ListenAdmin(Core(p.Config).Admin.Socket)
	if err != nil {
		return err
	}
	return p.broker.admin.ServeStarting(ctx, ln, r, notReady)
}
