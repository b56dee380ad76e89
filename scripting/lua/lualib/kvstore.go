package lualib

import (
	"cmp"
	"container/heap"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
)

// KV has the tables of the library kv. Safe for concurrent use. Only those of the ledger are taken while its locks are held,
// and a dry run reads the tables of its parent.
type KV struct {
	// Tenants, if set before the first call, has the memory of the rows that calls for tenants write.
	Tenants fair.Pool
	// Accounts, if set, paces the saving of a tenant's rows like its other commits. CheckDisk, if set, is asked before a tenant adds
	// n bytes to a persistent table.
	Accounts  *tenancy.Accounts
	CheckDisk func(tenant string, n int64) error

	max   int64
	used  atomic.Int64 // bytes
	clock func() time.Time
	saver *kvSaver // nil = persistent tables are only in memory
	// parent is set in a dry run. Its tables are copied when they are first used.
	parent *KV

	mu     sync.RWMutex
	tables map[string]*kvTable
}

func newKV(limit int64, clock func() time.Time) *KV {
	if clock == nil {
		clock = time.Now
	}
	return &KV{max: limit, clock: clock, tables: map[string]*kvTable{}}
}

// now returns the time in nanoseconds since 1970. Expiry uses the wall clock, so that it continues after a restart.
func (k *KV) now() int64 { return k.clock().UnixNano() }

// kvTable is one table. A key that has expired is invisible at once. Later changes of the table remove it, and so does
// a shortage of memory.
type kvTable struct {
	store      *KV
	name, kind string

	mu         sync.RWMutex
	rows       map[any]*kvRow
	expiring   expiryHeap
	ttl        time.Duration // default, 0 = never
	persistent bool
	unsaved    map[any]*kvRow // keys whose records in the store are out of date, with the row if it was removed
}

// kvRow is a key with its values.
type kvRow struct {
	key     any
	values  []any          // at least one; the elements are immutable
	expires int64          // as KV.now, 0 = never
	index   int            // in kvTable.expiring, if expires is not 0
	writer  string         // the mountpoint of the call that has changed it last, which pays for saving it
	holds   []*ledger.Hold // in KV.Tenants, one for each tenant that has written a value
}

// expiryHeap has the row that expires first at its top. It implements heap.Interface.
type expiryHeap []*kvRow

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].expires < h[j].expires }

func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *expiryHeap) Push(row any) {
	row.(*kvRow).index = len(*h)
	*h = append(*h, row.(*kvRow))
}

func (h *expiryHeap) Pop() any {
	last := len(*h) - 1
	row := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return row
}

// kvTableCost is the memory that is counted for an empty table, in bytes.
const kvTableCost = 512

// kvCost returns the memory that is counted for a value, in bytes.
func kvCost(v any) int64 {
	switch x := v.(type) {
	case string:
		return int64(len(x)) + costString
	case *Table:
		n := int64(costTable)
		for _, i := range x.Items {
			n += kvCost(i) + costItem
		}
		for _, e := range x.Keys {
			n += kvCost(e.Key) + kvCost(e.Value) + costItem
		}
		return n
	}
	return costItem
}

// keyCost returns the memory that is counted for a row without its values.
func keyCost(key any) int64 { return costEntry + kvCost(key) }

// cost returns the memory that is counted for a row.
func (r *kvRow) cost() int64 {
	n := keyCost(r.key)
	for _, v := range r.values {
		n += kvCost(v)
	}
	return n
}

// holdCost is the memory that a tenant pays for a row in addition: that of the Hold, and of the note that the row is unsaved.
const holdCost = 128

// Free returns the bytes that are left of script.kv_max_memory.
func (k *KV) Free() int64 { return max(0, k.max-k.used.Load()) }

// take counts n more bytes, or returns an error if the limit is exceeded.
func (k *KV) take(n int64) error {
	if k.used.Add(n) > k.max && n > 0 {
		k.used.Add(-n)
		return fmt.Errorf("the tables are full: they hold %d of %d bytes, and %d are to be added; delete something or raise script.kv_max_memory", k.used.Load(), k.max, n)
	}
	return nil
}

// takeFor is KV.take for a call with a mountpoint. It also checks the shares of a tenant, which the caller then charges. t.mu must be held.
func (t *kvTable) takeFor(mountpoint string, n int64) error {
	k := t.store
	share := k.Tenants.Hold(mountpoint)
	defer share.Close()
	if share != nil && t.persistent && k.CheckDisk != nil {
		if err := k.CheckDisk(mountpoint, n); err != nil {
			return err
		}
	}
	if n > 0 && share.Reserve(n) != nil {
		return errors.New("the tenant has its share of the tables (see ledger show pool=script_kv); delete something or raise script.kv_max_memory")
	}
	return k.take(n)
}

// charge charges the last value of a row, which is new, to the tenant that has written it. t.mu must be held for writing.
func (t *kvTable) charge(key any, mountpoint string) {
	r := t.rows[key]
	if len(r.values) == 1 {
		r.release()
	}
	hold := t.store.Tenants.Hold(mountpoint)
	if hold == nil {
		return
	}
	if i := slices.IndexFunc(r.holds, func(h *ledger.Hold) bool { return fair.Tenant(h) == mountpoint }); i >= 0 {
		hold = r.holds[i]
	} else {
		r.holds = append(r.holds, hold)
		hold.Charge(holdCost + keyCost(key))
	}
	hold.Charge(kvCost(r.values[len(r.values)-1]))
}

// release ends the charges of a row.
func (r *kvRow) release() {
	for _, h := range r.holds {
		h.Close()
	}
	r.holds = nil
}

// free ends all charges of a row that has been removed, or does nothing for nil.
func (k *KV) free(r *kvRow) {
	if r != nil {
		k.used.Add(-r.cost())
		r.release()
	}
}

func (k *KV) ensure(name, kind string) (*kvTable, error) {
	if t := k.table(name); t != nil {
		return t, nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tables[name] == nil {
		if err := k.take(kvTableCost + int64(len(name))); err != nil {
			return nil, err
		}
		k.tables[name] = k.newTable(name, kind)
	}
	return k.tables[name], nil
}

func (k *KV) newTable(name, kind string) *kvTable {
	return &kvTable{store: k, name: name, kind: kind, rows: map[any]*kvRow{}}
}

func (k *KV) table(name string) *kvTable {
	if k.parent != nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		if t := k.tables[name]; t != nil {
			return t
		}
		return k.copyFromParentLocked(name)
	}
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.tables[name]
}

// copyFromParentLocked copies a table of the parent into this store and returns it, or nil if it does not exist.
func (k *KV) copyFromParentLocked(name string) *kvTable {
	t := k.parent.table(name)
	if t == nil {
		return nil
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	x := k.newTable(t.name, t.kind)
	x.ttl = t.ttl
	for _, r := range t.rows {
		x.set("", r.key, slices.Clip(r.values), r.expires)
	}
	k.tables[t.name] = x
	return x
}

func (k *KV) all() []*kvTable {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return slices.Collect(maps.Values(k.tables))
}

// removeExpired frees the keys of all tables that have expired, and reports whether there were any.
func (k *KV) removeExpired() (found bool) {
	for _, t := range k.all() {
		t.mu.Lock()
		found = t.sweep(math.MaxInt) > 0 || found
		t.mu.Unlock()
	}
	return found
}

// configure changes the options that are not nil.
func (t *kvTable) configure(ttl *time.Duration, persistent *bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ttl != nil {
		t.ttl = *ttl
	}
	if persistent != nil && *persistent != t.persistent {
		t.persistent = true
		for key := range t.rows { // their records must be written or deleted
			t.changed(key, nil)
		}
		t.persistent = *persistent
	}
}

// replaces reports whether each key has a single value.
func (t *kvTable) replaces() bool { return t.kind == "set" || t.kind == "ordered_set" }

// live returns the row of a key, or nil if it is missing or has expired. t.mu must be held.
func (t *kvTable) live(key any) *kvRow {
	if r := t.rows[key]; r != nil && (r.expires == 0 || r.expires > t.store.now()) {
		return r
	}
	return nil
}

// forChange is like live, but removes a row that has expired, and a few others. t.mu must be held for writing.
func (t *kvTable) forChange(key any) *kvRow {
	t.sweep(2)
	r := t.live(key)
	if r == nil && len(t.expiring) > 0 {
		t.remove(key)
	}
	return r
}

// sweep removes up to most rows that have expired, and returns their number. t.mu must be held for writing.
func (t *kvTable) sweep(most int) (n int) {
	for ; n < most && len(t.expiring) > 0 && t.expiring[0].expires <= t.store.now(); n++ {
		t.remove(t.expiring[0].key)
	}
	return n
}

// deadline returns when a key expires that is written with ttl, 0 = the default. t.mu must be held.
func (t *kvTable) deadline(ttl time.Duration) int64 {
	ttl = cmp.Or(ttl, t.ttl)
	if ttl == 0 {
		return 0
	}
	return t.store.now() + int64(ttl)
}

// set replaces or adds a row. The caller has counted its memory. t.mu must be held for writing.
func (t *kvTable) set(writer string, key any, values []any, expires int64) {
	r := t.rows[key]
	if r == nil {
		r = &kvRow{key: key}
		t.rows[key] = r
	}
	r.values, r.writer = values, writer
	if r.expires != expires {
		if r.expires != 0 {
			heap.Remove(&t.expiring, r.index)
		}
		r.expires = expires
		if expires != 0 {
			heap.Push(&t.expiring, r)
		}
	}
	t.changed(r.key, nil)
}

// remove removes the row of a key, if there is one. t.mu must be held for writing.
func (t *kvTable) remove(key any) {
	r := t.rows[key]
	if r == nil {
		return
	}
	if r.expires != 0 {
		heap.Remove(&t.expiring, r.index)
	}
	delete(t.rows, key)
	t.changed(r.key, r)
}

// get returns the values of a key and its expiry, nil if it does not exist. The caller must not change the slice.
func (t *kvTable) get(key any) (values []any, expires int64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if r := t.live(key); r != nil {
		return r.values, r.expires
	}
	return nil, 0
}

func (t *kvTable) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(math.MaxInt)
	return len(t.rows)
}

// keys returns the keys that wanted selects, in any order.
func (t *kvTable) keys(wanted func(key any) bool) (list []any) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	now := t.store.now()
	for key, r := range t.rows {
		if (r.expires == 0 || r.expires > now) && wanted(key) {
			list = append(list, key)
		}
	}
	return list
}

func (t *kvTable) insert(mountpoint string, list []Entry, onlyNew bool, ttl time.Duration) (ok bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(2 * len(list))
	cost := int64(0)
	for _, e := range list {
		cost += kvCost(e.Value)
		switch old := t.live(e.Key); {
		case old == nil:
			t.remove(e.Key)
			cost += keyCost(e.Key)
		case onlyNew:
			return false, nil
		case t.replaces():
			cost -= kvCost(old.values[0])
		}
	}
	if err := t.takeFor(mountpoint, cost); err != nil {
		return false, err
	}
	expires := t.deadline(ttl)
	for _, e := range list {
		var values []any
		if old := t.rows[e.Key]; old != nil && !t.replaces() {
			values = old.values
		}
		if t.kind == "bag" && slices.ContainsFunc(values, func(v any) bool { return reflect.DeepEqual(v, e.Value) }) {
			t.store.used.Add(-kvCost(e.Value))
			t.set(mountpoint, e.Key, values, expires)
			continue
		}
		t.set(mountpoint, e.Key, append(values, e.Value), expires)
		t.charge(e.Key, mountpoint)
	}
	return true, nil
}

func (t *kvTable) incr(mountpoint string, key any, by float64, ttl time.Duration) (float64, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.replaces() {
		return 0, fmt.Errorf("the table is a %s, want a set", t.kind)
	}
	old := t.forChange(key)
	if old == nil {
		if err := t.takeFor(mountpoint, keyCost(key)+kvCost(by)); err != nil {
			return 0, err
		}
		t.set(mountpoint, key, []any{by}, t.deadline(ttl))
		t.charge(key, mountpoint)
		return by, nil
	}
	n, ok := old.values[0].(float64)
	if !ok {
		return 0, errors.New("the value of the key is not a number")
	}
	t.set(mountpoint, key, []any{n + by}, old.expires)
	return n + by, nil
}

// expire sets the lifetime of a key, 0 = unlimited, and reports whether the key exists.
func (t *kvTable) expire(mountpoint string, key any, ttl time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.forChange(key)
	switch {
	case r == nil:
		return false
	case ttl == 0:
		t.set(mountpoint, key, r.values, 0)
	default:
		t.set(mountpoint, key, r.values, t.deadline(ttl))
	}
	return true
}

func (t *kvTable) delete(key any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(key)
}

func (t *kvTable) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, r := range t.rows {
		t.changed(key, r)
	}
	t.rows, t.expiring = map[any]*kvRow{}, nil
}
