package engine

import "time"

// Handler processes the bytes of one connection. Receive, Deadline and Closed are called one at a
// time. Writable may be called concurrently from another goroutine, so the handler guards its
// output with a lock. No method may block on the network.
type Handler interface {
	// Receive gets all bytes that it has not consumed: more than at the last call, or the same after Wake. It
	// returns the number of bytes consumed; p is valid during the call only. If park is true, the engine
	// neither reads nor calls Receive until Wake.
	Receive(now time.Time, p []byte) (n int, park bool)
	// Writable is called when Write can take more, after it took less than it
	// was given.
	Writable(now time.Time)
	// Deadline is called once at the time of SetDeadline.
	Deadline(now time.Time)
	// Closed is the last call, when the connection is closed. err is the argument
	// of Conn.Close, io.EOF if the peer closed, or another cause.
	Closed(now time.Time, err error)
}

// ReadLimiter is a Handler that may not consume a long read soon. Engines that share their read buffer ask it, because they have to
// keep a copy of the rest. All engines ask it while it has no group, so that it can join one before a large packet is complete.
type ReadLimiter interface {
	// ReadLimit returns the maximum number of bytes for the next read, at least 1. It is called like Receive.
	ReadLimit() int
}

// SocketCloser is a Handler that decides what becomes of output that the peer has not taken when its socket is closed.
type SocketCloser interface {
	// ClosingSocket is called like Closed, but just before a socket of the operating system is closed.
	ClosingSocket(fd int)
}

// Conn is one connection as its handler uses it. All methods are safe for concurrent use and do not block.
// Once the connection is closed they have no effect.
type Conn interface {
	// Write takes as much of p as it can without waiting, and returns the
	// number of bytes. It does not retain p. If it takes less than len(p), it calls
	// Writable when it can take more. Calls must not overlap.
	Write(p []byte) int
	// Writev is Write for several slices, none of them empty.
	Writev(list [][]byte) int
	// SetDeadline sets the time of the next Deadline call; zero cancels it. The
	// call is never early. It may be late by a 64th of the duration, or 1 ms.
	SetDeadline(t time.Time)
	// Wake unparks the connection: Receive is called soon with the unconsumed bytes. It also cancels a park
	// that the current call of Receive is about to return.
	Wake()
	// HungUp reports whether the peer has closed. Some engines know it only when
	// they have read all input.
	HungUp() bool
	// Close closes the connection when the bytes taken by Write are sent, at the
	// latest after the linger time. It passes err to Closed. The first call counts.
	Close(err error)
}

// Engine serves connections until it is closed.
type Engine interface {
	// Add takes ownership of c, calls newHandler with its Conn and serves it. It
	// does not wait.
	Add(c NetConn, newHandler func(Conn) Handler)
	// LimitLinger shortens the linger time, also of connections that linger
	// already. It does not wait.
	LimitLinger(linger time.Duration)
	// Close ends all connections with err and waits until every Closed call
	// has returned.
	Close(err error)
}

// Pulse is implemented by engines whose connections share loops. The watchdog uses it to detect a loop that
// hangs.
type Pulse interface {
	// Pulse returns the number of turns of each loop so far, and starts another
	// one. If a number does not change within seconds, that loop hangs.
	Pulse() (turns []uint64)
}

// Postponer is implemented by a Conn whose engine serves several connections in turn.
type Postponer interface {
	// Postpone calls f.Flush soon if other connections have input: after a few of
	// them, and before the engine waits. A subscriber of several publishers is then
	// written to once. Otherwise Postpone returns false, and the caller flushes. It
	// may be called within Receive only. Unless the input of this Receive was divided
	// among several subscribers, f is postponed only if many connections have input.
	Postpone(f interface{ Flush(now time.Time) }, divided bool) bool
}

// Socket is implemented by a Conn that may have a socket of the operating system.
type Socket interface {
	// Control calls f with the descriptor, if there is an open one. f must not block or keep it.
	Control(f func(fd int))
}

// NetConn has the methods of net.Conn that an engine needs.
type NetConn interface {
	Read(p []byte) (int, error)
	Write(p []byte) (int, error)
	Close() error
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
}
