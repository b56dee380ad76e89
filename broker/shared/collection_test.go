package shared

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// try applies words in one transaction: KEY=VALUE puts, -KEY deletes.
func try(c *Collection, words ...string) (Receipt, error) {
	return c.Update(context.Background(), func(tx *Tx) error {
		for _, w := range words {
			if key, ok := strings.CutPrefix(w, "-"); ok {
				tx.Delete(key)
			} else {
				key, value, _ := strings.Cut(w, "=")
				tx.Put(key, value)
			}
		}
		return nil
	})
}

func apply(t testing.TB, c *Collection, words ...string) Receipt {
	t.Helper()
	receipt, err := try(c, words...)
	must(t, err)
	return receipt
}

func content(c *Collection) string {
	var list []string
	for key, value := range c.Scan("") {
		list = append(list, key+"="+value)
	}
	return strings.Join(list, " ")
}

func expect(t testing.TB, c *Collection, want string) {
	t.Helper()
	if got := content(c); got != want {
		t.Fatalf("records: %q, want %q", got, want)
	}
}

func open(t testing.TB, path string) *Replica {
	t.Helper()
	r, err := Open(path)
	must(t, err)
	return r
}

func TestCollection_ReadsAndSnapshots(t *testing.T) {
	r := New()
	c := r.Collection("a")
	apply(t, c, "u/2=two", "u/1=one", "v=", "u=x")
	before := c.View()
	apply(t, c, "-u/1", "u/2=2")
	if got := maps.Collect(before.Scan("u/")); !maps.Equal(got, map[string]string{"u/1": "one", "u/2": "two"}) {
		t.Errorf("the snapshot has %v", got)
	}
	if v, ok := c.Get("v"); !ok || v != "" {
		t.Errorf("an empty value is read as %q, %v", v, ok)
	}
	expect(t, c, "u=x u/2=2 v=")
	expect(t, r.Collection("b"), "")
	if _, ok := c.Get(strings.Repeat("u", 1<<16+1)); ok {
		t.Error("an overlong key was found")
	}
}

func TestUpdate_IsAtomic(t *testing.T) {
	c := New().Collection("a")
	apply(t, c, "a=1", "b=1")
	refused := errors.New("refused")
	if _, err := c.Update(t.Context(), func(tx *Tx) error {
		for key := range tx.Scan("") {
			tx.Delete(key)
		}
		if _, ok := tx.Get("a"); ok || c.Len() != 2 {
			t.Error("a deletion must be visible in the transaction, and only there")
		}
		return refused
	}); !errors.Is(err, refused) {
		t.Errorf("got %v", err)
	}
	if _, err := try(c, "c=1", "=empty key"); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v", err)
	}
	expect(t, c, "a=1 b=1")
}

func TestWatch_ReportsNetChanges(t *testing.T) {
	r := New()
	c := r.Collection("a")
	apply(t, c, "a=1", "b=1")
	var got [][]Change
	ctx, cancel := context.WithCancel(t.Context())
	c.Watch(ctx, func(e Event) {
		if e.Initial != (got == nil) {
			t.Errorf("Initial is %v in event %d", e.Initial, len(got))
		}
		got = append(got, slices.Collect(e.Changes))
	})
	apply(t, c, "c=1", "-c", "b=2", "b=3", "-a")
	apply(t, c, "b=3")
	apply(t, r.Collection("other"), "x=1")
	cancel()
	apply(t, c, "d=1")
	want := [][]Change{{{Key: "a", New: "1"}, {Key: "b", New: "1"}},
		{{Key: "a", Old: "1", Existed: true, Deleted: true}, {Key: "b", Old: "1", New: "3", Existed: true}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

// TestFile_Crash: a change whose header was not written is absent, at whichever byte its frames end.
func TestFile_Crash(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	c := open(t, path).Collection("a")
	apply(t, c, "a=1", "b=1")
	before, err := os.ReadFile(path)
	must(t, err)
	apply(t, c, "-a", "c=2")
	after, err := os.ReadFile(path)
	must(t, err)
	expect(t, open(t, path).Collection("a"), "b=1 c=2")
	for end := len(before); end <= len(after); end++ {
		must(t, os.WriteFile(path, slices.Concat(before, after[len(before):end]), 0o600))
		expect(t, open(t, path).Collection("a"), "a=1 b=1")
	}
	apply(t, open(t, path).Collection("a"), "d=")
	expect(t, open(t, path).Collection("a"), "a=1 b=1 d=")
}

func TestFile_DamageIsReported(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	c := open(t, path).Collection("a")
	apply(t, c, "a=1")
	apply(t, c, "-a")
	good, err := os.ReadFile(path)
	must(t, err)
	for i := range good {
		flipped := slices.Clone(good)
		flipped[i] ^= 0x10
		for _, bad := range [][]byte{flipped, good[:i]} {
			must(t, os.WriteFile(path, bad, 0o600))
			if _, err := Open(path); !errors.Is(err, ErrDamaged) {
				t.Fatalf("damage at byte %d: %v", i, err)
			}
		}
	}
}

func TestFile_FailedCommitChangesNothing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	c := open(t, filepath.Join(dir, "f")).Collection("a")
	if _, err := try(c, "a=1"); err == nil {
		t.Fatal("no error")
	}
	must(t, os.Mkdir(dir, 0o700))
	apply(t, c, "b=1")
	expect(t, open(t, filepath.Join(dir, "f")).Collection("a"), "b=1")
}

func TestFile_IsCompacted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	c := open(t, path).Collection("a")
	value := strings.Repeat("x", 50<<10)
	for i := range 20 {
		apply(t, c, fmt.Sprint("a=", value, i))
	}
	info, err := os.Stat(path)
	if must(t, err); info.Size() > 5*int64(len(value)) || info.Mode().Perm() != 0o600 {
		t.Errorf("the file has %d bytes and the mode %v", info.Size(), info.Mode())
	}
	expect(t, open(t, path).Collection("a"), "a="+value+"19")
}

// fill puts n records with keys of 16 and values of 100 bytes.
func fill(t testing.TB, c *Collection, n int) {
	value := strings.Repeat("v", 100)
	_, err := c.Update(context.Background(), func(tx *Tx) error {
		for i := range n {
			tx.Put(fmt.Sprintf("device-%09d", i), value)
		}
		return nil
	})
	must(t, err)
}

func heap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestCost: a record needs little memory, and a change writes and allocates little, however many records there are.
func TestCost(t *testing.T) {
	const n = 100_000
	path := filepath.Join(t.TempDir(), "f")
	r, before := open(t, path), heap()
	c := r.Collection("a")
	fill(t, c, n)
	if overhead := (heap()-before)/n - 116; overhead > 60 {
		t.Errorf("a record needs %d bytes beside its key and value", overhead)
	}
	size := r.file.size
	var m0, m1 runtime.MemStats
	runtime.ReadMemStats(&m0)
	apply(t, c, "one=more")
	runtime.ReadMemStats(&m1)
	if written, allocated := r.file.size-size, m1.TotalAlloc-m0.TotalAlloc; written > 200 || allocated > 100<<10 {
		t.Errorf("a change has written %d bytes and allocated %d", written, allocated)
	}
}

func TestFile_FirstFormat(t *testing.T) {
	data, err := os.ReadFile("testdata/first-format.db") // a=1 b=1 c=, then -a b=2
	must(t, err)
	path := filepath.Join(t.TempDir(), "f")
	must(t, os.WriteFile(path, data, 0o600))
	apply(t, open(t, path).Collection("a"), "d=1")
	expect(t, open(t, path).Collection("a"), "b=2 c= d=1")
}
