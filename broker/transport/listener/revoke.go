package listener

import (
	"crypto/x509"
	"maps"
	"sync"
	"time"
)

// Revocation is a connection that is closed because its client certificate is no longer accepted.
type Revocation struct {
	Cert   *x509.Certificate // Peer.Cert of the connection
	Reason error
}

// certTracker tracks the connections of a listener that have a client certificate, and closes those that
// changed TLS files no longer accept. While there are any, it triggers a check of the files at each interval.
// Safe for concurrent use.
type certTracker struct {
	certs   *certLoader
	revoked func([]Revocation) // may be nil

	reviewing sync.Mutex // held during review, which takes the other locks one at a time

	mu       sync.Mutex // guards what follows; no other lock is taken under it
	conns    map[*countedConn]clientCerts
	timer    *time.Timer // runs review; nil while conns is empty
	woken    bool        // the timer is due at once
	reviewed *tlsState   // has accepted all of conns; nil = none has
}

// add tracks a connection that s has accepted.
func (t *certTracker) add(base *countedConn, c clientCerts, s *tlsState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.conns[base] = c
	if t.timer == nil {
		t.reviewed, t.woken, t.timer = s, true, time.AfterFunc(0, t.review)
	} else if s != t.reviewed { // the files changed during the handshake
		t.reviewed = nil
		t.wakeLocked()
	}
}

func (t *certTracker) remove(base *countedConn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.conns, base)
	if len(t.conns) == 0 && t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
}

// wake schedules a review.
func (t *certTracker) wake() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wakeLocked()
}

func (t *certTracker) wakeLocked() {
	if t.timer != nil && !t.woken {
		t.woken = true
		t.timer.Reset(0)
	}
}

// review reloads files that have changed, and closes the connections that they do not accept.
func (t *certTracker) review() {
	t.reviewing.Lock()
	defer t.reviewing.Unlock()
	t.certs.current(time.Now())
	var conns map[*countedConn]clientCerts
	t.mu.Lock()
	s := t.certs.state.Load() // under mu, so that a later change wakes the timer again
	t.woken = false
	if s != t.reviewed {
		t.reviewed, conns = s, maps.Clone(t.conns)
	}
	t.mu.Unlock()

	var list []Revocation
	for base, c := range conns {
		if err := s.verifyAgain(c); err != nil {
			list = append(list, Revocation{c.sent[0], err})
		} else {
			delete(conns, base)
		}
	}
	if list != nil && t.revoked != nil {
		t.revoked(list)
	}
	for base := range conns {
		t.remove(base)
		base.shutdown()
	}

	next, due := t.certs.nextCheck()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil && !t.woken && due {
		t.timer.Reset(time.Until(next))
	}
}

// shutdown ends both directions of the connection. Unlike Close it leaves the descriptor to its owner,
// which may be polling it, and which sees the end.
func (c *countedConn) shutdown() {
	_ = c.CloseRead()
	_ = c.CloseWrite()
}
