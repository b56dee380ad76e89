package placement

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/replication/raftlog"
	"github.com/lunemq/lunemq/cluster/replication/replica"
)

// Suffixes of directories that are set aside. A diverged replica may have acknowledged writes that no other has, so only
// an operator deletes it.
const (
	damagedSuffix  = ".damaged"
	divergedSuffix = ".diverged"
)

const (
	reopenAfter = 5 * time.Second  // between attempts to open a damaged replica
	keepFor     = 10 * time.Minute // for which the alarm and the damaged directory stay after the refill
	scrubRest   = 20 * time.Second // between two passes of the scrub
	stayFor     = 10 * time.Minute // see handedBack
	resetSlot   = 6 * time.Second  // see mayResetLog
)

// theLog stands for the replicated log where a node stands for the replica of its store.
const theLog membership.Node = 0

// incident is the damage or rollback of one replica on this machine, from its discovery until keepFor after the refill.
type incident struct {
	cause    string
	sole     bool      // no other machine has a replica from which to refill it
	diverged bool      // it is set aside with divergedSuffix
	failures int       // how often the replica has failed while it was open
	retry    time.Time // of the next attempt to open it; zero unless it is unusable
	healed   time.Time // since when it is a healthy voter again; zero = it is not
}

// soleAdvice is the remedy for damage that does not heal by itself.
const soleAdvice = "no other machine has a replica of this store: stop the broker and run `lunemq store repair`, or restore a backup"

// text describes the incident for its alarm.
func (inc *incident) text() string {
	switch {
	case !inc.healed.IsZero():
		return inc.cause + "; it is healthy again"
	case inc.sole:
		return inc.cause + "; " + soleAdvice
	case !inc.retry.IsZero():
		return inc.cause + "; it cannot be used, and is replaced when the other replicas have a leader"
	}
	return inc.cause + "; it is rebuilt when the other replicas have a quorum without it"
}

// dir returns the directory of this machine's replica of a node's store, or that of theLog.
func (c *Config) dir(node membership.Node) string {
	switch node {
	case theLog:
		return filepath.Join(c.Dir, "log")
	case c.Self.ID:
		return c.Own
	}
	return filepath.Join(c.Dir, node.String())
}

// note begins an incident, or updates its cause.
func (m *Machine) note(node membership.Node, cause string) *incident {
	x := m.incidents[node]
	if x == nil || !x.healed.IsZero() {
		x = &incident{}
		m.incidents[node] = x
	}
	if sole := m.sole(node); x.cause != cause || x.sole != sole {
		x.cause, x.sole = cause, sole
		text := "a replica on this machine is damaged or rolled back; it is rebuilt from the other machines as soon as that is safe"
		if sole {
			text = "the data of this node is damaged, and " + soleAdvice
		}
		m.config.Log.Error(text, "dir", m.config.dir(node), "cause", cause)
	}
	return x
}

// sole reports whether a replica, or theLog, belongs to this machine's node, and no other machine has a replica of its
// store or should have one.
func (m *Machine) sole(node membership.Node) bool {
	self := m.config.Self.ID
	if node != self && node != theLog || len(m.wanted(self)) != 1 {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.remotes {
		if o.link != nil && o.reports[self].changed > 0 {
			return false
		}
	}
	return true
}

// resume continues the incident of an earlier process, if that has set a directory aside.
func (m *Machine) resume(node membership.Node) {
	if dir := m.config.dir(node) + damagedSuffix; m.incidents[node] == nil && m.config.Store.Exists(dir) {
		m.incidents[node] = &incident{cause: "it was set aside as " + dir}
	}
}

// openLog opens the replicated log. A damaged one is set aside: each replica then keeps its state, and joins its group
// under a new ID. That needs other voters, so without them the error is returned.
func (m *Machine) openLog() (*raftlog.Log, error) {
	c, dir := &m.config, m.config.dir(theLog)
	o := raftlog.Options{Self: c.Self.ID, Send: m.send, FailoverAfter: c.FailoverAfter, Failed: m.logFailed,
		Short:     func() bool { _, minFree := c.Disk.ShortDisk(); return minFree > 0 },
		Crowded:   func() bool { return !m.roomy.Load() },
		NearlyLow: func() bool { return nearlyLow(c.Disk) },
		Low:       c.Disk.LowDisk, Log: c.Log, FS: c.Store.FS, CacheBytes: c.Store.CacheBytes, MemTables: c.Store.MemTables}
	m.resume(theLog)
	cause := c.Store.MarkedDamage(dir)
	m.replicated.Store(!c.Bootstrap && (cause == "" || c.ownReplicated())) // until its replica is open
	if cause == "" || !m.replicated.Load() {
		l, err := raftlog.Open(dir, o)
		if !pebblestore.IsDamage(err) || !c.ownReplicated() {
			return l, err
		}
		cause = pebblestore.Describe(err)
	}
	m.note(theLog, cause)
	if err := m.setAside(theLog, damagedSuffix); err != nil {
		return nil, err
	}
	return raftlog.Open(dir, o)
}

// ownReplicated reports whether this machine's node may have voters on other machines. Its store must not be open.
func (c *Config) ownReplicated() bool {
	if c.Bootstrap {
		return false
	}
	r, err := replica.Open(c.Own, c.Store, nil)
	if err != nil {
		return pebblestore.IsDamage(err)
	}
	mark, err := r.Mark()
	_ = r.Close() // the next Open reports what is wrong
	return err != nil || mark == nil || raftlog.Replicated(mark)
}

// logFailed implements raftlog.Options.Failed. After damage the process restarts, and openLog sets the log aside.
func (m *Machine) logFailed(err error) {
	if pebblestore.IsDamage(err) && m.replicated.Load() && m.config.Store.MarkDamaged(m.config.dir(theLog), err) == nil {
		m.config.Restart(errors.New(pebblestore.Describe(err)))
	} else {
		m.fail(err)
	}
}

// fail calls Config.Failed, once.
func (m *Machine) fail(err error) {
	if m.config.Failed != nil && !m.failed.Swap(true) {
		m.config.Failed(err)
	}
}

// Heals reports whether a restart overcomes an error of this machine's node: its replica has newly turned out to be
// damaged, and the next process will leave the node to the other replicas until it is refilled.
func (m *Machine) Heals(err error) bool {
	return pebblestore.IsDamage(err) && m.replicated.Load() && m.startedHealthy && m.config.Store.MarkedDamage(m.config.Own) != ""
}

// handedBack reports whether this machine's node, which leads here, is to stay on its damaged replica for now. A
// process that has started with the damage is the last choice for running the node. While there is just one
// other machine, that would probably hand it back, and each attempt restarts this process. So it waits for stayFor.
func (m *Machine) handedBack(node membership.Node, s raftlog.Status) bool {
	return node == m.config.Self.ID && s.Health == raftlog.Damaged && !m.startedHealthy &&
		len(m.current(s)) <= 2 && time.Since(m.opened) < stayFor
}

// suffix returns the suffix with which the replica is set aside.
func (inc *incident) suffix() string {
	if inc.diverged {
		return divergedSuffix
	}
	return damagedSuffix
}

// setAside renames a replica that is not open. A damaged one replaces an earlier one; diverged ones are numbered.
func (m *Machine) setAside(node membership.Node, suffix string) error {
	dir := m.config.dir(node)
	if suffix == divergedSuffix {
		for n := 2; m.config.Store.Exists(dir + suffix); n++ {
			suffix = fmt.Sprintf("%s.%d", divergedSuffix, n)
		}
	}
	if err := m.config.Store.SetAside(dir, suffix); err != nil {
		return fmt.Errorf("placement: cannot set %s aside: %w", dir, err)
	}
	m.config.Log.Warn("a replica was set aside and is being rebuilt from the other machines", "dir", dir, "kept_as", dir+suffix)
	return nil
}

// unusable records that a damaged replica could not be opened or set aside.
func (m *Machine) unusable(x *incident, err error) {
	x.retry = time.Now().Add(reopenAfter)
	if errors.Is(err, pebblestore.ErrLocked) { // a failed database that does not close
		m.config.Restart(err)
	}
}

// openFailed handles the error of opening a replica. damage is what its store has found, if that could be opened.
func (m *Machine) openFailed(node membership.Node, damage string, err error) {
	switch x := m.incidents[node]; {
	case damage != "":
		m.unusable(m.note(node, damage), err)
	case pebblestore.IsDamage(err) && !errors.Is(err, errJoin):
		m.unusable(m.note(node, pebblestore.Describe(err)), err)
	case x != nil && x.failures > 0 && errors.Is(err, pebblestore.ErrLocked):
		m.unusable(x, err)
	case pebblestore.OutOfSpace(err):
		m.lackedSpace[node] = true
	case m.lackedSpace[node] && errors.Is(err, pebblestore.ErrLocked) && spaceOn(m.config.Disk) != full:
		// A database that runs out of space while it opens never returns, and keeps its lock.
		m.config.Restart(fmt.Errorf("%s could not be opened while the disk was full", m.config.dir(node)))
	}
}

// errJoin marks errors of the log, as opposed to those of the store.
var errJoin = errors.New("joining its group")

// mayOpen reports whether a replica is to be opened now. An unusable one stays in place, where lunemq store repair can
// salvage it, until another machine leads its group and so has everything that was committed.
func (m *Machine) mayOpen(node membership.Node) bool {
	x := m.incidents[node]
	if x == nil || x.retry.IsZero() {
		return true
	}
	leader := m.reported()[node].On
	if _, member := m.view.Load().Member(node); leader != 0 || !member && node != m.config.Self.ID {
		err := m.setAside(node, x.suffix())
		if err == nil {
			x.failures, x.retry, x.diverged = 0, time.Time{}, false
			return true
		}
		if time.Now().After(x.retry) {
			m.config.Log.Error("a damaged replica cannot be replaced yet", "err", err)
			m.unusable(x, err)
		}
		return false
	}
	if time.Now().Before(x.retry) {
		return false
	}
	x.retry = time.Time{}
	return true
}

// heal finds the open replicas that are damaged or rolled back, and closes those that are to be replaced or reopened.
func (m *Machine) heal(now time.Time) {
	all := true // replicas are healthy voters
	for _, node := range m.nodes() {
		all = m.healReplica(node, now) && all
	}
	if err := m.logDamage.Load(); err != nil {
		m.note(theLog, pebblestore.Describe(*err))
		if m.mayResetLog(now) {
			m.logFailed(*err)
		}
	} else {
		m.settle(theLog, all && len(m.nodes()) > 0, now)
	}
}

// healReplica reports whether a replica is a healthy voter of a group with a leader.
func (m *Machine) healReplica(node membership.Node, now time.Time) bool {
	h := m.local(node)
	cause := h.replica.Damage()
	h.group.SetDamaged(cause != "")
	s, ok := m.Status(node)
	if !ok {
		return false
	}
	voters := slices.DeleteFunc(s.Replicas, func(c raftlog.ReplicaStatus) bool { return !c.Voter })
	if node == m.config.Self.ID {
		m.replicated.Store(len(voters) != 1)
	}
	switch {
	case s.Health == raftlog.Diverged:
		cause = h.dir + " has committed writes that the other replicas do not have"
	case s.Health == raftlog.RolledBack:
		cause = h.dir + " is older than the other replicas last saw it, for example because a backup or snapshot was restored"
	case cause == "" && s.Stopped:
		cause = h.dir + " cannot apply the replicated log"
	case cause == "":
		sound := s.Leader != 0 && slices.ContainsFunc(voters, func(c raftlog.ReplicaStatus) bool { return c.Replica == s.Self })
		m.settle(node, sound, now)
		return sound
	}
	x := m.note(node, cause)
	x.diverged = s.Health == raftlog.Diverged
	switch {
	case s.Replaceable:
		m.detach(node).group.Drop()
		_ = h.replica.Close() // it returns the damage
		x.failures = 0
		if err := m.setAside(node, x.suffix()); err != nil {
			m.config.Log.Error("a damaged replica cannot be replaced yet", "err", err)
			m.unusable(x, err)
		} else {
			x.diverged = false
		}
	case !s.Stopped && h.replica.Failed() == nil:
	case node == m.config.Self.ID && !m.replicated.Load(): // there is nothing to refill it from
		m.fail(cmp.Or(h.replica.Failed(), errors.New(cause)))
	default:
		// Reopened, it can vote until the group can spare it.
		m.detach(node).group.Close()
		_ = h.replica.Close()
		x.failures++
		if x.failures > 1 {
			m.unusable(x, nil)
		}
	}
	return false
}

// settle ends the incident of a replica keepFor after it has become healthy, and deletes what was set aside.
func (m *Machine) settle(node membership.Node, sound bool, now time.Time) {
	x := m.incidents[node]
	switch {
	case x == nil || !sound && x.healed.IsZero():
	case x.healed.IsZero():
		x.healed = now
		m.config.Log.Info("the replica is healthy again", "dir", m.config.dir(node))
	case now.Sub(x.healed) >= keepFor:
		m.forget(node)
	case m.config.Disk.LowDisk():
		m.discard(node)
	}
}

// forget ends the incident of a replica.
func (m *Machine) forget(node membership.Node) {
	delete(m.incidents, node)
	m.discard(node)
}

// discard deletes what was set aside of a replica.
func (m *Machine) discard(node membership.Node) {
	if err := m.config.Store.Remove(m.config.dir(node) + damagedSuffix); err != nil {
		m.config.Log.Warn("cannot delete a damaged replica that was set aside", "err", err)
	}
}

// mayResetLog reports whether each group has a quorum without this machine. Two machines must not rely on each other
// for that, so each has its own time slots, which are long enough for the others to notice that it is gone.
func (m *Machine) mayResetLog(now time.Time) bool {
	members, now := m.view.Load().Members, m.commonTime(now)
	slot, elapsed := now.UnixNano()/int64(resetSlot), time.Duration(now.UnixNano())%resetSlot
	if members[slot%int64(len(members))].ID != m.config.Self.ID || elapsed > 2*interval || !m.replicated.Load() {
		return false
	}
	overview := m.Overview()
	for _, node := range m.nodes() {
		s, _ := m.Status(node)
		voters, others := 0, 0
		for _, c := range s.Replicas {
			if !c.Voter {
				continue
			}
			voters++
			if c.Node != m.config.Self.ID && slices.Contains(overview[node].Current, c.Node) && m.reaches(node, c.Replica) {
				others++
			}
		}
		if voters > 0 && 2*others <= voters {
			return false
		}
	}
	return true
}

// scrub verifies the log and the replicas on this machine repeatedly, at Config.ScrubRate, until ctx ends.
func (m *Machine) scrub(ctx context.Context) {
	sleep := func(d time.Duration) {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	pause := func(bytes int64) {
		sleep(time.Duration(float64(bytes) / float64(m.config.ScrubRate) * float64(time.Second)))
	}
	check := func(node membership.Node, err error) {
		switch {
		case pebblestore.IsDamage(err):
			m.wake()
		case err != nil && ctx.Err() == nil && !errors.Is(err, pebblestore.ErrClosed):
			m.config.Log.Warn("the scrub cannot read a replica", "dir", m.config.dir(node), "err", err)
		}
	}
	for sleep(2 * interval); ctx.Err() == nil; sleep(scrubRest) {
		for _, node := range m.nodes() {
			if h := m.local(node); h != nil {
				check(node, h.replica.Scrub(ctx, pause))
			}
		}
		err := m.log.Scrub(ctx, pause)
		if pebblestore.IsDamage(err) {
			m.logDamage.Store(&err)
		} else if err == nil {
			m.logDamage.Store(nil)
		}
		check(theLog, err)
	}
}
