package passwd

import (
	"errors"
	"io/fs"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/internal/watched"
)

// upgrader replaces weak hashes in a password file by those of HashPassword, after a client has sent
// the password. Safe for concurrent use. No lock is taken under its own.
type upgrader struct {
	mu       sync.Mutex
	on       bool
	path     string
	waiting  map[string]newHash // by user name
	notUntil time.Time
	timer    *time.Timer // nil if waiting is empty and write does not run
}

// newHash is a hash that replaces another one.
type newHash struct {
	before uint64 // proof of the old hash
	hash   string
}

const (
	// upgradeInterval is the time between two writes, each of which replaces the file.
	upgradeInterval = time.Minute
	// upgradePause limits upgrades to a fifth of a processor.
	upgradePause = 10 * time.Millisecond
	// minSalt is the length of salt that other programs require for Argon2id.
	minSalt = 8
)

// configure sets the file and whether its hashes are replaced.
func (r *upgrader) configure(path string, on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.on, r.path = on, path
	if !on {
		r.waiting = nil
	}
}

// add queues a new hash for a user that h has accepted, if h is weak.
func (r *upgrader) add(now time.Time, name string, h *hash, password []byte) {
	if !h.Weak() || len(h.Salt()) < minSalt || !r.mu.TryLock() { // the next login tries again
		return
	}
	defer r.mu.Unlock()
	if _, waits := r.waiting[name]; !r.on || waits || now.Before(r.notUntil) {
		return
	}
	if r.waiting == nil {
		r.waiting = map[string]newHash{}
	}
	// the salt stays, see pwhash.SamePassword
	r.waiting[name] = newHash{before: h.Proof(), hash: HashPassword(password, h.Salt())}
	r.notUntil = time.Now().Add(upgradePause)
	if r.timer == nil {
		r.timer = time.AfterFunc(upgradeInterval, r.write)
	}
}

// write writes the queued hashes to the file. If the broker has no permission to do so, upgrades
// stop without an error. After other errors the next login tries again.
func (r *upgrader) write() {
	r.mu.Lock()
	path, waiting := r.path, r.waiting
	r.waiting = nil
	r.mu.Unlock()
	var err error
	if len(waiting) > 0 {
		err = replaceHashes(path, waiting)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.path == path && (errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)) {
		r.on = false
	}
	r.timer = nil
	if r.on && len(r.waiting) > 0 {
		r.timer = time.AfterFunc(upgradeInterval, r.write)
	}
}

// replaceHashes edits a file. It does not replace a password that was changed meanwhile.
func replaceHashes(path string, waiting map[string]newHash) error {
	defer LockUsers(path)()
	f, err := ReadUsers(path)
	if err != nil {
		return err
	}
	changed := false
	for i, line := range f.Lines {
		if watched.Ignored(line) {
			continue
		}
		name, h, bad := parseUser(strings.TrimRight(line, " \t\r"))
		if x, waits := waiting[name]; waits && bad == nil && h.Proof() == x.before {
			f.Lines[i], changed = name+":"+x.hash, true
		}
	}
	if !changed {
		return nil
	}
	return f.Write()
}

// close stops upgrades and drops queued hashes.
func (r *upgrader) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.on = false
	if r.timer != nil {
		r.timer.Stop()
		r.timer = nil
	}
}
