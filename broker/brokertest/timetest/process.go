package timetest

import (
	"os"
	"time"
)

// exitTimeout is how long a process may take to exit after a signal.
const exitTimeout = time.Minute

// KillLater kills a process that was asked to exit, unless the returned function is called within a minute. Without it, a server that
// hangs in its shutdown blocks the test that waits for it.
func KillLater(p *os.Process) (cancel func() bool) {
	return time.AfterFunc(exitTimeout, func() { _ = p.Kill() }).Stop
}
