package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// The rules that are checked on the running cluster.
const (
	NotHealthy     history.Rule = "not-healthy"
	NotDrained     history.Rule = "not-drained"
	NoService      history.Rule = "no-service" // a healthy cluster does not do what it is asked
	TwoSessions    history.Rule = "two-sessions"
	NotMerged      history.Rule = "not-merged" // two sessions while clients are active
	Expiry         history.Rule = "session-expiry"
	WrongPresence  history.Rule = "wrong-presence"
	EventLost      history.Rule = "event-lost"
	TenantLimit    history.Rule = "tenant-limit"
	UserChange     history.Rule = "user-change"
	Miscounted     history.Rule = "miscounted"
	MigrationStuck history.Rule = "migration-stuck"
	NotReleased    history.Rule = "not-released" // a subscriber gets no PUBREL
	Malformed      history.Rule = "malformed-packet"
	Panic          history.Rule = "panic"
)

// await waits until problem returns nil, and reports it under a rule if that takes too long.
func (w *world) await(rule history.Rule, problem func() error) bool {
	return w.awaitWithin(recoveryLimit, rule, problem)
}

func (w *world) awaitWithin(limit time.Duration, rule history.Rule, problem func() error) bool {
	for late := time.Now().Add(limit); ; time.Sleep(500 * time.Millisecond) {
		err := problem()
		if err == nil {
			return true
		}
		if time.Now().After(late) {
			w.report.add(rule, "after %v: %v", limit, err)
			return false
		}
	}
}

// mergeWithin is how long nodes that reach each other may both have a session of one client.
const mergeWithin = 2 * time.Second

// recover waits until the cluster is healthy.
func (w *world) recover() bool {
	if !w.await(NotHealthy, w.unhealthy) ||
		!w.awaitWithin(mergeWithin, TwoSessions, func() error { return w.duplicateSession(false) }) ||
		!w.await(MigrationStuck, func() error { return w.duplicateSession(true) }) {
		return false
	}
	w.history.Add(history.Event{Kind: history.Healed})
	return true
}

// each calls f in each member, and returns the first error.
func (w *world) each(f func(*machine, *broker.Broker, *cluster.Cluster) error) error {
	for _, m := range w.members() {
		if _, err := call(m, func(b *broker.Broker, c *cluster.Cluster) (any, error) { return nil, f(m, b, c) }); err != nil {
			return fmt.Errorf("node %d: %w", m.number, err)
		}
	}
	return nil
}

// unhealthy returns what an operator would find wrong, or that the nodes have different states.
func (w *world) unhealthy() error {
	members := w.members()
	for _, m := range members {
		res, err := m.admin("cluster", "show", "--wait=1")
		if err != nil {
			return fmt.Errorf("node %d: %w", m.number, err)
		}
		if t := res.(admin.Table); t.Failed || len(t.Rows) != len(members) {
			return fmt.Errorf("node %d: cluster show: %v %s", m.number, t.Rows, t.Note)
		}
	}
	hashes := map[uint64]bool{}
	return w.each(func(_ *machine, b *broker.Broker, c *cluster.Cluster) error {
		if why := b.Core().Ready(); len(why) > 0 {
			return errors.New(strings.Join(why, "; "))
		}
		if hashes[c.Hash()] = true; len(hashes) > 1 {
			return errors.New("its gossip differs from that of the other nodes")
		}
		return nil
	})
}

// watchSessions reports a client that keeps two sessions between faults, although all nodes have their links.
func (w *world) watchSessions() {
	seen, since := duplicate{}, time.Now()
	for ; !w.over.Load(); time.Sleep(burstPeriod * 3 / 5) { // not always in a burst, when sessions migrate
		var now duplicate
		if w.faulty.Load() == 0 && w.linked() {
			errors.As(w.duplicateSession(false), &now)
		}
		if now != seen {
			seen, since = now, time.Now()
		} else if now.text != "" && time.Since(since) > mergeWithin {
			w.report.add(NotMerged, "at %v: %s", time.Since(w.history.Start), now)
			return
		}
	}
}

// duplicate is the error for two sessions of one client. It differs for each of several migrations in a row.
type duplicate struct {
	text     string
	sessions [2]*registry.Client
}

func (d duplicate) Error() string { return d.text }

// linked reports whether all nodes are ready and have links to all others.
func (w *world) linked() bool {
	others := len(w.members()) - 1
	return nil == w.each(func(_ *machine, b *broker.Broker, c *cluster.Cluster) error {
		if c.Links() != others || len(b.Core().Ready()) > 0 {
			return errors.New("not linked")
		}
		return nil
	})
}

// duplicateSession returns an error for the first client, by identifier, that has two sessions. drafts also counts the copy of a
// session that is migrating, which takes seconds with small pages.
func (w *world) duplicateSession(drafts bool) error {
	owners, sessions := map[mqtt.SessionKey]int{}, map[mqtt.SessionKey]*registry.Client{}
	var twice []duplicate
	err := w.each(func(m *machine, b *broker.Broker, _ *cluster.Cluster) error {
		b.Core().Registry.Each(func(c *registry.Client) bool {
			if !drafts && c.Readiness() == mqtt.Arriving {
				return true
			}
			if other := owners[c.Key()]; other != 0 {
				twice = append(twice, duplicate{fmt.Sprintf("%s has sessions on nodes %d and %d", c.Key().ClientID, other, m.number),
					[2]*registry.Client{sessions[c.Key()], c}})
			}
			owners[c.Key()], sessions[c.Key()] = m.number, c
			return true
		})
		return nil
	})
	if err == nil && len(twice) > 0 {
		return slices.MinFunc(twice, func(a, b duplicate) int { return cmp.Compare(a.text, b.text) })
	}
	return err
}

// undrained returns what the cluster still has to deliver or clean up.
func (w *world) undrained() error {
	err := w.each(func(_ *machine, b *broker.Broker, c *cluster.Cluster) error {
		if n := c.Waiting(); n > 0 {
			return fmt.Errorf("%d messages wait for other nodes", n)
		}
		for _, s := range b.Core().Metrics.Spools.All() {
			if s.Entries > 0 && !strings.HasPrefix(s.Name, "stream.") {
				return fmt.Errorf("the spool %s has %d messages", s.Name, s.Entries)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return errors.Join(w.unhealthy(), w.duplicateSession(true))
}

// migrating returns an error while a node still forwards messages to a session, or keeps a part of its backlog.
func (w *world) migrating() error {
	return w.each(func(_ *machine, _ *broker.Broker, c *cluster.Cluster) error {
		if n := c.Migrating(); n > 0 {
			return fmt.Errorf("%d migrations are not finished", n)
		}
		return nil
	})
}

// miscounted returns an error if the metrics of a machine do not account for each message.
func (w *world) miscounted() error {
	return w.each(func(_ *machine, b *broker.Broker, _ *cluster.Cluster) error {
		if text := b.Core().Imbalance(); text != "" {
			return errors.New(text)
		}
		failed := w.happened(history.NoSpace) || w.happened(history.Killed)
		if n := b.Core().Metrics.Dropped(int(mqtt.DropStoreFailed)).Count(); n > 0 && !failed {
			return fmt.Errorf("%d queued messages were missing in a store that has not failed", n)
		}
		return nil
	})
}
