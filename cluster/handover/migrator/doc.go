// Package migrator transfers sessions from node to node when their clients connect elsewhere. It carries out what
// package migration decides: in the registry, routing table and store of this node, and by messages to the others.
//
//	migrator.go  events: connections, links, messages of other nodes
//	session.go   the steps of one session, in their order
//	window.go    how many migrate at a time
//	reserve.go   how many bytes of their records
//	storm.go     what waits while very many do
//	leave.go     steps of the old owner
//	arrive.go    steps of the new owner
//	queue.go     the copy of a queue
//	backlog.go   the owner fetches the rest of a long queue after CONNACK (package transfer)
//	remainder.go an earlier owner stores that rest
//	delivery.go  which deliveries of messages count, and which are passed on
//	order.go     members switch to the new owner, and their messages keep their order
//	formers.go   earlier owners learn of changed subscriptions meanwhile
//	replace.go   sessions that lose to a later generation, see package recovery
//	orphans.go   messages for the sessions of a removed node
//	recipient.go queue move to a session of another node
//	records.go   what a restart needs
//
// # Locks
//
// Migrator.mu guards the state machine. It may be taken while the lock of a client or of the table is held, never the
// other way round. One goroutine for each session carries out its effects in order, without a lock. So the state
// machine may be ahead of what has been done, by several connections if the disk stalls. A step admits only the connection
// for which it was added.
//
// # Store
//
// A session on its way here is in the store as soon as this node takes part in routing. Its new messages get numbers above
// those of the queue that is copied. A record format.Draft marks the session until all of it is there, apart from its backlog.
//
// The record format.Segments lists the parts of the backlog that other nodes store. Such a node has a remainder: the
// session's former queue and a record, both named with store.BacklogPrefix. If the session is replaced, or no member wants
// the remainder any more, that node forwards it like the queue of a replaced session.
//
// Spec: MQTT 5.0 §3.1.4 (takeover).
//
// Read first: the documentation of package migration, then migrator.go.
package migrator
