package etcd

import "time"

// Leader reports whether this node has held its lease longer than any other node that runs on its own machine.
//
// Nodes can only join that order at its end, so an outdated view never makes a node the leader too early. The leader's
// lease ends here before it ends in etcd. But a failover replaces a lease that is still valid: with replicas the caller must
// also know that this node has not failed over.
func (d *Directory) Leader() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.own.member == nil || d.own.missing || !time.Now().Before(d.own.until) {
		return false
	}
	self, ok := d.alive[d.own.member.ID]
	if !ok || self.lease != d.own.lease {
		return false
	}
	for id, other := range d.alive {
		r, isMember := d.book.Members[id]
		if isMember && other.revision < self.revision && (r.Machine == "" || r.Machine == other.Address) {
			return false
		}
	}
	return true
}
