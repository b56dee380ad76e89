package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/portguard"
)

// Limits of a connection. A client that sends its request slowly, or is idle, cannot keep a
// connection open for longer.
const (
	headerTimeout   = 10 * time.Second
	readTimeout     = 30 * time.Second
	writeTimeout    = 5 * time.Minute // for sending the response; the command itself may take longer
	idleTimeout     = time.Minute
	shutdownTimeout = 2 * time.Second // any client can make a stop wait this long
	maxHeaderBytes  = 16 << 10
	maxHeaderFields = 200 // each takes far more memory than its bytes on the wire
)

// serving is the context key, in requests, for the context of Serve.
type serving struct{}

// holdsKey is the context key, in requests, for the server's number of holds, an *atomic.Int32.
type holdsKey struct{}

// Hold keeps the server that handles the request of ctx from closing its connections until release is
// called and the response has been sent. It is for a command that may itself end the server. The caller
// bounds the time. Hold does nothing if ctx does not belong to a request.
func Hold(ctx context.Context) (release func()) {
	holds, ok := ctx.Value(holdsKey{}).(*atomic.Int32)
	if !ok {
		return func() {}
	}
	holds.Add(1)
	return func() { holds.Add(-1) }
}

// shutdown stops s. Requests get shutdownTimeout to complete, and at least as much after the last hold.
func shutdown(ctx context.Context, s *http.Server, holds *atomic.Int32) {
	for {
		held := holds.Load() > 0
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		err := s.Shutdown(grace)
		cancel()
		if err == nil {
			return
		}
		if !held && holds.Load() == 0 {
			s.Close()
			return
		}
	}
}

// guardKey is the context key, in requests, for the *portguard.Entry of the connection.
type guardKey struct{}

// protect keeps the connection of an authenticated request from eviction until the response is complete. If
// too many are protected, the request runs unprotected.
func protect(r *http.Request) {
	entry, _ := r.Context().Value(guardKey{}).(*portguard.Entry)
	entry.ProtectFor(Mountpoint(r))
}

// Serve serves requests on ln until ctx ends, and closes ln. It then ends streams, gives other
// requests 2 s to complete (but see Hold), and returns nil. An error means that accepting connections
// failed. ln may be a Unix socket or a TLS listener. Panics of h are logged to logger.
func Serve(ctx context.Context, ln net.Listener, h http.Handler, logger *slog.Logger) error {
	var holds atomic.Int32
	s := &http.Server{
		Handler: logPanics(limitHeaders(h), logger), ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		ErrorLog: log.New(io.Discard, "", 0), // errors of clients are not logged
		BaseContext: func(net.Listener) context.Context {
			base := context.WithValue(context.WithoutCancel(ctx), holdsKey{}, &holds)
			return context.WithValue(base, serving{}, ctx)
		},
	}
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		entry := portguard.Of(c) // package http notices a closed connection only after the body is read
		return withPeer(context.WithValue(entry.Context(ctx), guardKey{}, entry), c)
	}
	s.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateActive || state == http.StateIdle {
			portguard.Of(c).Release()
		}
		if state == http.StateIdle { // the next request may be in the buffer already
			portguard.Of(c).AwaitTurn()
		}
	}
	stopped := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(stopped)
		shutdown(ctx, s, &holds)
	})
	err := s.Serve(ln)
	if !stop() {
		<-stopped
	}
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	s.Close()
	return fmt.Errorf("httpapi: serve %s: %w", ln.Addr(), err)
}

// limitHeaders refuses a request with more than maxHeaderFields, and closes its connection without waiting for the body.
//
// Spec: RFC 6585 §5.
func limitHeaders(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fields := len(r.Trailer)
		for _, values := range r.Header {
			fields += len(values)
		}
		if fields <= maxHeaderFields {
			h.ServeHTTP(w, r)
			return
		}
		_ = http.NewResponseController(w).SetReadDeadline(time.Now()) // otherwise readTimeout applies
		w.Header().Set("Connection", "close")
		http.Error(w, fmt.Sprintf("a request may have %d header fields", maxHeaderFields), http.StatusRequestHeaderFieldsTooLarge)
	})
}

// logPanics logs a panic of h with its stack, and aborts the response, which may have begun.
func logPanics(h http.Handler, logger *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			p := recover()
			if p == nil {
				return
			}
			if p != http.ErrAbortHandler { // the URL is left out, because it may hold a secret
				logger.Error("http: a handler panicked; please report this bug", "panic", p, "stack", string(debug.Stack()))
			}
			panic(http.ErrAbortHandler)
		}()
		h.ServeHTTP(w, r)
	})
}

// ListenUnix listens on a Unix socket with the given file mode (0600, 0660). It creates the socket
// in a directory that only this user can access and renames it, so that the socket never has
// another mode. It replaces the socket of a dead process, and returns an error if a process still
// listens there. Closing the listener removes the file.
func ListenUnix(path string, mode os.FileMode) (net.Listener, error) {
	fail := func(err error) (net.Listener, error) {
		return nil, fmt.Errorf("httpapi: listen on %s: %w", path, err)
	}
	if i, err := os.Lstat(path); err == nil && i.Mode().Type() != os.ModeSocket {
		return fail(errors.New("the file exists and is not a socket"))
	}
	if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
		c.Close()
		return fail(errors.New("another process is listening on it"))
	}
	dir, err := os.MkdirTemp(filepath.Dir(path), ".s") // mode 0700
	if err != nil {
		return fail(err)
	}
	defer os.RemoveAll(dir)
	hidden := filepath.Join(dir, "s")
	ln, err := net.ListenUnix("unix", &net.UnixAddr{Name: hidden, Net: "unix"})
	if err != nil {
		return fail(err)
	}
	ln.SetUnlinkOnClose(false)
	if err = os.Chmod(hidden, mode); err == nil {
		err = os.Rename(hidden, path)
	}
	var made os.FileInfo
	if err == nil {
		made, err = os.Lstat(path)
	}
	if err != nil {
		ln.Close()
		return fail(err)
	}
	s := &socket{UnixListener: ln, addr: net.UnixAddr{Name: path, Net: "unix"}, made: made}
	return portguard.New(portguard.DefaultLimits(), nil).Listener(s), nil
}

// socket is a listener that removes its file when it is closed, unless the file was replaced.
type socket struct {
	*net.UnixListener
	addr net.UnixAddr
	made os.FileInfo
}

func (s *socket) Addr() net.Addr { return &s.addr }

func (s *socket) Close() error {
	err := s.UnixListener.Close()
	if now, statErr := os.Lstat(s.addr.Name); err == nil && statErr == nil && os.SameFile(s.made, now) {
		os.Remove(s.addr.Name)
	}
	return err
}
