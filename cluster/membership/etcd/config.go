package etcd

import (
	"crypto/tls"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/lunemq/lunemq/cluster/membership/etcd/member"
	"github.com/lunemq/lunemq/conf/value"
)

// The values of Config.Mode.
const (
	Off      = "off"
	External = "external"
	Embedded = "embedded"
)

// Config configures the directory of members.
type Config struct {
	_ struct{} `doc:"Cluster: members"`

	Mode      string        `key:"cluster.etcd.mode" default:"off" enum:"off,external,embedded" reload:"restart" doc:"Where the cluster membership is stored. off = standalone node; external = in an existing etcd; embedded = in an etcd that runs inside the first nodes."`
	Endpoints []string      `key:"cluster.etcd.endpoints" reload:"restart" doc:"For external: the URLs of etcd's members, such as https://10.0.0.9:2379."`
	Peers     []member.Peer `key:"cluster.etcd.peers" reload:"restart" doc:"For embedded: the first nodes of the cluster, each as NODENAME=HOST:PORT, the same list on all nodes. PORT is etcd's peer port, and PORT-1 is its client port. If one of these nodes is removed, or absent for cluster.restore_after, a spare node takes over its member."`
	Members   int           `key:"cluster.etcd.members" default:"3" enum:"3,5" reload:"restart" doc:"For embedded: how many nodes of cluster.etcd.peers, counted from the first, run an etcd member. 3 members tolerate one failure, 5 tolerate two."`
	Prefix    string        `key:"cluster.etcd.prefix" default:"/lunemq" reload:"restart" doc:"Prefix of the keys in etcd; the cluster's name follows."`
	User      string        `key:"cluster.etcd.user" reload:"restart" doc:"User for etcd. It needs permission to read and write below the prefix."`
	Password  value.Secret  `key:"cluster.etcd.password" reload:"restart" doc:"Password of cluster.etcd.user."`
	CAFile    string        `key:"cluster.etcd.cafile" reload:"restart" doc:"CA certificates used to verify etcd. If unset, the system CAs are used; for embedded, see certfile."`
	CertFile  string        `key:"cluster.etcd.certfile" reload:"restart" doc:"This node's certificate for etcd, reloaded for each connection. For embedded, it is both the server and the client certificate, and cafile must be a CA dedicated to this cluster; if unset, certificates are derived from cluster.secret."`
	KeyFile   string        `key:"cluster.etcd.keyfile" reload:"restart" doc:"Private key of certfile."`
}

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	if (c.CertFile == "") != (c.KeyFile == "") {
		report("cluster.etcd.certfile", "only one of cluster.etcd.certfile and cluster.etcd.keyfile is set", "set both, or neither")
	}
	if (c.User == "") != c.Password.IsZero() {
		report("cluster.etcd.user", "only one of cluster.etcd.user and cluster.etcd.password is set", "set both, or neither")
	}
	if !strings.HasPrefix(c.Prefix, "/") {
		report("cluster.etcd.prefix", fmt.Sprintf("cluster.etcd.prefix %q does not begin with a slash", c.Prefix), "write it like /lunemq")
	}
	switch c.Mode {
	case External:
		c.checkEndpoints(report)
	case Embedded:
		c.checkPeers(report)
	}
}

func (c *Config) checkPeers(report func(key, text, remedy string)) {
	const key = "cluster.etcd.peers"
	if len(c.Peers) == 0 {
		report(key, "cluster.etcd.mode is embedded and "+key+" lists no node", "write "+key+" = lunemq@10.0.0.1=10.0.0.1:2380,... on all nodes")
	}
	seen := map[string]bool{}
	for _, p := range c.Peers {
		address := strings.TrimPrefix(p.URL(), "https://")
		if seen[string(p.Name)] || seen[address] {
			report(key, fmt.Sprintf("%s lists %s twice, or another node at its address", key, p), "give each node its own name and address")
		}
		seen[string(p.Name)], seen[address] = true, true
	}
	if c.CertFile != "" && c.CAFile == "" {
		report("cluster.etcd.cafile", "cluster.etcd.certfile is set for an embedded etcd and cluster.etcd.cafile is not", "set it to a CA that signs only the certificates of this cluster's nodes")
	}
	if c.User != "" {
		report("cluster.etcd.user", "cluster.etcd.user is for an external etcd; the embedded one authenticates its clients with certificates", "remove cluster.etcd.user and cluster.etcd.password")
	}
}

func (c *Config) checkEndpoints(report func(key, text, remedy string)) {
	const key = "cluster.etcd.endpoints"
	if len(c.Endpoints) == 0 {
		report(key, "cluster.etcd.mode is external and "+key+" lists no endpoint", "write "+key+" = https://HOST:2379 for each of its members")
	}
	schemes := map[string]bool{}
	for _, e := range c.Endpoints {
		u, err := url.Parse(e)
		if err != nil || u.Host == "" || u.Port() == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Trim(u.Path, "/") != "" {
			report(key, fmt.Sprintf("%s contains %s, which is not a valid etcd URL", key, value.QuoteURL(e)), "write it like https://10.0.0.9:2379")
			continue
		}
		schemes[u.Scheme] = true
	}
	if len(schemes) > 1 {
		report(key, key+" mixes http and https URLs", "use the same scheme for all")
	}
	if schemes["http"] && c.CAFile+c.CertFile != "" {
		report(key, key+" has http URLs, which do not use certificates", "use https, or remove cluster.etcd.cafile and cluster.etcd.certfile")
	}
}

// reach returns etcd's endpoints and the TLS configuration for them, nil = plain text. In mode
// embedded it starts this node's member, which stands by unless the node has a seat.
func (o *Options) reach(known substitutes) ([]string, *tls.Config, *member.Member, error) {
	c := o.Config
	trust := &member.Trust{CAFile: c.CAFile, CertFile: c.CertFile, KeyFile: c.KeyFile}
	if c.Mode != Embedded {
		if !strings.HasPrefix(strings.Join(c.Endpoints, " "), "https:") {
			return c.Endpoints, nil, nil, nil
		}
		t, err := trust.Client()
		return c.Endpoints, t, nil, err
	}
	var err error
	if c.CertFile == "" {
		dir := filepath.Join(o.Dir, "etcd", "tls")
		if trust, err = member.FromSecret(o.Secret.Reveal(), o.Accepted.Reveal(), o.Cluster, dir); err != nil {
			return nil, nil, nil, err
		}
	}
	t, err := trust.Client()
	if err != nil {
		return nil, nil, nil, err
	}
	holders := o.holders(known)
	m, err := member.Start(member.Config{
		Name: o.Name, Peers: holders, Confirm: o.readHolders, Dir: filepath.Join(o.Dir, "etcd"), Trust: trust,
		Tick: o.Lease / 20, Log: o.Log, Alarms: o.Alarms, Restart: o.Restart, HasSpace: o.HasSpace,
	})
	return clientURLs(holders), t, m, err
}
