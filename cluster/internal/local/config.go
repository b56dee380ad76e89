package local

import (
	"time"

	"github.com/lunemq/lunemq/conf/value"
)

// Config is the cluster's part of the configuration.
type Config struct {
	_ struct{} `doc:"Cluster"`

	Name            string         `key:"cluster.name" default:"lunemq" reload:"restart" doc:"Name of the cluster. Nodes of other clusters are refused."`
	Secret          value.Secret   `key:"cluster.secret" alias:"distributed_cookie" reload:"restart" doc:"Secret shared by all nodes of the cluster. Links between nodes are encrypted, and both sides authenticate with this secret."`
	Accepted        value.Secret   `key:"cluster.accepted_secret" reload:"restart" doc:"A second secret that is accepted from other nodes. To rotate cluster.secret without downtime, do three rolling restarts: with the new secret here; with the new one as cluster.secret and the old one here; and without this setting."`
	SpillAfter      time.Duration  `key:"cluster.spill_after" default:"200" unit:"ms" range:"10ms..1min" reload:"restart" doc:"How long a QoS 1 publisher waits for another node that is not accepting messages. After that, this node writes the message to its handoff queue on disk and acknowledges it. A slow node throttles publishers for at most ten times as long."`
	SpillLimit      value.ByteSize `key:"cluster.spill_limit" default:"1GB" range:"1MB.." reload:"restart" doc:"Maximum size of the handoff queue for one unreachable node. Further messages are dropped and counted. With queue_when_full = refuse, and for a tenant that has less than half of it, their publishers are refused instead."`
	TakeoverTimeout time.Duration  `key:"cluster.takeover_timeout" default:"2000" unit:"ms" range:"100ms..1min" reload:"restart" doc:"How long a connecting client waits if the node that has its session does not respond. Then it is refused with Server unavailable, or gets a new session if it asks for a clean start and this node has a quorum. With replicas (cluster.replicas), it also waits for a failover."`
	ForgetAfter     time.Duration  `key:"cluster.forget_after" default:"24" unit:"h" range:"1min.." reload:"restart" doc:"How long records of deletions (tombstones) are kept for a node that is offline, and messages for the sessions of a removed node in case it rejoins."`
	Partition       string         `key:"cluster.partition" default:"available" enum:"available,quorum" reload:"restart" doc:"What a node does when it cannot reach an etcd quorum: available = it keeps serving, and a client may be connected to both sides of the partition; quorum = it refuses and disconnects clients."`
	StartAlone      bool           `key:"cluster.start_alone" default:"on" reload:"restart" doc:"What a node does if no other node runs within 15 seconds of its start. on = it serves clients alone. If its sessions have replicas on other machines (cluster.replicas), it refuses clients with persistent sessions, and restarts when another node runs. off = it waits. With an empty disk it always waits, unless cluster.replicas is 1."`

	Register    bool `key:"allow_register_during_netsplit" default:"on" reload:"restart" doc:"Clients may connect while a member of the cluster cannot be reached."`
	Publish     bool `key:"allow_publish_during_netsplit" default:"on" reload:"restart" doc:"Clients may publish while a member of the cluster cannot be reached."`
	Subscribe   bool `key:"allow_subscribe_during_netsplit" default:"on" reload:"restart" doc:"Clients may subscribe while a member of the cluster cannot be reached."`
	Unsubscribe bool `key:"allow_unsubscribe_during_netsplit" default:"on" reload:"restart" doc:"Clients may unsubscribe while a member of the cluster cannot be reached."`

	Advertise value.Address `key:"cluster.advertise" port:"44053" reload:"restart" doc:"HOST:PORT at which other nodes reach this one, if it differs from the address of the link listener, for example in a container with mapped ports or behind NAT or a proxy."`

	Links    map[string]Link    `key:"listener.link.NAME" alias:"listener.vmq.NAME" inherit:"true" port:"44053" reload:"restart" doc:"Listener for links from other nodes. It is opened only in a cluster."`
	TLSLinks map[string]TLSLink `key:"listener.linktls.NAME" alias:"listener.vmqs.NAME" inherit:"true" port:"44054" reload:"restart" doc:"Listener for links from other nodes that authenticate with certificates."`
}

// Link is one listener.link.NAME.
type Link struct {
	Address value.Address `key:"" doc:"HOST:PORT"`
}

// TLSLink is one listener.linktls.NAME.
type TLSLink struct {
	Address  value.Address `key:"" doc:"HOST:PORT"`
	CAFile   string        `key:"cafile" doc:"Certificates of the CAs that sign the nodes' certificates."`
	CertFile string        `key:"certfile" doc:"This node's certificate, issued for the host of its nodename. It is reloaded for each link."`
	KeyFile  string        `key:"keyfile" doc:"Private key of certfile."`
}
