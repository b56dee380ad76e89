// Package records connects the shared records of a machine (package broker/shared) with those of the other members and
// with the directory, which orders their changes.
// It raises the alarm about outdated records, and makes a node catch up before its link carries messages.
// It also has the other calls that must not wait for that: pings, with or without a commit.
// A node that has failed over has no records of its own: it uses those
// of the machine on which it runs, and counts as unreachable here.
//
// Read first: records.go.
package records
