package tenancy

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPaceInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 256 << 20
		var a Pacer
		for _, want := range []time.Duration{fillTime, slowFillTime, fillTime} {
			if want == slowFillTime {
				a.NoteExcess(time.Now())
			}
			if got := a.PaceInput(time.Now(), limit, limit); got != want-inputBurst || !a.InputPaced() {
				t.Errorf("the pause is %v, want about %v", got, want)
			}
			if time.Sleep(want); a.InputPaced() {
				t.Error("the pause has not ended")
			}
		}
	})
}
