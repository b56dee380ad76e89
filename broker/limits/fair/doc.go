// Package fair lets tenants take turns at something that they share, such as the workers of a plugin. Queue orders waiting
// items, and Slots limits the goroutines of each tenant.
//
// Read first: fair.go.
package fair
