package placement

import (
	"time"

	"github.com/lunemq/lunemq/conf/value"
)

// Settings are the settings of replication.
type Settings struct {
	_             struct{}       `doc:"Replication"`
	Replicas      int            `key:"cluster.replicas" default:"3" range:"1..5" reload:"restart" doc:"Number of machines that keep the persistent sessions and retained messages of each node. With 3, all acknowledged data survives the loss of any machine with its disk, and its node fails over to another machine until it is back. A message is acknowledged when a quorum of these machines has it on disk. 1 = only the node itself, as with fewer than three members. See lunemq-cluster(7)."`
	FailoverAfter time.Duration  `key:"cluster.failover_after" default:"5" unit:"s" range:"1s..10min" reload:"restart" doc:"How long a machine may be unresponsive before its node fails over to another one; requires cluster.replicas. If the machine refuses connections because lunemq has stopped, failover starts after one second. A partitioned node stops acknowledging QoS 1 and 2 messages within this time. The SUBACK of a persistent session waits up to this long for a node that is partitioned or has crashed."`
	RestoreAfter  time.Duration  `key:"cluster.restore_after" default:"600" unit:"s" range:"0..2592000" reload:"restart" doc:"How long a machine may be absent before spare machines take over its replicas and its member of the embedded etcd. Requires more nodes than cluster.replicas. Set it longer than a reboot takes, because whole stores are transferred. 0 = only when its node is removed. See lunemq-cluster(7)."`
	ScrubRate     value.ByteSize `key:"cluster.scrub_rate" default:"2MB" reload:"restart" doc:"Bytes per second at which each machine reads its replicas in the background to verify their checksums. A damaged replica is rebuilt from the other machines. 0 = no scrub: damage is found only when the data is read or sent."`
}
