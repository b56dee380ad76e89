// Package tenancy has the limits and the counters of mountpoints. The core enforces the limits where a client connects,
// publishes and gets messages; the plugin tenant sets them. A mountpoint without an account, such as the default one,
// costs one comparison or one lookup in a map. What a tenant holds is counted by package ledger.
//
// Work whose duration a tenant controls never runs on a goroutine that other tenants need, and never on many goroutines at
// once. An Account has queues for the first rule, and semaphores for the second.
//
// Read first: accounts.go.
package tenancy
