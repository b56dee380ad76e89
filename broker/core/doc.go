// Package core composes the part of a broker that serves clients: store, router, registry, hook chains,
// listeners, engine, and their admin commands. Package broker adds the configuration and the plugins.
//
// It decides only in which order the parts start and stop, and what a reload may
// replace.
//
// # Locks
//
// Each client has one lock (registry.Client). It guards connection, session, queue
// and output buffer. A goroutine holds one client's lock at a time; the helpers of
// registry.Registry.EachLocked hand theirs over to its caller. While a goroutine holds
// that lock, it may briefly take these, in this order:
//
//	registry shard    the map of clients
//	registry timers   the heap of session expiries and delayed wills
//	retain.Store      the order of retained messages and subscriptions of one mountpoint
//	subtrie writer    one change of the routing table
//	conn.Gate         the packets that wait for the end of the startup
//
// Never take the lock of metric.Catalogue while holding a client's lock: a snapshot
// takes them in the opposite order. Broker.mu, which serialises reloads, stops and
// listener commands, is taken before all others. conn.Conn.setupMu replaces the client's
// lock until the connection has a client. Leaf locks:
//
//	startup, memstore.Store, admin.Keys, httpapi.Limiter, alarm.List, systemd.Manager
//	conn: the lists of large packets, of their reservations and of client identifier conflicts, the count of
//	closed connections that still send responses
//	each ledger.Pool, trace.Hub, each trace, trace.Journal
//	those of bridges, the drop log, the engine and the listeners
//
// # Startup
//
// Open accepts clients before their sessions are restored. Load restores all sessions
// in one pass. If a client connects before its turn, its session is restored first.
// No session is restored twice. Until all persistent subscriptions are restored, PUBLISH
// and SUBSCRIBE packets stay unread, and wills, session expiry and the broker's own
// messages wait.
//
// # Services
//
// A plugin's Service runs once for each Node of this machine, which includes nodes that have failed over to it. Its
// spools are connected with the node's router before the gate opens, and stay so until the last client has gone.
// Services.mu is taken after Broker.mu, and before the locks of package spool.
//
// # Alarms
//
// The code that detects a fault raises the alarm in Broker.Alarms, and clears it: storeTimer, checkClock,
// checkCertificate and certificatesReloaded here, the ACL and password files in their plugins, memory and
// disk in pressure, reloads in package broker. observeAlarms logs and counts all alarms.
//
// Read first: broker.go, then startup.go and listeners.go.
package core
