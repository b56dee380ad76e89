package target

import (
	"context"
	"fmt"

	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// Driver makes the targets of one kind. Immutable.
type Driver struct {
	// Name is the kind of target in errors, metrics and sink show: "postgres".
	Name string
	// Example is a typical URL.
	Example string
	// Accepts reports whether a sink is for this driver, usually by the scheme of its URL.
	Accepts func(c *Config) bool
	// Settings are those settings with the tag driver that apply to this driver, by the first word of their keys.
	Settings []string
	// New checks the settings and returns a target that is not connected. It neither blocks nor allocates anything
	// that needs Close. An error is an *Error.
	New func(c *Config) (Target, error)
}

// Target writes records to a database or service. It is used by one goroutine at a time. After any error it can be
// used again, and then reconnects.
type Target interface {
	// Connect connects, logs in, and checks that the target fits the settings. It writes no record. While the target is
	// connected it returns at once; an idle sink calls it every few seconds.
	Connect(ctx context.Context) error
	// Write validates records and sends the valid ones in order. It is called after a successful Connect, with at least
	// one record. It sets Record.Invalid in each record that it leaves out, and leaves out all rows of a message or none
	// (see Validate). A nil result confirms all others.
	//
	// The error is a *Rejection if the target has refused the data of one or more records. Any other error concerns the
	// target as a whole. After an error, records may have been stored or not; those that are known to be stored have
	// Record.Confirmed set.
	Write(ctx context.Context, records []*Record) error
	// Close closes the connections. The target can connect again afterwards.
	Close()
}

// Warner is a Target that knows of risks for the data, for doctor.
type Warner interface {
	// Warnings is called after a successful Connect.
	Warnings() []*Error
}

// Replayer is a Target that keeps what it has written, to repeat it after a reconnect.
type Replayer interface {
	// SetMemory is called before Connect with the charge for that data. The caller closes it.
	SetMemory(*ledger.Hold)
}

// Previewer is a Target that can show what it would write, for sink test.
type Previewer interface {
	// Preview is like Write for the rows of one message, but stores nothing, and returns a text for each row. It connects
	// by itself. If that fails, it may return texts together with the error.
	Preview(ctx context.Context, rows []*Record) ([]string, error)
}

// Rejection is the error of a target that has refused the data of a batch.
type Rejection struct {
	Err error
	// Ambiguous is set if a fault of the target may give the same answer for good data.
	Ambiguous bool
	// Divisible is set if the write was too large, so that the rows of one message may be accepted in parts.
	Divisible bool
}

// Error returns the text of Err.
func (e *Rejection) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *Rejection) Unwrap() error { return e.Err }

// Error is a problem that the operator can fix.
type Error struct {
	Setting string // the full name of the setting that it concerns
	Text    string
	Remedy  string
	// Suspect is set if some servers also give this answer for one message that they cannot process. If it persists, the sink
	// treats it as an ambiguous Rejection from time to time.
	Suspect bool
}

// Error returns "SETTING: TEXT; REMEDY".
func (e *Error) Error() string { return e.Setting + ": " + e.Text + "; " + e.Remedy }

// Errorf returns an Error about a setting of the sink, such as "table".
func (c *Config) Errorf(setting, remedy, format string, args ...any) *Error {
	return &Error{Setting: c.Key(setting), Text: fmt.Sprintf(format, args...), Remedy: remedy}
}
