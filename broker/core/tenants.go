package core

// TenantUsage is what a mountpoint holds on a machine.
type TenantUsage struct {
	Connections, Sessions, QueuedBytes, RetainedMessages, RetainedBytes int64
	MemoryBytes                                                         int64 // in ledger.Ledger.TenantMemory
}

// TenantUsage returns the usage of a mountpoint other than the default one, including that on nodes that have failed
// over to this machine.
func (b *Broker) TenantUsage(mountpoint string) TenantUsage {
	retained, bytes := b.Router.Retained().Usage(mountpoint)
	u := TenantUsage{RetainedMessages: int64(retained), RetainedBytes: bytes}
	for _, node := range append([]*Broker{b}, b.Failovers.all()...) {
		sessions, queued := node.Registry.Usage(mountpoint)
		u.Connections += node.Server.Connections(mountpoint)
		u.Sessions += sessions
		u.QueuedBytes += queued
		u.MemoryBytes += node.Ledger.TenantMemory().UsedIn(mountpoint)
	}
	return u
}
