package etcd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd/member"
)

// stateFile lies in Options.Dir.
const stateFile = "membership.json"

// state is a node's identity and its copy of the book. Immutable once it is on disk.
type state struct {
	ID          membership.Node `json:"id"`
	Incarnation uint32          `json:"incarnation"`
	// Joined is set if the number is or was in the book.
	Joined bool  `json:"joined"`
	Book   *book `json:"book"`
	// Tiebreaker is Directory.tiebreaker.
	Tiebreaker int64 `json:"tiebreaker,omitempty"`
}

// openState reads the file and counts the start that begins.
func openState(dir string) (*state, error) {
	path := filepath.Join(dir, stateFile)
	s := &state{ID: membership.NewNode()}
	text, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("etcd: %w", err)
		}
	case err != nil:
		return nil, fmt.Errorf("etcd: %w", err)
	default:
		if err := json.Unmarshal(text, s); err != nil || s.ID == 0 {
			return nil, fmt.Errorf("etcd: %s does not identify which member this node is (%v): restore it from a backup, or remove "+
				"it and run cluster leave for this node on another node, so that it rejoins as a new member", path, err)
		}
	}
	if s.Book == nil {
		s.Book = &book{}
	}
	s.Incarnation++
	return s, s.write(dir)
}

var errDisk = errors.New("etcd: cannot write the node's state file")

// stateStore keeps the state in the node's file. Safe for concurrent use.
type stateStore struct {
	dir     string
	mu      sync.Mutex            // serializes updates; readers do not wait for the disk
	current atomic.Pointer[state] // as on disk
	unsaved bool                  // the last saveBook failed
}

func (st *stateStore) load() *state { return st.current.Load() }

// update applies change to a copy of the state, and writes the copy if it differs.
func (st *stateStore) update(change func(s *state)) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	next := *st.load()
	change(&next)
	if reflect.DeepEqual(&next, st.load()) {
		return nil
	}
	if err := next.write(st.dir); err != nil {
		return fmt.Errorf("%w: %w", errDisk, err)
	}
	st.current.Store(&next)
	return nil
}

// saveBook stores a book and logs the first of consecutive failures. The caller holds
// Directory.adopting, which guards unsaved.
func (st *stateStore) saveBook(b *book, tiebreaker int64, log *slog.Logger) {
	err := st.update(func(s *state) { s.Book, s.Tiebreaker = b, tiebreaker })
	if err != nil && !st.unsaved {
		log.Error("cannot save the member list: a restart without etcd would use an older one", "err", err)
	}
	st.unsaved = err != nil
}

func (s *state) write(dir string) error { return member.Save(filepath.Join(dir, stateFile), s) }

// HasReplicas reports whether the node with its files in dir last knew itself as a member whose store other members replicate.
func HasReplicas(dir string) bool {
	var s state
	text, err := os.ReadFile(filepath.Join(dir, stateFile))
	return err == nil && json.Unmarshal(text, &s) == nil && s.Book != nil && len(s.Book.Members) > 2 && s.Book.Members[s.ID].Machine != ""
}

// Renew gives the node with its files in dir a new number, so that it joins again at its next start.
// It is for a node that was removed from the book. No process may use dir.
func Renew(dir string) error {
	path := filepath.Join(dir, stateFile)
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("etcd: this node was not in a cluster: %w", err)
	}
	return (&state{ID: membership.NewNode(), Book: &book{}}).write(dir)
}
