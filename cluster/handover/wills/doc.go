// Package wills decides when a node publishes the will of one of its clients. The registry stores wills and finds them due,
// as in a standalone broker; see the documentation of package cluster.
//
// A will that is due is published at once, with these exceptions:
//
//	the client has connected to another node   it is discarded, unless that connection waits for it (below)
//	it is from a backup                        it is discarded, unless the whole cluster was lost (backup.go)
//	it is from a salvaged store                it is not retained if its topic was written since
//	the store has failed                       the next incarnation has it, and publishes it
//	the node has no lease, or no disk space    it is held until it has
//	it starts, and may lack a revocation       it is held until the node has fetched the shared records
//	it has lost these, and would drop it       likewise
//	the node may have missed a connection      it is held for a moment: after a start or halt, or while a member is silent
//
// A held will stays in the store, and its client's ownership record stays in the table. So the next connection asks this
// node, which publishes the will before it answers. A node that cannot know of that connection dates the will's retained
// message back to when it last knew (mqtt.Will.Clock).
//
// # A connection that has not asked
//
// A clean start does not wait for an unreachable node. If the old ownership record mentions a will, the new connection gets its
// CONNACK, but its messages wait while its node requests that will (expect.go). The old node, usually after its failover, publishes a
// superseded will only on such a request (superseded.go). So a will is never late because the new node has given up or crashed.
// Across a cut link, a third node relays the request. While the old node lacks any link, the new one publishes the will.
//
// Spec: MQTT 5.0 §3.1.2.5, §3.1.3.2.2.
//
// Read first: wills.go.
package wills
