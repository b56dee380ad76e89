package broker

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/broker/transport/engine"
)

// System is the disk and the network of the machine on which a broker runs. A simulation replaces it, and supplies
// the listeners for clients through Options.Sockets. It is not a stable API. Safe for concurrent use.
type System interface {
	// LockDataDir creates data_dir and the directory of the admin socket, and is then like datadir.Lock.
	LockDataDir(cfg *core.Config) (unlock func(), died string, err error)
	// StoreFS and RecordsFS return the file system of data_dir, for the store and for the shared records.
	StoreFS() pebblestore.FS
	RecordsFS() shared.FS
	// Meter measures memory and disk space. nil = those of this process and machine.
	Meter() pressure.Meter

	// ListenAdmin opens the admin socket.
	ListenAdmin(path string) (net.Listener, error)
	// Listen and Dial are those of package net.
	Listen(network, address string) (net.Listener, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// NewEngine is core.NewEngine.
	NewEngine(panicked func(err error, stack []byte)) engine.Engine
}

// Dial opens a connection to another machine, like net.Dialer.DialContext.
func (h *Host) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return h.broker.options.System.Dial(ctx, network, address)
}

// operatingSystem is the default System.
type operatingSystem struct{}

// socketMode is the file mode of the admin socket.
const socketMode = 0o660

// LockDataDir implements System.
func (operatingSystem) LockDataDir(cfg *core.Config) (unlock func(), died string, err error) {
	for _, dir := range []string{cfg.DataDir, filepath.Dir(cfg.Admin.Socket)} {
		if err := os.MkdirAll(dir, 0o750); err != nil {
			return nil, "", fmt.Errorf("cannot create the directories of data_dir and admin.socket: %w", err)
		}
	}
	return datadir.Lock(cfg.DataDir)
}

// StoreFS implements System.
func (operatingSystem) StoreFS() pebblestore.FS { return pebblestore.Disk() }

// RecordsFS implements System.
func (operatingSystem) RecordsFS() shared.FS { return shared.Disk{} }

// Meter implements System.
func (operatingSystem) Meter() pressure.Meter { return nil }

// ListenAdmin implements System.
func (operatingSystem) ListenAdmin(path string) (net.Listener, error) {
	return web.ListenUnix(path, socketMode)
}

// Listen implements System.
func (operatingSystem) Listen(network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

// Dial implements System.
func (operatingSystem) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

// NewEngine implements System.
func (operatingSystem) NewEngine(panicked func(err error, stack []byte)) engine.Engine {
	return core.NewEngine(0, panicked)
}
