// Package replica keeps a node's store on several machines. A batch is committed when a quorum of them has it in stable
// storage, so it survives the loss of one machine with its disk.
//
//	broker of the node
//	  | store.Store
//	  v
//	Store --- raftlog.Incarnation --- the group's log --- ...
//	                                    |             |
//	                                 Replica       Replica      one on each machine
//	                                    |             |
//	                               pebblestore   pebblestore
//
// A Replica is the part on one machine. It applies the operations of the group's log to a pebblestore. The machine with
// the leading replica may run the node: StartStore returns the store for its broker. Reads are local, because a commit
// completes only when this replica has applied it.
//
// A Store collects the batches that arrive while two proposals are under way: the cost of a commit is shared by all
// messages of that time. It also pauses between proposals while that slows no publisher (pebblestore.Pacer), and gathers batches
// that no acknowledgement waits for. While many clients connect, subscribe or migrate, their changes are proposed every 10 ms.
//
// After a proposal has failed, the incarnation has ended, and the store with it: another machine
// may have more than this one knows.
//
// A replica does not sync what it applies. After a power failure it replays the end of the log, which is in stable
// storage. Operations have the same result when they are repeated in their order.
//
// Read first: replica.go, then store.go.
package replica
