package tenancy

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, blocked := new(Account), make(chan struct{})
		var ran []int
		a.Later(0, func() { <-blocked })
		synctest.Wait()
		for _, key := range []int{1, 0, 1, 2} {
			a.Later(key, func() { ran = append(ran, key) })
		}
		if synctest.Wait(); a.WaitingTasks() != 3 {
			t.Errorf("%d tasks wait", a.WaitingTasks())
		}
		close(blocked)
		if synctest.Wait(); !slices.Equal(ran, []int{1, 0, 2}) {
			t.Errorf("ran %v", ran)
		}
	})
}

func TestIfTimeLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, used := &Account{Processors: make(Semaphore, 1)}, time.Duration(0)
		for end := time.Now().Add(9 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
			a.IfTimeLeft(func() {
				time.Sleep(time.Millisecond)
				used += time.Millisecond
			})
		}
		if (used - time.Second).Abs() > 5*time.Millisecond {
			t.Errorf("the tenant has had %v", used)
		}
	})
}
