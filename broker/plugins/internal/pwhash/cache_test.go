package pwhash

import (
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker/hook"
)

// TestChecker_Recent: a correct password is not hashed again. That does not help with another password or hash.
func TestChecker_Recent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kim, _ := Parse(New([]byte("secret"), NewSalt()))
		leo, _ := Parse(New([]byte("secret"), NewSalt()))
		var c Checker
		login := func(h *Hash, password string) <-chan bool {
			done := make(chan bool, 1)
			go func() {
				right, _ := c.Check(h, h, &hook.Register{Client: new(hook.Client), Password: []byte(password)})
				done <- right
			}()
			synctest.Wait()
			return done
		}
		if !<-login(&kim, "secret") {
			t.Fatal("the right password is refused")
		}
		for range Concurrency() - 1 { // all others wait
			c.queue.begin("", "", "", 1)
		}
		var waiting []<-chan bool
		for i, x := range []struct {
			hash     *Hash
			password string
			waits    bool
		}{{&kim, "secret", false}, {&kim, "Secret", true}, {&leo, "secret", true}} {
			done := login(x.hash, x.password)
			waits := len(done) == 0
			if waits {
				waiting = append(waiting, done)
			}
			if waits != x.waits {
				t.Errorf("login %d waits: %t", i, waits)
			}
		}
		c.queue.end("", "", "")
		for _, done := range waiting {
			<-done
		}
	})
}
