package subtrie

import (
	"bytes"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

// place is a node or table that Each has yet to visit, with the length of the filter above it.
type place[S comparable] struct {
	node   *node[S]
	table  *table[S]
	prefix int
}

// Each calls f for each subscription that may receive messages with topics of the filter of, "" for
// all subscriptions, until f returns false. It has no particular order and takes no lock. f may
// change the trie. Subscriptions that are added or removed meanwhile may be missed. All others are
// visited once.
func (t *Trie[S]) Each(of string, f func(mountpoint, share, filter string, s S, o Options) bool) {
	t.EachIn(func(string) bool { return true }, of, f)
}

// EachIn is Each for the mountpoints that in selects. Its duration does not depend on the subscriptions of others.
func (t *Trie[S]) EachIn(in func(mountpoint string) bool, of string, f func(mountpoint, share, filter string, s S, o Options) bool) {
	var roots []*node[S]
	for todo := []*table[S]{t.mounts.Load()}; len(todo) > 0; {
		at := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if at != nil {
			at.each(func(n *node[S], sub *table[S]) {
				if sub != nil {
					todo = append(todo, sub)
				} else {
					roots = append(roots, n)
				}
			})
		}
	}
	for _, root := range roots {
		w := walk[S]{trie: t, mountpoint: root.label(), of: of, f: f}
		if in(w.mountpoint) && !w.below(root) {
			return
		}
	}
}

// walk is the state of Each for one mountpoint. It uses a list instead of recursion, because a
// filter can have 65535 levels.
type walk[S comparable] struct {
	trie       *Trie[S]
	mountpoint string
	of         string
	f          func(mountpoint, share, filter string, s S, o Options) bool
	filter     []byte // of the current node, followed by "/"
	todo       []place[S]
}

func (w *walk[S]) below(root *node[S]) bool {
	if !w.children(root) {
		return false
	}
	for len(w.todo) > 0 {
		p := w.todo[len(w.todo)-1]
		w.todo = w.todo[:len(w.todo)-1]
		if p.table != nil {
			p.table.each(func(n *node[S], sub *table[S]) {
				if sub != nil {
					n = nil
				}
				w.todo = append(w.todo, place[S]{n, sub, p.prefix})
			})
			continue
		}
		w.filter = append(append(w.filter[:p.prefix], p.node.label()...), '/')
		filter := string(w.filter[:len(w.filter)-1])
		if s := p.node.subs.Load(); s != nil && !w.emit(s, filter) {
			return false
		}
		if w.of != "" && !topic.Overlap(filter+"/#", w.of) {
			continue
		}
		if !w.children(p.node) {
			return false
		}
	}
	return true
}

// children adds the children of n to the list and calls f for the filter with "#".
func (w *walk[S]) children(n *node[S]) bool {
	b := n.branch.Load()
	if b == nil {
		return true
	}
	if kids := b.kids.Load(); kids != nil {
		w.addKids(kids)
	}
	if plus := b.plus.node(); plus != nil {
		w.todo = append(w.todo, place[S]{plus, nil, len(w.filter)})
	}
	if hash := b.hash.Load(); hash != nil {
		return w.emit(hash, string(w.filter)+"#")
	}
	return true
}

// addKids adds the children of the current node to the list. If only one of them may lead to filters that
// overlap w.of, it adds only that one: a node may have millions.
func (w *walk[S]) addKids(kids *table[S]) {
	rest, more := w.of, true
	for depth := bytes.Count(w.filter, []byte{'/'}); w.of != "" && rest != "#" && depth > 0; depth-- {
		if _, rest, more = strings.Cut(rest, "/"); !more {
			return // w.of has no more levels
		}
	}
	first := firstLevel(rest)
	if w.of == "" || first == "+" || first == "#" {
		w.todo = append(w.todo, place[S]{nil, kids, len(w.filter)})
	} else if at := kids.find(w.trie.hash(first), first, false); at != nil {
		w.todo = append(w.todo, place[S]{at.node(), nil, len(w.filter)})
	}
}

// emit calls f for the subscriptions of one filter.
func (w *walk[S]) emit(s *subs[S], filter string) bool {
	if w.of != "" && !topic.Overlap(filter, w.of) {
		return true
	}
	if s.many == nil {
		return w.f(w.mountpoint, "", filter, s.one.Subscriber, s.one.Options)
	}
	each := func(share string, c *chunks[Match[S]]) bool {
		return c.each(func(leaf []Match[S]) bool {
			for _, m := range leaf {
				if !w.f(w.mountpoint, share, filter, m.Subscriber, m.Options) {
					return false
				}
			}
			return true
		})
	}
	return each("", s.many.plain) && s.many.groups.each(func(gs []*group[S]) bool {
		for _, g := range gs {
			if !each(g.share.Name, g.members.Load()) {
				return false
			}
		}
		return true
	})
}
