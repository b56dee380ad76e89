package web

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
)

// ticks is a command that writes a line per second until its context ends.
func ticks(ended chan<- error) admin.Command {
	return admin.Command{Path: "ticks", Doc: "d", Run: func(context.Context, *admin.Call) (admin.Result, error) {
		return admin.Stream{Run: func(ctx context.Context, w io.Writer) error {
			for {
				select {
				case <-ctx.Done():
					ended <- ctx.Err()
					return errors.New("ended")
				case <-time.After(time.Second):
					if _, err := io.WriteString(w, "tick\x1b\n"); err != nil {
						ended <- err
						return err
					}
				}
			}
		}}, nil
	}}
}

// TestStream: each line is sent when it is written, even after the time limit of other answers. The
// stream ends when its reader disconnects or the listener closes.
func TestStream(t *testing.T) {
	f := func(accept, want string, leave bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			ended := make(chan error, 1)
			var n int
			o := fixture(t, &n)
			if err := o.Registry.Add(ticks(ended)); err != nil {
				t.Fatal(err)
			}
			ln := &pipeListener{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error)
			go func() { done <- Serve(ctx, ln, NewLocal(o), slog.Default()) }()
			client, server := net.Pipe()
			ln.conns <- server
			go func() {
				_, _ = io.WriteString(client, "GET /api/v1/ticks HTTP/1.1\r\nHost: x\r\nAccept: "+accept+"\r\n\r\n")
			}()
			resp, err := http.ReadResponse(bufio.NewReader(client), nil)
			if err != nil {
				t.Fatal(err)
			}
			lines := bufio.NewReader(resp.Body)
			for range int(writeTimeout/time.Second) + 10 {
				got, err := lines.ReadString('\n')
				if err != nil || got != want {
					t.Fatalf("got %q, %v, want %q", got, err, want)
				}
			}
			if leave {
				client.Close()
				<-ended
			}
			began := time.Now()
			cancel()
			if !leave {
				rest, err := io.ReadAll(lines)
				if err != nil || !strings.Contains(string(rest), "ended") {
					t.Errorf("at the end: got %q, %v", rest, err)
				}
				client.Close()
			}
			if err := <-done; err != nil || time.Since(began) > time.Second {
				t.Errorf("Serve: %v after %v", err, time.Since(began))
			}
		})
	}
	f("text/plain", "tick\\x1b\n", true)
	f("text/plain", "tick\\x1b\n", false)
	f("application/json", `{"type":"text","text":"tick\u001b"}`+"\n", true)
}

// readerFunc is an io.Reader.
type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// TestCommand_KeyDeletedDuringTheBody: a request that was kept open does not run.
func TestCommand_KeyDeletedDuringTheBody(t *testing.T) {
	var n int
	o := fixture(t, &n)
	err := o.Registry.Add(admin.Command{Path: "late", Doc: "d", Run: func(context.Context, *admin.Call) (admin.Result, error) {
		t.Error("the command has run")
		return admin.Text(""), nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/api/v1/late", readerFunc(func([]byte) (int, error) {
		_, err := o.Keys.(*admin.Keys).Delete(t.Context(), "good", "")
		return 0, cmp.Or(err, io.EOF)
	}))
	r.Header.Set("X-Api-Key", "good")
	if New(o).ServeHTTP(w, r); !strings.Contains(w.Body.String(), admin.ErrKeyUnknown.Error()) {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

// TestCommand_KeyDeletedDuringAWait: a tenant can make its own requests wait.
func TestCommand_KeyDeletedDuringAWait(t *testing.T) {
	var changed int
	o := fixture(t, &changed)
	o.AwaitAudit = func(ctx context.Context, _ string) error {
		_, err := o.Keys.(*admin.Keys).Delete(ctx, "good", "")
		return err
	}
	if w := do(New(o), http.MethodGet, "/api/v1/set?a=b", "x-api-key", "good"); w.Code != http.StatusForbidden || changed != 0 {
		t.Errorf("got %d %s after %d changes", w.Code, w.Body, changed)
	}
}

// TestStream_KeyDeleted: a stream sends nothing more once its API key is deleted.
func TestStream_KeyDeleted(t *testing.T) {
	t.Run("lines", func(t *testing.T) { testStreamKeyDeleted(t, "") })
	t.Run("file", func(t *testing.T) { testStreamKeyDeleted(t, "-") })
}

func testStreamKeyDeleted(t *testing.T, file string) {
	var n int
	o := fixture(t, &n)
	err := o.Registry.Add(admin.Command{Path: "lines", Doc: "d", Run: func(context.Context, *admin.Call) (admin.Result, error) {
		return admin.Stream{File: file, Run: func(_ context.Context, w io.Writer) error {
			if _, err := io.WriteString(w, "before"); err != nil {
				t.Error(err)
			}
			if _, err := o.Keys.(*admin.Keys).Delete(t.Context(), "good", ""); err != nil {
				t.Error(err)
			}
			_, err := io.WriteString(w, "after")
			return err
		}}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	w := do(New(o), http.MethodGet, "/api/v1/lines", "x-api-key", "good")
	if file != "" && w.Header().Get(http.TrailerPrefix+incompleteTrailer) == "" {
		t.Error("the file looks complete")
	}
	if got := w.Body.String(); !strings.Contains(got, "before") || strings.Contains(got, "after") {
		t.Errorf("got %s", got)
	}
}

func TestCheckKey(t *testing.T) {
	o := fixture(t, new(int))
	var before, after error
	o.Routes = func(Options) []Route {
		return []Route{{Module: "mgmt", Pattern: "/wait", Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			before = CheckKey(r)
			_, _ = o.Keys.(*admin.Keys).Delete(t.Context(), "good", "")
			after = CheckKey(r)
		})}}
	}
	if do(New(o), http.MethodGet, "/wait", "x-api-key", "good"); before != nil || after == nil {
		t.Errorf("got %v before the deletion, and %v after it", before, after)
	}
}
