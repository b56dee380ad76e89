package tenancy

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRest_FollowsTheSlowCommitsOfAHeavyTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, x := range []struct {
			bytes             int64
			took, least, want time.Duration
		}{
			{4 << 20, slowCommit, 0, 0},
			{4 << 20, 600 * time.Millisecond, 0, 2 * time.Second},
			{4 << 20, time.Minute, 0, maxRest},
			{1000, time.Minute, 0, 0},
			{1000, 0, time.Second, time.Second},
		} {
			var a Account
			a.Uncommitted.Add(x.bytes)
			a.diskRest = func() time.Duration { return x.least }
			a.Rest(x.bytes, time.Now().Add(-x.took))
			a.Uncommitted.Add(-x.bytes)
			rest := time.Duration(0)
			for ; a.CommitLoad() != 0; rest += time.Second {
				time.Sleep(time.Second)
				synctest.Wait()
			}
			if rest != x.want {
				t.Errorf("%+v: rests for %v", x, rest)
			}
		}
	})
}
