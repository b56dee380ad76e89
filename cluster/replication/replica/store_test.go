package replica_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/replication/replica/replicatest"
)

// TestStore_Crowd: changes of sessions wait for each other only if there are many, and never delay a message.
func TestStore_Crowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := replicatest.Start(t, 3, vfs.NewMem)
		defer g.Close()
		st := g.Run()
		var all sync.WaitGroup
		commit := func(op store.Op, then func()) {
			all.Add(1)
			st.Commit(&store.Batch{Sync: true, Ops: []store.Op{op}}, func(error) {
				then()
				all.Done()
			})
		}
		took := func(op store.Op) time.Duration {
			began := time.Now()
			commit(op, func() {})
			all.Wait()
			return time.Since(began)
		}
		session := store.Op{Kind: store.DeleteSession, Key: mqtt.SessionKey{ClientID: "c"}}
		alone := took(session)
		commit(session, func() { // no other result comes meanwhile
			for range 20 {
				commit(session, func() {})
			}
		})
		all.Wait()
		crowded := took(session)
		message := took(store.Op{Kind: store.PutRetained, Message: &mqtt.Message{Topic: "a", Payload: []byte("x")}})
		timetest.Sleep(time.Second)
		if later := took(session); crowded <= alone || message > alone || later > alone {
			t.Errorf("alone %v, in a crowd %v, a message %v, afterwards %v", alone, crowded, message, later)
		}
	})
}
