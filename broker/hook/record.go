package hook

import "time"

// Call is one call of a deciding hook, for a Recorder.
type Call struct {
	Point, Plugin string
	Verdict       Verdict
	Began         time.Time
	Took          time.Duration
}

// Recorder is called after each call of a deciding hook, in the goroutine of the caller. It must
// not block. nil records nothing.
type Recorder func(Call)

// end records a call that began at the given time.
func (r Recorder) end(began time.Time, point, plugin string, v *Verdict) {
	if v.composed && v.Changed { // Answers.Add has recorded each change
		return
	}
	r(Call{Point: point, Plugin: plugin, Verdict: *v, Began: began, Took: time.Since(began)})
}
