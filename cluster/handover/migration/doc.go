// Package migration transfers a session from one node to another by consent: only its owner decides that it goes. It is
// a pure state machine. Events are its inputs; messages, entries for the store and timers are its results.
//
// It does not know registry, links, topics or packets. Package ownership says which node has a session, and lets the
// clients of one identifier register in turn. Package migrator carries out the effects.
//
// # Course of a migration
//
//	new owner B                                              old owner A
//	            -- Ask ------------------------------------> ends the connection, goes on receiving
//	            <------------------------------------ Ready -- subscriptions, paths
//	copying     -- Fetch ---------------------------------->
//	            <------------------------------------ Queue -- B commits it, see Backlogs
//	prepared    -- Release --------------------------------> one entry: session deleted, Next = B    <- the decision
//	owned       <--------------------------------- Released -- forwards what still arrives
//	            B serves the client; the rest happens in the background
//	            -- Announce --> each member
//	            <-- Mark, by way of A -- each member
//	            -- Forget ---------------------------------> forgotten
//
// The caller skips Fetch if the Ready says that the queue is empty.
//
// An entry is one commit of the store. A has everything until the decision. So a failure loses nothing:
//
//	                         before the decision                        after it
//	link ends, A is killed   the session stays with A; B asks again     Released waits in A's handoff queue
//	B is killed              B deletes an incomplete session; for a     B restarts with the prepared session,
//	                         prepared one it repeats Release            and gets Released
//
// # One delivery of each message counts
//
// Only A and B take part in the decision. After it, members send the session's messages to both, and at first only the
// deliveries by way of A count. Each member switches to the direct way on its own (path.go), however late. The session may
// move on meanwhile: Record.Paths and Record.Former go with it.
//
// A member that knows the subscriptions at B sends a Mark by way of A, behind its messages up to a number. If B has seen no
// newer message, it counts the direct deliveries from then on. Otherwise the newest one becomes the Line of the path.
// Messages up to the Line still count by way of A, and a second Mark says that they have come.
//
// # Order
//
// Messages of one member take two ways at once in two cases: between its two Marks, and when a session returns to an earlier
// owner, until a Return has followed what that node had forwarded. In both, the owner reserves a place in the queue for the
// older messages, and the client gets nothing behind it. The session is pinned meanwhile: it does not migrate. The first Mark
// has shown that the way is open, so this takes long only if a fault begins within it.
//
// A node may be an earlier owner twice. Delivery.By tells the two apart: it names the migration by which the session left.
//
// # Backlogs
//
// Of a long queue, the Queue has only the head, and the tail that has come since the Ask. With its decision A keeps the
// middle and becomes its holder. The session has a Backlog, which names the holders and reserves a place in the queue for
// their messages. The owner fetches them page by page after Admit. The caller keeps these rules:
//
//   - A page is committed together with Backlog.Advance. The holder deletes it when the next one is requested, or after
//     Fetched. So each message is in exactly one place that counts, whichever node restarts.
//   - The client gets no message behind the first segment that is due.
//   - The Backlog does not change while State.Wanted is set. The next owner gets it with the Queue, see Backlog.Split,
//     and fetches from the same holders, which may include itself.
//   - The commit that ends the session sends Fetched to each holder.
//
// # What the caller has to do
//
//   - Complete the effects of a client in their order. Commit a logged message with the entry before it.
//   - Store the new owner's subscriptions ahead of the decision. A member that joins later has no path, and may reach only A.
//   - Answer Announce when the sender's subscriptions and ownership record are stored here. Read the number
//     with local.Node.Line. Numbers grow, also over restarts.
//   - Give each delivery for a session that is or was here to Machine.Take, and a forwarded one also to Machine.Late.
//   - Give the owner a Mark or Return only when the messages ahead of it are committed.
//   - Have an earlier owner take part in routing until Withdraw: messages come by way of it. A new subscription applies
//     to a member's messages as soon as the member knows it from the nodes on their path. With replicas the SUBACK
//     waits for that, see Machine.FormerOwners. Without, it may come earlier.
//
// # Cases
//
//	two nodes are asked in turn     the latest request counts, the one before is Refused; a request to a node that is
//	                                prepared waits
//	client returns to its owner     Connect ends the migration there
//	clean start during a migration       the session comes as usual, then the caller calls End: messages by way of
//	                                earlier owners no longer count
//	session ends                    the caller calls Remove, and earlier owners forget it
//	partition                       the session stays with its owner, or Released waits in the handoff queue; the caller
//	                                ends a CONNECT that waits too long with Cancel
//	restart, also by failover       the Record has all that is needed; what was not prepared restarts
//	session expiry, delayed will    both wait while Wanted is true, then go with the session or go on here
//	queue grows while it is copied  Leave passes on the rest
//	share groups                    their messages have one delivery, with number 0: it counts by any way
//	full disk at the new owner      the caller calls Cancel instead of passing on the Queue
//	full disk at the old owner      its decision only deletes
//	node joins the cluster          migrations that are not decided restart; the new owner must know all members that the
//	                                old one knows (Payload.Revision)
//	node leaves the cluster         the others call Connect for its sessions, without a client; it leaves when it has
//	                                neither a session nor a Record
//	owner does not answer           the caller ends the migration with Cancel, or with Discard for a clean start; a node
//	                                that learns of the new session calls Abandon. See package recovery
//	owner never comes back          Absent when it is no member any longer: package ownership names another owner, or the
//	                                client begins a new session
//	earlier owner never comes back  when it is no member any longer, the members recover what they had queued for it (Path.Missed)
//
// Spec: MQTT 5.0 §3.1.4 (takeover), §4.3 (delivery), §4.6 (order).
//
// Read first: message.go, then leaving.go, arriving.go and path.go.
package migration
