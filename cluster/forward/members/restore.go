package members

import (
	"time"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// restored is the record format.Restored.
type restored struct {
	Members int   `cbor:"1,keyasint,omitempty"`
	At      int64 `cbor:"2,keyasint,omitempty"` // in seconds since 1970
}

// MarkBackup adds to b how many members the cluster of a backup had. It reads the cluster's records in st, which b may delete before.
func MarkBackup(st store.Reader, b *store.Batch) error {
	x := restored{Members: 1, At: time.Now().Unix()}
	err := st.Records(format.Peer, func(string, []byte) bool {
		x.Members++
		return true
	})
	if x.Members > 1 {
		b.PutRecord(format.Restored, wire.Marshal(x))
	}
	return err
}

// readRestored reads the record of MarkBackup, if any.
func (m *Members) readRestored() error {
	return m.node.EachRecord(format.Restored, func(_ string, value []byte) error {
		x := &restored{}
		m.restored.Store(x)
		return wire.Unmarshal(value, x)
	})
}

// endRestore deletes the record of MarkBackup once the cluster has its former size.
func (m *Members) endRestore() {
	if x := m.restored.Load(); x != nil && len(m.view.Members) >= x.Members {
		m.restored.Store(nil)
		var b store.Batch
		b.DropRecord(format.Restored)
		b.Submit(m.node.Store, m.node.Committed)
	}
}

// AwaitsRestores reports whether this node was restored from a backup, and others may follow with their sessions. That ends when the cluster
// has its former size, after cluster.forget_after, or when this node leaves. It needs no lock.
func (m *Members) AwaitsRestores() bool {
	x := m.restored.Load()
	return x != nil && time.Since(time.Unix(x.At, 0)) < m.node.Config.ForgetAfter && !m.Leaving()
}
