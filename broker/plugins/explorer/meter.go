package explorer

// window is the number of seconds over which rates are averaged.
const window = 10

// rate is traffic per second.
type rate struct{ Messages, Bytes float64 }

// meter counts traffic by second.
type meter struct {
	from    int32 // the first second that is counted completely
	last    int32 // the newest second in buckets
	buckets [window + 1]struct{ messages, bytes float32 }
}

// add counts weight messages of size bytes each.
func (m *meter) add(second int32, weight uint32, size int) {
	if second < m.last-window {
		return
	}
	for s := max(m.last+1, second-window); s <= second; s++ {
		m.buckets[s%(window+1)].messages, m.buckets[s%(window+1)].bytes = 0, 0
	}
	m.last = max(m.last, second)
	b := &m.buckets[second%(window+1)]
	b.messages += float32(weight)
	b.bytes += float32(weight) * float32(size)
}

// rate returns the average of the complete seconds in the window before now, or nil if there is none yet.
func (m *meter) rate(now int32) *rate {
	n := min(window, now-m.from)
	if n < 1 {
		return nil
	}
	var sum rate
	for s := max(now-n, m.last-window); s < now && s <= m.last; s++ {
		sum.Messages += float64(m.buckets[s%(window+1)].messages)
		sum.Bytes += float64(m.buckets[s%(window+1)].bytes)
	}
	return &rate{sum.Messages / float64(n), sum.Bytes / float64(n)}
}
