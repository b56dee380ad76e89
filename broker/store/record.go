package store

import (
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// InternalMountpoint is the mountpoint of the broker's own records. They are stored among sessions and
// retained messages. No listener uses this mountpoint.
const InternalMountpoint = "\x00own"

// SpoolPrefix begins the names of the sessions and records of InternalMountpoint that belong to spools. They hold
// messages of clients, so unlike the data of the cluster they stay when a node rejoins or is restored from a backup.
const SpoolPrefix = "Q"

// IsSpool reports whether a session is a spool.
func IsSpool(key mqtt.SessionKey) bool {
	return key.Mountpoint == InternalMountpoint && strings.HasPrefix(key.ClientID, SpoolPrefix)
}

// BacklogPrefix begins the names of the sessions and records of InternalMountpoint that hold the backlog of a session
// that has migrated to another node, or ended. Like spools, they stay when a node rejoins or is restored from a backup.
const BacklogPrefix = "R"

// IsBacklog reports whether a session holds the backlog of a session that has migrated or ended.
func IsBacklog(key mqtt.SessionKey) bool {
	return key.Mountpoint == InternalMountpoint && strings.HasPrefix(key.ClientID, BacklogPrefix)
}

// IsHandoffQueue reports whether a session holds messages for another node.
func IsHandoffQueue(key mqtt.SessionKey) bool {
	return key.Mountpoint == InternalMountpoint && !IsSpool(key) && !IsBacklog(key)
}

// Beginnings of the names of other records.
const (
	WillPrefix         = "W"        // the will of a connected client, or one that is due and has to wait
	ConnectionPrefix   = "C"        // a connection whose end has to be reported
	EndedPrefix        = "E"        // the backlog of a session that has ended, until its share groups have their messages
	PluginStatePrefix  = "P"        // broker.Host.SaveState
	PluginRecordPrefix = "K"        // broker.Host.SaveRecords
	ImportedRecord     = "imported" // the store was created by lunemq import
)

// IsRestored reports whether a record stays when its store is restored from a backup. The others describe the node's
// exchanges with other nodes and brokers, which have gone on since.
func IsRestored(record string) bool {
	for _, prefix := range [...]string{SpoolPrefix, BacklogPrefix, WillPrefix, EndedPrefix, PluginStatePrefix, PluginRecordPrefix, ImportedRecord} {
		if strings.HasPrefix(record, prefix) {
			return true
		}
	}
	return false
}

// PutRecord adds a record of the broker itself to the batch. Records are stored as retained messages of
// InternalMountpoint, and read with Reader.Records.
func (b *Batch) PutRecord(name string, value []byte) {
	if len(value) == 0 {
		value = []byte{0} // a retained message is not empty
	}
	b.Add(Op{Kind: PutRetained, Lazy: true, Message: &mqtt.Message{Mountpoint: InternalMountpoint, Topic: name, Payload: value}})
}

// PinRecord is PutRecord for a small record without which the rest of the batch would be wrong. It is stored
// even if the disk is nearly full, and only together with the rest.
func (b *Batch) PinRecord(name string, value []byte) {
	b.PutRecord(name, value)
	op := &b.Ops[len(b.Ops)-1]
	op.Lazy, op.Replaces = false, true
}

// DropRecord adds the deletion of a record of the broker itself.
func (b *Batch) DropRecord(name string) {
	b.Add(Op{Kind: DropRetained, Lazy: true, Message: &mqtt.Message{Mountpoint: InternalMountpoint, Topic: name}})
}

// ReadRecord returns a copy of the record of the broker itself with this name, or nil if there is none.
func ReadRecord(r Reader, name string) (value []byte, err error) {
	err = r.Records(name, func(found string, v []byte) bool {
		if found == name {
			value = append([]byte(nil), v...)
		}
		return value == nil
	})
	return value, err
}
