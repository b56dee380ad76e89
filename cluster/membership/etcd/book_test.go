package etcd

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/lunemq/lunemq/cluster/membership"
)

// joined and left return a book after one more change.
func joined(b *book, n membership.Node) *book {
	c := change(b)
	c.Members[n] = record{Name: fmt.Sprint(n), Joined: moment{c.ID, c.Revision}}
	return c
}

func left(b *book, n membership.Node) *book {
	c := change(b)
	delete(c.Members, n)
	return c
}

func change(b *book) *book {
	c := &book{head: b.head, Members: map[membership.Node]record{}}
	c.Revision++
	maps.Copy(c.Members, b.Members)
	return c
}

func members(b *book) string {
	var out []membership.Node
	for n := range b.Members {
		out = append(out, n)
	}
	slices.Sort(out)
	return fmt.Sprint(len(out), out)
}

func TestMerge(t *testing.T) {
	begun := func(id string) *book { return &book{ID: id} }
	empty := &book{}
	early := joined(joined(joined(begun("x"), 1), 2), 3)
	late := joined(left(early, 2), 4)
	restored := merge("y", empty, early) // by whoever slept since early
	for name, c := range map[string]struct {
		a, b *book
		want string
	}{
		"wiped":                               {empty, late, members(late)},
		"from a backup":                       {early, late, members(late)},
		"restored by one who knew less":       {restored, late, members(late)},
		"left after that":                     {left(restored, 1), late, members(left(late, 1))},
		"joined after that":                   {joined(restored, 5), late, members(joined(late, 5))},
		"begun by a newcomer":                 {joined(begun("z"), 9), late, members(joined(late, 9))},
		"nothing new":                         {late, early, members(late)},
		"wiped again, one saw the first only": {merge("w", empty, joined(left(restored, 3), 6)), early, members(joined(left(early, 3), 6))},
	} {
		for _, got := range []*book{merge("n", c.a, c.b), merge("n", c.b, c.a)} {
			if members(got) != c.want {
				t.Errorf("%s: got %s, want %s", name, members(got), c.want)
			}
			if got.Revision <= max(c.a.Revision, c.b.Revision) {
				t.Errorf("%s: revision %d", name, got.Revision)
			}
			for _, old := range []*book{c.a, c.b} {
				if old.ID != "" && !got.knows(moment{old.ID, old.Revision}) {
					t.Errorf("%s: the merged book does not know %s", name, old.ID)
				}
			}
		}
	}
}

// TestMerge_Random: whatever is lost, and whoever restores it in whatever order,
// the members are those that joined and have not left.
func TestMerge_Random(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		truth := map[membership.Node]bool{99: true}
		book1 := joined(&book{ID: "0"}, 99)
		copies := make([]*book, 4)
		for i := range copies {
			copies[i] = book1
		}
		next, names := membership.Node(1), 0
		sync := func(i int) { // what a node does when it reads the book
			if !book1.knows(moment{copies[i].ID, copies[i].Revision}) {
				names++
				book1 = merge(fmt.Sprint(names), book1, copies[i])
			}
			copies[i] = book1
		}
		for range 40 {
			i := r.IntN(len(copies))
			switch r.IntN(6) {
			case 0, 1:
				sync(i)
				book1, truth[next] = joined(book1, next), true
				copies[i] = book1
				next++
			case 2:
				sync(i)
				for n := range copies[i].Members {
					book1 = left(book1, n)
					delete(truth, n)
					break
				}
				copies[i] = book1
			case 3, 4:
				sync(i)
			case 5: // everybody comes by before something new happens
				book1 = &book{}
				for _, i := range r.Perm(len(copies)) {
					sync(i)
				}
			}
		}
		sync(0)
		if len(truth) != len(book1.Members) {
			t.Fatalf("seed %d: got %s, want %v", seed, members(book1), truth)
		}
		for n := range truth {
			if _, ok := book1.Members[n]; !ok {
				t.Fatalf("seed %d: %d is missing", seed, n)
			}
		}
	}
}

func TestBook_Predecessor(t *testing.T) {
	begun := func(id string, n membership.Node, name, address string) *book {
		return &book{head{ID: id, Revision: 1}, map[membership.Node]record{n: {Name: name, Address: address, Joined: moment{id, 1}}}}
	}
	first := begun("x", 1, "a", "a:1")
	for name, c := range map[string]struct {
		found *book
		want  membership.Node
	}{
		"empty disk":         {begun("y", 9, "a", "a:1"), 1},
		"not announced":      {begun("y", 9, "a", ""), 1},
		"another machine":    {begun("y", 9, "a", "b:1"), 0},
		"another name":       {begun("y", 9, "b", "a:1"), 0},
		"etcd from a backup": {first, 0},
	} {
		if got := c.found.predecessor(joined(first, 2)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
