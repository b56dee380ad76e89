package cluster

import "time"

// Slept has this node believe that it was halted for a while, until now.
func (c *Cluster) Slept(d time.Duration) { c.node.Tick(time.Now().Add(-d)) }

// PublishedWills counts this node's records of wills that it has published for clients of others.
func (c *Cluster) PublishedWills() int {
	c.table.Lock()
	defer c.table.Unlock()
	return c.wills.Records()
}

// Parts returns what the cluster is composed of.
func (c *Cluster) Parts() *Parts { return &c.node.Parts }
