package bridge

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// maxInFlight limits unacknowledged messages in each direction.
const maxInFlight = 1000

// maxPacketID is the highest packet identifier of a message. There are more than maxInFlight because the journal
// reserves some.
const maxPacketID = 2 * maxInFlight

// packetIDs are the packet identifiers of an outbox. The zero value is ready.
//
// The remote session may still hold an identifier of a QoS 2 message that this node does not know about: another node,
// an earlier version or another broker has sent it. A new message with that identifier would be taken for a repetition,
// and lost. So an identifier is used for QoS 2 only when it is known to be unused there, if necessary after a PUBREL.
type packetIDs struct {
	inUse     map[uint16]*item // nil values are reserved for entries that have not been read yet
	unused    [maxPacketID + 1]bool
	releasing map[uint16]bool // PUBREL was sent on this connection
	last      uint16
}

func (p *packetIDs) connected(sessionMayExist bool) {
	clear(p.releasing)
	if !sessionMayExist {
		for id := range p.unused {
			_, used := p.inUse[uint16(id)]
			p.unused[id] = !used
		}
	}
}

func (p *packetIDs) assign(it *item) {
	if p.inUse == nil {
		p.inUse = map[uint16]*item{}
	}
	p.inUse[it.id] = it
	if it.qos == mqtt.ExactlyOnce && it.id <= maxPacketID {
		p.unused[it.id] = false
	}
}

func (p *packetIDs) reserve(id uint16) {
	if id != 0 {
		p.assign(&item{id: id})
		p.inUse[id] = nil
	}
}

func (p *packetIDs) unreserve(id uint16) {
	if p.inUse[id] == nil {
		delete(p.inUse, id)
	}
}

// free ends the use of an item's identifier, if it has one.
func (p *packetIDs) free(it *item) {
	delete(p.inUse, it.id)
	it.id = 0
}

// confirm records that the remote broker has completed the QoS 2 message with this identifier.
func (p *packetIDs) confirm(id uint16) {
	if id <= maxPacketID {
		p.unused[id] = true
	}
}

// released reports whether a PUBCOMP answers a PUBREL of allocate.
func (p *packetIDs) released(id uint16) bool {
	if !p.releasing[id] {
		return false
	}
	delete(p.releasing, id)
	p.confirm(id)
	return true
}

// releaseAhead is the number of identifiers that allocate releases at a time.
const releaseAhead = 10

// allocate gives an item an identifier. If it returns false, an acknowledgement will make one available.
func (p *packetIDs) allocate(it *item, send func(packet.Packet)) bool {
	var unknown []uint16
	for range maxPacketID {
		p.last = p.last%maxPacketID + 1
		if _, used := p.inUse[p.last]; used || p.releasing[p.last] {
			continue
		}
		if it.qos < mqtt.ExactlyOnce || p.unused[p.last] {
			it.id = p.last
			p.assign(it)
			return true
		}
		if len(unknown)+len(p.releasing) < releaseAhead {
			unknown = append(unknown, p.last)
		}
	}
	if p.releasing == nil {
		p.releasing = map[uint16]bool{}
	}
	for _, id := range unknown {
		p.releasing[id] = true
		send(&packet.Pubrel{PacketID: id})
	}
	return false
}
