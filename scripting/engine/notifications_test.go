package engine

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// hanging is a server that answers no request. It reports each request to asked, and to left when
// the client gives up.
func hanging(t *testing.T) (url string, asked, left chan struct{}) {
	asked, left = make(chan struct{}, 100), make(chan struct{}, 100)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		asked <- struct{}{}
		<-q.Context().Done()
		left <- struct{}{}
	}))
	t.Cleanup(s.Close)
	return s.URL, asked, left
}

// mirror returns a script that sends each message to a server.
func mirror(url string) string {
	return fmt.Sprintf(`http.ensure_pool{pool_id = "h"} hooks = {on_publish = function(m) http.get("h", %q) end}`, url)
}

func patient(c *Config) { c.Timeout = time.Minute }

func (r *rig) told(n int) {
	for range n {
		(*Hooks)(r.Engine).OnPublish(&hook.Publish{Client: alice, Message: &mqtt.Message{Topic: "t"}})
	}
}

// TestClose_SlowNews: an engine whose script waits for a server can be closed: at once on a reload,
// and after a short time when the broker stops.
func TestClose_SlowNews(t *testing.T) {
	url, asked, left := hanging(t)
	r := start(t, map[string]string{"mirror.lua": mirror(url)}, func(c *Config) { c.Timeout = time.Hour })
	r.told(100)
	<-asked
	finish := r.Shutdown()
	if len(left) > 0 || r.metrics.EventsDropped.Count() > 0 {
		t.Error("Shutdown waited until the notifications were given up")
	}
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		finish()
	}()
	select {
	case <-finished:
	case <-time.After(time.Minute):
		t.Fatal("finish waits for the server")
	}
	<-left
	if got := r.metrics.EventsDropped.Count(); got != 99 {
		t.Errorf("%d are counted as dropped, want 99", got)
	}
	r.logged("script=mirror.lua dropped=99")
}

// TestNews_Neighbours: a script that waits does not delay other scripts, and the number of
// notifications that wait for it is limited.
func TestNews_Neighbours(t *testing.T) {
	url, asked, _ := hanging(t)
	audit := `hooks = {on_register = function(m) log.info("CAME") end, on_client_gone = function(m) log.info("GONE " .. m.client_id) end}
		local waits = http`
	r := start(t, map[string]string{"audit.lua": audit, "mirror.lua": mirror(url)}, patient)
	r.told(1)
	<-asked
	r.told(queueLength + 7)
	for range 50 {
		(*Hooks)(r.Engine).OnRegister(alice, &hook.Properties{})
	}
	atRelease := make(chan string, 1)
	(*Hooks)(r.Engine).OnClientGone(alice.Key, hook.Disconnect{Holder: func() func() { return func() { atRelease <- r.log.String() } }})
	if !strings.Contains(<-atRelease, "GONE") || !r.Engine.Plugin().ReportLost {
		t.Error("a crash would lose the call")
	}
	r.logged("GONE alice")
	if log := r.log.String(); strings.Index(log, "GONE") < strings.LastIndex(log, "CAME") {
		t.Error("the news of one client was not told in order")
	}
	if got := r.metrics.EventsDropped.Count(); got != 7 {
		t.Errorf("%d are counted as dropped, want 7", got)
	}
}

// TestLosses: the log lines about dropped notifications have the correct total.
func TestLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out brokertest.Output
		log := slog.New(slog.NewTextHandler(&out, nil))
		var l droppedLog
		for _, n := range []int{15903, 1} {
			for range n {
				l.add(log, "a.lua")
			}
			<-time.After(2 * logEvery)
		}
		if got := out.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, "dropped=15903 ") || !strings.Contains(got, "dropped=1 ") {
			t.Errorf("got\n%s", got)
		}
	})
}
