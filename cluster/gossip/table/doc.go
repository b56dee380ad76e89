// Package table has what every node knows of all others: routes, retained messages, ownership records of sessions.
// It connects package gossip with the store, and with the packages that give the records their meaning.
//
// # Use
//
// A package that writes records registers a Source, and collects changes under a lock of its own until Publish. So a
// client never waits for the table. A package that reads records registers a watcher.
//
// # Store
//
// The store has an earlier state of the whole table, mostly in pages (pages.go). Apply submits changes at once, except the routes,
// claims and new sessions of other nodes with replicas. Those wait for the next commit of the table, for a second at most. A
// package that relies on them after a restart calls Sync or Await.
//
// # Lock
//
// The table's lock also guards the state of packages members, routes, wills and sessions, which changes with the
// records. It may be taken while a client's lock is held, never the other way round. Work that needs a client's lock is
// passed to Later, or to a goroutine.
//
// Read first: table.go, then ownership.go.
package table
