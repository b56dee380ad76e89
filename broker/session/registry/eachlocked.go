package registry

import "time"

// lockPatience is how long EachLocked waits for the locks of busy clients.
const lockPatience = 250 * time.Millisecond

// EachLocked calls f for each client that has a session, with its lock held. It is for the measures that protect all clients when
// memory is short, which no single client may hold up. So it omits a client whose lock it does not get within lockPatience.
// That client is then Overdue, and the result is false.
func (r *Registry) EachLocked(f func(*Client)) (complete bool) {
	visit := func(c *Client) {
		defer c.Unlock()
		if !c.dead && c.st != nil {
			f(c)
		}
	}
	busy, complete := map[*Client]bool{}, true
	r.Each(func(c *Client) bool {
		switch {
		case c.TryLock():
			visit(c)
		case c.Overdue():
			complete = false
		default:
			busy[c] = true
		}
		return true
	})
	if len(busy) == 0 {
		return complete
	}
	locked, gaveUp := make(chan *Client), make(chan struct{})
	defer close(gaveUp)
	for c := range busy {
		go func() {
			c.Lock()
			select {
			case locked <- c:
			case <-gaveUp:
				r.overdue.Delete(c)
				c.Unlock()
			}
		}()
	}
	for left := lockPatience; len(busy) > 0; {
		began := time.Now()
		select {
		case c := <-locked:
			left -= time.Since(began) // the visit is no wait
			delete(busy, c)
			visit(c)
		case <-time.After(left):
			for c := range busy {
				r.overdue.Store(c, true)
			}
			return false
		}
	}
	return complete
}

// Overdue reports whether EachLocked has given up waiting for the client's lock, which is still held.
func (c *Client) Overdue() bool {
	_, is := c.reg.overdue.Load(c)
	return is
}
