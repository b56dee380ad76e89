package lualib

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
)

// Pools has the connection pools of one library by name. O has the options of a pool, and C is its
// client. The zero value is ready for use. Safe for concurrent use.
type Pools[O comparable, C interface{ Close() }] struct {
	// MaxShare, if set, returns the most connections of a pool that a tenant gets whatever its size. Set it before the first use.
	MaxShare func() int

	mu     sync.Mutex // no other lock is taken while it is held
	all    map[string]*pool[O, C]
	closed bool
}

// pool is a connection pool with the number of its users: the table of pools, and each call in
// progress.
type pool[O comparable, C interface{ Close() }] struct {
	options O
	client  C
	users   int
	share   int // connections that one tenant may use
	tenants fair.Slots
}

// maxPools is the maximum number of pools of one library.
const maxPools = 1000

// Ensure creates a pool unless it exists with the same options. A pool with other options is
// replaced, and closed after the last call that uses it. open must not wait for the server. size is the
// number of connections that o says.
func (p *Pools[O, C]) Ensure(name string, size int, o O, open func(O) (C, error)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.all[name]
	switch {
	case p.closed:
		return errors.New("the broker is stopping")
	case old != nil && old.options == o:
		return nil
	case old == nil && len(p.all) >= maxPools:
		return fmt.Errorf("there are %d pools already", len(p.all))
	}
	c, err := open(o)
	if err != nil {
		return err
	}
	if p.all == nil {
		p.all = map[string]*pool[O, C]{}
	}
	p.all[name] = &pool[O, C]{options: o, client: c, users: 1, share: max(1, size*3/4)}
	if old != nil {
		p.dropLocked(old)
	}
	return nil
}

// dropLocked removes a user of a pool and closes the pool after the last one.
func (p *Pools[O, C]) dropLocked(one *pool[O, C]) {
	one.users--
	if one.users == 0 {
		go one.client.Close() // may wait for connections
	}
}

// Use returns a pool for one operation. The caller must call release when it no longer uses it. A tenant, see WithTenant, gets three
// quarters of the connections, and at least one. Its further calls wait here, so they are not ahead of others in the driver's queue.
func (p *Pools[O, C]) Use(ctx context.Context, name string) (client C, release func(), err error) {
	one, drop, err := p.find(name)
	if err != nil {
		return client, nil, err
	}
	tenant := Tenant(ctx)
	if tenant == "" {
		return one.client, drop, nil
	}
	share := one.share
	if p.MaxShare != nil {
		share = min(share, p.MaxShare())
	}
	leave, err := one.tenants.TakeForRequest(ctx, tenant, share)
	if err != nil {
		drop()
		return client, nil, fmt.Errorf("waiting for one of the tenant's %d connections of the pool %q: %w", share, clip(name), err)
	}
	return one.client, func() {
		if deadline, ok := ctx.Deadline(); ok && ctx.Err() == context.Canceled { // the server may still be working
			time.AfterFunc(time.Until(deadline), leave)
		} else {
			leave()
		}
		drop()
	}, nil
}

// find returns a pool, which stays open until drop is called.
func (p *Pools[O, C]) find(name string) (one *pool[O, C], drop func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	one = p.all[name]
	if one == nil {
		return nil, nil, fmt.Errorf("unknown pool %q; create it with ensure_pool", clip(name))
	}
	one.users++
	return one, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.dropLocked(one)
	}, nil
}

// Close closes all pools. Ensure then fails.
func (p *Pools[O, C]) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, one := range p.all {
		p.dropLocked(one)
	}
	p.all = nil
}

// Time limits for servers that do not answer.
const (
	dialTimeout = 2 * time.Second
	dialBackoff = time.Second
)

// Dialer connects to a server. After a failure it tries again after one second. Until then it
// returns the last error immediately, so that calls do not wait for a dead server. Safe for
// concurrent use.
type Dialer struct {
	mu     sync.Mutex // no other lock is taken while it is held
	failed error
	until  time.Time
}

// DialContext connects within dialTimeout.
func (d *Dialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	d.mu.Lock()
	failed := d.failed
	if !time.Now().Before(d.until) {
		failed = nil
	}
	d.mu.Unlock()
	if failed != nil {
		return nil, failed
	}
	dialer := net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}
	c, err := dialer.DialContext(ctx, network, addr)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil && ctx.Err() == nil {
		d.failed, d.until = err, time.Now().Add(dialBackoff)
	}
	if err == nil {
		d.failed = nil
	}
	return c, err
}

// Dialers has a Dialer for each address. Safe for concurrent use.
type Dialers struct {
	mu  sync.Mutex // no other lock is taken while it is held
	all map[string]*Dialer
}

// maxDialers is the maximum number of addresses. If it is exceeded, all are removed.
const maxDialers = 1000

// DialContext connects with the Dialer of the address.
func (d *Dialers) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	d.mu.Lock()
	one := d.all[addr]
	if one == nil {
		if d.all == nil || len(d.all) >= maxDialers {
			d.all = map[string]*Dialer{}
		}
		one = &Dialer{}
		d.all[addr] = one
	}
	d.mu.Unlock()
	return one.DialContext(ctx, network, addr)
}
