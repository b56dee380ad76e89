//go:build integration

package operate

import (
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_BackupRestoresEverything: a cluster that has lost all its disks has every kind of stored data again
// after a restore.
func TestAcceptance_BackupRestoresEverything(t *testing.T) {
	x := e2etest.NewCluster(t)
	s := deployment{t: t, dirs: []string{x.Data(1), x.Data(2), x.Data(3)},
		start: func(set []string) {
			x.Replicas, x.Set = 0, set
			x.Start(1, 2, 3)
			x.AwaitConverged()
			x.AwaitReplicated()
		},
		stop: func() {
			for i := 1; i <= 3; i++ {
				x.Kill(i)
			}
		},
		admin: func(node int, words ...string) string {
			out, _ := x.Admin(node+1, words...) // the output has the error
			return out
		},
		connect: func(p packet.Connect) *brokertest.Client {
			c, ack := x.Connect(1, p)
			if ack.Code.IsError() {
				t.Fatalf("%s: %s", p.ClientID, ack.Code)
			}
			return c
		},
	}
	s.restoresEverything()
}
