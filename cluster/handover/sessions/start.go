package sessions

import (
	"context"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Opened returns a channel that is closed when clients can register.
func (s *Sessions) Opened() <-chan struct{} { return s.opened }

func (s *Sessions) isOpen() bool {
	select {
	case <-s.opened:
		return true
	default:
		return false
	}
}

// Open lets clients register once the others know this node, it has their records, and its store is replicated. Otherwise a
// client could resume a session that was replaced, miss retained messages, or lose messages.
// Called with the table's lock held.
func (s *Sessions) Open(now time.Time) {
	if s.Node.Started().IsZero() || !s.joined(now) || s.opening || s.catchingUp(now) {
		return
	}
	s.opening = true
	s.Node.Go(func() {
		s.reconcile()
		s.withdrawOldClaims()
		select {
		case <-s.Lease.Replicated():
		case <-s.Node.Context.Done(): // Register refuses the clients
		}
		// The lease is not a condition: a quorum may need the failed nodes that this machine runs once it is ready.
		ctx, cancel := context.WithTimeout(s.Node.Context, local.Patience)
		_ = s.Lease.Wait(ctx)
		cancel()
		s.Node.Registry.Release()
		s.Table.Lock()
		defer s.Table.Unlock()
		close(s.opened)
		for _, reg := range s.early {
			reg.began = time.Now()
			s.do(s.registrar.Connect(reg.began, reg.name, reg))
		}
		s.early = nil
	})
}

// longestCopy is how long clients wait at most while other nodes send their records.
const longestCopy = time.Minute

// catchingUp reports whether this node lacks records of a member that runs. That ends a second after the start, or after
// the member's last gossip. Called with the table's lock held.
func (s *Sessions) catchingUp(now time.Time) bool {
	running := now.Sub(s.Node.Started())
	for n, p := range s.Members.Peers() {
		if m, _ := s.Node.Directory.View().Member(n); !m.Alive || p.Up() && s.Table.Current(n) {
			continue
		}
		if running < local.Patience || now.Sub(p.Gossiped) < local.Patience && running < longestCopy {
			return true
		}
	}
	return false
}

// reconcile compares the stored sessions with the ownership records. It claims those without one, and abandons those
// that another node has.
func (s *Sessions) reconcile() {
	var clients []*registry.Client
	s.Node.Registry.Each(func(c *registry.Client) bool {
		clients = append(clients, c)
		return true
	})
	for page := range slices.Chunk(clients, 1000) {
		facts := make([]table.Facts, len(page))
		for i, c := range page {
			facts[i] = table.Facts{User: format.Abbreviate(c.Owner().Encode(), c.Key().ClientID), Will: c.HasStoredWill()}
		}
		s.Table.Lock()
		for i, client := range page {
			name := format.SessionName(client.Key())
			switch c := s.Table.Ownership(name); {
			case c.Node == s.Node.Self || !s.Migrator.Stays(name):
			case c.Node != 0 && (!c.Volatile || s.Members.Peer(c.Node).Up()):
				s.Migrator.Abandon(name, table.Ownership{})
			case s.wasFenced(name, c):
				s.Migrator.Abandon(name, table.Ownership{Facts: table.OwnershipOf(s.Table.Of(s.Node.Self, table.Session, name)).Facts})
			default:
				stamp := s.Table.Stamp(c.Stamp.Epoch + 1)
				f := facts[i]
				f.Generation = stamp.Clock
				if s.Table.Of(s.Node.Self, table.Claim, name).Present { // it was being created, see claim
					f.Cleared = c.Fenced()
				}
				s.Table.Put(true, table.Session, name, stamp, f.Append(nil))
			}
		}
		s.Table.Apply()
		s.Table.Unlock()
	}
}

// wasFenced reports whether another node has deleted a stored session, which the last incarnation had not given up yet. Its record has
// stayed then (gossip.Config.Retains), or it has a drain. A session that has begun here since has a later record, or a claim. Called with the
// table's lock held.
func (s *Sessions) wasFenced(name string, c table.Ownership) bool {
	has := func(k gossip.Kind) bool { return s.Table.Of(s.Node.Self, k, name).Present }
	if c.Node != 0 || has(table.Claim) {
		return false
	}
	return has(table.Session) || c.Stamp.Node != 0 && c.Stamp.Node != s.Node.Self && s.Recovery.Draining(name)
}

// watch renews or deletes ownership records of this node that other nodes have and its disk has lost.
//
// It also renews a record that gossip has withdrawn while the session is here: its deletion had reached other nodes, but
// was never committed. Without a record, the client would get a second session elsewhere.
func (s *Sessions) watch(changes []gossip.Change) {
	for i := range changes {
		change := &changes[i]
		if change.Kind == table.Session && change.Before.Present && change.Before.Node == s.Node.Self && !change.Before.Durable {
			s.deleteFormerRecord(change)
		}
		if change.Kind == table.Session && !change.Lost && change.Before.Present && change.Before.Node == s.Node.Self && change.Now.Stamp.Node == 0 &&
			s.Migrator.Owns(change.Key) {
			s.Table.Put(true, table.Session, change.Key, s.Table.Following(change.Before.Stamp), change.Before.Value)
			s.Node.Wake()
		}
		if change.Kind != table.Session || !change.Lost || !change.Now.Present {
			continue
		}
		stamp := s.Table.Following(change.Now.Stamp)
		if s.Table.Get(table.Session, change.Key).Stamp.Compare(change.Now.Stamp) >= 0 {
			continue
		} else if s.Migrator.Owns(change.Key) || s.Migrator.Left(change.Key) { // the new owner may not have claimed it yet
			s.Table.Put(true, table.Session, change.Key, stamp, change.Now.Value)
		} else {
			s.Table.Delete(true, table.Session, change.Key, stamp)
		}
		s.Node.Wake()
	}
}

// deleteFormerRecord is called when a volatile record of this node is replaced. If the session was persistent once and has ended, it deletes
// the record that an unreachable earlier owner could not withdraw, which would otherwise count as shadowed.
func (s *Sessions) deleteFormerRecord(change *gossip.Change) {
	stored := table.OwnershipOf(s.Table.GetDurable(table.Session, change.Key))
	if s.Table.Shadowed(change.Key, stored) && stored.Generation == table.OwnershipOf(change.Before).Generation {
		s.Table.DeleteSuperseded(table.Session, change.Key, s.Table.Following(stored.Stamp))
		s.Node.Wake()
	}
}
