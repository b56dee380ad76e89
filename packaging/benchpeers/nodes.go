package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// portsPerNode is the number of addresses of a broker: three for peer.command, one for links and two for etcd,
// whose client port is the one below its peer port.
const portsPerNode = 6

// start starts the broker of a row, or all nodes of its cluster, and returns the MQTT address of the first. The caller
// stops the servers, also after an error.
func (c *comparison) start(ctx context.Context, p peer, r row, dir string) (addr string, servers []*server, err error) {
	n := max(1, r.nodes)
	free, err := freePorts(n * portsPerNode)
	if err != nil {
		return "", nil, err
	}
	servers = make([]*server, n)
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { // a node may wait for the others
			own, dir := r, filepath.Join(dir, fmt.Sprint(i))
			if r.nodes > 0 {
				own.lunemq = slices.Concat(r.lunemq, clusterSettings(i, free))
			}
			errs[i] = os.Mkdir(dir, 0o700)
			if errs[i] != nil {
				return
			}
			words, err := p.command(c, own, dir, free[i*portsPerNode:])
			if err != nil {
				errs[i] = fmt.Errorf("bench: %w", err)
				return
			}
			servers[i], errs[i] = launch(ctx, dir, free[i*portsPerNode], words...)
		})
	}
	wg.Wait()
	return free[0], slices.DeleteFunc(servers, func(s *server) bool { return s == nil }), errors.Join(errs...)
}

// clusterSettings returns the settings of node i. free has the addresses of all nodes.
func clusterSettings(i int, free []string) []string {
	name := func(i int) string { return fmt.Sprintf("n%d@127.0.0.1", i+1) }
	var peers []string
	for k := range len(free) / portsPerNode {
		peers = append(peers, name(k)+"="+free[k*portsPerNode+5])
	}
	return []string{"nodename=" + name(i), "listener.link.default=" + free[i*portsPerNode+3], "cluster.secret=the secret of a benchmark",
		"cluster.etcd.mode=embedded", "cluster.etcd.peers=" + strings.Join(peers, ",")}
}

// stopAll stops the servers at the same time.
func stopAll(servers []*server) error {
	errs := make([]error, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() { errs[i] = s.stop() })
	}
	wg.Wait()
	return errors.Join(errs...)
}
