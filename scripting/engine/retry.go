package engine

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// retryInterval is the time between attempts to load a script that failed to initialise. It may
// need a server that is not up yet, for example after a power failure.
const retryInterval = 10 * time.Second

// retryableError marks an initialisation error that may be caused by an unavailable server.
type retryableError struct{ error }

// Unwrap returns the cause.
func (a retryableError) Unwrap() error { return a.error }

// scheduleRetryLocked arms the retry timer if a script has failed with a retryableError.
func (e *Engine) scheduleRetryLocked() {
	waits := slices.ContainsFunc(*e.scripts.Load(), func(s *Script) bool {
		_, ok := s.failed.(retryableError)
		return ok
	})
	e.retry.Stop()
	if waits {
		e.retry.Reset(retryInterval)
	}
}

// withPosition prefixes a limit error with the file and line. It returns other errors unchanged.
func withPosition(err error) error {
	var limit *sandbox.LimitError
	if at := sandbox.ErrorPosition(err); at.Line > 0 && errors.As(err, &limit) {
		return fmt.Errorf("%s:%d: %w", at.File, at.Line, err)
	}
	return err
}
