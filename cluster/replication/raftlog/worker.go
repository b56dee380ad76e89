package raftlog

import (
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"
)

// job is work for one state machine. What is set is done in the order of the fields.
type job struct {
	g       *group
	mark    []byte // Apply is called; nil = there is nothing to apply
	bodies  [][]byte
	results []result
	sync    bool
	lazy    bool // it is a follower's, and nothing waits for it
	merged  int  // earlier jobs whose bodies it has taken over
	lead    lead
	read    *part // of a snapshot for another replica; number 0 = it has given up
	write   *part // of a snapshot for this replica; number 0 = give it up
}

type lead int8

const (
	leadNow lead = iota + 1
	leadLost
)

type result struct {
	done func(error)
	err  error
}

// part is a piece of a snapshot. An empty one follows the last.
type part struct {
	replica uint64 // for which it is read
	least   uint64 // index that the snapshot must have at least
	number  uint64 // from 1 on
	data    []byte
}

func (j *job) answer(list []proposal, err error) {
	for _, p := range list {
		j.results = append(j.results, result{p.done, err})
		for _, done := range p.refused {
			j.results = append(j.results, result{done, ErrRefused})
		}
	}
}

// worker calls the methods of a state machine. Owned by one goroutine.
type worker struct {
	machine   StateMachine
	partSize  int // bytes in a part of a snapshot
	log       *slog.Logger
	reading   map[uint64]*reading // by replica
	restoring *restoring
	err       error // of the state machine
}

func newWorker(m StateMachine, partSize int, log *slog.Logger) worker {
	return worker{machine: m, partSize: partSize, log: log, reading: map[uint64]*reading{}}
}

// reading is a snapshot on its way to another replica.
type reading struct {
	io.ReadCloser
	part part // the latest, which may have to be sent again
}

// restoring is a Restore call under way.
type restoring struct {
	parts *io.PipeWriter
	ended chan error
}

// do does a job. It passes what the core must know to report. After an error of the state machine it only
// answers proposals.
func (w *worker) do(j job, report func(func() error)) error {
	if w.err == nil && j.mark != nil {
		w.err = w.machine.Apply(j.bodies, j.mark)
	}
	for _, r := range j.results {
		if r.err == nil && w.err != nil {
			r.err = ErrUnknown
		}
		r.done(r.err)
	}
	if w.err == nil && j.sync {
		w.err = w.machine.Sync()
	}
	if w.err != nil {
		return w.err
	}
	if j.mark != nil {
		report(func() error {
			for range j.merged {
				j.g.applied(false)
			}
			j.g.applied(j.sync)
			return nil
		})
	}
	if j.lead != 0 {
		w.machine.Lead(j.lead == leadNow)
	}
	if j.read != nil {
		switch err := w.read(j.read); err {
		case nil:
			report(func() error { j.g.served(j.read); return nil })
		case errSnapshot: // the other replica will begin again
		default:
			w.log.Warn("cannot read a snapshot for another machine", "group", j.g.id, "err", err)
		}
	}
	if j.write != nil {
		w.write(j, report)
	}
	return w.err
}

// read reads a part of a snapshot. A new snapshot begins with part 1.
func (w *worker) read(p *part) error {
	if p.number == 0 {
		w.closeReading(p.replica)
		return nil
	}
	r := w.reading[p.replica]
	if r != nil && r.part.number == p.number && r.part.least == p.least {
		p.data = r.part.data
		return nil
	}
	if p.number == 1 {
		w.closeReading(p.replica)
		s, err := w.machine.Snapshot()
		if err != nil {
			return err
		}
		r = &reading{ReadCloser: s, part: part{least: p.least}}
		w.reading[p.replica] = r
	}
	if r == nil || r.part.number+1 != p.number || r.part.least != p.least {
		return errSnapshot
	}
	p.data = make([]byte, w.partSize)
	n, err := io.ReadFull(r, p.data)
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
		w.closeReading(p.replica)
		return err
	}
	p.data = p.data[:n]
	r.part = *p
	if n == 0 { // what it holds on the disk is not needed any more, but the end may have to be sent again
		_ = r.Close()
		r.ReadCloser = io.NopCloser(nil)
	}
	return nil
}

func (w *worker) closeAll() {
	for id := range w.reading {
		w.closeReading(id)
	}
}

func (w *worker) closeReading(id uint64) {
	if r := w.reading[id]; r != nil {
		_ = r.Close()
		delete(w.reading, id)
	}
}

// write passes a part of a snapshot to Restore. Whether the state was replaced is what Restore returns,
// however many parts it has read.
func (w *worker) write(j job, report func(func() error)) {
	p := j.write
	if p.number == 1 {
		w.closeAll()
		r, parts := io.Pipe()
		w.restoring = &restoring{parts, make(chan error, 1)}
		go func(ended chan error) {
			err := w.machine.Restore(r)
			_ = r.CloseWithError(errSnapshot)
			ended <- err
		}(w.restoring.ended)
	}
	err := errSnapshot
	if p.number != 0 {
		_, err = w.restoring.parts.Write(p.data)
	}
	last := err != nil || len(p.data) == 0
	if last {
		err = w.endRestore(p.number != 0)
	}
	var mark []byte
	if last && err == nil {
		mark, w.err = w.machine.Mark()
		if w.err != nil {
			return
		}
	}
	if err != nil {
		w.log.Warn("a snapshot was not restored; it will be fetched again", "group", j.g.id, "err", err)
	}
	report(func() error { return j.g.restored(last, mark, err) })
}

var errSnapshot = errors.New("raftlog: the snapshot is not complete")

// endRestore ends the input of the Restore call under way, and returns its result.
func (w *worker) endRestore(complete bool) error {
	r := w.restoring
	if r == nil {
		return errSnapshot
	}
	w.restoring = nil
	if complete {
		_ = r.parts.Close()
	} else {
		_ = r.parts.CloseWithError(errSnapshot)
	}
	return <-r.ended
}

// end ends all snapshots.
func (w *worker) end() {
	_ = w.endRestore(false)
	w.closeAll()
}

// queue has the jobs of one worker. It needs no bound: raft gives no more entries than
// MaxCommittedSizePerReady before the first are applied.
type queue struct {
	worker
	ended chan struct{} // closed when all jobs are done

	mu     sync.Mutex // guards the fields below
	more   sync.Cond
	jobs   []job
	due    bool // the jobs wait no longer
	bytes  int  // of their bodies
	closed bool
	empty  bool // closed, and the last job was taken
}

func newQueue(w worker) *queue {
	q := &queue{worker: w, ended: make(chan struct{})}
	q.more.L = &q.mu
	return q
}

// A follower applies entries together, after lazyFor or when there are lazyBytes. They are in its log meanwhile. A message that
// is stored and acknowledged in that time never reaches its state machine's disk.
const (
	lazyFor   = 50 * time.Millisecond
	lazyBytes = 256 << 10
)

// add adds a job, unless the last one was taken.
func (q *queue) add(j job) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.empty {
		return false
	}
	for _, body := range j.bodies {
		q.bytes += len(body)
	}
	switch {
	case q.due:
	case len(q.jobs) == 0 && j.lazy:
		time.AfterFunc(lazyFor, q.flush)
	case j.lazy: // as is the one that waits
		earlier := q.jobs[0]
		j.bodies, j.merged, q.jobs = append(earlier.bodies, j.bodies...), earlier.merged+1, q.jobs[:0]
	}
	q.jobs = append(q.jobs, j)
	if !j.lazy || j.sync || q.bytes >= lazyBytes {
		q.due = true
		q.more.Signal()
	}
	return true
}

// flush ends the wait of lazy jobs.
func (q *queue) flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.jobs) > 0 {
		q.due = true
		q.more.Signal()
	}
}

// close ends the worker once it has no jobs left.
func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.more.Signal()
}

// next waits for jobs and returns all that there are, none after close.
func (q *queue) next() []job {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.due && !q.closed {
		q.more.Wait()
	}
	jobs := q.jobs
	q.jobs, q.empty, q.due, q.bytes = nil, len(jobs) == 0, false, 0
	return jobs
}

// run does the jobs until the queue is closed.
func (q *queue) run(report func(func() error), fail func(error)) {
	defer close(q.ended)
	defer q.end()
	for jobs := q.next(); len(jobs) > 0; jobs = q.next() {
		for _, j := range jobs {
			if err := q.do(j, report); err != nil {
				fail(wrap(j.g.id, err))
			}
		}
	}
}
