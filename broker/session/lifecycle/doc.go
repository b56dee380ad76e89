// Package lifecycle reports the beginning and the end of each connection to plugins, in order, and also after a crash.
//
// Like a will, a connection has a record in the store of its node. The record is committed before anybody learns of the
// connection, and deleted once everybody has learned of its end. So the next incarnation of the node, on whichever machine,
// reports each record that it finds as a lost connection.
//
//	who is told        the record is committed                 it stays until
//	an Observer        with those of other recent connections  the commit that publishes the messages
//	disconnect hooks   before the client gets its session      the hooks have run, see hook.Disconnect.Hold
//
// Unlike that of a will, the record belongs to one connection and is never replaced by the next. Without observers and
// such hooks there are no records.
//
// Read first: journal.go, then publish.go.
package lifecycle
