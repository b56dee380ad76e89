package call

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// Method names a function. Values are part of the protocol.
type Method byte

// The methods, with the package that handles each.
const (
	Ping      Method = iota // records; with an empty request it needs no handler, and only returns
	Queue                   // migrator
	Line                    // recovery
	Reach                   // recovery
	Fork                    // recovery
	Take                    // sessions
	Command                 // commands
	Follow                  // commands
	Records                 // records
	Offer                   // spools
	Service                 // spools
	Wanted                  // migrator
	WillWaits               // sessions
	Lease                   // lease
	Takers                  // routes
	Orphans                 // recovery
	Page                    // transfer
	CatchUp                 // records
	Wills                   // wills
	Fit                     // migrator
	methods
)

// Handler answers a call in a goroutine of its own. Each Write is one part. ctx ends when the caller cancels, the link
// ends, or this node stops. The caller gets the text of the error.
type Handler func(ctx context.Context, from membership.Node, request []byte, w io.Writer) error

// Errors of calls.
var (
	ErrNoLink    = errors.New("there is no link to it")
	errStarting  = errors.New("the node is starting")
	errMalformed = errors.New("call: malformed frame")
)

// Kinds of frames. A frame is: kind 1 | number of the call | data.
const (
	begin   byte = iota // data: method 1 | request
	taken               // the caller has room for another piece
	cancel              // the caller reads no more
	partial             // a piece of a part that continues
	part                // the last piece of a part
	end                 // data: the text of an error
)

// window is how many pieces may be under way, pieceSize how many bytes one has at most.
const (
	window    = 16
	pieceSize = 32 << 10
)

// Config is what Calls need of the node.
type Config struct {
	Self    membership.Node
	Context context.Context // ends when the node stops
	Go      func(f func())  // runs a handler
	// Send queues a frame and reports whether there is a link. It does not block.
	Send func(to membership.Node, frame []byte) bool
}

// Calls are the calls from and to this node. Safe for concurrent use; its lock is a leaf.
type Calls struct {
	config Config

	mu       sync.Mutex
	handlers [methods]Handler
	last     uint64
	calling  map[key]chan piece // closed when the link ends
	serving  map[key]*answer
}

// key names a call: the other node, and the caller's number.
type key struct {
	node membership.Node
	id   uint64
}

type piece struct {
	kind byte
	data []byte
}

// New returns Calls without handlers.
func New(c Config) *Calls {
	return &Calls{config: c, calling: map[key]chan piece{}, serving: map[key]*answer{}}
}

// Handle sets the handler of a method. Until then calls of it fail.
func (c *Calls) Handle(m Method, h Handler) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.handlers[m] = h
}

func (c *Calls) send(k key, kind byte, data []byte) bool {
	frame := append(binary.AppendUvarint([]byte{kind}, k.id), data...)
	if k.node == c.config.Self {
		return c.Receive(k.node, frame) == nil
	}
	return c.config.Send(k.node, frame)
}

// Call calls a method on a node, which may be this one, and waits for the end of the answer. It calls each, if not nil,
// for every part, which each may keep. It returns ErrNoLink, or the error of ctx, each, or the handler.
func (c *Calls) Call(ctx context.Context, to membership.Node, m Method, request []byte, each func([]byte) error) error {
	var whole []byte
	return c.CallInPieces(ctx, to, m, request, func(piece []byte, last bool) (err error) {
		whole = append(whole, piece...)
		if last {
			if each != nil {
				err = each(whole)
			}
			whole = nil
		}
		return err
	})
}

// CallInPieces is Call for a caller that limits the memory of the answer. It calls each for every piece of at most 32 kB; last marks
// the end of a part.
func (c *Calls) CallInPieces(ctx context.Context, to membership.Node, m Method, request []byte, each func(piece []byte, last bool) error) error {
	pieces := make(chan piece, window+1)
	c.mu.Lock()
	c.last++
	k := key{to, c.last}
	c.calling[k] = pieces
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.calling, k)
	}()
	if !c.send(k, begin, append([]byte{byte(m)}, request...)) {
		return ErrNoLink
	}
	for {
		var err error
		select {
		case <-c.config.Context.Done():
			return ErrNoLink
		case <-ctx.Done():
			err = ctx.Err()
		case p, open := <-pieces:
			switch {
			case !open:
				return ErrNoLink
			case p.kind == end && len(p.data) > 0:
				return errors.New(string(p.data))
			case p.kind == end:
				return nil
			}
			err = each(p.data, p.kind == part)
		}
		if err != nil {
			c.send(k, cancel, nil)
			return err
		}
		if c.inProgress(k) { // the end of a short answer comes with its only part
			c.send(k, taken, nil)
		}
	}
}

// inProgress reports whether further pieces of an answer may come.
func (c *Calls) inProgress(k key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calling[k] != nil
}

// Each runs f for all nodes at the same time, and returns its errors in the order of the nodes.
func Each(nodes []membership.Node, f func(n membership.Node) error) []error {
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		if i == len(nodes)-1 {
			errs[i] = f(n)
		} else {
			all.Go(func() { errs[i] = f(n) })
		}
	}
	all.Wait()
	return errs
}

// Receive takes a frame of another node. It does not block, and does not keep the frame.
func (c *Calls) Receive(from membership.Node, frame []byte) error {
	r := wire.Reader{Rest: frame}
	kind, k := r.Byte(), key{from, r.Uvarint()}
	data := append([]byte(nil), r.Rest...)
	if r.Bad || kind > end || kind == begin && (len(data) == 0 || Method(data[0]) >= methods) {
		return errMalformed
	}
	if kind == begin {
		c.serve(k, Method(data[0]), data[1:])
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch a := c.serving[k]; {
	case kind >= partial && c.calling[k] == nil: // the call has returned
	case kind >= partial:
		select {
		case c.calling[k] <- piece{kind, data}:
		default: // the peer has exceeded the window, and the answer would have a gap
			close(c.calling[k])
			delete(c.calling, k)
			return errMalformed
		}
		if kind == end {
			delete(c.calling, k)
		}
	case a == nil:
	case kind == cancel:
		a.cancel()
	case len(a.inFlight) > 0:
		<-a.inFlight
	}
	return nil
}

// Severed ends the calls from and to a node after its link has ended.
func (c *Calls) Severed(n membership.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k, pieces := range c.calling {
		if k.node == n {
			close(pieces)
			delete(c.calling, k)
		}
	}
	for k, a := range c.serving {
		if k.node == n {
			a.cancel()
			delete(c.serving, k) // the node's next incarnation uses the same numbers
		}
	}
}

// answer is the writer of a Handler.
type answer struct {
	calls    *Calls
	key      key
	ctx      context.Context
	cancel   context.CancelFunc
	inFlight chan struct{} // one element for each piece that the caller has not taken
}

func (c *Calls) serve(k key, m Method, request []byte) {
	if m == Ping && len(request) == 0 {
		c.send(k, end, nil)
		return
	}
	a := &answer{calls: c, key: k, inFlight: make(chan struct{}, window)}
	a.ctx, a.cancel = context.WithCancel(c.config.Context)
	c.mu.Lock()
	h := c.handlers[m]
	c.serving[k] = a
	c.mu.Unlock()
	c.config.Go(func() {
		defer a.cancel()
		err := errStarting
		if h != nil {
			err = h(a.ctx, k.node, request, a)
		}
		c.mu.Lock()
		if c.serving[k] == a {
			delete(c.serving, k)
		}
		c.mu.Unlock()
		switch {
		case a.ctx.Err() != nil: // the caller has gone, or learns it from the end of the link
		case err != nil:
			c.send(k, end, []byte(cmp.Or(err.Error(), "failed")))
		default:
			c.send(k, end, nil)
		}
	})
}

// Write implements io.Writer.
func (a *answer) Write(b []byte) (int, error) {
	for rest := b; ; {
		select {
		case a.inFlight <- struct{}{}:
		case <-a.ctx.Done():
		}
		if err := a.ctx.Err(); err != nil {
			return 0, err
		}
		if len(rest) <= pieceSize {
			a.calls.send(a.key, part, rest)
			return len(b), nil
		}
		a.calls.send(a.key, partial, rest[:pieceSize])
		rest = rest[pieceSize:]
	}
}
