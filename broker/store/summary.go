package store

// Summary describes the queue of a session without its messages. A store keeps it up to date, so that a broker need
// not read the queues when it starts.
type Summary struct {
	Messages int // number of entries, including those in flight
	Bytes    int // sum of their mqtt.Message.Size
	// Last is at least the number of the newest entry. It may be that of one that is completed; 0 = no entries.
	Last    uint64
	Sent    uint64   // number of the newest entry that has a packet identifier, 0 = none
	Inbound []uint16 // inbound QoS 2 packet identifiers, in no order
}

// Summarize reads a whole queue and returns its summary. That is nil for a queue without entries and inbound
// identifiers.
func Summarize(queue QueueReader) (*Summary, error) {
	var s Summary
	inbound, err := queue(func(e Entry) bool {
		s.Messages, s.Bytes, s.Last = s.Messages+1, s.Bytes+e.Message.Size(), e.Number
		if e.PacketID != 0 {
			s.Sent = e.Number
		}
		return true
	})
	if err != nil || s.Messages == 0 && len(inbound) == 0 {
		return nil, err
	}
	s.Inbound = inbound
	return &s, nil
}
