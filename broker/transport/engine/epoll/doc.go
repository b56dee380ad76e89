// Package epoll serves plain TCP and Unix sockets on Linux with one loop per processor. Each loop is
// a goroutine with its own epoll descriptor. An idle connection needs neither a goroutine nor a
// buffer nor a timer. Other connections, and all connections on other systems, are served by another
// engine. It must not know MQTT.
//
// A loop without work is parked like any goroutine and blocks no thread, because the epoll
// descriptor is registered with the poller of the Go runtime. Sockets are registered only with the
// poller of their loop. Thus one event wakes one goroutine, which serves all connections that are
// ready.
//
// Output waits until the loop has served the connections that are ready, see Postpone. Otherwise a
// message with QoS 1 costs a seventh more processor time.
//
// Under frequent but light load, one goroutine serves all loops and waits without Go's scheduler
// (single_linux.go). It hands them back when there is too much work or a connection blocks it. Otherwise 50
// pairs of clients with 100 QoS 1 messages a second to persistent sessions cost 1.6 times the processor time,
// and p99 is four times as long.
//
// The connections of a group, such as a tenant, are served by a worker goroutine for each loop (worker_linux.go).
// Go's scheduler preempts it, which a loop could not do with a handler.
//
// Sockets are edge-triggered, so a connection that is parked or has used its share of a turn costs no
// system call. The loop remembers which connections have more input.
//
// Read first: conn_linux.go, then serve_linux.go, loop_linux.go and single_linux.go.
package epoll
