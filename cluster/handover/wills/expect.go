package wills

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

const (
	// requestInterval is the pause between two rounds of requests to one node.
	requestInterval = 100 * time.Millisecond
	// requestTimeout allows for a request that is about to expire, and for the wait for other nodes.
	requestTimeout = 3 * local.Patience
	// A request has up to requestClients clients, and ends with the one whose name exceeds requestBytes in total.
	requestClients = 1000
	requestBytes   = 256 << 10
	// resumeWithin is the time that a connection gets for the packets that have waited.
	resumeWithin = 100 * time.Millisecond
)

// expectation is a will at an unreachable node, for which the messages of its client's new connection wait.
type expectation struct {
	client requestedWill
	began  time.Time
	end    func(...*mqtt.Will) // see conn.Server.ExpectWill
	over   chan struct{}       // closed resumeWithin after the will
}

// expectations has them by the node of the will. Its lock is a leaf.
type expectations struct {
	mu     sync.Mutex
	byNode map[membership.Node][]*expectation // a node has an entry while its goroutine runs
	byName map[string]*expectation
}

// Expect is called before a connection is attached whose client may have a will at a node that was not asked. The connection's
// messages wait from now on. The caller must call result once. If the old session has been replaced, they then wait until that
// will is published, or cannot be had.
func (w *Wills) Expect(name string, from membership.Node) (result func(replaced bool)) {
	x := &expectation{client: requestedWill{Name: name}, began: time.Now(), end: w.node.ExpectWill(format.ParseSession(name))}
	x.over = make(chan struct{})
	e := &w.expected
	e.mu.Lock()
	defer e.mu.Unlock()
	e.byName[name] = x
	return func(replaced bool) {
		if !replaced {
			w.fulfil(x)
			return
		}
		x.client.Connected = w.table.Clock(time.Now())
		e.mu.Lock()
		defer e.mu.Unlock()
		list, runs := e.byNode[from]
		e.byNode[from] = append(list, x)
		if !runs {
			go w.request(from) // not Node.Go, which a node that has stopped ignores
		}
	}
}

// fulfil ends an expectation, and publishes the wills that the other node has passed.
func (w *Wills) fulfil(x *expectation, wills ...*mqtt.Will) {
	name := x.client.Name
	key := format.ParseSession(name)
	done := w.node.WaitingWill(key)
	w.followWaiting(key)
	x.end(wills...)
	go func() {
		if done != nil && w.awaitTurn(done) {
			w.node.Sleep(w.running, resumeWithin)
		}
		e := &w.expected
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.byName[name] == x {
			delete(e.byName, name)
		}
		close(x.over)
	}()
}

// Expects reports whether AwaitExpected would wait. The caller may hold the table's lock.
func (w *Wills) Expects(name string) bool { return w.expectationOf(name) != nil }

// AwaitExpected is called before a connection is taken over. If it waits for a will, AwaitExpected returns when it has had time for the
// packets behind. A takeover would discard them, and publish the connection's own will although they may end with DISCONNECT.
func (w *Wills) AwaitExpected(name string) {
	if x := w.expectationOf(name); x != nil {
		w.awaitTurn(x.over)
	}
}

func (w *Wills) expectationOf(name string) *expectation {
	w.expected.mu.Lock()
	defer w.expected.mu.Unlock()
	return w.expected.byName[name]
}

// patience returns how long an expectation lasts at most, apart from its last request.
func (w *Wills) patience() time.Duration {
	return w.node.Config.TakeoverTimeout + w.node.Replication.Failover
}

// Stopping ends all expectations, also later ones. The node's connections cannot close before.
func (w *Wills) Stopping() { w.stop() }

// request asks a node for the expected wills until none is left.
func (w *Wills) request(from membership.Node) {
	var list []*expectation
	for {
		e := &w.expected
		e.mu.Lock()
		list = append(list, e.byNode[from]...)
		e.byNode[from] = nil
		if len(list) == 0 {
			delete(e.byNode, from)
		}
		e.mu.Unlock()
		if len(list) == 0 {
			return
		}
		var answers bool
		list, answers = w.requestAll(from, list)
		hopeless := w.running.Err() != nil || w.lease.Err() != nil || !answers && !w.mayAnswer(from)
		list = slices.DeleteFunc(list, func(x *expectation) bool {
			over := hopeless || time.Since(x.began) >= w.patience()
			if over {
				w.node.Log.Debug("cluster: the last will of a client is on an unreachable node, and is not published",
					"client_id", format.ParseSession(x.client.Name).ClientID, "node", w.node.NameOf(from))
				w.fulfil(x)
			}
			return over
		})
		if len(list) > 0 {
			w.node.Sleep(w.running, requestInterval)
		}
	}
}

// mayAnswer reports whether a node that has not answered has a link, or is about to fail over.
func (w *Wills) mayAnswer(n membership.Node) bool {
	p := w.members.Peer(n)
	if p == nil {
		return false
	}
	s, failover := p.Status(), w.node.Replication.Failover
	return s.LinkIncarnation != 0 || w.node.HasReplicas(n) && min(time.Since(s.Changed), time.Since(s.Added)) < failover
}

// requestAll is one round of request. It returns the expectations that remain, and whether the node has answered.
func (w *Wills) requestAll(from membership.Node, list []*expectation) (rest []*expectation, answers bool) {
	for len(list) > 0 {
		q := request{From: w.node.Self, To: from}
		for size := 0; len(q.Clients) < min(len(list), requestClients) && size < requestBytes; {
			c := list[len(q.Clients)].client
			q.Clients, size = append(q.Clients, c), size+len(c.Name)
		}
		a, err := w.ask(&q)
		if err != nil {
			break
		}
		answers = true
		for i, x := range list[:len(q.Clients)] {
			value, settled := a.Settled[i]
			if !settled {
				rest = append(rest, x)
				continue
			}
			var wills []*mqtt.Will
			for r := format.Read(value); len(r.Rest) > 0; {
				if will := r.Will(); !r.Bad {
					wills = append(wills, will)
				}
			}
			w.fulfil(x, wills...)
		}
		list = list[len(q.Clients):]
	}
	return append(rest, list...), answers
}

// ask sends a request to its node, or else by way of the first other node that has a link with it.
func (w *Wills) ask(q *request) (a answer, err error) {
	ctx, cancel := context.WithTimeout(w.running, requestTimeout)
	defer cancel()
	ways := w.members.Reachable()
	if slices.Contains(ways, q.To) {
		ways = []membership.Node{q.To}
	}
	err = call.ErrNoLink
	for _, via := range ways {
		q.Sent = w.table.Clock(time.Now())
		err = w.calls.Call(ctx, via, call.Wills, wire.Marshal(q), func(part []byte) error { return wire.Unmarshal(part, &a) })
		if err == nil || errors.Is(err, ctx.Err()) {
			break
		}
	}
	return a, err
}

// request is the request of call.Wills. It says that the new connections of some clients at From have published nothing.
type request struct {
	From membership.Node `cbor:"1,keyasint,omitempty"`
	To   membership.Node `cbor:"2,keyasint,omitempty"`
	// Sent lets To ignore a request that was delayed by a freeze or partition: the connections may have published since.
	Sent    gossip.Clock    `cbor:"3,keyasint,omitempty"`
	Clients []requestedWill `cbor:"4,keyasint,omitempty"`
}

// requestedWill is one client of a request.
type requestedWill struct {
	Name      string       `cbor:"1,keyasint,omitempty"`
	Connected gossip.Clock `cbor:"2,keyasint,omitempty"` // a time after the ownership record of the new connection
}

// answer is the answer to call.Wills.
type answer struct {
	// Settled has the clients that need wait no longer, by their index in the request. A value has the wills that the
	// caller is to publish, if any (format.AppendWill).
	Settled map[int][]byte `cbor:"1,keyasint,omitempty"`
}
