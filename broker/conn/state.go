package conn

// activity is work that at most one goroutine at a time does for a connection, mostly without the lock. It is in
// Conn.running from the decision to start it until it finds nothing left to do.
type activity uint8

const (
	receiving        activity = 1 << iota // Receive
	drainingOutbox                        // drainOutbox
	loadingBacklog                        // loadBacklog
	sendingRetained                       // sendRetained
	callingOnDeliver                      // callOnDeliver
)

// pauseReason is a reason to pause input that must be remembered, so that its end wakes the connection. inputPaused
// derives the other reasons from counters and pendingWork.
type pauseReason uint8

const (
	forOutput  pauseReason = 1 << iota // from outputBacklogged until caughtUp
	forCommits                         // as of the last call of commitsBacklogged; commitDone wakes
	forGate                            // from awaitsGate on; it has no effect once the gate is open
)

// socketState is a condition in which the last write has left the socket.
type socketState uint8

const (
	unwritable socketState = 1 << iota // it took less than was offered, and the engine will call Writable
	midPacket                          // the write ended within a packet
)

// flags is a set of one-bit constants. The zero value is empty.
type flags[T ~uint8] struct{ bits T }

func (s flags[T]) has(f T) bool { return s.bits&f != 0 }
func (s *flags[T]) add(f T)     { s.bits |= f }
func (s *flags[T]) remove(f T)  { s.bits &^= f }

// set adds f if on is true, and removes it otherwise.
func (s *flags[T]) set(f T, on bool) {
	if on {
		s.bits |= f
	} else {
		s.bits &^= f
	}
}

// executor is the kind of goroutine that processes a packet.
type executor uint8

const (
	eventLoop executor = iota // runs Receive; it serves other connections too, so it must not block
	worker                    // see reader.runOnWorker; it may block, and its costly work needs one of the tenant's processors
)
