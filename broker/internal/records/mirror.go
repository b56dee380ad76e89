package records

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
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store/datadir"
	"github.com/lunemq/lunemq/conf/atomicfile"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Applier is described at broker.Applier.
type Applier func(records map[string]string) (failed map[string]error)

// Share implements broker.Host.Share.
func (r *Records) Share(ctx context.Context, c *admin.Call, collection string, run func() []admin.Reply,
	record func(tx *shared.Tx, replies []admin.Reply) error) error {
	records := r.Collection(collection)
	var before map[string]string
	if _, err := records.Update(ctx, func(tx *shared.Tx) error {
		before = maps.Collect(tx.Scan(""))
		return nil
	}); err != nil {
		return fmt.Errorf("%w; without --all the command changes only this node", err)
	}
	if r.Started() { // an earlier change must not replace what record reads
		r.applyMirrors()
	}
	ctx = context.WithoutCancel(ctx)
	replies := run()
	var contested []string
	if _, err := records.Update(ctx, func(tx *shared.Tx) error {
		now := maps.Collect(tx.Scan(""))
		err := record(tx, replies)
		contested = keepConcurrent(tx, before, now)
		return err
	}); err != nil {
		return fmt.Errorf("the nodes that have answered have the change, but the others may not receive it; repeat the command: %w", withoutAssurance(err))
	}
	// The mirrors must be done before the operator's next command, which they would otherwise undo. They raise
	// alarms for their errors.
	var answered []string
	for _, x := range replies {
		if !x.NoAnswer {
			answered = append(answered, x.Node)
		}
	}
	_, _ = c.On(ctx, answered, "records", "apply")
	if len(contested) > 0 {
		return fmt.Errorf("another command has changed the shared record %q at the same time, and all nodes have its result; check that, and repeat this command",
			strings.Join(contested, ", "))
	}
	return nil
}

// withoutAssurance returns the cause of an error of shared.Collection.Update that ends in "nothing was changed".
func withoutAssurance(err error) error {
	if cause := errors.Unwrap(err); cause != nil && strings.HasSuffix(err.Error(), "nothing was changed") {
		return cause
	}
	return err
}

// keepConcurrent lets the records win that other commands have written while one was running on the nodes. That may have undone them there, so
// the mirrors must apply them again. It returns the keys that tx was about to overwrite.
func keepConcurrent(tx *shared.Tx, before, now map[string]string) (contested []string) {
	for _, key := range slices.Sorted(maps.Keys(now)) {
		value := now[key]
		if strings.TrimRight(value, " ") == strings.TrimRight(before[key], " ") {
			continue
		}
		if own, _ := tx.Get(key); !sameChange(own, value) {
			contested = append(contested, key)
		}
		tx.Put(key, value+" ") // a new value, but the same JSON
	}
	return contested
}

// sameChange reports whether two records differ at most in the field "at", the time of their command.
func sameChange(a, b string) bool {
	var x, y map[string]any
	if json.Unmarshal([]byte(a), &x) != nil || json.Unmarshal([]byte(b), &y) != nil {
		return a == b
	}
	delete(x, "at")
	delete(y, "at")
	return reflect.DeepEqual(x, y)
}

// mirrorRetry is the time after which a record that has failed is applied again.
const mirrorRetry = time.Minute

type mirror struct {
	records    *Records
	ctx        context.Context
	collection string
	apply      Applier

	mu      sync.Mutex        // held during apply
	applied map[string]string // hashes of the values by key; nil until the file was read
}

// Mirror implements broker.Host.Mirror.
func (r *Records) Mirror(ctx context.Context, collection string, apply Applier) {
	m := &mirror{records: r, ctx: ctx, collection: collection, apply: apply}
	r.mu.Lock()
	r.mirrors = append(slices.DeleteFunc(r.mirrors, func(m *mirror) bool { return m.ctx.Err() != nil }), m)
	r.mu.Unlock()
	go func() { // apply may take a lock that the caller may hold
		select {
		case <-r.ready:
		case <-ctx.Done():
			return
		}
		changed := make(chan struct{}, 1)
		r.Collection(collection).Watch(ctx, func(shared.Event) {
			select {
			case changed <- struct{}{}:
			default:
			}
		})
		for retry := (<-chan time.Time)(nil); ; {
			select {
			case <-ctx.Done():
				r.deps.Alarms.Clear(alarm.SharedRecordNotApplied, collection)
				return
			case <-changed:
			case <-retry:
			}
			retry = nil
			if !m.run() {
				retry = time.After(mirrorRetry)
			}
		}
	}()
}

// applyMirrors brings all mirrors up to date, including those of plugins that another mirror starts.
func (r *Records) applyMirrors() {
	for done := map[*mirror]bool{}; ; {
		r.mu.Lock()
		list := slices.DeleteFunc(slices.Clone(r.mirrors), func(m *mirror) bool { return done[m] })
		r.mu.Unlock()
		if len(list) == 0 {
			break
		}
		for _, m := range list {
			m.run()
			done[m] = true
		}
	}
	r.deps.Applied()
}

// run applies the records that have changed, and reports whether all have succeeded.
func (m *mirror) run() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		return true
	}
	r := m.records
	path := filepath.Join(r.deps.DataDir, m.collection+datadir.AppliedSuffix)
	if m.applied == nil {
		m.applied = map[string]string{}
		if text, err := os.ReadFile(path); err == nil {
			_ = json.Unmarshal(text, &m.applied) // without it, all records are applied again
		}
	}
	pending, next := map[string]string{}, map[string]string{}
	for key, value := range r.Collection(m.collection).Scan("") {
		sum := sha256.Sum256([]byte(value))
		next[key] = hex.EncodeToString(sum[:12])
		if next[key] != m.applied[key] {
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
			r.deps.Log.Warn("cannot note which shared records were applied; they are applied again at the next start", "err", err)
		}
	}
	if err := errors.Join(problems...); err != nil && m.ctx.Err() == nil {
		r.deps.Alarms.Raise(alarm.SharedRecordNotApplied, m.collection, err.Error())
		return false
	}
	r.deps.Alarms.Clear(alarm.SharedRecordNotApplied, m.collection)
	return true
}
