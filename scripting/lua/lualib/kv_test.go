package lualib

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
)

func TestKV_Expiry(t *testing.T) {
	r, now := newRig(t), time.Unix(1e9, 0)
	r.SetClock(func() time.Time { return now })
	r.passes(`kv.ensure_table{name = "t", ttl = 10} kv.ensure_table{name = "bag", type = "bag"}
		kv.insert("t", {default = 1, renewed = 1, forever = 1}) kv.insert("t", {long = 1}, 20) kv.incr("t", "n", 1, 5) kv.insert("bag", {k = "old"}, 5)
		assert(kv.expire("t", "forever") and not kv.expire("t", "none", 1))
		assert(kv.ttl("t", "default") == 10 and kv.ttl("t", "forever") == math.huge and kv.ttl("t", "none") == nil)`)
	now = now.Add(4 * time.Second)
	r.passes(`assert(kv.incr("t", "n", 1, 5) == 2 and kv.ttl("t", "n") == 1) kv.insert("t", {renewed = 2}) assert(not kv.insert_new("t", {default = 2}))`)
	now = now.Add(6 * time.Second)
	r.passes(`assert(#kv.lookup("t", "default") == 0 and kv.ttl("t", "n") == nil)
		assert(table.concat(kv.keys("t"), " ") == "forever long renewed" and kv.count("t") == 3)
		assert(kv.incr("t", "n") == 1 and kv.insert_new("t", {default = 2}))
		kv.insert("bag", {k = "new"}) assert(#kv.lookup("bag", "k") == 1 and kv.ttl("bag", "k") == math.huge)`)
	r.fails(`kv.insert("t", {a = 1}, 0) -- want a ttl above 0
		kv.expire("t", "a", 0/0) -- want a ttl above 0
		kv.ensure_table{name = "x", ttl = "1h"} -- want a ttl above 0
		kv.ensure_table{name = "x", persistent = "yes"} -- want true or false
		kv.incr("t", 0/0) -- the key is NaN`)
	now = now.Add(time.Hour)
	r.passes(`kv.delete("t", "forever") kv.delete("bag", "k") assert(kv.count("t") == 0)`)
	if used := r.KV.used.Load(); used != 2*kvTableCost+4 {
		t.Errorf("%d bytes are in use", used)
	}
}

// TestKV_ExpiredKeysMakeRoom: also those of a table that is no longer used.
func TestKV_ExpiredKeysMakeRoom(t *testing.T) {
	r, now := newRig(t), time.Unix(1e9, 0)
	r.Config.KVMaxMemory = 64 << 10
	r.SetClock(func() time.Time { return now })
	r.fails(`kv.ensure_table{name = "a", ttl = 1} kv.ensure_table{name = "b"} for i = 1, 1e4 do kv.incr("a", i) end -- the tables are full`)
	now = now.Add(time.Second)
	r.passes(`kv.insert("b", {k = ("x"):rep(6e4)})`)
}

func TestKV_Iteration(t *testing.T) {
	newRig(t).passes(`kv.ensure_table{name = "t"} kv.ensure_table{name = "bag", type = "bag"}
		kv.insert("t", {["d/2"] = 2, ["d/1"] = {1}, ["d/3"] = 3, other = 4, [7] = false})
		local seen = {}
		for k, v in kv.pairs("t", "d/") do
			seen[#seen + 1] = k .. "=" .. type(v)
			kv.delete("t", "d/2") kv.insert("t", {["d/4"] = 4})
		end
		assert(table.concat(seen, " ") == "d/1=table d/3=number", table.concat(seen, " "))
		assert(table.concat(kv.keys("t"), " ") == "7 d/1 d/3 d/4 other")
		kv.insert("bag", {k = 1}) kv.insert("bag", {k = 2})
		for k, v in kv.pairs("bag") do assert(k == "k" and #v == 2) end`)
}

// memoryRecords implements Records.
type memoryRecords struct {
	mu      sync.Mutex
	records map[string][]byte
	fails   error
	result  error // as it was last reported
}

func (m *memoryRecords) LoadRecords(f func(string, []byte)) error {
	for name, value := range m.records {
		f(name, value)
	}
	return nil
}

func (m *memoryRecords) SaveRecords(changes map[string][]byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fails == nil {
		maps.Copy(m.records, changes)
		maps.DeleteFunc(m.records, func(_ string, value []byte) bool { return value == nil })
	}
	return m.fails
}

// after lets time pass, and returns the number of records and the last result. Saving then fails with next.
func (m *memoryRecords) after(d time.Duration, next error) (records int, result error) {
	<-time.After(d)
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fails = next
	return len(m.records), m.result
}

func (m *memoryRecords) open(t *testing.T) *rig {
	r := newRig(t)
	var err error
	if r.KV, err = OpenKV(&r.Config, m, nil, func(err error) { m.mu.Lock(); m.result = err; m.mu.Unlock() }); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestKV_Persistence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, full := &memoryRecords{records: map[string][]byte{}}, errors.New("the disk is full")
		r := m.open(t)
		r.passes(`kv.ensure_table{name = "volatile"} kv.insert("volatile", {k = 1})
			kv.ensure_table{name = "p"} kv.insert("p", {before = 1}) kv.ensure_table{name = "p", persistent = true} kv.ensure_table{name = "p"}
			kv.insert("p", {nested = {1, nil, "\0\255", x = {[true] = -0.5}}, gone = 1}) kv.incr("p", 0) kv.insert("p", {short = 1}, 5) kv.insert("p", {long = 1}, 60)
			kv.ensure_table{name = "bag", type = "bag", persistent = true} kv.insert("bag", {k = {1}}) kv.insert("bag", {k = 2})`)
		if n, err := m.after(saveInterval, full); n != 7 || err != nil {
			t.Fatalf("got %d records, %v", n, err)
		}
		r.passes(`kv.delete("p", "gone") kv.incr("p", -1 * tonumber("0"))`)
		r.DryRun().KV.table("p").clear()
		if n, err := m.after(5*saveInterval/2, nil); n != 7 || err != full {
			t.Fatalf("while the store fails: got %d records, %v", n, err)
		}
		if n, err := m.after(13*saveInterval/2, nil); n != 6 || err != nil {
			t.Fatalf("after the failure: got %d records, %v", n, err)
		}

		r = m.open(t)
		r.passes(`assert(not pcall(kv.count, "volatile"))
			assert(table.concat(kv.keys("p"), " ") == "0 before long nested" and kv.lookup("p", 0)[1] == 2 and kv.ttl("p", "long") == 50)
			local v = kv.lookup("p", "nested")[1] assert(v[1] == 1 and v[3] == "\0\255" and v.x[true] == -0.5)
			kv.insert("bag", {k = {1}}) assert(#kv.lookup("bag", "k") == 2)
			kv.delete_all("bag") kv.ensure_table{name = "p", persistent = false} assert(kv.count("p") == 4) kv.delete_all("p")`)
		if n, _ := m.after(saveInterval, nil); n != 0 || r.KV.used.Load() != 2*kvTableCost+4 {
			t.Errorf("%d records and %d bytes are left", n, r.KV.used.Load())
		}
	})
}

func TestKV_EachTenantPaysForItsValues(t *testing.T) {
	k, pool := newKV(1<<20, nil), new(ledger.Ledger).Pool(ledger.Budget{})
	k.Tenants = func(mountpoint string) *ledger.Hold { return pool.Hold(ledger.Mountpoint(mountpoint)) }
	bag := k.newTable("t", "duplicate_bag")
	for _, tenant := range []string{"beta", "acme", "acme"} {
		if _, err := bag.insert(tenant, []Entry{{"k", "v"}}, false, 0); err != nil {
			t.Fatal(err)
		}
	}
	if pool.UsedIn("acme")-pool.UsedIn("beta") != kvCost("v") {
		t.Errorf("charged: %v", pool.Charges())
	}
	bag.delete("k")
	if pool.Used() != 0 {
		t.Errorf("still charged: %v", pool.Charges())
	}
}

// Neither restarts, nor unsaved changes, nor the rows of other clients let a tenant fill the tables.
func TestKV_TenantLeavesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, cfg := &memoryRecords{records: map[string][]byte{}}, &Config{KVMaxMemory: 1 << 20}
		key := func(i int) string { return fmt.Sprint(i, strings.Repeat("k", 1000)) }
		rows := 0
		for restart := range 4 {
			l := &ledger.Ledger{IsTenant: func(mountpoint string) bool { return mountpoint != "" }}
			pool := l.Pool(ledger.Budget{})
			k, err := OpenKV(cfg, m, fair.All(pool), func(error) {})
			if err != nil {
				t.Fatal(err)
			}
			l.Pool(ledger.Budget{Free: k.Free})
			k.Tenants = func(mountpoint string) *ledger.Hold {
				if mountpoint == "" {
					return nil
				}
				return fair.All(pool).Hold(mountpoint)
			}
			table, _ := k.ensure("t", "set")
			table.configure(nil, new(true))
			insert := func(mountpoint, key string, value any) bool {
				ok, _ := table.insert(mountpoint, []Entry{{key, value}}, false, 0)
				return ok
			}
			leavesRoom := func(when string) {
				t.Helper()
				if !insert("beta", "other", strings.Repeat("v", 20_000)) {
					t.Fatalf("%s, after %d restarts: %d bytes are free", when, restart, k.Free())
				}
				table.delete("other")
			}
			insert("", "operator", strings.Repeat("v", 500_000))
			for insert("acme", key(rows), 1.0) {
				rows++
			}
			leavesRoom("at its share")
			m.after(saveInterval, errors.New("the disk is full"))
			for i := range rows {
				insert("acme", key(i), 2.0)
			}
			leavesRoom("after it has rewritten its rows")
			if restart == 3 {
				for i := range 3 * rows {
					table.delete(key(i))
					insert("acme", key(rows+i), 1.0)
					m.after(saveInterval/10, errors.New("the disk is full"))
				}
				leavesRoom("after it has deleted rows")
				table.clear()
			}
			m.after(0, nil)
			m.after(saveInterval, nil)
			if restart == 3 && (pool.Used() != 0 || k.used.Load() != kvTableCost+1 || len(m.records) != 0) {
				t.Errorf("left: %v, %d bytes, %d records", pool.Charges(), k.used.Load(), len(m.records))
			}
		}
	})
}

// On a low disk, a tenant's rows are saved at the rate of its other commits, and new ones are refused.
func TestOpenKV_FailureReleasesTheCharges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, pool := &memoryRecords{records: map[string][]byte{}}, new(ledger.Ledger).Pool(ledger.Budget{})
		k, _ := OpenKV(new(Config), m, nil, func(error) {})
		k.Tenants = fair.All(new(ledger.Ledger).Pool(ledger.Budget{}))
		table, _ := k.ensure("t", "set")
		table.configure(nil, new(true))
		_, _ = table.insert("acme", []Entry{{"key", "value"}}, false, 0)
		m.after(saveInterval, nil)
		if _, err := OpenKV(new(Config), m, fair.All(pool), func(error) {}); err != nil || pool.Used() == 0 {
			t.Fatalf("%d bytes are charged: %v", pool.Used(), err)
		}
		pool.ReleaseAll()
		m.records["damaged"] = []byte{0xff}
		if _, err := OpenKV(new(Config), m, fair.All(pool), func(error) {}); err == nil || pool.Used() != 0 {
			t.Errorf("%d bytes are charged after the error %v", pool.Used(), err)
		}
	})
}

func TestKV_TenantOnALowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, pool := &memoryRecords{records: map[string][]byte{}}, new(ledger.Ledger).Pool(ledger.Budget{})
		k, err := OpenKV(&Config{KVMaxMemory: 64 << 20}, m, nil, func(error) {})
		if err != nil {
			t.Fatal(err)
		}
		k.Tenants, k.Accounts = fair.All(pool), &tenancy.Accounts{DiskRest: func() time.Duration { return 1900 * time.Millisecond }}
		k.Accounts.Update(map[string]*tenancy.Limits{"acme": {}, "beta": {}})
		table, _ := k.ensure("t", "set")
		table.configure(nil, new(true))
		insert := func(tenant string, key int) error {
			_, err := table.insert(tenant, []Entry{{fmt.Sprint(tenant, key), strings.Repeat("v", 1<<20)}}, false, 0)
			return err
		}
		for i := range 20 {
			_ = insert("acme", i)
		}
		if n, _ := m.after(saveInterval, nil); n != 6 {
			t.Errorf("%d MB were saved at once", n)
		}
		_ = insert("beta", 0)
		if n, _ := m.after(saveInterval, nil); n != 7 {
			t.Errorf("got %d records, want one more, of the other tenant", n)
		}
		k.CheckDisk = func(string, int64) error { return ledger.ErrDiskMargin }
		if err := insert("acme", 20); err != ledger.ErrDiskMargin {
			t.Errorf("got %v", err)
		}
		k.Save()
		if n, _ := m.after(0, nil); n != 21 {
			t.Errorf("%d records were saved at the stop", n)
		}
		m.after(time.Minute, nil)
	})
}

func TestKV_PairsNeedsNoMemoryForAllKeys(t *testing.T) {
	r := newRig(t)
	r.KV = newKV(64<<20, nil)
	table, _ := r.KV.ensure("t", "set")
	for i := range 1000 {
		if _, err := table.insert("", []Entry{{fmt.Sprint(i, strings.Repeat("k", 50_000)), true}}, false, 0); err != nil {
			t.Fatal(err)
		}
	}
	r.passes(`local n = 0 for _ in kv.pairs("t") do n = n + 1 end assert(n == 1000)`)
}
