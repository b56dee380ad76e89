package tasks_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/tasks"
)

// TestGroup_AddDuringWait: a task begins at the moment at which the last one has ended.
func TestGroup_AddDuringWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g tasks.Group
		for range 100 {
			g.Add()
			go func() {
				time.Sleep(time.Second)
				g.Done()
				g.Go(func() { time.Sleep(time.Second) })
			}()
			began := time.Now()
			g.Wait()
			if time.Since(began) < time.Second {
				t.Fatal("Wait has returned while a task ran")
			}
			time.Sleep(time.Minute)
		}
	})
}
