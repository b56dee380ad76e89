package subtrie

import (
	"slices"
	"strings"
	"unsafe"
)

// visit is a node to be visited for topic name i. The rest of that name begins at pos; its length plus 1
// means that no level is left.
type visit struct {
	node   unsafe.Pointer // see nodeOf; untyped for the reason of Handle
	i, pos int32
}

func nodeOf[S comparable](v visit) *node[S] { return (*node[S])(v.node) }

// search is a search for the child of a node that begins with a level of topic name i.
type search[S comparable] struct {
	kids   *table[S] // to be searched next; nil = done
	found  *node[S]  // nil = none; the caller compares its label
	level  string
	hash   uint64
	i, pos int32
}

// MatchWidth is the number of nodes that MatchAll visits together, so that their memory accesses
// overlap.
const MatchWidth = 16

// Match appends to r the subscriptions of a mountpoint that match a topic name, in no particular
// order. It visits each node at most once, so the work is limited by the number of filters. It does
// not allocate if r has room.
//
// Spec: MQTT 5.0 §4.7.1.2, §4.7.1.3, §4.7.2 [MQTT-4.7.2-1].
func (t *Trie[S]) Match(mountpoint, topic string, r *Result[S]) {
	at := t.mount(mountpoint)
	if at == nil {
		return
	}
	root := at.node()
	r.todo = append(r.todo, visit{node: unsafe.Pointer(root)})
	for len(r.todo) > 0 {
		last := len(r.todo) - 1
		v := r.todo[last]
		r.todo[last].node = nil // do not keep removed nodes in memory
		r.todo = r.todo[:last]
		ends := int(v.pos) > len(topic)
		if ends {
			take(r, nodeOf[S](v).subs.Load())
		}
		b := nodeOf[S](v).branch.Load()
		if b == nil {
			continue
		}
		if nodeOf[S](v) != root || topic == "" || topic[0] != '$' {
			take(r, b.hash.Load())
			if !ends {
				push(r, b.plus.node(), topic, v.pos)
			}
		}
		if kids := b.kids.Load(); kids != nil && !ends {
			level := firstLevel(topic[v.pos:])
			if s := kids.find(t.hash(level), level, false); s != nil {
				push(r, s.node(), topic, v.pos)
			}
		}
	}
}

// MatchAtMost is Match, unless r would then have more than n entries, n > 0. It returns false in that case, and r is incomplete.
func (t *Trie[S]) MatchAtMost(mountpoint, topic string, n int, r *Result[S]) bool {
	r.most = n
	t.Match(mountpoint, topic, r)
	complete := len(r.Plain)+len(r.Groups) <= r.most
	r.most = 0
	return complete
}

// Matches reports whether a subscription of s that is not shared matches a topic name. Unlike that of Match, its work does not grow with
// the number of subscribers of a filter.
func (t *Trie[S]) Matches(mountpoint, topic string, s S) bool {
	r := Result[S]{only: &sought[S]{s, t.ofSubscriber(s).hash}}
	t.Match(mountpoint, topic, &r)
	return slices.ContainsFunc(r.Plain, func(m Match[S]) bool { return m.Subscriber == s })
}

// push adds a child that may be nil to the nodes that Match visits, if its label matches.
func push[S comparable](r *Result[S], n *node[S], topic string, pos int32) {
	if n == nil {
		return
	}
	if next, ok := enter(r, n, topic, int(pos)); ok {
		r.todo = append(r.todo, visit{node: unsafe.Pointer(n), pos: int32(next)})
	}
}

// MatchAll is Match for several topic names, with a result for each.
func (t *Trie[S]) MatchAll(mountpoint string, topics []string, results []*Result[S]) {
	at := t.mount(mountpoint)
	if at == nil || len(topics) == 0 {
		return
	}
	root, todo := at.node(), results[0].todo
	for i := range topics {
		todo = append(todo, visit{unsafe.Pointer(root), int32(i), 0})
	}
	var row [MatchWidth]search[S]
	var next [2 * MatchWidth]visit // children with labels that may match
	for len(todo) > 0 {
		searches, children := 0, 0
		rest := max(0, len(todo)-MatchWidth)
		for _, v := range slices.Backward(todo[rest:]) {
			r, topic := results[v.i], topics[v.i]
			ends := int(v.pos) > len(topic)
			if ends {
				take(r, nodeOf[S](v).subs.Load())
			}
			b := nodeOf[S](v).branch.Load()
			if b == nil {
				continue
			}
			if nodeOf[S](v) != root || topic == "" || topic[0] != '$' {
				take(r, b.hash.Load())
				if plus := b.plus.node(); plus != nil && !ends {
					next[children] = visit{unsafe.Pointer(plus), v.i, v.pos}
					children++
				}
			}
			if kids := b.kids.Load(); kids != nil && !ends {
				s := &row[searches]
				if searches > 0 && row[searches-1].i == v.i && row[searches-1].pos == v.pos {
					s.level, s.hash = row[searches-1].level, row[searches-1].hash
				} else {
					s.level = firstLevel(topic[v.pos:])
					s.hash = t.hash(s.level)
				}
				s.kids, s.found, s.i, s.pos = kids, nil, v.i, v.pos
				searches++
			}
		}
		clear(todo[rest:]) // do not keep removed nodes in memory
		todo = todo[:rest]
		findAll(row[:searches])
		for _, s := range row[:searches] {
			if s.found != nil {
				next[children] = visit{unsafe.Pointer(s.found), s.i, s.pos}
				children++
			}
		}
		preload[S](next[:children])
		for _, v := range next[:children] {
			if pos, ok := enter(results[v.i], nodeOf[S](v), topics[v.i], int(v.pos)); ok {
				todo = append(todo, visit{v.node, v.i, int32(pos)})
			}
		}
	}
	results[0].todo = todo
}

// preload brings nodes, their labels and their subscriptions into the processor's cache. Its loops are short and do not
// branch on what they read, so that the processor waits for many accesses at once. The result has no meaning.
//
//go:noinline
func preload[S comparable](list []visit) (sum int) {
	for _, v := range list {
		sum += int(nodeOf[S](v).text.len)
	}
	for _, v := range list {
		if label := nodeOf[S](v).label(); label != "" {
			sum += int(label[0]) + int(label[len(label)-1])
		}
		if s := nodeOf[S](v).subs.Load(); s != nil {
			sum += int(s.one.Options.QoS)
		}
	}
	return sum
}

// enter compares the label of n with the topic from pos on. If it matches, ok is true and n is to be
// visited with the position next. If the label ends in "#", its subscriptions are added at once.
func enter[S comparable](r *Result[S], n *node[S], topic string, pos int) (next int, ok bool) {
	label := n.label()
	if end := pos + len(label); strings.HasPrefix(topic[pos:], label) && (end == len(topic) || topic[end] == '/') {
		return end + 1, true
	}
	for i := 0; i <= len(label); {
		level := firstLevel(label[i:])
		i += len(level) + 1
		switch {
		case level == "#":
			take(r, n.subs.Load())
			return 0, false
		case pos > len(topic):
			return 0, false
		case level == "+":
			pos += len(firstLevel(topic[pos:])) + 1
		default:
			end := pos + len(level)
			if !strings.HasPrefix(topic[pos:], level) || end < len(topic) && topic[end] != '/' {
				return 0, false
			}
			pos = end + 1
		}
	}
	return pos, true
}

// take appends the subscriptions of one filter.
func take[S comparable](r *Result[S], s *subs[S]) {
	if s == nil {
		return
	}
	if s.many == nil {
		r.Plain = append(r.Plain, s.one)
		r.Filters++
		return
	}
	if x := r.only; x != nil {
		if m := s.many.plain.find(x.hash, func(m *Match[S]) bool { return m.Subscriber == x.subscriber }); m != nil {
			r.Plain = append(r.Plain, *m)
		}
		return
	}
	n := s.many.plain.len()
	if r.most != 0 && len(r.Plain)+len(r.Groups)+n+s.many.groups.len() > r.most {
		r.most = -1
		return
	}
	if n > 0 {
		if len(r.Plain)+n > cap(r.Plain) { // append would leave four times as much garbage
			r.Plain = slices.Grow(r.Plain, max(n, len(r.Plain)))
		}
		r.Plain = s.many.plain.appendTo(r.Plain)
		r.Filters++
	}
	s.many.groups.each(func(gs []*group[S]) bool {
		for _, g := range gs {
			r.Groups = append(r.Groups, g.result())
		}
		return true
	})
}
