package epoll

// leftover holds bytes that were received and not consumed: p[r:]. nil has none. Its size follows
// the bytes received, never a length that the peer announces. Owned by the connection's loop.
type leftover struct {
	p []byte
	r int
}

// bytes returns the unconsumed bytes. They are valid until the next call.
func (l *leftover) bytes() []byte {
	if l == nil {
		return nil
	}
	return l.p[l.r:]
}

// room returns free space for reading, at least a quarter of the buffer and at most bufSize, so that
// little is left behind a large packet. A full buffer doubles.
func (l *leftover) room() []byte {
	switch {
	case cap(l.p)-len(l.p) >= cap(l.p)/4:
	case l.r >= cap(l.p)/4:
		l.p = l.p[:copy(l.p, l.p[l.r:])]
		l.r = 0
	default:
		larger := make([]byte, len(l.p)-l.r, 2*cap(l.p))
		copy(larger, l.p[l.r:])
		l.p, l.r = larger, 0
	}
	return l.p[len(l.p):min(cap(l.p), len(l.p)+bufSize)]
}

// added appends the n bytes that were read into room, and returns all.
func (l *leftover) added(n int) []byte {
	l.p = l.p[:len(l.p)+n]
	return l.bytes()
}

// keep returns a leftover with the bytes of left, which is the end of l or lies elsewhere. It reuses
// l unless that is much too large. A buffer that is too small at least doubles, because packets arrive in
// many pieces.
func (l *leftover) keep(left []byte) *leftover {
	switch {
	case len(left) == 0:
		return nil
	case l == nil || len(left) <= cap(l.p)/4:
		return &leftover{p: append([]byte(nil), left...)}
	case len(l.p) >= len(left) && &l.p[len(l.p)-1] == &left[len(left)-1]:
		l.r = len(l.p) - len(left)
	default:
		if len(left) > cap(l.p) {
			l.p = make([]byte, 0, max(len(left), 2*cap(l.p)))
		}
		l.p, l.r = append(l.p[:0], left...), 0
	}
	return l
}
