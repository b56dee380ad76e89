package pressure

import (
	"fmt"

	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Class says which disk space a mountpoint must leave free, besides min_free_disk.
type Class int

// The classes, from the one with the most room to the one with the least.
const (
	NoTenant Class = iota // nothing
	HasQuota              // a tenant with max_queued_bytes: the room for a snapshot
	NoQuota               // another tenant: also what is reserved for the quotas of the former
)

// Quotas describes the max_queued_bytes of all tenants on this node.
type Quotas struct {
	Tenants int   // with or without a quota
	Without int   // the tenants that have none
	Total   int64 // the sum of the quotas in bytes
}

// SetQuotas sets the function that is asked at each sample of the disk. It must not block. w may be nil.
func (w *Watch) SetQuotas(f func() Quotas) {
	if w != nil {
		w.space.quotas.Store(&f)
	}
}

func (w *Watch) readQuotas() Quotas {
	if f := w.space.quotas.Load(); f != nil {
		return (*f)()
	}
	return Quotas{}
}

// SetReplicas records the number of stores on this machine that have replicas elsewhere, and the bytes that a snapshot may still need.
// A replica that has fallen behind receives a snapshot before it deletes its old files. w may be nil.
func (w *Watch) SetReplicas(stores int, snapshot int64) {
	if w != nil {
		w.space.stores.Store(int64(stores))
		w.space.snapshot.Store(snapshot)
	}
}

// DiskShortage says, by Class, how far a disk is into the space in which shares apply: from 0 (not at all) to shortageSteps (at min_free_disk).
type DiskShortage [NoQuota + 1]byte

const shortageSteps = 64

// Exceeds reports whether s is worse than another one for any class.
func (s DiskShortage) Exceeds(other DiskShortage) bool {
	return s[HasQuota] > other[HasQuota] || s[NoQuota] > other[NoQuota]
}

// DiskShortage returns that of this disk for tenants. Below min_free_disk it is zero, because the cluster then continues without this
// machine. w may be nil.
func (w *Watch) DiskShortage() (s DiskShortage) {
	if w == nil || !w.space.scarce.Load() || w.space.reserve.Load() == 0 || w.LowDisk() {
		return s
	}
	zone := w.zone()
	for _, c := range []Class{HasQuota, NoQuota} {
		s[c] = byte(min(max(0, zone-w.localRoomFor(c)), zone) * shortageSteps / zone)
	}
	return s
}

// SetReplicaShortage records the worst DiskShortage of the other machines that have replicas of the stores that are written here. Tenants
// are limited as if it was that of this disk. w may be nil.
func (w *Watch) SetReplicaShortage(s DiskShortage) {
	if w == nil {
		return
	}
	var next *DiskShortage
	if s != (DiskShortage{}) {
		next = &s
	}
	if before := w.space.elsewhere.Swap(next); (before == nil) != (next == nil) {
		w.sampling.Lock()
		defer w.sampling.Unlock()
		w.classifyDisk()
	}
}

// QuotaCapacity is a sum of quotas in bytes. In a cluster it leaves room for a failover. The fields are -1 without a store on disk.
type QuotaCapacity struct {
	Alone      int64 // fits on the disk
	Beside     int64 // fits beside the other data of these tenants
	Reservable int64 // can be reserved against tenants without a quota
}

// QuotaCapacity returns that of the free space and the bytes that the broker has on disk. other is the bytes that tenants with a quota may
// store outside their queues on each node. w may be nil.
func (w *Watch) QuotaCapacity(own, other int64) QuotaCapacity {
	if w == nil || w.space.reserve.Load() == 0 {
		return QuotaCapacity{-1, -1, -1}
	}
	usable, copies := w.DiskSize()-w.MinDisk(), w.quotaCopies()
	room := max(0, min(usable, w.FreeDisk()+own-w.MinDisk())-w.zone())
	return QuotaCapacity{room / copies, max(0, room-min(other, room)*w.copies()) / copies, min(room, max(0, usable/2-w.zone())) / copies}
}

// copies returns how often what each node stores may be on this disk: once for each replica, and a snapshot repeats one of them.
func (w *Watch) copies() int64 { return w.space.stores.Load() + 1 }

// quotaCopies is copies for a quota. While a node of a cluster is absent, each other one grants the quota twice.
func (w *Watch) quotaCopies() int64 {
	if w.clustered.Load() {
		return 2 * w.copies()
	}
	return w.copies()
}

// keptFromTenants returns the values for space.forSnapshot and space.forQuotas. The latter includes the zone, so that no share
// applies to a tenant within its quota. It is at most half of the disk, because quotas may add up to more than the whole.
// What is queued already is not deducted: shared or compressed, it may take almost no space.
func (w *Watch) keptFromTenants(q Quotas) (snapshot, quotas int64) {
	if q.Tenants == 0 {
		return 0, 0
	}
	if q.Total > 0 {
		half := max(0, w.DiskSize()-w.MinDisk()) / 2
		quotas = min(min(q.Total, w.DiskSize())*w.quotaCopies()+w.zone(), half)
	}
	return w.space.snapshot.Load(), quotas
}

// reportShortage raises or clears alarm.DiskShort. A large tenant is refused as soon as shares apply, so the disk may never reach
// alarm.DiskLow.
func (w *Watch) reportShortage(q Quotas) {
	class, who := HasQuota, "tenants"
	if q.Without > 0 {
		class = NoQuota
	}
	if q.Without > 0 && q.Total > 0 {
		who = fmt.Sprintf("tenants without max_queued_bytes (%d MB are reserved for the others)", w.space.forQuotas.Load()>>20)
	}
	switch zone, room := w.zone(), w.localRoomFor(class); {
	case q.Tenants == 0 || w.space.reserve.Load() == 0 || room >= zone+zone/4:
		w.alarms.Clear(alarm.DiskShort, w.dir)
	case room < zone:
		w.alarms.Raise(alarm.DiskShort, w.dir, fmt.Sprintf("shares apply to %s, because they have less than %d MB above min_free_disk; those that store much are refused", who, zone>>20))
	}
}

// lowerMargin is the divisor of Watch.zone for the lower half of the margin.
const lowerMargin = 4

// withoutQuotas returns what a class gets of so much room above min_free_disk. The lower half of the margin remains, so that a
// reservation never stops a tenant that stores little.
func (w *Watch) withoutQuotas(c Class, room int64) int64 {
	if c != NoQuota {
		return room
	}
	return deduct(room, w.space.forQuotas.Load(), w.zone()/lowerMargin)
}

// deduct subtracts n from room, as far as floor remains.
func deduct(room, n, floor int64) int64 { return min(room, max(room-n, floor)) }

// Replaceable returns how many bytes of one kind a tenant may hold and still replace, if it lacks only reserved space. Two kinds of that size fit
// beside the reservation even if nothing is compressed or shared. It is 0 if the lower half of the margin is reached without the reservation.
func (w *Watch) Replaceable() int64 {
	if w == nil || w.roomFor(HasQuota) <= w.zone()/lowerMargin {
		return 0
	}
	return max(0, w.DiskSize()-w.MinDisk()-w.space.forQuotas.Load()) / w.copies() / 2
}
