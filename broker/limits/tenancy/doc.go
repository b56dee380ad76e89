// Package tenancy has the limits and the counters of mountpoints. The core enforces the limits where a client connects,
// publishes and gets messages; the plugin tenant sets them. A mountpoint without an account, such as the default one,
// costs one comparison or one lookup in a map. What a tenant holds is counted by package ledger.
//
// It has no clock and no goroutine: time is an argument.
//
// Read first: accounts.go.
package tenancy
