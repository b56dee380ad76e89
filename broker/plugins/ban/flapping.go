package ban

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/quota"
)

// Bounds on the memory for flapping clients. Beyond them, further clients are not counted or not banned.
const (
	maxCounted     = 1_000_000
	countedBytes   = 56
	maxAutomatic   = 100_000
	automaticBytes = 400 // of a ban without its names
)

// connects counts the logins of each client in a window that begins with its first one. Safe for concurrent use; its
// lock is a leaf. The zero value is empty.
type connects struct {
	mu          sync.Mutex
	now, before map[uint64]window // by digest of the client; before is dropped one window after now was made
	shares      map[string]int64  // entries of now by tenant
	rotated     time.Time
}

type window struct {
	began int64 // a beat.Stamp
	count int
}

var seed = maphash.MakeSeed()

// exceeds counts a login, and reports whether it is beyond limit. The count then starts again. memory bounds the bytes for the
// clients of one window; 0 = maxCounted clients. A tenant gets a fair share of that.
func (t *connects) exceeds(now time.Time, c *hook.Client, tenant bool, limit int, length time.Duration, memory int64) bool {
	key := maphash.Comparable(seed, [...]string{c.Key.Mountpoint, c.Key.ClientID, c.Username})
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.rotated) >= length {
		t.now, t.before, t.shares, t.rotated = map[uint64]window{}, t.now, map[string]int64{}, now
	}
	w, known := t.now[key]
	if !known {
		w = t.before[key]
		free := min(maxCounted, cmp.Or(memory/countedBytes, maxCounted)) - int64(len(t.now))
		if !quota.May(t.shares[c.Key.Mountpoint], free) {
			return false
		}
		if tenant {
			t.shares[c.Key.Mountpoint]++
		}
	}
	if time.Duration(beat.Stamp(now)-w.began) >= length {
		w = window{began: beat.Stamp(now)}
	}
	w.count++
	if w.count > limit {
		t.now[key] = window{}
		return true
	}
	t.now[key] = w
	return false
}

// OnRegister bans a client that connects too often. Only successful logins count: otherwise anybody could get a client
// banned by sending its identifier.
func (r *running) OnRegister(c *hook.Client, _ *hook.Properties) {
	cfg, now, tenant := r.config.Load(), time.Now(), r.host.Tenants().Of(c.Key.Mountpoint) != nil
	if cfg.MaxConnects == 0 || !r.connects.exceeds(now, c, tenant, cfg.MaxConnects, cfg.Window, r.automatic.Capacity()) {
		return
	}
	if _, automatic := r.bans.size(); automatic >= maxAutomatic {
		return
	}
	memory := r.host.TenantsOf(r.automatic)(c.Key.Mountpoint)
	least := r.automatic.Capacity() / maxAutomatic // so a tenant gets only its share of their number, too
	if memory.Reserve(max(least, int64(automaticBytes+len(c.Key.ClientID)+len(c.Username)))) != nil {
		return
	}
	b := &ban{memory: memory, kind: byClientID, value: c.Key.ClientID, scoped: true, mountpoint: c.Key.Mountpoint, user: c.Username,
		until: endAfter(now, cfg.Duration), Since: now.Unix(), Source: fromFlapping,
		Reason: fmt.Sprintf("connected more than %d times within %s", cfg.MaxConnects, cfg.Window)}
	r.bans.add(b)
	r.metrics.flapping.Inc(1)
	r.host.Log.Warn("flapping client banned", "client_id", c.Key.ClientID, "mountpoint", c.Key.Mountpoint, "user", c.Username,
		"peer", c.Peer.String(), "reason", b.Reason, "duration", cfg.Duration,
		"remedy", "check whether two devices share the client identifier; lunemq-admin ban delete lifts the ban")
	signal(r.changed)
}
