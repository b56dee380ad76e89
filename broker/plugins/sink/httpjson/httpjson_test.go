package httpjson

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
)

func TestSuite(t *testing.T) {
	for _, format := range []string{"json_lines", "json_array"} {
		t.Run(format, func(t *testing.T) {
			var mu sync.Mutex
			var stored []int
			var down atomic.Bool
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if down.Load() {
					panic(http.ErrAbortHandler)
				}
				body, _ := io.ReadAll(r.Body)
				if format == "json_lines" {
					body = []byte("[" + strings.ReplaceAll(strings.TrimSuffix(string(body), "\n"), "\n", ",") + "]")
				}
				var objects []struct{ N int }
				if err := json.Unmarshal(body, &objects); err != nil {
					t.Errorf("%s: %v", body, err)
				}
				mu.Lock()
				defer mu.Unlock()
				for _, o := range objects {
					stored = append(stored, o.N)
				}
			}))
			defer s.Close()
			targettest.Run(t, targettest.Server{Driver: Driver(), Settings: []string{"url=" + s.URL, "format=" + format},
				Stored: func() []int { mu.Lock(); defer mu.Unlock(); return slices.Clone(stored) },
				Stop:   func() { down.Store(true) }, Start: func() { down.Store(false) }})
		})
	}
}

func TestRequest(t *testing.T) {
	requests := make(chan string, 1)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- strings.Join([]string{r.RequestURI, r.Header.Get("Authorization"), r.Header.Get("X-Key"), r.Header.Get("Content-Type"), string(body)}, " ")
	}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	r := targettest.Record("a/b", `{"x": 1}`)
	r.ID, r.Arrival = "1", time.Unix(0, 0)
	targettest.Open(t, Driver(), "url="+s.URL+"/in?a=b", "cafile="+ca, "token=t", "http_header.X-Key=k").Accepts(r)
	const want = `/in?a=b Bearer t k application/x-ndjson {"id":"1","ts":"1970-01-01T00:00:00.000000Z","topic":"a/b","client_id":"client","payload":{"x": 1}}` + "\n"
	if got := <-requests; got != want {
		t.Errorf("got %s", got)
	}
	targettest.Open(t, Driver(), "url="+s.URL).Fails(r, "sink.test.cafile: ")
	targettest.Open(t, Driver(), "url="+s.URL, "cafile="+ca, "sni=other").Fails(r, "sink.test.sni: ")
	targettest.Invalid(t, Driver(), "sink.test.url", "url=http://a/", "cafile="+ca)
	targettest.Invalid(t, Driver(), "sink.test.token", "url=http://u:p@a/", "token=t")
}

func TestStatus(t *testing.T) {
	var status atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/login" {
			return
		}
		w.Header().Set("Location", "/login")
		w.WriteHeader(int(status.Load()))
		_, _ = io.WriteString(w, "you sent\n"+r.Header.Get("Authorization"))
	}))
	defer s.Close()
	x, r := targettest.Open(t, Driver(), "url="+s.URL, "token=s3cret"), targettest.Record("t", "x")
	for code, want := range map[int64]string{302: "redirects", 401: "sink.test.token", 404: "check the path", 415: "sink.test.format", 429: "429", 503: "503"} {
		status.Store(code)
		x.Fails(r, want, "you sent Bearer ********")
	}
	for code, want := range map[int64]bool{403: true, 409: true, 500: true, 401: false, 429: false, 502: false, 503: false} {
		status.Store(code)
		if e, ok := errors.AsType[*target.Error](x.Send(r)); !ok || e.Suspect != want {
			t.Errorf("%d: got %#v, want Suspect = %t", code, e, want)
		}
	}
	status.Store(400)
	if e, ok := errors.AsType[*target.Rejection](x.Send(r)); !ok || !e.Ambiguous {
		t.Errorf("400 from a server that has accepted nothing: got %v", e)
	}
	status.Store(413)
	x.Refuses(r, "413")
	status.Store(202)
	x.Accepts(r)
	status.Store(400)
	x.Refuses(r, "400")
}

// TestSwitchingProtocols: the rest of such a connection is no body, and may never end.
func TestSwitchingProtocols(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		_, _ = io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		_, _ = io.Copy(io.Discard, c)
	}))
	defer s.Close()
	targettest.Open(t, Driver(), "url="+s.URL).Fails(targettest.Record("t", "x"), "101")
}
