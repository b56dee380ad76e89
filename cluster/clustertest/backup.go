package clustertest

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/cluster"
)

// Backup has the content of a node's store.
type Backup struct {
	made    time.Time
	content store.Batch
}

// Backup makes a backup of a running node.
func (n *Node) Backup() *Backup {
	x := &Backup{made: time.Now()}
	err := errors.Join(n.Store.Sessions(func(s *store.Session) bool {
		x.content.AddSession(s)
		if _, err := n.Store.Queue(s.Key, 0, func(e store.Entry) bool {
			x.content.Add(store.Op{Kind: store.Append, Key: s.Key, Entry: e})
			return true
		}); err != nil {
			n.nodes.t.Error(err)
		}
		return true
	}), n.Store.Retained(func(m *mqtt.Message) bool {
		x.content.Add(store.Op{Kind: store.PutRetained, Message: m})
		return true
	}), n.Store.Records("", func(name string, value []byte) bool {
		x.content.PutRecord(name, value)
		return true
	}))
	if err != nil {
		n.nodes.t.Fatal(err)
	}
	return x
}

// Restore replaces the store of a node that was taken out, as lunemq restore does.
func (n *Node) Restore(x *Backup) {
	st, done := memstore.New(), make(chan error, 1)
	st.Commit(&store.Batch{Ops: x.content.Ops}, func(err error) { done <- err })
	err := <-done
	if err == nil {
		_, err = cluster.PrepareRestore(st, x.made)
	}
	if err != nil {
		n.nodes.t.Fatal(err)
	}
	n.disk = persistent{st}
}

// Repair prepares the store of a node that was taken out, as lunemq store repair does after it has salvaged it.
func (n *Node) Repair() {
	if _, err := cluster.PrepareRepaired(n.disk.open()); err != nil {
		n.nodes.t.Fatal(err)
	}
}
