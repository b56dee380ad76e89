package gossip

// Message is what one node sends another: a Records, a Digest or a Want.
type Message interface{ append(dst []byte) []byte }

// Records carries the newest records of a log, in the order of their numbers.
type Records struct {
	Log  Log
	Prev Seq // a replica that is complete up to here ...
	Last Seq // ... is complete up to here after this message
	// With Reset the log is sent from its beginning, and the receiver removes the records that are not
	// sent. With Merge the receiver keeps them. More is set if a further page follows.
	Reset, Merge, More bool
	Records            []Record
}

// LogMark describes one log in a digest.
type LogMark struct {
	Log    Log
	Have   Seq
	Forgot Seq    // every deletion up to here is forgotten
	Sum    uint64 // over all puts; order does not matter
	// Unstored is by how much a crash of the sender could lower Have.
	Unstored Seq
}

// Digest describes the logs of the sender. A full digest lists every log, a short one carries only the
// hash of that list.
type Digest struct {
	Hash  uint64
	Clock Clock // the latest reading of the sender
	Full  bool
	Reply bool // the digest needs no answer
	Marks []LogMark
	// Overruled, in a full digest, is the clock up to which deletions were
	// forgotten without the receiver; Accepted is the greatest such clock that
	// the sender has followed.
	Overruled, Accepted Clock
	// Floor, in a full digest, is the greatest epoch of a forgotten deletion.
	Floor uint64
}

// Want asks for the records of a log after a number.
type Want struct {
	Log   Log
	After Seq
	Merge bool // the whole log, to be merged into the sender's replica
}
