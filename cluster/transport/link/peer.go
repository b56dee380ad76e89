package link

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
)

// Pauses between attempts to dial; they double.
const (
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
	// shortPause is the longest pause for a node that cannot be reached at all, so that a partition
	// ends soon after the network is repaired. Such an attempt costs only a packet and a name lookup.
	shortPause = 500 * time.Millisecond
	// calling is how long a connection to one address may take to open. After that a new attempt is
	// quicker than TCP's next retransmission.
	calling = time.Second
	// yield is how long the node with the greater number leaves it to the other to
	// dial first.
	yield = time.Second
	// brief is how long a link lives that counts as one more attempt that has failed.
	brief = time.Second
)

func (p *peer) where() Peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.at
}

// update stores the peer's new data and wakes keep.
func (p *peer) update(x Peer) {
	p.mu.Lock()
	changed := p.at != x
	p.at = x
	l := p.link
	p.mu.Unlock()
	if l != nil && l.Peer.Incarnation < x.Incarnation {
		l.End(OldIncarnation)
	}
	if changed {
		p.look()
	}
}

func (p *peer) look() {
	select {
	case p.kick <- struct{}{}:
	default:
	}
}

// end ends the present link, if there is one.
func (p *peer) end(why error) {
	p.mu.Lock()
	l := p.link
	p.mu.Unlock()
	if l != nil {
		l.End(why)
	}
}

// keep dials whenever there is no link.
func (p *peer) keep() {
	backoff, warned := retry.Backoff{}, false
	timer := time.NewTimer(p.yields())
	defer timer.Stop()
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-p.kick:
			if p.fails() {
				timer.Reset(backoff.Next(firstPause, lastPause))
				continue
			}
			backoff.Reset()
			if wait := p.yields(); wait > 0 && p.open() == nil {
				timer.Reset(wait)
				continue
			}
		case <-timer.C:
		}
		if l := p.open(); l != nil { // look again when it has ended
			warned = false
			timer.Stop()
			continue
		}
		at := p.where()
		if at.Address == "" {
			continue
		}
		began := time.Now()
		err := p.connect()
		if err == nil {
			continue
		}
		p.mu.Lock()
		p.err = err
		p.mu.Unlock()
		if !warned && p.ctx.Err() == nil && !errors.Is(err, Replaced) {
			p.mesh.config.Log.Warn("cluster: no link", "node", at.Name, "address", at.Address, "err", err)
			warned = true
		}
		if errors.As(err, new(unreached)) || errors.Is(err, Elsewhere) { // it may run again at any moment
			timer.Reset(backoff.Next(firstPause, shortPause) - time.Since(began))
		} else {
			timer.Reset(backoff.Next(firstPause, lastPause))
		}
	}
}

// yields returns how long this node lets the peer dial first. Replacing a link interrupts sessions
// that are being moved.
func (p *peer) yields() time.Duration {
	self := p.mesh.config.Local.Hello()
	switch {
	case self.Node <= p.where().Node:
		return 0
	case p.mesh.config.Machine: // only a refused connection shows that the peer has crashed
		return firstPause
	case self.Machine != "" && p.state().Since.IsZero(): // the peer may not know yet where this node has failed over to
		return 0
	}
	return yield
}

// unreached is why there is no connection to a node.
type unreached struct{ error }

// Unwrap is for errors.Is.
func (e unreached) Unwrap() error { return e.error }

// fails reports whether a link has been brief since the last call.
func (p *peer) fails() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	failed := p.failed
	p.failed = false
	return failed
}

func (p *peer) open() *Link {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.link
}

func (p *peer) connect() error {
	s, err := p.dial(p.ctx)
	if err != nil {
		return err
	}
	return p.mesh.enter(s, true)
}

// call opens a connection to the first address of a host that answers. The name lookup may be slow, so
// it does not count against the timeout of each address.
func (m *Mesh) call(ctx context.Context, host, port string) (nc net.Conn, err error) {
	hosts := []string{host}
	if m.config.LookUp != nil {
		if hosts, err = m.config.LookUp(ctx, host); err != nil {
			return nil, err
		}
	}
	for _, host := range hosts {
		one, hangUp := context.WithTimeout(ctx, calling)
		nc, err = m.config.Dial(one, net.JoinHostPort(host, port))
		hangUp()
		if err == nil {
			break
		}
	}
	return nc, err
}

func (p *peer) dial(ctx context.Context) (*established, error) {
	at := p.where()
	host, port, err := net.SplitHostPort(at.Address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	nc, err := p.mesh.call(ctx, host, port)
	if err != nil {
		return nil, unreached{err}
	}
	s, err := p.mesh.config.Local.dialled(ctx, nc, host, Target{at.Node, p.mesh.config.Machine})
	if err != nil {
		return nil, err
	}
	if s.peer.Node != at.Node {
		_ = s.Close()
		return nil, UnknownNode
	}
	return s, nil
}

// take makes a connection the peer's link, unless the existing link is preferred. Both sides make the
// same choice.
func (p *peer) take(s *established, dialled bool) error {
	p.install.Lock()
	defer p.install.Unlock()
	p.mu.Lock()
	old, gone := p.link, p.gone
	p.mu.Unlock()
	if old != nil {
		if !p.prefers(s, dialled, old) {
			_ = s.Close()
			return Replaced
		}
		old.End(errReplaced)
		<-gone
	}
	l := newLink(s, dialled, nil, &p.count)
	ended := make(chan struct{})
	p.mu.Lock()
	if p.ctx.Err() != nil || l.Peer.Incarnation < p.at.Incarnation {
		p.mu.Unlock()
		_ = s.Close()
		return UnknownNode
	}
	p.link, p.gone, p.since, p.err = l, ended, time.Now(), nil
	p.mu.Unlock()
	p.mesh.work.Go(func() {
		defer close(ended)
		p.serve(l)
	})
	return nil
}

// errReplaced ends a link without a bye frame: the peer has replaced it too.
var errReplaced = errors.New("link: replaced by a newer connection")

// prefers reports whether a new connection takes the place of the link there is.
func (p *peer) prefers(s *established, dialled bool, old *Link) bool {
	if a, b := s.peer.Incarnation, old.Peer.Incarnation; a != b {
		return a > b
	}
	if dialled == old.Dialled { // a node that dials again has lost the earlier link
		return true
	}
	lower := p.mesh.config.Local.Hello().Node < s.peer.Node
	return dialled == lower
}

// serve runs a link to its end.
func (p *peer) serve(l *Link) {
	log, name := p.mesh.config.Log, p.where().Name
	l.user = p.mesh.config.Handler.Up(l)
	log.Info("cluster: link up", "node", name, "address", l.Address.String(), "version", l.Version)
	stop := context.AfterFunc(p.ctx, func() { l.End(Stopping) })
	err := l.run()
	stop()
	p.mesh.config.Handler.Down(l, err)
	level := slog.LevelWarn
	if errors.Is(err, errReplaced) || errors.Is(err, Replaced) { // both nodes have dialled at once
		level = slog.LevelInfo
	}
	log.Log(p.ctx, level, "cluster: link down", "node", name, "err", err)
	p.mu.Lock()
	if p.link == l {
		p.failed = time.Since(p.since) < brief
		p.link, p.since, p.err = nil, time.Now(), err
	}
	p.mu.Unlock()
	p.look()
}

func (p *peer) state() State {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := State{Peer: p.at, Since: p.since, Err: p.err, Count: &p.count}
	if l := p.link; l != nil {
		s.Up, s.Version, s.Build = true, l.Version, l.Peer.Build
	}
	return s
}
