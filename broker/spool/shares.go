package spool

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// shares is what a Spool knows about the owners of its entries, beside its pool. Guarded by the spool's lock.
//
// A start does not read the entries, and a checkpoint has only the large owners. The bytes of all others are then charged to the
// zero principal until their entries are removed.
type shares struct {
	large       []mqtt.Principal // includes each owner that has grown to 1/largeShare of the limit
	refused     mark             // the last message that exceeded its owner's share
	refusedDisk diskClaim        // the last message that exceeded a share of the disk
	oldestOwned bool             // the first entry has an owner
	// cursors has, for some large owners in a spool that is no partition, a number up to which they have no entries.
	cursors map[mqtt.Principal]uint64
	// Up to the number thinned, the spool lacks entries of dominant users. thinnedAt is in nanoseconds since 1970.
	thinned, thinnedAt uint64
}

type diskClaim struct {
	mountpoint string
	owner      mqtt.Principal
	size       int64
}

const largeShare = 32

// owner returns who is charged for the entry, which is the same after it has been stored.
func (e *Entry) owner() mqtt.Principal {
	if e.Message.StoresOwner() {
		return ledger.PayerOf(e.Message)
	}
	return mqtt.Principal{}
}

func bytesByOwner(list []mark) map[mqtt.Principal]int64 {
	sums, bytes := map[mqtt.Principal]int64{}, int64(0)
	for i, m := range list {
		bytes += m.size
		if i+1 == len(list) || list[i+1].owner != m.owner {
			sums[m.owner], bytes = sums[m.owner]+bytes, 0
		}
	}
	return sums
}

// chargeLocked charges the entries that were appended since its last call.
func (s *Spool) chargeLocked() {
	for _, r := range slices.Backward(s.pending) {
		if r.charged == r.bytes {
			return
		}
		s.addLocked(r.owner, r.bytes-r.charged)
		r.charged = r.bytes
	}
}

func (s *Spool) addLocked(owner mqtt.Principal, bytes int64) {
	if from, home := owner.Identity().Mountpoint, s.mountpoint.Load(); from != "" && (home == nil || *home != from) {
		s.set.ledger.CountOnDiskElsewhere(from, s.pool)
	}
	s.pool.Charge(owner, bytes)
	if !owner.IsZero() && !slices.Contains(s.shares.large, owner) && !s.isSmall(owner) {
		s.shares.large = append(slices.DeleteFunc(s.shares.large, s.isSmall), owner)
	}
}

func (s *Spool) isSmall(owner mqtt.Principal) bool {
	return s.pool.UsedBy(owner) <= max(s.limit.Load(), s.pool.Used())/largeShare
}

func (s *Spool) releaseLocked(owner mqtt.Principal, bytes int64) {
	own := min(bytes, s.pool.UsedBy(owner))
	s.pool.Release(owner, own)
	s.pool.Release(mqtt.Principal{}, min(bytes-own, s.pool.UsedBy(mqtt.Principal{}))) // see totalsLocked
}

// exceedsShareLocked reports whether a message must be refused or dropped because of Config.Fair.
func (s *Spool) exceedsShareLocked(owner mqtt.Principal, size int64) bool {
	if !s.fair.Load() || s.dropOldest || owner.IsZero() {
		return false
	}
	s.chargeLocked()
	if s.pool.Check(owner, size) == nil {
		return false
	}
	s.shares.refused = mark{owner: owner, size: min(size, s.stats.MaxBytes/2)} // an oversized message does not make the spool full
	return true
}

// checkDiskLocked returns a *Refusal if m, which may be nil, would exceed a share of the disk.
func (s *Spool) checkDiskLocked(m *mqtt.Message) error {
	if m == nil || !s.set.ledger.DiskIsShort(m.Mountpoint) && !s.set.ledger.DiskIsShort(m.Publisher.Mountpoint) {
		return nil
	}
	left := s.stats.MaxBytes - s.stats.Bytes - s.pendingBytes
	if s.dropOldest && max(left, -left) <= min(s.stats.MaxBytes/8, 2*checkpointBytes) &&
		s.set.ledger.MayReplace(ledger.PaidBy(m.Mountpoint, m.Publisher.Mountpoint)) {
		return nil // at its limit it does not grow
	}
	x := diskClaim{mountpoint: m.Mountpoint, size: int64(m.Size())}
	if s.fair.Load() && !m.Owner.IsZero() || m.StoresOwner() {
		x.owner = ledger.PayerOf(m)
	}
	s.chargeLocked()
	err := s.diskRefusal(x.mountpoint, x.owner, x.size)
	if err != nil {
		s.shares.refusedDisk = x
		s.set.changed()
	}
	return err
}

// dominantLocked returns the user whose entries must make room, or zero for the oldest of all.
func (s *Spool) dominantLocked() (largest mqtt.Principal) {
	if s.log == nil {
		for _, owner := range s.shares.large {
			if has := s.pool.UsedBy(owner); s.fair.Load() && !s.isSmall(owner) && has < s.pool.Used() && has > s.pool.UsedBy(largest) {
				largest = owner
			}
		}
		return largest
	}
	known := s.pool.Used()
	if !s.shares.oldestOwned { // entries of an earlier version may be of the same user
		known -= s.pool.UsedBy(mqtt.Principal{})
	}
	for _, owner := range s.shares.large {
		if has := s.pool.UsedBy(owner); has < known && !quota.May(has, s.stats.MaxBytes-has) {
			return owner
		}
	}
	return mqtt.Principal{}
}

// thin removes about so many bytes of the oldest entries of one owner, and returns their number. Called with s.removing held.
func (s *Spool) thin(owner mqtt.Principal, bytes int64) (int, error) {
	s.mu.Lock()
	cursor, through := s.shares.thinned, s.newest-1 // a partition keeps its last entry
	if s.log == nil {
		cursor, through = s.shares.cursors[owner], s.newest
		bytes = min(bytes, s.pool.UsedBy(owner)/4) // then another user may have the most
	}
	from, behindOthers := max(s.trimmed, cursor), cursor > s.trimmed
	s.mu.Unlock()
	var list []mark
	var b store.Batch
	err := s.scanInTurn(from, func(e Entry) bool {
		switch {
		case e.Number > through:
			return false
		case e.owner() != owner:
			behindOthers = true
		default:
			list, bytes = append(list, e.mark()), bytes-e.size()
		}
		return bytes > 0 && len(list) < maxMarks
	})
	if err != nil || len(list) == 0 {
		return 0, err
	}
	last := list[len(list)-1].number
	if behindOthers {
		for _, m := range list {
			s.complete(m.number, &b)
		}
		s.mu.Lock()
		s.sparse, s.marks = true, nil
		s.shares.thinned, s.shares.thinnedAt = max(s.shares.thinned, last), nanos(time.Now())
		s.mu.Unlock()
		err = s.commitRemoval(0, list, &b)
	} else {
		err = s.remove(last, list, &b)
	}
	if err != nil {
		return 0, err
	}
	s.mu.Lock()
	s.stats.DroppedOldest += int64(len(list))
	if s.log == nil {
		s.shares.advance(owner, last)
		s.set.changed()
	}
	s.mu.Unlock()
	return len(list), s.findOldest()
}

// advance sets the cursor of an owner, and forgets those of owners that are no longer large.
func (x *shares) advance(owner mqtt.Principal, number uint64) {
	if x.cursors == nil {
		x.cursors = map[mqtt.Principal]uint64{}
	}
	x.cursors[owner] = number
	maps.DeleteFunc(x.cursors, func(p mqtt.Principal, _ uint64) bool { return !slices.Contains(x.large, p) })
}

// storedShares follows the totals in a checkpoint, as JSON. Earlier versions ignore it.
type storedShares struct {
	Thinned, ThinnedAt uint64        `json:",omitzero"`
	Owners             []storedOwner `json:",omitzero"`
}

type storedOwner struct {
	Owner mqtt.Principal
	Bytes int64
}

// appendSharesLocked appends the shares of the committed entries, without the bytes that are about to be freed.
func (s *Spool) appendSharesLocked(b []byte, freed map[mqtt.Principal]int64) []byte {
	x := storedShares{Thinned: s.shares.thinned, ThinnedAt: s.shares.thinnedAt}
	s.shares.large = slices.DeleteFunc(s.shares.large, s.isSmall)
	for _, owner := range s.shares.large {
		bytes := s.pool.UsedBy(owner) - freed[owner]
		for _, r := range s.pending {
			if r.owner == owner {
				bytes -= r.charged
			}
		}
		if bytes > 0 {
			x.Owners = append(x.Owners, storedOwner{owner, bytes})
		}
	}
	if x.Thinned == 0 && x.Owners == nil {
		return b
	}
	text, _ := json.Marshal(x) // strings and numbers cannot fail
	return append(b, text...)
}

// loadShares charges the total bytes of a checkpoint.
func (s *Spool) loadShares(text []byte, total int64) {
	var x storedShares
	_ = json.Unmarshal(text, &x) // without it, nothing is attributed
	s.shares.thinned, s.shares.thinnedAt = x.Thinned, x.ThinnedAt
	for _, o := range x.Owners {
		s.addLocked(o.Owner, o.Bytes)
		total -= o.Bytes
	}
	s.addLocked(mqtt.Principal{}, total)
}
