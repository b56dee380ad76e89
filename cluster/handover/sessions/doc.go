// Package sessions gives each client identifier one session in the whole cluster. It is the registry's Coordinator.
//
// # The way of a CONNECT
//
//  1. The client's coordinator grants the connection its turn, and names the owner of the session (package ownership).
//  2. If that is another node, it ends the old connection and consents to the migration (packages migration and migrator).
//  3. If a persistent session is to begin, or the record of one is shadowed, a quorum commits this node's claim, and answers with its own
//     records (create.go).
//  4. The registry attaches the connection. This node writes the ownership record, and then sends CONNACK.
//
// # If the owner does not answer
//
// The time counts from the CONNECT. It restarts with each answer of the owner about any session (wait.go).
//
//	the session has no expiry        the client begins a new session, after cluster.takeover_timeout at most
//	clean start                      the same if this node has a quorum, which fences the old session; else it is refused
//	another node claims the session  that node is asked
//	the owner answers this node      it is busy, and the client waits on
//	the session is pinned there      the client waits as for a failover, and is then refused
//	other nodes reach the owner      the client is refused, and finds its session at one of them
//	the owner has replicas           the client waits for the failover; if that is late, its connection is closed
//	it has none                      the client is refused until the owner is back or removed
//
// A clean start fences no session whose messages for share groups may be only in the copy of an undecided migration. It waits
// like a client that resumes.
//
// If a session begins without the owner, its messages wait for the will that the owner may have (package wills). So does the client's
// next connection.
//
// A refusal is a CONNACK with Server unavailable. No migration begins for a client that has given up.
//
// Spec: MQTT 5.0 §3.1.4.
//
// Read first: sessions.go.
package sessions
