// Package wasm runs plugins in WebAssembly. It compiles a module, keeps its instances within their
// limits, and passes arguments and answers of hooks through the memory of an instance.
//
// Package layout defines the ABI of arguments and answers; lunemq-wasm(7) describes it for authors.
// imports.go has the functions that modules import for metrics, alarms and timers.
// tenants.go keeps the calls for one tenant from taking the memory or the timers of others.
// Package meter makes modules count their instructions. A module has no access to files, the
// network or the broker's environment.
//
// Read first: module.go, then instance.go.
package wasm
