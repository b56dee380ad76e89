package peer

// congestion says whether gossip has held up the other traffic of a link. Tenants write no further records until that has had as many
// bytes, or has none left to send. The zero value is not congested.
type congestion struct {
	owed   int // bytes of gossip that have filled whole batches, less those of other frames since
	gossip int // all bytes of gossip since owed was 0
}

// maxCongestion is the gossip in bytes after which a congestion ends in any case. So much does not come from paused tenants, but
// from the default mountpoint or for a node that catches up.
const maxCongestion = 32 << 20

// addGossip counts the gossip at the beginning of a batch, and reports whether the link is congested.
func (c *congestion) addGossip(bytes int, full bool) bool {
	if full {
		c.owed += bytes
	}
	c.gossip += bytes
	if c.owed == 0 || c.gossip > maxCongestion {
		*c = congestion{}
	}
	return c.owed > 0
}

// addOthers counts the room that other frames had in a batch, and reports whether that ends a congestion.
func (c *congestion) addOthers(room int, full bool) (ended bool) {
	if full && c.owed > room {
		c.owed -= room
		return false
	}
	ended, *c = c.owed > 0, congestion{}
	return ended
}
