package bridge

import (
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// peerClients maps other brokers, by their ID, to their bridges that are clients here. Each
// broker has one, while its session exists. Any client may claim to be a bridge, so a claim with a
// proof outranks all without one. Those count only because clusters and earlier versions send no
// proof. Safe for concurrent use. The zero value is empty.
type peerClients struct {
	mu         sync.RWMutex // no other lock is taken under it
	byBrokerID map[string]peerClient
	brokerIDs  map[mqtt.SessionKey]string
	sweepAt    int // the size of the next sweep, if above firstSweep
}

// peerClient is a client that says it is the bridge of another broker.
type peerClient struct {
	key    mqtt.SessionKey
	user   mqtt.Principal // zero = any
	proven bool           // it knows the secret from which the ID is derived
}

// published reports whether a message is from this client, or was received for it by a bridge. Another user may have had the same client
// identifier, and must not lose its messages to a claim.
func (c peerClient) published(m *mqtt.Message) bool {
	return m.Publisher.ClientID == c.key.ClientID &&
		(c.proven || c.user.IsZero() || m.Owner.IsZero() || m.Owner == c.user || m.Owner.Identity().Source == mqtt.SourceBroker)
}

// brokerIDOf derives a broker's public ID from its secret proof: 96 bits of the SHA-256 hash.
func brokerIDOf(proof string) string {
	sum := sha256.Sum256([]byte(proof))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// queriedBrokerID returns the ID in the topic filter of queryID. ok is false for other filters,
// also for wildcards, which would receive the answers to other bridges.
func queriedBrokerID(filter string) (brokerID string, ok bool) {
	brokerID, ok = strings.CutPrefix(filter, idQueryPrefix)
	return brokerID, ok && brokerID != "" && len(brokerID) <= maxBrokerID && !strings.Contains(brokerID, "/") && !topic.HasWildcard(brokerID)
}

// maxBrokerID limits the length of a broker's ID in bytes.
const maxBrokerID = 64

// add stores the client of a broker, unless that would replace a proven one by an unproven one.
func (t *peerClients) add(brokerID string, c peerClient) {
	brokerID = inMountpoint(brokerID, c.key.Mountpoint)
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.byBrokerID[brokerID]
	if old.proven && !c.proven {
		return
	}
	t.removeLocked(c.key)
	t.removeLocked(old.key)
	if t.byBrokerID == nil {
		t.byBrokerID, t.brokerIDs = map[string]peerClient{}, map[mqtt.SessionKey]string{}
	}
	t.byBrokerID[brokerID], t.brokerIDs[c.key] = c, brokerID
}

// of returns the client of a broker.
func (t *peerClients) of(brokerID, mountpoint string) (peerClient, bool) {
	brokerID = inMountpoint(brokerID, mountpoint)
	t.mu.RLock()
	defer t.mu.RUnlock()
	c, ok := t.byBrokerID[brokerID]
	return c, ok
}

// removeLocked removes a client.
func (t *peerClients) removeLocked(key mqtt.SessionKey) {
	if brokerID, is := t.brokerIDs[key]; is {
		delete(t.byBrokerID, brokerID)
		delete(t.brokerIDs, key)
	}
}

// firstSweep is the number of clients from which those without a session are removed.
const firstSweep = 1000

// addPeer is peerClients.add. No hook reports a session that migrates to another node, so it also sweeps whenever the table has doubled.
func (s *Bridges) addPeer(brokerID string, c peerClient) {
	s.peerClients.add(brokerID, c)
	if keys := s.peerClients.beginSweep(); keys != nil {
		s.host.Go(func() {
			s.peerClients.sweep(keys, func(key mqtt.SessionKey) bool {
				_, found := s.host.Subscriptions(key)
				return found
			})
		})
	}
}

// beginSweep returns all clients if a sweep is due, and otherwise nil.
func (t *peerClients) beginSweep() []mqtt.SessionKey {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.brokerIDs) < max(t.sweepAt, firstSweep) {
		return nil
	}
	t.sweepAt = math.MaxInt
	return slices.Collect(maps.Keys(t.brokerIDs))
}

// sweep removes those of some clients that have no session on this node.
func (t *peerClients) sweep(keys []mqtt.SessionKey, hasSession func(mqtt.SessionKey) bool) {
	gone := slices.DeleteFunc(keys, hasSession)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range gone {
		t.removeLocked(key)
	}
	t.sweepAt = 2 * len(t.brokerIDs)
}

// OnClientGone implements hook.OnClientGone.
func (s *Bridges) OnClientGone(key mqtt.SessionKey, _ hook.Disconnect) {
	s.peerClients.mu.Lock()
	defer s.peerClients.mu.Unlock()
	s.peerClients.removeLocked(key)
}

// OnSessionExpired implements hook.OnSessionExpired.
func (s *Bridges) OnSessionExpired(key mqtt.SessionKey) { s.OnClientGone(key, hook.Disconnect{}) }

// inMountpoint returns the key of a broker. Any client can name one, and must not affect the bridges of other mountpoints by that.
func inMountpoint(brokerID, mountpoint string) string {
	if mountpoint == "" {
		return brokerID
	}
	return brokerID + "\x00" + mountpoint
}
