package format

import (
	"encoding/binary"

	"github.com/lunemq/lunemq/cluster/membership"
)

// The first letters of the names of the cluster's records in the store, with the package that writes each.
const (
	Identity           = "i" // recovery: the member that has written the others
	GossipRecord       = "g" // table
	GossipPage         = "j" // table
	GossipMarks        = "G" // table
	IncarnationRecords = "h" // table
	IncarnationMarks   = "H" // table
	Backup             = "B" // routes: the store was restored from a backup
	BackupEntry        = "b" // routes: a retained message of that backup, which the cluster may have replaced or deleted since
	Lease              = "l" // lease: what the next incarnation has to wait for
	Members            = "M" // members: the latest membership.Directory.Export
	Restored           = "A" // members: the number of members at the time of the restored backup, and the time of the restore
	LinkMark           = "m" // peer: up to which number another node's messages are stored
	Peer               = "p" // peer: the store has a handoff queue for a node
	Joining            = "J" // recovery: the other members may not know this one yet; package sessions deletes it
	Learner            = "L" // recovery: this member counts in no quorum yet
	Migration          = "t" // migrator: a migration.Record
	Draft              = "T" // migrator: the session is on its way here, and incomplete
	NextOwnership      = "v" // migrator: the ownership record of a session that is on its way here
	Former             = "u" // migrator: the subscriptions of a session that has left
	Segments           = "s" // migrator: the parts of a session's queue that earlier owners still store
	Drain              = "x" // recovery: the subscriptions of a session that was replaced
	Removal            = "D" // recovery: subscriptions of a removed node, until its handoff queue is empty
	Cursor             = "c" // spools: a parcel has arrived here, and its holder may not know that
)

// OfMember returns the letters of records that are valid only for the member that wrote them.
func OfMember() []string {
	return []string{GossipRecord, GossipPage, GossipMarks, Lease, Members, Restored, LinkMark, Peer,
		Migration, NextOwnership, Former, Segments, Drain, Removal, Cursor}
}

// NodeName returns the beginning of the name of a record about a node.
func NodeName(letter string, n membership.Node) string {
	return string(binary.BigEndian.AppendUint64([]byte(letter), uint64(n)))
}
