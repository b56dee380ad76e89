package session

import (
	"fmt"
	"math"

	"github.com/lunemq/lunemq/conf/value"
)

// QueueSize is the value of max_queue_bytes: a value.ByteSize, or AutoQueueSize. 0 is unlimited.
type QueueSize int64

// AutoQueueSize, written auto, limits a queue in memory to 64 MB, and one that continues in the store to 1 GB.
const AutoQueueSize QueueSize = -1

// Bytes returns the limits for a queue that is in memory and for one that continues in the store. 0 is unlimited.
func (q QueueSize) Bytes() (memory, stored int) {
	if q == AutoQueueSize {
		return int(64 * value.MB), int(value.GB)
	}
	n := int(min(q, math.MaxInt))
	return n, n
}

// UnmarshalText parses the written form.
func (q *QueueSize) UnmarshalText(text []byte) error {
	if string(text) == "auto" {
		*q = AutoQueueSize
		return nil
	}
	var size value.ByteSize
	if err := size.UnmarshalText(text); err != nil {
		return fmt.Errorf("%w, or auto", err)
	}
	*q = QueueSize(size)
	return nil
}

// MarshalText returns the written form.
func (q QueueSize) MarshalText() ([]byte, error) {
	if q == AutoQueueSize {
		return []byte("auto"), nil
	}
	return value.ByteSize(q).MarshalText()
}
