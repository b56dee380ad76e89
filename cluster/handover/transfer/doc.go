// Package transfer moves a queue from one node to another: the backlog of a session (package migrator), or the entries of spools
// (package spools).
//
// The node that has the entries is their holder. The receiver fetches them page by page:
//
//	receiver                                                    holder
//	          -- Request{After: cursor} ----------------------> deletes the entries up to the cursor
//	          <---------------------------------------- Page --
//	commits the page, with Page.Through as its new cursor
//
// A request thus confirms the previous page, and may be repeated at any time. If each side commits before it speaks, every entry
// arrives once and in order, whichever node fails. Nothing arrives that the receiver has not asked for, so its disk sets the pace.
//
// The callers tell the receiver that there is a queue, store the cursor, and decide what becomes of entries that are not fetched.
//
// Read first: transfer.go.
package transfer
