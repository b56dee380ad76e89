package simos

import (
	"context"
	"net"
	"net/netip"

	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/broker/transport/engine"
	"github.com/lunemq/lunemq/broker/transport/engine/goroutine"
	"github.com/lunemq/lunemq/cluster/simulation/simnet"
	"github.com/lunemq/lunemq/conf/value"
)

// adminPort stands for the admin socket.
const adminPort = 8888

// System is a machine as one process sees it. It implements broker.System and listener.Keeper. Safe for concurrent use.
type System struct {
	Sockets *simnet.Host

	memory int64
	disk   *Disk
	files  pebblestore.FS
}

// New returns the system for a new process, on a machine with so many bytes of memory. It keeps the present files, also
// if the disk loses power or is formatted.
func New(sockets *simnet.Host, disk *Disk, memory int64) *System {
	return &System{Sockets: sockets, memory: memory, disk: disk, files: disk.mount()}
}

// LockDataDir implements broker.System.
func (*System) LockDataDir(*core.Config) (func(), string, error) { return func() {}, "", nil }

// StoreFS implements broker.System.
func (s *System) StoreFS() pebblestore.FS { return s.files }

// RecordsFS implements broker.System.
func (s *System) RecordsFS() shared.FS { return recordsFS{s.files} }

// Meter implements broker.System.
func (s *System) Meter() pressure.Meter { return s }

// ListenAdmin implements broker.System.
func (s *System) ListenAdmin(string) (net.Listener, error) { return s.Sockets.Listen(adminPort) }

// Listen implements broker.System.
func (s *System) Listen(_, address string) (net.Listener, error) {
	return s.Sockets.Listen(netip.MustParseAddrPort(address).Port())
}

// Dial implements broker.System.
func (s *System) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	return s.Sockets.Dial(ctx, to)
}

// NewEngine implements broker.System.
func (*System) NewEngine(panicked func(error, []byte)) engine.Engine {
	return goroutine.New(goroutine.Options{Panicked: panicked})
}

// Take implements listener.Keeper.
func (s *System) Take(a value.Address) net.Listener { return must(s.Listen("tcp", a.HostPort())) }

// Keep implements listener.Keeper.
func (*System) Keep(string, net.Listener) {}

// Forget implements listener.Keeper.
func (*System) Forget(string) {}

// MemoryUsed implements pressure.Meter.
func (*System) MemoryUsed() int64 { return 16 << 20 }

// MemoryTotal implements pressure.Meter.
func (s *System) MemoryTotal() int64 { return s.memory }

// DiskSpace implements pressure.Meter.
func (s *System) DiskSpace(string) (free, size int64, err error) {
	return s.disk.free(), diskSize, nil
}
