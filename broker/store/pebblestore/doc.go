// Package pebblestore stores persistent sessions, their queues and retained messages on disk, in an embedded
// Pebble database.
//
// It knows nothing of connections, routing or the configuration file, and does not interpret
// payloads.
//
// # Keys
//
// Integers in keys have 64 bits, big endian. NAME is the length of the mountpoint as uvarint, the
// mountpoint, then the client identifier or topic.
//
//	!format, !ids, !clock      store format; reserved numbers; newest wall-clock stamp
//	!clean                     number of the last orderly Close
//	s NAME                     record of a session, with its number
//	f NAME 0 1 SHARE FILTER    subscription of a session; in NAME each byte 0 is followed by 255
//	e SESSION 0 NUMBER         packet identifier and release of an entry in flight
//	e SESSION 1 PACKETID       inbound QoS 2 identifier
//	e SESSION 2 NUMBER         entry that contains its message
//	e SESSION 3 NUMBER         entry that refers to a shared message
//	m MESSAGE                  shared message with its first reference count
//	n MESSAGE                  reference count of a shared message, if it has changed
//	q SESSION                  summary of a queue: number and size of its entries
//	r NAME                     retained message, or a reference to a shared message
//	z SESSION                  deleted session whose references are still counted
//	z 0                        the summaries are valid
//
// A session that is deleted and created again gets a new number. So no old entry can appear in it,
// and one range tombstone deletes all entries. Another one deletes the subscriptions. They have the
// order of the sessions, so that both are read in one pass.
//
// # Shared messages
//
// If one Batch refers to a message once, the message is stored inside its entry. If several Append
// or PutRetained changes of a Batch have the same *mqtt.Message, it is stored once, with a
// reference count. The count changes in the same commit as the entries that refer to the message.
// So it is correct after a crash, and the commit that removes the last reference deletes the
// message.
//
// DeleteSession does not release references to shared messages at once. Later commits release a
// limited number each, and more if writers would outpace them (reclaim.go). The key z survives a crash, so that this continues afterwards.
//
// # Summaries
//
// A start reads the summaries instead of the queues. A summary counts the entries up to a number, and changes in the
// same commit as they do. Only the queue of a client that consumes its messages has entries above that number, and
// not many, so that such a client causes no writes of its summary (tally.go).
//
// Earlier versions ignore summaries and can use the same store, also as replicas. They delete the key z 0 with their
// first commit. Open then counts all queues again (summary.go).
//
// # Commits
//
// One goroutine, the committer, owns all numbers and counts. It takes the waiting batches, up to 16 MB, as one
// group, computes their joint effect, and applies it as one write. A message that was appended and
// completed in the same group is not written at all. A second goroutine, the finisher, waits for
// the disk and calls the done functions in the order of Commit. Meanwhile the committer works on
// the next group. If that does not slow down the publishers, it pauses between groups (pace.go).
//
// Changes that only record the progress of messages, and that no caller waits for, are gathered for
// some milliseconds. Commit does not block. While more than Options.MaxWaiting bytes are queued the
// store is Busy, and callers that wait for a commit add nothing more.
//
// Changes that no caller waits for are synced within a second. With Options.Sync off this applies
// to all changes. kill -9 or a power failure may lose that second. The log has the batches in
// order, so only the newest batches are lost, and never a part of a batch.
//
// # Failure
//
// A write that lacks disk space or a file descriptor waits and is repeated, and commits wait with it.
//
// The store fails after any other error of a write, after any error of a sync, and when it finds
// unreadable data. Every commit in progress and every later one then gets that error. Whether the
// batches in progress were committed is known only after the store is opened again.
//
// The queues of a failed store can still be read. It no longer writes to the disk: pebble would
// retry the same table without a pause, and would end the process after an error of its manifest.
// Close does not wait for operations of pebble that can never end.
//
// Open refuses a directory that is damaged, locked, or written by a newer version, and returns the
// reason. It tells a write-ahead log that has lost commits from one with a torn last write by the
// file LUNEMQ-SYNCED (synced.go, wal.go).
//
// # Repair
//
// Scrub verifies an open store. A snapshot is verified by its sender and by its receiver (scrub.go, snapshot.go).
// Check reads a store that is not open. Salvage reads its files without Pebble's database, keeps the
// newest readable version of each key, and deletes records that refer to lost ones (repair.go).
//
// Read first: commit.go, then plan.go and write.go.
package pebblestore
