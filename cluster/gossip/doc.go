// Package gossip replicates what every node of a cluster needs: subscribed filters, owners of sessions, retained
// messages. The table consists of one log per writer. It is a pure state machine: time, randomness, storage and
// received messages are arguments, messages to send are results.
//
// It knows neither MQTT nor sockets nor disks: a key is a [Kind] and a string, a
// value is bytes.
//
// # Logs
//
// Each node is the only writer of its two logs ([Log]). The durable log survives a restart (persistent sessions,
// retained messages). The volatile log belongs to the present incarnation, and peers clear it when they learn of the next
// incarnation. A log keeps only the newest record of each key, ordered by number ([Seq]). The records after a number
// therefore update any replica that is complete up to that number, whichever node sends them.
//
// A change is streamed to every connected peer immediately ([Table.Outgoing]). A random peer is sent a digest every
// second. A node that is behind in a log that its writer does not stream requests the rest (reconciliation after van
// Renesse et al. 2008, eager push with lazy repair as in Leitão et al. 2007). A digest carries a sum over each log. If
// the sums of two replicas differ, the log is sent again.
//
// # Two writers, one key
//
// Keys of a [Kind] that is Shared may have records in several logs. The greatest [Stamp] wins
// everywhere, and the writer of a superseded record withdraws it. A deletion is a record like any
// other. It is forgotten once every member is known to have stored it and no log has an older record of its
// key. A member that was offline for longer than ForgetAfter does not delay this. On its return it is
// sent the clock up to which deletions were forgotten, and withdraws its older records that the peer
// no longer has. Writes of retained messages that the peer never received stay.
//
// A value or deletion that its writer has sent but not stored is taken over by the nodes that have it (gap.go).
//
// The retained messages of a node that leaves move to the logs of the others, in pages if they are many (members.go).
//
// Stamps and digests carry the cluster clock ([Clock]), so the wall clocks of the nodes need not agree.
//
// Read first: logs.go, then table.go and apply.go.
package gossip
