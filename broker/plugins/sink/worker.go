package sink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
	"github.com/lunemq/lunemq/broker/plugins/internal/health"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/spool"
)

const (
	// batchBytes ends a batch. It is below the default limit of a Kafka topic.
	batchBytes = 900 << 10
	// idleCheck is the interval at which an idle sink calls Target.Connect.
	idleCheck = 2 * time.Second
	// stopGrace is how long a write may continue after the sink was told to stop. Interrupting it causes repeats.
	// A tenant gets half of it, since a stop waits only briefly for tenants.
	stopGrace = 2 * time.Second
	// searchAfter is how long all attempts must fail with a suspect error (target.Error.Suspect) before one searches for a bad message.
	searchAfter = 30 * time.Second
)

// sink is one sink with one version of its settings. Safe for concurrent use.
type sink struct {
	config    *target.Config
	driver    *target.Driver
	mapping   *target.Mapping
	usesHook  bool
	onSink    func(context.Context, *hook.Sink) (hook.Verdict, *hook.SinkResult)
	births    sparkplug.Births  // may be nil
	notes     *ledger.Pool      // the results of noteBirth until they are stored
	memory    *ledger.Pool      // the rows of a batch
	replay    *ledger.Pool      // see target.Replayer
	requests  *fair.Gate        // see batch.writeInTurn
	expanding *fair.Gate        // see expansion
	spans     *span.Hub         // may be nil
	tenants   *tenancy.Accounts // may be nil
	status    *health.Status
	latest    *atomic.Pointer[spool.Entry] // the end of the last batch, for sink test; like status it outlives the settings
	// proven is set once the target has confirmed a message with these settings.
	proven atomic.Bool
}

// worker writes the spool of one node to the target. Owned by one goroutine.
//
// A message that fails may be bad, or the settings, the script or the target may be. It becomes a dead letter only if there
// is evidence against it:
//
//   - Its failure clearly concerns its data, and the sink is proven.
//   - Or it fails again after the target has confirmed a later message, the witness.
//
// Without evidence it stays in the spool, and the worker tries later messages to find a witness. For a suspect error it does so only
// once in searchAfter, so a message must fail for twice that time. Otherwise an overloaded server would cause dead letters.
type worker struct {
	sink    *sink
	node    string
	backlog *spool.Consumer
	target  target.Target
	items   []item // the memory of each round's batch; zero between rounds

	removal sync.WaitGroup // the commit that is under way
	trimmed uint64         // all entries up to this number are settled
	witness uint64         // highest number that the target has confirmed
	probed  uint64         // the search for a witness continues after this number

	suspected time.Time // since when all rounds have failed with a suspect error; zero = the last one has not
	searching bool      // this round treats such errors as rejections
}

func (s *sink) newWorker(node string, from *spool.Spool) *worker {
	t, _ := s.driver.New(s.config) // driverFor has checked the settings
	backlog := from.NewConsumer(spool.ConsumerConfig{Mountpoint: s.config.Mountpoint, InOrder: true,
		OnFailure: func(err error, _ bool) { s.status.Set(node, "down", err.Error()) }})
	return &worker{sink: s, node: node, backlog: backlog, target: t}
}

// run works until ctx ends.
func (w *worker) run(ctx context.Context) {
	status := w.sink.status
	status.Set(w.node, "starting", "")
	defer status.Set(w.node, "", "")
	if r, ok := w.target.(target.Replayer); ok {
		hold := w.sink.replay.Hold(ledger.Mountpoint(w.sink.config.Mountpoint))
		defer hold.Close()
		r.SetMemory(hold)
	}
	defer w.target.Close()
	defer w.removal.Wait()
	attempt := func() error {
		w.searching = !w.suspected.IsZero() && time.Since(w.suspected) >= searchAfter
		err := w.round(ctx)
		if w.searching || !isSuspect(err) {
			w.suspected = time.Time{}
		} else if w.suspected.IsZero() {
			w.suspected = time.Now()
		}
		if err != nil {
			return errors.New(describe(w.sink.config, err))
		}
		return nil
	}
	for w.backlog.Retry(ctx, attempt) {
		status.Set(w.node, "up", "")
		w.awaitBatch(ctx)
	}
}

// awaitBatch returns when a batch is due, or after idleCheck without a message.
func (w *worker) awaitBatch(ctx context.Context) {
	idle, cancel := context.WithTimeout(ctx, idleCheck)
	defer cancel()
	if w.backlog.Spool().Wait(idle, w.trimmed) != nil {
		return
	}
	c := w.sink.config
	if s := w.backlog.Spool().Stats(); s.Entries < int64(c.BatchSize) && s.Bytes < min(batchBytes, s.MaxBytes/4) {
		retry.Sleep(ctx, c.BatchDelay-max(0, time.Since(s.Oldest)))
	}
}

// round sends the oldest batch and removes what is finished. It returns an error unless it is idle or makes progress.
func (w *worker) round(ctx context.Context) error {
	if err := w.call(ctx, 0, w.target.Connect); err != nil {
		return err
	}
	b, err := w.read(w.trimmed, w.items)
	if err != nil || len(b.items) == 0 {
		w.removal.Wait()
		w.backlog.Retry(ctx, w.backlog.Commit) // an entry that held up settled ones may have been dropped
		return err
	}
	w.items = b.items
	defer clear(b.items)
	witness := w.witness
	err = b.send(ctx)
	held := w.trim(ctx, b)
	if err != nil || held != nil || !b.full || w.backlog.Spool().Stats().Entries < 2*int64(len(b.items)) {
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

func (w *worker) read(after uint64, unused []item) (*batch, error) {
	w.backlog.SeekAfter(after)
	entries, err := w.backlog.Lease(w.sink.config.BatchSize, batchBytes)
	if err != nil {
		return nil, fmt.Errorf("the backlog cannot be read: %w", err)
	}
	b := &batch{worker: w, witness: w.witness, items: slices.Grow(unused[:0], len(entries))[:len(entries)], lastTried: after}
	size := 0
	for i := range entries {
		size += entries[i].Message.Size()
		b.items[i].entry = &entries[i]
	}
	b.full = len(entries) == w.sink.config.BatchSize || size >= batchBytes
	return b, nil
}

// trim starts to remove the finished entries at the beginning of a batch, and returns the first other one, or nil. It
// waits for the previous removal, so a machine that is cut off from its cluster stops writing after two batches.
func (w *worker) trim(ctx context.Context, b *batch) (held *item) {
	for i := range b.items {
		x := &b.items[i]
		if x.failure != nil && b.condemns(x) {
			x.outcome = outcome{finished: true, reason: describe(w.sink.config, x.failure)}
		}
		if held == nil && x.finished {
			w.trimmed = x.entry.Number
		} else if held == nil {
			held = x
		}
	}
	w.settle(b)
	w.removal.Wait()
	w.removal.Go(func() { w.backlog.Retry(ctx, w.backlog.Commit) })
	return held
}

// settle acknowledges or rejects the finished entries of a batch.
func (w *worker) settle(b *batch) {
	results := health.Results{Batches: b.writes}
	for i := range b.items {
		x := &b.items[i]
		if x.reason != "" {
			w.backlog.Reject(*x.entry, x.reason)
		} else if x.finished {
			w.backlog.Ack(*x.entry)
		}
		if x.skipped {
			results.Skipped++
		} else if x.finished {
			results.Add(x.reason)
		}
	}
	w.sink.status.Count(w.node, results)
	w.sink.latest.Store(new(*b.items[len(b.items)-1].entry))
}

// findWitness sends entries after a number until the target confirms one, for about the time of patience. The next call
// continues where this one has stopped, and starts again after the newest entry.
func (w *worker) findWitness(ctx context.Context, after uint64) (found bool, err error) {
	for began := time.Now(); time.Since(began) < patience; {
		b, err := w.read(max(after, w.probed), nil)
		if err != nil || len(b.items) == 0 {
			w.probed = 0
			return false, err
		}
		err = b.send(ctx)
		w.probed = b.lastTried
		if b.writes > 0 {
			w.settle(b)
			return true, err
		}
		if err != nil {
			w.probed = 0
			return false, err
		}
	}
	return false, nil
}
