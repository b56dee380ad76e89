package conn

import (
	"errors"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
)

var errMaxClients = errors.New("global_max_clients is reached; remove offline sessions, or raise it")

var errClientShare = errors.New("global_max_clients is nearly reached, and the client's tenant has most of the sessions; remove its offline sessions, or raise the limit")

// newClients has the clients that global_max_clients has admitted and that may not be in the registry yet. Safe for
// concurrent use; under its lock only those of the registry's shards and of the ledger are taken.
type newClients struct {
	mu      sync.Mutex
	pending map[*attachment]mqtt.SessionKey
}

// admit returns an error unless a client has a session, or there is room for one. It then counts until release.
func (n *newClients) admit(a *attachment, r *registry.Registry, limit int) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := a.reg.Info.Key
	if r.Get(key) == nil {
		if err := n.refuses(key, r, limit); err != nil {
			return err
		}
	}
	if n.pending == nil {
		n.pending = map[*attachment]mqtt.SessionKey{}
	}
	n.pending[a], a.counted = key, true
	return nil
}

// refuses returns an error if there is no room for a new session. A tenant has the usual share. Called with the lock held.
func (n *newClients) refuses(key mqtt.SessionKey, r *registry.Registry, limit int) error {
	tenant, pending := r.Tenants.Of(key.Mountpoint) != nil, int64(len(n.pending))
	room := int64(limit-r.Len()) + excessOfOthers(key.Mountpoint, r, limit)
	check := func(all, own int64) error { // that are not in the registry
		free := room - all
		if free <= 0 {
			return errMaxClients
		}
		if tenant {
			if sessions, _ := r.Usage(key.Mountpoint); !quota.May(sessions+own, free) {
				return errClientShare
			}
		}
		return nil
	}
	if check(pending, pending) == nil {
		return nil
	}
	var all, own int64
	for _, other := range n.pending {
		if other != key && r.Get(other) == nil {
			all++
			if other.Mountpoint == key.Mountpoint {
				own++
			}
		}
	}
	return check(all, own)
}

// excessOfOthers returns the sessions that other tenants have beyond the largest share. They have come while a node was absent, and count
// against their tenant alone.
func excessOfOthers(mountpoint string, r *registry.Registry, limit int) (excess int64) {
	share := quota.Room(0, int64(limit))
	if int64(r.Len()) <= share {
		return 0
	}
	for other := range r.Tenants.All() {
		if sessions, _ := r.Usage(other); other != mountpoint {
			excess += max(0, sessions-share)
		}
	}
	return excess
}

func (n *newClients) release(a *attachment) {
	if a.counted {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.pending, a)
	}
}

// withinMaxClients applies global_max_clients. If it returns false, it has refused the client.
func (a *attachment) withinMaxClients(now time.Time) bool {
	s := a.conn.srv
	limit := s.Settings.Load().Session.MaxClients
	if limit == 0 || a.conn.listener.InProcess {
		return true
	}
	err := s.newClients.admit(a, s.Registry, limit)
	if err == nil {
		return true
	}
	s.reportAttach(now, a, err)
	v := hook.Verdict{Decision: hook.Deny, Code: mqtt.ServerBusy, Reason: err.Error()}
	if !a.conn.v5() {
		v.Outage = hook.ConnectionsOutage
	}
	a.conn.refuse(now, v)
	return false
}
