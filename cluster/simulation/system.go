package simulation

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/broker/transport/engine"
	"github.com/lunemq/lunemq/broker/transport/engine/goroutine"
	"github.com/lunemq/lunemq/cluster/simulation/simnet"
	"github.com/lunemq/lunemq/conf/value"
)

// system is the machine as one process sees it.
type system struct {
	process *process
	sockets *simnet.Host
	files   pebblestore.FS
}

// LockDataDir implements broker.System.
func (*system) LockDataDir(*core.Config) (func(), string, error) { return func() {}, "", nil }

// StoreFS implements broker.System.
func (s *system) StoreFS() pebblestore.FS { return s.files }

// RecordsFS implements broker.System.
func (s *system) RecordsFS() shared.FS { return recordsFS{s.files} }

// Meter implements broker.System.
func (s *system) Meter() pressure.Meter { return s }

// ListenAdmin implements broker.System.
func (s *system) ListenAdmin(string) (net.Listener, error) { return s.sockets.Listen(adminPort) }

// Listen implements broker.System.
func (s *system) Listen(_, address string) (net.Listener, error) {
	return s.sockets.Listen(netip.MustParseAddrPort(address).Port())
}

// Dial implements broker.System.
func (s *system) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	return s.sockets.Dial(ctx, to)
}

// NewEngine implements broker.System.
func (*system) NewEngine(panicked func(error, []byte)) engine.Engine {
	return goroutine.New(goroutine.Options{Panicked: panicked})
}

// Take implements listener.Keeper.
func (s *system) Take(a value.Address) net.Listener { return must(s.Listen("tcp", a.HostPort())) }

// Keep implements listener.Keeper.
func (*system) Keep(string, net.Listener) {}

// Forget implements listener.Keeper.
func (*system) Forget(string) {}

// MemoryUsed implements pressure.Meter.
func (*system) MemoryUsed() int64 { return 16 << 20 }

// MemoryTotal implements pressure.Meter.
func (*system) MemoryTotal() int64 { return 192 << 20 }

// DiskSpace implements pressure.Meter.
func (s *system) DiskSpace(string) (free, size int64, err error) {
	return s.process.machine.disk.free(), diskSize, nil
}

// Write is the console of the log.
func (s *system) Write(p []byte) (int, error) {
	if m := s.process.machine; !s.process.isDead() {
		if bytes.Contains(p, []byte("panic")) { // connections and hooks recover from them, and only log them
			m.w.report.add(Panic, "node %d: %s", m.number, p)
		}
		m.w.report.log(time.Since(m.w.history.Start), m.number, string(p))
	}
	return len(p), nil
}
