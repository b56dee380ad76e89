package logs

import (
	"bytes"
	"io"
	"sync"
	"time"
)

// flushInterval is the time between two writes. If more than maxBuffered bytes are pending, callers wait
// for the next write.
const (
	flushInterval = 10 * time.Millisecond
	maxBuffered   = 1 << 20
)

// Writer writes log lines in the background, many at a time: a system call for each line
// would cost more than the rest of a client's connection. Safe for concurrent use.
type Writer struct {
	to   io.Writer
	wake chan struct{} // capacity 1
	stop chan struct{}
	done sync.WaitGroup

	writing sync.Mutex // one write at a time, in order; before mu
	mu      sync.Mutex
	lines   []byte
	spare   []byte

	// Lines that could not be written, for example on a full disk. Guarded by writing.
	missed   int   // lines since report was last called with nil
	lastErr  error // of the last write, nil = it succeeded
	torn     bool  // the last line was written in part
	report   func(missed int, why error)
	reported bool // report was called for the missed lines
}

// NewWriter returns a Writer to to; Close stops it. report, which may be nil, is called with
// the error when a line cannot be written, and with nil and the number of missing lines
// when writing succeeds again. It may log.
func NewWriter(to io.Writer, report func(missed int, why error)) *Writer {
	w := &Writer{to: to, report: report, wake: make(chan struct{}, 1), stop: make(chan struct{})}
	w.done.Go(w.run)
	return w
}

// Write implements io.Writer for whole lines.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	w.lines = append(w.lines, p...)
	full := len(w.lines) > maxBuffered
	w.mu.Unlock()
	if full {
		w.Flush()
		return len(p), nil
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return len(p), nil
}

// Flush writes all waiting lines.
func (w *Writer) Flush() {
	w.writing.Lock()
	defer w.writing.Unlock()
	w.mu.Lock()
	lines := w.lines
	w.lines = w.spare[:0]
	w.mu.Unlock()
	if len(lines) > 0 {
		w.put(lines)
	}
	if cap(lines) > 64<<10 {
		lines = nil
	}
	w.spare = lines
}

// put writes lines, or counts those that cannot be written. Called with writing held.
func (w *Writer) put(lines []byte) {
	if w.torn {
		_, err := w.to.Write([]byte("\n"))
		w.torn = err != nil
	}
	n, err := w.to.Write(lines)
	w.lastErr = err
	if err != nil {
		w.torn = w.torn || n > 0 && lines[n-1] != '\n'
		w.missed += bytes.Count(lines[n:], []byte("\n"))
	}
}

// notify calls report when writes start to fail, and when they recover.
func (w *Writer) notify() {
	w.writing.Lock()
	missed, why := w.missed, w.lastErr
	news := missed > 0 && w.report != nil && (why == nil || !w.reported)
	if news {
		w.reported = why != nil
		if why == nil {
			w.missed = 0
		}
	}
	w.writing.Unlock()
	if news {
		w.report(missed, why)
	}
}

func (w *Writer) run() {
	for {
		select {
		case <-w.wake:
		case <-w.stop:
			w.Flush()
			return
		}
		w.Flush()
		w.notify()
		select {
		case <-time.After(flushInterval):
		case <-w.stop:
			w.Flush()
			return
		}
	}
}

// Close writes all waiting lines and stops the Writer.
func (w *Writer) Close() {
	close(w.stop)
	w.done.Wait()
}
