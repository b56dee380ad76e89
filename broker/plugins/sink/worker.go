package sink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
)

const (
	// batchBytes ends a batch. It is below the default limit of a Kafka topic.
	batchBytes = 900 << 10
	// The pause after a failure doubles from minPause to maxPause.
	minPause, maxPause = 100 * time.Millisecond, 5 * time.Second
	// idleCheck is the interval at which an idle sink calls Target.Connect.
	idleCheck = 2 * time.Second
	// stopGrace is how long a write may continue after the sink was told to stop. Interrupting it causes repeats.
	stopGrace = 2 * time.Second
)

// sink is one sink with one version of its settings. Safe for concurrent use.
type sink struct {
	config *target.Config
	driver *target.Driver
	onSink func(context.Context, *hook.Sink) (hook.Verdict, *hook.SinkResult)
	births sparkplug.Births // may be nil
	notes  *ledger.Pool     // the results of noteBirth until they are stored
	status *status
	// proven is set once the target has confirmed a message with these settings.
	proven atomic.Bool
}

// backlog is the part of *spool.Spool that a worker uses.
type backlog interface {
	Read(after uint64, limit, maxBytes int) ([]spool.Entry, error)
	Wait(ctx context.Context, after uint64) error
	Trim(through uint64, rejected ...spool.Rejected) error
	Stats() spool.Stats
}

// worker writes the spool of one node to the target. Owned by one goroutine.
//
// A message that fails may be bad, or the settings, the script or the target may be. It becomes a dead letter only if there
// is evidence against it:
//
//   - Its failure clearly concerns its data, and the sink is proven.
//   - Or it fails again after the target has confirmed a later message, the witness.
//
// Without evidence it stays in the spool, and the worker tries later messages to find a witness.
type worker struct {
	sink   *sink
	node   string
	spool  backlog
	target target.Target
	fields []target.Field // all that the settings declare

	removal   sync.WaitGroup     // the Trim that is under way
	abandoned bool               // a removal has failed for good; a later one would delete its dead letters
	trimmed   uint64             // number of the last entry that it has removed, or is removing
	witness   uint64             // highest number that the target has confirmed
	probed    uint64             // the search for a witness continues after this number
	settled   map[uint64]outcome // entries that are finished, but cannot be removed before an earlier one is
}

func (s *sink) newWorker(node string, b backlog) *worker {
	t, _ := s.driver.New(s.config) // driverFor has checked the settings
	return &worker{sink: s, node: node, spool: b, target: t, fields: s.config.AllFields(), settled: map[uint64]outcome{}}
}

// run works until ctx ends.
func (w *worker) run(ctx context.Context) {
	status := w.sink.status
	status.set(w.node, "starting", "")
	defer status.set(w.node, "", "")
	defer w.target.Close()
	defer w.removal.Wait()
	var backoff retry.Backoff
	for {
		err := w.round(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			w.failed(err)
			retry.Sleep(ctx, backoff.Next(minPause, maxPause))
		default:
			status.set(w.node, "up", "")
			backoff.Reset()
			w.awaitBatch(ctx)
		}
	}
}

func (w *worker) failed(err error) {
	w.sink.status.count(w.node, counts{errors: 1})
	w.sink.status.set(w.node, "down", describe(w.sink.config, err))
}

// awaitBatch returns when a batch is due, or after idleCheck without a message.
func (w *worker) awaitBatch(ctx context.Context) {
	idle, cancel := context.WithTimeout(ctx, idleCheck)
	defer cancel()
	if w.spool.Wait(idle, w.trimmed) != nil {
		return
	}
	c := w.sink.config
	if s := w.spool.Stats(); s.Entries < int64(c.BatchSize) && s.Bytes < min(batchBytes, s.MaxBytes/4) {
		retry.Sleep(ctx, c.BatchDelay-max(0, time.Since(s.Oldest)))
	}
}

// round sends the oldest batch and removes what is finished. It returns an error unless it is idle or makes progress.
func (w *worker) round(ctx context.Context) error {
	if err := w.call(ctx, 0, w.target.Connect); err != nil {
		return err
	}
	b, err := w.read(w.trimmed)
	if err != nil || len(b.items) == 0 {
		w.removal.Wait()
		return err
	}
	witness := w.witness
	err = b.send(ctx)
	held := w.trim(ctx, b)
	if err != nil || held != nil || !b.full || w.spool.Stats().Entries < 2*int64(len(b.items)) {
		w.removal.Wait() // only another full batch is written meanwhile
	}
	switch {
	case err != nil || held == nil:
		return err
	case w.witness > max(witness, held.entry.Number) || held.failure == nil:
		return nil // the next round decides
	}
	if found, err := w.findWitness(ctx, b.lastTried); found || err != nil {
		return err
	}
	return fmt.Errorf("%w; the message becomes a dead letter once a later one is accepted; if none is, check the settings, the script and the target", held.failure)
}

// call runs a method of the target within the sink's timeout. After ctx has ended, it may continue for grace.
func (w *worker) call(ctx context.Context, grace time.Duration, f func(context.Context) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	c := w.sink.config
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Timeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { retry.Sleep(limited, grace); cancel() })()
	err := f(limited)
	if err != nil && errors.Is(limited.Err(), context.DeadlineExceeded) {
		return c.Errorf("timeout", "check the target and the network, or raise the limit", "%s did not answer within %v", c.URL.Server(), c.Timeout)
	}
	return err
}

func (w *worker) read(after uint64) (*batch, error) {
	entries, err := w.spool.Read(after, w.sink.config.BatchSize, batchBytes)
	if err != nil {
		return nil, fmt.Errorf("the backlog cannot be read: %w", err)
	}
	b := &batch{worker: w, witness: w.witness, items: make([]item, len(entries)), lastTried: after}
	size := 0
	for i := range entries {
		size += entries[i].Message.Size()
		b.items[i].entry, b.items[i].outcome = &entries[i], w.settled[entries[i].Number]
	}
	b.full = len(entries) == w.sink.config.BatchSize || size >= batchBytes
	return b, nil
}

// trim starts to remove the finished entries at the beginning of a batch, and returns the first other one, or nil. It
// waits for the previous removal, so a machine that is cut off from its cluster stops writing after two batches.
func (w *worker) trim(ctx context.Context, b *batch) (held *item) {
	through, skipped := w.trimmed, int64(0)
	var rejected []spool.Rejected
	for i := range b.items {
		x := &b.items[i]
		if x.failure != nil && b.condemns(x) {
			x.outcome = outcome{finished: true, reason: describe(w.sink.config, x.failure)}
		}
		switch {
		case held == nil && x.finished:
			if through = x.entry.Number; x.reason != "" {
				rejected = append(rejected, spool.Rejected{Entry: *x.entry, Reason: x.reason})
			} else if x.skipped {
				skipped++
			}
		case held == nil:
			held = x
		case x.finished:
			w.settled[x.entry.Number] = x.outcome
		}
	}
	if w.removal.Wait(); through > w.trimmed && !w.abandoned {
		w.removal.Go(func() { w.remove(ctx, through, rejected, skipped) })
		w.trimmed = through
		maps.DeleteFunc(w.settled, func(number uint64, _ outcome) bool { return number <= through })
	}
	return held
}

// remove trims the spool. It retries until the commit succeeds or ctx ends.
func (w *worker) remove(ctx context.Context, through uint64, rejected []spool.Rejected, skipped int64) {
	var backoff retry.Backoff
	for {
		err := w.spool.Trim(through, rejected...)
		if err == nil {
			w.sink.status.count(w.node, counts{skipped: skipped, rejected: int64(len(rejected))})
			return
		}
		if w.abandoned = ctx.Err() != nil; w.abandoned {
			return
		}
		w.failed(fmt.Errorf("the written messages cannot be removed from the backlog: %w", err))
		retry.Sleep(ctx, backoff.Next(minPause, maxPause))
	}
}

// findWitness sends entries after a number until the target confirms one, for about the time of patience. The next call
// continues where this one has stopped, and starts again after the newest entry.
func (w *worker) findWitness(ctx context.Context, after uint64) (found bool, err error) {
	for began := time.Now(); time.Since(began) < patience; {
		b, err := w.read(max(after, w.probed))
		if err != nil || len(b.items) == 0 {
			w.probed = 0
			return false, err
		}
		err = b.send(ctx)
		if w.probed = b.lastTried; w.witness > b.witness {
			for _, x := range b.items {
				if x.finished {
					w.settled[x.entry.Number] = x.outcome
				}
			}
			return true, err
		}
		if err != nil {
			w.probed = 0
			return false, err
		}
	}
	return false, nil
}
