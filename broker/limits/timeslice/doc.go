// Package timeslice lets the goroutines of many connections compete for the processors like a single one.
//
// Go gives each runnable goroutine up to 10 ms, and a reader whose socket always has input never blocks. A thousand such
// connections would so delay everything else by seconds. The readers of a Group wait in a queue of their own instead.
//
// Unlike a semaphore, a Group has nothing to release, so it also fits readers inside of libraries such as net/http. It limits no
// rate: an idle machine gives it all processors.
//
// Read first: timeslice.go.
package timeslice
