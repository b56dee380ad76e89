// Package routes gives the router of each node what it needs of the others: their subscriptions and retained messages.
//
// A route is the combined interest of a node's clients in a filter or share group. It makes that node a subscriber of
// the router, so that a message crosses a link once, however many clients want it. Routes of sessions without expiry
// are removed when their node is gone. Routes of persistent sessions stay, and messages for them wait in the handoff
// queue. If a tenant removes many subscriptions at once, their records follow in turns (removals.go).
//
// The route of a filter roughly counts its persistent subscriptions, so that a node can refuse a tenant's message that would have too many
// receivers on another one. The route of a share group counts its connected members. That is up to a second old, so a node that passes a backlog
// to them asks before each page (takers.go).
//
// Every node has all retained messages. Of two writes to a topic the later one wins (retained.go). Each write of a
// client is a record with the time at which the node received it, even if it changes nothing there. Nothing else gets
// a new time: not an expiry, a recovered record, a restored backup (backup.go), or a will that may be out of date.
// After a halt of this node, the writes of older connections wait before they are routed (halt.go).
// Topics that begin with $ are each node's own, for routes as well.
//
// The package does not know which node has which session.
//
// Read first: local.go, then remote.go.
package routes
