package resources

// usage is the number of a tenant's timers in a state, and the sum of their Retained.
type usage struct {
	timers   int
	retained int64
}

// Pending returns the callbacks of the pending timers that calls in this state have started.
func (p *Port) Pending() (callbacks []any) {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	for t := range p.timers {
		callbacks = append(callbacks, t.callback)
	}
	return callbacks
}

// PendingOfTenants is Pending for each tenant that has timers in this state.
func (p *Port) PendingOfTenants() map[string][]any {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	callbacks := map[string][]any{}
	for t := range p.timers {
		if t.Tenant {
			callbacks[t.Mountpoint] = append(callbacks[t.Mountpoint], t.callback)
		}
	}
	return callbacks
}

// Revision returns a number that grows when a timer of a call in this state starts, fires or ends. shared reports whether such a
// timer is pending that is not of the caller's tenant.
func (p *Port) Revision() (revision int64, shared bool) {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	return p.revision, len(p.timers) > p.ofTenants[p.Caller.Mountpoint].timers
}

// HasTimersOfCalls reports whether a timer is pending that a call has started. It takes no lock.
func (s *Set) HasTimersOfCalls() bool { return s.ofCalls.Load() > 0 }

// HasTimers reports whether calls in this state have started pending timers for a tenant, and for anybody else. Any goroutine may call it.
func (p *Port) HasTimers(tenant string) (own, others bool) {
	if !p.hasTimers.Load() {
		return false, false
	}
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	n := p.ofTenants[tenant].timers
	return n > 0, len(p.timers) > n
}

// Retained returns the bytes that the pending timers of the caller's tenant keep alive in this state.
func (p *Port) Retained() int64 {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	return p.ofTenants[p.Caller.Mountpoint].retained
}

// Started says that on_start has succeeded in this state. If it has started timers, Reset has it called again.
func (p *Port) Started() {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	p.restart = len(p.timers) > 0
}

// Reset says that the state has lost everything since it was loaded. The timers that its calls have started are dropped.
func (p *Port) Reset() {
	p.Rollback(0)
	s := p.set
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.restart && !s.halted {
		s.scheduleLocked(&Timer{Delay: restartDelay, ID: lastID.Add(1), Restart: true})
	}
	p.restart = false
}

// Rollback says that the state has lost everything since a result of Revision. The timers that were started later are dropped.
func (p *Port) Rollback(revision int64) {
	p.drop(func(t *Timer) bool { return t.revision > revision })
}

// DropTenant drops the timers that the calls for a tenant have started in this state.
func (p *Port) DropTenant(mountpoint string) {
	p.drop(func(t *Timer) bool { return t.Mountpoint == mountpoint })
}

// drop removes some of the timers that calls in this state have started, and reports them as lost.
func (p *Port) drop(selected func(*Timer) bool) {
	s, lost := p.set, 0
	s.mu.Lock()
	for t := range p.timers {
		if selected(t) {
			s.removeLocked(t)
			lost++
		}
	}
	s.mu.Unlock()
	if lost > 0 {
		s.host.Stats.TimersLost.Add(lost)
		s.lost(lost)
	}
}

func (p *Port) addLocked(t *Timer) {
	p.revision++
	t.revision, p.timers[t] = p.revision, struct{}{}
	p.hasTimers.Store(true)
	p.set.ofCalls.Add(1)
	if t.Tenant {
		u := p.ofTenants[t.Mountpoint]
		p.ofTenants[t.Mountpoint] = usage{u.timers + 1, u.retained + t.Retained}
	}
}

func (p *Port) deleteLocked(t *Timer) {
	p.revision++
	delete(p.timers, t)
	p.hasTimers.Store(len(p.timers) > 0)
	p.set.ofCalls.Add(-1)
	if t.Tenant {
		u := p.ofTenants[t.Mountpoint]
		p.ofTenants[t.Mountpoint] = usage{u.timers - 1, u.retained - t.Retained}
		if u.timers == 1 {
			delete(p.ofTenants, t.Mountpoint)
		}
	}
}
