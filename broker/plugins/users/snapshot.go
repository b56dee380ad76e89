package users

import (
	"iter"
	"maps"
	"math/bits"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/plugins/internal/pwhash"
	"github.com/lunemq/lunemq/broker/shared"
)

// snapshot has the records at one moment, with roles and groups ready for decisions. Users are read from the view when
// they are needed, so that they take no further memory. Immutable.
type snapshot struct {
	version uint64 // differs from that of all other snapshots
	view    shared.View
	realms  map[string]*realm // by mountpoint; only those with roles, groups or defaults
	lagging map[string]lag    // by mountpoint; those for which view has not taken effect, see follower

	users, roles int
	counts       map[string]userCount // by mountpoint
	hashes       map[string]hashUses  // by mountpoint
	filtering    int                  // realms that keep messages from subscribers
}

// userCount counts the users of a mountpoint, and those with a SCRAM verifier.
type userCount struct{ users, verifiers int }

// hashUses has the kinds of hashes in a mountpoint, by costClass.
type hashUses map[int32]hashUse

// costClass rounds a cost down to three binary digits. A tenant can choose any, but each change copies its hashUses, and each login reads them.
func costClass(cost int32) int32 {
	drop := max(0, bits.Len32(uint32(cost))-3)
	return cost >> drop << drop
}

// hashUse counts the hashes that take about equally long to check. example is the slowest that it has had.
type hashUse struct {
	users   int
	example pwhash.Hash
}

var versions atomic.Uint64

// realm has the roles, groups and defaults of a mountpoint. Immutable, except for charged.
type realm struct {
	version  uint64      // differs from that of all other realms
	charged  atomic.Bool // to a revocation
	roles    map[string]*compiledRole
	list     []*compiledRole  // the same
	index    map[string]int32 // in list, by name
	groups   map[string]refs  // their roles
	defaults defaults
	denies   bool // a role may refuse something
	filters  bool // messages may be kept from subscribers
}

var emptyRealm = new(realm)

func (s *snapshot) realm(mountpoint string) *realm {
	if r := s.realms[mountpoint]; r != nil {
		return r
	}
	return emptyRealm
}

// user returns the record of a user, or "".
func (s *snapshot) user(mountpoint, name string) string {
	view := s.view
	if l, lags := s.lagging[mountpoint]; lags {
		view = l.view
	}
	record, _ := view.Get(kindUser.key(mountpoint, name))
	return record
}

// changedRealms returns the realms that changes affect, as they are afterwards. It compiles the changed roles.
func (s *snapshot) changedRealms(changes iter.Seq[shared.Change]) map[string]*realm {
	changed := map[string]*realm{}
	for c := range changes {
		if k, mountpoint, name := parseKey(c.Key); k.inRealm() {
			if changed[mountpoint] == nil {
				changed[mountpoint] = s.realm(mountpoint).clone()
			}
			changed[mountpoint].apply(k, name, c)
		}
	}
	for _, r := range changed {
		r.summarize()
	}
	return changed
}

// next returns the snapshot of view, which differs from s by changes. changed is their result of changedRealms.
func (s *snapshot) next(view shared.View, changes iter.Seq[shared.Change], changed map[string]*realm) *snapshot {
	n := *s
	n.version, n.view, n.hashes = versions.Add(1), view, map[string]hashUses{}
	maps.Copy(n.hashes, s.hashes)
	n.counts = map[string]userCount{}
	maps.Copy(n.counts, s.counts)
	copied := map[string]bool{}
	for c := range changes {
		if k, mountpoint, _ := parseKey(c.Key); k == kindUser {
			if !copied[mountpoint] {
				n.hashes[mountpoint], copied[mountpoint] = hashUses{}, true
				maps.Copy(n.hashes[mountpoint], s.hashes[mountpoint])
			}
			if c.Existed {
				n.countUser(mountpoint, c.Old, -1)
			}
			if !c.Deleted {
				n.countUser(mountpoint, c.New, 1)
			}
		}
	}
	if len(changed) > 0 {
		n.replaceRealms(changed)
	}
	for mountpoint := range copied {
		if len(n.hashes[mountpoint]) == 0 {
			delete(n.hashes, mountpoint)
		}
	}
	return &n
}

// slowest returns the hash of a mountpoint that takes most time to check.
func (s *snapshot) slowest(mountpoint string) *pwhash.Hash {
	slowest := new(pwhash.Hash)
	for _, use := range s.hashes[mountpoint] {
		if use.example.Cost() > slowest.Cost() {
			*slowest = use.example
		}
	}
	return slowest
}

// countUser adds 1 or -1 users.
func (s *snapshot) countUser(mountpoint, record string, n int) {
	c, _ := splitUser(record)
	count := s.counts[mountpoint]
	s.users, count.users = s.users+n, count.users+n
	if c.scram != "" {
		count.verifiers += n
	}
	s.counts[mountpoint] = count
	if count.users == 0 {
		delete(s.counts, mountpoint)
	}
	if c.hash == "" {
		return
	}
	h, _ := pwhash.ParseStored(c.hash) // it was checked before it was stored
	key := costClass(h.Cost())
	use, known := s.hashes[mountpoint][key]
	if !known || h.Cost() > use.example.Cost() {
		use.example = h
	}
	use.users += n
	if use.users > 0 {
		s.hashes[mountpoint][key] = use
	} else {
		delete(s.hashes[mountpoint], key)
	}
}

func (s *snapshot) replaceRealms(changed map[string]*realm) {
	all := map[string]*realm{}
	maps.Copy(all, s.realms)
	for mountpoint, r := range changed {
		all[mountpoint] = r
		if len(r.roles)+len(r.groups) == 0 && encode(r.defaults) == encode(defaults{}) {
			delete(all, mountpoint)
		}
	}
	s.realms, s.roles, s.filtering = all, 0, 0
	for _, r := range all {
		s.roles += len(r.roles)
		if r.filters {
			s.filtering++
		}
	}
}

func (r *realm) clone() *realm {
	c := &realm{roles: map[string]*compiledRole{}, groups: map[string]refs{}, defaults: r.defaults}
	maps.Copy(c.roles, r.roles)
	maps.Copy(c.groups, r.groups)
	return c
}

// apply changes a realm that is not in use yet.
func (r *realm) apply(k kind, name string, c shared.Change) {
	switch {
	case k == kindDefaults && c.Deleted:
		r.defaults = defaults{}
	case k == kindDefaults:
		r.defaults = *decode[defaults](c.New)
	case k == kindGroup && c.Deleted:
		delete(r.groups, name)
	case k == kindGroup:
		r.groups[name] = decode[group](c.New).Roles
	case c.Deleted:
		delete(r.roles, name)
	default:
		r.roles[name] = compile(name, decode[role](c.New))
	}
}

func (r *realm) summarize() {
	r.filters = r.defaults.DenyReceive
	r.version, r.index = versions.Add(1), make(map[string]int32, len(r.roles))
	for name, role := range r.roles {
		r.index[name], r.list = int32(len(r.list)), append(r.list, role)
		r.filters, r.denies = r.filters || role.filters, r.denies || role.denies
	}
}
