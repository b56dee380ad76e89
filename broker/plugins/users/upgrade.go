package users

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
)

// upgrade is a password that has matched a provisional hash.
type upgrade struct {
	mountpoint, name, hash string
	password               []byte
	hold                   *ledger.Hold
}

// upgradeQueue has the upgrades that wait. Mountpoints take turns. Safe for concurrent use.
type upgradeQueue struct {
	wake chan struct{} // has room for one

	mu      sync.Mutex
	waiting fair.Queue[*upgrade]
}

// push reports whether the mountpoint has room for x.
func (q *upgradeQueue) push(x *upgrade) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting.LenOf(x.mountpoint) >= maxUpgrades {
		return false
	}
	q.waiting.Push(x.mountpoint, x)
	select {
	case q.wake <- struct{}{}:
	default:
	}
	return true
}

// take removes up to upgradeBatch upgrades.
func (q *upgradeQueue) take() (list []*upgrade) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for range min(q.waiting.Len(), upgradeBatch) {
		list = append(list, q.waiting.Pop())
	}
	return list
}

const (
	maxUpgrades = 4096 // that wait in a mountpoint; further users get their turn at a later login
	// upgradeBatch is the number in one change. It is below manyUsers.
	upgradeBatch = 256
	// maxUpgradeBytes limits the name and the password of an upgrade together.
	maxUpgradeBytes = 2 << 10
)

// provisional reports whether the hash is replaced at the next login.
func (c credentials) provisional() bool {
	if c.Proof == 0 {
		return false
	}
	h, _ := pwhash.ParseStored(c.hash) // it was checked before it was stored
	return h.Provisional()
}

// requestUpgrade has the hash of a user replaced, after the password of r has matched it. It does not block.
func (p *plugin) requestUpgrade(u *user, r *hook.Register) {
	mountpoint, size := r.Client.Key.Mountpoint, len(r.Client.Username)+len(r.Password)
	if !u.provisional() || size > maxUpgradeBytes {
		return
	}
	hold := p.host.Load().MemoryPool("users_upgrades", 64).Hold(ledger.Mountpoint(mountpoint))
	if hold.Reserve(int64(2*entryBytes+size+len(u.hash))) != nil ||
		!p.upgrades.push(&upgrade{mountpoint, r.Client.Username, strings.Clone(u.hash), bytes.Clone(r.Password), hold}) {
		hold.Close()
	}
}

// runUpgrades replaces hashes until ctx ends, and then discards the upgrades that wait.
func (p *plugin) runUpgrades(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-p.upgrades.wake:
		}
		for batch := p.upgrades.take(); len(batch) > 0; batch = p.upgrades.take() {
			for mountpoint, list := range p.dueUpgrades(batch) {
				if err := p.upgradeHashes(ctx, mountpoint, list); err != nil && ctx.Err() == nil {
					p.host.Load().Log.Warn("weak password hashes were not replaced; the next login tries again", "users", len(list), "err", err)
				}
			}
			for _, x := range batch {
				x.hold.Close()
			}
		}
	}
}

// dueUpgrades groups upgrades by mountpoint. It omits repeated and outdated ones.
func (p *plugin) dueUpgrades(batch []*upgrade) map[string][]*upgrade {
	due := map[string][]*upgrade{}
	for _, x := range batch {
		stored, _ := splitUser(p.current.Load().user(x.mountpoint, x.name))
		if list := due[x.mountpoint]; stored.hash == x.hash && !slices.ContainsFunc(list, func(y *upgrade) bool { return y.name == x.name }) {
			due[x.mountpoint] = append(list, x)
		}
	}
	return due
}

func (p *plugin) upgradeHashes(ctx context.Context, mountpoint string, list []*upgrade) error {
	hashes := make([]string, len(list))
	for i, x := range list {
		if err := ctx.Err(); err != nil {
			return err
		}
		hashes[i] = pwhash.New(x.password, pwhash.NewSalt())
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // a busy tenant must not delay the upgrades of others
	defer cancel()
	_, err := p.update(ctx, mountpoint, func(e editor) error {
		for i, x := range list {
			if u, err := e.user(x.name); err == nil && u.hash == x.hash { // or it has changed meanwhile
				u.hash = hashes[i]
				e.put(kindUser, x.name, u.encode())
			}
		}
		return nil
	})
	return err
}
