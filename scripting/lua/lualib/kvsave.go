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
// script.kv_max_memory. report is called with the result of each attempt to save changes; failed ones are repeated.
func OpenKV(cfg *Config, records Records, report func(error)) (*KV, error) {
	s := newKV(int64(cfg.kvMaxMemory()), nil)
	var damaged error
	err := records.LoadRecords(func(name string, value []byte) {
		if err := s.load(value); err != nil {
			damaged = fmt.Errorf("record %s: %w", name, err)
		}
	})
	err = errors.Join(err, damaged)
	if err != nil {
		return nil, fmt.Errorf("scripting: cannot load the persistent tables of kv: %w", err)
	}
	s.saver = &kvSaver{records: records, report: report}
	s.removeExpired()
	return s, nil
}

// changed notes that the record of a key is out of date. The note counts as memory, so that notes cannot pile up while
// the store fails. t.mu must be held for writing.
func (t *kvTable) changed(key any) {
	if t.persistent && t.store.saver != nil {
		t.noteUnsaved(key)
	}
}

func (t *kvTable) noteUnsaved(key any) {
	if _, noted := t.unsaved[key]; noted {
		return
	}
	if t.unsaved == nil {
		t.unsaved = map[any]struct{}{}
	}
	t.unsaved[key] = struct{}{}
	t.store.used.Add(keyCost(key))
	if s := t.store; !s.saver.scheduled.Swap(true) {
		time.AfterFunc(saveInterval, func() {
			s.saver.scheduled.Store(false)
			s.Save()
		})
	}
}

// Save writes the changes of persistent tables, and returns when that has succeeded or failed. k must be a result of OpenKV.
func (k *KV) Save() {
	k.saver.mu.Lock()
	defer k.saver.mu.Unlock()
	var failure error
	attempted := false
	for _, t := range k.all() {
		rows := t.takeUnsaved()
		for len(rows) > 0 && failure == nil {
			n, changes := t.encode(rows)
			attempted, failure = true, k.saver.records.SaveRecords(changes)
			if failure == nil {
				rows = rows[n:]
			}
		}
		t.mu.Lock()
		for _, r := range rows {
			t.noteUnsaved(r.key)
		}
		t.mu.Unlock()
	}
	if attempted {
		k.saver.report(failure)
	}
}

// takeUnsaved returns the rows whose records are out of date. Those to delete have no values.
func (t *kvTable) takeUnsaved() (rows []kvRow) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key := range t.unsaved {
		row := kvRow{key: key}
		if r := t.rows[key]; r != nil && t.persistent {
			row = *r
		}
		rows = append(rows, row)
		t.store.used.Add(-keyCost(key))
	}
	t.unsaved = nil
	return rows
}

// rowFormat is the first byte of a record. The name of the table, its type, the key, the values as a table, and the
// expiry in 8 bytes follow.
const rowFormat = 1

// encode returns the records of the first n rows.
func (t *kvTable) encode(rows []kvRow) (n int, changes map[string][]byte) {
	changes = map[string][]byte{}
	for size := 0; n < len(rows) && size < maxSaveBytes; n++ {
		r, key := &rows[n], rows[n].key
		if key == 0.0 { // -0 is the same key
			key = 0.0
		}
		sum := sha256.Sum256(appendValue(appendValue(nil, t.name), key))
		var record []byte
		if r.values != nil {
			record = []byte{rowFormat}
			for _, v := range []any{t.name, t.kind, key, &Table{Items: r.values}} {
				record = appendValue(record, v)
			}
			record = binary.BigEndian.AppendUint64(record, uint64(r.expires))
		}
		changes[hex.EncodeToString(sum[:16])] = record
		size += len(record) + costEntry
	}
	return n, changes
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
func (k *KV) load(record []byte) (err error) {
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
	t.set(key, values.Items, int64(r.number(8)))
	k.used.Add(t.rows[key].cost())
	return nil
}
