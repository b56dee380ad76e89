package etcd

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/etcd/member"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Options identify the node and its cluster.
type Options struct {
	Config  *Config
	Cluster string       // cluster.name
	Name    string       // nodename
	Secret  value.Secret // cluster.secret, which protects embedded members without certificates
	// Accepted is cluster.accepted_secret, which other nodes may have in place of it.
	Accepted value.Secret
	// Dir is where the directory keeps its files, below the data directory. It
	// belongs to one process at a time.
	Dir    string
	Log    *slog.Logger // nil = none
	Alarms *alarm.List  // nil = none
	// Host is where other nodes reach this one, for a member of etcd that it takes over. If it is empty, only a node in
	// Config.Peers takes one over.
	Host string
	// RestoreAfter is the absence of a node after which a spare node takes over its member of etcd; 0 = never.
	RestoreAfter time.Duration
	// Restart is member.Config.Restart of an embedded etcd.
	Restart func(cause error)
	// HasSpace is member.Config.HasSpace of an embedded etcd.
	HasSpace func() bool
	// Lease is how long a silent node counts as alive; 0 = membership.Term.
	Lease time.Duration
}

// Directory is this process's access to the book in etcd. Safe for concurrent use. Implements
// membership.Directory.
type Directory struct {
	options Options
	keys    keys
	process string // distinguishes this process from others that claim to be the same node
	etcd    *connection
	member  *member.Member // nil = etcd is external, or this node has failed over
	disk    stateStore

	reading chan struct{}   // full while the book is read
	reread  chan struct{}   // wakes follow
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	done    sync.WaitGroup
	closing sync.Once
	// adopting is held from the comparison of another book with this node's copy until it has replaced that. It precedes mu.
	adopting sync.Mutex
	// tiebreaker is the revision of etcd that last wrote that register, as far as this node has read. Guarded by adopting.
	tiebreaker int64

	mu    sync.Mutex
	self  membership.Member
	book  *book
	alive map[membership.Node]life
	// substitutes are those of the last snapshot, or from the disk.
	substitutes substitutes
	contact     contact
	own         announcement
	feed        feed
}

// feed holds what the directory reports to its user: the view, its changes and the loss of
// membership. Guarded by Directory.mu.
type feed struct {
	view     *membership.View
	changed  chan struct{} // closed and replaced with each new view
	lost     chan error    // never replaced, so reading it needs no lock
	lostSent bool
}

// setView makes v the present view if it differs.
func (f *feed) setView(v *membership.View) {
	if !reflect.DeepEqual(v, f.view) {
		f.view = v
		close(f.changed)
		f.changed = make(chan struct{})
	}
}

// reportLost sends the first error to lost and ignores later ones.
func (f *feed) reportLost(err error) {
	if !f.lostSent {
		f.lostSent = true
		f.lost <- err
	}
}

// Open loads the node's copy of the book and counts the start. It does not wait for etcd. Errors:
// files that cannot be read or written, certificates.
func Open(o Options) (*Directory, error) {
	o.Lease, o.Log = cmp.Or(o.Lease, membership.Term), cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	s, err := openState(o.Dir)
	if err != nil {
		return nil, err
	}
	known := loadSubstitutes(o.Dir)
	endpoints, t, m, err := o.reach(known)
	if err != nil {
		return nil, err
	}
	return newDirectory(o, s, known, endpoints, t, m), nil
}

// OpenFailover implements membership.MachineDirectory.
func (d *Directory) OpenFailover(id membership.Node, name string, incarnation uint32) (membership.Directory, error) {
	o := d.options
	o.Name, o.Host, o.Dir, o.Alarms = name, "", filepath.Join(d.options.Dir, "guests", id.String()), nil
	host := d.disk.load()
	s := &state{ID: id, Incarnation: incarnation, Joined: true, Book: host.Book, Tiebreaker: host.Tiebreaker}
	if err := errors.Join(os.MkdirAll(o.Dir, 0o700), s.write(o.Dir)); err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	d.mu.Lock()
	known := d.substitutes
	d.mu.Unlock()
	return newDirectory(o, s, known, d.etcd.urls(), d.etcd.tls, nil), nil
}

// newDirectory returns a directory with its goroutines started.
func newDirectory(o Options, s *state, known substitutes, endpoints []string, t *tls.Config, m *member.Member) *Directory {
	d := &Directory{
		options:     o,
		keys:        keysOf(o.Config.Prefix, o.Cluster),
		process:     rand.Text(),
		etcd:        newConnection(o.Config, o.Lease, endpoints, t),
		member:      m,
		disk:        stateStore{dir: o.Dir},
		reading:     make(chan struct{}, 1),
		reread:      make(chan struct{}, 1),
		self:        membership.Member{ID: s.ID, Incarnation: s.Incarnation},
		book:        s.Book,
		tiebreaker:  s.Tiebreaker,
		substitutes: known,
		contact:     contact{last: time.Now(), down: true},
		own:         announcement{renew: make(chan struct{}, 1)},
		feed:        feed{view: &membership.View{}, changed: make(chan struct{}), lost: make(chan error, 1)},
	}
	d.disk.current.Store(s)
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.own.expiry = time.AfterFunc(time.Hour, d.publish)
	d.publish()
	d.done.Go(d.follow)
	d.done.Go(d.watch)
	d.done.Go(d.keep)
	if m != nil {
		d.done.Go(d.fillSeats)
	}
	return d
}

// Self implements membership.Directory.
func (d *Directory) Self() (membership.Node, uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.self.ID, d.self.Incarnation
}

// View implements membership.Directory.
func (d *Directory) View() *membership.View {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.feed.view
}

// Changed implements membership.Directory.
func (d *Directory) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.feed.changed
}

// Lost implements membership.Directory.
func (d *Directory) Lost() <-chan error { return d.feed.lost }

// knownBook returns this node's copy of the book. The one on its disk is older if that is full.
func (d *Directory) knownBook() *book {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.book
}

// Export implements membership.Directory.
func (d *Directory) Export() []byte {
	text, _ := json.Marshal(d.knownBook()) // strings and numbers always encode
	return text
}

// Merge implements membership.Directory. If etcd has lost these changes too, the next read restores them.
func (d *Directory) Merge(exported []byte) error {
	other := new(book)
	if err := json.Unmarshal(exported, other); err != nil {
		return fmt.Errorf("etcd: malformed list of members: %w", err)
	}
	d.adopting.Lock()
	defer d.adopting.Unlock()
	switch mine := d.knownBook(); {
	case mine.knows(moment{other.ID, other.Revision}):
		return nil
	case !other.knows(moment{mine.ID, mine.Revision}):
		other = d.combine(mine, other)
	}
	d.disk.saveBook(other, d.tiebreaker, d.options.Log)
	d.mu.Lock()
	d.book = other
	d.mu.Unlock()
	d.publish()
	poke(d.reread)
	return nil
}

// combine merges a book with one from before etcd lost its data.
func (d *Directory) combine(present, old *book) *book {
	merged := merge(rand.Text(), present, old)
	if former := present.predecessor(old); former != d.disk.load().ID {
		delete(merged.Members, former)
	}
	return merged
}

// apply makes a snapshot this node's view, and checks the node's announcement against it.
func (d *Directory) apply(s *snapshot) {
	d.tiebreaker = s.mod[d.keys.register(membership.Tiebreaker)]
	d.disk.saveBook(s.book, d.tiebreaker, d.options.Log)
	d.applySubstitutes(s.substitutes)
	d.mu.Lock()
	if d.contact.down {
		d.options.Log.Info("etcd is available", "members", len(s.book.Members), "revision", s.book.Revision)
	}
	d.book, d.alive = s.book, s.alive
	d.contact.last, d.contact.down, d.contact.warned = time.Now(), false, false
	if m := d.own.member; m != nil && d.own.accepted && d.own.leaving != m.ID {
		if err := s.check(m, d.process); err != nil {
			d.end(err)
		} else if l := s.alive[m.ID]; l.lease != d.own.lease || l.Run != d.process {
			d.own.missing = true
			poke(d.own.renew)
		}
	}
	d.mu.Unlock()
	d.publish()
}

// check returns an error if a member may not run as announced by the process with the ID run.
func (s *snapshot) check(m *membership.Member, run string) error {
	r, ok := s.book.Members[m.ID]
	switch {
	case !ok:
		return fmt.Errorf("%w: %s is not a member, or no longer", membership.ErrRemoved, m.ID)
	case m.Incarnation < r.Highest || m.Incarnation == r.Highest && r.Run != run:
		return fmt.Errorf("%w: incarnation %d of %s was seen at %s, this is incarnation %d: the node has failed over meanwhile, a second process uses its data or a copy of it, or the data is from an old backup", membership.ErrFenced, r.Highest, r.Name, r.Address, m.Incarnation)
	}
	return s.book.free(m)
}

// end withdraws the announcement and reports the reason through Lost. d.mu is held.
func (d *Directory) end(err error) {
	d.own.withdraw()
	d.feed.reportLost(err)
}

// publish builds the view and notifies the callers of Changed if it differs.
func (d *Directory) publish() {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := &membership.View{Revision: d.book.Revision, Reachable: !d.contact.down, Lease: time.Now().Before(d.own.until)}
	if d.contact.down {
		v.Since, v.Problem = d.contact.last, d.contact.problem
	}
	for _, id := range slices.Sorted(maps.Keys(d.book.Members)) {
		r := d.book.Members[id]
		_, alive := d.alive[id]
		v.Members = append(v.Members, membership.Member{
			ID: id, Name: r.Name, Version: r.Version, Restored: r.Joined.Book != d.book.ID,
			Alive: alive, Incarnation: r.Highest, Address: r.Address, TLS: r.TLS, Machine: r.Machine,
		})
	}
	d.feed.setView(v)
}

// poke signals a channel without waiting.
func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
