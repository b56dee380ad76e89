package logs

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// The log quota of a tenant, in bytes. The burst suffices for a reconnect of about 50,000 clients.
const (
	quotaBurst     = 16 << 20
	quotaPerSecond = 16 << 10
	warningReserve = quotaBurst / 4 // less severe events leave this for warnings and errors
	shortDiskCost  = 16             // the factor for each line while the disk is short of space
	lineOverhead   = 64             // time, level and separators
)

// mountpointKey is the attribute that names the mountpoint of an event.
const mountpointKey = "mountpoint"

// Mountpoint returns the attribute by which a line counts for the quota of a tenant. For the default mountpoint it is empty, and is omitted.
func Mountpoint(name string) slog.Attr {
	if name == "" {
		return slog.Group("")
	}
	return slog.String(mountpointKey, name)
}

// Tenants tells a Log whose events have a quota. Its functions must not block or log.
type Tenants struct {
	Has       func(mountpoint string) bool
	ShortDisk func() bool
}

// LimitTenants gives each tenant a quota for the events that have its mountpoint as the attribute "mountpoint". Events beyond
// it are omitted, and counted in one warning per minute. Debug events have no quota.
func (l *Log) LimitTenants(t Tenants) { l.quotas.tenants.Store(&t) }

// Charge counts texts against the quota of a tenant, even beyond it. It is for an event that must not be omitted, and so has no
// attribute "mountpoint". Whoever causes such events calls AwaitQuota first.
func (l *Log) Charge(mountpoint string, texts ...string) {
	if q := l.quotas.of(mountpoint); q != nil {
		size := 0
		for _, text := range texts {
			size += escapedLen(text)
		}
		q.bytes.ReserveN(time.Now(), l.quotas.cost(size))
	}
}

// AwaitQuota waits until a mountpoint is within its quota. The error is that of ctx.
func (l *Log) AwaitQuota(ctx context.Context, mountpoint string) error {
	q := l.quotas.of(mountpoint)
	if q == nil {
		return nil
	}
	if debt := -q.bytes.Tokens(); debt > 0 {
		select {
		case <-time.After(time.Duration(debt / quotaPerSecond * float64(time.Second))):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// quotas has the quotas of all tenants. The zero value limits nothing.
type quotas struct {
	tenants      atomic.Pointer[Tenants]
	byMountpoint sync.Map // of *quota
	added        atomic.Int64
}

// sweepEvery is the number of new quotas after which those of deleted tenants are removed.
const sweepEvery = 64

type quota struct {
	bytes   *rate.Limiter
	omitted Limit
}

// of returns nil for a mountpoint that is no tenant.
func (s *quotas) of(mountpoint string) *quota {
	if t := s.tenants.Load(); t == nil || !t.Has(mountpoint) {
		return nil
	}
	q, ok := s.byMountpoint.Load(mountpoint)
	if !ok {
		q, _ = s.byMountpoint.LoadOrStore(mountpoint, &quota{bytes: rate.NewLimiter(quotaPerSecond, quotaBurst)})
		if s.added.Add(1)%sweepEvery == 0 {
			s.sweep()
		}
	}
	return q.(*quota)
}

// sweep removes the quotas of deleted tenants.
func (s *quotas) sweep() {
	for mountpoint := range s.byMountpoint.Range {
		if !s.tenants.Load().Has(mountpoint.(string)) {
			s.byMountpoint.Delete(mountpoint)
		}
	}
}

// cost returns the charge for a line with so many bytes of text.
func (s *quotas) cost(size int) int {
	if s.tenants.Load().ShortDisk() {
		return (lineOverhead + size) * shortDiskCost
	}
	return lineOverhead + size
}

// flush logs the pending counts of omitted events.
func (s *quotas) flush() {
	for _, q := range s.byMountpoint.Range {
		q.(*quota).omitted.Flush()
	}
}

// withinQuota charges an event to its tenant, or else counts it as omitted.
func (h handler) withinQuota(r *slog.Record) bool {
	mountpoint := h.mountpointOf(r)
	q := h.log.quotas.of(mountpoint)
	if q == nil || r.Level < slog.LevelInfo {
		return true
	}
	size, now := escapedLen(r.Message), time.Now()
	for a := range r.Attrs {
		size += len(a.Key) + escapedLen(a.Value.String())
	}
	if (r.Level >= slog.LevelWarn || q.bytes.TokensAt(now) > warningReserve) && q.bytes.AllowN(now, h.log.quotas.cost(size)) {
		return true
	}
	log := h.log
	q.omitted.Log(1, time.Minute, func(earlier int64) {
		log.Warn("a tenant has exceeded its log quota, so lines about it were omitted", "tenant", mountpoint, "lines", earlier+1,
			"remedy", "look for clients that reconnect or fail in a loop")
	})
	return false
}

func (h handler) mountpointOf(r *slog.Record) string {
	for a := range r.Attrs {
		if a.Key == mountpointKey {
			return a.Value.String()
		}
	}
	return h.mountpoint
}

// escapedLen estimates the length of a text in a line.
func escapedLen(text string) int {
	n := len(text)
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			n += 3
		}
	}
	return n
}
