package lualib

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
)

// Records stores the rows of persistent tables. broker.Host implements it.
type Records interface {
	// LoadRecords calls f for each record. value is valid only during the call.
	LoadRecords(f func(name string, value []byte)) error
	// SaveRecords replaces records, or deletes those whose value is nil, and returns when that is durable.
	SaveRecords(changes map[string][]byte) error
}

// saveInterval is the time from a change of a persistent table to the attempt to save it.
const saveInterval = time.Second

// maxSaveBytes is the size from which changes are divided into several commits, so that clients do not wait behind them.
const maxSaveBytes = 1 << 20

// kvSaver writes the changes of persistent tables in the background.
type kvSaver struct {
	records   Records
	report    func(error)
	scheduled atomic.Bool // a timer will call Save
	mu        sync.Mutex  // held by Save; the locks of the tables are taken while it is held
}

// OpenKV returns tables for Host.KV, with the persistent ones that records has. They are loaded even if they exceed
// script.kv_max_memory, and charged in owners to the tenants that wrote them. report is called with the result of each attempt to save
// changes; failed ones are repeated.
func OpenKV(cfg *Config, records Records, owners fair.Pool, report func(error)) (*KV, error) {
	s := newKV(int64(cfg.kvMaxMemory()), nil)
	var damaged error
	err := records.LoadRecords(func(name string, value []byte) {
		if err := s.load(value, owners); err != nil {
			damaged = fmt.Errorf("record %s: %w", name, err)
		}
	})
	err = errors.Join(err, damaged)
	if err != nil {
		for _, t := range s.all() {
			t.clear() // ends the charges
		}
		return nil, fmt.Errorf("scripting: cannot load the persistent tables of kv: %w", err)
	}
	s.saver = &kvSaver{records: records, report: report}
	s.removeExpired()
	return s, nil
}

// changed notes that the record of a key is out of date. removed is its row if that has been removed, otherwise nil. Until the record is
// deleted, its key stays charged to those who wrote it, so that notes cannot pile up. t.mu must be held for writing.
func (t *kvTable) changed(key any, removed *kvRow) {
	if !t.persistent || t.store.saver == nil {
		t.store.free(removed)
		return
	}
	if removed != nil {
		t.store.used.Add(keyCost(key) - removed.cost())
		removed.values = nil
		for _, h := range removed.holds {
			h.Release(h.Size() - holdCost - keyCost(key))
		}
	}
	t.store.free(t.unsaved[key])
	t.noteUnsaved(key, removed)
}

func (t *kvTable) noteUnsaved(key any, removed *kvRow) {
	if t.unsaved == nil {
		t.unsaved = map[any]*kvRow{}
	}
	t.unsaved[key] = removed
	if s := t.store; !s.saver.scheduled.Swap(true) {
		time.AfterFunc(saveInterval, func() {
			s.saver.scheduled.Store(false)
			s.save(true)
		})
	}
}

// Save writes the changes of persistent tables, and returns when that has succeeded or failed. k must be a result of OpenKV.
func (k *KV) Save() { k.save(false) }

// save is Save. If paced is set, it leaves the rows of tenants that are tenancy.Account.Backlogged for the next time.
func (k *KV) save(paced bool) {
	k.saver.mu.Lock()
	defer k.saver.mu.Unlock()
	var failure error
	attempted := false
	for _, t := range k.all() {
		notes, postponed := t.takeUnsaved(), map[any]*kvRow{}
		for len(notes) > 0 && failure == nil {
			c := kvCommit{changes: map[string][]byte{}, charges: map[*tenancy.Account]int64{}}
			for key, removed := range notes {
				if !t.addRecord(&c, key, paced) {
					postponed[key] = removed
					delete(notes, key)
				} else if c.size >= maxSaveBytes {
					break
				}
			}
			if len(c.keys) == 0 {
				break
			}
			attempted, failure = true, c.submit(k.saver.records)
			if failure == nil {
				for _, key := range c.keys {
					k.free(notes[key])
					delete(notes, key)
				}
			}
		}
		t.restoreUnsaved(postponed)
		t.restoreUnsaved(notes)
	}
	if attempted {
		k.saver.report(failure)
	}
}

// takeUnsaved removes and returns kvTable.unsaved.
func (t *kvTable) takeUnsaved() (notes map[any]*kvRow) {
	t.mu.Lock()
	defer t.mu.Unlock()
	notes, t.unsaved = t.unsaved, nil
	return notes
}

// restoreUnsaved gives back the notes of takeUnsaved that could not be saved.
func (t *kvTable) restoreUnsaved(notes map[any]*kvRow) {
	for key, removed := range notes {
		t.mu.Lock()
		if _, newer := t.unsaved[key]; newer {
			t.store.free(removed)
		} else {
			t.noteUnsaved(key, removed)
		}
		t.mu.Unlock()
	}
}

// rowFormat is the first byte of a record. The name of the table, its type, the key, the values as a table, and the
// expiry in 8 bytes follow, and then the mountpoint and the charge of each tenant that has written a value.
const rowFormat = 1

// kvCommit has the changes for one call of SaveRecords.
type kvCommit struct {
	changes map[string][]byte
	keys    []any
	size    int64
	charges map[*tenancy.Account]int64 // the parts of size that are of tenants
}

// submit saves the changes, which count as commits of their tenants.
func (c *kvCommit) submit(records Records) error {
	for a, bytes := range c.charges {
		defer a.ChargeCommit(bytes, 0)(nil)
	}
	return records.SaveRecords(c.changes)
}

// addRecord adds the present record of a key to c, or its deletion. It returns false instead if paced is set and the row must wait.
func (t *kvTable) addRecord(c *kvCommit, key any, paced bool) bool {
	var values []any
	var end []byte
	var payer *tenancy.Account
	t.mu.RLock()
	if r := t.rows[key]; r != nil && t.persistent {
		values, end = r.values, binary.BigEndian.AppendUint64(nil, uint64(r.expires))
		for _, h := range r.holds {
			end = appendValue(appendValue(end, fair.Tenant(h)), float64(h.Size()))
		}
		if t.store.Accounts != nil {
			payer = t.store.Accounts.Of(r.writer)
		}
	}
	t.mu.RUnlock()
	if paced && payer.Backlogged() {
		return false
	}
	c.keys = append(c.keys, key)
	if key == 0.0 { // -0 is the same key
		key = 0.0
	}
	var record []byte
	if values != nil {
		record = []byte{rowFormat}
		for _, v := range []any{t.name, t.kind, key, &Table{Items: values}} {
			record = appendValue(record, v)
		}
		record = append(record, end...)
	}
	sum, size := sha256.Sum256(appendValue(appendValue(nil, t.name), key)), int64(len(record)+costEntry)
	c.changes[hex.EncodeToString(sum[:16])] = record
	c.size += size
	if payer != nil {
		c.charges[payer] += size
	}
	return true
}

// appendValue appends a result of Copy: a letter for its type, and its content.
func appendValue(out []byte, v any) []byte {
	switch x := v.(type) {
	case bool:
		if x {
			return append(out, 'T')
		}
		return append(out, 'F')
	case float64:
		return binary.BigEndian.AppendUint64(append(out, 'n'), math.Float64bits(x))
	case string:
		return append(binary.BigEndian.AppendUint32(append(out, 's'), uint32(len(x))), x...)
	case *Table:
		out = binary.BigEndian.AppendUint32(append(out, 't'), uint32(len(x.Items)))
		for _, item := range x.Items {
			out = appendValue(out, item)
		}
		out = binary.BigEndian.AppendUint32(out, uint32(len(x.Keys)))
		for _, e := range x.Keys {
			out = appendValue(appendValue(out, e.Key), e.Value)
		}
		return out
	}
	return append(out, '0')
}

// storedValue reads what appendValue has written.
func (r *reader) storedValue() any {
	switch kind := r.take(1)[0]; kind {
	case '0':
		return nil
	case 'T', 'F':
		return kind == 'T'
	case 'n':
		return math.Float64frombits(r.number(8))
	case 's':
		return strings.Clone(r.take(r.number(4)))
	case 't':
		t := &Table{Items: make([]any, r.count(r.number(4)))}
		for i := range t.Items {
			t.Items[i] = r.storedValue()
		}
		for range r.count(r.number(4)) {
			t.Keys = append(t.Keys, Entry{r.storedValue(), r.storedValue()})
		}
		return t
	}
	reject("unknown type at byte %d", r.at)
	return nil
}

// load adds the row of a record. k is not in use yet.
func (k *KV) load(record []byte, owners fair.Pool) (err error) {
	defer func() {
		switch problem := recover().(type) {
		case nil:
		case malformed:
			err = errors.New(string(problem))
		default:
			panic(problem)
		}
	}()
	r := reader{in: string(record)}
	if format := r.number(1); format != rowFormat {
		return fmt.Errorf("its format %d is from a later version", format)
	}
	name, _ := r.storedValue().(string)
	kind, _ := r.storedValue().(string)
	key := r.storedValue()
	values, ok := r.storedValue().(*Table)
	if !ok || len(values.Items) == 0 {
		return errors.New("it has no values")
	}
	t := k.tables[name]
	if t == nil {
		t = k.newTable(name, kind)
		k.tables[name], t.persistent = t, true
		k.used.Add(kvTableCost + int64(len(name)))
	}
	t.set("", key, values.Items, int64(r.number(8)))
	row := t.rows[key]
	k.used.Add(row.cost())
	for r.at < len(r.in) {
		tenant, _ := r.storedValue().(string)
		bytes, _ := r.storedValue().(float64)
		if hold := owners.Hold(tenant); hold != nil {
			hold.Charge(int64(bytes))
			row.holds = append(row.holds, hold)
		}
	}
	return nil
}
