package filewatch

import (
	"context"
	"log/slog"
	"time"

	"github.com/fsnotify/fsnotify"
)

const (
	debounce    = 50 * time.Millisecond  // time without changes after which files are checked
	maxDebounce = 500 * time.Millisecond // longest delay while changes keep arriving
)

// Watcher calls a check function on its own goroutine, so calls do not overlap. It runs until its context ends or it is closed.
// Safe for concurrent use, except for Follow. Only Close waits for check, so check may call the other methods.
type Watcher struct {
	check    func()
	ticker   *time.Ticker       // stopped while there is no interval
	requests chan time.Duration // see CheckAfter
	cancel   context.CancelFunc
	done     chan struct{}

	// Only for Notify.
	fs   *fsnotify.Watcher
	log  *slog.Logger
	dirs []string // watched by fs
}

// Poll returns a Watcher that calls check at an interval; 0 = only on request.
func Poll(ctx context.Context, interval time.Duration, check func()) *Watcher {
	w := &Watcher{check: check}
	w.start(ctx, interval)
	return w
}

// Notify returns a Watcher that calls check shortly after a change in the directories of Follow. It fails if the operating
// system refuses, as Linux does at fs.inotify.max_user_instances; use Poll then.
func Notify(ctx context.Context, log *slog.Logger, check func()) (*Watcher, error) {
	fs, err := fsnotify.NewWatcher()
	if err != nil {
		return nil, err
	}
	w := &Watcher{check: check, fs: fs, log: log}
	w.start(ctx, 0)
	return w, nil
}

func (w *Watcher) start(ctx context.Context, interval time.Duration) {
	ctx, w.cancel = context.WithCancel(ctx)
	w.requests = make(chan time.Duration, 16)
	w.done = make(chan struct{})
	w.ticker = time.NewTicker(time.Hour)
	w.SetInterval(interval)
	go w.run(ctx)
}

// SetInterval changes the interval of polling, counted from now; 0 stops polling.
func (w *Watcher) SetInterval(interval time.Duration) {
	if interval > 0 {
		w.ticker.Reset(interval)
	} else {
		w.ticker.Stop()
	}
}

// CheckAfter requests a check in d. The request is merged with changes and other requests, so a check that finds itself
// too early must ask again.
func (w *Watcher) CheckAfter(d time.Duration) {
	select {
	case w.requests <- d:
	default: // enough requests are waiting
	}
}

// Close stops the Watcher, and waits for a running check. It may be called more than once.
func (w *Watcher) Close() {
	w.cancel()
	<-w.done
}

// Done returns a channel that is closed when the Watcher has stopped.
func (w *Watcher) Done() <-chan struct{} { return w.done }

func (w *Watcher) run(ctx context.Context) {
	defer close(w.done)
	var events <-chan fsnotify.Event
	var failures <-chan error
	if w.fs != nil {
		defer w.fs.Close()
		events, failures = w.fs.Events, w.fs.Errors
	}
	var due <-chan time.Time // nil while no check is scheduled
	var first time.Time      // when it was first scheduled
	schedule := func(d time.Duration) {
		if due == nil {
			first = time.Now()
		}
		latest := first.Add(max(maxDebounce, d))
		due = time.After(min(d, time.Until(latest)))
	}
	for {
		select {
		case <-ctx.Done():
			return
		case _, ok := <-events: // also chmod and chown, which can make a file readable
			if !ok {
				return
			}
			schedule(debounce)
		case err, ok := <-failures:
			if !ok {
				return
			}
			w.log.Warn("watching directories failed: changes may be noticed late; checking all files", "err", err)
			schedule(debounce)
		case <-w.ticker.C:
			schedule(0)
		case d := <-w.requests:
			schedule(d)
		case <-due:
			due = nil
			w.check()
		}
	}
}
