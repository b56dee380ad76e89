package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// ErrNoMemory is wrapped by the errors of Reserve. The HTTP status is then 429.
var ErrNoMemory = errors.New("not enough memory for this request")

type memoryKey struct{}

// WithMemory returns the context for a request whose memory is charged to hold; nil = it is the operator's, and unlimited. The
// caller closes hold when the answer has been sent.
func WithMemory(ctx context.Context, hold *ledger.Hold) context.Context {
	return context.WithValue(ctx, memoryKey{}, hold)
}

// Memory returns the argument of WithMemory, or nil.
func Memory(ctx context.Context) *ledger.Hold {
	hold, _ := ctx.Value(memoryKey{}).(*ledger.Hold)
	return hold
}

// Reserve reserves bytes until the end of a request. A command with Confine calls it, or Table.Append, for all that grows with
// its arguments or with the data.
func Reserve(ctx context.Context, bytes int64) error {
	if err := Memory(ctx).Reserve(bytes); err != nil {
		return fmt.Errorf("%w: %w; send smaller or fewer requests at a time, use --limit, or raise memory_limit", ErrNoMemory, err)
	}
	return nil
}

// CellBytes is the memory of a table's cell without its text.
const CellBytes = 64

// Append adds rows, or returns the error of Reserve.
func (t *Table) Append(ctx context.Context, rows ...[]any) error {
	err := reserveRows(ctx, rows)
	if err == nil {
		t.Rows = append(t.Rows, rows...)
	}
	return err
}

func reserveRows(ctx context.Context, rows [][]any) error {
	if !LimitsRows(ctx) {
		return nil
	}
	return ReserveRows(ctx, rowBytes(rows))
}

// rowsKey is the context key for the bytes that the rows of an operator's command may still have, an *atomic.Int64.
type rowsKey struct{}

// limitRows returns the context for a call. Tenants decide how large the operator's tables are, so with tenants their rows are limited too.
func (r *Registry) limitRows(ctx context.Context, c *Call) context.Context {
	if Memory(ctx) != nil || r.operatorLimit() == 0 || c.Changes() || c.Command.Streams {
		return ctx
	}
	left := new(atomic.Int64)
	left.Store(r.operatorLimit())
	return context.WithValue(ctx, rowsKey{}, left)
}

// operatorLimit returns the bytes that the rows of an operator's answer may have in memory; 0 = unlimited.
func (r *Registry) operatorLimit() int64 {
	if r.Memory == nil || r.HasTenants == nil || !r.HasTenants() {
		return 0
	}
	return r.Memory.Capacity()
}

// errAnswerTooLarge is no ErrNoMemory, because repeating the request does not help.
var errAnswerTooLarge = errors.New("in a broker with tenants, the size of an answer is limited; " +
	"select fewer rows or columns, use --limit, or raise memory_limit")

// LimitsRows reports whether ReserveRows can fail.
func LimitsRows(ctx context.Context) bool { return Memory(ctx) != nil || ctx.Value(rowsKey{}) != nil }

// ReserveRows is Reserve for the rows of an answer, and also limits those of the operator. A negative amount releases memory.
func ReserveRows(ctx context.Context, bytes int64) error {
	if left, is := ctx.Value(rowsKey{}).(*atomic.Int64); is && left.Add(-bytes) < 0 {
		return errAnswerTooLarge
	}
	if bytes < 0 {
		Memory(ctx).Release(-bytes)
		return nil
	}
	return Reserve(ctx, bytes)
}

func rowBytes(rows [][]any) (bytes int64) {
	for _, row := range rows {
		for _, v := range row {
			bytes += CellBytes + int64(len(cell(v)))
		}
	}
	return bytes
}

// TransferBytes estimates the memory in which a result is encoded for another node, and that in which that node decodes it.
func TransferBytes(r Result) int64 {
	const copies = 3
	var bytes int64
	switch r := r.(type) {
	case Table:
		bytes = rowBytes(r.Rows)
		if r.Order != nil {
			bytes += rowBytes(r.Order.Keys)
		}
	case Text:
		bytes = int64(len(r))
	case Alert:
		for _, line := range r {
			bytes += int64(len(line))
		}
	}
	return copies * bytes
}

// EscapedLen returns an upper bound for the bytes of a text in JSON and in a text table.
func EscapedLen(text string) int64 {
	n := int64(len(text))
	for _, r := range text {
		switch {
		case r == '"' || r == '\\' || r == '\n':
			n++
		case r < ' ' || r > '~' || r == '<' || r == '>' || r == '&':
			n += 5
		}
	}
	return n
}

// ReserveOutput reserves the buffers in which a result is formatted. padded is set for WriteText, which makes each cell as
// wide as the widest one of its column. A command that changes something calls it before the change, unless its answer is short.
func ReserveOutput(ctx context.Context, r Result, padded bool) error {
	if Memory(ctx) == nil {
		return nil
	}
	const copies = 3
	var bytes int64
	switch r := r.(type) {
	case Table:
		bytes = r.formattedBytes(padded)
	case Text:
		bytes = EscapedLen(string(r))
	case Alert:
		for _, line := range r {
			bytes += EscapedLen(line)
		}
	}
	return Reserve(ctx, copies*bytes)
}

// CheckOutput is ReserveOutput for any caller. Rows may share a long value, and need much more when they are formatted. So in a broker
// with tenants, the operator's table may then have half the capacity of Registry.Memory.
func (r *Registry) CheckOutput(ctx context.Context, result Result, text bool) error {
	t, isTable := result.(Table)
	if limit := r.operatorLimit() / 2; isTable && limit > 0 && Memory(ctx) == nil && t.exceeds(limit, text) {
		return errAnswerTooLarge
	}
	return ReserveOutput(ctx, result, text)
}

// exceeds reports whether a table has more than about limit bytes as JSON, or as text, whose cells are shortened and padded.
func (t Table) exceeds(limit int64, text bool) bool {
	var bytes int64
	widest := make([]int64, len(t.Columns))
	for _, row := range t.Rows {
		for i, v := range row[:min(len(row), len(t.Columns))] {
			value, name := cell(v), t.Columns[i]
			if text {
				value, name = value[:min(len(value), maxCell)], ""
			}
			n := EscapedLen(value) + int64(len(name))
			bytes, widest[i] = bytes+n, max(widest[i], n)
		}
		if bytes > limit {
			return true
		}
	}
	var width int64
	for _, n := range widest {
		width, text = width+n, text && n <= maxPadded
	}
	return text && width*int64(len(t.Rows)) > limit
}

func (t Table) formattedBytes(padded bool) int64 {
	const punctuation, borderLines = 8, 4
	var bytes, width int64
	lines := int64(len(t.Rows) + borderLines)
	for i, name := range t.Columns {
		var widest int64
		for _, row := range t.Rows {
			if i >= len(row) {
				continue
			}
			if list, is := row[i].(Lines); is {
				lines += int64(len(list))
			}
			n := EscapedLen(cell(row[i])) + int64(len(name)) + punctuation
			bytes, widest = bytes+n, max(widest, n)
		}
		width += widest
	}
	if padded {
		return lines * width
	}
	return bytes
}

// Abbreviate replaces the middle of a text with "..." if it has more than limit bytes, for messages that quote a request.
func Abbreviate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit/2]+"..."+text[len(text)-limit/2:], "")
}

var repeatCount = regexp.MustCompile(`[{,]\d+,?}`)

// parsedBytes estimates the memory of the words and flags of a call, which may be queries and regular expressions.
func (c *Call) parsedBytes() (bytes int64) {
	const perByte, perUnicodeClass, maxRepeat = 256, 32 << 10, 1000
	texts := []string{strings.Join(c.Words, " ")}
	for _, o := range c.Options {
		texts = append(texts, o.Value)
	}
	for _, text := range texts {
		repeat := 1
		for _, count := range repeatCount.FindAllString(text, -1) {
			n, _ := strconv.Atoi(strings.Trim(count, "{,}"))
			repeat = min(repeat*min(max(n, 1), maxRepeat), maxRepeat)
		}
		bytes += perByte*int64(len(text))*int64(repeat) + perUnicodeClass*int64(strings.Count(strings.ToLower(text), `\p`))
	}
	return bytes
}

// forwardedMemory returns the hold for a call of another node. That does not say who has asked, so a call that a tenant's key could
// have made is charged to its mountpoint.
func (r *Registry) forwardedMemory(c *Call) *ledger.Hold {
	if c.help {
		return nil
	}
	flag, _ := c.Flag("mountpoint")
	mountpoint := cmp.Or(c.Arg("mountpoint"), flag)
	if c.Command.Confine == nil || mountpoint == "" {
		return nil
	}
	return r.Memory.Hold(ledger.Mountpoint(mountpoint))
}
