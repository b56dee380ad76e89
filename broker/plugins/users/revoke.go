package users

import (
	"iter"
	"slices"
	"sync"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/shared"
)

// revocation is the hook.Revocation of one or more changes. It compares the snapshots before them with the one that is
// current when it is asked, so that it leaves alone what other plugins have permitted. Immutable once it is reviewed.
type revocation struct {
	plugin *plugin
	users  map[string][]*snapshot // by the key of a changed user
	realms map[string][]*snapshot // by a mountpoint in which all clients may be affected
	// unchecked is set with check_usernames = off. Clients may then have names that nothing has authenticated.
	unchecked bool
}

// manyUsers is the number of users in one change from which it counts as a change of their mountpoints.
const manyUsers = 1000

// add notes the changes that may take something from a client.
func (x *revocation) add(before, after *snapshot, changes iter.Seq[shared.Change]) {
	note := func(all map[string][]*snapshot, key string, scope hook.Scope) {
		if list := all[key]; len(list) == 0 || list[len(list)-1] != before {
			all[key] = append(list, before)
		}
		x.plugin.host.Load().PermissionsChanged(scope)
	}
	users := 0
	for c := range changes {
		switch k, mountpoint, name := parseKey(c.Key); {
		case k == 0:
		case k != kindUser && k != kindDefaults && !c.Existed && !after.realm(mountpoint).denies:
		case k != kindUser || users >= manyUsers:
			note(x.realms, mountpoint, hook.Scope{Mountpoint: mountpoint})
		case c.Existed || x.unchecked || after.realm(mountpoint).denies || decodeUser(c.New).refusal("") != "":
			note(x.users, c.Key, hook.Scope{Mountpoint: mountpoint, Username: name})
			users++
		}
	}
}

const rejected = "its user was deleted or disabled, or has a new password or client identifier"

func (*revocation) Describe() (changed, disconnected string) { return "a user or role", rejected }

// Deleted implements hook.Deletion.
func (x *revocation) Deleted(c *hook.Client) bool {
	source, now := c.Principal.Identity().Source, x.plugin.current.Load().recordOf(c)
	return slices.ContainsFunc(x.before(c), func(s *snapshot) bool {
		switch record := s.recordOf(c); {
		case record == "": // a user that is merely missing, as during a restore, keeps its sessions
			return false
		case source == pluginName:
			return x.plugin.deleted(c.Principal)
		case now != "" && (generationOf(now) == 0 || generationOf(now) == generationOf(record)):
			return false
		default: // the user has not resumed the session yet
			return source == mqtt.SourceUnknown && hasPassword(record) || source != "" && source == decodeUser(record).Inherits
		}
	})
}

// before returns the snapshots before the changes that may affect a client.
func (x *revocation) before(c *hook.Client) []*snapshot {
	if len(x.users) == 0 || !c.HasUser {
		return x.realms[c.Key.Mountpoint]
	}
	return slices.Concat(x.realms[c.Key.Mountpoint], x.users[kindUser.key(c.Key.Mountpoint, c.Username)])
}

func (x *revocation) Connection(c *hook.Client) bool {
	earlier := x.before(c)
	if len(earlier) == 0 {
		return false
	}
	now := x.plugin.current.Load()
	if x.unchecked && c.Proof == 0 && !c.Proven && hasPassword(now.recordOf(c)) &&
		slices.ContainsFunc(earlier, func(s *snapshot) bool { return !hasPassword(s.recordOf(c)) }) {
		return true // it would have the roles of the user without knowing the password
	}
	_, awaitsReply := x.plugin.requesting.Load(c)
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

func (x *revocation) Subscription(c *hook.Client, filter string) bool {
	return x.lost(c, subscribePattern, filter) || x.beganToWithhold(c, filter)
}

// beganToWithhold reports whether a new deny rule overlaps a filter, which a rewritten subscription would escape.
func (x *revocation) beganToWithhold(c *hook.Client, filter string) bool {
	earlier := x.before(c)
	return len(earlier) > 0 && x.plugin.current.Load().policyOf(c).withholds(filter) != nil &&
		slices.ContainsFunc(earlier, func(s *snapshot) bool { return s.newPolicy(c, s.recordOf(c)).withholds(filter) == nil })
}

func (x *revocation) Will(c *hook.Client, topic string) bool {
	return x.lost(c, send, topic) || len(x.before(c)) > 0 && x.plugin.current.Load().policyOf(c).disabled
}

// lost reports whether the roles of a client have stopped to allow something, or have begun to deny it.
func (x *revocation) lost(c *hook.Client, a action, topic string) bool {
	earlier := x.before(c)
	if len(earlier) == 0 {
		return false
	}
	now := x.plugin.current.Load().policyOf(c).decide(a, topic, nil).Decision
	return now == hook.Deny || now == hook.Next && slices.ContainsFunc(earlier, func(s *snapshot) bool {
		return s.newPolicy(c, s.recordOf(c)).decide(a, topic, nil).Decision == hook.OK
	})
}

// reviewer checks the sessions after changes. One review runs at a time, and the next one covers all changes that were
// made meanwhile. Safe for concurrent use.
type reviewer struct {
	mu      sync.Mutex
	running bool
	pending *revocation // nil = none
}

// review calls note with the next revocation, and has the sessions checked against it.
func (p *plugin) review(note func(*revocation)) {
	r := &p.reviewer
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending == nil {
		r.pending = &revocation{plugin: p, users: map[string][]*snapshot{}, realms: map[string][]*snapshot{}}
	}
	if note(r.pending); !r.running {
		r.running = true
		p.host.Load().Go(p.reviewPending)
	}
}

func (p *plugin) reviewPending() {
	for {
		r := &p.reviewer
		r.mu.Lock()
		x := r.pending
		r.pending, r.running = nil, x != nil
		r.mu.Unlock()
		if x == nil {
			return
		}
		if len(x.users)+len(x.realms) > 0 {
			p.host.Load().Review(x, p.reviewPending)
			return
		}
	}
}

// reviewUser disconnects the clients of a user if they could not log in again.
func (p *plugin) reviewUser(c *hook.Client) {
	if s := p.current.Load(); s.rejects(c) {
		key := kindUser.key(c.Key.Mountpoint, c.Username)
		p.review(func(x *revocation) { x.users[key] = append(x.users[key], s) })
	}
}

// OnRegister applies changes of the user that were made during the login.
func (p *plugin) OnRegister(c *hook.Client, _ *hook.Properties) { p.reviewUser(c) }
