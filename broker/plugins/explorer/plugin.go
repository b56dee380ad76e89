package explorer

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// lease is how long a sampler, a followed topic or a listed branch is kept after its last use.
const lease = 15 * time.Second

// sampledFilters select the messages that a sampler sees. A wildcard does not match a first level that begins with $.
var sampledFilters = []string{"#", "$SYS/#", "$sparkplug/#"}

// Plugin returns the plugin explorer.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	running sync.WaitGroup

	mu       sync.Mutex
	host     *broker.Host
	ctx      context.Context     // of Start
	samplers map[string]*sampler // by mountpoint; nil while the plugin does not run
}

func (*plugin) Name() string { return "explorer" }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.host, p.ctx, p.samplers = host, ctx, map[string]*sampler{}
	return nil
}

func (p *plugin) Stop(context.Context) error {
	p.mu.Lock()
	p.samplers = nil
	p.mu.Unlock()
	p.running.Wait()
	return nil
}

// use returns the sampler of a mountpoint, which it starts if necessary, and renews its lease.
func (p *plugin) use(now time.Time, mountpoint string) (*sampler, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.samplers[mountpoint]
	switch {
	case s != nil:
		s.used = now
		return s, nil
	case p.samplers == nil || p.ctx.Err() != nil:
		return nil, errors.New("the node is starting or stopping")
	}
	s = newSampler(now, p.host.MemoryPool("explorer", 16).Hold(ledger.Mountpoint(mountpoint)))
	if !s.memory.grow(samplerBytes) {
		return nil, errors.New("other mountpoints are using the memory for samples; try again when one of them is no longer watched, or raise memory_limit")
	}
	p.samplers[mountpoint] = s
	if err := p.applyLocked(); err != nil {
		s.memory.close()
		delete(p.samplers, mountpoint)
		return nil, err
	}
	ctx := p.ctx
	p.running.Go(func() { p.run(ctx, mountpoint, s) })
	return s, nil
}

// applyLocked gives the router the observers of the samplers.
func (p *plugin) applyLocked() error {
	if len(p.samplers) == 0 {
		p.host.RemoveService(p.Name())
		return nil
	}
	var service broker.Service
	for mountpoint, s := range p.samplers {
		for _, filter := range sampledFilters {
			service.Observers = append(service.Observers, broker.Observer{Mountpoint: mountpoint, Filter: filter, Observe: s.observe})
		}
	}
	return p.host.SetService(p.Name(), service)
}

// run drives a sampler until its lease expires or the plugin stops.
func (p *plugin) run(ctx context.Context, mountpoint string, s *sampler) {
	defer s.memory.close()
	ticker := time.NewTicker(period)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := time.Now()
		if p.expire(now, mountpoint, s) {
			return
		}
		s.tick(now)
	}
}

// expire removes a sampler whose lease has expired, and reports whether it did.
func (p *plugin) expire(now time.Time, mountpoint string, s *sampler) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(s.used) < lease {
		return false
	}
	delete(p.samplers, mountpoint)
	_ = p.applyLocked() // it opens no spool, so it fails only while the broker stops
	return true
}
