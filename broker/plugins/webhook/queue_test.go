package webhook

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
)

func busy(c *senders) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.working
}

// TestSenders: notifications about one client are sent in order without delaying those about
// others, and the number of goroutines is limited.
func TestSenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c senders
		c.configure(3, 1000, 1000)
		told := make(chan string, 1000)
		for i := range 10 {
			for _, client := range []string{"a", "b", "c", "d", "e"} {
				if !c.enqueue(mqtt.SessionKey{ClientID: client}, "", 1, func() { <-time.After(time.Second); told <- fmt.Sprint(client, i) }) {
					t.Fatal("no room")
				}
			}
			if n := busy(&c); n > 3 {
				t.Fatalf("%d goroutines", n)
			}
		}
		began := time.Now()
		next := map[byte]int{}
		for range 50 {
			x := <-told
			if want := fmt.Sprint(x[:1], next[x[0]]); x != want {
				t.Errorf("got %s, want %s", x, want)
			}
			next[x[0]]++
		}
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("three goroutines took %s for 50 s of work", took)
		}
		synctest.Wait()
		if busy(&c) != 0 || len(c.clients) != 0 || c.waiting != 0 || c.bytes != 0 {
			t.Errorf("%d goroutines and %d clients are left, %d notifications of %d bytes", c.working, len(c.clients), c.waiting, c.bytes)
		}
	})
}

// TestSenders_Bounds: the queue is limited in number and bytes, but always accepts one large
// notification.
func TestSenders_Bounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c senders
		c.configure(1, 3, 100)
		release := make(chan struct{})
		send := func(size int) bool { return c.enqueue(mqtt.SessionKey{}, "", size, func() { <-release }) }
		if got := fmt.Sprint(send(500), send(1)); got != "true false" {
			t.Errorf("bytes: got %s", got)
		}
		if got := fmt.Sprint(send(0), send(0), send(0)); got != "false false false" {
			t.Errorf("behind a large piece: got %s", got)
		}
		release <- struct{}{}
		synctest.Wait()
		if got := fmt.Sprint(send(0), send(0), send(0), send(0)); got != "true true true false" {
			t.Errorf("number: got %s", got)
		}
		done := c.close()
		select {
		case <-done:
			t.Error("the end does not wait for what there is")
		case <-time.After(time.Second):
		}
		close(release)
		if <-done; busy(&c) != 0 || send(0) {
			t.Error("something is left after the end")
		}
	})
}
