package stream

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// position is how far a stream has been read. Its numbers are those of entries, which are arrival times in nanoseconds
// since 1970.
type position struct {
	// Last has the number up to which each partition has been read, by its ID.
	Last map[uint64]uint64 `json:",omitempty"`
	// Start takes the place of Last for any other partition.
	Start uint64 `json:",omitempty"`
	// began is when the reader first started. What was removed before that is not a gap.
	began uint64
	// unacked has the numbers up to Last that the client has not acknowledged, ascending, by partition. Clones share it.
	unacked map[uint64][]uint64
}

func newPosition(start uint64, now time.Time) position {
	return position{Last: map[uint64]uint64{}, Start: start, began: nanos(now)}
}

// after returns the number up to which a partition has been read.
func (p *position) after(partition uint64) uint64 {
	if n, known := p.Last[partition]; known {
		return n
	}
	return p.Start
}

// advance moves the position in a partition up to a number, and reports whether that has changed anything.
func (p *position) advance(partition, number uint64) bool {
	if n, known := p.Last[partition]; known && n >= number {
		return false
	}
	p.Last[partition] = number
	return true
}

// misses reports whether the removal of a partition's entries up to a number has left a gap.
func (p *position) misses(partition, removed uint64) bool {
	n, known := p.Last[partition]
	return known && removed > n || !known && removed > max(p.Start, p.began)
}

func (p position) clone() position {
	p.Last = maps.Clone(p.Last)
	return p
}

// rewound returns the position before the first unacknowledged entry of each partition.
func (p position) rewound() position {
	p = p.clone()
	for id := range p.Last {
		p.Last[id] = p.skip(id, 0)
	}
	p.unacked = nil
	return p
}

// unackedAfter returns the unacknowledged entries of a partition above a number.
func (p *position) unackedAfter(partition, number uint64) []uint64 {
	i, _ := slices.BinarySearch(p.unacked[partition], number+1)
	return p.unacked[partition][i:]
}

// skip returns the end of the acknowledged entries that directly follow a number, or that number.
func (p *position) skip(partition, number uint64) uint64 {
	if rest := p.unackedAfter(partition, number); len(rest) > 0 {
		return rest[0] - 1
	}
	return max(number, p.Last[partition])
}

// manyPartitions is the size of a position from which it is pruned.
const manyPartitions = 64

// prune forgets partitions whose entries have expired, so that a position does not grow with each node that is replaced.
func (p *position) prune(expired uint64) {
	if len(p.Last) > manyPartitions {
		maps.DeleteFunc(p.Last, func(_, number uint64) bool { return number < expired })
		maps.DeleteFunc(p.unacked, func(id uint64, _ []uint64) bool { return p.Last[id] == 0 })
		p.Start, p.began = max(p.Start, expired), max(p.began, expired)
	}
}

// positionVersion begins a stored position. Start, began, and the pairs of Last follow, with 8 bytes for each number. Further pairs
// of a partition have the number before each unacknowledged entry. They descend, so the last pair alone is a position that loses nothing.
const positionVersion = 1

func (p *position) encode() []byte {
	b := append(make([]byte, 0, 17+16*len(p.Last)), positionVersion)
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, p.Start), p.began)
	for _, id := range slices.Sorted(maps.Keys(p.Last)) {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id), p.Last[id])
		for _, number := range slices.Backward(p.unacked[id]) {
			b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id), number-1)
		}
	}
	return b
}

func decodePosition(b []byte) (p position, ok bool) {
	if len(b) < 17 || b[0] != positionVersion || len(b)%16 != 1 {
		return p, false
	}
	p = position{Last: map[uint64]uint64{}, Start: binary.BigEndian.Uint64(b[1:]), began: binary.BigEndian.Uint64(b[9:])}
	p.unacked = map[uint64][]uint64{}
	for b = b[17:]; len(b) > 0; b = b[16:] {
		if id, number := binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]); !p.advance(id, number) {
			p.unacked[id] = append(p.unacked[id], number+1)
		}
	}
	for _, list := range p.unacked {
		slices.Reverse(list)
	}
	return p, true
}

// nanos returns a time in nanoseconds since 1970, within the range of that.
func nanos(t time.Time) uint64 { return uint64(max(t.Sub(time.Unix(0, 0)), 0)) }

// latest is the result of parseTime for the word latest.
const latest = math.MaxUint64

// parseTime reads a point in a stream, and returns it in nanoseconds since 1970.
func parseTime(text string, now time.Time) (uint64, error) {
	switch text {
	case "earliest":
		return 0, nil
	case "latest":
		return latest, nil
	}
	if micros, err := strconv.ParseUint(text, 10, 64); err == nil && micros <= math.MaxInt64/1000 {
		return micros * 1000, nil
	}
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return nanos(t), nil
	}
	if age, ok := parseAge(text); ok {
		return nanos(now.Add(-age)), nil
	}
	return 0, fmt.Errorf("%.64q is not a position: use earliest, latest, an age such as -90s, -15m, -2h or -7d, "+
		"microseconds since 1970, or a time such as 2026-01-31T08:00:00Z", text)
}

// parseAge reads a negative duration, which may also have the units min and d of the configuration.
func parseAge(text string) (time.Duration, bool) {
	text, negative := strings.CutPrefix(text, "-")
	if days, is := strings.CutSuffix(text, "d"); is {
		n, err := strconv.ParseUint(days, 10, 16)
		return time.Duration(n) * 24 * time.Hour, negative && err == nil
	}
	age, err := time.ParseDuration(strings.Replace(text, "min", "m", 1))
	return age, negative && err == nil && age >= 0
}
