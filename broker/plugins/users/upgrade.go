package users

import (
	"bytes"
	"context"
	"slices"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
)

// upgrade is a password that has matched a provisional hash.
type upgrade struct {
	mountpoint, name, hash string
	password               []byte
}

const (
	maxUpgrades = 4096 // that wait; further users get their turn at a later login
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
	if u.provisional() && len(r.Client.Username)+len(r.Password) <= maxUpgradeBytes {
		select {
		case p.upgrades <- &upgrade{r.Client.Key.Mountpoint, r.Client.Username, u.hash, bytes.Clone(r.Password)}:
		default:
		}
	}
}

// runUpgrades replaces hashes until ctx ends.
func (p *plugin) runUpgrades(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-p.upgrades:
			for mountpoint, list := range p.collectUpgrades(first) {
				if err := p.upgradeHashes(ctx, mountpoint, list); err != nil && ctx.Err() == nil {
					p.host.Load().Log.Warn("weak password hashes were not replaced; the next login tries again", "users", len(list), "err", err)
				}
			}
		}
	}
}

// collectUpgrades returns x and others that wait, by mountpoint. It omits repeated and outdated ones.
func (p *plugin) collectUpgrades(x *upgrade) map[string][]*upgrade {
	batch := map[string][]*upgrade{}
	for n := 1; ; n++ {
		stored, _ := splitUser(p.current.Load().user(x.mountpoint, x.name))
		if list := batch[x.mountpoint]; stored.hash == x.hash && !slices.ContainsFunc(list, func(y *upgrade) bool { return y.name == x.name }) {
			batch[x.mountpoint] = append(list, x)
		}
		if n == upgradeBatch {
			return batch
		}
		select {
		case x = <-p.upgrades:
		default:
			return batch
		}
	}
}

func (p *plugin) upgradeHashes(ctx context.Context, mountpoint string, list []*upgrade) error {
	hashes := make([]string, len(list))
	for i, x := range list {
		hashes[i] = pwhash.New(x.password, pwhash.NewSalt())
	}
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
