package members

import (
	"bytes"
	"fmt"

	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// saveMembers submits the members to the store if they have changed. Commits are ordered, so whatever this node commits from now on,
// its later incarnations know them.
func (m *Members) saveMembers() {
	if _, member := m.view.Member(m.node.Self); !member {
		return
	}
	if value := m.node.Directory.Export(); !bytes.Equal(value, m.saved) {
		m.saved = value
		var b store.Batch
		b.PinRecord(format.Members, value)
		b.Submit(m.node.Store, m.node.Committed)
	}
}

// restoreMembers gives the directory of this machine the members that earlier incarnations knew.
func (m *Members) restoreMembers() (err error) {
	m.saved, err = store.ReadRecord(m.node.Store, format.Members)
	if err == nil && m.saved != nil {
		err = m.node.Directory.Merge(m.saved)
	}
	if err != nil {
		return fmt.Errorf("cluster: reading the members from the store: %w", err)
	}
	return nil
}
