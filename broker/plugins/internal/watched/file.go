package watched

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/filestamp"
	"github.com/lunemq/lunemq/conf/filewatch"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Deps has what a File needs from the broker. Alarms may be nil.
type Deps struct {
	Log     *slog.Logger
	Reloads *metric.Counter // successful reloads, without the first reading
	Errors  *metric.Counter // failed reloads
	Alarms  *alarm.List     // for a file that is invalid
}

// Discard returns dependencies that report nothing, for checking a file.
func Discard() Deps {
	return Deps{Log: slog.New(slog.DiscardHandler), Reloads: new(metric.Counter), Errors: new(metric.Counter)}
}

// File keeps the parsed content of a file up to date. The caller sets the exported fields before Start. Its methods
// are safe for concurrent use.
type File[T any] struct {
	Description   string // "password file"
	MissingRemedy string // remedy if it cannot be read, with %s for its path
	Setting       string // the setting with its path
	Alarm         alarm.Name
	Parse         func(path, text string) (*T, error) // returns all valid lines, and the joined errors of others
	Empty         func(*T) bool                       // reports whether the content has no entries
	SkipBad       bool                                // invalid lines are skipped with a warning
	Deps          Deps
	// Changed is called after the content has changed. It must not block, and may be nil.
	Changed func(before *T)

	// Current is the content. It is not nil after Start.
	Current atomic.Pointer[T]

	watcher *filewatch.Watcher
	watched atomic.Pointer[string] // source.path, for Validate, which does not wait for a reading

	mu         sync.Mutex // held during a reading; guards the fields below
	source     source
	interval   time.Duration
	failed     string // last logged error
	incomplete bool   // the file was written a moment ago and is not read yet
}

// source is a file as it was last read.
type source struct {
	path string
	info fs.FileInfo // nil before the first reading and after a failed one
	read time.Time
	sum  [sha256.Size]byte
	err  error // of the last reading
}

// Start reads path and begins to watch it.
func (f *File[T]) Start(ctx context.Context, path string, interval time.Duration) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.source, f.interval = source{path: path}, interval
	parsed, _, err := f.load(&f.source, true)
	if err != nil {
		return f.settingError(err)
	}
	f.Current.Store(parsed)
	f.watched.Store(&path)
	f.watcher = filewatch.Poll(ctx, interval, f.poll)
	return nil
}

// Close stops watching the file. Its last content stays active.
func (f *File[T]) Close() {
	f.watcher.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Deps.Alarms.Clear(f.Alarm, f.source.path)
}

// Reload reads the file now and applies it if it has changed. After an error the last valid content
// stays active. The caller reports the error.
func (f *File[T]) Reload() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.checkOpen(); err != nil {
		return err
	}
	return f.settingError(f.reread())
}

// checkOpen returns an error if the file is no longer watched.
func (f *File[T]) checkOpen() error {
	select {
	case <-f.watcher.Done():
		return fmt.Errorf("auth: cannot reload the %s: the plugin was closed", f.Description)
	default:
		return nil
	}
}

// Watch changes the path and the interval of checking it. If reading a new file fails, nothing changes. If the path is
// the same, the file is read again, and errors in it are logged but not returned, so that they do not prevent other
// changes of the configuration.
func (f *File[T]) Watch(path string, interval time.Duration) error {
	if path == "" {
		return f.emptyPath()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.checkOpen(); err != nil {
		return err
	}
	if path == f.source.path {
		f.log(f.reread())
	} else if err := f.switchTo(path); err != nil {
		return f.settingError(err)
	}
	f.interval = interval
	f.watcher.SetInterval(interval)
	return nil
}

// Validate returns the error that Watch would return for a path. It changes nothing.
func (f *File[T]) Validate(path string) error {
	if path == *f.watched.Load() {
		return nil
	}
	return f.try(f.Setting, path)
}

// try reads another file in the format of f.
func (f *File[T]) try(setting, path string) error {
	probe := File[T]{Description: f.Description, MissingRemedy: f.MissingRemedy, Setting: setting, Parse: f.Parse, SkipBad: f.SkipBad, Deps: Discard()}
	if path == "" {
		return probe.emptyPath()
	}
	_, _, err := probe.load(&source{path: path}, true)
	if err != nil {
		f.Deps.Errors.Inc(1)
	}
	return probe.settingError(err)
}

func (f *File[T]) emptyPath() error {
	return f.settingError(fmt.Errorf("auth: the path of the %s is empty; set it or disable the plugin", f.Description))
}

// settingError adds the setting that names the file to an error.
func (f *File[T]) settingError(err error) error {
	if err == nil {
		return nil
	}
	return &value.SettingError{Setting: f.Setting, Err: err}
}

// reread reads the file, and applies it if it has changed. Called with mu held.
func (f *File[T]) reread() error {
	parsed, read, err := f.load(&f.source, true)
	if read || err != nil {
		f.apply(parsed, err)
	}
	return err
}

// switchTo reads and applies another file. After an error the old one is still watched. Called with mu held.
func (f *File[T]) switchTo(path string) error {
	next := source{path: path}
	parsed, _, err := f.load(&next, true)
	if err != nil {
		f.Deps.Errors.Inc(1)
		return err
	}
	f.Deps.Alarms.Clear(f.Alarm, f.source.path)
	f.source = next
	f.watched.Store(&path)
	f.apply(parsed, nil)
	return nil
}

// poll reads the file if it has changed. It logs an error once until it changes.
func (f *File[T]) poll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.interval == 0 { // polling was turned off after this check was scheduled
		return
	}
	parsed, read, err := f.load(&f.source, false)
	if f.incomplete {
		f.watcher.CheckAfter(min(f.interval, timeResolution))
	}
	if read || err != nil && err.Error() != f.failed {
		f.apply(parsed, err)
		f.log(err)
	}
}

// apply activates the parsed content, or reports the error.
func (f *File[T]) apply(parsed *T, err error) {
	if err != nil {
		f.failed = err.Error()
		f.Deps.Errors.Inc(1)
		f.Deps.Alarms.Raise(f.Alarm, f.source.path, "the last valid version stays active: "+summary(err))
		return
	}
	f.failed = ""
	f.Deps.Alarms.Clear(f.Alarm, f.source.path)
	before := f.Current.Swap(parsed)
	f.Deps.Reloads.Inc(1)
	if f.Changed != nil {
		f.Changed(before)
	}
	if f.Empty(parsed) {
		f.Deps.Log.Warn("reloaded the "+f.Description+": it has no entries, so it permits nothing", "file", f.source.path)
		return
	}
	f.Deps.Log.Info("reloaded the "+f.Description, "file", f.source.path)
}

// summary returns the first of joined errors and the number of the others.
func summary(err error) string {
	var all interface{ Unwrap() []error }
	if errors.As(err, &all) {
		if list := all.Unwrap(); len(list) > 1 {
			n := len(list) - 1
			if last, ok := list[n].(*omittedLines); ok {
				n += last.n - 1
			}
			return fmt.Sprintf("%s (and %d more)", list[0], n)
		}
	}
	return err.Error()
}

// log logs each invalid line separately.
func (f *File[T]) log(err error) {
	var all interface{ Unwrap() []error }
	switch {
	case err == nil:
	case errors.As(err, &all):
		for _, e := range all.Unwrap() {
			f.log(e)
		}
	default:
		attrs := []any{"file", f.source.path, "err", err}
		if bad := (*LineError)(nil); errors.As(err, &bad) {
			attrs = []any{"file", fmt.Sprintf("%s:%d", bad.File, bad.Line), "problem", bad.Problem, "text", bad.Text, "remedy", bad.Remedy}
		}
		if f.SkipBad && len(attrs) > 4 {
			f.Deps.Log.Warn("skipped an invalid line of the "+f.Description, attrs...)
			return
		}
		f.Deps.Log.Error("cannot reload the "+f.Description+"; the last valid version stays active", attrs...)
	}
}

// timeResolution is the minimum age at which a file's modification time is reliable. File systems have
// coarse clocks, so a file may be written twice at the same time.
const timeResolution = 2 * time.Second

// load parses s if its content has changed. Otherwise read is false and err is that of the last
// reading. Unless forced it compares size and modification time first. It then also skips a file
// that was written a moment ago, because an incomplete file would revoke permissions.
func (f *File[T]) load(s *source, force bool) (parsed *T, read bool, err error) {
	if s.path == AllowAll {
		if !s.read.IsZero() {
			return nil, false, nil
		}
		s.read = time.Now()
		parsed, err = f.Parse(AllowAll, "")
		return parsed, true, err
	}
	info, err := os.Stat(s.path)
	if err != nil {
		return nil, false, f.unreadable(s, err)
	}
	if !force && filestamp.Same(s.info, info) && s.read.Sub(info.ModTime()) > timeResolution {
		return nil, false, s.err
	}
	now := time.Now()
	age := now.Sub(info.ModTime())
	f.incomplete = !force && age >= 0 && age < timeResolution
	if f.incomplete {
		return nil, false, s.err
	}
	text, sum, err := readText(s.path, info.Size())
	if err != nil {
		return nil, false, f.unreadable(s, err)
	}
	same := s.info != nil && sum == s.sum
	s.info, s.read, s.sum = info, now, sum
	if same {
		return nil, false, s.err
	}
	parsed, s.err = f.Parse(s.path, text)
	if f.SkipBad && s.err != nil {
		f.log(s.err)
		s.err = nil
	}
	return parsed, true, s.err
}

// readText returns the text of a file of about size bytes, and its checksum. It keeps one copy,
// because a million users need 120 MB.
func readText(path string, size int64) (text string, sum [sha256.Size]byte, err error) {
	from, err := os.Open(path)
	if err != nil {
		return "", sum, err
	}
	defer from.Close()
	var b strings.Builder
	b.Grow(int(size))
	h := sha256.New()
	_, err = io.Copy(io.MultiWriter(&b, h), from)
	return b.String(), [sha256.Size]byte(h.Sum(nil)), err
}

// unreadable returns the error for a file that cannot be read, which is read again when it can.
func (f *File[T]) unreadable(s *source, err error) error {
	s.info = nil
	remedy := fmt.Sprintf(f.MissingRemedy, s.path)
	if errors.Is(err, fs.ErrPermission) {
		remedy = "give the broker's user permission to read it"
	}
	s.err = fmt.Errorf("auth: cannot read the %s: %w; %s", f.Description, err, remedy)
	return s.err
}

// Skipped returns a warning for each line that a file's setting skip_bad_lines leaves out. err is the error of reading
// the file without that setting.
func Skipped(cfg *conf.Result, err error) (list []conf.Problem) {
	if bad := (*LineError)(nil); !errors.As(err, &bad) {
		return nil
	}
	for _, problem := range cfg.Explain(err) {
		problem.Severity, problem.Text = conf.Warning, "skipped a line: "+problem.Text
		list = append(list, problem)
	}
	return list
}
