package agent

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/gosnmp/gosnmp"

	"github.com/lunemq/lunemq/conf/value"
)

// Options are the dependencies of an Agent.
type Options struct {
	Dir   string    // data directory, for EngineFile; it exists
	Descr string    // sysDescr: program and version
	Name  string    // sysName: name of the node
	Start time.Time // start of the process, from which sysUpTime counts
	// View returns the Tree of the broker for one request; nil = no objects. It is
	// called once for each request that is answered, one at a time, on a goroutine
	// of the agent. A slow call delays only SNMP.
	View func(now time.Time) Tree
	Log  *slog.Logger
	Now  func() time.Time // nil is time.Now
}

// Agent is the SNMP agent and the sender of notifications. Safe for concurrent
// use.
//
// Each socket has a goroutine. A mutex lets one of them serve at a time, so that walks
// use one processor at most. They cost the broker only the snapshots of View.
type Agent struct {
	options  Options
	counters counters
	notifier *Notifier

	applying sync.Mutex // one Apply or Close at a time
	sockets  map[value.Address]*net.UDPConn
	engine   *Engine
	closed   bool
	stop     chan struct{}
	readers  sync.WaitGroup

	mu     sync.Mutex
	server server
	rate   int // snmp.rate_limit of the limiters of server
}

// New returns an Agent that is off; Apply turns it on.
func New(o Options) *Agent {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	a := &Agent{options: o, sockets: map[value.Address]*net.UDPConn{}, stop: make(chan struct{})}
	a.notifier = newNotifier(o, &a.counters)
	var salt [8]byte
	_, _ = rand.Read(salt[:])
	a.server = server{identity: identity{descr: o.Descr, name: o.Name, start: o.Start}, plain: &gosnmp.GoSNMP{},
		unmarshal: (*gosnmp.GoSNMP).UnmarshalTrap, access: &access{}, view: o.View,
		counters: &a.counters, log: o.Log, salt: binary.BigEndian.Uint64(salt[:])}
	return a
}

// Apply applies a configuration. Users, communities and limits apply from the next
// message; only sockets and targets that have changed are reopened. After an error the
// previous configuration stays active.
//
// Errors: a value that CheckConfig reports; the engine's file; an address that
// cannot be bound. None shows a secret.
func (a *Agent) Apply(c Config) error {
	if err := c.err(); err != nil {
		return err
	}
	a.applying.Lock()
	defer a.applying.Unlock()
	if a.closed {
		return errors.New("snmp: closed")
	}
	if err := a.openEngine(&c); err != nil {
		return err
	}
	id := ""
	if a.engine != nil {
		id = a.engine.ID()
	}
	access, err := newAccess(&c, id)
	if err != nil {
		return err
	}
	opened, err := a.open(c.Listen)
	if err != nil {
		return err
	}
	a.mu.Lock()
	a.server.access, a.server.engine = access, a.engine
	if a.server.sources == nil || a.rate != c.Rate {
		rate := float64(c.Rate)
		a.rate = c.Rate
		a.server.sources = newLimiter[netip.Addr](rate, rate*10, sourceTable)
		a.server.reports = newLimiter[netip.Addr](rate/100, max(rate/10, 1), sourceTable)
	}
	a.mu.Unlock()
	a.drop(c.Listen)
	for key, conn := range opened {
		a.serve(key, conn)
	}
	a.notifier.apply(&c, a.engine)
	return nil
}

// enterprise returns the number after 1.3.6.1.4.1.
func (c *Config) enterprise() uint32 {
	if len(c.Enterprise) > len(enterprises) {
		return c.Enterprise[len(enterprises)] &^ (1 << 31)
	}
	return 0
}

// Validate returns the error that Apply would, and leaves the sockets and targets as they are. It cannot try a port that the agent
// itself uses with another address.
func (a *Agent) Validate(c Config) error {
	if err := c.err(); err != nil {
		return err
	}
	a.applying.Lock()
	defer a.applying.Unlock()
	list, own := slices.Clone(c.Listen), slices.Collect(maps.Values(a.sockets))
	for i, address := range list {
		samePort := func(conn *net.UDPConn) bool { return conn.LocalAddr().(*net.UDPAddr).Port == int(address.Port) }
		if a.sockets[address.Beside(c.Listen)] == nil && slices.ContainsFunc(own, samePort) {
			list[i].Port = 0
		}
	}
	opened, err := a.bind(list)
	if err != nil {
		return err
	}
	for _, conn := range opened {
		_ = conn.Close()
	}
	if a.engine == nil && len(c.Listen)+len(c.Targets) > 0 {
		_, _, err = readEngineFile(filepath.Join(a.options.Dir, EngineFile), c.enterprise())
	}
	return err
}

// openEngine opens the engine's file when it is first needed.
func (a *Agent) openEngine(c *Config) error {
	if a.engine == nil && len(c.Listen)+len(c.Targets) > 0 {
		e, err := OpenEngine(a.options.Dir, c.enterprise(), a.options.Now())
		if err != nil {
			return err
		}
		a.engine = e
		boots, _ := e.At(a.options.Now())
		a.options.Log.Info("snmp: engine", "id", hex.EncodeToString([]byte(e.ID())), "boots", boots) // receivers of v3 traps must know it
	}
	return nil
}

// open binds all addresses that are not bound yet, or none. If an address is in use, it closes the
// sockets that the configuration no longer has and tries again, since 0.0.0.0 covers all addresses.
// After an error it opens them again.
func (a *Agent) open(list []value.Address) (map[value.Address]*net.UDPConn, error) {
	opened, err := a.bind(list)
	if !errors.Is(err, syscall.EADDRINUSE) {
		return opened, err
	}
	gone := a.drop(list)
	if len(gone) == 0 {
		return nil, err
	}
	if opened, err = a.bind(list); err == nil {
		return opened, nil
	}
	for key, address := range gone {
		if conn, again := net.ListenPacket(key.ListenNetwork("udp"), address); again == nil {
			a.serve(key, conn.(*net.UDPConn))
		}
	}
	return nil, err
}

func (a *Agent) bind(list []value.Address) (map[value.Address]*net.UDPConn, error) {
	opened := map[value.Address]*net.UDPConn{}
	for _, address := range list {
		key := address.Beside(list)
		if a.sockets[key] != nil || opened[key] != nil {
			continue
		}
		conn, err := net.ListenPacket(key.ListenNetwork("udp"), key.HostPort())
		if err != nil {
			for _, c := range opened {
				_ = c.Close()
			}
			return nil, &value.SettingError{Setting: "snmp.listen", Err: fmt.Errorf("snmp: %w", err)}
		}
		opened[key] = conn.(*net.UDPConn)
	}
	return opened, nil
}

// drop closes the sockets with addresses that are not in the list, and returns their addresses.
func (a *Agent) drop(list []value.Address) (gone map[value.Address]string) {
	gone = map[value.Address]string{}
	for key, conn := range a.sockets {
		if !slices.ContainsFunc(list, func(l value.Address) bool { return l.Beside(list) == key }) {
			_ = conn.Close()
			delete(a.sockets, key)
			gone[key] = conn.LocalAddr().String()
		}
	}
	return gone
}

// serve answers on a new socket.
func (a *Agent) serve(key value.Address, conn *net.UDPConn) {
	a.sockets[key] = conn
	a.options.Log.Info("snmp: listening", "address", conn.LocalAddr())
	a.readers.Go(func() { a.read(conn) })
}

// read serves a socket until it is closed.
func (a *Agent) read(conn *net.UDPConn) {
	b := make([]byte, messageSize+1) // one more octet shows that a message is too long
	for {
		n, from, err := conn.ReadFromUDPAddrPort(b)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // an ICMP error for an earlier answer
			select {
			case <-a.stop:
			case <-time.After(100 * time.Millisecond):
			}
			continue
		}
		a.mu.Lock()
		reply := a.server.handle(a.options.Now(), from.Addr(), b[:n])
		a.mu.Unlock()
		if reply != nil {
			_, _ = conn.WriteToUDPAddrPort(reply, from) // lost like any datagram
		}
	}
}

// Addresses returns where the agent listens, with the ports that the system
// has chosen.
func (a *Agent) Addresses() (list []net.Addr) {
	a.applying.Lock()
	defer a.applying.Unlock()
	for _, conn := range a.sockets {
		list = append(list, conn.LocalAddr())
	}
	slices.SortFunc(list, func(x, y net.Addr) int { return slices.Compare([]byte(x.String()), []byte(y.String())) })
	return list
}

// EngineID returns the octets of the engine ID, "" before the first configuration with an address
// or a target.
func (a *Agent) EngineID() string {
	a.applying.Lock()
	defer a.applying.Unlock()
	if a.engine == nil {
		return ""
	}
	return a.engine.ID()
}

// Notifier returns the sender of notifications, the same for the Agent's life.
func (a *Agent) Notifier() *Notifier { return a.notifier }

// Stats returns the counters.
func (a *Agent) Stats() Stats { return a.counters.stats() }

// Close closes the sockets and sends what waits for the targets until ctx ends. It returns when all goroutines
// have ended.
func (a *Agent) Close(ctx context.Context) {
	a.applying.Lock()
	defer a.applying.Unlock()
	if a.closed {
		return
	}
	a.closed = true
	close(a.stop)
	for _, conn := range a.sockets {
		_ = conn.Close()
	}
	clear(a.sockets)
	a.readers.Wait()
	a.notifier.close(ctx)
}
