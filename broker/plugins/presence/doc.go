// Package presence keeps a retained message for each selected client that says whether it is online, and raises an alarm
// for clients that stay away:
//
//	$SYS/presence/CLIENTID
//
// The node of a connection writes the state at its beginning and its end (package lifecycle). Of two writes, that of the
// later connection wins. Each node also compares the states with its real connections, and repairs what no event covers: a
// restored backup, a removed node, a deleted message, a rule that was off for a time. See docs/guides/presence.md.
//
// Read first: state.go, then audit.go.
package presence
