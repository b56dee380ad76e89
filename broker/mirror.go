package broker

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/conf/atomicfile"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Applier applies shared records to something outside of them, such as files. It gets the values by key, and returns the
// errors by key. It must accept a record whose effect exists already.
type Applier func(records map[string]string) (failed map[string]error)

// Mirror calls apply in the background with each new version of a record of a small collection, until ctx ends. The
// node remembers over restarts which versions it has applied, so that a later local change stays until the record
// changes again. A record that fails raises an alarm, and is tried again. Deleted records are not reported. A node that
// starts applies all records before it admits clients.
func (h *Host) Mirror(ctx context.Context, collection string, apply Applier) {
	h.broker.mirror(ctx, collection, apply)
}

// Share is the admin.Command.Share of a command whose effect a Mirror repeats on the nodes that the command does not
// reach. It refuses the command without a quorum. Otherwise it calls run, and then record with the answers, the first of
// which is that of this node. record may be called again, see shared.Collection.Update.
func (h *Host) Share(ctx context.Context, c *admin.Call, collection string, run func() []admin.Reply,
	record func(tx *shared.Tx, replies []admin.Reply) error) error {
	return h.broker.share(ctx, c, collection, run, record)
}

func (b *Broker) share(ctx context.Context, c *admin.Call, collection string, run func() []admin.Reply,
	record func(tx *shared.Tx, replies []admin.Reply) error) error {
	records := b.shared.Collection(collection)
	if _, err := records.Update(ctx, func(*shared.Tx) error { return nil }); err != nil {
		return fmt.Errorf("%w; without --all the command changes only this node", err)
	}
	ctx = context.WithoutCancel(ctx)
	replies := run()
	if _, err := records.Update(ctx, func(tx *shared.Tx) error { return record(tx, replies) }); err != nil {
		return fmt.Errorf("the nodes that have answered have the change, but the others may not receive it; repeat the command: %w", err)
	}
	// The mirrors must be done before the operator's next command, which they would otherwise undo. They raise
	// alarms for their errors.
	var answered []string
	for _, r := range replies {
		if !r.NoAnswer {
			answered = append(answered, r.Node)
		}
	}
	_, _ = c.On(ctx, answered, "records", "apply")
	return nil
}

// mirrorRetry is the time after which a record that has failed is applied again.
const mirrorRetry = time.Minute

// mirrors are the running mirrors of a broker.
type mirrors struct {
	ready chan struct{} // closed when the node has caught up

	mu   sync.Mutex // a leaf
	list []*mirror
}

type mirror struct {
	broker     *Broker
	ctx        context.Context
	collection string
	apply      Applier

	mu      sync.Mutex        // held during apply
	applied map[string]string // hashes of the values by key; nil until the file was read
}

func (b *Broker) mirror(ctx context.Context, collection string, apply Applier) {
	m := &mirror{broker: b, ctx: ctx, collection: collection, apply: apply}
	b.mirrors.mu.Lock()
	b.mirrors.list = append(slices.DeleteFunc(b.mirrors.list, func(m *mirror) bool { return m.ctx.Err() != nil }), m)
	b.mirrors.mu.Unlock()
	go func() { // it may take b.mu, which the caller may hold
		select {
		case <-b.mirrors.ready:
		case <-ctx.Done():
			return
		}
		changed := make(chan struct{}, 1)
		b.shared.Collection(collection).Watch(ctx, func(shared.Event) {
			select {
			case changed <- struct{}{}:
			default:
			}
		})
		for retry := (<-chan time.Time)(nil); ; {
			select {
			case <-ctx.Done():
				b.core.Alarms.Clear(alarm.SharedRecordNotApplied, collection)
				return
			case <-changed:
			case <-retry:
			}
			if retry = nil; !m.run() {
				retry = time.After(mirrorRetry)
			}
		}
	}()
}

// applyMirrors brings all mirrors up to date, including those of plugins that another mirror starts.
func (b *Broker) applyMirrors() {
	for done := map[*mirror]bool{}; ; {
		b.mirrors.mu.Lock()
		list := slices.DeleteFunc(slices.Clone(b.mirrors.list), func(m *mirror) bool { return done[m] })
		b.mirrors.mu.Unlock()
		if len(list) == 0 {
			break
		}
		for _, m := range list {
			m.run()
			done[m] = true
		}
	}
	if b.plugins.stale.Load() {
		b.plugins.rebuild()
	}
}

// run applies the records that have changed, and reports whether all have succeeded.
func (m *mirror) run() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		return true
	}
	b := m.broker
	path := filepath.Join(b.core.Config().DataDir, m.collection+datadir.AppliedSuffix)
	if m.applied == nil {
		m.applied = map[string]string{}
		if text, err := os.ReadFile(path); err == nil {
			_ = json.Unmarshal(text, &m.applied) // without it, all records are applied again
		}
	}
	pending, next := map[string]string{}, map[string]string{}
	for key, value := range b.shared.Collection(m.collection).Scan("") {
		sum := sha256.Sum256([]byte(value))
		if next[key] = hex.EncodeToString(sum[:12]); next[key] != m.applied[key] {
			pending[key] = value
		}
	}
	var problems []error
	if len(pending) > 0 {
		failed := m.apply(pending)
		for _, key := range slices.Sorted(maps.Keys(failed)) {
			delete(next, key)
			problems = append(problems, fmt.Errorf("%s: %w", key, failed[key]))
		}
	}
	if !maps.Equal(next, m.applied) {
		m.applied = next
		text, _ := json.Marshal(next) // strings always encode
		if err := atomicfile.Write(path, text, 0o600); err != nil {
			b.log.Warn("cannot note which shared records were applied; they are applied again at the next start", "err", err)
		}
	}
	if err := errors.Join(problems...); err != nil && m.ctx.Err() == nil {
		b.core.Alarms.Raise(alarm.SharedRecordNotApplied, m.collection, err.Error())
		return false
	}
	b.core.Alarms.Clear(alarm.SharedRecordNotApplied, m.collection)
	return true
}
