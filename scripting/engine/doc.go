// Package engine runs hook scripts, in Lua or WebAssembly. It loads them from their directory, reloads
// them when their files change, and calls them as one plugin of the broker's hook chain.
//
// Scripts are defined by their files only. A changed file becomes a new version. It is compiled and
// initialised before it replaces the old one atomically; calls in progress finish. If a file
// fails to load, the old version stays active, and the log, the metrics and `script show` report
// the error.
//
// Each version has a pool of Lua states or WebAssembly instances. A call takes one, and a Lua state
// is restored afterwards unless the script keeps its state. Scripts that may block or are slow run on workers
// (hook.Plugin.Blocks), all others on the connection's event loop. Tenants share the states, so a failed call for one of them
// must leave the timers of the others intact (luaState.Reset, and package wasm).
//
// Scripts are asked in turn, each about the request as earlier ones have changed it (decide.go). Those written for VerneMQ
// keep its rules and its position in the chain (dialect.go).
//
// Timers, on_start and on_stop of a version are called by one goroutine (callbacks.go). Package resources has its
// timers, metrics and alarms.
//
// The admin commands replace files (deploy.go), keep their earlier versions (history.go), disable them (disable.go), and
// collect events to test them with (record.go, sample.go).
//
// Locks: Engine.mu is held while scripts are loaded, but never during a call of a hook. No other
// lock is taken while pool.mu is held.
//
// Read first: engine.go, then version.go and decide.go.
package engine
