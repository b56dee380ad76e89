package router

import (
	"cmp"
	"encoding/binary"
	"maps"

	"github.com/cespare/xxhash/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
)

// Strategy is shared_subscription_strategy. All but RoundRobin give the messages with one key to one member, and override the
// Policy. They use rendezvous hashing (Thaler and Ravishankar, 1998) over the client identifiers of the members on all nodes.
type Strategy string

// Strategies of share groups.
const (
	RoundRobin   Strategy = "round_robin"
	HashClientID Strategy = "hash_clientid" // the key is the publisher, or the topic of a message that has none
	HashTopic    Strategy = "hash_topic"
	Sticky       Strategy = "sticky" // HashClientID with Pins
)

// ByPublisher reports whether other nodes need the publisher of a message to choose its member.
func (s Strategy) ByPublisher() bool { return s == HashClientID || s == Sticky }

// key returns the hash of a message's key.
func (s Strategy) key(m *mqtt.Message) uint64 {
	if s.ByPublisher() && m.Publisher.ClientID != "" && m.Publisher.Mountpoint == m.Mountpoint {
		return xxhash.Sum64String(m.Publisher.ClientID)
	}
	return xxhash.Sum64String(m.Topic)
}

// Strategies are those of all share groups. Immutable.
type Strategies struct {
	Default Strategy
	ByName  map[string]Strategy // by share name
}

// SetStrategies replaces the strategies.
func (r *Router) SetStrategies(s Strategies) {
	if s.Default == RoundRobin && len(s.ByName) == 0 {
		r.strategies.Store(nil)
	} else {
		r.strategies.Store(&s)
	}
}

// Strategy returns the strategy for a share name. It takes no lock.
func (r *Router) Strategy(name string) Strategy {
	if s := r.strategies.Load(); s != nil {
		return cmp.Or(s.ByName[name], s.Default, RoundRobin)
	}
	return RoundRobin
}

// standing is what a strategy distinguishes of mqtt.Readiness. A stalled member keeps its keys, so that their order holds. The values
// are part of the protocol between nodes.
type standing uint8

const (
	absent standing = iota
	disconnected
	queueFull
	taking
)

func standingOf(r mqtt.Readiness) standing {
	switch r {
	case mqtt.Arriving:
		return absent
	case mqtt.Offline:
		return disconnected
	case mqtt.Full:
		return queueFull
	}
	return taking
}

// Roster lists the members of a share group on one node: for each, the hash of its client identifier in 8 bytes and its standing
// in one. It is empty with RoundRobin.
type Roster string

const rosterEntry = 9

// Roster returns the members of a group on this node. With estimate it waits for no lock, as EstimateOnline.
func (r *Router) Roster(mountpoint string, of mqtt.Share, estimate bool) Roster {
	if r.Strategy(of.Name) == RoundRobin {
		return ""
	}
	readiness := Subscriber.Readiness
	if estimate {
		readiness = estimateReadiness
	}
	var list []byte
	r.Members(mountpoint, of, func(s Subscriber) {
		if id := s.Key().ClientID; id != "" {
			list = append(binary.LittleEndian.AppendUint64(list, xxhash.Sum64String(id)), byte(standingOf(readiness(s))))
		}
	})
	return Roster(list)
}

// rostersOf returns the rosters of other nodes. The result is immutable.
func rostersOf(g *subtrie.Group[Subscriber]) map[Subscriber]Roster {
	all, _ := g.Rosters.Load().(map[Subscriber]Roster)
	return all
}

// setRoster replaces the roster of another node. Calls must not overlap.
func (r *Router) setRoster(peer Subscriber, mountpoint string, of mqtt.Share, list Roster) {
	if of.Name == "" {
		return
	}
	g, ok := subtrie.Of(r.subs).Group(mountpoint, of)
	if !ok || rostersOf(&g)[peer] == list {
		return
	}
	all := map[Subscriber]Roster{}
	maps.Copy(all, rostersOf(&g))
	all[peer] = list
	if list == "" {
		delete(all, peer)
	}
	g.Rosters.Store(all)
}

// pin names a member by a part of its hash; 0 = none. A delivery to another node carries it above the hopBits of its subscription
// identifier. Between members with the same pin, the key decides.
type pin uint32

const hopBits = 7

// passedOnFlag is search.passedOn in the subscription identifier of a delivery to another node, above the pin.
const passedOnFlag = 1 << 28

func pinOf(member uint64) pin { return pin(member%(1<<20)) + 1 }

// Pins are the members that Sticky has chosen for one connection. The zero value is ready. Owned by one goroutine.
type Pins struct{ byGroup map[uint64]pin }

// maxPins bounds the memory of a connection. With more groups, it chooses its members again.
const maxPins = 64

func groupHash(of *mqtt.Share) uint64 {
	return score(xxhash.Sum64String(of.Name), 0) ^ xxhash.Sum64String(of.Filter)
}

func (p *Pins) get(of *mqtt.Share) pin {
	if p == nil {
		return 0
	}
	return p.byGroup[groupHash(of)]
}

func (p *Pins) set(of *mqtt.Share, to pin) {
	if p.byGroup == nil || len(p.byGroup) == maxPins && p.get(of) == 0 {
		p.byGroup = map[uint64]pin{}
	}
	p.byGroup[groupHash(of)] = to
}

// pins returns those of the batch's publisher, or nil if the strategy or the publisher has none.
func (b *Batch) pins(s Strategy) *Pins {
	if s != Sticky || b.Connection == nil {
		return nil
	}
	return b.Connection.Pins()
}

// score is the weight of a member for a key: the finalizer of SplitMix64. It must be the same on all nodes.
func score(key, member uint64) uint64 {
	h := key ^ member
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

// keySearch says how byKey chooses.
type keySearch struct {
	strategy  Strategy
	pinned    pin
	not       Subscriber // may be nil
	localOnly bool
}

// keyOwner is a member, or its node, with its rank for a key.
type keyOwner struct {
	to       subtrie.Match[Subscriber]
	standing standing // absent = there is none
	weight   uint64
	pin      pin
}

// byKey returns the member with the highest weight among those with the best standing.
func (r *Router) byKey(m *mqtt.Message, g *subtrie.Group[Subscriber], q keySearch) (best keyOwner) {
	key, rosters := q.strategy.key(m), rostersOf(g)
	weigh := func(member uint64) uint64 {
		if pinOf(member) == q.pinned {
			return 1<<63 | score(key, member)>>1
		}
		return score(key, member) >> 1
	}
	consider := func(x subtrie.Match[Subscriber], member uint64, s standing) {
		if w := weigh(member); s > best.standing || s == best.standing && w > best.weight {
			best = keyOwner{x, s, w, pinOf(member)}
		}
	}
	for i := range g.Members.Len() {
		switch x := g.Members.At(i); {
		case x.Subscriber == q.not:
		case x.Options.Flags&subtrie.Remote == 0:
			member := xxhash.Sum64String(x.Subscriber.Key().ClientID)
			if best.standing == taking && weigh(member) < best.weight { // without its lock
				continue
			}
			if s, restricted := x.Subscriber.(Restricted); !restricted || !r.filtered.Load() || s.MayReceive(m.Topic) {
				consider(x, member, standingOf(x.Subscriber.Readiness()))
			}
		case !q.localOnly && x.Subscriber.Readiness() > mqtt.Offline:
			for list := rosters[x.Subscriber]; len(list) >= rosterEntry; list = list[rosterEntry:] {
				consider(x, binary.LittleEndian.Uint64([]byte(list[:8])), standing(list[8]))
			}
		}
	}
	return best
}

// publishedByKey is byKey for a message that is published on this node.
func (r *Router) publishedByKey(s Strategy, m *mqtt.Message, g *subtrie.Group[Subscriber], b *Batch) keyOwner {
	pins := b.pins(s)
	q := keySearch{strategy: s, pinned: pins.get(g.Share)}
	x := r.byKey(m, g, q)
	if pins != nil && x.pin != q.pinned {
		pins.set(g.Share, x.pin)
	}
	return x
}

// receivedByKey is byKey for a message from the node q.not. That node knows its own members best, so the message returns there
// only if no other member takes it. While rosters differ, it is forwarded at most twice.
func (r *Router) receivedByKey(m *mqtt.Message, g *subtrie.Group[Subscriber], q keySearch, hops uint32) keyOwner {
	q.localOnly = hops >= 2
	x := r.byKey(m, g, q)
	if x.standing < taking && hops == 0 {
		q.not = nil
		x = r.byKey(m, g, q)
	}
	if x.standing < taking {
		q.localOnly = true
		x = r.byKey(m, g, q)
	}
	return x
}
