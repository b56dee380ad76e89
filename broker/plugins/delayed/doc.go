// Package delayed publishes messages later: one to $delayed/SECONDS/TOPIC is stored, and published to TOPIC when it is
// due. The topic names are those of EMQX.
//
// The messages are kept in a spool.Schedule of the node that has received them. So they are stored in the publisher's
// commit, fail over with that node, and move when it leaves. The core authorizes them as messages to TOPIC.
//
// Read first: plugin.go.
package delayed
