// Package ledger accounts for the memory, disk space and slots that the broker holds for others, at three levels:
// broker > tenant > principal.
//
// A Ledger has one Pool for each budget, such as retained messages or the readers of streams. Call Pool.Reserve before
// allocating, and Pool.Release afterwards. The rule of package quota applies at both levels, and includes the new amount:
// a tenant gets nine tenths of what the others leave, and a principal nine tenths of what its tenant can still get. So many
// users give a tenant no more than one does. A mountpoint that is not a tenant has no share of its own.
//
// Read first: ledger.go.
package ledger
