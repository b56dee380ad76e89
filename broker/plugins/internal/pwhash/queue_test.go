package pwhash

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
)

// TestTurns: if one user or network asks for many hashes, even under another user name, a client
// that asks for a single one is still served soon.
func TestTurns(t *testing.T) {
	for name, rush := range map[string]func(i int) (user, network string){
		"one user":               func(int) (string, string) { return "mallory", "a" },
		"many users":             func(i int) (string, string) { return fmt.Sprint(i), "b" },
		"the same user's name":   func(int) (string, string) { return "alice", "b" },
		"one user, many clients": func(i int) (string, string) { return "mallory", fmt.Sprint(i) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var hashQueue hashQueue
				order := make(chan string, 1000)
				come := func(user, network, who string) {
					go func() {
						hashQueue.begin("", user, network, 1)
						order <- who
					}()
					synctest.Wait()
				}
				for i := range 300 {
					user, network := rush(i)
					come(user, network, "rush")
				}
				come("alice", "a", "alice")
				most := max(1, runtime.GOMAXPROCS(0)/2)
				for range most {
					<-order
				}
				place := 0
				for i := range 300 {
					user, network := rush(i)
					hashQueue.end("", user, network)
					synctest.Wait()
					if <-order == "alice" {
						place = i + 1
						break
					}
				}
				if place == 0 || place > 4 {
					t.Errorf("alice has turn %d", place)
				}
				for range 301 - most - place {
					hashQueue.end("", "", "")
				}
				synctest.Wait()
			})
		})
	}
}

// TestTurns_OneUser: devices that share a user name and an address are served regularly, even while
// other clients ask with many different user names.
func TestTurns_OneUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hashQueue hashQueue
		left := 100 // devices
		order := make(chan string, 1000)
		come := func(user, network string) {
			go func() {
				hashQueue.begin("", user, network, 1)
				order <- user
			}()
			synctest.Wait()
		}
		for range left {
			come("device", "a")
		}
		for i := range 300 {
			come(fmt.Sprint(i), "b")
			user := <-order
			network := "b"
			if user == "device" {
				network = "a"
				left--
			}
			hashQueue.end("", user, network)
			synctest.Wait()
		}
		if left > 0 {
			t.Errorf("%d of 100 devices still wait after 300 turns", left)
		}
		for range 100 {
			hashQueue.end("", "", "")
		}
		synctest.Wait()
	})
}

// TestTurns_Mountpoints: the costly hashes of one mountpoint do not delay the cheap ones of another, and those of two by one turn.
func TestTurns_Mountpoints(t *testing.T) {
	for busy, limit := range map[int]time.Duration{1: 0, 2: 2 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var q hashQueue
			var all sync.WaitGroup
			compute := func(mountpoint string, d time.Duration) {
				q.begin(mountpoint, "", "", int32(d.Milliseconds()))
				timetest.Sleep(d)
				q.end(mountpoint, "", "")
			}
			for i := range 20 * Concurrency() {
				all.Go(func() { compute(fmt.Sprint("costly", i%busy), time.Minute) })
			}
			synctest.Wait()
			began := time.Now()
			var cheap sync.WaitGroup
			for range 20 {
				cheap.Go(func() { compute("cheap", time.Millisecond) })
			}
			if cheap.Wait(); time.Since(began) > limit+time.Second {
				t.Errorf("beside %d mountpoints, the cheap hashes take %v", busy, time.Since(began))
			}
			if all.Wait(); len(q.lines) > 0 {
				t.Errorf("%d lines are left", len(q.lines))
			}
		})
	}
}
