package gossip

// Marks is the state of a log beside its records.
type Marks struct {
	Have   Seq // everything up to here has been applied
	Forgot Seq // deletions up to here are no longer kept
	// Overruled is set in the marks of a member that was away for too long:
	// deletions up to this clock were forgotten without it.
	Overruled Clock
	// Floor is the greatest epoch of a forgotten deletion, in the marks of this
	// node's own durable log.
	Floor uint64
}

// Version is the record that one log has of a shared key.
type Version struct {
	Log Log
	Record
}

// Storage keeps the own logs and the replicas of other nodes' logs. A Table calls it with no lock but the caller's own.
// The next call sees each change. The storage decides when changes reach the disk, but keeps their order, also between
// a Mark and earlier records. Methods may read from disk and must not wait for another node.
type Storage interface {
	// Logs returns the marks of every log that has any.
	Logs() map[Log]Marks
	// Mark sets the marks of a log.
	Mark(l Log, m Marks)
	// Get returns the record of a key in a log.
	Get(l Log, k Kind, key string) (Record, bool)
	// Versions appends the records of a shared key in all logs to dst, in no order. Its cost must not depend on the
	// number of logs.
	Versions(dst []Version, k Kind, key string) []Version
	// Put adds a record in place of the one its key has. Its number is the greatest of the log, unless
	// the log is being sent again.
	Put(l Log, r Record)
	// Remove removes the record of a key.
	Remove(l Log, k Kind, key string)
	// After calls f with the records of a log after a number, in the order of
	// their numbers, until f returns false. f changes nothing.
	After(l Log, after Seq, f func(Record) bool)
	// Clear removes a log and its marks.
	Clear(l Log)
}
