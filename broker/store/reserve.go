package store

import "sync/atomic"

// reserveBytes is the size of a Reserve.
const reserveBytes = 8 << 20

// Reserve is disk space below min_free_disk for changes that nobody would repeat after a refusal, such as the deliveries of wills. It is
// whole again once the store has space. Safe for concurrent use. The zero value is ready.
type Reserve struct{ used atomic.Int64 }

// Refuses is Committer.Refuses for a batch that grows and may use the reserve.
func (r *Reserve) Refuses(s Committer) error { return s.Refuses(r.used.Load() >= reserveBytes) }

// Admit sets b.Admitted if b needs the reserve and some is left. The caller calls charge when it has filled b, and before it submits it.
func (r *Reserve) Admit(s Committer, b *Batch) (charge func()) {
	switch {
	case s.Refuses(true) == nil:
		r.used.Store(0)
	case b.Admitted || r.used.Load() < reserveBytes:
		b.Admitted = true
		return func() { r.used.Add(int64(b.Size())) }
	}
	return func() {}
}
