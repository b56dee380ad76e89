package users

import (
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/shared"
)

// revocation is the hook.Revocation of one or more changes of one mountpoint. It compares the snapshots before them with the one that is
// current when it is asked, so that it leaves alone what other plugins have permitted. Immutable once it is reviewed.
type revocation struct {
	plugin     *plugin
	users      map[string][]*snapshot // by the key of a changed user
	realms     []*snapshot            // before changes that may affect all clients
	mountpoint string
	superseded *ledger.Hold // the memory that only these snapshots keep
	// unchecked is set with check_usernames = off. Clients may then have names that nothing has authenticated.
	unchecked bool
}

// manyUsers is the number of users in one change from which it counts as a change of their mountpoints.
const manyUsers = 1000

// snapshotBytes is about the memory of a snapshot without its records.
const snapshotBytes = 4 << 10

// reviewChanges has the sessions checked against the changes that may take something from a client.
func (p *plugin) reviewChanges(before, after *snapshot, changes iter.Seq[shared.Change], unchecked bool) {
	p.reviewer.mu.Lock()
	defer p.reviewer.mu.Unlock()
	users, superseded := 0, map[*revocation]int64{}
	note := func(list []*snapshot, scope hook.Scope) []*snapshot {
		p.host.Load().PermissionsChanged(scope)
		if len(list) == 0 || list[len(list)-1] != before {
			list = append(list, before)
		}
		return list
	}
	for c := range changes {
		var x *revocation
		switch k, mountpoint, name := parseKey(c.Key); {
		case k == 0:
		case k != kindUser && k != kindDefaults && !c.Existed && !after.realm(mountpoint).denies:
		case k != kindUser || users >= manyUsers:
			x = p.pendingReview(mountpoint)
			x.realms = note(x.realms, hook.Scope{Mountpoint: mountpoint})
		case c.Existed || unchecked || after.realm(mountpoint).denies || decodeUser(c.New).refusal("") != "":
			x = p.pendingReview(mountpoint)
			x.users[c.Key] = note(x.users[c.Key], hook.Scope{Mountpoint: mountpoint, Username: name})
			users++
		}
		if x != nil {
			var bytes int64
			if c.Existed {
				_, bytes = recordCost(c.Key, c.Old)
			}
			x.unchecked, superseded[x] = x.unchecked || unchecked, superseded[x]+bytes
		}
	}
	for x, bytes := range superseded {
		if r := before.realm(x.mountpoint); !r.charged.Swap(true) {
			bytes += 128 * int64(len(r.roles)+len(r.groups)) // its maps
		}
		bytes += 256 * int64(len(before.hashes[x.mountpoint]))
		x.superseded.Charge(snapshotBytes + bytes)
	}
}

// Mountpoint and Reviewed implement hook.Confined.
func (r *revocation) Mountpoint() string { return r.mountpoint }
func (r *revocation) Reviewed()          { r.superseded.Close() }

const rejected = "its user was deleted or disabled, or has a new password or client identifier"

func (*revocation) Describe() (changed, disconnected string) { return "a user or role", rejected }

// Deleted implements hook.Deletion.
func (r *revocation) Deleted(c *hook.Client) bool {
	source, now := c.Principal.Identity().Source, r.plugin.current.Load().recordOf(c)
	return slices.ContainsFunc(r.before(c), func(s *snapshot) bool {
		switch record := s.recordOf(c); {
		case record == "": // a user that is merely missing, as during a restore, keeps its sessions
			return false
		case source == pluginName:
			return r.plugin.deleted(c.Principal)
		case now != "" && (generationOf(now) == 0 || generationOf(now) == generationOf(record)):
			return false
		default: // the user has not resumed the session yet
			return source == mqtt.SourceUnknown && hasPassword(record) || source != "" && source == decodeUser(record).Inherits
		}
	})
}

// before returns the snapshots before the changes that may affect a client.
func (r *revocation) before(c *hook.Client) []*snapshot {
	if len(r.users) == 0 || !c.HasUser {
		return r.realms
	}
	return slices.Concat(r.realms, r.users[kindUser.key(c.Key.Mountpoint, c.Username)])
}

func (r *revocation) Connection(c *hook.Client) bool {
	earlier := r.before(c)
	if len(earlier) == 0 {
		return false
	}
	now := r.plugin.current.Load()
	if r.unchecked && c.Proof == 0 && !c.Proven && hasPassword(now.recordOf(c)) &&
		slices.ContainsFunc(earlier, func(s *snapshot) bool { return !hasPassword(s.recordOf(c)) }) {
		return true // it would have the roles of the user without knowing the password
	}
	_, awaitsReply := r.plugin.requesting.Load(c)
	return !awaitsReply && now.rejects(c)
}

// rejects reports whether a connected client could not log in again.
func (s *snapshot) rejects(c *hook.Client) bool {
	record := s.user(c.Key.Mountpoint, c.Username) // also for a client with grants
	if record == "" {
		return authenticatedHere(c)
	}
	u := decodeUser(record)
	return u.refusal(c.Key.ClientID) != "" || authenticatedHere(c) &&
		(u.proof() != c.Proof || u.Generation != 0 && uint64(u.Generation) != c.Principal.Identity().Generation)
}

func (r *revocation) Subscription(c *hook.Client, filter string) bool {
	return r.lost(c, subscribePattern, filter) || r.beganToWithhold(c, filter)
}

// beganToWithhold reports whether a new deny rule overlaps a filter, which a rewritten subscription would escape.
func (r *revocation) beganToWithhold(c *hook.Client, filter string) bool {
	earlier := r.before(c)
	return len(earlier) > 0 && r.plugin.current.Load().policyOf(c).withholds(filter) != nil &&
		slices.ContainsFunc(earlier, func(s *snapshot) bool { return s.newPolicy(c, s.recordOf(c)).withholds(filter) == nil })
}

func (r *revocation) Will(c *hook.Client, topic string) bool {
	return r.lost(c, send, topic) || len(r.before(c)) > 0 && r.plugin.current.Load().policyOf(c).disabled
}

// lost reports whether the roles of a client have stopped to allow something, or have begun to deny it.
func (r *revocation) lost(c *hook.Client, a action, topic string) bool {
	earlier := r.before(c)
	if len(earlier) == 0 {
		return false
	}
	now := r.plugin.current.Load().policyOf(c).decide(a, topic, nil).Decision
	return now == hook.Deny || now == hook.Next && slices.ContainsFunc(earlier, func(s *snapshot) bool {
		return s.newPolicy(c, s.recordOf(c)).decide(a, topic, nil).Decision == hook.OK
	})
}

// reviewer checks the sessions after changes. For each mountpoint one review runs at a time, and the next one covers all changes
// that were made meanwhile. Safe for concurrent use.
type reviewer struct {
	mu      sync.Mutex
	pending map[string]*revocation // has the mountpoints whose review runs; nil = no further one
}

// supersededPool returns the pool of the replaced records that reviews still need.
func (p *plugin) supersededPool() *ledger.Pool {
	return p.host.Load().MemoryPool("users_superseded", 16)
}

// reviewsBehind reports whether a tenant replaces records faster than its sessions are checked. It is false for the operator.
func (p *plugin) reviewsBehind(ctx context.Context, mountpoint string) bool {
	pool := p.supersededPool()
	return admin.Memory(ctx) != nil && pool.Capacity() > 0 && pool.UsedIn(mountpoint) > pool.Capacity()/2
}

func (p *plugin) awaitReviews(ctx context.Context, mountpoint string) error {
	for p.reviewsBehind(ctx, mountpoint) {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// pendingReview returns the next revocation of a mountpoint, which is reviewed after the caller has released reviewer.mu.
func (p *plugin) pendingReview(mountpoint string) *revocation {
	r := &p.reviewer
	x, running := r.pending[mountpoint]
	if x == nil {
		x = &revocation{plugin: p, mountpoint: mountpoint, users: map[string][]*snapshot{}}
		if limited(mountpoint) {
			x.superseded = p.supersededPool().Hold(ledger.Mountpoint(mountpoint))
		}
		r.pending[mountpoint] = x
	}
	if !running {
		p.host.Load().Go(func() { p.startReview(mountpoint) })
	}
	return x
}

func (p *plugin) startReview(mountpoint string) {
	r := &p.reviewer
	r.mu.Lock()
	x := r.pending[mountpoint]
	r.pending[mountpoint] = nil
	if x == nil {
		delete(r.pending, mountpoint)
	}
	r.mu.Unlock()
	if x != nil {
		p.host.Load().Review(x, func() { p.startReview(mountpoint) })
	}
}

// reviewUser disconnects the clients of a user if they could not log in again.
func (p *plugin) reviewUser(c *hook.Client) {
	if s := p.current.Load(); s.rejects(c) {
		p.reviewer.mu.Lock()
		defer p.reviewer.mu.Unlock()
		x, key := p.pendingReview(c.Key.Mountpoint), kindUser.key(c.Key.Mountpoint, c.Username)
		x.users[key] = append(x.users[key], s)
	}
}

// OnRegister applies changes of the user that were made during the login.
func (p *plugin) OnRegister(c *hook.Client, _ *hook.Properties) { p.reviewUser(c) }
