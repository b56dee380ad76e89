package pressure

// growthStep is the divisor of the memory limit by which memory may grow between two signals of Watch.Growth.
const growthStep = 32

// growth is the state of Watch.Growth. Guarded by Watch.sampling.
type growth struct {
	signal   chan struct{} // capacity 1
	used     int64         // the lowest sample since the last signal
	received int64         // total bytes at the last signal
}

func (g *growth) note(used, received, limit int64) {
	g.used = min(g.used, used)
	if limit <= 0 || used < limit/2 || max(used-g.used, received-g.received) < limit/growthStep {
		return
	}
	g.used, g.received = used, received
	select {
	case g.signal <- struct{}{}:
	default:
	}
}

// Growth returns a channel for one receiver. While HalfUsed, it is signalled whenever a 32nd of the memory limit has been
// received or allocated.
func (w *Watch) Growth() <-chan struct{} {
	if w == nil {
		return nil
	}
	return w.growth.signal
}

// HalfUsed reports whether at least half of the memory limit is in use.
func (w *Watch) HalfUsed() bool {
	used, limit := w.Memory()
	return limit > 0 && used >= limit/2
}
