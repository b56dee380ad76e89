package target

import (
	"errors"
	"fmt"
	"iter"
	"regexp"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
)

// row is the part of a message that belongs to one of its records.
type row struct {
	number     int // from 1
	key, value Value
	hook       map[string]any
}

// shared is what the records of one message have in common.
type shared struct {
	pattern *regexp.Regexp
	match   []int
	paths   map[*jsonpath.Path]Value // or each row would scan the whole payload; nil without rows

	// During Validate:
	series map[string]int // a number for each
	points map[point]int  // the number of the row that has each
}

// point is what a time series keeps one value for.
type point struct {
	series int
	field  string
	time   int64
}

// locate adds the number of the row to an error, which may be nil.
func (r *Record) locate(err error) error {
	if err == nil || r.row == nil {
		return err
	}
	return fmt.Errorf("row %d: %w", r.row.number, err)
}

// ClaimPoint returns an error if another row of the message has the same series, field and time.
func (r *Record) ClaimPoint(series []byte, field string, t time.Time) error {
	if r.row == nil {
		return nil
	}
	if r.shared.points == nil {
		r.shared.series, r.shared.points = map[string]int{}, map[point]int{}
	}
	number, known := r.shared.series[string(series)]
	if !known {
		number = len(r.shared.series)
		r.shared.series[string(series)] = number
	}
	p := point{number, field, t.UnixNano()}
	if other, ok := r.shared.points[p]; ok && other != r.row.number {
		return fmt.Errorf("it would overwrite row %d, which has the same series and time; take a tag or the time from the row", other)
	}
	r.shared.points[p] = r.row.number
	return nil
}

// Messages returns the rows of each message in a batch.
func Messages(records []*Record) iter.Seq[[]*Record] {
	return func(yield func([]*Record) bool) {
		for rest := records; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].row != nil && rest[n].shared == rest[0].shared {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// Validate calls add for the rows of one message. If that fails, it sets Invalid in all of them and returns false; the
// caller must then discard what add has done. ErrNoValue is a failure only if all rows have it.
func Validate(rows []*Record, add func(*Record) error) bool {
	invalid := ErrNoValue
	for _, r := range rows {
		if err := add(r); !errors.Is(err, ErrNoValue) {
			if invalid = r.locate(err); invalid != nil {
				break
			}
		}
	}
	for _, r := range rows {
		r.Invalid = invalid
		if r.shared != nil {
			r.shared.series, r.shared.points = nil, nil
		}
	}
	return invalid == nil
}

// Encoder appends a record to b.
type Encoder func(b []byte, r *Record) ([]byte, error)

// Encode appends the records of the valid messages to b, and returns their number. It sets Invalid in the others.
func Encode(b []byte, records []*Record, encode Encoder) (_ []byte, valid int) {
	for rows := range Messages(records) {
		start := len(b)
		if Validate(rows, func(r *Record) error {
			more, err := encode(b, r)
			if err == nil {
				b = more
			}
			return err
		}) {
			valid += len(rows)
		} else {
			b = b[:start]
		}
	}
	return b, valid
}

// Preview returns the result of Previewer.Preview for a target that has an Encoder.
func Preview(rows []*Record, encode Encoder) (lines []string) {
	Validate(rows, func(r *Record) error {
		b, err := encode(nil, r)
		if err == nil {
			lines = append(lines, string(b))
		}
		return err
	})
	return lines
}
