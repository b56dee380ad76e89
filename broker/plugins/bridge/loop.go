package bridge

import (
	"bytes"
	"context"
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// MarkName is the user property in which messages of MQTT 5.0 list the bridges that they have
// passed. Its values are BROKER_ID/BRIDGE.
const MarkName = "lunemq-bridge"

// markOf returns the encoded user property of a bridge.
func markOf(brokerID, name string) []byte {
	p := packet.MessageProperties{UserProperties: []mqtt.UserProperty{{Key: MarkName, Value: brokerID + "/" + name}}}
	return p.Append(nil)
}

// hasMark reports whether a message has passed this bridge before, which means that it is
// looping.
func (b *bridge) hasMark(properties []byte) bool {
	return len(properties) > 0 && bytes.Contains(properties, b.mark)
}

// addMark returns properties with the bridge's mark, if the bridge uses MQTT 5.0.
func (b *bridge) addMark(properties []byte) []byte {
	if b.spec.Version != int(mqtt.V5) {
		return properties
	}
	return append(properties[:len(properties):len(properties)], b.mark...)
}

// echoes recognizes messages that the remote broker returns to the bridge, by topic name and
// payload. MQTT 3.x has no other way. Each message sent is expected back once, within a minute.
// Safe for concurrent use. The zero value is ready.
type echoes struct {
	mu           sync.Mutex
	current, old map[uint64]int // how often a message was sent, by its hash
	rotateAt     time.Time      // when current becomes old
	// peak is the greatest length of current, and size that of either half. A map does not shrink.
	peak int
	size atomic.Int64
}

const (
	echoTime  = 30 * time.Second
	maxEchoes = 100_000 // messages remembered in each half
	echoStep  = 2 * maxInFlight
)

var seed = maphash.MakeSeed()

func hashOf(name string, payload []byte) uint64 {
	var h maphash.Hash
	h.SetSeed(seed)
	_, _ = h.WriteString(name)
	_ = h.WriteByte(0)
	_, _ = h.Write(payload)
	return h.Sum64()
}

// rotate forgets the older half if it is time, or if the current one is full.
func (e *echoes) rotate(now time.Time, full bool) {
	if full || now.After(e.rotateAt) {
		e.old, e.current, e.rotateAt = e.current, map[uint64]int{}, now.Add(echoTime)
		e.size.Store(int64(e.peak))
		e.peak = 0
	}
}

// sent stores a message that was sent. limit returns the size of a half, which is rounded up to echoStep.
func (e *echoes) sent(name string, payload []byte, now time.Time, limit func() int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	n := len(e.current)
	e.rotate(now, n > 0 && n%echoStep == 0 && n >= limit())
	e.current[hashOf(name, payload)]++
	e.peak = max(e.peak, len(e.current))
	e.size.Store(max(e.size.Load(), int64(e.peak)))
}

// returned reports whether a message was sent before, and removes one such message.
func (e *echoes) returned(name string, payload []byte, now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.rotate(now, false)
	h := hashOf(name, payload)
	for _, half := range []map[uint64]int{e.old, e.current} {
		if half[h] > 0 {
			half[h]--
			if half[h] == 0 {
				delete(half, h)
			}
			return true
		}
	}
	return false
}

// idQueryPrefix begins the topic by which bridges of MQTT 3.x detect that the remote broker has a
// bridge to this one. A bridge subscribes to the prefix and its ID, and receives the other
// broker's ID. Clients cannot publish to this topic.
const idQueryPrefix = "$lunemq-bridge/"

// idProofPacketID is the packet identifier of the UNSUBSCRIBE of proveBrokerID.
const idProofPacketID = firstRequestID - 1

// idProofPrefix begins the topic filter in which a bridge proves its ID.
const idProofPrefix = "$lunemq-bridge-proof/"

// proveBrokerID ends the subscription of queryID after its answer, and shows that the ID in it was
// this broker's: any client can learn an ID and query with it. The proof is a second filter of the
// UNSUBSCRIBE, which needs no ACL rule, is not stored, and is ignored by brokers that do not know it.
func (b *bridge) proveBrokerID(there *wire) {
	if there.proved { // a remote broker that repeats its answer must not fill the output
		return
	}
	there.proved = true
	p := &packet.Unsubscribe{PacketID: idProofPacketID, Filters: []string{idQueryPrefix + b.set.brokerID}}
	if b.set.proof != "" && b.spec.mountpoint() == "" { // another may become a tenant, which could impersonate the bridges of others with it
		p.Filters = append(p.Filters, idProofPrefix+b.set.proof)
	}
	there.send(p)
}

// OnUnsubscribe implements hook.OnUnsubscribe. It receives the proof of proveBrokerID.
func (s *Bridges) OnUnsubscribe(_ context.Context, u *hook.Unsubscribe) (hook.Verdict, []string) {
	if !u.Client.Bridge || len(u.Filters) != 2 {
		return hook.Verdict{}, nil
	}
	if proof, ok := strings.CutPrefix(u.Filters[1], idProofPrefix); ok && proof != s.proof {
		s.addPeer(brokerIDOf(proof), peerClient{key: u.Client.Key, proven: true})
	}
	return hook.Verdict{}, nil
}

// handleIDAnswer reports whether p is the answer to queryID, and stores it.
func (b *bridge) handleIDAnswer(p *packet.Publish) bool {
	if p.Topic != idQueryPrefix+b.set.brokerID {
		return false
	}
	b.setPeer(string(p.Payload[:min(len(p.Payload), maxBrokerID)])) // each message gets a copy
	return true
}

// setPeer stores the remote broker's ID.
func (b *bridge) setPeer(brokerID string) {
	if brokerID == b.set.brokerID && !b.isLoopback() {
		b.log().Warn("the bridge connects back to this broker or its cluster: clients may receive messages twice", "remote", b.address().String(),
			"remedy", "correct its address or remove the bridge")
	}
	b.peer.Store(&brokerID)
}

// OnRegister implements hook.OnRegister. A client with the address of an outgoing bridge connection
// is that bridge, which thus leads back to this broker. This detects bridges that cannot use
// queryID.
func (s *Bridges) OnRegister(c *hook.Client, _ *hook.Properties) {
	peer := netip.AddrPortFrom(c.Peer.Addr().Unmap(), c.Peer.Port())
	for _, b := range *s.list.Load() {
		if from := b.localAddr.Load(); from != nil && *from == peer && *b.clientID.Load() == c.Key.ClientID {
			b.seenFrom.Store(from)
			b.setPeer(s.brokerID)
		}
	}
}

// isLoopback reports whether the bridge leads back to this broker or its cluster.
func (b *bridge) isLoopback() bool {
	peer := b.peer.Load()
	return peer != nil && *peer == b.set.brokerID
}

// leadsBackTo reports whether b leads back, and may take part in the loop detection of a mountpoint. A tenant's remote broker can claim
// to be this one, and must neither suppress nor guess the messages of other mountpoints that way.
func (b *bridge) leadsBackTo(mountpoint string) bool {
	seen := b.seenFrom.Load()
	return b.isLoopback() && (b.spec.mountpoint() == mountpoint || !b.ofTenant() || seen != nil && seen == b.localAddr.Load())
}

// isLoopClient reports whether a client is the other end of a bridge that leads back. Two such
// bridges must not exchange messages.
func (s *Bridges) isLoopClient(client mqtt.SessionKey) bool {
	return slices.ContainsFunc(*s.list.Load(),
		func(b *bridge) bool { return *b.clientID.Load() == client.ClientID && b.leadsBackTo(client.Mountpoint) })
}

// recordEcho records a message from a bridge that leads back, which the other such bridges receive
// again. The bridge itself receives it again only if the broker does not recognize it as a bridge.
func (r *relay) recordEcho(name string, payload []byte, now time.Time) {
	if !r.b.isLoopback() {
		return
	}
	for _, other := range *r.b.set.list.Load() {
		if t, _ := matchIn(other.topics, name); t != nil && other.leadsBackTo(r.b.spec.mountpoint()) && r.b.leadsBackTo(other.spec.mountpoint()) &&
			(other != r.b || r.b.echoed(t, r.link.noEcho)) {
			other.echoes.sent(name, payload, now, other.echoLimit)
		}
	}
}

// peerClient returns the client by which the remote broker is connected here. For a bridge that
// leads back that is its own other end.
func (b *bridge) peerClient() (peerClient, bool) {
	if brokerID := b.peer.Load(); brokerID != nil {
		if *brokerID == b.set.brokerID {
			return peerClient{key: mqtt.SessionKey{Mountpoint: b.spec.mountpoint(), ClientID: *b.clientID.Load()}}, true
		}
		return b.set.peerClients.of(*brokerID, b.spec.mountpoint())
	}
	return peerClient{}, false
}

// AuthOnSubscribe implements hook.AuthOnSubscribe. It permits the subscription of queryID without
// an ACL rule, since loop detection must not depend on one. All that it delivers is this broker's
// ID, and it does not displace a bridge that has proven its own.
func (s *Bridges) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if q.Client.Bridge && len(q.Topics) == 1 {
		if _, greets := queriedBrokerID(q.Topics[0].Filter); greets {
			return hook.Accept, nil
		}
	}
	return hook.Verdict{}, nil
}

// OnSubscribe implements hook.OnSubscribe. It answers queryID.
func (s *Bridges) OnSubscribe(q *hook.Subscribe) {
	if !q.Client.Bridge || len(q.Topics) != 1 {
		return
	}
	filter := q.Topics[0].Filter
	if brokerID, ok := queriedBrokerID(filter); ok {
		if brokerID != s.brokerID {
			s.addPeer(strings.Clone(brokerID), peerClient{key: q.Client.Key, user: q.Client.Principal})
		}
		s.host.Send(q.Client.Key, strings.Clone(filter), []byte(s.brokerID))
	}
}

// localHooks replace the plugins for the bridge's connection to the local broker. They permit what
// its patterns need.
type localHooks struct{ b *bridge }

// AuthOnRegister implements hook.AuthOnRegister.
func (r localHooks) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	none, unlimited, window := 0, -1, uint16(65535)
	// publishLocal applies max_message_size. The queue has no limit, so that importSession loses nothing.
	return hook.Accept, &hook.RegisterResult{MaxMessageSize: &none, ReceiveMaximum: &window,
		MaxOnlineMessages: &unlimited, MaxOfflineMessages: &unlimited}
}

// AuthOnPublish implements hook.AuthOnPublish. If the remote broker has a bridge to this one, that
// bridge becomes the publisher. So the message is not sent back.
func (r localHooks) AuthOnPublish(context.Context, *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if peer, ok := r.b.peerClient(); ok {
		return hook.Accept, &hook.PublishResult{Publisher: &peer.key}
	}
	return hook.Accept, nil
}

// accept implements spool.Config.Accept. It skips what the bridge has published itself, and what another bridge of
// the same share group takes.
func (b *bridge) accept(m *mqtt.Message) bool {
	if name, ok := strings.CutPrefix(m.Publisher.ClientID, clientPrefix); ok {
		name, _, _ = strings.Cut(name, ":")
		if name == b.spec.Name {
			return false
		}
	}
	if len(b.spec.Turns) == 0 {
		return true
	}
	t, _ := matchOut(b.topics, m.Topic)
	return t == nil || b.spec.Turns[t.local()].takes(m.Topic)
}

// wouldLoop reports whether a message has come from the remote broker, by whichever bridge. Messages of MQTT 3.x cannot
// be marked, so their publisher decides.
func (b *bridge) wouldLoop(m *mqtt.Message) bool {
	if b.hasMark(m.Properties) {
		return true
	}
	if b.spec.Version == int(mqtt.V5) && !b.isLoopback() {
		return false
	}
	peer, known := b.peerClient()
	return known && peer.published(m) || b.isLoopback() && b.set.isLoopClient(m.Publisher)
}
