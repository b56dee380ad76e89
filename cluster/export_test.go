package cluster

import "time"

// Slept has this node believe that it was halted for a while, until now.
func (c *Cluster) Slept(d time.Duration) { c.node.Tick(time.Now().Add(-d)) }

// Parts returns what the cluster is composed of.
func (c *Cluster) Parts() *Parts { return &c.node.Parts }

// Inheriting is gossip.Table.Inheriting.
func (c *Cluster) Inheriting() bool {
	c.table.Lock()
	defer c.table.Unlock()
	return c.table.Inheriting()
}
