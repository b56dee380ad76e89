package ledger

import (
	"errors"

	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Shares of the disk alone do not protect min_free_disk. The disk also has the replicas of other nodes, whose ledgers each
// grant nine tenths of what is left, and logs and compactions need more than is charged. So a margin above min_free_disk is
// kept for tenants that hold little. It depends on the measured free space, whoever has used the rest.
//
// These are divisors of min_free_disk.
const (
	diskMargin  = 2
	smallOnDisk = 64 // what a tenant may always hold within the margin
	moveMargin  = 4  // the part of the margin that is closed to data that only moves, too
)

// modestOnDisk is the divisor of the space above min_free_disk that a tenant may hold within the margin, if that is more than
// smallOnDisk. Otherwise whoever fills the disk to the margin would stop the tenants that have a hundredth as much.
const modestOnDisk = 4

// ErrDiskMargin is the error of Pool.CheckMargin.
var ErrDiskMargin = errors.New("the disk space that is left above min_free_disk is kept for tenants that store little, or reserved for those with " +
	"max_queued_bytes: free some space, or remove data of this tenant (see ledger show)")

// CheckMargin returns ErrDiskMargin if a tenant may not store n more bytes of what this pool counts: it would hold more than
// a little, and more than its share of the disk space above the margin. Other mountpoints are never refused.
func (p *Pool) CheckMargin(mountpoint string, n int64) error {
	if _, minFree := p.ledger.shortDisk(mountpoint); minFree == 0 || !p.ledger.isTenant(mountpoint) {
		return nil
	}
	return p.ledger.checkMargin(mountpoint, p.UsedIn(mountpoint), n)
}

// CheckMove is Pool.CheckMargin for n bytes that move to a place where the tenant has so many. They may use the upper half of the
// margin, because their old place becomes free with the next compaction.
func (l *Ledger) CheckMove(mountpoint string, has, n int64) error {
	if free, minFree := l.shortDisk(mountpoint); free-n >= minFree+minFree/moveMargin || !l.isTenant(mountpoint) {
		return nil
	}
	return l.checkMargin(mountpoint, has, n)
}

// MarginIsClosed reports whether so little disk space is free for a mountpoint that data does not move either, see CheckMove.
func (l *Ledger) MarginIsClosed(mountpoint string) bool {
	free, minFree := l.shortDisk(mountpoint)
	return minFree > 0 && free <= minFree+minFree/moveMargin
}

// MayReplace reports whether a mountpoint may replace data in the pools of CheckDisk by as much new data, without a check of the disk. A tenant
// may not once its margin is closed, because the old data may have been compressed or shared, and the new data need many times its space.
// If only the reservations of others close the margin, it may hold Replaceable: a full stream would otherwise stop for good.
func (l *Ledger) MayReplace(mountpoint string) bool {
	return l.mayReplace(mountpoint, func() int64 {
		all, _ := l.usedOnDisk(mountpoint, mqtt.Principal{})
		return all
	})
}

// MayReplace is Ledger.MayReplace for what this pool counts.
func (p *Pool) MayReplace(mountpoint string) bool {
	return p.ledger.mayReplace(mountpoint, func() int64 { return p.UsedIn(mountpoint) })
}

func (l *Ledger) mayReplace(mountpoint string, has func() int64) bool {
	return !l.MarginIsClosed(mountpoint) || !l.isTenant(mountpoint) || l.Replaceable != nil && has() < l.Replaceable()
}

// checkMargin is CheckMargin for a tenant that has so many bytes.
func (l *Ledger) checkMargin(mountpoint string, has, n int64) error {
	free, minFree := l.shortDisk(mountpoint)
	little := max(minFree/smallOnDisk, (free-minFree)/modestOnDisk)
	if n <= 0 || minFree == 0 || has+n <= little || n <= quota.Room(has, free-minFree-minFree/diskMargin) {
		return nil
	}
	return ErrDiskMargin
}

func (l *Ledger) shortDisk(mountpoint string) (free, minFree int64) {
	if l.ShortDisk == nil {
		return 0, 0
	}
	return l.ShortDisk(mountpoint)
}
