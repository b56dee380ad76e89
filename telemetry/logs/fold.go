package logs

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// foldInterval is the time for which repetitions of a failure are only counted. When a database
// is down, all clients fail for the same cause: maxSimilar of them have their own lines, and
// further ones share one. Beyond maxFoldBytes, the failures with the same message and tenant share one line.
const (
	foldInterval = time.Minute
	maxSimilar   = 1000
	maxFoldBytes = 8 << 20 // a mountpoint gets half of what the others leave
	foldOverhead = 400     // bytes of an entry without its texts
)

// folder counts repeated failures of a client or operator. The first one is logged, then
// one line per minute has their number.
type folder struct {
	mu      sync.Mutex       // a leaf
	entries map[string]*fold // nil after close
	similar map[string]int   // how many entries have each cause
	bytes   map[string]int   // of the entries, by mountpoint
	total   int              // their sum
}

// fold is one failure of one client, or of many.
type fold struct {
	handler handler
	last    slog.Record
	n       int    // times since the last line
	cause   string // "" = many clients share it

	mountpoint string
}

func (f *folder) init() {
	f.entries, f.similar, f.bytes = map[string]*fold{}, map[string]int{}, map[string]int{}
}

// charge counts the memory of an entry, with a sign of 1 or -1. Its texts are in the key, the cause and the last event.
func (f *folder) charge(mountpoint, key string, sign int) {
	n := sign * (foldOverhead + 3*len(key))
	f.total += n
	f.bytes[mountpoint] += n
	if f.bytes[mountpoint] == 0 {
		delete(f.bytes, mountpoint)
	}
}

// folds counts an event if it repeats a failure, and reports whether it did.
func (f *folder) folds(h handler, r slog.Record) bool {
	if r.Level < slog.LevelWarn {
		return false
	}
	key, cause, ok := failureKey(r)
	if !ok {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.entries == nil {
		return false
	}
	x, mountpoint := f.entries[key], h.mountpointOf(&r)
	if full := f.total+f.bytes[mountpoint] >= maxFoldBytes; x == nil && (full || f.similar[cause] >= maxSimilar) {
		key, cause = cause, ""
		if full {
			key = r.Message
			if h.log.quotas.of(mountpoint) != nil {
				key += "\x00" + mountpoint
			}
		}
		x = f.entries[key]
	}
	if x != nil {
		x.n++
		x.handler, x.last = h, r.Clone()
		return true
	}
	f.entries[key] = &fold{cause: cause, mountpoint: mountpoint}
	f.charge(mountpoint, key, 1)
	if cause != "" {
		f.similar[cause]++
	}
	time.AfterFunc(foldInterval, func() { f.flush(key) })
	return false
}

// flush logs the repetitions of the last minute; without any it forgets the failure.
func (f *folder) flush(key string) {
	f.mu.Lock()
	x := f.entries[key]
	if x == nil || x.n == 0 {
		if x != nil && x.cause != "" {
			f.similar[x.cause]--
			if f.similar[x.cause] == 0 {
				delete(f.similar, x.cause)
			}
		}
		if x != nil {
			f.charge(x.mountpoint, key, -1)
		}
		delete(f.entries, key)
		f.mu.Unlock()
		return
	}
	now := *x
	x.n = 0
	time.AfterFunc(foldInterval, func() { f.flush(key) })
	f.mu.Unlock()
	now.write()
}

// close logs all counts. From then on events are no longer folded.
func (f *folder) close() {
	f.mu.Lock()
	list := slices.Collect(maps.Values(f.entries))
	f.entries = nil
	f.mu.Unlock()
	slices.SortFunc(list, func(a, b *fold) int { return a.last.Time.Compare(b.last.Time) })
	for _, x := range list {
		if x.n > 0 {
			x.write()
		}
	}
}

// write logs the number of repetitions since the last line.
func (f *fold) write() {
	r := f.last
	if f.cause == "" {
		r = slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
		f.last.Attrs(func(a slog.Attr) bool {
			if !slices.Contains(clientAttrs, a.Key) {
				r.AddAttrs(a)
			}
			return true
		})
		r.AddAttrs(slog.String("clients", "many"))
	}
	r.AddAttrs(slog.Int("repeated", f.n), slog.String("last", r.Time.Format(time.TimeOnly)))
	r.Time = time.Now()
	_ = f.handler.write(context.Background(), r)
}

// clientAttrs are the attributes that identify a client or operator.
var clientAttrs = []string{"client_id", "who", "peer", "from", "user", "username", "topic"}

// failureKey returns a key that is equal for events of the same failure of the same client. It
// has the whole event except ports. A client without an identifier is known by its address.
// cause is equal for all clients with the same failure.
func failureKey(r slog.Record) (key, cause string, ok bool) {
	var own, common strings.Builder
	common.WriteString(r.Message)
	r.Attrs(func(a slog.Attr) bool {
		v := a.Value.String()
		switch a.Key {
		case "client_id":
			ok = true
			if strings.HasPrefix(v, "anon-") {
				return true
			}
		case "who": // of a command: a program with an old API key may try all day
			ok = true
		case "peer", "from":
			if host, _, err := net.SplitHostPort(v); err == nil {
				v, ok = host, true
			}
		}
		to := &common
		if slices.Contains(clientAttrs, a.Key) {
			to = &own
		}
		to.WriteString("\x00" + a.Key + "=" + v)
		return true
	})
	cause = common.String()
	return cause + "\x00" + own.String(), cause, ok
}
