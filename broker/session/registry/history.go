package registry

import (
	"cmp"
	"container/list"
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/query"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/broker/store"
)

// history has the statistics of a client that has been busy, has lost messages, has disconnected or is tracked. Idle clients have
// none. Guarded by the client's lock.
type history struct {
	counts     [session.Counters]int64 // without those of the connection's machine
	dropped    int64
	reason     string                // of the last disconnect, "" = none
	left       uint32                // its Unix time
	keepAlive  uint16                // of that connection, in seconds
	unreported bool                  // reason is that of the connection that is ending
	tracked    *lifecycle.Connection // the present connection; nil = no plugin needs its end
}

// ensureHistory returns c.history, which it allocates if necessary.
func (c *Client) ensureHistory() *history {
	if c.history == nil {
		c.history = new(history)
	}
	return c.history
}

// Count adds n to a counter of the session. The caller holds the lock.
func (c *Client) Count(k session.Counter, n int) { c.ensureHistory().counts[k] += int64(n) }

// countDrop counts a dropped message for the session of a key, if there is one.
func (r *Registry) countDrop(key mqtt.SessionKey) {
	r.with(key, func(c *Client) { c.ensureHistory().dropped++ })
}

// Disconnected records the end of a connection. reason is a constant such as "keep_alive_timeout", and detail a text for
// operators or "". The caller holds the lock.
func (c *Client) Disconnected(now time.Time, of *hook.Client, m *session.Machine, reason, detail string) {
	h := c.ensureHistory()
	for k, n := range m.TakeCounts() {
		h.counts[k] += int64(n)
	}
	h.reason, h.left, h.keepAlive = reason, uint32(now.Unix()), uint16(m.KeepAlive()/time.Second)
	h.unreported = true
	tenant := ""
	if c.reg.Tenants.Of(c.key.Mountpoint) != nil {
		tenant = c.key.Mountpoint
	}
	c.reg.disconnects.add(disconnect{tenant: tenant, at: now, lasted: m.Since(now), key: c.key, user: of.Username, peer: of.Peer, reason: reason, detail: detail})
}

// Stats are the statistics of a session since it began or was restored on this node.
type Stats struct {
	Counts  [session.Counters]int64
	Dropped int64
	AckTime time.Duration // see session.State.AckTime
	// Unacknowledged is since when the client has had messages in flight without acknowledging any; zero if it has none.
	Unacknowledged time.Time
	LastPacket     time.Time     // zero while offline
	KeepAlive      time.Duration // of the current or last connection
	Expiry         time.Duration // session expiry interval, or store.Forever
	Expires        time.Time     // zero while connected, or if the session never expires
	WillDue        time.Time     // of a delayed will
	Reason         string        // of the last disconnect on this node, "" = unknown
	Disconnected   time.Time     // its time
}

// Stats returns the statistics of the client, or zero if it has been removed.
func (c *Client) Stats() (s Stats) {
	c.Lock()
	defer c.Unlock()
	if c.dead {
		return s
	}
	s.Expiry, s.AckTime = c.st.Expiry, c.st.AckTime()
	if h := c.history; h != nil {
		s.Counts, s.Dropped, s.KeepAlive = h.counts, h.dropped, time.Duration(h.keepAlive)*time.Second
		s.Reason = h.reason
		if h.reason != "" {
			s.Disconnected = time.Unix(int64(h.left), 0)
		}
	}
	if c.away != nil {
		s.Expires, s.WillDue = c.away.expires, c.away.willDue
	}
	if conn, ok := c.conn.(interface{ Machine() *session.Machine }); ok && c.online {
		m := conn.Machine()
		for k, n := range m.Counts() {
			s.Counts[k] += int64(n)
		}
		s.KeepAlive, s.LastPacket = m.KeepAlive(), m.LastReceive()
		if _, inflight := m.Outstanding(); inflight > 0 {
			s.Unacknowledged = m.LastProgress()
		}
	}
	return s
}

// OldestMessage returns when the oldest QoS 1 or 2 message that is queued or in flight entered the session, zero if there
// is none. See session.State.Arrived for known. It may read the store.
func (c *Client) OldestMessage() (at time.Time, known bool) {
	c.Lock()
	defer c.Unlock()
	if c.dead {
		return at, false
	}
	st := c.st
	number, stored := st.Oldest()
	if number == 0 {
		return at, false
	}
	if stored {
		c.Unlock()
		found := false
		_, _ = c.reg.Store.Queue(c.key, number-1, func(e store.Entry) bool {
			number, found = e.Number, true
			return false
		})
		c.Lock()
		if !found { // it is not committed yet, or the store has failed, which raises an alarm
			number = st.Number()
		}
	}
	return st.Arrived(number)
}

// disconnect is the end of a connection.
type disconnect struct {
	at     time.Time
	lasted time.Duration
	key    mqtt.SessionKey
	user   string
	peer   netip.AddrPort
	reason string
	detail string
	times  int // of this client, while it has been in the log

	tenant string // "" = none
	number uint64 // increases with each disconnect
}

// Limits of the disconnectLog.
const (
	maxDisconnects    = 10_000 // clients
	maxDisconnectText = 256    // bytes of a text
)

// disconnectLog has the last disconnect of the clients that disconnected last, also if their sessions have ended. Safe for
// concurrent use; its lock is a leaf. The zero value is empty.
type disconnectLog struct {
	mu       sync.Mutex
	byClient map[mqtt.SessionKey]*list.Element
	byTenant map[string]*list.List // of *disconnect, the newest first
	added    uint64
}

// shortened returns a copy of at most maxDisconnectText bytes of s. s itself may be a part of a large packet.
func shortened(s string) string {
	if len(s) > maxDisconnectText {
		return strings.ToValidUTF8(s[:maxDisconnectText], "") + "..."
	}
	return strings.Clone(s)
}

func (l *disconnectLog) add(d disconnect) {
	d.key.ClientID, d.user, d.detail, d.times = shortened(d.key.ClientID), shortened(d.user), shortened(d.detail), 1
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byClient == nil {
		l.byClient, l.byTenant = map[mqtt.SessionKey]*list.Element{}, map[string]*list.List{}
	}
	own := l.byTenant[d.tenant]
	if own == nil {
		own = list.New()
		l.byTenant[d.tenant] = own
	}
	replaced := l.byClient[d.key]
	if replaced != nil {
		d.times += replaced.Value.(*disconnect).times
	} else if len(l.byClient) == maxDisconnects {
		replaced = l.longestLocked(own).Back()
	}
	e := l.frontLocked(own, d.tenant, replaced)
	l.added++
	d.number = l.added
	*e.Value.(*disconnect), l.byClient[d.key] = d, e
}

// longestLocked returns the list of the tenant with the most entries. It tries one first.
func (l *disconnectLog) longestLocked(longest *list.List) *list.List {
	if longest.Len() > maxDisconnects/2 {
		return longest
	}
	for _, other := range l.byTenant {
		if other.Len() > longest.Len() {
			longest = other
		}
	}
	return longest
}

// frontLocked returns an element at the front of a tenant's list. It removes the entry of replaced, which may be nil, and reuses its memory.
func (l *disconnectLog) frontLocked(own *list.List, tenant string, replaced *list.Element) *list.Element {
	if replaced == nil {
		return own.PushFront(new(disconnect))
	}
	old := replaced.Value.(*disconnect)
	delete(l.byClient, old.key)
	if old.tenant == tenant {
		own.MoveToFront(replaced)
		return replaced
	}
	other := l.byTenant[old.tenant]
	other.Remove(replaced)
	if other.Len() == 0 {
		delete(l.byTenant, old.tenant)
	}
	return own.PushFront(old)
}

// newest returns up to limit disconnects that are selected, the newest first.
func (l *disconnectLog) newest(limit int, selects func(mqtt.SessionKey) bool) (found []disconnect) {
	l.mu.Lock()
	for _, own := range l.byTenant {
		for e, before := own.Front(), len(found); e != nil && len(found)-before < limit; e = e.Next() {
			if d := e.Value.(*disconnect); selects(d.key) {
				found = append(found, *d)
			}
		}
	}
	l.mu.Unlock()
	slices.SortFunc(found, func(a, b disconnect) int { return cmp.Compare(b.number, a.number) })
	return found[:min(len(found), limit)]
}

// historyCommand returns the command session history.
func (r commands) historyCommand(node string) admin.Command {
	columns := []string{"node", "time", "mountpoint", "client_id", "user", "peer_host", "reason", "detail", "connected_seconds", "times"}
	return admin.Command{
		Path: "session history", Confine: admin.ConfineFlag("mountpoint"), Scope: admin.ScopeAll, Columns: columns, Timeline: "time",
		Doc: "Show why clients last disconnected, also if their sessions have ended\n\n" +
			"Each node remembers the last disconnect of 10,000 clients until it restarts. times counts\n" +
			"the disconnects of the client on that node.",
		Args: []admin.Arg{{Name: "client-id", Doc: "only this client"}},
		Flags: []admin.Flag{
			{Name: "mountpoint", Short: "m", Kind: admin.FlagValue, Doc: "only this mountpoint (default: all)"},
			{Name: "limit", Kind: admin.FlagValue, Doc: "maximum number of rows of each node, the newest ones (default 100)"},
		},
		Run: func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			limit, err := c.Int("limit", query.DefaultLimit, 1)
			if err != nil {
				return nil, err
			}
			id := shortened(c.Arg("client-id"))
			mountpoint, only := c.Flag("mountpoint")
			found := r.reg.disconnects.newest(limit, func(key mqtt.SessionKey) bool {
				return (!only || key.Mountpoint == mountpoint) && (id == "" || key.ClientID == id)
			})
			if err := admin.Reserve(ctx, int64(len(found)*len(columns))*admin.CellBytes); err != nil {
				return nil, err
			}
			t := admin.Table{Columns: columns}
			for _, d := range slices.Backward(found) {
				var host any
				if d.peer.IsValid() {
					host = d.peer.Addr().String()
				}
				t.Rows = append(t.Rows, []any{node, d.at, d.key.Mountpoint, d.key.ClientID, d.user, host, d.reason, d.detail,
					int64(d.lasted / time.Second), d.times})
			}
			return t, nil
		},
	}
}
