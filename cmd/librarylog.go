package cmd

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lunemq/lunemq/telemetry/logs"
)

// Limits of libraryLog: the lines at once, after which one a minute follows, and the bytes of each.
const (
	libraryLines     = 100
	libraryLineBytes = 2000
)

// libraryLog is the output of the standard logger. Libraries write to it what remote servers can cause at will: net/http, for
// example, quotes each response that it has not asked for. Safe for concurrent use.
type libraryLog struct {
	to    io.Writer
	limit logs.Limit
}

// Write takes one line. It never fails.
func (l *libraryLog) Write(p []byte) (int, error) {
	line := logs.Shorten(strings.TrimSuffix(string(p), "\n"), libraryLineBytes)
	l.limit.Log(libraryLines, time.Minute, func(notLogged int64) {
		if notLogged > 0 {
			line += fmt.Sprintf(" (%d earlier lines of libraries are omitted)", notLogged)
		}
		fmt.Fprintln(l.to, line)
	})
	return len(p), nil
}
