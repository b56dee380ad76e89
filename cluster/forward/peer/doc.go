// Package peer exchanges messages with one other node. To the router a Peer is a subscriber; to the link it is the
// user. It carries out what package stream decides: in frames, in the handoff queue, and in acknowledgements to
// publishers.
//
// # Order on a link
//
// Gossip comes first, then frames of Peer.Send, then messages. So a node knows a subscription before it gets a request
// that depends on it, and has a retained message before its subscribers get the same message. Messages begin when the
// other side has sent Open, which it does once its table is current. Tenants pause if their gossip displaces the rest (congestion.go).
// The receiver reads their gossip no faster than it stores it, and they also wait for its confirmations (package table).
//
// A peer that was frozen or cut off must not serve its backlog to clients whose rights were revoked meanwhile. So on a new link, and if it
// is silent after a change of the shared records, it gets only gossip and these records until it has caught up (catchup.go).
//
// # Channels
//
// Each mountpoint has a channel with its own order, acknowledgements and credit. Channels take turns on the link, and have fair
// shares of one handoff queue. The link's reader routes only the messages of the default mountpoint. Each other channel has a
// goroutine for that while messages wait, so a tenant that must pause delays no other.
//
// # Addressed messages
//
// A message normally goes to all subscribers of the other node that match. One that has an Address is for a single
// session, or is about one. It goes through the handoff queue, and Links.Addressed takes it.
//
// # Low disk space
//
// The receiver asks its store before it routes a message. If the message needs space that the store refuses, it and all
// later ones of its channel and QoS stay unacknowledged with the sender, while the link carries everything else. When it can be
// stored, the receiver reconnects, and the sender retransmits.
//
// # Locks
//
// A peer's lock may be taken while that of the table or of a client is held, never the other way round.
//
// Read first: peer.go, then channel.go, send.go, reader.go and receive.go.
package peer
