// Package sessions gives each client identifier one session in the whole cluster. It is the registry's Coordinator.
//
// # The way of a CONNECT
//
//  1. The client's coordinator grants the connection its turn, and names the owner of the session (package ownership).
//  2. If that is another node, it ends the old connection and consents to the migration (packages migration and migrator).
//  3. The registry attaches the connection. This node claims the session in the table, and then sends CONNACK.
//
// # If the owner does not answer
//
// The time counts from the CONNECT, or from the end of the link if that was earlier. It restarts with each answer
// of the owner about any session (wait.go).
//
//	clean start, or no expiry        the client begins a new session, after cluster.takeover_timeout at most
//	another node claims the session  that node is asked
//	the owner answers this node      it is busy, and the client waits on
//	the owner has replicas           the client waits while it starts on another machine, and is then refused
//	other nodes reach the owner      the client is refused, and finds its session at one of them
//	no node reaches it               the session is replaced (package recovery)
//
// Spec: MQTT 5.0 §3.1.4.
//
// Read first: sessions.go.
package sessions
