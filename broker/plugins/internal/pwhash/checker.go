package pwhash

import "github.com/lunemq/lunemq/broker/hook"

// Checker checks the passwords of clients that connect. Safe for concurrent use. The zero value is ready.
type Checker struct {
	queue    hashQueue
	verified verifiedCache
}

// Check reports whether the password of r matches h. It may wait for other checks. gone reports that the client
// has disconnected meanwhile. A wrong password takes about as long as slowest, so that the duration of a refusal
// does not reveal which users exist.
func (c *Checker) Check(h, slowest *Hash, r *hook.Register) (right, gone bool) {
	slow := h.iterations >= slowHash
	if slow && c.verified.has(h, r.Password) {
		return true, false
	}
	switch right, gone = c.queue.check(h, r); {
	case right && slow:
		c.verified.add(h, r.Password)
	case !right && !gone && 2*h.iterations < slowest.iterations:
		c.Delay(slowest, r)
	}
	return right, gone
}

// Delay takes as long as a check of h, for a user who does not exist.
func (c *Checker) Delay(h *Hash, r *hook.Register) { c.queue.check(h, r) }
