package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// stalledClient is a client that reads nothing until the channel is closed.
type stalledClient struct {
	http.ResponseWriter
	resume chan struct{}
}

func (c stalledClient) Write(p []byte) (int, error) {
	<-c.resume
	return len(p), nil
}

// TestWriteInTurn: a tenant formats one answer at a time. Neither another tenant nor a client that does not read takes its turn.
func TestWriteInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, formatted, read := Options{Registry: admin.NewRegistry()}, make(chan struct{}), make(chan struct{})
		defer close(read)
		began := make(chan string, 3)
		for _, mountpoint := range []string{"acme", "acme", "beta"} {
			r := httptest.NewRequestWithContext(context.WithValue(t.Context(), principalKey{}, ledger.Mountpoint(mountpoint)), "GET", "/", nil)
			go o.writeInTurn(stalledClient{resume: read}, r, func(w http.ResponseWriter) {
				began <- mountpoint
				<-formatted
				_, _ = w.Write(nil)
			})
		}
		if synctest.Wait(); len(began) != 2 {
			t.Errorf("%d answers are in progress, want one of each tenant", len(began))
		}
		close(formatted)
		if synctest.Wait(); len(began) != 3 {
			t.Error("the second answer waits for the client of the first")
		}
	})
}
