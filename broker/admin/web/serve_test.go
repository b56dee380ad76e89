package web

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/limits/portguard"
)

func TestServe_UnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "admin.sock")
	// The socket file of a process that was killed does not prevent a start.
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	stale.SetUnlinkOnClose(false)
	stale.Close()

	ln, err := ListenUnix(path, 0o660)
	if err != nil {
		t.Fatal(err)
	}
	if i, err := os.Stat(path); err != nil || i.Mode().Perm() != 0o660 || ln.Addr().String() != path {
		t.Errorf("got %v, %v at %s", i, err, ln.Addr())
	}
	if _, err := ListenUnix(path, 0o600); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("listening twice: got %v", err)
	}
	var n int
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- Serve(ctx, ln, NewLocal(fixture(t, &n)), slog.Default()) }()
	client := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", path)
		},
	}}
	resp, err := client.Get("http://admin/api/v1/cluster/show")
	if err != nil {
		t.Fatal(err)
	}
	body, _ := io.ReadAll(resp.Body)
	resp.Body.Close()
	if !strings.Contains(string(body), "cluster show") {
		t.Errorf("got %d %s", resp.StatusCode, body)
	}
	cancel()
	if err := <-done; err != nil {
		t.Errorf("Serve: %v", err)
	}
	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) != 0 {
		t.Errorf("files left: %v", left)
	}
}

func TestServe_ReportsFailure(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ln.Close()
	if err := Serve(context.Background(), ln, http.NotFoundHandler(), slog.Default()); err == nil {
		t.Error("serving a closed listener: got no error")
	}
}

func TestListenUnix_KeepsFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "precious")
	if err := os.WriteFile(path, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ListenUnix(path, 0o600); err == nil {
		t.Error("a file was replaced")
	}
	if _, err := ListenUnix(filepath.Join(path, "sub", "s"), 0o600); err == nil {
		t.Error("a missing folder: got no error")
	}
}

// A client that sends an endless header cannot use more and more memory.
func TestServe_HeaderLimit(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- Serve(ctx, ln, http.NotFoundHandler(), slog.Default()) }()
	req, err := http.NewRequest("GET", "http://"+ln.Addr().String()+"/", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Long", strings.Repeat("x", 2*maxHeaderBytes))
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("got %d, want 431", resp.StatusCode)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// A client that never finishes its header is disconnected after 10 s. Inside synctest these pass at
// once.
func TestServe_HeaderTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ln := &pipeListener{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- Serve(ctx, ln, http.NotFoundHandler(), slog.Default()) }()
		client, server := net.Pipe()
		ln.conns <- server
		start := time.Now()
		go func() { _, _ = io.WriteString(client, "GET / HTTP/1.1\r\nHost: x\r\n") }()
		if _, err := io.ReadAll(client); err != nil {
			t.Error(err)
		}
		if got := time.Since(start); got < headerTimeout || got > readTimeout {
			t.Errorf("cut off after %v, want %v", got, headerTimeout)
		}
		client.Close()
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// The context of a request ends when its connection is evicted. Package http does not notice that while
// the body is unread, so requests that wait for the check of a key or password would pile up without limit.
func TestServe_EvictionEndsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ln := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
		ctx, cancel := context.WithCancel(t.Context())
		var waiting atomic.Int64
		h := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			waiting.Add(1)
			defer waiting.Add(-1)
			select {
			case <-r.Context().Done():
			case <-ctx.Done():
			}
		})
		done := make(chan error)
		go func() {
			done <- Serve(ctx, portguard.New(portguard.Limits{Evictable: 2}, nil).Listener(ln), h, slog.Default())
		}()
		var clients []net.Conn
		for range 10 {
			client, server := net.Pipe()
			ln.conns <- server
			_, _ = io.WriteString(client, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n")
			clients = append(clients, client)
			synctest.Wait()
		}
		if n := waiting.Load(); n != 2 {
			t.Errorf("%d requests wait on 2 connections", n)
		}
		for _, c := range clients {
			c.Close()
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// pipeListener accepts connections in memory.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { l.once.Do(func() { close(l.closed) }); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "unix"} }

func TestServe_LogsPanics(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var logged strings.Builder
	done := make(chan error)
	go func() {
		done <- Serve(ctx, ln, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("planted") }), slog.New(slog.NewTextHandler(&logged, nil)))
	}()
	if resp, err := http.Get("http://" + ln.Addr().String() + "/set?password=hidden"); err == nil {
		resp.Body.Close()
		t.Errorf("got status %d", resp.StatusCode)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if got := logged.String(); !strings.Contains(got, "panic=planted") || !strings.Contains(got, "serve_test.go") || strings.Contains(got, "hidden") {
		t.Errorf("the log has %q", got)
	}
}

// A request that holds the server is answered although it outlasts the shutdown timeout. Others are cut off.
func TestServe_Hold(t *testing.T) {
	for _, hold := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			ln := &pipeListener{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
			ctx, stop := context.WithCancel(t.Context())
			slow := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if hold {
					defer Hold(r.Context())()
				}
				stop()
				select {
				case <-time.After(4 * shutdownTimeout):
					_, _ = io.WriteString(w, "Done")
				case <-r.Context().Done():
				}
			})
			done := make(chan error)
			go func() { done <- Serve(ctx, ln, slow, slog.Default()) }()
			client, server := net.Pipe()
			defer client.Close()
			ln.conns <- server
			go func() { _, _ = io.WriteString(client, "GET / HTTP/1.1\r\nHost: x\r\n\r\n") }()
			if answer, _ := io.ReadAll(client); strings.HasSuffix(string(answer), "Done") != hold {
				t.Errorf("hold %v: got %q", hold, answer)
			}
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
	}
}

func TestServe_ManyHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ln := &pipeListener{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
		go Serve(t.Context(), ln, http.NotFoundHandler(), slog.New(slog.DiscardHandler))
		near, far := net.Pipe()
		ln.conns <- far
		request, began := "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n", time.Now()
		for i := range maxHeaderFields {
			request += fmt.Sprintf("X-%d: v\r\n", i/2)
		}
		fmt.Fprint(near, request, "\r\n")
		if answer, _ := io.ReadAll(near); !strings.HasPrefix(string(answer), "HTTP/1.1 431") || time.Since(began) > time.Second {
			t.Errorf("after %v: %q", time.Since(began), answer)
		}
	})
}
