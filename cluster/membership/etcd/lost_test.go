package etcd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lunemq/lunemq/cluster/membership"
)

// up starts a node that joins, if it has not, and runs.
func (w *world) up(name string) (*Directory, membership.Node) {
	w.Helper()
	d := w.Open(name).(*Directory)
	w.Cleanup(func() { _ = d.Close() })
	ctx, cancel := context.WithTimeout(w.Context(), 20*time.Second)
	defer cancel()
	id, n := d.Self()
	if _, ok := d.View().Member(id); !ok {
		if err := d.Join(ctx, membership.Member{ID: id, Name: name}); err != nil {
			w.Fatal(err)
		}
	}
	if err := d.Announce(ctx, membership.Member{ID: id, Incarnation: n, Name: name, Address: name}); err != nil {
		w.Fatal(err)
	}
	return d, id
}

// sees waits until all directories have the same revision and these members alive.
func (w *world) sees(members int, alive int, dirs ...*Directory) {
	w.Helper()
	late := time.After(40 * time.Second)
	for _, d := range dirs {
		for {
			changed, v, n := d.Changed(), d.View(), 0
			for _, m := range v.Members {
				if m.Alive {
					n++
				}
			}
			if len(v.Members) == members && n == alive && v.Reachable && v.Revision >= dirs[0].View().Revision {
				break
			}
			select {
			case <-changed:
			case err := <-d.Lost():
				w.Fatalf("%s is told %v", d.options.Name, err)
			case <-late:
				w.Fatalf("%s sees %+v, want %d members, %d of them alive", d.options.Name, *v, members, alive)
			}
		}
	}
}

// raw does something to etcd behind the directory's back.
func (w *world) raw(f func(ctx context.Context, c *clientv3.Client) error) {
	w.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"http://" + w.etcd}})
	if err == nil {
		defer c.Close()
		err = f(w.Context(), c)
	}
	if err != nil {
		w.Fatal(err)
	}
}

// TestLost: etcd loses everything, or goes back in time, and the members are those
// of before; also when who knows least comes first.
func TestLost(t *testing.T) {
	w := newWorld(t, server(t), "lost")
	a, ida := w.up("a")
	b, _ := w.up("b")
	c, _ := w.up("c")
	w.sees(3, 3, a, b, c)
	c.stop(false)
	d, idd := w.up("d")
	w.sees(4, 3, a, b, d)
	if err := a.Leave(t.Context(), ida); err != nil {
		t.Fatal(err)
	}
	w.sees(3, 2, b, d)
	before := b.View().Revision
	wipe := func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Delete(ctx, "/lunemq/lost/", clientv3.WithPrefix())
		if err == nil {
			_, err = c.Compact(ctx, r.Header.Revision)
		}
		return err
	}
	w.raw(wipe)
	c, idc := w.up("c") // its copy has a and not d
	w.sees(3, 3, b, c, d)
	for _, x := range []*Directory{b, c, d} {
		v := x.View()
		if _, ok := v.Member(ida); ok || v.Revision <= before {
			t.Errorf("after etcd lost everything %s sees %+v; revision before %d", x.options.Name, *v, before)
		}
	}
	for _, x := range []*Directory{b, d} {
		_ = x.Close()
	}
	w.raw(wipe)
	c.stop(false)
	c, again := w.up("c")
	w.sees(3, 1, c)
	if _, ok := c.View().Member(idd); !ok || again != idc {
		t.Errorf("%s, alone, sees %+v", again, *c.View())
	}
}

// TestBackup: a node whose data is restored from a backup is refused once: as nobody runs with newer data, it is let in when
// it starts again.
func TestBackup(t *testing.T) {
	w := newWorld(t, server(t), "backup")
	a, _ := w.up("a")
	_ = a.Close()
	path := filepath.Join(w.disks["a"], stateFile)
	old, err := os.ReadFile(path)
	for range 4 {
		a, _ = w.up("a")
		_ = a.Close()
	}
	if err = errors.Join(err, os.WriteFile(path, old, 0o600)); err != nil {
		t.Fatal(err)
	}
	a = w.Open("a").(*Directory)
	id, run := a.Self()
	if err := a.Announce(t.Context(), membership.Member{ID: id, Incarnation: run, Name: "a", Address: "a"}); !errors.Is(err, membership.ErrFenced) {
		t.Errorf("got %v", err)
	}
	_ = a.Close()
	w.up("a")
}

func TestState(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "not", "there")
	s, err := openState(dir)
	if err != nil || s.Incarnation != 1 || s.ID == 0 || s.Joined {
		t.Fatalf("got %+v, %v", s, err)
	}
	again, err := openState(dir)
	if err != nil || again.Incarnation != 2 || again.ID != s.ID {
		t.Fatalf("got %+v, %v", again, err)
	}
	path := filepath.Join(dir, stateFile)
	if i, err := os.Stat(path); err != nil || i.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v", i, err)
	}
	if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := openState(dir); err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "backup") {
		t.Errorf("a damaged file gives %v", err)
	}
}

// TestMerge_RestoresLostJoin: etcd has lost a join, and the machine that has refilled it had missed that.
func TestMerge_RestoresLostJoin(t *testing.T) {
	w := newWorld(t, server(t), "merge")
	a, _ := w.up("a")
	_ = a.Close()
	b, _ := w.up("b")
	exported := b.Export()
	_ = b.Close()
	w.raw(func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Delete(ctx, a.keys.all, clientv3.WithPrefix())
		return err
	})
	a, _ = w.up("a")
	w.sees(1, 1, a)
	if err := a.Merge(exported); err != nil {
		t.Fatal(err)
	}
	c, _ := w.up("c")
	w.sees(3, 2, a, c)
}
