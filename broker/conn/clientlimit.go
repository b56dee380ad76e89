package conn

import (
	"errors"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
)

var errMaxClients = errors.New("global_max_clients is reached; remove offline sessions, or raise it")

// newClients has the clients that global_max_clients has admitted and that may not be in the registry yet. Safe for
// concurrent use; under its lock only those of the registry's shards are taken.
type newClients struct {
	mu      sync.Mutex
	pending map[*attachment]mqtt.SessionKey
}

// admit reports whether a client has a session, or there is room for one. It then counts until release.
func (n *newClients) admit(a *attachment, r *registry.Registry, limit int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := a.reg.Info.Key
	if r.Get(key) == nil && r.Len()+len(n.pending) >= limit {
		unregistered := 0
		for _, other := range n.pending {
			if other != key && r.Get(other) == nil {
				unregistered++
			}
		}
		if r.Len()+unregistered >= limit {
			return false
		}
	}
	if n.pending == nil {
		n.pending = map[*attachment]mqtt.SessionKey{}
	}
	n.pending[a], a.counted = key, true
	return true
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
	if limit == 0 || a.conn.listener.InProcess || s.newClients.admit(a, s.Registry, limit) {
		return true
	}
	s.reportAttach(now, a, errMaxClients)
	v := hook.Verdict{Decision: hook.Deny, Code: mqtt.ServerBusy, Reason: errMaxClients.Error()}
	if !a.conn.v5() {
		v.Outage = hook.ConnectionsOutage
	}
	a.conn.refuse(now, v)
	return false
}
