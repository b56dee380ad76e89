package trace

import (
	"cmp"
	"container/list"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Refusal is an action that a client was refused, or a message that was dropped.
type Refusal struct {
	At     time.Time
	Key    mqtt.SessionKey
	User   string         // "" = unknown
	Peer   netip.AddrPort // zero = unknown
	What   string         // "connect", "publish", "subscribe", "deliver", ...
	Topic  string
	Answer string // reason code for the client, or reason of a drop
	File   string // of the rule that decided, "" = none
	Line   int32
	Reason string
	Limit  string // limit that was reached, with its value: "max_offline_messages = 1000"; "" = none
}

// Unanswered is the Answer if the connection is closed without CONNACK.
const Unanswered = "closed without CONNACK"

// Journal counts refusals and drops by client and reason. They are separate because slow clients can
// cause drops for very many reasons. The zero value is ready. Memory is allocated as it fills.
// Safe for concurrent use; no lock is taken under its own.
type Journal struct {
	mu               sync.Mutex
	refused, dropped groups
}

// groups holds the groups of one kind, up to maxGroups and maxBytes. The group with the oldest last event goes first.
type groups struct {
	byIdentity map[identity]*list.Element
	order      list.List // of *group, by the time of the last event
	bytes      int       // of their texts
}

// group counts the events of one client that have the same reason.
type group struct {
	Refusal // the last one
	id      identity
	first   time.Time
	n       int64
	topics  []string // the last different ones, at most maxTopics
	// recent counts the events since recentFrom. There was no pause of maxPause between them.
	recent     int64
	recentFrom time.Time
}

// identity distinguishes groups.
type identity struct {
	client mqtt.SessionKey
	peer   netip.Addr // only if the client identifier is unknown
	what   string
	answer string
	file   string
	line   int32
	reason uint64
	limit  string // with its value: a raised limit begins a new group
}

const (
	maxGroups = 10_000  // groups of each kind
	maxBytes  = 4 << 20 // of their texts
	maxText   = 500     // bytes of a stored text; topics may have 64 kB
	maxTopics = 8
	maxPause  = 10 * time.Minute
)

// truncate returns at most maxText bytes of s.
func truncate(s string) string {
	if len(s) <= maxText {
		return s
	}
	return strings.ToValidUTF8(s[:maxText], "") + "..."
}

// Add records a refusal or drop. It keeps copies of the texts of r, which may be parts of a message.
func (j *Journal) Add(r Refusal) {
	r.Topic, r.Reason, r.Key.ClientID, r.User = truncate(r.Topic), truncate(r.Reason), truncate(r.Key.ClientID),
		truncate(r.User)
	r.File = truncate(r.File) // it may name a user
	j.mu.Lock()
	defer j.mu.Unlock()
	to := &j.refused
	if r.What == "deliver" {
		to = &j.dropped
	}
	to.add(&r)
}

func (gs *groups) add(r *Refusal) {
	g := gs.find(r)
	if g != nil {
		gs.bytes -= g.textBytes()
		g.add(r)
	} else {
		g = &group{first: r.At}
		g.add(r)
		g.id = g.identity() // of the group's own strings
		if gs.byIdentity == nil {
			gs.byIdentity = map[identity]*list.Element{}
		}
		gs.byIdentity[g.id] = gs.order.PushBack(g)
	}
	gs.bytes += g.textBytes()
	for gs.order.Len() > maxGroups || gs.bytes > maxBytes {
		oldest := gs.order.Remove(gs.order.Front()).(*group)
		gs.bytes -= oldest.textBytes()
		delete(gs.byIdentity, oldest.id)
	}
}

// find returns the group of an event, which becomes the newest, or nil.
func (gs *groups) find(r *Refusal) *group {
	e := gs.order.Back()
	if e == nil || !e.Value.(*group).repeats(r) {
		if e = gs.byIdentity[r.identity()]; e == nil {
			return nil
		}
		gs.order.MoveToBack(e)
	}
	return e.Value.(*group)
}

func (g *group) textBytes() int {
	n := len(g.Key.ClientID) + len(g.User) + len(g.Reason) + len(g.File)
	for _, topic := range g.topics {
		n += len(topic)
	}
	return n
}

// repeats reports whether an event is the same as the last one apart from its time, topic and port. It
// saves the time for an identity.
func (g *group) repeats(r *Refusal) bool {
	return g.Reason == r.Reason && g.Key == r.Key && g.What == r.What && g.Answer == r.Answer && g.File == r.File &&
		g.Line == r.Line && g.Limit == r.Limit && (r.Key.ClientID != "" || g.Peer.Addr() == r.Peer.Addr())
}

func (g *group) add(r *Refusal) {
	if r.At.Sub(g.At) > maxPause {
		g.recent, g.recentFrom = 0, r.At
	}
	g.n++
	g.recent++
	if len(g.topics) == 0 || g.Topic != r.Topic {
		if i := slices.Index(g.topics, r.Topic); i >= 0 {
			g.Topic = g.topics[i]
			g.topics = slices.Delete(g.topics, i, i+1)
		} else {
			g.Topic = strings.Clone(r.Topic)
			if len(g.topics) == maxTopics {
				g.topics = slices.Delete(g.topics, 0, 1)
			}
		}
		g.topics = append(g.topics, g.Topic)
	}
	g.At, g.Peer, g.What, g.Answer, g.File, g.Line, g.Limit = r.At, r.Peer, r.What, r.Answer, r.File, r.Line, r.Limit
	setCopy(&g.Key.Mountpoint, r.Key.Mountpoint)
	setCopy(&g.Key.ClientID, r.Key.ClientID)
	setCopy(&g.User, r.User)
	setCopy(&g.Reason, r.Reason)
}

// setCopy sets *to to a copy of s, unless they are equal. A substring would keep the whole string in
// memory.
func setCopy(to *string, s string) {
	if *to != s {
		*to = strings.Clone(s)
	}
}

func (r *Refusal) identity() identity {
	id := identity{client: r.Key, what: r.What, answer: r.Answer, file: r.File, line: r.Line, reason: kindOf(r.Reason),
		limit: r.Limit}
	if r.Key.ClientID == "" {
		id.peer = r.Peer.Addr()
	}
	return id
}

// kindOf returns a hash of a reason without its numbers and quoted texts, such as topics.
func kindOf(reason string) uint64 {
	const offset, prime = 14695981039346656037, 1099511628211 // FNV-1a
	h, quoted := uint64(offset), false
	for i := 0; i < len(reason); i++ {
		switch c := reason[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case !quoted && (c < '0' || c > '9'):
			h = (h ^ uint64(c)) * prime
		}
	}
	return h
}

// Refused reports whether a client was refused an action since the given time, and the topic was one of
// the last 8.
func (j *Journal) Refused(key mqtt.SessionKey, what, topic string, since time.Time) bool {
	key.ClientID, topic = truncate(key.ClientID), truncate(topic)
	j.mu.Lock()
	defer j.mu.Unlock()
	for e := j.refused.order.Back(); e != nil; e = e.Prev() {
		switch g := e.Value.(*group); {
		case g.At.Before(since):
			return false
		case g.Key == key && g.What == what && slices.Contains(g.topics, topic):
			return true
		}
	}
	return false
}

// last returns the newest n groups that fit accepts, oldest first.
func (j *Journal) last(n int, fits func(*group) bool) []group {
	j.mu.Lock()
	out := append(j.refused.last(n, fits), j.dropped.last(n, fits)...)
	j.mu.Unlock()
	slices.SortStableFunc(out, func(a, b group) int { return a.At.Compare(b.At) })
	return out[max(0, len(out)-n):]
}

func (gs *groups) last(n int, fits func(*group) bool) (out []group) {
	for e := gs.order.Back(); e != nil && len(out) < n; e = e.Prev() {
		if g := e.Value.(*group); fits(g) {
			out = append(out, *g)
			out[len(out)-1].topics = slices.Clone(g.topics)
		}
	}
	slices.Reverse(out)
	return out
}

// Events are refusals or drops of one client with the same reason: the last one, their number, and the last
// different topics.
type Events struct {
	Refusal
	First  time.Time
	Times  int64
	Topics []string
}

// Of returns the events of a client, oldest first.
func (j *Journal) Of(key mqtt.SessionKey) (list []Events) {
	key.ClientID = truncate(key.ClientID)
	for _, g := range j.last(maxGroups, func(g *group) bool { return g.Key == key }) {
		list = append(list, Events{g.Refusal, g.first, g.n, g.topics})
	}
	return list
}

// Impact summarizes an incident: a series of events without a ten-minute pause, and the clients with the most events.
type Impact struct {
	Events  int64
	Since   time.Time
	Limit   string // of the client with most events
	Clients []alarm.Client
}

// maxClients is the number of clients in a Impact.
const maxClients = 5

// Impact adds up the events that fits accepts, unless the last one was before since.
func (j *Journal) Impact(since time.Time, fits func(*Refusal) bool) (t Impact) {
	j.mu.Lock()
	defer j.mu.Unlock()
	events := map[mqtt.SessionKey]int64{}
	most := int64(0)
	for _, x := range []*groups{&j.refused, &j.dropped} {
		for e := x.order.Back(); e != nil && !e.Value.(*group).At.Before(since); e = e.Prev() {
			g := e.Value.(*group)
			if !fits(&g.Refusal) {
				continue
			}
			t.Events += g.recent
			events[g.Key] += g.recent
			if t.Since.IsZero() || g.recentFrom.Before(t.Since) {
				t.Since = g.recentFrom
			}
			if g.recent > most && g.Limit != "" {
				most, t.Limit = g.recent, g.Limit
			}
		}
	}
	for key, n := range events {
		if key.ClientID != "" {
			t.Clients = append(t.Clients, alarm.Client{ID: key.ClientID, Mountpoint: key.Mountpoint, Events: n})
		}
	}
	slices.SortFunc(t.Clients, func(a, b alarm.Client) int {
		return cmp.Or(cmp.Compare(b.Events, a.Events), strings.Compare(a.ID, b.ID),
			strings.Compare(a.Mountpoint, b.Mountpoint))
	})
	t.Clients = t.Clients[:min(len(t.Clients), maxClients)]
	return t
}
