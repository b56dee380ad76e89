package admin

import (
	"sync/atomic"
	"time"
)

// LastError remembers the most recent error of a component, also after it has recovered, for the columns last_error
// and last_error_at of a command. The zero value has no error. Safe for concurrent use.
type LastError struct{ last atomic.Pointer[timedError] }

type timedError struct {
	text string
	at   time.Time
}

// Record remembers an error that has just occurred. It ignores "".
func (e *LastError) Record(text string) {
	if text != "" {
		e.last.Store(&timedError{text, time.Now()})
	}
}

// Cells returns the values of the two columns, which are nil if there has been no error.
func (e *LastError) Cells() (text, at any) {
	if last := e.last.Load(); last != nil {
		return last.text, last.at.Truncate(time.Second)
	}
	return nil, nil
}
