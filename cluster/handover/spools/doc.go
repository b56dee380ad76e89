// Package spools moves the entries of spools to other nodes: all of them when this node leaves, and those that a service forwards,
// as a bridge does to its active node. It also carries the calls between services. Failover needs nothing of this, since spools are
// part of the node's store.
//
// A move is a transfer (package transfer) whose pages are parcels (package broker/spool):
//
//	holder                                                         receiver
//	          -- offer ------------------------------------------>
//	exports   <------------------------------- Request{After: 0} --
//	          -- parcel 1 ---------------------------------------> imports it, with the cursor 1
//	deletes 1 <------------------------------- Request{After: 1} --
//	          -- parcel 2, or nothing more ----------------------> after the last one, deletes the cursor
//	          <-------------------------- the answer to the offer --
//
// The holder exports only what the receiver asks for, so entries stay in their spool while the receiver is down or full.
//
// After a failure, a holder that still has a parcel repeats its offer, and a receiver that still has a cursor repeats its confirmation.
// The holder takes the parcel back if the receiver is no member any more, or declines it; a forwarded one waits then, to keep its
// place in the order. So a node must not leave while it has a parcel, or a cursor whose holder is a member.
//
// # Locks
//
// In this order: outbox.offering, outbox.locked, those of package spool. Mover.mu may be taken under the first two.
//
// Read first: outbox.go and receive.go, then spools.go.
package spools
