package pressure

// A message in transit is in memory several times: in the read buffer, which grows by doubling, as a
// message, in the store's log and tables, and once per table that a compaction merges. These shares of
// the memory limit keep all of that within the limit.
const (
	packetShare  = 128  // the largest PUBLISH
	controlShare = 1024 // the largest packet of another type
	receiveShare = 16   // all large packets that are being received and stored
)

// clusterStores divides the largest PUBLISH in a cluster. A machine there has the replicas of three nodes and their journal, and
// each of these stores keeps its own copies.
const clusterStores = 4

// TenantPacketShare replaces packetShare for a tenant, which may have filled its share of memory already. The store can hold about 40
// messages at a time: each reader and compaction has one from each table.
const TenantPacketShare = 256

// MaxTenantPacket is the largest PUBLISH of a tenant in bytes, however high memory_limit is. All clients wait for its commit.
const MaxTenantPacket = 16 << 20

// SetClustered records that the machine is part of a cluster. w may be nil.
func (w *Watch) SetClustered() {
	if w != nil {
		w.clustered.Store(true)
	}
}

// Stores returns about how many stores on this machine keep their own copies of a commit: 1, or more in a cluster. w may be nil.
func (w *Watch) Stores() int64 {
	if w != nil && w.clustered.Load() {
		return clusterStores
	}
	return 1
}

// PublishShare returns the divisor of memory_limit that gives PacketLimits.Publish. w may be nil.
func (w *Watch) PublishShare() int64 { return packetShare * w.Stores() }

// Expansion is how many times more memory a SUBSCRIBE or another control packet can take than a
// PUBLISH of the same size. Each topic filter of a few bytes becomes several structures.
const Expansion = 32

// minPacket is the packet size in bytes that is accepted under any memory limit.
const minPacket = 256 << 10

// PacketLimits are the limits on packets that follow from memory_limit, in bytes. 0 is unlimited.
type PacketLimits struct {
	Publish   int64 // size of one PUBLISH
	Tenant    int64 // the same in a tenant, unless Publish is less
	Control   int64 // size of one packet of any other type
	Receiving int64 // sum of the large packets in progress, control packets multiplied by Expansion
}

// Packets returns the current limits on packets. w may be nil.
func (w *Watch) Packets() PacketLimits {
	_, limit := w.Memory()
	if limit <= 0 {
		return PacketLimits{}
	}
	receiving := limit / receiveShare
	if w.Level() >= High { // the copies of a full share would not fit into the rest
		receiving /= 2
	}
	return PacketLimits{Publish: max(minPacket, limit/w.PublishShare()), Tenant: min(max(minPacket, limit/TenantPacketShare), MaxTenantPacket),
		Control: max(minPacket, limit/controlShare), Receiving: receiving}
}

// DeliveryBytes is about the memory that a commit needs for each delivery of a message.
const DeliveryBytes = 1 << 10

// The stored deliveries of a message are one commit, which gets memory_limit divided by fanoutShare. All clients wait for it, so it
// has at most maxFanout, which takes about a second. Both are divided by Stores.
const (
	fanoutShare = 4
	maxFanout   = 250_000
)

// TenantReceivers returns the default of a tenant's max_receivers, at least 1. w may be nil.
func (w *Watch) TenantReceivers() int {
	most := int64(maxFanout)
	if _, limit := w.Memory(); limit > 0 {
		most = min(most, limit/fanoutShare/DeliveryBytes)
	}
	return int(max(1, most/w.Stores()))
}
