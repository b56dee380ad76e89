package migration

import "slices"

// append appends all that decides what can happen later.
func (w *world) append(b []byte) []byte {
	for i := 1; i <= w.size; i++ {
		n := &w.nodes[i]
		b = append(b, flag8(n.up, n.conn, n.waiting, n.here), byte(n.runs), byte(n.unnumbered), n.claim.number, n.claim.owner, w.published[i])
		b = append(b, flag8(n.clean, w.expired), w.generation)
		for _, x := range append([]wants{n.has, n.next}, n.routes[1:]...) {
			b = append(b, x.topics, x.generation)
		}
		b = append(b, w.promised[i][:w.published[i]+1]...)
		b = append(n.appendBacklog(appendMessages(appendMessages(b, n.queue), n.prepared)), flag8(n.timer))
		b = append(b, byte(len(n.marks)))
		for _, x := range n.marks {
			b = append(b, byte(x.after), byte(x.to), byte(x.m.ID>>8), byte(x.m.ID), byte(x.m.Number), byte(x.m.Run>>8))
		}
		b = n.record.Append(append(b, flag8(n.record.Arrival != nil)))
		if n.m != nil {
			b = append(b, byte(n.m.lastID), flag8(n.m.linked[1], n.m.linked[2], n.m.linked[3], n.m.linked[4]))
			if s := n.m.sessions[client]; s != nil {
				b = s.Record.Append(append(b, 1, flag8(s.Arrival != nil)))
				b = append(b, byte(s.stage), byte(s.pinned), byte(s.reported), byte(s.seen[1]), byte(s.seen[2]), byte(s.seen[3]), byte(s.seen[4]))
				b = append(b, byte(s.leaving.from), byte(s.leaving.id>>8), byte(s.leaving.id), byte(s.waiting.from), byte(s.waiting.id>>8), byte(s.waiting.id))
			}
		}
		for j := 1; j <= w.size; j++ {
			b = append(b, byte(len(w.links[i][j][0])), flag8(w.cut[i][j]))
			for _, x := range slices.Concat(w.links[i][j][0], w.links[i][j][1]) {
				b = append(b, x.message.origin, x.message.number, byte(x.by.Node), byte(x.by.ID>>8), byte(x.by.ID), x.message.topic, x.wants.topics, x.wants.generation, flag8(x.gone))
				if x := x.control; x != nil {
					b = append(b, byte(x.Type), byte(x.ID>>8), byte(x.ID), byte(x.Node), byte(x.Member), byte(x.Number), byte(x.Run>>8))
					b = appendNodes(appendFormer(appendPaths(b, x.Paths), x.Former), x.Except)
					if body, ok := x.Body.(copied); ok {
						b = body.backlog.appendKey(appendMessages(b, body.queue))
					}
					if x, ok := x.Body.(wants); ok {
						b = append(b, x.topics, x.generation)
					}
					if x, ok := x.Body.(announced); ok {
						b = append(b, x.wants.topics, x.wants.generation, x.claim.number, x.claim.owner)
					}
				}
			}
		}
	}
	b = appendMessages(b, w.got)
	l := w.left
	return append(b, byte(l.publish), byte(l.connect), byte(l.kill), byte(l.cut), byte(l.early), byte(l.subscribe), byte(l.clean), byte(l.expire), byte(l.leave), byte(l.split))
}

func flag8(flags ...bool) (b byte) {
	for i, f := range flags {
		if f {
			b |= 1 << i
		}
	}
	return b
}

func appendMessages(b []byte, list []message) []byte {
	b = append(b, byte(len(list)))
	for _, x := range list {
		b = append(b, x.origin<<4|x.number, x.topic)
	}
	return b
}
