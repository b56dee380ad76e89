package admin

import (
	"context"
	"errors"
	"io"
	"strings"
)

// Result is the answer of a command: a Table, a Text, an Alert or a Stream.
type Result interface {
	// Type returns "table", "text", "alert" or "stream".
	Type() string
}

// Table has rows with named columns. A cell is a string, bool, integer, float, time.Time or Lines,
// or nil for a missing value.
type Table struct {
	Columns []string
	Rows    [][]any
	Note    string // a line for the operator below the table, "" = none
	Failed  bool   // a check has found a problem: lunemq-admin exits with 1
	Order   *Order // nil = rows are grouped by node; always nil in results of Registry.Execute

	shape shape // set by Registry.Execute
}

// shape says what the rows of a table are, so that they can be presented in a more readable way.
type shape uint8

const (
	shapeRecords    shape = iota
	shapeStatistics       // a name and a value, after the node if there are several
	shapeTexts            // a node and the Text that it has returned
)

// Lines is a cell with several lines. A text table shows them below each other. With --json they are an array,
// and in VerneMQ's format one string with a newline after each line.
type Lines []string

// String returns the lines with a newline after each.
func (l Lines) String() string {
	if len(l) == 0 {
		return ""
	}
	return strings.Join(l, "\n") + "\n"
}

// Text is a text that is printed unchanged.
type Text string

// Alert is an error message for the operator, in lines.
type Alert []string

// Stream is a continuous answer. It lasts until its source ends or the reader disconnects.
type Stream struct {
	// File is the name of the file in which the caller stores the output, or "-" for its standard
	// output. "" means lines that the caller prints.
	File string
	// MediaType is that of the file; "" = application/octet-stream.
	MediaType string
	// Size is the length of the file in bytes, or 0 if it is not known in advance.
	Size int
	// Run writes the output and returns soon after ctx has ended. Each Write is sent immediately.
	// Without File it contains whole lines. With File the first Write is the file's header, which
	// is the same on all nodes. The operator sees the returned error at the end.
	Run func(ctx context.Context, w io.Writer) error
	// Note returns a message for the operator in the format of File. It is nil if the format has no
	// messages.
	Note func(text string) []byte
}

// ErrIncomplete is wrapped by an error of Stream.Run after which the file lacks data. lunemq-admin then exits with 1.
var ErrIncomplete = errors.New("the output is incomplete")

// Done is the result of successful commands without output.
const Done Text = "Done"

// Type returns "table".
func (Table) Type() string { return "table" }

// Type returns "text".
func (Text) Type() string { return "text" }

// Type returns "alert".
func (Alert) Type() string { return "alert" }

// Type returns "stream".
func (Stream) Type() string { return "stream" }
