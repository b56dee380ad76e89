// Package spools moves the spools of a node that leaves to the other nodes, and carries the calls between the services
// that consume spools.
//
// Failover needs nothing of this: spools are part of the node's store. Package broker/spool has the steps of a move,
// which survive the failure of either node. A node that has received a parcel does not leave before its sender knows that
// (senders.go).
//
// Read first: spools.go.
package spools
